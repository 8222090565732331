//! Tracks when the nodes went idle in a run that continues only because a fault is still scheduled.

use crate::kernel::time::SimTime;

/// The latest period in which the only events were canceled timers and faults that affected no node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct IdlePeriod {
    since: SimTime,
    /// Number of the last event in the period.
    last_event: u64,
}

impl IdlePeriod {
    /// Returns the time at which a node was last active, given that `events` is the latest event number at time `now`.
    pub(super) const fn since(self, now: SimTime, events: u64) -> SimTime {
        if self.last_event == events {
            self.since
        } else {
            now
        }
    }

    /// Records that no node has been active since `last`, while the event number advanced from `before` to `after`.
    pub(super) const fn extend(&mut self, last: SimTime, before: u64, after: u64) {
        (self.since, self.last_event) = (self.since(last, before), after);
    }
}
