//! Lamport clock: one counter per process, which advances past the timestamp of every received
//! message.
//!
//! An event that happened before another has a smaller timestamp (the clock condition). Breaking
//! ties by node ID gives a total order that is consistent with causality.
//!
//! * Source: Lamport, *Time, Clocks, and the Ordering of Events in a Distributed System* (1978),
//!   rules IR1 and IR2.
//! * Cost: one integer per message.
//! * Limitations: a smaller timestamp does not imply that an event happened before another, because
//!   concurrent events usually have different timestamps too.

use core::cmp::Ordering;

use kernel::prelude::*;
use macros::payload;

use super::{Clock, Timestamp};

/// The Lamport clock of one process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LamportClock(u64);

/// A Lamport timestamp. [`Ord`] is Lamport's total order: by counter, then by node ID.
#[payload(Copy)]
#[display("{count}/{node}")]
pub struct LamportTime {
    /// The value of the counter.
    pub count: u64,
    /// The process that created the timestamp.
    pub node: NodeId,
}

impl LamportClock {
    /// Creates a clock with its counter at zero.
    #[must_use]
    pub const fn new() -> Self {
        LamportClock(0)
    }
}

impl Clock for LamportClock {
    type Time = LamportTime;

    fn tick(&mut self, node: NodeId, _: impl FnOnce() -> LocalTime) -> LamportTime {
        self.0 = self.0.saturating_add(1);
        LamportTime { count: self.0, node }
    }

    fn receive(
        &mut self,
        me: NodeId,
        remote: &LamportTime,
        wall: impl FnOnce() -> LocalTime,
    ) -> LamportTime {
        self.0 = self.0.max(remote.count);
        self.tick(me, wall)
    }

    fn is_valid_timestamp(&self, _: &LamportTime, _: u32) -> bool {
        true
    }
}

impl Timestamp for LamportTime {
    /// Compares the counters. Events at different processes with equal counters are always
    /// concurrent.
    fn causal_cmp(&self, other: &LamportTime) -> Option<Ordering> {
        match self.count.cmp(&other.count) {
            Ordering::Equal if self.node != other.node => None,
            ordering => Some(ordering),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    fn stamp(count: u64, node: u32) -> LamportTime {
        let node = NodeId(node);
        LamportTime { count, node }
    }

    #[test]
    fn advances_past_received_timestamps() {
        let mut clock = LamportClock::new();
        let me = NodeId(0);
        assert_eq!(clock.tick(me, LocalTime::default), stamp(1, 0));
        let after_newer = clock.receive(me, &stamp(7, 1), LocalTime::default);
        assert_eq!(after_newer, stamp(8, 0));
        let after_older = clock.receive(me, &stamp(3, 2), LocalTime::default);
        assert_eq!(after_older, stamp(9, 0), "the clock never decreases");
        assert_eq!(after_older.to_string(), "9/n0");
    }

    #[test]
    fn node_id_breaks_ties_only_in_total_order() {
        assert_eq!(stamp(1, 2).causal_cmp(&stamp(2, 0)), Some(Ordering::Less));
        assert_eq!(stamp(2, 0).causal_cmp(&stamp(2, 1)), None);
        assert_eq!(stamp(2, 0).cmp(&stamp(2, 1)), Ordering::Less);
        assert_eq!(stamp(2, 1).causal_cmp(&stamp(2, 1)), Some(Ordering::Equal));
    }

    /// A timestamp from the network must not cause an overflow panic.
    #[test]
    fn counter_saturates() {
        let mut clock = LamportClock::new();
        let largest = stamp(u64::MAX, 1);
        let remote = clock.receive(NodeId(0), &largest, LocalTime::default);
        assert_eq!(remote.count, u64::MAX);
    }
}
