//! The sum types [`Either`] and [`Never`], used to compose protocols.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::either::Either;
//!
//! let value: Either<u32, char> = Either::Left(7);
//! assert_eq!(value.left(), Some(7));
//! assert_eq!(value.right(), None);
//! assert_eq!(value.to_string(), "7");
//! ```

use core::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value of one of two types.
///
/// In a stack, `Left` tags the timers and disk writes of the upper layer, and `Right` tags those of
/// the lower layer. In a cluster with two roles, the variant selects the protocol that a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Either<A, B> {
    /// The first alternative: the upper layer or the first role.
    Left(A),
    /// The second alternative: the lower layer or the second role.
    Right(B),
}

impl<A, B> Either<A, B> {
    /// Returns the `Left` value, if any.
    pub fn left(self) -> Option<A> {
        match self {
            Either::Left(a) => Some(a),
            Either::Right(_) => None,
        }
    }

    /// Returns the `Right` value, if any.
    pub fn right(self) -> Option<B> {
        match self {
            Either::Left(_) => None,
            Either::Right(b) => Some(b),
        }
    }
}

/// Formats the inner value without the variant name.
impl<A: fmt::Display, B: fmt::Display> fmt::Display for Either<A, B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Either::Left(a) => a.fmt(f),
            Either::Right(b) => b.fmt(f),
        }
    }
}

/// A type with no values, such as the timer type of a layer that has no timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Never {}

impl fmt::Display for Never {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {}
    }
}

impl Serialize for Never {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        match *self {}
    }
}

impl<'de> Deserialize<'de> for Never {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Never, D::Error> {
        Err(serde::de::Error::custom("cannot deserialize `Never`, which has no values"))
    }
}
