//! The results of assertions and runs.

use std::collections::BTreeMap;

use std::fmt;

use engine::sim::StopReason;
use format::{Assertion, AssertionClass, Scenario, SourceSpan, StopWhen};
use kernel::property::{Caveat, Moment, ObligationReport, Violation};
use kernel::summary::pluralize;
use kernel::time::{SimDuration, SimTime};
use serde::{Deserialize, Serialize};

/// The overall result of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Every assertion held, or does not apply.
    Pass,
    /// The run ended too early to decide an assertion, or did not exercise it.
    Inconclusive,
    /// An assertion was violated, or an expected violation did not occur.
    Fail,
    /// Two runs with the same scenario and seed diverged.
    Nondeterministic,
    /// The protocol panicked.
    Panicked,
}

impl Verdict {
    /// Returns the name of the verdict in JSON output.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Inconclusive => "inconclusive",
            Verdict::Fail => "fail",
            Verdict::Nondeterministic => "nondeterministic",
            Verdict::Panicked => "panicked",
        }
    }
}

/// The reason why a run is inconclusive although each assertion has the expected result.
#[derive(Clone, Copy, Debug, derive_more::Display, PartialEq, Eq)]
pub enum Objection {
    /// A strict run has a fault that never fired.
    #[display("a fault never fired (--strict)")]
    UnfiredFault,
    /// A strict run has a property that does not apply.
    #[display("a property does not apply (--strict)")]
    InapplicableProperty,
    /// No assertion checks a property in `expect_violation`.
    #[display("an expected violation was not checked")]
    UncheckedViolation,
    /// A program has declared an assertion, but has not satisfied it.
    #[display("a declared assertion was never satisfied")]
    UnsatisfiedPart,
    /// A limit ended a run without a stated `stop.at` before its last request or fault.
    #[display("a limit ended the run before its last request or fault")]
    UnreachedInput,
    /// A run in real time can check none of the assertions.
    #[display("every assertion was skipped")]
    AllSkipped,
    /// The user stopped the run.
    #[display("the run was interrupted")]
    Interrupted,
}

/// The status of an assertion.
#[derive(Clone, Copy, Debug, derive_more::Display, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AssertionStatus {
    /// The assertion held.
    #[display("holds")]
    Held,
    /// The assertion was violated.
    #[display("is violated")]
    Violated,
    /// The run ended before the assertion could be decided.
    #[display("is undecided")]
    Pending,
    /// The run contained nothing that the assertion checks, or never reached the goal of a
    /// `sometimes` assertion.
    #[display("is not exercised")]
    NotExercised,
    /// Faults waived all obligations of the property, and a correct node obtained a result.
    #[display("does not apply")]
    DoesNotApply,
}

impl AssertionStatus {
    /// Returns the name of the status in JSON output.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            AssertionStatus::Held => "held",
            AssertionStatus::Violated => "violated",
            AssertionStatus::Pending => "pending",
            AssertionStatus::NotExercised => "not_exercised",
            AssertionStatus::DoesNotApply => "does_not_apply",
        }
    }
}

/// A reason why the true result of an assertion may differ from the observed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The run ended while the system was still active.
    Truncated,
    /// The time window ends after `stop.at`.
    WindowAfterStop,
    /// This number of operations had not finished.
    Unfinished(u64),
    /// A percentile is too close to its bound for the resolution of the histogram.
    Rounding,
    /// The clocks of the nodes may differ by this much, or by any amount.
    Clocks(Option<SimDuration>),
    /// A channel may have had an outage that excuses the violation.
    PossibleOutage,
    /// The suspensions of processes are too short to excuse the delay, but they may have caused it.
    Suspension,
    /// A node waited for the reader of its standard output, which may have caused the violation.
    BlockedOutput,
    /// A process was stopped while the others were still running.
    Interrupted,
    /// The activity may have been only retransmissions that a process cannot recognize as futile.
    FutileRetransmissions,
    /// The simulation has suspended some retransmissions, which the metric would count.
    OmittedRetransmissions,
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Doubt::Truncated => f.write_str("the run ended too early"),
            Doubt::Unfinished(count) => {
                write!(f, "{} did not finish", pluralize(*count, "operation"))
            }
            Doubt::Rounding => f.write_str("the bound is within the 0.1% error of a percentile"),
            Doubt::WindowAfterStop => f.write_str("the window ends after `stop.at`"),
            Doubt::Clocks(Some(it)) => {
                write!(f, "the nodes' clocks may differ by {}", it.rounded())
            }
            Doubt::Clocks(None) => f.write_str("the nodes' clocks are not synchronized"),
            Doubt::PossibleOutage => {
                f.write_str("a possible outage of the network would excuse it")
            }
            Doubt::Suspension => {
                f.write_str("it was late, and a suspension may explain only part of the delay")
            }
            Doubt::BlockedOutput => f.write_str("the blocked output of a node may have caused it"),
            Doubt::Interrupted => {
                f.write_str("a node may have been stopped before the system was idle")
            }
            Doubt::OmittedRetransmissions => {
                f.write_str("the run omits retransmissions to unreachable nodes")
            }
            Doubt::FutileRetransmissions => {
                f.write_str("a process cannot know whether its retransmissions are futile")
            }
        }
    }
}

/// The result of evaluating one assertion.
#[derive(Clone, Debug)]
pub struct AssertionResult {
    /// The source text of the assertion.
    pub text: String,
    /// The class of the assertion.
    pub class: AssertionClass,
    /// The name of the property, mark or metric that the assertion refers to.
    pub subject: String,
    /// The label of the property in the literature. May be empty.
    pub label: &'static str,
    /// A one-sentence definition of the property. Empty for marks and metrics.
    pub definition: &'static str,
    /// The status at the end of the run.
    pub status: AssertionStatus,
    /// Whether the scenario lists the property in `expect_violation`.
    pub expects_violation: bool,
    /// Whether the run can pass even if this assertion is not exercised. This applies to
    /// `sometimes` assertions in a run that expects a violation.
    pub waived: bool,
    /// A short description of the result, for the report.
    pub detail: String,
    /// The violation, if the assertion checks a property that was violated.
    pub violation: Option<Violation>,
    /// The outcomes of the obligations, if the assertion has any.
    pub obligations: Option<ObligationReport>,
    /// The named parts of the property, each with whether the run has satisfied it.
    pub parts: BTreeMap<String, bool>,
    /// The gaps in the evidence, if the property held.
    pub caveats: Vec<Caveat>,
    /// The event at which the checker reported the violation. `None` if the violation was only
    /// detected at the end of the run.
    pub detected_at: Option<Moment>,
    /// The start and end of the slowest sample, if a duration exceeded its bound. For
    /// `virtual_time`, this is the whole run.
    pub slowest: Option<(SimTime, Moment)>,
    /// Whether the violation was only established after the stop time.
    pub outlasts_run: bool,
    /// Set if a gauge exceeded its bound. Holds the time at which the gauge last rose above zero,
    /// and the moment of its peak.
    pub peak: Option<(SimTime, Moment)>,
    /// The time from which the bound of a `recovery` assertion must hold.
    pub recovery_deadline: Option<SimTime>,
    /// The reason why the assertion is undecided, unless a checker gave it.
    #[doc(hidden)]
    pub doubt: Option<Doubt>,
    /// The parts of a metric that violates its bound, and the samples that no event shows.
    pub breakdown: Vec<String>,
    /// The location of the assertion in the scenario file.
    #[doc(hidden)]
    pub span: SourceSpan,
}

impl AssertionResult {
    /// Returns the event that made the violation irreversible. Returns `None` if there is no
    /// violation, or if the violation is a missed deadline.
    ///
    /// A safety checker may detect the violation after this event. The linearizability checker, for
    /// example, detects it only at the end of the run.
    #[must_use]
    pub fn violating_event(&self) -> Option<Moment> {
        let safety_violation =
            if self.class == AssertionClass::Always { self.violation.as_ref() } else { None };
        self.detected_at.or(safety_violation.map(|violation| violation.since))
    }

    /// Returns the first event that the violation needs a run to include: the
    /// [violating event](AssertionResult::violating_event), or the trigger of a missed deadline.
    #[must_use]
    #[doc(hidden)]
    pub fn decisive_event(&self) -> Option<Moment> {
        self.violating_event().or(self.violation.as_ref().map(|violation| violation.since))
    }

    /// Returns whether the assertion was violated, even if the violation was expected.
    #[must_use]
    pub fn is_violation(&self) -> bool {
        self.status == AssertionStatus::Violated
    }

    /// Returns whether the result is the one that the scenario expects.
    #[must_use]
    pub fn is_as_expected(&self) -> bool {
        match self.status {
            AssertionStatus::Held | AssertionStatus::DoesNotApply => !self.expects_violation,
            AssertionStatus::Violated => self.expects_violation,
            AssertionStatus::Pending => false,
            AssertionStatus::NotExercised => self.waived,
        }
    }
}

/// Returns the result of an assertion that was not exercised.
pub(super) fn empty_result(assertion: &Assertion, subject: &str) -> AssertionResult {
    AssertionResult {
        text: assertion.text.clone(),
        class: assertion.kind.class(),
        subject: subject.to_owned(),
        label: "",
        definition: "",
        status: AssertionStatus::NotExercised,
        expects_violation: false,
        waived: false,
        detail: String::new(),
        violation: None,
        obligations: None,
        parts: BTreeMap::new(),
        caveats: Vec::new(),
        detected_at: None,
        slowest: None,
        outlasts_run: false,
        peak: None,
        recovery_deadline: None,
        doubt: None,
        breakdown: Vec::new(),
        span: assertion.span,
    }
}

/// The reason why a run ended while its results could still change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Truncation {
    /// The run reached the scenario's stop time before it became idle, so counts could still grow.
    /// Anything that had not happened by then is treated as never happening.
    StopTime,
    /// A limit or an interrupt ended the run at an arbitrary point. Only results that can no longer
    /// change are decided.
    ResourceLimit,
}

impl Truncation {
    pub(super) fn detect(scenario: &Scenario, stop_reason: StopReason) -> Option<Truncation> {
        match stop_reason {
            StopReason::Events
            | StopReason::Memory
            | StopReason::Violation
            | StopReason::Interrupted => Some(Truncation::ResourceLimit),
            StopReason::Time if scenario.has_final_phase() => None,
            StopReason::Time if scenario.stop.when == StopWhen::Quiescent => {
                Some(Truncation::StopTime)
            }
            StopReason::Time | StopReason::Quiescent | StopReason::Panicked => None,
        }
    }
}
