//! Converts the trace of any run to the steps that repeat it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kernel::id::NodeId;
use kernel::summary::first_word;
use kernel::time::{SimDuration, SimTime};

use super::step::{InterleavingStep, StepAction, StepOrigin, short_digest};
use crate::trace::{
    DropReason, FaultNumber, StringId, Trace, TraceEvent, TraceEventKind as Kind, ValueInfo,
};

/// Returns the steps of a run up to the event `until`, with their times and origins. They end with
/// the later restarts of the nodes that are down by then. Immediate loopbacks have no steps.
///
/// `trace` must be typed, and have all details. `stays` selects the faults that keep their place in
/// the scenario, so that their crashes get no steps. Their restarts do, because a restart runs a
/// handler.
#[must_use]
pub fn recorded_steps(
    trace: &Trace,
    until: u64,
    stays: &dyn Fn(FaultNumber) -> bool,
) -> Vec<InterleavingStep> {
    let mut recording = Recording {
        trace,
        ambiguous: ambiguous_texts(trace),
        resent_drops: resent_drops(trace),
        steps: Vec::new(),
        latest: BTreeMap::new(),
        crashes: BTreeMap::new(),
        down: BTreeSet::new(),
        stays,
        unlisted_crashes: BTreeMap::new(),
        loopbacks: BTreeMap::new(),
    };
    for ((_, node), choices) in trace.choices.range(..(1, NodeId(0))) {
        let boot = InterleavingStep::new(StepAction::Boot, *node);
        recording.steps.push(InterleavingStep { choices: choices.clone(), ..boot });
    }
    let (included, later) =
        trace.events.split_at(trace.events.partition_point(|it| it.id <= until));
    for event in included {
        recording.add(event);
    }
    while let Some((node, last)) = recording.loopbacks.keys().next().zip(included.last()) {
        recording.postpone_loopbacks(*node, last);
    }
    for event in later {
        if let Kind::Recover(fault) = event.kind {
            recording.add_overlapping_crash(event.node, fault);
            if recording.down.contains(&event.node) {
                recording.add(event);
            }
        }
    }
    // The drops that a crash causes were recorded when the messages would have arrived.
    recording.steps.sort_by_key(|it| it.origin.map(|it| it.event));
    without_immediate_loopbacks(recording.steps)
}

/// Removes the loopbacks that arrive at the same point without a step.
fn without_immediate_loopbacks(steps: Vec<InterleavingStep>) -> Vec<InterleavingStep> {
    let is_initial = |step: &&InterleavingStep| {
        step.action == StepAction::Boot || step.is_loopback() && step.at == Some(SimDuration::ZERO)
    };
    let initial_steps = steps.iter().take_while(is_initial).count();
    let mut is_omitted = vec![false; steps.len()];
    // A loopback would wait for the node's next listed one if that has the same kind.
    let mut next_kinds = BTreeMap::new();
    for (position, step) in steps.iter().enumerate().rev().filter(|(_, it)| it.is_loopback()) {
        let kind = first_word(&step.text);
        let is_immediate = position < initial_steps
            || steps[..position].last().is_some_and(|it| is_followed_immediately(it, step));
        if is_immediate && step.is_plain_loopback() && next_kinds.get(&step.node) != Some(&kind) {
            is_omitted[position] = true;
        } else {
            next_kinds.insert(step.node, kind);
        }
    }
    // The effects of an omitted step belong to the listed step before it.
    let mut listed: Vec<InterleavingStep> = Vec::new();
    let mut new_parents = BTreeMap::new();
    for (mut step, is_omitted) in steps.into_iter().zip(is_omitted) {
        if let Some(origin) = &mut step.origin {
            if is_omitted {
                let previous = listed.last().and_then(|it| it.origin);
                new_parents.insert(origin.event, previous.map_or(0, |it| it.event));
                continue;
            }
            origin.parent = new_parents.get(&origin.parent).copied().unwrap_or(origin.parent);
        }
        listed.push(step);
    }
    listed
}

/// Returns whether `loopback` could not have arrived before `step`, and arrives at the same time.
fn is_followed_immediately(step: &InterleavingStep, loopback: &InterleavingStep) -> bool {
    let is_sender = step.origin.map(|it| it.event) == loopback.origin.map(|it| it.parent);
    step.node == loopback.node && step.at == loopback.at && (is_sender || step.is_loopback())
}

/// Returns the texts that different messages have in common.
fn ambiguous_texts(trace: &Trace) -> BTreeSet<&str> {
    let mut seen = BTreeSet::new();
    let values = trace.strings.iter().zip(&trace.values);
    let messages = values.filter(|(_, value)| matches!(value, ValueInfo::Message { .. }));
    messages.map(|(text, _)| text.as_str()).filter(|text| !seen.insert(*text)).collect()
}

/// Returns the drops after which the network sent the message again. To the nodes, it was only late.
fn resent_drops(trace: &Trace) -> BTreeSet<u64> {
    let mut drops = BTreeSet::new();
    let mut resent = BTreeSet::new();
    for event in &trace.events {
        match event.kind {
            Kind::Drop { .. } => _ = drops.insert(event.id),
            Kind::Send { .. } => resent.extend(drops.take(&event.cause)),
            _ => (),
        }
    }
    resent
}

struct Recording<'t> {
    trace: &'t Trace,
    ambiguous: BTreeSet<&'t str>,
    resent_drops: BTreeSet<u64>,
    steps: Vec<InterleavingStep>,
    /// The latest handler of each node.
    latest: BTreeMap<NodeId, Handler>,
    /// The latest crash of each node.
    crashes: BTreeMap<NodeId, &'t TraceEvent>,
    /// The nodes that a step has crashed.
    down: BTreeSet<NodeId>,
    stays: &'t dyn Fn(FaultNumber) -> bool,
    /// The crash of each node that is down because of a fault that stays.
    unlisted_crashes: BTreeMap<NodeId, &'t TraceEvent>,
    /// The sends of each node's loopbacks that have not arrived, oldest first.
    loopbacks: BTreeMap<NodeId, VecDeque<&'t TraceEvent>>,
}

#[derive(Clone, Copy)]
struct Handler {
    /// The position of its step.
    step: usize,
    input: u64,
    /// The number of its effects that [`InterleavingStep::crash_after`] counts.
    effects: u32,
}

impl<'t> Recording<'t> {
    fn add(&mut self, event: &'t TraceEvent) {
        let node = event.node;
        match event.kind {
            Kind::Request(text) => self.add_input(event, StepAction::Request, Some(text)),
            Kind::Timer(text) => self.add_input(event, StepAction::Fire, Some(text)),
            Kind::Recv { from, text, .. } => {
                if from == node {
                    self.loopbacks.entry(node).or_default().pop_front();
                }
                self.add_input(event, StepAction::Deliver(from), Some(text))
            }
            Kind::Recover(fault) => {
                self.add_overlapping_crash(node, fault);
                self.down.remove(&node);
                self.add_input(event, StepAction::Restart, None);
            }
            Kind::Crash(fault) if (self.stays)(fault) => {
                self.unlisted_crashes.insert(node, event);
                self.postpone_loopbacks(node, event);
            }
            Kind::Crash(_) => self.add_crash(event),
            Kind::Duplicate { to, text, .. } => {
                self.push(event, StepAction::Duplicate(node), to, Some(text))
            }
            Kind::Drop { .. } if self.resent_drops.contains(&event.id) => (),
            Kind::Drop { peer, text, reason, .. } if peer != node => {
                self.add_drop(event, peer, text, reason)
            }
            Kind::Send { to, .. } if to == node => {
                self.loopbacks.entry(node).or_default().push_back(event)
            }
            Kind::Send { .. } | Kind::Persist(_) | Kind::Deliver(_) => {
                let handler = self.latest.get_mut(&node).filter(|it| it.input == event.cause);
                handler.into_iter().for_each(|it| it.effects += 1);
            }
            _ => (),
        }
    }

    fn add_input(&mut self, event: &TraceEvent, action: StepAction, text: Option<StringId>) {
        let step = self.steps.len();
        self.latest.insert(event.node, Handler { step, input: event.id, effects: 0 });
        self.push(event, action, event.node, text);
        if let Some(choices) = self.trace.choices.get(&(event.id, event.node)) {
            self.steps[step].choices.clone_from(choices);
        }
    }

    fn add_crash(&mut self, event: &'t TraceEvent) {
        self.crashes.insert(event.node, event);
        self.down.insert(event.node);
        match self.latest.remove(&event.node) {
            Some(it) if self.trace.incomplete_writes.contains(&it.input) => {
                self.steps[it.step].crash_after = Some(it.effects.saturating_sub(1));
            }
            Some(it) if self.interrupts(event, it) => {
                self.steps[it.step].crash_after = Some(it.effects);
            }
            _ => self.push(event, StepAction::Crash, event.node, None),
        }
        self.postpone_loopbacks(event.node, event);
    }

    /// Lists the crash `last` if it has prolonged the downtime of a fault that stays. Such a crash
    /// has no event of its own.
    fn add_overlapping_crash(&mut self, node: NodeId, last: FaultNumber) {
        if let Some(first) = self.unlisted_crashes.remove(&node)
            && !(self.stays)(last)
        {
            self.down.insert(node);
            self.push(first, StepAction::Crash, node, None);
        }
    }

    /// Lists the oldest undelivered loopback of a node after `event`, so that none arrives earlier.
    fn postpone_loopbacks(&mut self, node: NodeId, event: &TraceEvent) {
        let oldest = self.loopbacks.remove(&node).and_then(|mut it| it.pop_front());
        if let Some(&TraceEvent { id, kind: Kind::Send { text, .. }, .. }) = oldest {
            let arrival = TraceEvent { cause: id, ..*event };
            self.push(&arrival, StepAction::Deliver(node), node, Some(text));
        }
    }

    /// Returns whether a crash occurs within a handler, which a slow disk can prolong.
    fn interrupts(&self, crash: &TraceEvent, handler: Handler) -> bool {
        let is_simultaneous = self.steps[handler.step].at == Some(crash.at.since(SimTime::ZERO));
        let is_own = crash.cause == handler.input || self.cause_of(crash.cause) == handler.input;
        is_own || is_simultaneous && crash.cause >= handler.input
    }

    /// Returns the cause of an event, or 0 if it has none.
    fn cause_of(&self, event: u64) -> u64 {
        let events = &self.trace.events;
        events.binary_search_by_key(&event, |it| it.id).map_or(0, |it| events[it].cause)
    }

    fn add_drop(&mut self, event: &TraceEvent, peer: NodeId, text: StringId, reason: DropReason) {
        let node = event.node;
        match reason {
            // These drops recur without a step.
            DropReason::NoChannel | DropReason::TooLarge => (),
            DropReason::Down(_) => self.push(event, StepAction::Deliver(peer), node, Some(text)),
            DropReason::NotReceived(_) => {
                self.push(event, StepAction::Drop(peer), node, Some(text))
            }
            DropReason::SenderCrashed(_) => {
                // A lossless channel can lose a message only while its sender is down.
                let crash = self.crashes.get(&node).copied().unwrap_or(event);
                let moved = TraceEvent { id: crash.id, at: crash.at, ..*event };
                self.push(&moved, StepAction::Drop(node), peer, Some(text));
            }
            _ => self.push(event, StepAction::Drop(node), peer, Some(text)),
        }
    }

    fn push(
        &mut self,
        event: &TraceEvent,
        action: StepAction,
        node: NodeId,
        text: Option<StringId>,
    ) {
        let trace = self.trace;
        let value = text.map_or(ValueInfo::Unknown, |it| trace.value(it));
        let text = text.map_or("", |it| trace.string(it));
        let (kind, hash) = match value {
            ValueInfo::Message { kind, frame, .. } => (kind, Some(frame)),
            ValueInfo::Other(kind) => (kind, None),
            ValueInfo::Tick | ValueInfo::MetricSample | ValueInfo::Unknown => ("", None),
        };
        let digest = if self.ambiguous.contains(text) { hash.map(short_digest) } else { None };
        // The cause is the effect that sent the message or set the timer.
        let parent = self.cause_of(event.cause);
        self.steps.push(InterleavingStep {
            at: Some(event.at.since(SimTime::ZERO)),
            text: text.to_owned(),
            digest,
            origin: Some(StepOrigin { event: event.id, parent, kind, hash }),
            ..InterleavingStep::new(action, node)
        });
    }
}
