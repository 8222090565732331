//! Converts the trace of any run to the steps that repeat it.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::step::{InterleavingStep, StepAction, StepOrigin, short_digest};
use crate::trace::{
    DropReason, FaultNumber, StringId, Trace, TraceEvent, TraceEventKind as Kind, ValueInfo,
};

/// Returns the steps of a run up to the event `until`, with their times and origins. They end with
/// the later restarts of the nodes that are down by then.
///
/// `trace` must be typed, and have all details. `stays` selects the faults that keep their place in
/// the scenario, so that their crashes and restarts get no steps.
#[must_use]
pub fn recorded_steps(
    trace: &Trace,
    until: u64,
    stays: &dyn Fn(FaultNumber) -> bool,
) -> Vec<InterleavingStep> {
    let mut recording = Recording {
        trace,
        ambiguous: ambiguous_texts(trace),
        steps: Vec::new(),
        latest: BTreeMap::new(),
        crashes: BTreeMap::new(),
        down: BTreeSet::new(),
    };
    for ((_, node), choices) in trace.choices.range(..(1, NodeId(0))) {
        let boot = InterleavingStep::new(StepAction::Boot, *node);
        recording.steps.push(InterleavingStep { choices: choices.clone(), ..boot });
    }
    for event in &trace.events {
        match event.kind {
            Kind::Crash(fault) | Kind::Recover(fault) if stays(fault) => (),
            _ if event.id <= until => recording.add(event),
            Kind::Recover(_) if recording.down.contains(&event.node) => recording.add(event),
            _ => (),
        }
    }
    // The drops that a crash causes were recorded when the messages would have arrived.
    recording.steps.sort_by_key(|it| it.origin.map(|it| it.event));
    recording.steps
}

/// Returns the texts that different messages have in common.
fn ambiguous_texts(trace: &Trace) -> BTreeSet<&str> {
    let mut seen = BTreeSet::new();
    let values = trace.strings.iter().zip(&trace.values);
    let messages = values.filter(|(_, value)| matches!(value, ValueInfo::Message { .. }));
    messages.map(|(text, _)| text.as_str()).filter(|text| !seen.insert(*text)).collect()
}

struct Recording<'t> {
    trace: &'t Trace,
    ambiguous: BTreeSet<&'t str>,
    steps: Vec<InterleavingStep>,
    /// The latest handler of each node.
    latest: BTreeMap<NodeId, Handler>,
    /// The latest crash of each node.
    crashes: BTreeMap<NodeId, &'t TraceEvent>,
    down: BTreeSet<NodeId>,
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
                self.add_input(event, StepAction::Deliver(from), Some(text))
            }
            Kind::Recover(_) => {
                self.down.remove(&node);
                self.add_input(event, StepAction::Restart, None);
            }
            Kind::Crash(_) => self.add_crash(event),
            Kind::Duplicate { to, text, .. } => {
                self.push(event, StepAction::Duplicate(node), to, Some(text))
            }
            Kind::Drop { peer, text, reason, .. } if peer != node => {
                self.add_drop(event, peer, text, reason)
            }
            Kind::Send { to, .. } if to == node => (),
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
            Some(it) if event.cause >= it.input && self.is_simultaneous(it.step, event) => {
                self.steps[it.step].crash_after = Some(it.effects);
            }
            _ => self.push(event, StepAction::Crash, event.node, None),
        }
    }

    fn is_simultaneous(&self, step: usize, event: &TraceEvent) -> bool {
        self.steps[step].at == Some(event.at.since(SimTime::ZERO))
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
        let (kind, digest) = match value {
            ValueInfo::Message { kind, payload } => {
                (kind, self.ambiguous.contains(text).then(|| short_digest(payload)))
            }
            ValueInfo::Other(kind) => (kind, None),
            ValueInfo::Tick | ValueInfo::MetricSample | ValueInfo::Unknown => ("", None),
        };
        // The cause is the effect that sent the message or set the timer.
        let effect = trace.events.binary_search_by_key(&event.cause, |it| it.id);
        let parent = effect.map_or(0, |it| trace.events[it].cause);
        self.steps.push(InterleavingStep {
            at: Some(event.at.since(SimTime::ZERO)),
            text: text.to_owned(),
            digest,
            origin: Some(StepOrigin { event: event.id, parent, kind }),
            ..InterleavingStep::new(action, node)
        });
    }
}
