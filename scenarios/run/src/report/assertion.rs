//! The report of one assertion.

use std::collections::BTreeMap;

use engine::trace::FaultNumber;
use format::{AssertionClass, Sources};
use kernel::property::{Delayer, ObligationReport, Violation, Wait};
use serde::{Deserialize, Serialize};

use crate::{AssertionResult, AssertionStatus, Run};

/// The result of an assertion.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AssertionReport {
    /// The text of the assertion.
    pub expect: String,
    /// The same with the deadline of the user's file first, if a search checked a longer one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stated: Option<String>,
    /// The class of the assertion.
    pub kind: AssertionClass,
    /// The property, mark or metric that the assertion refers to.
    pub name: String,
    /// The label of the property in the literature. May be empty.
    pub number: String,
    /// A one-sentence definition of the property. Empty for marks and metrics.
    pub definition: String,
    /// The line in the scenario file, unless the assertion is from the command line.
    pub line: Option<usize>,
    /// The status at the end of the run.
    pub verdict: AssertionStatus,
    /// Whether the scenario lists the property in `expect_violation`.
    pub expects_violation: bool,
    /// Whether the status is the one that the scenario expects.
    pub as_expected: bool,
    /// The evidence for the status, with any waivers.
    pub detail: String,
    /// The parts of a metric that violates its bound.
    pub breakdown: Vec<String>,
    /// The outcomes of the obligations, if the assertion has any.
    pub obligations: Option<ObligationCounts>,
    /// The violation. For a metric, it is the slowest sample or the peak, if there is one.
    pub violation: Option<ViolationReport>,
}

/// The outcomes of the obligations of an assertion.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ObligationCounts {
    /// The number of obligations, which is the sum of the next four counts.
    pub opened: u64,
    /// The number that were met in time.
    pub met: u64,
    /// The number that missed their deadline.
    pub violated: u64,
    /// The number that were waived.
    pub waived: u64,
    /// The number that the run did not decide.
    pub open: u64,
    /// The waived obligations by reason.
    pub waivers: BTreeMap<String, u64>,
    /// The longest wait that needed an extended deadline, in nanoseconds.
    pub longest_extended_ns: Option<u64>,
    /// The oldest triggers that still had open obligations at the end, overdue or not.
    pub open_triggers: Vec<OpenTriggerReport>,
    /// The number of further such triggers, beyond [`ObligationReport::LISTED_MAX`].
    pub unlisted_triggers: u64,
}

/// A trigger that had open obligations at the end of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenTriggerReport {
    /// The event of the trigger, or 0 for the start of the run.
    pub since_event: u64,
    /// Its time in nanoseconds.
    pub since_ns: u64,
    /// The missing results.
    pub description: String,
}

/// A violation. Events are numbered as in the trace, and times are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ViolationReport {
    /// The claim.
    pub message: String,
    /// The way in which the property was violated. May be empty.
    pub kind: String,
    /// The nodes that violated the property or were affected.
    pub nodes: Vec<u32>,
    /// The affected messages, operations or values, as the trace shows them.
    pub subjects: Vec<String>,
    /// The event that violated the property, or that opened the unmet obligation. It is 0 for the
    /// start of the run.
    pub since_event: u64,
    /// The time of that event.
    pub since_ns: u64,
    /// The event at which a safety violation was detected.
    pub violating_event: Option<u64>,
    /// An earlier event that conflicts with the violation.
    pub conflicts_with_event: Option<u64>,
    /// The wait, if an obligation was not met in time.
    pub wait: Option<WaitReport>,
}

/// The wait for a result that did not come in time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WaitReport {
    /// The trigger, or 0 for the start of the run.
    pub start_event: u64,
    /// The time of the trigger.
    pub start_ns: u64,
    /// The deadline, if there is one.
    pub deadline_ns: Option<u64>,
    /// The time from which the limit counts.
    pub calm_since_ns: Option<u64>,
    /// The fault that moved the deadline, such as `faults[0]`.
    pub moved_by: Option<String>,
    /// The event of the late result, if there was one.
    pub met_event: Option<u64>,
    /// The time of the late result.
    pub met_ns: Option<u64>,
}

impl AssertionReport {
    pub(super) fn new(
        sources: &Sources,
        run: &Run,
        result: &AssertionResult,
        stated: Option<String>,
    ) -> AssertionReport {
        let extreme = result.slowest.or(result.peak);
        let extreme = extreme.map(|(_, end)| Violation::new(end, &[], result.detail.clone()));
        let violation = result.violation.as_ref().or(extreme.as_ref());
        AssertionReport {
            expect: result.text.clone(),
            stated,
            kind: result.class,
            name: result.subject.clone(),
            number: result.label.to_owned(),
            definition: result.definition.to_owned(),
            line: sources.line(result.span),
            verdict: result.status,
            expects_violation: result.expects_violation,
            as_expected: result.is_as_expected(),
            detail: result.detail.clone(),
            breakdown: result.breakdown.clone(),
            obligations: result.obligations.as_ref().map(ObligationCounts::new),
            violation: violation.map(|violation| ViolationReport {
                message: violation.message.clone(),
                kind: violation.kind.0.to_owned(),
                nodes: violation.nodes.iter().map(|node| node.0).collect(),
                subjects: violation.subjects.clone(),
                since_event: violation.since.event,
                since_ns: violation.since.at.as_nanos(),
                violating_event: result.violating_event().map(|it| it.event),
                conflicts_with_event: violation.conflicts_with.map(|it| it.event),
                wait: violation.wait.as_ref().map(|wait| WaitReport::new(run, wait)),
            }),
        }
    }

    /// Returns whether the assertion was violated, even if that was expected.
    #[must_use]
    pub fn is_violated(&self) -> bool {
        self.verdict == AssertionStatus::Violated
    }

    /// Returns the sentences that state a violation: the message of a checker, and the comparison
    /// of a metric with its bound.
    #[must_use]
    pub fn claims(&self) -> Vec<&str> {
        let message = self.violation.as_ref().map(|it| it.message.as_str());
        // The detail of a property only repeats the times that its violation has.
        let is_bound = self.kind == AssertionClass::Metric && self.obligations.is_none();
        let detail = (is_bound || message.is_none()).then_some(self.detail.as_str());
        let mut claims = Vec::from_iter(detail.into_iter().chain(message));
        claims.dedup();
        claims
    }

    /// Describes an unexpected result in one line.
    pub(super) fn describe_problem(&self) -> String {
        let expect = &self.expect;
        if self.is_violated() {
            format!("{expect}: {}", self.claims().join("; "))
        } else if self.expects_violation {
            format!("{expect}: {}, but a violation was expected", self.detail)
        } else {
            format!("{expect}: {}", self.detail)
        }
    }
}

impl ObligationCounts {
    fn new(report: &ObligationReport) -> ObligationCounts {
        let waivers = report.waivers.iter();
        let open_triggers = report.open_triggers.iter().map(|it| OpenTriggerReport {
            since_event: it.since.event,
            since_ns: it.since.at.as_nanos(),
            description: it.description.clone(),
        });
        ObligationCounts {
            open_triggers: open_triggers.collect(),
            unlisted_triggers: report.unlisted_triggers,
            opened: report.opened,
            met: report.met,
            violated: report.violated,
            waived: report.waived,
            open: report.open,
            waivers: waivers.map(|(reason, count)| (reason.to_string(), *count)).collect(),
            longest_extended_ns: report.extension.as_ref().map(|it| it.longest.as_nanos()),
        }
    }
}

impl WaitReport {
    fn new(run: &Run, wait: &Wait) -> WaitReport {
        let moved_by = match wait.deadline.and_then(|it| it.delayer) {
            Some(Delayer::Fault(number)) => {
                run.faults.iter().find(|it| it.number == FaultNumber(number))
            }
            _ => None,
        };
        WaitReport {
            start_event: wait.start.event,
            start_ns: wait.start.at.as_nanos(),
            deadline_ns: wait.deadline.map(|it| it.at.as_nanos()),
            calm_since_ns: wait.deadline.map(|it| it.calm_since.as_nanos()),
            moved_by: moved_by.map(|it| it.id.clone()),
            met_event: wait.met.map(|it| it.event).filter(|it| *it > 0),
            met_ns: wait.met.map(|it| it.at.as_nanos()),
        }
    }
}
