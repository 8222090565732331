//! Tracks when the nodes went idle. A run can continue past that time if a fault is still
//! scheduled.

use kernel::time::SimTime;

use super::engine::AnyEngine;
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

impl AnyEngine<'_> {
    /// Returns whether the protocol has no timer, and no message can still arrive. A request or a
    /// fault may be due.
    pub(super) fn is_inactive(&self) -> bool {
        let has_no_traffic = self.cluster.occupied_slots() == self.timers.tombstones()
            && self.net.copies_in_flight() == 0;
        (has_no_traffic || self.has_only_futile_traffic()) && self.processes.pending_inputs() == 0
    }

    /// Like the opposite of [`AnyEngine::is_inactive`], but ignores the values that a partition or
    /// a faulty disk retains.
    fn is_active(&self) -> bool {
        let has_work = self.scheduler.internal_events() > self.timers.tombstones()
            || self.processes.pending_inputs() > 0;
        has_work && !self.is_inactive()
    }

    /// Reports the activity after the boot, and enables further reports if a checker needs them.
    pub(super) fn start_reporting_activity(&mut self) {
        let is_active = self.is_active();
        let is_needed = !self.real_time.is_enabled()
            && self.cluster.observe_activity(self.position(), is_active);
        self.reported_activity = is_needed.then_some(is_active);
    }

    /// Reports the activity to the checkers if the last step has changed it.
    #[cold]
    pub(super) fn report_activity(&mut self) {
        let is_active = self.is_active();
        if self.reported_activity.replace(is_active) != Some(is_active) {
            self.cluster.observe_activity(self.position(), is_active);
        }
    }
}
