//! Busy nodes. A node is busy while it is paused, processing an event slowly or blocked on its
//! disk. Events that arrive in the meantime wait in a FIFO backlog.

use std::collections::VecDeque;

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::Processes;
use super::flags::NodeFlags;
use super::overlap::total_delay;
use crate::sim::cluster::ErasedEffect;
use crate::sim::ids::{EventCause, JobIndex, RequestSlot};
use crate::sim::schedule::{ScheduledEvent, Scheduler};
use crate::trace::FaultNumber;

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

/// The next action of a busy node.
pub(crate) enum DueWork {
    /// Runs the handler of an input whose processing time has elapsed.
    Handle(PendingInput),
    /// Completes the write that is the first of these effects, and executes the others.
    CompleteWrite(VecDeque<ErasedEffect>, EventCause),
    /// Starts processing the oldest input of the backlog.
    Start(PendingInput),
}

impl Processes {
    /// Returns whether events at the node have to wait or take time to process.
    #[inline]
    pub(crate) fn is_busy_or_slow(&self, node: NodeId) -> bool {
        self.has_any_flag(node, NodeFlags::BUSY.with(NodeFlags::SLOW))
    }

    /// Appends an input to the backlog of a busy node.
    #[inline]
    pub(crate) fn enqueue(&mut self, node: NodeId, input: PendingInput) {
        self.pending_inputs += 1;
        self.fault_state(node).backlog.push_back(input);
    }

    /// Starts processing an input if the node is slow. Returns the time at which its handler runs.
    #[inline]
    pub(crate) fn start_slow_step(
        &mut self,
        node: NodeId,
        input: PendingInput,
        now: SimTime,
    ) -> Option<SimTime> {
        let state = self.fault_state.get_mut(&node).filter(|state| !state.slowdowns.is_empty())?;
        let key = self.keys.processing.get();
        let slowdowns = state.slowdowns.iter();
        let delays = slowdowns.map(|((processing, ordinal), _)| (processing, u64::from(*ordinal)));
        let at = now.after(total_delay(delays, |ordinal| key.at(u64::from(node.0), ordinal), 0));
        state.slowdowns.values_mut().for_each(|(_, ordinal)| *ordinal += 1);
        state.work = Work::Handling(input, at.as_nanos());
        self.pending_inputs += 1;
        Some(at)
    }

    /// Returns one of the faults that slow down the steps of a node.
    pub(crate) fn slowdown(&self, node: NodeId, position: usize) -> Option<FaultNumber> {
        self.fault_state.get(&node)?.slowdowns.fault_at(position)
    }

    /// Blocks a node until `at`, when the write at the front of `effects` becomes durable.
    pub(crate) fn wait_for_disk(
        &mut self,
        node: NodeId,
        effects: VecDeque<ErasedEffect>,
        cause: EventCause,
        at: SimTime,
        scheduler: &mut Scheduler,
    ) {
        self.pending_inputs += 1;
        self.fault_state(node).work = Work::Writing(effects, cause, at.as_nanos());
        self.set_busy_until(node, at, scheduler);
    }

    /// Marks a node as busy and schedules it to resume at `at`.
    #[inline]
    pub(crate) fn set_busy_until(&mut self, node: NodeId, at: SimTime, scheduler: &mut Scheduler) {
        self.set_flag(node, NodeFlags::BUSY, true);
        scheduler.push(at, node, ScheduledEvent::Resume);
    }

    /// Pauses a node until `end`, or permanently. The scheduled end of the fault resumes the node.
    pub(crate) fn pause(&mut self, node: NodeId, timers_first: bool, end: Option<SimTime>) {
        let until = end.map_or(u64::MAX, SimTime::as_nanos);
        let state = self.fault_state(node);
        state.timers_first = timers_first || state.timers_first && state.paused_until > 0;
        state.paused_until = state.paused_until.max(until);
        self.set_flag(node, NodeFlags::BUSY, true);
    }

    /// Returns whether a pause of the node lasts beyond `now`.
    pub(crate) fn is_paused(&self, node: NodeId, now: SimTime) -> bool {
        self.fault_state.get(&node).is_some_and(|state| now.as_nanos() < state.paused_until)
    }

    /// Removes and returns the work that a node can do at `now`. A node without any work left is no
    /// longer busy.
    #[inline]
    pub(crate) fn take_due_work(&mut self, node: NodeId, now: SimTime) -> Option<DueWork> {
        if !self.is_up(node) {
            return None;
        }
        let now = now.as_nanos();
        let state = self.fault_state.get_mut(&node)?;
        if now < state.paused_until {
            return None;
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
        let due = match std::mem::take(&mut state.work) {
            Work::Handling(input, until) if until <= now => DueWork::Handle(input),
            Work::Writing(effects, cause, until) if until <= now => {
                DueWork::CompleteWrite(effects, cause)
            }
            Work::Idle => {
                let Some(input) = state.backlog.pop_front() else {
                    self.set_flag(node, NodeFlags::BUSY, false);
                    return None;
                };
                DueWork::Start(input)
            }
            // The work is not finished yet. A later `Resume` event will complete it.
            work => {
                state.work = work;
                return None;
            }
        };
        self.pending_inputs -= 1;
        Some(due)
    }

    /// Ends the pause of a node that has stopped. Removes and returns its current work and its
    /// backlog.
    pub(crate) fn take_all_work(&mut self, node: NodeId) -> (Work, VecDeque<PendingInput>) {
        let Some(state) = self.fault_state.get_mut(&node) else {
            return (Work::Idle, VecDeque::new());
        };
        state.paused_until = 0;
        let backlog = std::mem::take(&mut state.backlog);
        let work = std::mem::take(&mut state.work);
        self.pending_inputs -= backlog.len() + usize::from(!matches!(work, Work::Idle));
        self.set_flag(node, NodeFlags::BUSY, false);
        (work, backlog)
    }

    /// Returns whether a node is blocked on its disk.
    pub(crate) fn has_unfinished_writes(&self) -> bool {
        self.fault_state.values().any(|state| matches!(state.work, Work::Writing(..)))
    }

    /// Returns whether a busy node has a request that its protocol has not received yet.
    pub(crate) fn has_waiting_requests(&self) -> bool {
        let is_request = |input: &PendingInput| !matches!(input, PendingInput::Event(_));
        self.fault_state.values().any(|state| {
            state.backlog.iter().any(is_request)
                || matches!(&state.work, Work::Handling(input, _) if is_request(input))
        })
    }

    /// Returns the inputs that a busy node has yet to handle.
    pub(crate) fn waiting_inputs(&self, node: NodeId) -> impl Iterator<Item = &PendingInput> {
        self.fault_state.get(&node).into_iter().flat_map(|state| {
            let current =
                if let Work::Handling(input, _) = &state.work { Some(input) } else { None };
            state.backlog.iter().chain(current)
        })
    }
}
