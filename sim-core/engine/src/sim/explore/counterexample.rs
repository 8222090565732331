//! Converts a path through the state space to an interleaving.

use std::collections::BTreeMap;
use std::mem::discriminant;

use kernel::env::ChoiceValue;
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

use super::local::{Input, Locals, Status};
use super::transitions::System;
use super::{Abort, Counterexample, CounterexampleEnd, Start, Violated};
use crate::sim::engine::PendingKind;
use crate::sim::ids::node_id;
use crate::sim::interleaving::{
    InterleavingStep, STEP_INTERVAL, StepAction, short_digest, step_text,
};

/// A violation, and the transitions from the initial state that lead to it.
pub(super) struct Path {
    pub(super) violated: Violated,
    pub(super) transitions: Vec<u32>,
    pub(super) ending: CounterexampleEnd,
}

/// Follows `path` from the initial state `words`, and describes each transition as a step.
pub(super) fn counterexample(
    system: &mut System<'_, '_>,
    start: &Start,
    mut words: Vec<u32>,
    path: &Path,
) -> Result<Counterexample, Abort> {
    let mut steps = Vec::new();
    let mut transitions = Vec::new();
    let mut clock = start.at;
    let mut intervals = 0;
    let mut random_loopbacks = 0;
    let cluster = &system.locals.engine.cluster;
    // The duration of each armed timer, by node and encoding.
    let mut durations = BTreeMap::new();
    for pending in &start.pending {
        if let PendingKind::Timer { duration, .. } = pending.kind {
            durations
                .insert((pending.node, cluster.values().get(pending.value).encode()), duration);
        }
    }
    for index in &path.transitions {
        let state = system.state(&words);
        system.expand(state, &mut transitions)?;
        let transition = transitions[*index as usize];
        if transition.input == Input::Loopback && !system.is_free(&transition, &transitions) {
            random_loopbacks += 1;
        }
        let locals = &system.locals;
        let node = node_id(transition.node);
        let local = &locals.states[state.locals[transition.node] as usize];
        let timer_key = |timer: u32| {
            (node, locals.engine.cluster.values().get(locals.values[timer as usize]).encode())
        };
        let message = |id: u32, action: fn(_) -> StepAction| {
            let message = locals.messages[id as usize];
            (action(message.from), Some(message.value))
        };
        let (action, value) = match transition.input {
            Input::Boot => (StepAction::Boot, None),
            Input::Request(group) => (StepAction::Request, locals.next_request(local, group)),
            Input::Timer(timer) => {
                clock =
                    clock.after(durations.remove(&timer_key(timer)).unwrap_or(SimDuration::ZERO));
                (StepAction::Fire, Some(timer))
            }
            Input::Loopback => (StepAction::Deliver(node), Some(local.loopback[0])),
            Input::Deliver(id) => message(id, StepAction::Deliver),
            Input::Lose(id) => message(id, StepAction::Drop),
            Input::Crash => (StepAction::Crash, None),
            Input::Restart => (StepAction::Restart, None),
        };
        let mut step = InterleavingStep::new(action, node);
        if let Some(value) = value {
            (step.text, step.digest) = describe(locals, value);
        }
        if action != StepAction::Boot {
            intervals += u64::from(!step.is_loopback());
            // Each step takes a nanosecond, so that a counterexample cannot rely on stopped clocks.
            let at = clock.after(SimDuration::from_nanos(intervals));
            step.at = locals.mode.has_clock.then_some(at.since(SimTime::ZERO));
        }
        if let (Input::Deliver(id), None) = (transition.input, transition.removed) {
            let (action, _) = message(id, StepAction::Duplicate);
            steps.push(InterleavingStep { action, ..step.clone() });
        }
        let witness = &locals.witnesses[transition.outcome as usize];
        durations
            .extend(witness.armed.iter().map(|(timer, duration)| (timer_key(*timer), *duration)));
        step.choices = witness.choices.iter().copied().map(ChoiceValue::Option).collect();
        step.crash_after = witness.crash_after;
        let lost = local.loopback.get(usize::from(step.is_loopback())).copied();
        let lost = if step.crashes() { lost } else { None };
        if step != InterleavingStep::new(StepAction::Boot, node) {
            steps.push(step);
        }
        steps.extend(lost.map(|it| postponed_loopback(locals, node, it)));
        let mut next = Vec::new();
        system.write_successor(state, &transition, &mut next);
        words = next;
    }
    for local in system.state(&words).locals {
        let local = &system.locals.states[*local as usize];
        let oldest = local.loopback.first();
        steps.extend(oldest.map(|it| postponed_loopback(&system.locals, local.node, *it)));
    }
    // The messages of crashed nodes could still meet an obligation.
    if path.ending != CounterexampleEnd::Violation {
        let state = system.state(&words);
        let locals = &system.locals;
        let is_down = |node: NodeId| {
            locals.states[state.locals[node.index()] as usize].status == Status::Down
        };
        let messages = state.in_flight.iter().map(|id| locals.messages[*id as usize]);
        for message in messages.filter(|it| is_down(it.from) && !is_down(it.to)) {
            let mut step = InterleavingStep::new(StepAction::Drop(message.from), message.to);
            (step.text, step.digest) = describe(locals, message.value);
            steps.push(step);
        }
    }
    let timed_steps = steps.iter().filter(|it| it.action != StepAction::Boot && !it.is_loopback());
    Ok(Counterexample {
        violated: path.violated,
        after: start.event,
        end: clock.after(STEP_INTERVAL.saturating_mul(timed_steps.count() as u64)),
        length: steps.iter().filter(|step| !step.is_loopback()).count() + random_loopbacks,
        steps,
        ending: path.ending,
    })
}

/// Returns the step that keeps a node's message to itself from arriving earlier.
fn postponed_loopback(locals: &Locals<'_, '_>, node: NodeId, value: u32) -> InterleavingStep {
    let (text, digest) = describe(locals, value);
    InterleavingStep { text, digest, ..InterleavingStep::new(StepAction::Deliver(node), node) }
}

/// Returns the text of a value, and its digest if another value of the same kind has the same text.
fn describe(locals: &Locals<'_, '_>, id: u32) -> (String, Option<u32>) {
    let cluster = &locals.engine.cluster;
    let value = locals.values[id as usize];
    let text = step_text(cluster.values().get(value));
    let others = locals
        .values
        .iter()
        .filter(|other| discriminant(*other) == discriminant(&value) && **other != value);
    let is_ambiguous =
        others.into_iter().any(|other| step_text(cluster.values().get(*other)) == text);
    (text, is_ambiguous.then(|| short_digest(cluster.values().get(value).hash())))
}
