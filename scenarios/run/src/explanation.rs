//! The explanation of a failure, as a report stores it.

use std::fmt;

use derive_more::Display;
use kernel::time::{SimTime, format_instant};
use serde::{Deserialize, Serialize};

/// The evidence for the first violation of a run, or for its panic. It describes that run, and
/// never a rerun.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Explanation {
    /// The position of the violated assertion in the results, or `None` for a panic.
    pub assertion: Option<usize>,
    /// The selected steps.
    pub short: Excerpt,
    /// All steps that fit, which include those of the short form.
    pub long: Excerpt,
    /// The number of steps up to the failure, without faults.
    pub total_steps: usize,
    /// The port's account of a violated bound, which replaces the steps. Indentation shows nesting.
    pub critical_path: Vec<String>,
    /// The event that [`Explanation::critical_path`] is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub critical_event: Option<CitedEvent>,
    /// Whether the long form has every step, and is the default.
    pub is_small: bool,
    /// The event in which the message arrives whose delay explains the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_event: Option<u64>,
    /// The differences between the initial and the final states of the nodes that a missing result
    /// depends on, by the step that last changed them, and the timers of those nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stuck_state: Vec<NodeLine>,
    /// The time of that state, in nanoseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_at_ns: Option<u64>,
    /// The lines in the logs of programs that a rerun without the causes lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub new_log_lines: Vec<NodeLine>,
    /// The causes, and other facts that no single step shows.
    #[serde(serialize_with = "serialize_with_text")]
    pub notes: Vec<ExplanationNote>,
}

impl Explanation {
    /// Returns the steps that a report shows by default.
    #[must_use]
    pub const fn default_excerpt(&self) -> &Excerpt {
        if self.is_small { &self.long } else { &self.short }
    }

    /// Returns the heading of [`Explanation::stuck_state`].
    #[must_use]
    pub fn stuck_state_title(&self) -> String {
        let Some(at_ns) = self.stuck_at_ns else { return "stuck state".to_owned() };
        let is_deadline = |it: &Row| it.kind == RowKind::Deadline && it.at_ns == at_ns;
        let moment = if self.short.rows.iter().any(is_deadline) { "deadline" } else { "end" };
        format!("stuck state at the {moment} ({})", millis(SimTime::from_nanos(at_ns)))
    }
}

/// An event of the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CitedEvent {
    /// The number of the event.
    pub event: u64,
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
}

/// A line of text about a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLine {
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
    /// The name of the node.
    pub node: String,
    /// The line.
    pub text: String,
}

/// Some steps of a run, in order of time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Excerpt {
    /// The rows. There are none if the failure has no particular event.
    pub rows: Vec<Row>,
    /// The number of rows that are steps, but not faults.
    pub shown_steps: usize,
    /// The steps that have no row because they are about other keys than those of the violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub omitted: Option<OtherKeys>,
}

/// The steps about other keys than those of a violation.
#[derive(Clone, Debug, Display, PartialEq, Serialize, Deserialize)]
#[display("{steps} about keys other than {}", keys.join(", "))]
pub struct OtherKeys {
    /// Their number.
    pub steps: usize,
    /// The keys of the violation.
    pub keys: Vec<String>,
}

/// One step of the protocol, or a point in time that matters to the failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The meaning of the row.
    pub kind: RowKind,
    /// The virtual time in nanoseconds.
    pub at_ns: u64,
    /// The number of the step's first event in the trace.
    pub event: Option<u64>,
    /// The name of the node that took the step.
    pub node: Option<String>,
    /// The input of the step, such as `gets Data{"x"} from n2`, or the meaning of the time.
    pub text: String,
    /// The effects of the step in order, such as `outputs "x" from n4`.
    pub effects: Vec<String>,
    /// The first events of each of those effects. A message that waits in its link has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effect_events: Vec<Vec<u64>>,
    /// The first events in which the network drops a message of the step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drop_events: Vec<u64>,
    /// The fates of the step's messages, its changes of state, and the similar steps that are
    /// omitted.
    pub notes: Vec<String>,
    /// The role of the step in the failure, such as `the wait starts here`.
    pub label: Option<String>,
}

/// The meaning of a [`Row`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RowKind {
    /// An input of a node, with its effects.
    #[default]
    Step,
    /// The start or the end of a fault.
    Fault,
    /// The deadline that was missed.
    Deadline,
    /// The end of the run.
    End,
    /// An example of a step that occurred this many times, and was still repeating at the end.
    Repeating(usize),
}

/// A fault that a note cites.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CitedFault {
    /// The path in the scenario, such as `faults[0]` or `network.loss`.
    pub id: String,
    /// The line in the scenario file. Only a report has it.
    pub line: Option<usize>,
    /// The crashes of an interleaving without which its steps do not fail, such as `n0 crashes`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub crashes: Vec<String>,
}

impl fmt::Display for CitedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.line.map(|line| format!("line {line}"));
        let crashes =
            (!self.crashes.is_empty()).then(|| format!("in which {}", self.crashes.join(" and ")));
        match Vec::from_iter(line.into_iter().chain(crashes)).join(", ").as_str() {
            "" => f.write_str(&self.id),
            details => write!(f, "{} ({details})", self.id),
        }
    }
}

/// A fact about a failure that no single step shows.
#[derive(Clone, Debug, Display, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each note documents its fields")]
pub enum ExplanationNote {
    /// Without any one of these faults, the assertion is not violated.
    #[display("this run's failure needs {}", list(faults))]
    NecessaryFaults { faults: Vec<CitedFault> },
    /// Without one of these faults, the assertion is violated in another way.
    #[display(
        "these steps involve {}, but the assertion also fails without {}",
        list(faults),
        if faults.len() == 1 { "it" } else { "any one of them" }
    )]
    IncidentalFaults { faults: Vec<CitedFault> },
    /// The failure occurs with only these faults, but also without one of them.
    #[display(
        "the failure occurs with only {}; otherwise, other faults would cause it",
        list(faults)
    )]
    SufficientFaults { faults: Vec<CitedFault> },
    /// The budget of reruns ended before the list was minimal.
    #[display("the failure occurs with {}, and may not need all of them", list(faults))]
    CandidateFaults { faults: Vec<CitedFault> },
    /// `kept` lists the disturbances that no rerun removes.
    #[display("the run also fails without any fault or loss{}", apart_from(kept))]
    NoFaultNeeded { kept: Vec<String> },
    #[display("this run cannot be repeated, so it is unknown which faults the failure needs")]
    NotRepeatable,
    /// `model` is the name of the scenario's fault model.
    #[display(
        "the failure needs a permanent crash; if the protocol need not tolerate one, state \
         `fault_model: {model}(faulty: 0)`"
    )]
    PermanentCrash { model: String },
    #[display("no message was ever sent to {nodes}")]
    NeverSentTo { nodes: String },
    /// `task` describes a task that each of the `nodes` has at the deadline.
    #[display("a task of {nodes} waits at {task}")]
    WaitingTask { nodes: String, task: String },
    #[display("{count} more tasks wait")]
    MoreWaitingTasks { count: usize },
    #[display("{node} marked {mark} at {}: {description}", instant(*at_ns))]
    WarningMark { mark: String, node: String, at_ns: u64, description: String },
    #[display("the gauge had been above 0 since {} when it reached this peak", instant(*since_ns))]
    GaugePeak { since_ns: u64 },
    #[display(
        "the steps are omitted, because only {recorded} of {events} events fit in memory \
         (`check --shrink` minimizes the run)"
    )]
    StepsOmitted { recorded: u64, events: u64 },
    #[display("doubling {capacity} meets the bound ({detail})")]
    DoublingHelps { capacity: String, detail: String },
    /// `tried` of the protocol's `total` capacities were doubled, one at a time.
    #[display(
        "doubling a single capacity does not meet the bound ({tried} of {total} tried, but not \
         more replicas)"
    )]
    DoublingDoesNotHelp { tried: usize, total: usize },
    #[display("the steps omit the nodes' logs")]
    LogsOmitted,
}

impl ExplanationNote {
    /// Returns the faults that the note cites.
    pub(crate) fn faults_mut(&mut self) -> &mut [CitedFault] {
        match self {
            ExplanationNote::NecessaryFaults { faults }
            | ExplanationNote::IncidentalFaults { faults }
            | ExplanationNote::SufficientFaults { faults }
            | ExplanationNote::CandidateFaults { faults } => faults,
            _ => &mut [],
        }
    }
}

fn list(faults: &[CitedFault]) -> String {
    Vec::from_iter(faults.iter().map(CitedFault::to_string)).join(", ")
}

fn apart_from(kept: &[String]) -> String {
    if kept.is_empty() { String::new() } else { format!(", apart from {}", kept.join(", ")) }
}

/// Formats a time in milliseconds, without the unit.
pub(crate) fn millis(at: SimTime) -> String {
    let tenths = at.as_nanos().saturating_add(50_000) / 100_000;
    format!("{}.{}", tenths / 10, tenths % 10)
}

pub(crate) fn instant(nanos: u64) -> String {
    format_instant(SimTime::from_nanos(nanos))
}

/// Adds its wording to each note, so that readers in other languages need not repeat it.
fn serialize_with_text<S: serde::Serializer>(
    notes: &[ExplanationNote],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct WithText<'a> {
        #[serde(flatten)]
        note: &'a ExplanationNote,
        text: String,
    }
    serializer.collect_seq(notes.iter().map(|note| WithText { note, text: note.to_string() }))
}
