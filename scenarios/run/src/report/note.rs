//! The warnings of a run, and the known limits that affected it.
//!
//! A new kind of note needs only a variant of [`Note`] and a condition in `collect_notes.rs`. Every
//! command that combines runs then reports it through [`NoteCounts`](super::NoteCounts).

use derive_more::Display;
use format::{format_size, format_size_rounded};
use kernel::summary::pluralize;
use kernel::time::SimDuration;
use serde::{Deserialize, Serialize, Serializer};

use crate::explanation::instant;
use crate::{AssertionStatus, RepeatedStep, Verdict};

/// A fact that qualifies the result of a run. Times are in nanoseconds, and sizes in bytes.
#[derive(Clone, Debug, Display, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each note documents its fields")]
pub enum Note {
    #[display("{fault} never fired ({description}), so the run does not test it: {reason}")]
    NeverFired { fault: String, description: String, reason: String },
    #[display("{started} of the {targets} targets of {fault} started in its version")]
    UnfinishedUpgrade { fault: String, started: usize, targets: usize },
    #[display(
        "versions {first} and {second} never exchanged a message, so the run does not test whether \
         their messages are compatible"
    )]
    VersionsNeverMet { first: usize, second: usize },
    #[display("{fault} ({description}) fired only after `stop.at`, while the run continued")]
    FiredAfterStop { fault: String, description: String },
    #[display(
        "the failure at {} is after the planned end; the run had continued for its open \
         obligations, operations and timers",
        instant(*at_ns)
    )]
    LateFailure { at_ns: u64 },
    #[display("{protocol} may not tolerate {fault} ({description}): {reason}")]
    OutsideModel { protocol: String, fault: String, description: String, reason: String },
    #[display(
        "{faulty} of {nodes} nodes are faulty, but {protocol} tolerates {} ({rule}), so its \
         guarantees do not apply",
        if faulty > tolerated { tolerated.to_string() } else { "faults of other nodes".to_owned() }
    )]
    TooManyFaulty { faulty: u32, nodes: u32, protocol: String, tolerated: u32, rule: String },
    #[display("{fault} has no group for {nodes}, which can still reach every group")]
    UngroupedNodes { fault: String, nodes: String },
    #[display("nodes that were down dropped {dropped} of {}", pluralize(*requests, "request"))]
    DroppedRequests { dropped: u64, requests: u64 },
    #[display(
        "nodes whose previous request was still open ignored {ignored} of {}",
        pluralize(*requests, "request")
    )]
    IgnoredRequests { ignored: u64, requests: u64 },
    #[display(
        "`{expect}` took {}; {causes} extended the deadline",
        SimDuration::from_nanos(*longest_ns).rounded()
    )]
    ExtendedDeadline { expect: String, longest_ns: u64, causes: String },
    #[display("`{metric}` omits {}", pluralize(*operations, "failed or unfinished operation"))]
    OmittedOperations { metric: String, operations: u64 },
    #[display(
        "{skipped} of the {steps} steps of `interleaving` could not be taken, so this is not the \
         listed run; the first is step {number}, `{first}`"
    )]
    SkippedSteps { skipped: usize, steps: usize, number: usize, first: String },
    #[display(
        "{} of `interleaving` had no exact match; step {number} took `{taken}` instead",
        pluralize(*changed as u64, "step")
    )]
    ChangedSteps { changed: usize, number: usize, taken: String },
    /// `excluded` is the reason why the protocol's model has no such delays, if it has none.
    #[display(
        "`interleaving` holds {message} for {}, although `network.latency` is at most {}{}",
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
        "at least {retransmissions} of the {messages} messages are spurious retransmissions; \
         `sends` counts only the protocol's messages"
    )]
    SpuriousRetransmissions { retransmissions: u64, messages: u64 },
    #[display(
        "`{metric}` counts only the first retransmissions to unreachable nodes; real links \
         would keep retransmitting"
    )]
    EndlessRetransmission { metric: String },
    #[display(
        "`{metric}` counts only the periods in which a request lacked a result, because the \
         messages continue after the last result"
    )]
    CountedUntilResults { metric: String },
    #[display("`{metric}` omits the work that the requests still cause after `stop.at`")]
    UnfinishedCost { metric: String },
    #[display("`messages_per_request` is the mean over different operations: {operations}")]
    MixedOperations { operations: String },
    #[display(
        "the system was not idle at {} (stop.at); raise `stop.at`, or add `when: Never` to `stop` \
         to count only until then",
        SimDuration::from_nanos(*stop_ns)
    )]
    StillActive { stop_ns: u64 },
    #[display(
        "`stop.at` ({}) cut off {}{}",
        SimDuration::from_nanos(*stop_ns),
        if *is_exact { "" } else { "at least " },
        pluralize(*requests, "request")
    )]
    CutOffRequests { requests: u64, is_exact: bool, stop_ns: u64 },
    #[display(
        "`stop.at` ({}) cut off the end of {fault} ({description}) at {}",
        SimDuration::from_nanos(*stop_ns),
        instant(*end_ns)
    )]
    CutOffFault { fault: String, description: String, end_ns: u64, stop_ns: u64 },
    #[display(
        "`stop.at` ({}) cut off {}",
        SimDuration::from_nanos(*stop_ns),
        pluralize(*operations, "open operation")
    )]
    CutOffOperations { operations: u64, stop_ns: u64 },
    #[display("{} never ended", pluralize(*operations, "operation"))]
    UnansweredOperations { operations: u64 },
    #[display(
        "the run cannot reach the end of {fault} ({description}) at {} in {events} events; state \
         `stop.at` to end before it, or use a fault without an end",
        instant(*end_ns)
    )]
    UnreachableFault { fault: String, description: String, end_ns: u64, events: u64 },
    #[display(
        "a timer had not fired when the continuation reached its limit at {}; state a later \
         `stop.at` to test it",
        instant(*at_ns)
    )]
    UnfiredTimer { at_ns: u64 },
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
    #[display(
        "the run ended at {}, when its simulation had settled; `--set stop.at={}` runs it to the end",
        SimDuration::from_nanos(*at_ns),
        SimDuration::from_nanos(*stop_ns)
    )]
    Settled { at_ns: u64, stop_ns: u64 },
    #[display("not applied over UDP: {limitation}")]
    NotAppliedOverUdp { limitation: String },
    #[display("applied differently over UDP: {limitation}")]
    AppliedDifferentlyOverUdp { limitation: String },
    #[display("`{expect}` {real} over UDP, but {simulated} in the simulation")]
    DiffersFromSimulation { expect: String, real: AssertionStatus, simulated: AssertionStatus },
    #[display(
        "the verdict is `{}` over UDP, but `{}` in the simulation",
        real.as_str(),
        simulated.as_str()
    )]
    VerdictDiffersFromSimulation { real: Verdict, simulated: Verdict },
    /// This host dropped messages or datagrams of a UDP run.
    #[display("{count} {description}")]
    DroppedByHost { count: u64, description: String },
    /// `at_ns` is the start of the longest suspension.
    #[display(
        "{process} was suspended {}for {} from {}: none of its threads ran",
        if *count > 1 { format!("{count} times, at most ") } else { String::new() },
        SimDuration::from_nanos(*longest_ns).rounded(),
        instant(*at_ns)
    )]
    Suspended { process: String, count: u64, longest_ns: u64, at_ns: u64 },
    #[display(
        "the standard output of {process} was blocked for {} from {}: the node waited for its reader",
        SimDuration::from_nanos(*longest_ns).rounded(),
        instant(*at_ns)
    )]
    BlockedOutput { process: String, longest_ns: u64, at_ns: u64 },
    #[display("{process} started late: its recording begins at {}", instant(*at_ns))]
    LateStart { process: String, at_ns: u64 },
    /// A channel lost consecutive messages. The other counts are for the rest of the run.
    #[display(
        "{} from {sender} to {receiver}: all {} from {} to {} were lost, and {other_lost} of the \
         other {other_messages}{}",
        if *is_certain { "outage" } else { "possible outage" },
        pluralize(*messages, "message"),
        instant(*from_ns),
        instant(*until_ns),
        if *is_refused { "; the sender's host had no route, or its firewall refused a send" } else { "" }
    )]
    Outage {
        sender: String,
        receiver: String,
        is_certain: bool,
        is_refused: bool,
        from_ns: u64,
        until_ns: u64,
        messages: u64,
        other_lost: u64,
        other_messages: u64,
    },
    #[display(
        "{} came from outside the workload, so the simulation does not have them{}",
        pluralize(*requests, "request"),
        if *has_equal_requests { "; checkers can only count equal requests, so a duplicate can hide a loss" } else { "" }
    )]
    ExternalRequests { requests: u64, has_equal_requests: bool },
    /// A process of a UDP run restarted, was killed or was stopped.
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
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    /// The run may not test what its author intended.
    #[display("warning")]
    Warning,
    /// The note adds a detail.
    #[display("note")]
    Note,
}

impl Note {
    /// Returns the importance of the note.
    #[must_use]
    pub const fn level(&self) -> Level {
        match self {
            Note::FiredAfterStop { .. }
            | Note::LateFailure { .. }
            | Note::DroppedRequests { .. }
            | Note::IgnoredRequests { .. }
            | Note::ExtendedDeadline { .. }
            | Note::OmittedOperations { .. }
            | Note::NoChannel { is_asserted: true, .. }
            | Note::ChangedSteps { .. }
            | Note::HeldMessage { excluded: None, .. }
            | Note::LateTimer { excluded: None, .. }
            | Note::Fragmented { .. }
            | Note::ModelLimit { .. }
            | Note::Caveat { .. }
            | Note::EqualPayloads
            | Note::SpuriousRetransmissions { .. }
            | Note::EndlessRetransmission { .. }
            | Note::CountedUntilResults { .. }
            | Note::MixedOperations { .. }
            | Note::StillActive { .. }
            | Note::CutOffOperations { .. }
            | Note::UnansweredOperations { .. }
            | Note::StoppedAfterViolation { .. }
            | Note::NotReproducible
            | Note::Settled { .. }
            | Note::NotAppliedOverUdp { .. }
            | Note::AppliedDifferentlyOverUdp { .. }
            | Note::Suspended { .. }
            | Note::LateStart { .. }
            | Note::Outage { .. }
            | Note::ExternalRequests { .. }
            | Note::Lifecycle { .. } => Level::Note,
            _ => Level::Warning,
        }
    }

    /// Returns whether the note names work that a stated `stop.at` has cut off.
    #[must_use]
    pub const fn is_cut_off(&self) -> bool {
        matches!(
            self,
            Note::CutOffRequests { .. } | Note::CutOffFault { .. } | Note::CutOffOperations { .. }
        )
    }

    /// Returns whether injected faults or another order of events routinely cause this note.
    #[must_use]
    pub const fn is_routine_under_faults(&self) -> bool {
        matches!(
            self,
            Note::NeverFired { .. }
                | Note::UnfinishedUpgrade { .. }
                | Note::VersionsNeverMet { .. }
                | Note::FiredAfterStop { .. }
                | Note::OutsideModel { .. }
                | Note::TooManyFaulty { .. }
                | Note::UngroupedNodes { .. }
                | Note::DroppedRequests { .. }
                | Note::CutOffRequests { .. }
                | Note::CutOffFault { .. }
                | Note::CutOffOperations { .. }
                | Note::UnansweredOperations { .. }
                | Note::UnfiredTimer { .. }
                | Note::IgnoredRequests { .. }
                | Note::ExtendedDeadline { .. }
                | Note::OmittedOperations { .. }
                | Note::SkippedSteps { .. }
                | Note::ChangedSteps { .. }
                | Note::HeldMessage { .. }
                | Note::LateTimer { .. }
                | Note::Fragmented { .. }
                | Note::BlockedClient { .. }
                | Note::SpuriousRetransmissions { .. }
                | Note::EndlessRetransmission { .. }
                | Note::CountedUntilResults { .. }
                | Note::UnfinishedCost { .. }
                | Note::StillActive { .. }
                | Note::StoppedAfterViolation { .. }
        )
    }

    /// Returns this note as a count of one run.
    #[must_use]
    pub fn count(&self) -> NoteCount {
        NoteCount {
            level: self.level(),
            kind: <&str>::from(self).to_owned(),
            text: self.summary(),
            runs: 1,
            amount: self.amount().map(|it| [it, it]),
        }
    }

    /// Returns the text without the details that differ between runs.
    fn summary(&self) -> String {
        match self {
            Note::NeverFired { fault, .. } => format!("{fault} never fired"),
            Note::UnfinishedUpgrade { fault, .. } => {
                format!("some targets of {fault} never started in its version")
            }
            Note::VersionsNeverMet { first, second } => {
                format!("versions {first} and {second} never exchanged a message")
            }
            Note::FiredAfterStop { fault, .. } => format!("{fault} fired only after `stop.at`"),
            Note::LateFailure { .. } => "the failure came after `stop.at`".into(),
            Note::OutsideModel { protocol, fault, reason, .. } => {
                format!("{protocol} may not tolerate {fault}: {reason}")
            }
            Note::TooManyFaulty { rule, .. } => {
                format!("the protocol does not tolerate the faulty nodes ({rule})")
            }
            Note::UngroupedNodes { fault, .. } => {
                format!("{fault} has no group for some nodes, which can still reach every group")
            }
            Note::DroppedRequests { .. } => "nodes that were down dropped requests".into(),
            Note::CutOffRequests { .. } => "`stop.at` cut off requests".into(),
            Note::CutOffFault { fault, .. } => format!("`stop.at` cut off the end of {fault}"),
            Note::CutOffOperations { .. } => "`stop.at` cut off open operations".into(),
            Note::UnansweredOperations { .. } => "operations never ended".into(),
            Note::UnreachableFault { fault, .. } => format!(
                "the end of {fault} is beyond `stop.events`; state `stop.at` to end before it, or \
                 use a fault without an end"
            ),
            Note::UnfiredTimer { .. } => {
                "a timer had not fired at the limit of the continuation; state a later `stop.at` to \
                 test it"
                    .into()
            }
            Note::IgnoredRequests { .. } => {
                "nodes whose previous request was still open ignored requests".into()
            }
            Note::ExtendedDeadline { expect, .. } => {
                format!("faults extended the deadline of `{expect}`")
            }
            Note::OmittedOperations { metric, .. } => {
                format!("`{metric}` omits failed or unfinished operations")
            }
            Note::SkippedSteps { .. } => "steps of `interleaving` could not be taken".into(),
            Note::ChangedSteps { .. } => "steps of `interleaving` had no exact match".into(),
            Note::HeldMessage { .. } => "`interleaving` holds a message beyond its latency".into(),
            Note::LateTimer { .. } => "`interleaving` delays a timer".into(),
            Note::NoChannel { .. } => "messages to non-neighbors could not be sent".into(),
            Note::TooLarge { .. } => {
                "messages exceeded 64KiB, the limit of UDP, and were dropped".into()
            }
            Note::TooLargeForLink { .. } => {
                "messages were too large for a reliable link, and could not be sent".into()
            }
            Note::Fragmented { .. } => {
                "messages exceeded `network.mtu`, so each of their fragments could be lost".into()
            }
            Note::BlockedClient { .. } => "a closed-loop client was blocked, so ratios and \
                latencies omit the requests that it would have made (coordinated omission)"
                .into(),
            Note::SpuriousRetransmissions { .. } => {
                "`messages` includes spurious retransmissions".into()
            }
            Note::StillActive { .. } => {
                "the system was not idle at `stop.at`, so counts depend on that limit; add \
                 `when: Never` to `stop` to count only until then"
                    .into()
            }
            Note::EventLimit { .. } => {
                "`stop.events` was reached, so the results are incomplete".into()
            }
            Note::MemoryLimit { .. } => {
                "`stop.memory` was reached, so the results are incomplete".into()
            }
            Note::LaterError { .. } => "an error ended the run after its violation".into(),
            _ => self.to_string(),
        }
    }

    /// Returns the number of requests, messages or other items that the summary refers to.
    const fn amount(&self) -> Option<u64> {
        match *self {
            Note::DroppedRequests { dropped: amount, .. }
            | Note::CutOffRequests { requests: amount, .. }
            | Note::CutOffOperations { operations: amount, .. }
            | Note::UnansweredOperations { operations: amount }
            | Note::IgnoredRequests { ignored: amount, .. }
            | Note::OmittedOperations { operations: amount, .. }
            | Note::NoChannel { messages: amount, .. }
            | Note::TooLarge { messages: amount }
            | Note::TooLargeForLink { messages: amount }
            | Note::Fragmented { messages: amount }
            | Note::SpuriousRetransmissions { retransmissions: amount, .. } => Some(amount),
            Note::SkippedSteps { skipped, .. } => Some(skipped as u64),
            _ => None,
        }
    }
}

/// The runs that have equal notes, apart from details such as times.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteCount {
    /// The importance of the note.
    pub level: Level,
    /// The `kind` of the note in the JSON report of a run.
    pub kind: String,
    /// The wording that applies to all of these runs.
    pub text: String,
    /// The number of runs.
    pub runs: u64,
    /// The lowest and the highest number of requests, messages or other items in one run, if the
    /// note counts any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amount: Option<[u64; 2]>,
}

impl NoteCount {
    /// Returns the fields that equal notes share.
    pub(super) fn key(&self) -> (Level, &str, &str) {
        (self.level, &self.kind, &self.text)
    }

    /// Describes the note without its level. `total` is the number of all runs.
    #[must_use]
    pub fn describe(&self, total: u64) -> String {
        let amount = match self.amount {
            None => String::new(),
            Some([low, high]) if low == high => format!(" ({low} per run)"),
            Some([low, high]) => format!(" ({low} to {high} per run)"),
        };
        format!("in {} of {}, {}{amount}", self.runs, pluralize(total, "run"), self.text)
    }
}

fn describe_memory(nodes: u32, state_bytes: u64, limit_bytes: u64) -> String {
    let state = format_size_rounded(state_bytes);
    if state_bytes > limit_bytes / 4 * 3 {
        format!("{nodes} nodes and the checkers use about {state} of memory")
    } else {
        format!("too much data is in flight, in addition to {state} of node state")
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
