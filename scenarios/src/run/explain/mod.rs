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
//! A fault is reported only if it affected one of these. A duration that exceeds its bound is explained by its slowest
//! sample (`slowest.rs`), and a gauge by its peak (`peak.rs`).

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

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Action, FaultCount};
use sim_core::trace::{Trace, TraceEvent, TraceEventKind, causes};

use super::assertions::{AssertionResult, Reason};
use super::{format_instant, plan};
use crate::format::{BehaviorSpec, FaultKind, Scenario, SourceSpan};

/// Maximum number of reported steps of a causal chain. The middle of a longer chain is omitted.
const CHAIN_MAX: usize = 12;
/// Maximum number of reported steps from the end of an earlier, conflicting causal chain.
const EARLIER_MAX: usize = 3;
/// Maximum number of items of one kind that are listed individually.
const LISTED_MAX: usize = 4;

/// Returns the last event that can be relevant to a violation, or `None` if explaining the result needs no trace.
pub(super) fn last_relevant_event(result: &AssertionResult) -> Option<u64> {
    match (&result.violation, result.slowest) {
        // A safety violation depends only on earlier events. An obligation could have been met until the end of the
        // run.
        (Some(violation), _) if result.detected_at.is_some() || result.kind == "always" => {
            Some(violation.since.event)
        }
        (Some(_), _) => Some(u64::MAX),
        (None, slowest) => slowest.or(result.peak).map(|(_, end)| end.event),
    }
}

/// Adds an explanation to each violation that depends only on events up to `known`.
pub(super) fn explain(
    scenario: &Scenario,
    (trace, known): (&Trace, u64),
    counts: &[FaultCount],
    results: &mut [AssertionResult],
) {
    let evidence = TraceIndex::new(scenario, trace, counts);
    for result in results.iter_mut().filter(|result| result.is_violation()) {
        let Some(end) = last_relevant_event(result).filter(|end| *end <= known) else {
            continue;
        };
        if let Some(violation) = &result.violation {
            let left_out = violation.nodes.iter().copied().collect();
            let chain = causes::causal_chain(trace, violation.since.event);
            let before = violation
                .conflicts_with
                .map(|before| causes::causal_chain(trace, before.event));
            let begun = violation
                .origin
                .map(|begun| causes::causal_chain(trace, begun.event));
            let history = CausalHistory::new(&evidence, chain, left_out, end);
            let mut words = violation.message.split_whitespace();
            let name = words.find(|word| word.starts_with('#'));
            let name = name.map(|name| name.trim_end_matches(|c: char| !c.is_alphanumeric()));
            let (before, begun) = (before.unwrap_or_default(), begun.unwrap_or_default());
            result.explanation = history.explain(&before, &begun, name);
        } else if let Some((since, _)) = result.peak {
            result.explanation = evidence.explain_peak(since, end);
        } else if let Some((since, _)) = result.slowest {
            result.explanation =
                evidence.explain_slowest(since, end, result.subject == "virtual_time");
        }
    }
}

/// Returns the causal history of the panic that ends `trace`, or an empty list if the trace ends earlier.
pub(super) fn explain_panic(
    scenario: &Scenario,
    trace: &Trace,
    counts: &[FaultCount],
) -> Vec<Reason> {
    let Some(panic) = trace
        .records
        .last()
        .filter(|last| last.what == TraceEventKind::Panic)
    else {
        return Vec::new();
    };
    let evidence = TraceIndex::new(scenario, trace, counts);
    let chain = causes::causal_chain(trace, panic.id);
    CausalHistory::new(&evidence, chain, BTreeSet::from([panic.node]), panic.id).explain(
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
    /// The first event of each record's causal chain.
    roots: Vec<u64>,
    /// The receive, drop and hold events of all messages, as sorted pairs of message number and record index.
    message_events: Vec<(u64, usize)>,
}

impl<'a> TraceIndex<'a> {
    fn new(scenario: &'a Scenario, trace: &'a Trace, counts: &'a [FaultCount]) -> Self {
        let mut roots: Vec<u64> = Vec::with_capacity(trace.records.len());
        for record in &trace.records {
            // A cause precedes its effect, so its root has already been computed.
            let cause = trace.records[..roots.len()]
                .binary_search_by_key(&record.cause, |cause| cause.id)
                .ok();
            roots.push(cause.map_or(record.id, |position| roots[position]));
        }
        let message_event = |(position, record): (usize, &TraceEvent)| match record.what {
            TraceEventKind::Recv { msg, .. }
            | TraceEventKind::Drop { msg, .. }
            | TraceEventKind::Hold { msg, .. } => Some((msg, position)),
            _ => None,
        };
        let mut message_events: Vec<(u64, usize)> = trace
            .records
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

    /// Returns a reason for an event that no fault caused.
    fn event_reason(&self, record: &TraceEvent, text: String) -> Reason {
        Reason {
            event: record.id,
            text: format!("{}  {text}", format_instant(record.at)),
            cause: None,
            span: None,
        }
    }

    /// Returns a reason for an event that `fault` caused.
    fn fault_reason(&self, record: &TraceEvent, fault: u32, text: String) -> Reason {
        Reason {
            cause: Some(self.trace.fault_id(fault).to_owned()),
            span: self.fault_spans.get(fault as usize).copied().flatten(),
            ..self.event_reason(record, text)
        }
    }

    /// Returns the kind of a fault, or `None` for a network fault.
    fn fault_kind(&self, fault: u32) -> Option<&FaultKind> {
        let fault = self.scenario.faults.get(fault as usize)?;
        Some(&fault.kind)
    }

    /// Returns the first event of the record's causal chain.
    fn root(&self, record: &TraceEvent) -> Option<u64> {
        let records = &self.trace.records;
        let position = records.binary_search_by_key(&record.id, |it| it.id).ok()?;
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
        events.map(|(_, position)| &trace.records[*position])
    }

    /// Returns the event in which a message reached its receiver, even if the receiver was down or omitted it.
    fn arrival(&self, msg: u64) -> Option<&'a TraceEvent> {
        let received = |record: &&TraceEvent| matches!(record.what, TraceEventKind::Recv { .. });
        let dropped = |record: &&TraceEvent| matches!(record.what, TraceEventKind::Drop { why, .. } if why.is_at_receiver());
        let found = self.message_events(msg).find(received);
        found.or_else(|| self.message_events(msg).find(dropped))
    }

    /// Returns the fault that delayed a message until it was received at `at`, or indefinitely if `at` is `None`.
    ///
    /// The fault either paused or slowed the receiver, or made a Byzantine sender delay the message.
    fn delaying_fault(&self, send: &TraceEvent, to: NodeId, at: Option<SimTime>) -> Option<u32> {
        let is_delaying = |record: &TraceEvent, fault: u32| match self.fault_kind(fault) {
            Some(
                FaultKind::Pause { .. }
                | FaultKind::Slow { .. }
                | FaultKind::BrownOut { .. }
                | FaultKind::SlowDisk { .. },
            ) => record.node == to,
            Some(FaultKind::Byzantine { behaviors, .. }) => {
                let delays = |it: &BehaviorSpec| matches!(it, BehaviorSpec::Delay { .. });
                record.node == send.node && behaviors.iter().any(delays)
            }
            _ => false,
        };
        let mut active = None;
        for record in &self.trace.records {
            if at.is_some_and(|at| record.at >= at) {
                break;
            }
            match record.what {
                TraceEventKind::Fault(fault) if is_delaying(record, fault) => active = Some(fault),
                TraceEventKind::Over(fault) if record.at < send.at && active == Some(fault) => {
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
            chain_nodes: chain.iter().map(|record| record.node).collect(),
            chain,
            affected,
            related: BTreeSet::new(),
        }
    }

    /// Returns the records up to the last relevant event, each with the root of its causal chain.
    fn records(&self) -> impl Iterator<Item = (&'a TraceEvent, u64)> + '_ {
        let all = self.index.trace.records.iter();
        all.zip(self.index.roots.iter().copied())
            .take_while(|(record, _)| record.id <= self.end)
    }

    /// Returns whether the node is involved in this history.
    fn involves(&self, node: NodeId) -> bool {
        [&self.chain_nodes, &self.affected, &self.related]
            .iter()
            .any(|some| some.contains(&node))
    }

    /// Builds the explanation.
    ///
    /// `earlier` is the causal chain of an earlier event that conflicts with the violating one. `begun` is the causal
    /// chain that started the affected operation, and `name` identifies that operation in messages.
    fn explain(
        mut self,
        earlier: &[&'a TraceEvent],
        begun: &[&'a TraceEvent],
        name: Option<&str>,
    ) -> Vec<Reason> {
        let mut reasons = self.describe_chain();
        let mut delayed = Vec::new();
        if let Some(first) = begun.first().filter(|first| first.id != self.root) {
            reasons.extend(begun.iter().flat_map(|record| self.describe_event(record)));
            delayed = self.describe_undelivered(&self.find_undelivered(|_, root| root == first.id));
            let ends = delayed.iter().flat_map(|(it, _)| [it.from, it.to]);
            self.related.extend(ends);
        }
        let known: BTreeSet<u64> = (self.chain.iter().map(|step| step.id))
            .chain(reasons.iter().map(|reason| reason.event))
            .collect();
        let unknown = earlier.iter().filter(|record| !known.contains(&record.id));
        reasons.extend(
            (unknown.rev().take(EARLIER_MAX)).flat_map(|record| self.describe_event(record)),
        );

        let timeout_causes = self.timeout_causes();
        let is_explained = !timeout_causes.is_empty() && self.is_explained_by_timeout();
        let mut undelivered = timeout_causes.undelivered;
        undelivered.extend(self.undelivered_from_earlier_chain(earlier));
        undelivered.extend(delayed);
        reasons.extend(timeout_causes.context);
        self.related.extend(timeout_causes.peers);
        if !is_explained {
            let known: BTreeSet<u64> = undelivered.iter().map(|(it, _)| it.record.id).collect();
            let more = self.undelivered_messages().into_iter();
            undelivered.extend(more.filter(|(it, _)| !known.contains(&it.record.id)));
        }
        reasons.extend(self.votes());
        if undelivered.is_empty() && self.end == u64::MAX {
            reasons.extend(self.last_exchange());
        }

        let faults = self.relevant_faults(&undelivered);
        reasons.extend(undelivered.into_iter().map(|(_, reason)| reason));
        reasons.extend(faults);
        reasons.extend(name.into_iter().flat_map(|name| self.last_receivers(name)));
        reasons.extend(self.warnings(name));
        reasons.sort_by_key(|reason| reason.event);
        reasons.dedup();
        reasons.extend(self.inactive_nodes());
        reasons
    }

    /// Returns whether a timeout can explain the violation by itself, without lost messages to the affected nodes.
    fn is_explained_by_timeout(&self) -> bool {
        let last = self.chain.last();
        let cause = last.and_then(|last| self.index.trace.get(last.cause));
        self.end != u64::MAX || matches!(cause.map(|it| it.what), Some(TraceEventKind::Timer(_)))
    }

    /// Describes the causal chain, omitting the middle of a long one.
    fn describe_chain(&self) -> Vec<Reason> {
        let mut reasons: Vec<Reason> = self.first_delivery().into_iter().collect();
        let mut steps = self.chain.as_slice();
        while let Some((step, rest)) = steps.split_first() {
            let repeats = Self::count_timer_repeats(steps);
            if repeats > 1 {
                reasons.extend(self.describe_timer_repeats(
                    steps[1],
                    steps[2 * repeats - 1],
                    repeats,
                ));
                steps = &steps[2 * repeats..];
            } else {
                reasons.extend(self.describe_event(step));
                reasons.extend(self.describe_marks(step));
                steps = rest;
            }
        }
        if reasons.len() > CHAIN_MAX {
            let (first, left_out) = (CHAIN_MAX / 2, reasons.len() - CHAIN_MAX);
            let gap = Reason {
                text: format!("… {left_out} more steps"),
                cause: None,
                span: None,
                ..reasons[first]
            };
            reasons.splice(first..first + left_out, [gap]);
        }
        reasons
    }

    /// Describes the first delivery of a message if the history ends with a duplicate delivery.
    fn first_delivery(&self) -> Option<Reason> {
        let last = self.chain.last().filter(|last| last.id == self.end)?;
        let TraceEventKind::Deliver(text) = last.what else {
            return None;
        };
        let same = |record: &&TraceEvent| record.node == last.node && record.what == last.what;
        let mut earlier = self.records().map(|(record, _)| record);
        let first = earlier.find(same).filter(|first| first.id < last.id)?;
        let text = self.index.trace.text(text);
        let description = format!("node {} delivered {text} for the first time", first.node.0);
        Some(self.index.event_reason(first, description))
    }

    /// Returns the affected nodes that a partition separated from `others`, and the nodes they were separated from.
    ///
    /// If the affected nodes are not all on one side, returns the involved nodes on each side instead.
    fn partition_sides(&self, fault: u32, others: &BTreeSet<NodeId>) -> (Vec<NodeId>, Vec<NodeId>) {
        let faults = plan::faults(self.index.scenario).list;
        let partition = faults.iter().find_map(|planned| match &planned.action {
            Action::Partition { partition, .. } if planned.number == fault => Some(partition),
            _ => None,
        });
        let Some(partition) = partition else {
            return (vec![], vec![]);
        };
        let is_blocked =
            |a: &NodeId, b: &NodeId| partition.blocks(*a, *b) || partition.blocks(*b, *a);
        let of_others = || others.difference(&self.affected).copied();
        let left_out = self.affected.iter().copied();
        let left_out = left_out.filter(|node| of_others().any(|other| is_blocked(&other, node)));
        let cut_from = |other: &NodeId| self.affected.iter().any(|node| is_blocked(other, node));
        let some = (left_out.collect(), of_others().filter(cut_from).collect());
        let are_separated = |(a, b): &(Vec<NodeId>, Vec<NodeId>)| {
            !a.is_empty() && a.iter().all(|a| b.iter().all(|b| is_blocked(a, b)))
        };
        if are_separated(&some) {
            return some;
        }
        // There are affected nodes on both sides, for example when two nodes decide different values.
        let all: BTreeSet<NodeId> = others.union(&self.affected).copied().collect();
        let first = all.first().copied();
        let sides = all.into_iter();
        let sides = sides.partition(|node| !first.is_some_and(|first| is_blocked(&first, node)));
        Some(sides).filter(are_separated).unwrap_or_default()
    }
}

/// Returns the receiver if the record is a send to another node.
fn remote_receiver(record: &TraceEvent) -> Option<NodeId> {
    match record.what {
        TraceEventKind::Send { to, .. } if to != record.node => Some(to),
        _ => None,
    }
}
