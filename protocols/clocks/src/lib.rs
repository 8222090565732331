//! Logical clocks and their timestamps.
//!
//! A [`Clock`] assigns a [`Timestamp`] to each event of a process. Comparing two timestamps reports
//! the events as either ordered or concurrent.

#![no_std]

extern crate alloc;

mod any;
mod hybrid;
mod lamport;
mod matrix;
mod vector;
mod version_vector;
mod wall;

use core::cmp::Ordering;
use core::fmt::Debug;
use core::hash::Hash;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::time::LocalTime;

pub use any::{AnyClock, AnyTime, ClockKind};
pub use hybrid::{HybridClock, HybridTime};
pub use lamport::{LamportClock, LamportTime};
pub use matrix::{MatrixClock, MatrixTime};
pub use vector::{VectorClock, VectorTime};
pub use version_vector::VersionVector;
pub use wall::{Millis, WallClock, WallTime};

/// A per-process clock that assigns a timestamp to each event.
pub trait Clock: Clone + Eq + Hash + Debug + 'static {
    /// The timestamp type.
    type Time: Timestamp;

    /// Returns the timestamp for a local event or a send event at process `me`. `wall` reads the
    /// process's wall clock.
    fn tick(&mut self, me: NodeId, wall: impl FnOnce() -> LocalTime) -> Self::Time;

    /// Returns the timestamp for the receipt of a message that was sent with timestamp `remote`.
    fn receive(
        &mut self,
        me: NodeId,
        remote: &Self::Time,
        wall: impl FnOnce() -> LocalTime,
    ) -> Self::Time;

    /// Returns whether a correct process in a cluster of `nodes` processes could have created this
    /// timestamp. Do not pass invalid timestamps to [`Clock::receive`].
    fn is_valid_timestamp(&self, remote: &Self::Time, nodes: u32) -> bool;

    /// Returns whether a timestamp is further ahead of the process's wall clock than this clock
    /// accepts.
    fn is_too_far_ahead(&self, _remote: &Self::Time, _wall: impl FnOnce() -> LocalTime) -> bool {
        false
    }
}

/// The timestamp of an event. [`Ord`] is a total order for map keys and tie-breaking, and does not
/// imply causality.
pub trait Timestamp: Payload {
    /// Returns the causal order that the two timestamps imply:
    ///
    /// * `Some(Less)`: this event precedes the other one and may have caused it. `Some(Greater)` is
    ///   the reverse.
    /// * `Some(Equal)`: both timestamps belong to the same event.
    /// * `None`: the events are concurrent.
    fn causal_cmp(&self, other: &Self) -> Option<Ordering>;

    /// Returns the vector by which [`Timestamp::causal_cmp`] compares, if it uses one.
    fn as_vector(&self) -> Option<&VectorTime> {
        None
    }

    /// Formats the timestamp as textbooks do, for a system of this many nodes.
    fn to_text(&self, _nodes: u32) -> alloc::string::String {
        alloc::string::ToString::to_string(self)
    }
}
