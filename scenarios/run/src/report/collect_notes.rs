//! Decides which notes a run has.

use std::collections::{BTreeMap, BTreeSet};

use engine::sim::{FaultEffect, HeldMessage, LateTimer, VersionChange};
use format::{FaultKind, FaultSpec, Scenario};
use kernel::id::{NodeId, VersionId};
use kernel::summary::node_list;
use kernel::time::{SimDuration, SimTime};
use registry::marks;
use registry::metrics::{
    BYTES_PER_REQUEST, Coverage, IGNORED_REQUESTS, LINK_OVERHEAD, MESSAGES_PER_REQUEST,
    counts_retransmissions,
};

use super::Note;
use super::end_notes::end_notes;
use crate::judge::describe_delayers;
use crate::plan::plan_faults;
use crate::{Run, TooManyFaulty, Verdict, partition_layouts};

impl Run {
    /// Returns the notes that apply to this run in any runtime.
    #[must_use]
    #[doc(hidden)]
    pub fn notes(&self, scenario: &Scenario) -> Vec<Note> {
        let _names = scenario.names.enter();
        collect(scenario, self)
    }
}

fn collect(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let mut notes = fault_notes(scenario, run);
    let has_upgrades = scenario.faults.iter().any(|it| it.kind.is_upgrade());
    if has_upgrades && !matches!(run.verdict, Verdict::Fail | Verdict::Panicked) {
        notes.extend(unfinished_upgrades(scenario, run));
        notes.extend(versions_without_contact(scenario, run));
    }
    notes.extend(ungrouped_nodes(scenario, run));
    notes.extend(request_notes(run));
    notes.extend(extended_deadlines(scenario, run));
    notes.extend(omitted_operations(scenario, run));
    notes.extend(skipped_steps(scenario, run));
    notes.extend(changed_steps(run));
    notes.extend(held_message(scenario, run));
    notes.extend(late_timer(scenario, run));
    let counters = &run.metrics.counters;
    let mut asserted = scenario.expect.iter().filter_map(|it| it.kind.metric());
    if counters.no_channel > 0 {
        let is_asserted = asserted.clone().any(|it| it == "no_channel");
        notes.push(Note::NoChannel { messages: counters.no_channel, is_asserted });
    }
    if counters.too_large > 0 {
        notes.push(Note::TooLarge { messages: counters.too_large });
    }
    if let Some(mark) = run.metrics.marks.get("link_message_too_large") {
        notes.push(Note::TooLargeForLink { messages: mark.count });
    }
    if counters.fragmented > 0 && counters.lost > 0 {
        notes.push(Note::Fragmented { messages: counters.fragmented });
    }
    notes.extend(spurious_retransmissions(scenario, run));
    notes.extend(endless_retransmissions(scenario, run));
    notes.extend(cost_notes(scenario, run));
    let measures_operations = run.metrics.operations.iter().any(|it| scenario.uses_metric(it.0));
    if let Some(client) = run.blocked_client
        && (asserted.next().is_some() || measures_operations)
    {
        let node = client.node.0;
        notes.push(Note::BlockedClient {
            client: scenario.names.name_of(node).unwrap_or_else(|| format!("node {node}")),
            since_ns: client.since.as_nanos(),
            duration_ns: client.duration.as_nanos(),
        });
    }
    notes.extend(model_limits(scenario, run));
    let caveats = BTreeSet::from_iter(run.assertions.iter().flat_map(|it| &it.caveats));
    notes.extend(caveats.into_iter().map(|it| Note::Caveat { description: it.0.to_owned() }));
    if scenario.workload.iter().any(|it| it.repeats_payload()) {
        notes.push(Note::EqualPayloads);
    }
    notes.extend(end_notes(scenario, run));
    notes.extend(run.late_failure().map(|at| Note::LateFailure { at_ns: at.as_nanos() }));
    if !scenario.protocol.nodes.is_reproducible() {
        notes.push(Note::NotReproducible);
    }
    notes
}

fn fault_notes(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let mut notes = Vec::new();
    for report in &run.faults {
        let fault = report.id.clone();
        let description = report.description.clone();
        if let Some(reason) = report.outside_model {
            let protocol = scenario.protocol_name.to_string();
            notes.push(Note::OutsideModel {
                protocol,
                fault,
                description,
                reason: reason.to_owned(),
            });
        } else if let Some(reason) = report.why_never_fired.clone() {
            notes.push(Note::NeverFired { fault, description, reason });
        } else if report.fired_after_stop {
            notes.push(Note::FiredAfterStop { fault, description });
        }
    }
    if let Some(TooManyFaulty { faulty, nodes, tolerated, rule }) = run.too_many_faulty.clone() {
        let protocol = scenario.protocol_brief.clone();
        notes.push(Note::TooManyFaulty { faulty, nodes, protocol, tolerated, rule });
    }
    notes
}

/// Warns about the upgrades that a run has tested only in part.
fn unfinished_upgrades(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let planned = plan_faults(scenario).list;
    let upgrades = planned.iter().filter(|it| matches!(it.effect, FaultEffect::Upgrade { .. }));
    let mut notes = Vec::new();
    for report in run.faults.iter().filter(|it| it.has_fired()) {
        let targets = upgrades.clone().filter(|it| it.number == report.number).count();
        let started = run.version_changes.iter().filter(|it| it.fault == report.number).count();
        if started < targets {
            notes.push(Note::UnfinishedUpgrade { fault: report.id.clone(), started, targets });
        }
    }
    notes
}

/// Warns about each version that has exchanged no message with any earlier one.
fn versions_without_contact(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let nodes = scenario.faultable_nodes() as usize;
    let Some(contacts) = run.version_contacts.as_ref().filter(|_| nodes > 1) else {
        return Vec::new();
    };
    let (initial, later): (Vec<VersionChange>, Vec<_>) =
        run.version_changes.iter().partition(|it| it.at == SimTime::ZERO);
    let initial = BTreeMap::from_iter(initial.iter().map(|it| (it.node, it.version)));
    let mut versions = BTreeSet::from_iter(later.iter().map(|it| it.version));
    versions.extend(initial.values());
    if initial.len() < nodes {
        versions.insert(VersionId::INITIAL);
    }
    let mut notes = Vec::new();
    for (old, new) in versions.iter().zip(versions.iter().skip(1)) {
        if !contacts.iter().any(|(from, to)| from.max(to) == new) {
            notes.push(Note::VersionsNeverMet { first: old.number(), second: new.number() });
        }
    }
    notes
}

fn ungrouped_nodes(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let may_omit_nodes = |number: usize| match &scenario.faults[number].kind {
        FaultKind::Partition { groups } => {
            let sizes = groups.iter().map(|it| it.size(scenario.nodes));
            // Two single nodes are the way to cut one link.
            !sizes.clone().eq([1, 1]) && sizes.sum::<u64>() < u64::from(scenario.faultable_nodes())
        }
        _ => false,
    };
    if !(0..scenario.faults.len()).any(may_omit_nodes) {
        return Vec::new();
    }
    let mut notes = Vec::new();
    for layout in partition_layouts(scenario) {
        let ungrouped = (0..scenario.faultable_nodes())
            .zip(&layout.groups)
            .filter(|(_, group)| group.is_none());
        let nodes = Vec::from_iter(ungrouped.map(|(node, _)| NodeId(node)));
        if may_omit_nodes(layout.fault.index())
            && !nodes.is_empty()
            && let Some(report) = run.faults.iter().find(|it| it.number == layout.fault)
        {
            notes.push(Note::UngroupedNodes { fault: report.id.clone(), nodes: node_list(&nodes) });
        }
    }
    notes
}

fn request_notes(run: &Run) -> Vec<Note> {
    let dropped = run.metrics.counters.requests_to_crashed;
    let requests = run.metrics.counters.requests + dropped;
    let mut notes = Vec::new();
    if dropped > 0 {
        notes.push(Note::DroppedRequests { dropped, requests });
    }
    if let Some(ignored @ 1..) = run.metrics.measured_count(IGNORED_REQUESTS) {
        notes.push(Note::IgnoredRequests { ignored, requests });
    }
    notes
}

/// Names the assertions that would have been violated without an extension.
fn extended_deadlines(scenario: &Scenario, run: &Run) -> impl Iterator<Item = Note> {
    run.assertions.iter().filter(|it| !it.is_violation() && it.doubt.is_none()).filter_map(
        |result| {
            let extension = result.obligations.as_ref()?.extension.as_ref()?;
            Some(Note::ExtendedDeadline {
                expect: result.text.clone(),
                longest_ns: extension.longest.as_nanos(),
                causes: describe_delayers(scenario, &extension.delayers),
            })
        },
    )
}

/// Counts the operations that measured values leave out. The result of a bound states that itself.
fn omitted_operations(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let mut notes = Vec::new();
    for expr in &scenario.measure {
        if run.metrics.omitted_operations(expr.metric.name) == 0 {
            continue;
        }
        let operations = run.measure(scenario, expr).omitted;
        let metric = format!("{}{}", expr.metric.name, expr.window_suffix);
        let note = Note::OmittedOperations { metric, operations };
        if operations > 0 && !notes.contains(&note) {
            notes.push(note);
        }
    }
    notes
}

/// Names an asserted metric that omits some futile retransmissions.
fn endless_retransmissions(scenario: &Scenario, run: &Run) -> Option<Note> {
    let mut names = scenario.used_metrics().map(|used| used.metric.name);
    let metric = names.find(|name| run.has_stalled_links && counts_retransmissions(name))?;
    Some(Note::EndlessRetransmission { metric: metric.to_owned() })
}

/// Spurious retransmissions get a note if they are at least one in this many messages. Their
/// acknowledgments double that share.
const NOTABLE_ONE_IN: u64 = 10;

/// Counts the retransmissions that no dropped message explains.
fn spurious_retransmissions(scenario: &Scenario, run: &Run) -> Option<Note> {
    // A Byzantine node can misdirect acknowledgments, so that a retransmission is necessary.
    let is_byzantine = |fault: &FaultSpec| matches!(fault.kind, FaultKind::Byzantine { .. });
    let fired = run.faults.iter().filter(|it| it.has_fired());
    if fired.filter_map(|it| scenario.faults.get(it.number.index())).any(is_byzantine) {
        return None;
    }
    let counters = &run.metrics.counters;
    let messages = counters.messages;
    let count = |mark| Some(run.metrics.marks.get(mark)?.count);
    let not_received = (messages + counters.duplicated).saturating_sub(counters.received);
    let unexplained = count("link_retransmitted")?.saturating_sub(not_received);
    let retransmissions = unexplained.min(count("link_duplicate_dropped")?);
    (retransmissions * NOTABLE_ONE_IN >= messages)
        .then_some(Note::SpuriousRetransmissions { retransmissions, messages })
}

fn skipped_steps(scenario: &Scenario, run: &Run) -> Option<Note> {
    let steps = &scenario.interleaving.as_ref()?.steps;
    let skipped = &run.interleaving.skipped;
    let first = *skipped.first()?;
    Some(Note::SkippedSteps {
        skipped: skipped.len(),
        steps: steps.len(),
        number: first + 1,
        first: steps[first].to_string(),
    })
}

fn changed_steps(run: &Run) -> Option<Note> {
    let changed = &run.interleaving.changed;
    let (position, text) = changed.first()?;
    Some(Note::ChangedSteps { changed: changed.len(), number: position + 1, taken: text.clone() })
}

/// Names the message that an interleaving held longest, if the network is never that slow.
fn held_message(scenario: &Scenario, run: &Run) -> Option<Note> {
    let HeldMessage { from, to, kind, duration } = run.interleaving.longest_hold?;
    let latency = scenario.network.latency.sampler().ok()?.upper_bound();
    let name = |node| node_name(scenario, node);
    let kind = if kind.is_empty() { "a message" } else { kind };
    (duration > latency).then(|| Note::HeldMessage {
        message: format!("{kind} from {} to {}", name(from), name(to)),
        duration_ns: duration.as_nanos(),
        latency_ns: latency.as_nanos(),
        excluded: exclusion_of_delays(scenario),
    })
}

/// Names the node whose timer an interleaving delayed longest.
fn late_timer(scenario: &Scenario, run: &Run) -> Option<Note> {
    let LateTimer { node, timeout, duration } = run.interleaving.latest_timer?;
    let is_relevant =
        scenario.timing_assumption().is_some() || duration.saturating_mul(2) >= timeout;
    (duration > USUAL_LATENESS && is_relevant).then(|| Note::LateTimer {
        node: node_name(scenario, node),
        duration_ns: duration.as_nanos(),
        excluded: exclusion_of_delays(scenario),
    })
}

/// Even the next step delays a timer by this much.
const USUAL_LATENESS: SimDuration = SimDuration::from_millis(1);

fn node_name(scenario: &Scenario, node: NodeId) -> String {
    scenario.names.name_of(node.0).unwrap_or_else(|| node.to_string())
}

fn exclusion_of_delays(scenario: &Scenario) -> Option<String> {
    let reason = scenario.timing_assumption()?;
    Some(format!("{} may not tolerate that: {reason}", scenario.protocol_name))
}

/// The marks at which a link differs from real ones or from its guarantee.
const LINK_LIMITS: [&str; 3] = ["tcp_congestion", "tcp_timed_out", "tcp_window_limited"];

fn model_limits(scenario: &Scenario, run: &Run) -> impl Iterator<Item = Note> {
    let entry = &scenario.protocol.entry;
    let names = LINK_LIMITS.iter().chain(entry.info.limit_marks);
    let marked = names.filter(|it| run.metrics.marks.contains_key(*it)).filter_map(|name| {
        let mark = marks::common().chain(entry.marks).find(|it| it.name == *name)?;
        Some(mark.description.to_owned())
    });
    let program = scenario.protocol.hosting.program.as_ref();
    let interpreted = program.and_then(|it| it.interpreter_limit.clone());
    marked.chain(interpreted).map(|description| Note::ModelLimit { description })
}

fn cost_notes(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let Some(split) = run.metrics.traffic else { return Vec::new() };
    let first_with = |coverage: Coverage| {
        let costs = [MESSAGES_PER_REQUEST, LINK_OVERHEAD, BYTES_PER_REQUEST].into_iter();
        let mut shown = costs.filter(|it| *it != BYTES_PER_REQUEST || scenario.uses_metric(it));
        shown
            .find(|it| split.share(it).is_some_and(|it| it.coverage == coverage))
            .map(str::to_owned)
    };
    let mut notes = Vec::new();
    notes.extend(
        first_with(Coverage::UntilResults).map(|metric| Note::CountedUntilResults { metric }),
    );
    notes.extend(first_with(Coverage::Unfinished).map(|metric| Note::UnfinishedCost { metric }));
    if split.sends.is_some() {
        notes.extend(mixed_operations(scenario));
    }
    notes
}

fn mixed_operations(scenario: &Scenario) -> Option<Note> {
    if scenario.workload.len() < 2 || !scenario.uses_metric(MESSAGES_PER_REQUEST) {
        return None;
    }
    let operations = scenario.workload.iter().map(|it| &it.operation);
    let counted =
        operations.filter(|it| scenario.protocol.spec.operation_start(it.index).is_some());
    let names = Vec::from_iter(BTreeSet::from_iter(counted.map(|it| it.name.to_string())));
    (names.len() > 1).then(|| Note::MixedOperations { operations: names.join(", ") })
}
