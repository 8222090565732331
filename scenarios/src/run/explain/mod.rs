//! Explains a violation as a short list of events in causal order, with references to the scenario lines that caused
//! them.
//!
//! An explanation is derived from the trace alone and is independent of the protocol. It can contain:
//!
//! * The causal chain of the event that violated the property or created the obligation (`describe.rs`).
//! * The messages that did not reach the affected nodes (`undelivered.rs`).
//! * The faults of the involved nodes (`faults.rs`).
//! * The nodes that sent nothing (`inactivity.rs`).
//! * The messages that a node was waiting for when it timed out (`timeouts.rs`).
//! * The senders of the messages that a node counted toward a quorum (`votes.rs`).
//!
//! A fault is reported only if it affected one of these events or messages. If a duration exceeds its bound, the
//! explanation describes the slowest sample (`slowest.rs`). If a gauge exceeds its bound, the explanation describes the
//! gauge's peak (`peak.rs`).

mod describe;
mod faults;
mod inactivity;
mod peak;
mod receivers;
mod slowest;
mod timeouts;
mod undelivered;
mod votes;
mod warnings;

use std::collections::BTreeSet;

use engine::sim::{Action, FaultCount};
use engine::trace::{Trace, TraceEvent, TraceEventKind, causes};
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::assertions::{AssertionResult, ExplanationStep};
use super::{format_instant, plan};
use crate::confidentiality;
use crate::format::{AssertionClass, BehaviorSpec, FaultKind, Scenario, SourceSpan};

/// Maximum number of reported steps of a causal chain. The middle of a longer chain is omitted.
const CHAIN_MAX: usize = 12;
/// Maximum number of steps reported from an earlier, conflicting causal chain. The last steps are kept.
const EARLIER_MAX: usize = 3;
/// Maximum number of items of one kind that are listed individually.
const LISTED_MAX: usize = 4;

/// Returns the last event that can be relevant to a violation, or `None` if explaining the result needs no trace.
pub(super) fn last_relevant_event(result: &AssertionResult) -> Option<u64> {
    match (&result.violation, result.slowest) {
        // A safety violation depends only on earlier events. A liveness violation depends on the whole run, because
        // any later event could have met the obligation.
        (Some(violation), _)
            if result.detected_at.is_some() || result.class == AssertionClass::Always =>
        {
            Some(violation.since.event)
        }
        (Some(_), _) => Some(u64::MAX),
        (None, slowest) => slowest.or(result.peak).map(|(_, end)| end.event),
    }
}

/// Adds an explanation to each violation that depends only on events up to `last_known`.
pub(super) fn explain(
    scenario: &Scenario,
    (trace, last_known): (&Trace, u64),
    counts: &[FaultCount],
    results: &mut [AssertionResult],
) {
    let index = TraceIndex::new(scenario, trace, counts);
    for result in results.iter_mut().filter(|result| result.is_violation()) {
        let Some(end) = last_relevant_event(result).filter(|end| *end <= last_known) else {
            continue;
        };
        if let Some(violation) = &result.violation {
            let affected = violation.nodes.iter().copied().collect();
            let chain = causes::causal_chain(trace, violation.since.event);
            let conflicting = violation
                .conflicts_with
                .map(|conflicting| causes::causal_chain(trace, conflicting.event));
            let origin = violation
                .origin
                .map(|origin| causes::causal_chain(trace, origin.event));
            let history = CausalHistory::new(&index, chain, affected, end);
            if confidentiality::is_named(scenario, &result.subject) {
                result.explanation = history.describe_chain();
                result.explanation.extend(history.describe_capture());
                continue;
            }
            let name = violation.subject.as_deref();
            let (conflicting, origin) =
                (conflicting.unwrap_or_default(), origin.unwrap_or_default());
            result.explanation = history.explain(&conflicting, &origin, name);
        } else if let Some((since, _)) = result.peak {
            result.explanation = index.explain_peak(since, end);
        } else if let Some((since, _)) = result.slowest {
            result.explanation =
                index.explain_slowest(since, end, result.subject == "virtual_time");
        }
    }
}

/// Explains the panic that ends `trace`. Returns an empty list if the trace was truncated before the panic.
pub(super) fn explain_panic(
    scenario: &Scenario,
    trace: &Trace,
    counts: &[FaultCount],
) -> Vec<ExplanationStep> {
    let Some(panic) = trace
        .events
        .last()
        .filter(|last| last.kind == TraceEventKind::Panic)
    else {
        return Vec::new();
    };
    let index = TraceIndex::new(scenario, trace, counts);
    let chain = causes::causal_chain(trace, panic.id);
    CausalHistory::new(&index, chain, BTreeSet::from([panic.node]), panic.id).explain(
        &[],
        &[],
        None,
    )
}

/// The trace of a run, with the indexes and scenario data that explanations need.
struct TraceIndex<'a> {
    scenario: &'a Scenario,
    trace: &'a Trace,
    counts: &'a [FaultCount],
    /// The source location of each fault, indexed by fault number.
    fault_spans: Vec<Option<SourceSpan>>,
    /// For each event, the first event of its causal chain.
    roots: Vec<u64>,
    /// The receive, drop and hold events of all messages, as sorted pairs of message number and event index.
    message_events: Vec<(u64, usize)>,
}

impl<'a> TraceIndex<'a> {
    fn new(scenario: &'a Scenario, trace: &'a Trace, counts: &'a [FaultCount]) -> Self {
        let mut roots: Vec<u64> = Vec::with_capacity(trace.events.len());
        for event in &trace.events {
            // A cause precedes its effect, so its root has already been computed.
            let cause = trace.events[..roots.len()]
                .binary_search_by_key(&event.cause, |cause| cause.id)
                .ok();
            roots.push(cause.map_or(event.id, |position| roots[position]));
        }
        let message_event = |(position, event): (usize, &TraceEvent)| match event.kind {
            TraceEventKind::Recv { msg, .. }
            | TraceEventKind::Drop { msg, .. }
            | TraceEventKind::Hold { msg, .. } => Some((msg, position)),
            _ => None,
        };
        let mut message_events: Vec<(u64, usize)> = trace
            .events
            .iter()
            .enumerate()
            .filter_map(message_event)
            .collect();
        message_events.sort();
        TraceIndex {
            scenario,
            trace,
            counts,
            fault_spans: plan::fault_spans(scenario),
            roots,
            message_events,
        }
    }

    /// Returns an explanation step for an event that no fault caused.
    fn event_step(&self, event: &TraceEvent, text: String) -> ExplanationStep {
        ExplanationStep {
            event: event.id,
            text: format!("{}  {text}", format_instant(event.at)),
            cause: None,
            span: None,
        }
    }

    /// Returns an explanation step for an event that `fault` caused.
    fn fault_step(&self, event: &TraceEvent, fault: u32, text: String) -> ExplanationStep {
        ExplanationStep {
            cause: Some(self.trace.fault_id(fault).to_owned()),
            span: self.fault_spans.get(fault as usize).copied().flatten(),
            ..self.event_step(event, text)
        }
    }

    /// Returns the kind of a fault, or `None` for a network fault.
    fn fault_kind(&self, fault: u32) -> Option<&FaultKind> {
        let fault = self.scenario.faults.get(fault as usize)?;
        Some(&fault.kind)
    }

    /// Returns the first event of the given event's causal chain.
    fn root(&self, event: &TraceEvent) -> Option<u64> {
        let events = &self.trace.events;
        let position = events.binary_search_by_key(&event.id, |it| it.id).ok()?;
        self.roots.get(position).copied()
    }

    /// Returns the receive, drop and hold events of a message, in order.
    fn message_events(&self, msg: u64) -> impl Iterator<Item = &'a TraceEvent> + '_ {
        let first = self
            .message_events
            .partition_point(|(other, _)| *other < msg);
        let events = self.message_events[first..].iter();
        let events = events.take_while(move |(other, _)| *other == msg);
        let trace = self.trace;
        events.map(|(_, position)| &trace.events[*position])
    }

    /// Returns the event in which a message reached its receiver, even if the receiver was down or dropped the message
    /// because of an omission fault.
    fn arrival(&self, msg: u64) -> Option<&'a TraceEvent> {
        let received = |event: &&TraceEvent| matches!(event.kind, TraceEventKind::Recv { .. });
        let dropped = |event: &&TraceEvent| matches!(event.kind, TraceEventKind::Drop { reason, .. } if reason.is_at_receiver());
        let found = self.message_events(msg).find(received);
        found.or_else(|| self.message_events(msg).find(dropped))
    }

    /// Returns the fault that delayed the message of `send`. `at` is the time at which the message was received, or
    /// `None` if it was never received.
    ///
    /// The fault either paused or slowed the receiver, or made a Byzantine sender delay the message.
    fn delaying_fault(&self, send: &TraceEvent, to: NodeId, at: Option<SimTime>) -> Option<u32> {
        let is_delaying = |event: &TraceEvent, fault: u32| match self.fault_kind(fault) {
            Some(FaultKind::Byzantine { behavior, .. }) => {
                let delays = |it: &BehaviorSpec| matches!(it, BehaviorSpec::Delay { .. });
                event.node == send.node && behavior.iter().any(delays)
            }
            kind => event.node == to && kind.is_some_and(|kind| kind.traits().delays_receipt),
        };
        let mut active = None;
        for event in &self.trace.events {
            if at.is_some_and(|at| event.at >= at) {
                break;
            }
            match event.kind {
                TraceEventKind::Fault(fault) if is_delaying(event, fault) => active = Some(fault),
                TraceEventKind::FaultEnd(fault) if event.at < send.at && active == Some(fault) => {
                    active = None
                }
                _ => (),
            }
        }
        active.filter(|fault| self.has_fired(*fault))
    }

    /// Returns whether the fault fired at least once.
    fn has_fired(&self, fault: u32) -> bool {
        self.counts
            .get(fault as usize)
            .is_some_and(|count| count.fired > 0)
    }
}

/// The events and nodes that led to one violation.
struct CausalHistory<'a> {
    index: &'a TraceIndex<'a>,
    /// The causal chain of the event that violated the property or created the obligation.
    chain: Vec<&'a TraceEvent>,
    /// The first event of the chain. The last relevant event is `end`, which is `u64::MAX` for a liveness violation.
    root: u64,
    end: u64,
    /// The nodes that have an event in the chain.
    chain_nodes: BTreeSet<NodeId>,
    /// The nodes that the violation names, because they missed something or acted incorrectly.
    affected: BTreeSet<NodeId>,
    /// Other involved nodes, such as voters and nodes that did not respond.
    related: BTreeSet<NodeId>,
}

impl<'a> CausalHistory<'a> {
    fn new(
        index: &'a TraceIndex<'a>,
        chain: Vec<&'a TraceEvent>,
        affected: BTreeSet<NodeId>,
        end: u64,
    ) -> Self {
        CausalHistory {
            index,
            root: chain.first().map_or(u64::MAX, |first| first.id),
            end,
            chain_nodes: chain.iter().map(|event| event.node).collect(),
            chain,
            affected,
            related: BTreeSet::new(),
        }
    }

    /// Returns the events up to the last relevant one, each with the root of its causal chain.
    fn events(&self) -> impl Iterator<Item = (&'a TraceEvent, u64)> + '_ {
        let all = self.index.trace.events.iter();
        all.zip(self.index.roots.iter().copied())
            .take_while(|(event, _)| event.id <= self.end)
    }

    /// Returns the panic that ends this history, if there is one.
    fn panic(&self) -> Option<&'a TraceEvent> {
        let last = self.chain.last().copied();
        last.filter(|event| event.kind == TraceEventKind::Panic)
    }

    /// Returns whether the node is involved in this history.
    fn involves(&self, node: NodeId) -> bool {
        [&self.chain_nodes, &self.affected, &self.related]
            .iter()
            .any(|nodes| nodes.contains(&node))
    }

    /// Builds the explanation.
    ///
    /// `earlier` is the causal chain of an earlier event that conflicts with the violating event. `origin` is the
    /// causal chain that started the affected operation. `name` is the text that identifies that operation in message
    /// summaries.
    fn explain(
        mut self,
        earlier: &[&'a TraceEvent],
        origin: &[&'a TraceEvent],
        name: Option<&str>,
    ) -> Vec<ExplanationStep> {
        let mut explanation = self.describe_chain();
        let mut delayed = Vec::new();
        if let Some(first) = origin.first().filter(|first| first.id != self.root) {
            explanation.extend(origin.iter().flat_map(|event| self.describe_event(event)));
            delayed = self.describe_undelivered(&self.find_undelivered(|_, root| root == first.id));
            let ends = delayed.iter().flat_map(|(it, _)| [it.from, it.to]);
            self.related.extend(ends);
        }
        let known: BTreeSet<u64> = (self.chain.iter().map(|step| step.id))
            .chain(explanation.iter().map(|reason| reason.event))
            .collect();
        let unknown = earlier.iter().filter(|event| !known.contains(&event.id));
        explanation
            .extend((unknown.rev().take(EARLIER_MAX)).flat_map(|event| self.describe_event(event)));

        let timeout_causes = self.timeout_causes();
        let is_explained = !timeout_causes.is_empty() && self.is_explained_by_timeout();
        let mut undelivered = timeout_causes.undelivered;
        undelivered.extend(self.undelivered_from_earlier_chain(earlier));
        undelivered.extend(delayed);
        explanation.extend(timeout_causes.context);
        self.related.extend(timeout_causes.peers);
        if !is_explained {
            let known: BTreeSet<u64> = undelivered.iter().map(|(it, _)| it.event.id).collect();
            let others = self.undelivered_messages().into_iter();
            undelivered.extend(others.filter(|(it, _)| !known.contains(&it.event.id)));
        }
        explanation.extend(self.describe_votes());
        explanation.extend(self.describe_messages_before_panic());
        if undelivered.is_empty() && self.end == u64::MAX {
            explanation.extend(self.describe_last_exchange());
        }

        let faults = self.describe_relevant_faults(&undelivered);
        explanation.extend(undelivered.into_iter().map(|(_, reason)| reason));
        explanation.extend(faults);
        explanation.extend(
            name.into_iter()
                .flat_map(|name| self.describe_last_receivers(name)),
        );
        explanation.extend(self.describe_warnings(name));
        explanation.sort_by_key(|reason| reason.event);
        explanation.dedup();
        explanation.extend(self.describe_inactive_nodes());
        explanation
    }

    /// Returns whether a timeout is enough to explain the violation, so that there is no need to look for lost messages
    /// to the affected nodes.
    fn is_explained_by_timeout(&self) -> bool {
        let last = self.chain.last();
        let cause = last.and_then(|last| self.index.trace.get(last.cause));
        self.end != u64::MAX || matches!(cause.map(|it| it.kind), Some(TraceEventKind::Timer(_)))
    }

    /// Describes the causal chain, omitting the middle of a long one.
    fn describe_chain(&self) -> Vec<ExplanationStep> {
        let mut explanation: Vec<ExplanationStep> =
            self.describe_first_delivery().into_iter().collect();
        let mut steps = self.chain.as_slice();
        while let Some((step, rest)) = steps.split_first() {
            let repeats = Self::count_timer_repeats(steps);
            if repeats > 1 {
                explanation.extend(self.describe_timer_repeats(
                    steps[1],
                    steps[2 * repeats - 1],
                    repeats,
                ));
                steps = &steps[2 * repeats..];
            } else {
                explanation.extend(self.describe_event(step));
                explanation.extend(self.describe_marks(step));
                steps = rest;
            }
        }
        if explanation.len() > CHAIN_MAX {
            let (first, omitted) = (CHAIN_MAX / 2, explanation.len() - CHAIN_MAX);
            let gap = ExplanationStep {
                text: format!("… {omitted} more steps"),
                cause: None,
                span: None,
                ..explanation[first]
            };
            explanation.splice(first..first + omitted, [gap]);
        }
        explanation
    }

    /// Describes the first delivery of a message if the history ends with a duplicate delivery.
    fn describe_first_delivery(&self) -> Option<ExplanationStep> {
        let last = self.chain.last().filter(|last| last.id == self.end)?;
        let TraceEventKind::Deliver(text) = last.kind else {
            return None;
        };
        let is_same_delivery =
            |event: &&TraceEvent| event.node == last.node && event.kind == last.kind;
        let mut earlier = self.events().map(|(event, _)| event);
        let first = earlier
            .find(is_same_delivery)
            .filter(|first| first.id < last.id)?;
        let text = self.index.trace.string(text);
        let description = format!("node {} delivered {text} for the first time", first.node.0);
        Some(self.index.event_step(first, description))
    }

    /// Returns the affected nodes that a partition separated from `others`, and the nodes they were separated from.
    ///
    /// If the affected nodes are not all on one side, returns the involved nodes on each side instead.
    fn partition_sides(&self, fault: u32, others: &BTreeSet<NodeId>) -> (Vec<NodeId>, Vec<NodeId>) {
        let faults = plan::plan_faults(self.index.scenario).list;
        let partition = faults.iter().find_map(|planned| match &planned.action {
            Action::Partition { partition, .. } if planned.number == fault => Some(partition),
            _ => None,
        });
        let Some(partition) = partition else {
            return (vec![], vec![]);
        };
        let is_blocked =
            |a: &NodeId, b: &NodeId| partition.blocks(*a, *b) || partition.blocks(*b, *a);
        let unaffected = || others.difference(&self.affected).copied();
        let separated = self.affected.iter().copied();
        let separated = separated.filter(|node| unaffected().any(|other| is_blocked(&other, node)));
        let is_separated =
            |other: &NodeId| self.affected.iter().any(|node| is_blocked(other, node));
        let nodes = (
            separated.collect(),
            unaffected().filter(is_separated).collect(),
        );
        let are_separated = |(a, b): &(Vec<NodeId>, Vec<NodeId>)| {
            !a.is_empty() && a.iter().all(|a| b.iter().all(|b| is_blocked(a, b)))
        };
        if are_separated(&nodes) {
            return nodes;
        }
        // There are affected nodes on both sides, for example when two nodes decide different values.
        let all: BTreeSet<NodeId> = others.union(&self.affected).copied().collect();
        let first = all.first().copied();
        let sides = all.into_iter();
        let sides = sides.partition(|node| !first.is_some_and(|first| is_blocked(&first, node)));
        Some(sides).filter(are_separated).unwrap_or_default()
    }
}

/// Returns the receiver if the event is a send to another node.
fn remote_receiver(event: &TraceEvent) -> Option<NodeId> {
    match event.kind {
        TraceEventKind::Send { to, .. } if to != event.node => Some(to),
        _ => None,
    }
}
