//! The report of a run. It is the schema of `result.json`, and the only input of every other form:
//! text, JUnit, the trace viewer and test failures.

mod assertion;
mod collect_notes;
mod end_notes;
mod evidence;
mod layout;
mod metrics;
mod note;
mod note_counts;
mod text;
mod udp;
mod versions;

use std::collections::BTreeMap;

use engine::sim::StopReason;
use engine::trace::{MODEL_VERSION, format_fingerprint};
use format::{Scenario, Sources};
use indexmap::IndexMap;
use registry::NodeKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::explanation::Explanation;
use crate::{AssertionStatus, Run, Verdict};

pub use assertion::{
    AssertionReport, ObligationCounts, OpenTriggerReport, ViolationReport, WaitReport,
};
pub(crate) use evidence::evidence_lines;
pub use layout::{Emphasis, WIDTH, wrap};
pub use metrics::{MessageFate, MetricsReport, RateWindow};
pub use note::{Level, Note, NoteCount};
pub use note_counts::NoteCounts;
pub use text::{Form, Parts, TextOptions, format_divergent_events, format_note};
pub use udp::{DatagramCounts, Latencies, SimulatedRun, UdpReport};
pub use versions::{NodeVersion, VersionReport, VersionSettings};

/// The name and version of the schema.
pub const SCHEMA: &str = "stormglass.run/1";

/// Everything that is reported about one run.
///
/// In a simulation, it depends only on the scenario, the seed and the options of the run. `Display`
/// formats it as text without colors or commands.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, derive_more::Display)]
#[display("{}", self.render(TextOptions::default()))]
pub struct RunReport {
    /// The name of the scenario.
    pub scenario: String,
    /// The name of the variant, if one was selected.
    pub variant: Option<String>,
    /// The scenario's description.
    pub description: String,
    /// The seed.
    pub seed: u64,
    /// The parameters, in the order of their declarations.
    pub params: IndexMap<String, Value>,
    /// The number of nodes.
    pub nodes: u32,
    /// The protocol with all settings.
    pub protocol: String,
    /// The protocol without its default settings.
    pub protocol_brief: String,
    /// The links.
    pub links: String,
    /// The versions of the nodes, if an upgrade has changed any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub versions: Option<VersionReport>,
    /// The overall result.
    pub verdict: Verdict,
    /// The reason for the verdict, such as `1 of 6 violated`.
    pub summary: String,
    /// The reason why the run ended: `quiescent`, `time`, `events`, `memory` or `panic`.
    pub stop_reason: String,
    /// The time of the last event after `stop.at` in nanoseconds, if the run had to continue.
    pub continued_until_ns: Option<u64>,
    /// The hash of all events.
    pub fingerprint: String,
    /// The results of the enabled assertions.
    #[serde(rename = "properties")]
    pub assertions: Vec<AssertionReport>,
    /// The assertions whose `where` condition is false.
    pub skipped: Vec<SkippedAssertion>,
    /// The panic that ended the run, if any.
    pub panic: Option<PanicReport>,
    /// The difference from a repetition, if the run is nondeterministic.
    pub divergence: Option<DivergenceReport>,
    /// The evidence for the panic or the first violation.
    pub explanation: Option<Explanation>,
    /// The warnings, and the known limits that affected the run.
    #[serde(serialize_with = "note::serialize_with_text")]
    pub notes: Vec<Note>,
    /// The faults of the network, followed by those of the scenario.
    pub faults: Vec<FaultSummary>,
    /// The marks that occurred, by name.
    pub marks: BTreeMap<String, MarkSummary>,
    /// The number of messages with each fate that occurred.
    pub message_fates: BTreeMap<MessageFate, u64>,
    /// The metrics of the whole run.
    pub metrics: MetricsReport,
    /// The windows of the rates that the scenario uses without stating one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rate_windows: Vec<RateWindow>,
    /// The deployment and the simulation of the same scenario, if the run used UDP.
    pub udp: Option<UdpReport>,
    /// The difference from the stored snapshot, if the run was compared with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_mismatch: Option<SnapshotMismatch>,
    /// The command that reproduces the run. Empty if there is none.
    pub reproduce: String,
}

/// An assertion whose `where` condition is false, or that this kind of run cannot check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SkippedAssertion {
    /// The text of the assertion.
    pub expect: String,
    /// The text of the condition.
    pub condition: String,
    /// The reason, unless it is the condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// The difference between a run and its stored snapshot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SnapshotMismatch {
    /// The claim, which names the file.
    pub reason: String,
    /// The lines that show the first difference.
    pub excerpt: Vec<String>,
}

/// A panic of the protocol, or a failure of its program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PanicReport {
    /// The part that failed.
    pub origin: PanicOrigin,
    /// The message, which can have several lines.
    pub message: String,
    /// The source location as `file:line`, if it is known.
    pub location: Option<String>,
    /// The number of the last event before the panic.
    pub event: u64,
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
}

/// The part of a run that panicked.
#[derive(Clone, Copy, Debug, derive_more::Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PanicOrigin {
    /// Rust code of the protocol.
    #[display("the protocol panicked")]
    Protocol,
    /// The program of a node.
    #[display("the program failed")]
    Program,
    /// The host of a program, so that the run has no verdict.
    #[display("the simulation cannot continue")]
    Host,
}

/// The difference between two runs with the same scenario and seed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DivergenceReport {
    /// The fingerprints of the two runs.
    pub fingerprints: [String; 2],
    /// The first differing event of each run as a trace line, if it was recorded.
    pub lines: [Option<String>; 2],
    /// The usual causes for the language of the nodes.
    pub hint: String,
}

/// A fault and the number of its effects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultSummary {
    /// The path in the scenario, such as `faults[0]` or `network.loss`.
    pub id: String,
    /// The action and the timing.
    pub description: String,
    /// The number of effects, such as crashes or dropped messages.
    pub fired: u64,
    /// The line in the scenario file.
    pub line: Option<usize>,
}

/// The occurrences of a mark.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MarkSummary {
    /// The number of occurrences.
    pub count: u64,
    /// The event of the first one.
    pub first_event: u64,
    /// Its virtual time in nanoseconds.
    pub first_ns: u64,
    /// Its node.
    pub first_node: u32,
}

/// The JSON document that a command prints for its runs.
#[derive(Debug, Serialize)]
pub struct Document<'a> {
    schema: &'static str,
    model_version: u32,
    runs: &'a [RunReport],
    /// The text reports of the runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
    /// The error that prevented all runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<&'a str>,
}

impl<'a> Document<'a> {
    /// Returns the document for some runs.
    #[must_use]
    pub const fn new(runs: &'a [RunReport]) -> Document<'a> {
        Document { schema: SCHEMA, model_version: MODEL_VERSION, runs, report: None, error: None }
    }

    /// Returns the indented JSON text, which ends with a newline.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a report should have only string keys") + "\n"
    }
}

impl RunReport {
    /// Builds the report of a run. `sources` supplies the line numbers.
    #[must_use]
    pub fn new(sources: &Sources, scenario: &Scenario, run: &Run) -> RunReport {
        let (name, variant) = scenario.name_and_variant();
        let params = scenario.params.iter();
        let skipped = scenario.expect.iter().filter(|it| !it.is_enabled());
        let skipped = skipped.map(|it| SkippedAssertion {
            expect: it.text.clone(),
            condition: it.condition.as_ref().map(|it| it.0.clone()).unwrap_or_default(),
            reason: it.skip_reason.map(str::to_owned),
        });
        let faults = Vec::from_iter(run.faults.iter().map(|fault| FaultSummary {
            id: fault.id.clone(),
            description: fault.description.clone(),
            fired: fault.fired,
            line: fault.span.and_then(|span| sources.line(span)),
        }));
        let mut explanation = run.explanation.clone();
        let notes = explanation.iter_mut().flat_map(|it| &mut it.notes);
        for cited in notes.flat_map(|it| it.faults_mut()) {
            cited.line = faults.iter().find(|it| it.id == cited.id).and_then(|it| it.line);
        }
        let marks = run.marks.iter().map(|(name, mark)| {
            let summary = MarkSummary {
                count: mark.count,
                first_event: mark.first.event,
                first_ns: mark.first.at.as_nanos(),
                first_node: mark.node.0,
            };
            ((*name).to_owned(), summary)
        });
        let mut enabled = scenario.expect.iter().filter(|assertion| assertion.is_enabled());
        let assertions = run.assertions.iter().map(|result| {
            let stated = enabled.next().and_then(format::Assertion::stated_text);
            AssertionReport::new(sources, run, result, stated)
        });
        RunReport {
            scenario: name.to_owned(),
            variant: variant.map(str::to_owned),
            description: scenario.description.clone(),
            seed: scenario.seed,
            params: params.map(|(name, value)| (name.clone(), parameter_to_json(value))).collect(),
            nodes: scenario.nodes,
            protocol: scenario.protocol_text.clone(),
            protocol_brief: scenario.protocol_brief.clone(),
            links: scenario.links_brief.clone(),
            versions: VersionReport::new(scenario, &run.version_changes),
            verdict: run.verdict,
            summary: summarize(run),
            stop_reason: stop_reason_keyword(run.stop_reason).to_owned(),
            continued_until_ns: run.continuation.map(|it| it.at.as_nanos()),
            fingerprint: format_fingerprint(run.fingerprint),
            assertions: assertions.collect(),
            skipped: skipped.collect(),
            panic: panic_report(scenario, run),
            divergence: run.divergence.as_ref().map(|divergence| DivergenceReport {
                fingerprints: divergence.fingerprints.map(format_fingerprint),
                lines: divergence.lines.clone(),
                hint: nondeterminism_causes(scenario).to_owned(),
            }),
            explanation,
            notes: run.notes(scenario),
            faults,
            marks: marks.collect(),
            message_fates: metrics::message_fates(run),
            metrics: MetricsReport::new(run),
            rate_windows: metrics::rate_windows(scenario, run),
            udp: None,
            snapshot_mismatch: None,
            reproduce: String::new(),
        }
    }

    /// Returns the name of the scenario with its variant, such as `eager/no-relay`.
    #[must_use]
    pub fn title(&self) -> String {
        match &self.variant {
            Some(variant) => format!("{}/{variant}", self.scenario),
            None => self.scenario.clone(),
        }
    }

    /// Fails the run, because its snapshot differs or is missing. `summary` states which.
    pub fn reject(&mut self, summary: &str, mismatch: SnapshotMismatch) {
        if self.verdict < Verdict::Fail {
            self.verdict = Verdict::Fail;
            self.summary = summary.to_owned();
        }
        self.snapshot_mismatch = Some(mismatch);
    }

    /// Returns the reasons why the run did not pass, each with the line that it is about.
    #[must_use]
    pub fn problems(&self) -> Vec<(Option<usize>, String)> {
        let unmet = self.assertions.iter().filter(|it| !it.as_expected);
        let mut problems = Vec::from_iter(unmet.map(|it| (it.line, it.describe_problem())));
        problems.extend(self.snapshot_mismatch.iter().map(|it| (None, it.reason.clone())));
        if problems.is_empty() && self.verdict != Verdict::Pass {
            let message = match &self.panic {
                Some(PanicReport { origin, message, .. }) => format!("{origin}: {message}"),
                None if self.summary.is_empty() => format!("the run is {}", self.verdict.as_str()),
                None => format!("the run is {}: {}", self.verdict.as_str(), self.summary),
            };
            problems.push((None, message));
        }
        problems
    }
}

fn panic_report(scenario: &Scenario, run: &Run) -> Option<PanicReport> {
    let panic = run.panicked.as_ref()?;
    Some(PanicReport {
        origin: match scenario.protocol.hosting.program {
            _ if panic.is_hosting_error => PanicOrigin::Host,
            Some(_) => PanicOrigin::Program,
            None => PanicOrigin::Protocol,
        },
        message: panic.message.clone(),
        location: panic.location.clone(),
        event: panic.at.event,
        at_ns: panic.at.at.as_nanos(),
    })
}

/// Returns the reason for the verdict, such as `2 of 6 inconclusive, 1 not exercised`.
fn summarize(run: &Run) -> String {
    use AssertionStatus::{DoesNotApply, Held, NotExercised, Pending, Violated};
    let total = run.assertions.len();
    let count = |status, is_expected| {
        let results = run.assertions.iter();
        results.filter(|it| it.status == status && it.is_as_expected() == is_expected).count()
    };
    let phrases = |is_expected, labels: &[(AssertionStatus, &'static str)]| {
        let counts = labels.iter().map(|(status, label)| (count(*status, is_expected), *label));
        Vec::from_iter(counts.filter(|(count, _)| *count > 0))
    };
    let unmet = match run.verdict {
        Verdict::Pass if total == 0 => return "no assertions: nothing was checked".to_owned(),
        Verdict::Pass => {
            let labels = [(DoesNotApply, "not applicable"), (Violated, "violated as expected")];
            let parts = phrases(true, &labels).into_iter();
            let parts = parts.map(|(count, label)| format!(", {count} {label}"));
            return format!("{total} of {total}{}", String::from_iter(parts));
        }
        Verdict::Fail => phrases(false, &[(Violated, "violated"), (Held, "not violated")]),
        Verdict::Inconclusive if run.hosting_error().is_some() => return "no verdict".to_owned(),
        Verdict::Inconclusive => phrases(
            false,
            &[
                (Pending, "inconclusive"),
                (NotExercised, "not exercised"),
                (DoesNotApply, "not applicable"),
            ],
        ),
        Verdict::Nondeterministic | Verdict::Panicked => return String::new(),
    };
    let Some(((first, label), others)) = unmet.split_first() else {
        return run.objection.map(|it| it.to_string()).unwrap_or_default();
    };
    let others = others.iter().map(|(count, label)| format!(", {count} {label}"));
    format!("{first} of {total} {label}{}", String::from_iter(others))
}

/// Returns the usual causes of nondeterminism in the language of the nodes.
#[must_use]
pub const fn nondeterminism_causes(scenario: &Scenario) -> &'static str {
    match scenario.protocol.nodes {
        NodeKind::Native | NodeKind::Hosted => {
            "likely causes: `rand::rng()` or `thread_rng()` (use `fx.pick`), iterating over a \
             `HashMap` or `HashSet` (use `BTreeMap`), the system clock (use `fx.now`), static \
             state, or threads; in a hosted library, `Hosting::interposed` makes the first three \
             deterministic (see docs/existing-code.md)"
        }
        NodeKind::Interpreted => {
            "likely causes: a `summary` that changes the node (even by reading a `defaultdict`), \
             `id()`, the order of a set of objects without `__hash__`, a global iterator, a file, \
             or state in an installed package"
        }
        NodeKind::Program | NodeKind::RealTime => {
            "likely causes: the program reads files, sockets, thread IDs or CPU time, or uses the \
             instruction `rdrand`, as `std::random_device` does in C++ (see docs/limits.md)"
        }
        NodeKind::BlackBox => {
            "likely causes: the instructions `rdrand` and `rdseed`, which `std::random_device` uses \
             in C++ unless it is given \"/dev/urandom\"; a file of the host that has changed; or \
             the CPU time of a child process (see docs/limits.md)"
        }
    }
}

const fn stop_reason_keyword(reason: StopReason) -> &'static str {
    match reason {
        StopReason::Quiescent => "quiescent",
        StopReason::Time => "time",
        StopReason::Events => "events",
        StopReason::Memory => "memory",
        StopReason::Violation => "violation",
        StopReason::Interrupted => "interrupt",
        StopReason::Panicked => "panic",
    }
}

/// Converts a parameter to JSON, as a number if it is numeric.
#[must_use]
pub fn parameter_to_json(text: &str) -> Value {
    // A text such as `1.10` is not the displayed form of a number.
    let is_number = matches!(format::Value::parse(text), format::Value::Number(_));
    serde_json::from_str::<serde_json::Number>(text).ok().filter(|_| is_number).map_or_else(
        || match text {
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            text => Value::String(text.trim_matches('"').to_owned()),
        },
        Value::Number,
    )
}
