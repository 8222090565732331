//! Wall-clock timestamps, which demonstrate why physical time cannot replace a logical clock.
//!
//! Wall-clock timestamps respect causality only if the clock skew is smaller than the message delay
//! and no clock is set back (Lamport 1978). If several events at a process have the same clock
//! reading, they get consecutive nanoseconds, so that they remain ordered.
//!
//! Cost: one clock reading per message.

use core::cmp::Ordering;
use core::fmt;

use kernel::prelude::*;
use macros::payload;

use super::{Clock, Timestamp};

/// A clock that timestamps events with the local wall clock. It ignores received timestamps and
/// stores only its last reading.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct WallClock {
    last_reading_ns: i64,
    /// The number of earlier events with the same reading.
    count: i64,
}

/// A wall-clock timestamp. [`Ord`] compares the time, then the node ID.
#[payload(Copy)]
#[display("{}/{node}", Millis(*time_ns))]
pub struct WallTime {
    /// The clock reading, in nanoseconds.
    pub time_ns: i64,
    /// The process that created the timestamp.
    pub node: NodeId,
}

impl Clock for WallClock {
    type Time = WallTime;

    fn tick(&mut self, node: NodeId, wall: impl FnOnce() -> LocalTime) -> WallTime {
        let now_ns = wall().as_nanos();
        let count = if now_ns == self.last_reading_ns { self.count + 1 } else { 0 };
        *self = WallClock { last_reading_ns: now_ns, count };
        let time_ns = now_ns.saturating_add(count);
        WallTime { time_ns, node }
    }

    fn receive(&mut self, me: NodeId, _: &WallTime, wall: impl FnOnce() -> LocalTime) -> WallTime {
        self.tick(me, wall)
    }

    fn is_valid_timestamp(&self, _: &WallTime, _: u32) -> bool {
        true
    }
}

impl Timestamp for WallTime {
    fn causal_cmp(&self, other: &WallTime) -> Option<Ordering> {
        match self.time_ns.cmp(&other.time_ns) {
            Ordering::Equal if self.node != other.node => None,
            ordering => Some(ordering),
        }
    }
}

/// A time in nanoseconds that is displayed in milliseconds, exactly and without trailing zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Millis(pub i64);

impl fmt::Display for Millis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let ns = self.0.unsigned_abs();
        write!(f, "{sign}{}", ns / 1_000_000)?;
        let mut fraction = ns % 1_000_000;
        let mut digits = 6;
        if fraction > 0 {
            while fraction.is_multiple_of(10) {
                fraction /= 10;
                digits -= 1;
            }
            write!(f, ".{fraction:0digits$}")?;
        }
        f.write_str("ms")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn ignores_received_timestamps() {
        let local_time = LocalTime::from_nanos;
        let mut clock = WallClock::default();
        let me = NodeId(0);
        let sent = WallClock::default().tick(NodeId(1), || local_time(1_000));
        let received = clock.receive(me, &sent, || local_time(700));
        assert_eq!(received, WallTime { time_ns: 700, node: me });
        assert_eq!(sent.causal_cmp(&received), Some(Ordering::Greater));
        let next = clock.tick(me, || local_time(700));
        assert_eq!(
            next.time_ns, 701,
            "a second event with the same reading should get the next nanosecond"
        );
        assert_eq!(
            clock.tick(me, || local_time(500)).time_ns,
            500,
            "timestamps should follow a wall clock that is set back"
        );
    }

    #[test]
    fn displays_exact_milliseconds() {
        for (ns, text) in [
            (700_000_000, "700ms"),
            (1_090_500_001, "1090.500001ms"),
            (-2_050_000, "-2.05ms"),
            (0, "0ms"),
        ] {
            assert_eq!(Millis(ns).to_string(), text);
        }
    }
}
