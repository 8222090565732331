//! Executes the steps of an [`Interleaving`].
//!
//! While an interleaving is active, the queue holds only its next step and the phases of faults.
//! All messages, timers and requests are [pending] until a step selects them. A step runs
//! the same code as any other event, so it is traced and checked as usual.

mod pending;
mod walk;

use std::rc::Rc;

use kernel::env::ChoiceSource;
use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::time::{SimDuration, SimTime};

use super::AnyEngine;
use crate::sim::cluster::{ErasedEffect, ErasedEvent, Transmission};
use crate::sim::ids::{EventCause, node_id};
use crate::sim::interleaving::{
    HeldMessage, Interleaving, InterleavingOutcome, InterleavingStep, LateTimer, STEP_INTERVAL,
    StepAction,
};
use crate::sim::schedule::ScheduledEvent;
use crate::trace::{EventId, FaultNumber};
use pending::Pending;
pub(crate) use pending::{MAX_REQUESTS, PendingEvent, PendingKind};
use walk::Walker;

/// The progress of an interleaving.
pub(super) struct InterleavingState {
    interleaving: Rc<Interleaving>,
    has_started: bool,
    has_read_clock: bool,
    next_step: usize,
    booted_nodes: usize,
    pending: Pending,
    walker: Option<Walker>,
    /// The step that the queue entry stands for. Without one, the entry only waits for a time.
    due: Option<Choice>,
}

/// A step whose message, timer or request has been found.
struct Choice {
    action: StepAction,
    node: NodeId,
    /// The index of the pending event.
    index: Option<usize>,
    choices: ChoiceSource,
    crash_after: Option<u32>,
    /// Whether this is the next step of the list.
    is_listed: bool,
    /// Whether the step has a time, which has come.
    is_timed: bool,
}

impl Choice {
    fn unlisted(action: StepAction, node: NodeId, index: Option<usize>) -> Choice {
        let choices = ChoiceSource::enumerated(&[]);
        Choice {
            action,
            node,
            index,
            choices,
            crash_after: None,
            is_listed: false,
            is_timed: false,
        }
    }

    fn listed(step: &InterleavingStep, index: Option<usize>) -> Choice {
        Choice {
            choices: ChoiceSource::enumerated(&step.choices),
            crash_after: step.crash_after,
            is_listed: true,
            is_timed: step.at.is_some(),
            ..Choice::unlisted(step.action, step.node, index)
        }
    }
}

impl InterleavingState {
    pub(super) fn new(interleaving: Interleaving) -> Box<InterleavingState> {
        Box::new(InterleavingState {
            walker: interleaving.walk.map(Walker::new),
            interleaving: Rc::new(interleaving),
            has_started: false,
            has_read_clock: false,
            next_step: 0,
            booted_nodes: 0,
            pending: Pending::default(),
            due: None,
        })
    }

    /// Returns the event after which the interleaving starts, unless it has already started.
    pub(super) fn start_event(&self) -> Option<u64> {
        (!self.has_started).then_some(self.interleaving.after)
    }

    /// Returns the kind of a crash of `node`, which is temporary if a remaining step restarts it.
    fn crash_kind(&self, node: NodeId) -> CrashKind {
        let mut remaining = self.interleaving.steps[self.next_step..].iter();
        let restarts = remaining.any(|it| it.action == StepAction::Restart && it.node == node);
        if restarts || self.walker.is_some() { CrashKind::Temporary } else { CrashKind::Permanent }
    }

    /// Returns the time that passes before a step, and the clocks' reading at that step.
    ///
    /// Without a time, the clocks advance by the duration of each timer that fires, and by one
    /// nanosecond per step. The explorer omits that nanosecond, so a counterexample that needs
    /// stopped clocks is not confirmed.
    fn timing(&self, choice: &Choice) -> (SimDuration, SimTime) {
        let clock = self.pending.clock;
        let event = choice.index.map(|it| &self.pending.events[it]);
        if choice.is_timed {
            let wait = event.map_or(SimDuration::ZERO, |it| it.remaining(clock));
            return (wait, clock.after(wait));
        }
        let wait = event.map_or(SimDuration::ZERO, PendingEvent::duration);
        (wait.saturating_add(STEP_INTERVAL), clock.after(wait).after(SimDuration::from_nanos(1)))
    }
}

/// The inputs of the handler that the current step runs.
pub(super) struct StepInputs {
    clock: SimTime,
    choices: ChoiceSource,
    crash_after: Option<u32>,
    crash_kind: CrashKind,
    fault: FaultNumber,
}

impl AnyEngine<'_> {
    /// Returns whether an interleaving has started, and has not ended.
    #[inline]
    pub(super) fn follows_interleaving(&self) -> bool {
        self.interleaving.as_ref().is_some_and(|it| it.has_started)
    }

    /// Returns the facts about the interleaving so far.
    pub(super) fn interleaving_outcome(&mut self) -> InterleavingOutcome {
        if let Some(state) = self.interleaving.take() {
            self.measure_holds(&state.pending.events, state.pending.clock);
            self.interleaving = Some(state);
        }
        self.interleaving_outcome.clone()
    }

    /// Starts the interleaving.
    pub(super) fn start_interleaving(&mut self) {
        let Some(mut state) = self.interleaving.take() else {
            return;
        };
        state.has_started = true;
        state.pending.clock = self.scheduler.now();
        state.pending.requests_left = state.walker.as_ref().map_or(MAX_REQUESTS, Walker::requests);
        self.event_log.count_fault(state.interleaving.fault, self.position());
        if state.interleaving.after > 0 {
            state.booted_nodes = self.processes.len();
            // From now on, only a step can restart a node.
            for node in self.processes.crashed_nodes().into_keys() {
                if state.crash_kind(node) == CrashKind::Permanent {
                    self.cancel_restart(node);
                }
            }
            state.pending.events = self.take_over();
        } else {
            self.begin_initial_faults();
            self.flush_network();
            self.hold_queued_events(&mut state.pending, true);
        }
        self.inspects_handlers = true;
        self.queue_next_step(state);
    }

    /// Lets the steps select the messages and timers that a fault has caused, for example with a
    /// restart.
    #[inline]
    pub(super) fn hold_effects_of_fault(&mut self) {
        if self.follows_interleaving()
            && let Some(mut state) = self.interleaving.take()
        {
            // The fault may have made the next step impossible.
            state.due = None;
            state.pending.clock = self.scheduler.now();
            self.hold_queued_events(&mut state.pending, true);
            self.queue_next_step(state);
        }
    }

    /// Boots the nodes that the next possible step needs and queues that step. Ends the
    /// interleaving if no step remains.
    fn queue_next_step(&mut self, mut state: Box<InterleavingState>) {
        let interleaving = Rc::clone(&state.interleaving);
        let now = self.scheduler.now();
        let at = loop {
            let step = interleaving.steps.get(state.next_step);
            if self.boot_before(&mut state, step) {
                continue;
            }
            if let Some(at) = step.and_then(|it| it.at).map(|it| SimTime::ZERO.after(it)) {
                if at > now {
                    break at;
                }
                state.pending.clock = state.pending.clock.max(at);
            }
            state.due = match step {
                Some(step) => self.choose_listed(&state, step),
                None => self.choose_random(&mut state),
            };
            match (&state.due, step) {
                (Some(choice), _) => break now.after(state.timing(choice).0),
                (None, Some(_)) => self.interleaving_outcome.skipped.push(state.next_step),
                (None, None) => return self.end_interleaving(state),
            }
            state.next_step += 1;
        };
        // An interleaving delays messages arbitrarily, so deadlines start after its last step.
        self.suspend_deadlines(self.event_log.last_event(), at, Some(interleaving.fault));
        self.scheduler.push(at, NodeId(0), ScheduledEvent::Step);
        self.interleaving = Some(state);
    }

    /// Boots the nodes that precede `step`. Returns whether that step was one of the boots.
    fn boot_before(
        &mut self,
        state: &mut InterleavingState,
        step: Option<&InterleavingStep>,
    ) -> bool {
        while state.booted_nodes < self.processes.len() {
            let node = node_id(state.booted_nodes);
            state.booted_nodes += 1;
            match step.filter(|it| it.action == StepAction::Boot && it.node == node) {
                _ if !self.processes.is_up(node) => (),
                Some(step) => {
                    self.execute_step(state, Choice::listed(step, None));
                    return true;
                }
                None => {
                    let mut boot = Choice::unlisted(StepAction::Boot, node, None);
                    if let Some(walker) = &mut state.walker {
                        boot.choices = walker.choices();
                    }
                    self.execute_step(state, boot);
                }
            }
        }
        false
    }

    /// Returns the next step that follows the list, or `None` if `step` is impossible.
    fn choose_listed(&self, state: &InterleavingState, step: &InterleavingStep) -> Option<Choice> {
        let node = step.node;
        let is_possible = match step.action {
            _ if node.index() >= self.processes.len() => false,
            StepAction::Boot => false,
            StepAction::Crash => self.processes.is_up(node),
            StepAction::Restart => !self.processes.is_up(node),
            action => {
                // A shrinker must not make a node's message to itself later than it was.
                let is_input = !step.is_fault() || step.crash_after.is_some();
                if step.origin.is_some()
                    && is_input
                    && action != StepAction::Deliver(node)
                    && let Some(index) = state.pending.first_loopback(Some(node))
                {
                    let loopback = Choice::unlisted(StepAction::Deliver(node), node, Some(index));
                    return Some(Choice { is_timed: step.at.is_some(), ..loopback });
                }
                let index = self.find_pending(&state.pending, step, state.has_read_clock)?;
                return Some(Choice::listed(step, Some(index)));
            }
        };
        is_possible.then(|| Choice::listed(step, None))
    }

    /// Handles the queue entry of a step.
    #[cold]
    pub(super) fn on_step_due(&mut self) {
        let Some(mut state) = self.interleaving.take() else {
            return;
        };
        if let Some(choice) = state.due.take() {
            state.pending.clock = state.timing(&choice).1;
            self.execute_step(&mut state, choice);
        }
        self.queue_next_step(state);
    }

    fn execute_step(&mut self, state: &mut InterleavingState, choice: Choice) {
        let Choice { action, node, index, choices, crash_after, is_listed, .. } = choice;
        if is_listed {
            let origin = state.interleaving.steps[state.next_step].origin;
            state.pending.parent = origin.map_or(0, |it| it.event);
            state.next_step += 1;
        }
        let fault = state.interleaving.fault;
        let clock = state.pending.clock;
        let crash_kind = match crash_after.is_some() || action == StepAction::Crash {
            true => state.crash_kind(node),
            false => CrashKind::Permanent,
        };
        self.step_inputs = Some(StepInputs { clock, choices, crash_after, crash_kind, fault });
        let events = &mut state.pending.events;
        let selected = index.map(|index| match action {
            StepAction::Duplicate(_) => {
                events.insert(index, events[index]);
                events[index]
            }
            _ => events.remove(index),
        });
        if let StepAction::Deliver(_) | StepAction::Fire = action {
            self.measure_holds(selected.as_slice(), clock);
        }
        match (action, selected.map(|it| it.kind)) {
            (StepAction::Boot, _) => self.boot(node, EventCause::NONE),
            (StepAction::Crash, _) => self.crash(node, crash_kind, fault, EventId::NONE),
            (StepAction::Restart, _) => {
                self.recover(node, self.processes.down_fault(node).unwrap_or(fault), false)
            }
            (StepAction::Drop(_), Some(PendingKind::Message { copy, .. })) => {
                self.lose_in_flight(node, copy, fault)
            }
            (StepAction::Duplicate(_), Some(PendingKind::Message { copy, .. })) => {
                self.duplicate_in_flight(node, copy, fault);
            }
            (_, Some(PendingKind::Message { copy, .. })) => self.arrive(node, copy),
            (_, Some(PendingKind::Timer { slot, .. })) => self.fire_timer(node, slot),
            (_, Some(PendingKind::Request { origin, slot, hash, .. })) => {
                self.issue_request(node, origin, slot, hash)
            }
            (_, None) => unreachable!("an impossible step should have been skipped"),
        }
        self.step_inputs = None;
        state.has_read_clock |= self.step.env.reads.wall + self.step.env.reads.monotonic > 0;
        self.hold_queued_events(&mut state.pending, true);
    }

    /// Updates the longest delays with the messages and timers that are still pending at `now`.
    fn measure_holds(&mut self, events: &[PendingEvent], now: SimTime) {
        let outcome = &mut self.interleaving_outcome;
        for event in events {
            let node = event.node;
            let duration = now.since(event.since.after(event.duration()).min(now));
            match event.kind {
                PendingKind::Message { from, .. }
                    if outcome.longest_hold.is_none_or(|it| it.duration < duration) =>
                {
                    let kind = self.cluster.value(event.value).kind();
                    outcome.longest_hold = Some(HeldMessage { from, to: node, kind, duration });
                }
                PendingKind::Timer { .. }
                    if outcome.latest_timer.is_none_or(|it| it.duration < duration) =>
                {
                    outcome.latest_timer = Some(LateTimer { node, duration });
                }
                _ => (),
            }
        }
    }

    /// Runs the handler of a step with the step's inputs, and executes its effects up to the step's
    /// crash, if any.
    pub(super) fn interpret_step(&mut self, node: NodeId, input: ErasedEvent, cause: EventCause) {
        let Some(inputs) = &mut self.step_inputs else {
            return;
        };
        let clock = inputs.clock;
        let fault = inputs.fault;
        let crash_kind = inputs.crash_kind;
        let mut remaining = inputs.crash_after.map_or(u64::MAX, u64::from);
        let crashes = inputs.crash_after.is_some();
        let choices = std::mem::replace(&mut inputs.choices, ChoiceSource::enumerated(&[]));
        let keyed = std::mem::replace(&mut self.step.env.choices, choices);
        self.call_handler(node, input, cause, clock);
        self.step.env.choices = keyed;
        let mut effects = std::mem::take(&mut self.step.effects).into_iter();
        while remaining > 0
            && self.processes.is_up(node)
            && let Some(effect) = effects.next()
        {
            match effect {
                ErasedEffect::Send(transmission) => {
                    remaining -= self.send_at_most(node, transmission, remaining, cause)
                }
                ErasedEffect::Persist { slot, .. } => {
                    remaining -= 1;
                    // An interleaving determines all delays, so a slow disk has no effect.
                    if self.execute_effect(node, effect, cause).is_err() {
                        self.complete_write(node, slot, cause);
                    }
                }
                _ => {
                    remaining -= u64::from(matches!(effect, ErasedEffect::Indicate { .. }));
                    _ = self.execute_effect(node, effect, cause);
                }
            }
        }
        self.cluster.drop_effects(node, effects);
        if crashes {
            self.crash(node, crash_kind, fault, cause.event);
        }
    }

    /// Sends a message to at most `limit` other nodes, and returns their number.
    fn send_at_most(
        &mut self,
        from: NodeId,
        transmission: Transmission,
        limit: u64,
        cause: EventCause,
    ) -> u64 {
        let mut receivers = transmission.to.receivers(from, &self.step.env.overlay);
        let unsent = receivers.remote_count().saturating_sub(limit);
        self.event_log.counters_mut().sends += transmission.link_sends.saturating_sub(unsent);
        if unsent > 0 {
            receivers = receivers.split_front(limit);
        }
        self.send(from, &transmission, &receivers, cause);
        receivers.remote_count()
    }

    /// Returns the pending messages and timers to the queue, unless the run ends.
    fn end_interleaving(&mut self, mut state: Box<InterleavingState>) {
        state.pending.events.append(&mut state.pending.withheld);
        self.interleaving_outcome.last_event = Some(self.event_log.last_event_number());
        if state.interleaving.ends_run {
            // The event loop stops if the queue is empty during an interleaving.
            self.scheduler.clear();
            self.interleaving = Some(state);
            return;
        }
        let Pending { events, clock, .. } = &state.pending;
        self.measure_holds(events, *clock);
        let is_timed = state.interleaving.steps.last().is_some_and(|it| it.at.is_some());
        let next = self.scheduler.now().after(STEP_INTERVAL);
        for event in events {
            let node = event.node;
            match event.kind {
                PendingKind::Message { copy, .. } => self.scheduler.push(next, node, copy),
                PendingKind::Timer { slot, duration } => {
                    let wait = if is_timed { event.remaining(*clock) } else { duration };
                    self.scheduler.push(next.after(wait), node, ScheduledEvent::Timer(slot));
                }
                PendingKind::Request { .. } => self.cluster.free(event.value),
            }
        }
    }
}
