//! Selects the events that lead from the causes of a failure to the violation.
//!
//! The trace has no faults other than the causes, so the selection only limits the length of an explanation.

use std::collections::{BTreeMap, BTreeSet};

use crate::run::policy::Policy;
use engine::trace::causes::causal_chain;
use engine::trace::{Trace, TraceEvent, TraceEventKind as Kind};
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::comparison::{Comparison, content};
use crate::format::{LinkLayerSpec as Links, Scenario};
use crate::run::diagnose::causes::Target;
use crate::run::judge::Run;

/// The number of steps up to which an explanation is filled with the history of the involved nodes.
const STEPS_TARGET: usize = 20;
/// The number of steps of the affected operation that make a partial history unnecessary.
const OPERATION_STEPS: usize = 7;

/// The number of requests up to which an explanation shows all of them.
const REQUESTS_MAX: usize = 5;

/// The events and nodes that a failure refers to. An event number of 0 stands for no event.
#[derive(Default)]
pub(super) struct Focus<'a> {
    /// The violating event, the event that created an unmet obligation, or the end of a metric's worst sample.
    pub(super) event: u64,
    /// The last event that can matter.
    pub(super) end: u64,
    /// The start of a metric's worst sample.
    pub(super) started: Option<SimTime>,
    /// The events of the other involved operations.
    pub(super) related: Vec<u64>,
    pub(super) nodes: &'a [NodeId],
    pub(super) subject: Option<&'a str>,
}

impl<'a> Focus<'a> {
    pub(super) fn new(run: &'a Run, target: Target) -> Self {
        let at = |event| Focus { event, end: event, ..Focus::default() };
        let Some(result) = target.result(run) else {
            return at(run.metrics.events);
        };
        match (&result.violation, result.slowest.or(result.peak)) {
            (Some(violation), _) => Focus {
                end: result.violating_event().map_or(u64::MAX, |_| violation.since.event),
                related: [violation.conflicts_with, violation.origin]
                    .iter()
                    .flatten()
                    .map(|it| it.event)
                    .collect(),
                nodes: &violation.nodes,
                subject: violation.subject.as_deref(),
                ..at(violation.since.event)
            },
            (None, Some((start, end))) if end.event > 0 => {
                Focus { started: Some(start), ..at(end.event) }
            }
            (None, _) => Focus { end: u64::MAX, ..at(0) },
        }
    }

    pub(super) const fn is_liveness(&self) -> bool {
        self.end == u64::MAX
    }

    /// Returns the faults that affect only messages of other operations, if another fault hits a message of the affected one.
    pub(super) fn indirect_faults(&self, trace: &Trace) -> BTreeSet<u32> {
        let (mut all, mut direct, mut is_hit) = (BTreeSet::new(), BTreeSet::new(), false);
        for event in trace.events.iter().take_while(|it| it.id <= self.end) {
            let fields = event.kind.fields();
            let Some(fault) = fields.fault else { continue };
            let is_mentioned = fields.msg.is_some()
                && [Some(event), trace.get(event.cause)]
                    .into_iter()
                    .flatten()
                    .any(|it| self.is_mentioned(trace, it));
            all.insert(fault);
            direct.extend((is_mentioned || fields.msg.is_none()).then_some(fault));
            is_hit |= is_mentioned;
        }
        all.retain(|it| is_hit && !direct.contains(it));
        all
    }

    /// Returns whether the event's summary contains the ID of the affected operation.
    pub(super) fn is_mentioned(&self, trace: &Trace, event: &TraceEvent) -> bool {
        self.subject.zip(event.kind.fields().text).is_some_and(|(id, text)| {
            let mut suffixes = trace.string(text).split(id).skip(1);
            // `@` starts the number of another incarnation.
            suffixes.any(|it| !it.starts_with(|next: char| next.is_alphanumeric() || next == '@'))
        })
    }
}

/// Returns the immediate effects of an event.
pub(super) fn effects<'a>(
    trace: &'a Trace,
    cause: &'a TraceEvent,
) -> impl Iterator<Item = &'a TraceEvent> {
    let later = &trace.events[trace.events.partition_point(|it| it.id <= cause.id)..];
    later.iter().take_while(|it| it.at == cause.at).filter(|it| it.cause == cause.id)
}

/// Returns the first `head` and the last `tail` items.
pub(super) fn ends<T>(items: impl IntoIterator<Item = T>, head: usize, tail: usize) -> Vec<T> {
    let mut items: Vec<T> = items.into_iter().collect();
    if items.len() > head + tail {
        items.drain(head..items.len() - tail);
    }
    items
}

/// Returns whether the description of the event's successor also describes the event.
pub(super) const fn is_implied(event: &TraceEvent) -> bool {
    matches!(event.kind, Kind::Send { .. } | Kind::Arm(..))
}

/// The events of an explanation.
pub(super) struct Selection<'a> {
    trace: &'a Trace,
    focus: &'a Focus<'a>,
    /// The events up to the last one that can matter.
    past: &'a [TraceEvent],
    /// Whether the links acknowledge every message of the protocol.
    has_acknowledgments: bool,
    /// The ID of each selected event, and the number of similar events that it stands for.
    pub(super) events: BTreeMap<u64, usize>,
    /// For each event that is only counted, the ID of the selected event that stands for it.
    counted_by: BTreeMap<u64, u64>,
}

impl<'a> Selection<'a> {
    /// Selects the operations that the violation involves, and the faults.
    pub(super) fn new(scenario: &Scenario, trace: &'a Trace, focus: &'a Focus<'a>) -> Self {
        let past = &trace.events[..trace.events.partition_point(|it| it.id <= focus.end)];
        let mut selection = Selection {
            trace,
            focus,
            past,
            has_acknowledgments: matches!(
                scenario.links.layer(),
                Some(
                    Links::Reliable(_)
                        | Links::Fifo(_)
                        | Links::Logged(_)
                        | Links::Authenticated(_)
                )
            ),
            events: BTreeMap::new(),
            counted_by: BTreeMap::new(),
        };
        if !Policy::of(scenario).shows_messages {
            selection.add_visible_events();
            return selection;
        }
        selection.add_chain(focus.event, 8);
        for event in selection.other_operations() {
            selection.add_chain(event, 3);
        }
        let mentions = past.iter().filter(|it| focus.is_mentioned(trace, it) && is_step(it));
        if let Some(last) = mentions.clone().next_back().filter(|_| focus.is_liveness()) {
            selection.add_chain(last.id, 4);
        }
        selection.add_distinct(mentions, 5, 4);
        selection.add_overtaken_messages();
        selection.add_faults();
        let is_warning = |it: &&TraceEvent| matches!(it.kind, Kind::Mark(name) if scenario.protocol.entry.warning_mark(trace.string(name)).is_some());
        selection.add_distinct(past.iter().filter(is_warning), 1, 2);
        selection
    }

    /// Adds the operations, the faults and the lost writes. Opaque packets would explain nothing.
    fn add_visible_events(&mut self) {
        let (trace, focus) = (self.trace, self.focus);
        let operations = focus.related.iter().chain([&focus.event]).filter_map(|id| trace.get(*id));
        self.add(operations.filter(|it| matches!(it.kind, Kind::Deliver(_))));
        let faults = self
            .past
            .iter()
            .filter(|it| it.kind.fields().fault.is_some() && it.kind.fields().msg.is_none());
        for fault in ends(faults, 6, 6) {
            let logs =
                Vec::from_iter(effects(trace, fault).filter(|it| matches!(it.kind, Kind::Log(_))));
            self.add(logs.iter().copied().take(2).chain([fault]));
            // A power loss can damage dozens of files, so the third line stands for all the others.
            if let [_, _, third, others @ ..] = &logs[..] {
                self.events.insert(third.id, 1 + others.len());
            }
        }
    }

    fn add(&mut self, events: impl IntoIterator<Item = &'a TraceEvent>) {
        for event in events {
            self.events.entry(event.id).or_insert(1);
            if let Some(first) = self.counted_by.remove(&event.id) {
                self.events.entry(first).and_modify(|count| *count -= 1);
            }
        }
    }

    /// Adds the first and last events, of which each stands for all that have the same contents.
    fn add_distinct(
        &mut self,
        events: impl Iterator<Item = &'a TraceEvent>,
        head: usize,
        tail: usize,
    ) {
        let trace = self.trace;
        self.add_groups(events.map(|it| (content(trace, it), it)), head, tail);
    }

    fn add_groups<K: Ord>(
        &mut self,
        events: impl Iterator<Item = (K, &'a TraceEvent)>,
        head: usize,
        tail: usize,
    ) {
        let mut groups: BTreeMap<(K, bool), Vec<u64>> = BTreeMap::new();
        for (key, event) in events {
            if !self.events.contains_key(&event.id) && !self.counted_by.contains_key(&event.id) {
                // An event that precedes the obligation can be harmless, so it never stands for a later one.
                groups.entry((key, event.id > self.focus.event)).or_default().push(event.id);
            }
        }
        for ids in ends(BTreeSet::from_iter(groups.into_values()), head, tail) {
            self.events.insert(ids[0], ids.len());
            self.counted_by.extend(ids[1..].iter().map(|id| (*id, ids[0])));
        }
    }

    /// Adds the start and the last `length` steps of an event's causal chain, with the decisions of those steps.
    fn add_chain(&mut self, event: u64, length: usize) {
        let trace = self.trace;
        let mut chain = causal_chain(trace, event);
        chain.retain(|it| it.id == event || !is_implied(it));
        let repeats = chain.chunk_by(|a, b| (a.node, a.kind) == (b.node, b.kind));
        for step in ends(repeats.filter_map(<[_]>::last).copied(), 1, length) {
            let decisions =
                effects(trace, step).filter(|it| matches!(it.kind, Kind::Mark(_) | Kind::Log(_)));
            self.add(decisions.take(2).chain([step]));
        }
    }

    /// Returns the events that the violating event conflicts with. If the checker names none, they are an equal
    /// earlier indication and the last indications of the other affected nodes.
    fn other_operations(&self) -> Vec<u64> {
        let (focus, past) = (self.focus, self.past.iter());
        let Some(anchor) = self
            .trace
            .get(focus.event)
            .filter(|_| focus.related.is_empty() && !focus.is_liveness())
        else {
            return focus.related.clone();
        };
        if let Some(start) = focus.started {
            return past
                .filter(|it| it.at == start && matches!(it.kind, Kind::Request(_)))
                .take(1)
                .map(|it| it.id)
                .collect();
        }
        let indications =
            past.filter(|it| it.id < anchor.id && matches!(it.kind, Kind::Deliver(_)));
        let equal =
            indications.clone().rfind(|it| (it.node, it.kind) == (anchor.node, anchor.kind));
        let equal = equal.or_else(|| indications.clone().rfind(|it| it.kind == anchor.kind));
        let others = focus.nodes.iter().filter(|node| **node != anchor.node).take(2);
        let others = others.filter_map(|node| indications.clone().rfind(|it| it.node == *node));
        // An invariant over states names no operations, but another node has often made the same decision.
        let decisions: Vec<Kind> = self
            .past
            .iter()
            .rev()
            .take_while(|it| it.at == anchor.at)
            .filter(|it| it.node == anchor.node && matches!(it.kind, Kind::Mark(_)))
            .map(|it| it.kind)
            .collect();
        let rival =
            self.past.iter().rfind(|it| it.node != anchor.node && decisions.contains(&it.kind));
        others.chain(equal).chain(rival).map(|it| it.id).collect()
    }

    /// Adds the messages that were in flight to the violating node, although they had been sent before its last input.
    fn add_overtaken_messages(&mut self) {
        let Some(anchor) =
            self.trace.get(self.focus.event).filter(|_| self.focus.started.is_none())
        else {
            return;
        };
        let is_input = |it: &&TraceEvent| {
            it.node == anchor.node && is_step(it) && matches!(it.kind, Kind::Recv { .. })
        };
        let last_sent = self.past.iter().filter(is_input).map(|it| it.cause).max();
        let later = self.trace.events[self.past.len()..].iter().filter(is_input);
        let mut overtaken: Vec<_> = later.filter(|it| Some(it.cause) < last_sent).collect();
        overtaken.sort_by_key(|it| it.cause);
        self.add(overtaken.into_iter().take(2));
    }

    fn add_faults(&mut self) {
        let (trace, past) = (self.trace, self.past);
        let mut phases: BTreeMap<u32, Vec<&TraceEvent>> = BTreeMap::new();
        let mut messages: BTreeMap<Option<u32>, Vec<&TraceEvent>> = BTreeMap::new();
        for event in past {
            let fields = event.kind.fields();
            match (fields.fault, fields.msg) {
                (Some(fault), None) => phases.entry(fault).or_default().push(event),
                _ if fields.peer == Some(event.node) => (),
                (fault, _) if fault.is_some() || fields.reason.is_some() => {
                    messages.entry(fault).or_default().push(event)
                }
                _ => (),
            }
        }
        for event in ends(phases.into_values().flat_map(|it| ends(it, 2, 2)), 6, 6) {
            self.add([event]);
            if matches!(event.kind, Kind::Crash(_)) && self.focus.event > 0 {
                // The last actions of a node show which work the crash interrupted.
                let actions =
                    past.iter().rev().filter(|it| it.id < event.id && it.node == event.node);
                self.add(
                    actions
                        .filter(|it| {
                            is_step(it) || matches!(it.kind, Kind::Send { to, .. } if to != it.node)
                        })
                        .take(2),
                );
            }
        }
        for events in ends(messages.into_values(), 2, 2) {
            if events.len() <= 4 {
                self.add(events);
                continue;
            }
            let focus = self.focus;
            let is_relevant = |it: &TraceEvent| {
                focus.is_mentioned(trace, it)
                    || trace.get(it.cause).is_some_and(|send| self.events.contains_key(&send.cause))
            };
            let (relevant, others): (Vec<_>, Vec<_>) =
                events.into_iter().partition(|it| is_relevant(it));
            self.add_distinct(relevant.into_iter(), 2, 1);
            self.add_groups(others.into_iter().map(|it| (it.kind.name(), it)), 2, 0);
        }
    }

    /// Adds the last event that both runs have in `common`, its effects, and the decisions that only the failing run has.
    pub(super) fn add_differences(&mut self, comparison: &Comparison<'_>, common: u64) {
        let past = self.past.iter();
        if let Some(common) = self.trace.get(common).filter(|it| it.id <= self.focus.end) {
            self.add([common].into_iter().filter(|it| !is_implied(it)));
            self.add(
                past.clone()
                    .filter(|it| {
                        it.cause == common.id && (is_step(it) || it.kind.fields().fault.is_some())
                    })
                    .take(2),
            );
        }
        let marks =
            past.filter(|it| matches!(it.kind, Kind::Mark(_)) && comparison.in_other(it).is_none());
        let shown: BTreeSet<_> = self.selected().map(|it| it.kind.fields().text).collect();
        let marks =
            marks.map(|it| (it.kind.fields().text, it)).filter(|(name, _)| !shown.contains(name));
        self.add_groups(marks, 2, 2);
    }

    fn selected(&self) -> impl Iterator<Item = &'a TraceEvent> {
        self.events.keys().filter_map(|id| self.trace.get(*id))
    }

    /// Fills the explanation with the steps that formed the state of the nodes: those that happened before a violating
    /// event, or those that followed the creation of an obligation.
    pub(super) fn add_history(&mut self) {
        let (trace, focus) = (self.trace, self.focus);
        let Some(anchor) = trace.get(focus.event).filter(|_| focus.started.is_none()) else {
            return;
        };
        let is_affected =
            |it: &&TraceEvent| it.node == anchor.node || focus.nodes.contains(&it.node);
        let shown: BTreeSet<u64> = self.selected().map(|it| content(trace, it)).collect();
        let has_acknowledgments = self.has_acknowledgments;
        let is_acknowledgment = |event: &TraceEvent| {
            has_acknowledgments
                && matches!(event.kind, Kind::Recv { .. })
                && effects(trace, event)
                    .all(|it| matches!(it.kind, Kind::Arm(..) | Kind::Disarm(_)))
        };
        let is_new = |it: &&TraceEvent| {
            is_step(it) && !is_acknowledgment(it) && !shown.contains(&content(trace, it))
        };
        // Operations that block or contradict each other often have no causal link.
        let requests = self.past.iter().filter(|it| matches!(it.kind, Kind::Request(_)));
        if requests.clone().count() <= REQUESTS_MAX {
            self.add(requests);
        } else {
            self.add(
                requests
                    .filter(|it| (it.at, it.kind) == (anchor.at, anchor.kind))
                    .take(REQUESTS_MAX),
            );
        }
        let history = if focus.is_liveness() {
            // An earlier decision, such as a false suspicion, may be the reason for the obligation.
            let marks = self.past.iter().filter(|it| {
                it.id < anchor.id && it.node == anchor.node && matches!(it.kind, Kind::Mark(_))
            });
            self.add_distinct(marks, 0, 2);
            // Without an operation to follow, the repeated decisions and the last activity reveal a livelock.
            let later = self.past.iter().filter(|it| it.id > anchor.id && focus.subject.is_none());
            self.add_groups(
                later
                    .clone()
                    .filter(|it| matches!(it.kind, Kind::Mark(_)))
                    .map(|it| (it.kind.fields().text, it)),
                2,
                1,
            );
            if let Some(timer) = later.clone().rfind(|it| matches!(it.kind, Kind::Timer(_)))
                && let Some(send) =
                    effects(trace, timer).find(|it| matches!(it.kind, Kind::Send { .. }))
            {
                self.add([timer, send]);
            }
            self.consequences(anchor)
        } else {
            self.happened_before(anchor)
        };
        let history: Vec<_> = history.into_iter().filter(is_new).collect();
        let room = STEPS_TARGET.saturating_sub(self.events.len());
        if history.len() <= room {
            return self.add(history);
        }
        // If the trace follows the affected operation, the last steps of a busy node concern unrelated ones.
        if !focus.is_liveness()
            && self.selected().filter(|it| focus.is_mentioned(trace, it)).count() >= OPERATION_STEPS
        {
            return;
        }
        let local = self.past.iter().filter(is_affected).filter(is_new);
        if focus.is_liveness() {
            self.add_distinct(history.into_iter(), room / 4, 1 + room / 4);
            self.add_distinct(local.filter(|it| it.id > anchor.id), 1 + room / 4, 1);
        } else {
            let decisions = history.into_iter().filter(|it| {
                matches!(it.kind, Kind::Request(_) | Kind::Deliver(_) | Kind::Mark(_))
            });
            self.add(local.filter(|it| it.node == anchor.node).rev().take(2 + room / 3));
            self.add_distinct(decisions, 0, room / 2);
        }
    }

    /// Returns the events that happened before `last` or a selected event, in the sense of Lamport (1978).
    fn happened_before(&self, last: &TraceEvent) -> Vec<&'a TraceEvent> {
        let (mut nodes, mut causes) =
            (BTreeSet::from([last.node]), BTreeSet::from_iter(self.events.keys().copied()));
        let mut events = Vec::new();
        for event in self.past.iter().rev() {
            if causes.remove(&event.id) || nodes.contains(&event.node) {
                nodes.insert(event.node);
                causes.insert(event.cause);
                events.push(event);
            }
        }
        events.reverse();
        events
    }

    /// Returns the events that have the same first cause as `trigger`.
    fn consequences(&self, trigger: &TraceEvent) -> Vec<&'a TraceEvent> {
        let mut causes: BTreeSet<u64> =
            causal_chain(self.trace, trigger.id).iter().map(|it| it.id).collect();
        self.past.iter().filter(|it| causes.contains(&it.cause) && causes.insert(it.id)).collect()
    }
}

/// Returns whether an event is an input or a decision of a node.
fn is_step(event: &TraceEvent) -> bool {
    match event.kind {
        Kind::Recv { from, .. } => from != event.node,
        kind => matches!(
            kind,
            Kind::Request(_) | Kind::Deliver(_) | Kind::Persist(_) | Kind::Mark(_) | Kind::Log(_)
        ),
    }
}
