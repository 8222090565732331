//! Hybrid logical clock (HLC): the highest physical time seen so far, plus a logical counter.
//!
//! As with a Lamport clock, an event that happened before another has a smaller timestamp. In
//! addition, the physical component is never behind the local wall clock, and is ahead of it by at
//! most the clock skew between processes.
//!
//! * Source: Kulkarni, Demirbas, Madappa, Avva and Leone, *Logical Physical Clocks* (2014),
//!   figure 5.
//! * Cost: one physical time and one small counter per message.
//! * Limitations: timestamps cannot distinguish causally ordered events from concurrent ones. One
//!   fast wall clock advances the clocks of all processes, unless they have a [maximum
//!   offset](HybridClock::with_max_offset).

use core::cmp::Ordering;

use kernel::prelude::*;
use macros::payload;

use super::wall::Millis;
use super::{Clock, Timestamp};

/// The hybrid logical clock of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HybridClock {
    /// The highest physical time seen so far (`l` in the paper).
    time_ns: i64,
    /// The counter that orders events with the same physical time (`c` in the paper).
    count: u32,
    max_offset: Option<SimDuration>,
}

/// A hybrid logical clock timestamp. [`Ord`] compares the physical time, then the counter, then the
/// node ID.
#[payload(Copy)]
#[display("{}+{count}/{node}", Millis(*time_ns))]
pub struct HybridTime {
    /// The highest physical time seen, in nanoseconds.
    pub time_ns: i64,
    /// The counter that orders events with the same physical time.
    pub count: u32,
    /// The process that created the timestamp.
    pub node: NodeId,
}

impl Default for HybridClock {
    fn default() -> Self {
        HybridClock::new()
    }
}

impl HybridClock {
    /// Creates a clock that precedes every physical time.
    #[must_use]
    pub const fn new() -> Self {
        HybridClock { time_ns: i64::MIN, count: 0, max_offset: None }
    }

    /// Makes the clock reject a timestamp that is more than `max_offset` ahead of the local wall
    /// clock (Δ in section 4.1 of the paper). `None` accepts every timestamp.
    #[must_use]
    pub const fn with_max_offset(mut self, max_offset: Option<SimDuration>) -> Self {
        self.max_offset = max_offset;
        self
    }

    /// Sets the physical component to the maximum of its current value, the remote value and the
    /// wall clock. Resets the counter if the wall clock is ahead of both other values, and
    /// increments the counter otherwise.
    fn advance(&mut self, remote: Option<(i64, u32)>, now_ns: i64) {
        let previous = (self.time_ns, self.count);
        let (remote_ns, remote_count) = remote.unwrap_or((i64::MIN, 0));
        self.time_ns = previous.0.max(remote_ns).max(now_ns);
        let max_count = match (self.time_ns == previous.0, self.time_ns == remote_ns) {
            (true, true) => Some(previous.1.max(remote_count)),
            (true, false) => Some(previous.1),
            (false, true) => Some(remote_count),
            (false, false) => None,
        };
        self.count = max_count.map_or(0, |count| count.saturating_add(1));
    }

    const fn timestamp(&self, node: NodeId) -> HybridTime {
        HybridTime { time_ns: self.time_ns, count: self.count, node }
    }
}

impl Clock for HybridClock {
    type Time = HybridTime;

    fn tick(&mut self, me: NodeId, wall: impl FnOnce() -> LocalTime) -> HybridTime {
        self.advance(None, wall().as_nanos());
        self.timestamp(me)
    }

    fn receive(
        &mut self,
        me: NodeId,
        remote: &HybridTime,
        wall: impl FnOnce() -> LocalTime,
    ) -> HybridTime {
        self.advance(Some((remote.time_ns, remote.count)), wall().as_nanos());
        self.timestamp(me)
    }

    fn is_valid_timestamp(&self, _: &HybridTime, _: u32) -> bool {
        true
    }

    fn is_too_far_ahead(&self, remote: &HybridTime, wall: impl FnOnce() -> LocalTime) -> bool {
        self.max_offset.is_some_and(|offset| remote.time_ns > wall().after(offset).as_nanos())
    }
}

impl Timestamp for HybridTime {
    fn causal_cmp(&self, other: &HybridTime) -> Option<Ordering> {
        let key = |time: &HybridTime| (time.time_ns, time.count);
        match key(self).cmp(&key(other)) {
            Ordering::Equal if self.node != other.node => None,
            ordering => Some(ordering),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    const ME: NodeId = NodeId(0);

    fn wall_clock_at(now: i64) -> impl FnOnce() -> LocalTime {
        move || LocalTime::from_nanos(now)
    }

    /// Covers the four cases of the receive rule.
    #[test]
    fn receive_rule_matches_paper() {
        let remote = |time_ns, count, now| {
            let mut clock = HybridClock { time_ns: 100, count: 5, max_offset: None };
            let node = NodeId(1);
            let stamp = clock.receive(ME, &HybridTime { time_ns, count, node }, wall_clock_at(now));
            (stamp.time_ns, stamp.count)
        };
        assert_eq!(remote(100, 7, 50), (100, 8), "local and remote times are equal");
        assert_eq!(remote(90, 7, 50), (100, 6), "the local time is ahead");
        assert_eq!(remote(110, 7, 50), (110, 8), "the remote time is ahead");
        assert_eq!(remote(110, 7, 120), (120, 0), "the wall clock is ahead");
    }

    #[test]
    fn tick_uses_wall_clock_or_increments_counter() {
        let mut clock = HybridClock::new();
        let mut tick = |now| clock.tick(ME, wall_clock_at(now)).to_string();
        assert_eq!(tick(1_000_000), "1ms+0/n0");
        assert_eq!(tick(1_000_000), "1ms+1/n0");
        assert_eq!(tick(400_000), "1ms+2/n0", "the wall clock was set back");
        assert_eq!(tick(1_500_000), "1.5ms+0/n0");
    }

    /// A timestamp from the network must not cause a panic or move the clock backward.
    #[test]
    fn extreme_timestamps_saturate() {
        let mut clock = HybridClock::new();
        let node = NodeId(1);
        for (time_ns, count) in [(i64::MAX, u32::MAX), (i64::MIN, u32::MAX)] {
            let stamp = clock.receive(ME, &HybridTime { time_ns, count, node }, wall_clock_at(0));
            assert_eq!((stamp.time_ns, stamp.count), (i64::MAX, u32::MAX));
        }
    }
}
