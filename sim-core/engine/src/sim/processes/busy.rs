//! Busy nodes. A node is busy while it is paused, processing an event slowly or blocked on its
//! disk. Events that arrive in the meantime wait in a FIFO backlog.

use std::collections::VecDeque;

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::fault_state::NodeFlags;
use crate::sim::cluster::ErasedEffect;
use crate::sim::engine::AnyEngine;
use crate::sim::ids::{EventCause, JobIndex, RequestSlot};
use crate::sim::schedule::ScheduledEvent;

/// The work that a node has in progress.
#[derive(Clone, Debug, Default)]
pub(crate) enum Work {
    /// No work is in progress.
    #[default]
    Idle,
    /// The node is processing an input. The handler runs at the given time, in nanoseconds.
    Handling(PendingInput, u64),
    /// The node is blocked on its disk until the given time, in nanoseconds. The first effect is
    /// the write.
    Writing(VecDeque<ErasedEffect>, EventCause, u64),
}

/// An input that is waiting for a busy node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PendingInput {
    /// A message arrival or a timer expiry.
    Event(ScheduledEvent),
    /// A workload request, given by its job index and request index.
    Job(JobIndex, u64),
    /// An external request, given by its slot and hash.
    Request(RequestSlot, u64),
}

impl super::Processes {
    /// Returns whether a busy node has a request that its protocol has not received yet.
    pub(crate) fn has_waiting_requests(&self) -> bool {
        let is_request = |input: &PendingInput| !matches!(input, PendingInput::Event(_));
        self.fault_state.values().any(|state| {
            state.backlog.iter().any(is_request)
                || matches!(&state.work, Work::Handling(input, _) if is_request(input))
        })
    }
}

impl AnyEngine<'_> {
    /// Queues an input if the node is busy, and otherwise starts processing it.
    pub(crate) fn enqueue_or_process(&mut self, node: NodeId, input: PendingInput) {
        if self.processes.has_any_flag(node, NodeFlags::BUSY) {
            self.processes.pending_inputs += 1;
            self.processes.fault_state(node).backlog.push_back(input);
        } else {
            self.start_processing(node, input);
        }
    }

    /// Starts processing an input. The handler runs immediately, or after the processing time if
    /// the node is slow.
    fn start_processing(&mut self, node: NodeId, input: PendingInput) {
        // A timer that was canceled while it waited in the backlog takes no processing time.
        let is_canceled = matches!(
            input,
            PendingInput::Event(ScheduledEvent::Timer(slot))
                if !self.timers.is_armed(slot)
        );
        let takes_time = self.processes.is_up(node) && !is_canceled;
        let now = self.scheduler.now();
        let key = self.processes.keys.processing.get();
        let state = self.processes.fault_state(node);
        let slow = if takes_time { state.slowdowns.last_mut() } else { None };
        let Some(((processing, ordinal), fault)) = slow else {
            return self.dispatch_input(node, input);
        };
        let draws = key.at(u64::from(node.0), u64::from(*ordinal));
        let at = now.after(processing.sample(draws, 0));
        *ordinal += 1;
        state.work = Work::Handling(input, at.as_nanos());
        self.processes.pending_inputs += 1;
        self.record_delay(fault, self.event_log.last_event(), at);
        self.set_busy_until(node, at);
    }

    /// Dispatches a delayed input.
    fn dispatch_input(&mut self, node: NodeId, input: PendingInput) {
        match input {
            PendingInput::Event(event) => {
                self.tracking_activity(node, event, self.scheduler.now(), |engine| match event {
                    ScheduledEvent::Timer(slot) => engine.fire_timer(node, slot),
                    message => engine.arrive(node, message),
                });
            }
            PendingInput::Job(job, n) => self.issue_job_request(node, job, n),
            PendingInput::Request(slot, hash) => self.deliver_request(node, slot, hash),
        }
    }

    /// Blocks a node until `at`, when the write at the front of `effects` becomes durable.
    pub(crate) fn wait_for_disk(
        &mut self,
        node: NodeId,
        effects: VecDeque<ErasedEffect>,
        cause: EventCause,
        at: SimTime,
    ) {
        self.processes.pending_inputs += 1;
        self.processes.fault_state(node).work = Work::Writing(effects, cause, at.as_nanos());
        self.set_busy_until(node, at);
    }

    /// Marks a node as busy and schedules it to resume at `at`.
    fn set_busy_until(&mut self, node: NodeId, at: SimTime) {
        self.processes.set_flag(node, NodeFlags::BUSY, true);
        self.scheduler.push(at, node, ScheduledEvent::Resume);
    }

    /// Completes a node's current work if the work is due. Then processes the backlog until the
    /// backlog is empty or the node is busy again.
    pub(crate) fn resume(&mut self, node: NodeId) {
        let now = self.scheduler.now().as_nanos();
        while self.processes.is_up(node) {
            let Some(state) = self.processes.get_fault_state_mut(node) else {
                return;
            };
            if now < state.paused_until {
                return;
            }
            if std::mem::take(&mut state.paused_until) > 0 && state.timers_first {
                let is_timer = |input: &PendingInput| {
                    matches!(input, PendingInput::Event(ScheduledEvent::Timer(_)))
                };
                let backlog = std::mem::take(&mut state.backlog);
                let (timers, others): (VecDeque<_>, VecDeque<_>) =
                    backlog.into_iter().partition(is_timer);
                state.backlog = timers;
                state.backlog.extend(others);
            }
            match std::mem::take(&mut state.work) {
                Work::Handling(input, until) if until <= now => {
                    self.processes.pending_inputs -= 1;
                    self.dispatch_input(node, input);
                }
                Work::Writing(effects, cause, until) if until <= now => {
                    self.processes.pending_inputs -= 1;
                    self.resume_effects(node, effects, cause);
                    if self.inspects_handlers {
                        self.check_invariants(node, cause.event);
                    }
                }
                Work::Idle => match state.backlog.pop_front() {
                    Some(input) => {
                        self.processes.pending_inputs -= 1;
                        self.start_processing(node, input);
                    }
                    None => return self.processes.set_flag(node, NodeFlags::BUSY, false),
                },
                // The work is not finished yet. A later `Resume` event will complete it.
                work => {
                    state.work = work;
                    return;
                }
            }
        }
    }

    /// Discards the current work of a node that has stopped. The inputs in its backlog go through
    /// the normal dispatch code, which drops them because the node is down.
    pub(crate) fn discard_work(&mut self, node: NodeId) {
        let Some(state) = self.processes.get_fault_state_mut(node) else {
            return;
        };
        state.paused_until = 0;
        let mut backlog = std::mem::take(&mut state.backlog);
        let work = std::mem::take(&mut state.work);
        self.processes.pending_inputs -= backlog.len();
        match work {
            Work::Idle => (),
            Work::Handling(input, _) => {
                self.processes.pending_inputs -= 1;
                backlog.push_front(input);
            }
            Work::Writing(effects, cause, _) => {
                self.event_log
                    .recorder()
                    .into_iter()
                    .for_each(|it| it.record_incomplete_write(cause.event));
                self.processes.pending_inputs -= 1;
                self.drop_effects(node, effects);
            }
        }
        self.processes.set_flag(node, NodeFlags::BUSY, false);
        backlog.into_iter().for_each(|input| self.dispatch_input(node, input));
    }
}
