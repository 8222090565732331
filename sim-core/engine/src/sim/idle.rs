//! Tracks when the nodes went idle. A run can continue past that time if a fault is still
//! scheduled.

use kernel::time::SimTime;

use crate::trace::EventId;

/// The latest period in which the only events were canceled timers, futile retransmissions, skipped
/// requests and faults that affected no node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct IdlePeriod {
    since: SimTime,
    /// Number of the last event in the period.
    last_event: EventId,
}

impl IdlePeriod {
    /// Returns the time at which a node was last active. `latest_event` is the number of the latest
    /// event at time `now`.
    pub(super) fn since(self, now: SimTime, latest_event: EventId) -> SimTime {
        if self.last_event == latest_event { self.since } else { now }
    }

    /// Extends the idle period over the events from `from_event` to `to_event`, which involved no
    /// node activity. `previous_time` is the time of `from_event`.
    pub(super) fn extend(
        &mut self,
        previous_time: SimTime,
        from_event: EventId,
        to_event: EventId,
    ) {
        self.since = self.since(previous_time, from_event);
        self.last_event = to_event;
    }
}
