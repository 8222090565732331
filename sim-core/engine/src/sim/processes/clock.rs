//! Per-node clocks with skew and drift. A node reads only its local clocks, never virtual time.
//!
//! * The monotonic clock advances by 1 + `ppm` / 10⁶ seconds per virtual second (drift). It never
//!   jumps while the node is up, and timers use it. It starts at zero when the node restarts.
//! * The wall clock has the same rate and an offset (skew), and continues across restarts. A step
//!   changes the offset, so the wall clock can go backward.

use kernel::time::{LocalTime, SimDuration, SimTime};

use super::active_faults::ActiveFaults;
use crate::trace::FaultNumber;

/// The wall clock and the monotonic clock of a node, as functions of virtual time.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeClock {
    /// Offset of the wall clock from the monotonic clock in nanoseconds, including steps and the
    /// time before the last restart.
    pub(super) offset: i64,
    /// Drift rate of both clocks in parts per million. Greater than −1,000,000, so the clocks never
    /// stop.
    ppm: i64,
    /// Time of the last change of the drift rate.
    rate_changed_at: SimTime,
    /// Reading of the monotonic clock at `rate_changed_at`, in nanoseconds. It is negative if the
    /// node has restarted since then.
    base_reading: i64,
    /// The active skew and drift faults.
    pub(super) skews: Vec<FaultNumber>,
    pub(crate) drifts: ActiveFaults<i64>,
}

impl NodeClock {
    /// Returns the reading of the monotonic clock at `now`.
    pub(crate) fn monotonic(&self, now: SimTime) -> LocalTime {
        let elapsed = i128::from(now.as_nanos()) - i128::from(self.rate_changed_at.as_nanos());
        let drift = (elapsed * i128::from(self.ppm)).div_euclid(1_000_000);
        to_local_time(i128::from(self.base_reading) + elapsed + drift)
    }

    /// Restarts the monotonic clock at zero. The wall clock continues.
    pub(super) fn restart(&mut self, now: SimTime) {
        let uptime = self.monotonic(now).as_nanos();
        self.base_reading = self.base_reading.saturating_sub(uptime);
        self.offset = self.offset.saturating_add(uptime);
    }

    /// Sets the drift rate to the sum of the active drift faults, starting at `now`.
    pub(crate) fn update_drift_rate(&mut self, now: SimTime) {
        self.base_reading = self.monotonic(now).as_nanos();
        let sum = self.drifts.iter().map(|(ppm, _)| *ppm);
        let ppm = sum.fold(0, i64::saturating_add);
        self.rate_changed_at = now;
        self.ppm = ppm.max(-999_999);
    }

    /// Returns the reading of the wall clock at `now`.
    pub(crate) fn wall(&self, now: SimTime) -> LocalTime {
        to_local_time(i128::from(self.monotonic(now).as_nanos()) + i128::from(self.offset))
    }

    /// Returns the earliest virtual time at which the monotonic clock has advanced by `duration`.
    pub(crate) fn deadline_after(&self, now: SimTime, duration: SimDuration) -> SimTime {
        if self.ppm == 0 {
            return now.after(duration);
        }
        let target = i128::from(self.monotonic(now).as_nanos()) + i128::from(duration.as_nanos());
        let rate = 1_000_000 + i128::from(self.ppm);
        // The clock advances by floor(t · rate / 10^6) in time t, so round up to get the smallest
        // sufficient t.
        let remaining = target - i128::from(self.base_reading);
        let elapsed = (remaining * 1_000_000 + rate - 1).div_euclid(rate);
        let at = i128::from(self.rate_changed_at.as_nanos()) + elapsed;
        SimTime::from_nanos(u64::try_from(at).unwrap_or(u64::MAX)).max(now)
    }
}

fn to_local_time(nanos: i128) -> LocalTime {
    let clamped = nanos.clamp(i128::from(i64::MIN), i128::from(i64::MAX));
    LocalTime::from_nanos(i64::try_from(clamped).expect("the clamped value should fit in an i64"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timer_deadline_follows_drifting_clock() {
        for ppm in [-999_999, -200_000, -1, 0, 1, 300, 1_000_000] {
            let mut clock = NodeClock { ppm: 50, ..NodeClock::default() };
            clock.drifts.add(ppm, FaultNumber(0));
            clock.update_drift_rate(SimTime::from_nanos(5));
            for (now, duration) in [(5, 1), (7, 1_000_000), (123_456_789, 999)] {
                let now = SimTime::from_nanos(now);
                let duration = SimDuration::from_nanos(duration);
                let local_deadline = clock.monotonic(now).after(duration);
                let at = clock.deadline_after(now, duration);
                assert!(clock.monotonic(at) >= local_deadline, "{ppm}: the timer fires too early");
                let just_before = SimTime::from_nanos(at.as_nanos() - 1);
                assert!(
                    clock.monotonic(just_before) < local_deadline,
                    "{ppm}: the timer fires too late"
                );
            }
        }
    }

    #[test]
    fn offset_affects_only_the_wall_clock() {
        let clock = NodeClock { offset: -500, ppm: 10, ..NodeClock::default() };
        let now = SimTime::from_nanos(1_000_000);
        assert_eq!(clock.monotonic(now).as_nanos(), 1_000_010);
        assert_eq!(clock.wall(now).as_nanos(), 999_510);
    }
}
