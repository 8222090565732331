//! Issues the [final operations](kernel::protocol_spec::FinalPhase) of a run, and moves its time
//! limit to their end.

use kernel::id::NodeId;
use kernel::protocol_spec::FinalStep;
use kernel::time::{SimDuration, SimTime};

use super::AnyEngine;
use crate::sim::processes::busy::PendingInput;
use crate::sim::schedule::ScheduledEvent;
use crate::trace::FaultNumber;

const POLL_INTERVAL: SimDuration = SimDuration::from_millis(1);
/// The event loop reads the time limit only when it starts, so it pauses at each multiple of this
/// duration.
const SLICE: SimDuration = SimDuration::from_millis(100);

/// A final phase that has not ended.
pub(super) struct PendingFinalPhase {
    permanent_faults: Vec<(FaultNumber, String)>,
}

/// Returns the end of the slice that follows the instant `at`.
pub(super) fn next_slice(at: SimTime) -> SimTime {
    SimTime::from_nanos((at.as_nanos() + 1).next_multiple_of(SLICE.as_nanos()))
}

impl AnyEngine<'_> {
    pub(in crate::sim) fn start_final_phase(
        &mut self,
        permanent_faults: Vec<(FaultNumber, String)>,
    ) {
        self.final_phase = Some(PendingFinalPhase { permanent_faults });
        self.schedule_final_phase();
    }

    /// Schedules the next poll, if a final phase is pending.
    pub(super) fn schedule_final_phase(&mut self) {
        if self.final_phase.is_none() {
            return;
        }
        let at = self.scheduler.now().after(POLL_INTERVAL);
        self.scheduler.push(at, NodeId(0), ScheduledEvent::FinalPhase);
        // The driver of a real-time run has its own copy of the limit.
        if !self.real_time.is_enabled() {
            let limit = next_slice(at).after(SLICE).since(SimTime::ZERO);
            self.limits.max_time = self.limits.max_time.max(limit);
        }
    }

    /// Handles a poll. `previous_time` is the time of the previous event.
    #[cold]
    pub(super) fn on_final_phase_due(&mut self, previous_time: SimTime) {
        let now = self.scheduler.now();
        let previous_event = self.event_log.last_event();
        let is_done = self.real_time.is_workload_stopped()
            || !self.has_future_requests(now) && self.issue_final_operations();
        if self.event_log.last_event() == previous_event {
            self.idle_period.extend(previous_time, previous_event, previous_event);
        }
        if !is_done {
            return self.schedule_final_phase();
        }
        self.final_phase = None;
        if self.limits.stop_when_quiescent {
            self.limits.max_time = self.limits.max_time.min(next_slice(now).since(SimTime::ZERO));
        }
    }

    /// Returns whether the workload will issue another request.
    #[must_use]
    pub fn has_future_requests(&self, now: SimTime) -> bool {
        self.scheduler.has_requests()
            || self.closed_loops.can_continue(&self.workload, now, |it| self.is_gone(it))
    }

    /// Issues the operations that are due. Returns whether the phase has ended.
    fn issue_final_operations(&mut self) -> bool {
        loop {
            let mut permanent = self.final_phase.iter().flat_map(|it| &it.permanent_faults);
            let counts = self.event_log.faults();
            let fired = permanent.find(|(number, _)| counts[number.index()].fired > 0);
            let name = fired.map(|(_, name)| name.as_str());
            match self.cluster.poll_final_phase(self.scheduler.now(), name) {
                FinalStep::Request(node, (slot, hash)) if self.processes.is_busy_or_slow(node) => {
                    self.enqueue_or_process(node, PendingInput::Request(slot, hash));
                }
                FinalStep::Request(node, (slot, hash)) => self.deliver_request(node, slot, hash),
                FinalStep::Wait => return false,
                FinalStep::Done => return true,
            }
        }
    }
}
