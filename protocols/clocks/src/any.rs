//! A clock that is selected at run time. Using one type for all clocks means that the layers above
//! are compiled only once.

use core::cmp::Ordering;

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use super::hybrid::{HybridClock, HybridTime};
use super::lamport::{LamportClock, LamportTime};
use super::matrix::{MatrixClock, MatrixTime};
use super::vector::{VectorClock, VectorTime};
use super::wall::{WallClock, WallTime};
use super::{Clock, Timestamp};

/// Generates `ClockKind`, `AnyClock` and `AnyTime` from a list of
/// `Variant(clock type, timestamp type)` entries.
macro_rules! any {
    ($($(#[$doc:meta])* $kind:ident($clock:ident, $time:ident)),+ $(,)?) => {
        /// The available clock algorithms.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
        pub enum ClockKind { $($(#[$doc])* $kind),+ }

        /// A clock of any [`ClockKind`].
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        pub enum AnyClock { $($(#[$doc])* $kind($clock)),+ }

        /// A timestamp from an [`AnyClock`].
        #[payload]
        #[derive(Display)]
        pub enum AnyTime { $($(#[$doc])* $kind($time)),+ }

        impl AnyClock {
            /// Creates a clock of this kind in its initial state.
            #[must_use]
            pub fn new(kind: ClockKind) -> Self {
                match kind { $(ClockKind::$kind => AnyClock::$kind($clock::default())),+ }
            }
        }

        impl Clock for AnyClock {
            type Time = AnyTime;

            fn tick(&mut self, me: NodeId, wall: impl FnOnce() -> LocalTime) -> AnyTime {
                match self { $(AnyClock::$kind(clock) => AnyTime::$kind(clock.tick(me, wall))),+ }
            }

            fn receive(
                &mut self,
                me: NodeId,
                remote: &AnyTime,
                wall: impl FnOnce() -> LocalTime,
            ) -> AnyTime {
                match (self, remote) {
                    $((AnyClock::$kind(clock), AnyTime::$kind(remote)) => {
                        AnyTime::$kind(clock.receive(me, remote, wall))
                    })+
                    // A timestamp from another kind of clock is invalid, so treat the event as a
                    // local one.
                    (clock, _) => clock.tick(me, wall),
                }
            }

            fn is_valid_timestamp(&self, remote: &AnyTime, nodes: u32) -> bool {
                match (self, remote) {
                    $((AnyClock::$kind(clock), AnyTime::$kind(remote)) => clock.is_valid_timestamp(remote, nodes),)+
                    _ => false,
                }
            }

            fn is_too_far_ahead(&self, remote: &AnyTime, wall: impl FnOnce() -> LocalTime) -> bool {
                match (self, remote) {
                    $((AnyClock::$kind(clock), AnyTime::$kind(remote)) => clock.is_too_far_ahead(remote, wall),)+
                    _ => false,
                }
            }
        }

        impl Timestamp for AnyTime {
            fn to_text(&self, nodes: u32) -> alloc::string::String {
                match self { $(AnyTime::$kind(time) => time.to_text(nodes)),+ }
            }

            fn as_vector(&self) -> Option<&VectorTime> {
                match self { $(AnyTime::$kind(time) => time.as_vector()),+ }
            }

            fn causal_cmp(&self, other: &AnyTime) -> Option<Ordering> {
                match (self, other) {
                    $((AnyTime::$kind(one), AnyTime::$kind(two)) => one.causal_cmp(two),)+
                    _ => None,
                }
            }
        }
    };
}

any! {
    /// Lamport's scalar clock.
    Lamport(LamportClock, LamportTime),
    /// A vector clock.
    Vector(VectorClock, VectorTime),
    /// A matrix clock.
    Matrix(MatrixClock, MatrixTime),
    /// A hybrid logical clock.
    Hybrid(HybridClock, HybridTime),
    /// The physical clock, for comparison with the logical clocks.
    Wall(WallClock, WallTime),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_of_other_kinds_are_invalid_and_unordered() {
        let wall = LocalTime::default;
        let mut lamport = AnyClock::new(ClockKind::Lamport);
        let mut vector = AnyClock::new(ClockKind::Vector);
        let one = lamport.tick(NodeId(0), wall);
        let two = vector.tick(NodeId(1), wall);
        assert!(lamport.is_valid_timestamp(&one, 2) && vector.is_valid_timestamp(&two, 2));
        assert!(!lamport.is_valid_timestamp(&two, 2) && !vector.is_valid_timestamp(&one, 2));
        assert_eq!(one.causal_cmp(&two), None);
    }
}
