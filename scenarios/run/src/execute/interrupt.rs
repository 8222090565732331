//! Interrupts the runs of code that takes no [`RunOptions`](crate::RunOptions).

use std::cell::Cell;

thread_local! {
    static IS_INTERRUPTED: Cell<Option<fn() -> bool>> = const { Cell::new(None) };
}

/// Calls `work`, all of whose runs on this thread end soon after `is_interrupted` returns true. The
/// caller must then discard the result.
pub fn interruptible<T>(is_interrupted: fn() -> bool, work: impl FnOnce() -> T) -> T {
    let outer = IS_INTERRUPTED.replace(Some(is_interrupted));
    let result = work();
    IS_INTERRUPTED.set(outer);
    result
}

/// Returns the condition of the enclosing call of [`interruptible`].
#[must_use]
pub fn current_interrupt() -> Option<fn() -> bool> {
    IS_INTERRUPTED.get()
}
