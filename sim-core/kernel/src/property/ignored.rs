//! Separates event numbers and times from the logical state of a checker.

use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};

/// A value that `Eq` and `Hash` ignore.
///
/// Wrap the event numbers and times that a checker needs only for reports and deadlines. Two
/// schedules that reach the same logical state then produce equal checkers. Do not wrap a value
/// that affects a verdict in any other way, such as a moment that is compared with another moment.
/// Comparisons with the moment of a join are allowed, because no node joins during an exploration.
///
/// The memory limit counts the inline size of the value, but not the heap memory that it owns.
///
/// ```
/// use stormglass::kernel::property::Ignored;
///
/// assert_eq!(("decided", Ignored(3)), ("decided", Ignored(8)));
/// ```
#[derive(Clone, Copy, Default)]
pub struct Ignored<T>(pub T);

/// Omits the value, so that explanations do not list its changes.
impl<T> core::fmt::Debug for Ignored<T> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str("()")
    }
}

impl<T> PartialEq for Ignored<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Ignored<T> {}

impl<T> Hash for Ignored<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        // The engine estimates memory use by counting hashed bytes.
        for _ in 0..size_of::<T>().div_ceil(8) {
            hasher.write_u64(0);
        }
    }
}

impl<T> Deref for Ignored<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Ignored<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
