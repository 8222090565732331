//! The warnings of a run, and the known limits that affected it.

use std::collections::BTreeSet;

use derive_more::Display;
use engine::sim::{HeldMessage, LateTimer, StopReason};
use format::{MetricExpr, Scenario, StopWhen, format_size, format_size_rounded};
use kernel::id::NodeId;
use kernel::summary::pluralize;
use kernel::time::SimDuration;
use registry::marks;
use registry::metrics::counts_retransmissions;
use serde::{Deserialize, Serialize, Serializer};

use crate::explanation::instant;
use crate::{AssertionStatus, RepeatedStep, Run, TooManyFaulty};

/// A fact that qualifies the result of a run. Times are in nanoseconds, and sizes in bytes.
#[derive(Clone, Debug, Display, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each note documents its fields")]
pub enum Note {
    #[display("{fault} never fired ({description}), so the run does not test it: {reason}")]
    NeverFired { fault: String, description: String, reason: String },
    #[display(
        "{fault} ({description}) fired only after `stop.at`, while operations were finishing"
    )]
    FiredAfterStop { fault: String, description: String },
    #[display(
        "the failure at {} is after `stop.at`; the run had continued to decide its open \
         obligations and operations",
        instant(*at_ns)
    )]
    LateFailure { at_ns: u64 },
    #[display("{protocol} may not tolerate {fault} ({description}): {reason}")]
    OutsideModel { protocol: String, fault: String, description: String, reason: String },
    #[display(
        "{faulty} of {nodes} nodes are faulty, but {protocol} tolerates {tolerated} ({rule}), so \
         its guarantees do not apply"
    )]
    TooManyFaulty { faulty: u32, nodes: u32, protocol: String, tolerated: u32, rule: String },
    #[display(
        "{skipped} of the {steps} steps of `interleaving` could not be taken, so this is not the \
         listed run; the first is step {number}, `{first}`"
    )]
    SkippedSteps { skipped: usize, steps: usize, number: usize, first: String },
    /// `excluded` is the reason why the protocol's model has no such delays, if it has none.
    #[display(
        "`interleaving` holds {message} for {}, although the latency is at most {}{}",
        SimDuration::from_nanos(*duration_ns).rounded(),
        SimDuration::from_nanos(*latency_ns),
        excluded.as_ref().map(|it| format!("; {it}")).unwrap_or_default()
    )]
    HeldMessage { message: String, duration_ns: u64, latency_ns: u64, excluded: Option<String> },
    /// `excluded` is as for a held message.
    #[display(
        "`interleaving` delays a timer of {node} by {}{}",
        SimDuration::from_nanos(*duration_ns).rounded(),
        excluded.as_ref().map(|it| format!("; {it}")).unwrap_or_default()
    )]
    LateTimer { node: String, duration_ns: u64, excluded: Option<String> },
    /// `is_asserted` is set if the scenario has an assertion on the metric `no_channel`.
    #[display(
        "{} to non-neighbors could not be sent; `routing: ShortestPath` forwards them",
        pluralize(*messages, "message")
    )]
    NoChannel { messages: u64, is_asserted: bool },
    #[display(
        "{} exceeded 64KiB with headers, the limit of UDP; `links: Reliable` carries larger ones",
        pluralize(*messages, "message")
    )]
    TooLarge { messages: u64 },
    #[display(
        "{} exceeded {}, the most that a reliable link reassembles, and could not be sent",
        pluralize(*messages, "message"),
        format_size(links::MESSAGE_BYTES_MAX as u64)
    )]
    TooLargeForLink { messages: u64 },
    #[display(
        "{} exceeded `network.mtu`; each fragment can be lost, which loses its message",
        pluralize(*messages, "message")
    )]
    Fragmented { messages: u64 },
    #[display(
        "{client} was blocked on one request for {} from {}; ratios and latencies omit the \
         requests that it would have made (coordinated omission), so use `every` or `rate` instead \
         of `clients`",
        SimDuration::from_nanos(*duration_ns).rounded(),
        instant(*since_ns)
    )]
    BlockedClient { client: String, since_ns: u64, duration_ns: u64 },
    /// A known limit of a model, at which it differs from real systems or from its guarantee.
    #[display("{description}")]
    ModelLimit { description: String },
    /// A gap in the evidence for a property that held.
    #[display("{description}")]
    Caveat { description: String },
    #[display(
        "with `numbered: false`, checkers can only count equal payloads, so a duplicate can hide a \
         loss"
    )]
    EqualPayloads,
    #[display(
        "at least {retransmissions} of the {messages} messages are spurious retransmissions, because \
         acknowledgments took longer than the links' timeout; `sends` counts only the protocol's \
         messages"
    )]
    SpuriousRetransmissions { retransmissions: u64, messages: u64 },
    #[display(
        "`{metric}` is counted until the protocol is idle; the links would retransmit to \
         unreachable nodes forever"
    )]
    EndlessRetransmission { metric: String },
    #[display(
        "the system was still active at {} (stop.at); add `when: Never` to `stop` if that is \
         intended",
        SimDuration::from_nanos(*stop_ns)
    )]
    StillActive { stop_ns: u64 },
    #[display(
        "the limit of {events} events was reached (raise it with `--set stop.events=..`){}",
        repeated_step.as_ref().map(|it| format!("; {it}")).unwrap_or_default()
    )]
    EventLimit { events: u64, repeated_step: Option<RepeatedStep> },
    #[display(
        "the run was stopped {events} events after a violation was found (continue it with \
         `--set stop.events=..`)"
    )]
    StoppedAfterViolation { events: u64 },
    #[display("the run was interrupted, so these are its results so far")]
    Interrupted,
    #[display(
        "{}; the memory limit is {} (raise it with `--set stop.memory=..`)",
        describe_memory(*nodes, *state_bytes, *limit_bytes),
        format_size(*limit_bytes)
    )]
    MemoryLimit { nodes: u32, state_bytes: u64, limit_bytes: u64 },
    #[display("after the violation, the run ended with an error: {message}")]
    LaterError { message: String },
    #[display(
        "not reproducible: the nodes ran in real time, and the saved trace is the only record"
    )]
    NotReproducible,
    #[display("not applied over UDP: {limitation}")]
    NotAppliedOverUdp { limitation: String },
    /// This host dropped messages or datagrams of a UDP run.
    #[display("{count} {description}")]
    DroppedByHost { count: u64, description: String },
    #[display(
        "an event loop stalled for more than a second, {}; this host is overloaded",
        pluralize(*count, "time")
    )]
    Stalled { count: u64 },
    /// A process of a UDP run started late, was killed or was stopped.
    #[display("{description}")]
    Lifecycle { description: String },
    #[display(
        "the run and its simulation end at {}, so later requests and faults are not tested",
        SimDuration::from_nanos(*at_ns).rounded()
    )]
    StoppedEarly { at_ns: u64 },
    #[display("only {issued} of the {planned} requests in the simulation were issued")]
    MissingRequests { issued: u64, planned: u64 },
}

/// The importance of a [`Note`].
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    /// The note adds a detail.
    #[display("note")]
    Note,
    /// The run may not test what its author intended.
    #[display("warning")]
    Warning,
}

impl Note {
    /// Returns the importance of the note.
    #[must_use]
    pub const fn level(&self) -> Level {
        match self {
            Note::FiredAfterStop { .. }
            | Note::LateFailure { .. }
            | Note::NoChannel { is_asserted: true, .. }
            | Note::HeldMessage { excluded: None, .. }
            | Note::LateTimer { excluded: None, .. }
            | Note::Fragmented { .. }
            | Note::ModelLimit { .. }
            | Note::Caveat { .. }
            | Note::EqualPayloads
            | Note::SpuriousRetransmissions { .. }
            | Note::EndlessRetransmission { .. }
            | Note::StillActive { .. }
            | Note::StoppedAfterViolation { .. }
            | Note::NotReproducible
            | Note::NotAppliedOverUdp { .. }
            | Note::Lifecycle { .. } => Level::Note,
            _ => Level::Warning,
        }
    }
}

fn describe_memory(nodes: u32, state_bytes: u64, limit_bytes: u64) -> String {
    let state = format_size_rounded(state_bytes);
    match state_bytes > limit_bytes / 4 * 3 {
        true => format!("{nodes} nodes and the checkers use about {state} of memory"),
        false => format!("too much data is in flight, in addition to {state} of node state"),
    }
}

/// Adds its level and wording to each note, so that readers in other languages need not repeat
/// them.
pub(super) fn serialize_with_text<S: Serializer>(
    notes: &[Note],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct WithText<'a> {
        #[serde(flatten)]
        note: &'a Note,
        level: Level,
        text: String,
    }
    let notes = notes.iter();
    serializer.collect_seq(notes.map(|note| WithText {
        note,
        level: note.level(),
        text: note.to_string(),
    }))
}

/// Returns the notes that apply to a run in any runtime.
pub(super) fn collect(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let mut notes = fault_notes(scenario, run);
    notes.extend(skipped_steps(scenario, run));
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
    notes.extend(spurious_retransmissions(run));
    if let Some(client) = run.blocked_client
        && asserted.next().is_some()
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
    if scenario.workload.iter().any(|it| it.repeats_payload) {
        notes.push(Note::EqualPayloads);
    }
    notes.extend(stop_note(scenario, run));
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
    if let Some(TooManyFaulty { faulty, tolerance }) = run.too_many_faulty {
        notes.push(Note::TooManyFaulty {
            faulty,
            nodes: scenario.nodes,
            protocol: scenario.protocol_brief.clone(),
            tolerated: tolerance.max_faulty,
            rule: tolerance.rule.to_string(),
        });
    }
    notes
}

/// Spurious retransmissions get a note if they are at least one in this many messages. Their
/// acknowledgments double that share.
const NOTABLE_ONE_IN: u64 = 10;

/// Counts the retransmissions that no dropped message explains.
fn spurious_retransmissions(run: &Run) -> Option<Note> {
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
    let LateTimer { node, duration } = run.interleaving.latest_timer?;
    (duration >= NOTABLE_LATENESS).then(|| Note::LateTimer {
        node: node_name(scenario, node),
        duration_ns: duration.as_nanos(),
        excluded: exclusion_of_delays(scenario),
    })
}

/// The clocks advance by one nanosecond per step, so a shorter delay of a timer means nothing.
const NOTABLE_LATENESS: SimDuration = SimDuration::from_millis(1);

fn node_name(scenario: &Scenario, node: NodeId) -> String {
    scenario.names.name_of(node.0).unwrap_or_else(|| node.to_string())
}

fn exclusion_of_delays(scenario: &Scenario) -> Option<String> {
    let reason = scenario.timing_assumption()?;
    Some(format!("{} may not tolerate that: {reason}", scenario.protocol_name))
}

/// The marks at which a link differs from real ones or from its guarantee.
const LINK_LIMITS: [&str; 4] =
    ["link_backlog_full", "tcp_congestion", "tcp_timed_out", "tcp_window_limited"];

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

fn stop_note(scenario: &Scenario, run: &Run) -> Option<Note> {
    let stop = scenario.stop;
    match run.stop_reason {
        // A real run can also be stopped by hand before that time.
        StopReason::Time
            if stop.when == StopWhen::Quiescent
                && run.metrics.virtual_time_ns >= stop.at.as_nanos() =>
        {
            let is_undecided =
                run.assertions.iter().any(|it| it.status == AssertionStatus::Pending);
            let is_final = |it: &MetricExpr| run.time_series.is_final(scenario, it.metric.name);
            let affects_result = is_undecided || !scenario.measure.iter().all(is_final);
            affects_result.then_some(Note::StillActive { stop_ns: stop.at.as_nanos() })
        }
        StopReason::Events => {
            Some(Note::EventLimit { events: stop.events, repeated_step: run.repeated_step.clone() })
        }
        StopReason::Violation => {
            Some(Note::StoppedAfterViolation { events: stop.events_after_violation? })
        }
        StopReason::Interrupted => Some(Note::Interrupted),
        StopReason::Memory => Some(Note::MemoryLimit {
            nodes: scenario.nodes,
            state_bytes: run.state_bytes,
            limit_bytes: stop.memory,
        }),
        StopReason::Panicked => run.later_error.clone().map(|message| Note::LaterError { message }),
        StopReason::Quiescent if run.has_stalled_links => {
            let mut names = scenario.used_metrics().map(|it| it.metric.name);
            let metric = names.find(|it| counts_retransmissions(it))?.to_owned();
            Some(Note::EndlessRetransmission { metric })
        }
        StopReason::Time | StopReason::Quiescent => None,
    }
}
