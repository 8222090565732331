//! Evaluates the assertions of a scenario and derives the verdict of the run.

use engine::sim::{FaultRepair, SimOutcome, StopReason};
use engine::trace::FaultNumber;
use format::{
    Assertion, AssertionClass, AssertionKind, BehaviorSpec, FaultKind, FaultSpec, Scenario, Timing,
    confidentiality,
};
use kernel::property::{self, ObligationReport};
use kernel::time::{SimDuration, format_instant};
use registry::metrics::MetricValue;

use super::bound::{Bound, format_duration};
use super::latency::nanos;
use super::obligations;
use super::result::{AssertionResult, AssertionStatus, Doubt, Truncation, Verdict, empty_result};
use crate::execute::{TimeSeries, recovery_window};
use crate::metrics::Metrics;
use crate::plan::FaultWording;
use crate::plan::property_assertions;

/// Evaluates the assertions in order. Skips assertions whose `where` condition is false.
pub(super) fn evaluate(
    scenario: &Scenario,
    outcome: &SimOutcome,
    time_series: &TimeSeries,
) -> Vec<AssertionResult> {
    let property_indices: Vec<usize> =
        property_assertions(scenario).map(|(index, ..)| index).collect();
    let checked =
        scenario.expect.iter().enumerate().filter(|(_, assertion)| assertion.is_enabled());
    checked
        .map(|(index, assertion)| {
            let verdict = property_indices
                .iter()
                .position(|property_indices| *property_indices == index)
                .and_then(|at| outcome.verdicts.get(at));
            match &assertion.kind {
                AssertionKind::Always { property }
                | AssertionKind::Sometimes { goal: property }
                    if confidentiality::is_named(scenario, property) =>
                {
                    check_confidentiality(scenario, assertion, outcome)
                }
                AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                    check_property(scenario, assertion, property, outcome, verdict)
                }
                AssertionKind::Outputs(_) => {
                    let mut result = check_property(
                        scenario,
                        assertion,
                        assertion.kind.subject(),
                        outcome,
                        verdict,
                    );
                    if let Some(violation) = result.violation.as_ref()
                        && result.detected_at.is_none()
                    {
                        result.detail = if violation.is_late() {
                            "violated: too late"
                        } else {
                            "violated: no such output"
                        }
                        .to_owned();
                    }
                    result
                }
                AssertionKind::Sometimes { goal } => {
                    check_sometimes(scenario, assertion, goal, outcome, verdict)
                }
                AssertionKind::Metric { expr, comparison, bound, .. } => {
                    let bound = Bound { assertion, expr, comparison: *comparison, limit: *bound };
                    bound.check(scenario, outcome, time_series)
                }
                AssertionKind::Recovery { expr, comparison, bound, within } => {
                    let bound = Bound { assertion, expr, comparison: *comparison, limit: *bound };
                    let (status, detail) =
                        check_recovery(scenario, outcome, time_series, &bound, *within);
                    AssertionResult {
                        status,
                        detail,
                        recovery_deadline: outcome.last_repair.map(|it| it.at.after(*within)),
                        ..empty_result(assertion, expr.metric.name)
                    }
                }
            }
        })
        .collect()
}

/// Evaluates the assertions of a run that ended with an error. Returns no results unless a
/// property was already violated, which nothing later could undo. The others are undecided.
pub(super) fn evaluate_before_error(
    scenario: &Scenario,
    outcome: &SimOutcome,
    time_series: &TimeSeries,
) -> Vec<AssertionResult> {
    let is_decided = |it: &AssertionResult| it.is_violation() && it.violation.is_some();
    let results = evaluate(scenario, outcome, time_series);
    if !results.iter().any(|it| is_decided(it) && !it.expects_violation) {
        return Vec::new();
    }
    let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
    let keep_if_decided = |(assertion, result): (_, AssertionResult)| {
        if is_decided(&result) {
            result
        } else {
            AssertionResult {
                status: AssertionStatus::Pending,
                detail: "undecided: the run ended with an error".to_owned(),
                ..empty_result(assertion, &result.subject)
            }
        }
    };
    enabled.zip(results).map(keep_if_decided).collect()
}

/// Checks that a metric returns to within its bound no later than `within` after the last fault
/// ends, and that it stays there.
///
/// The bound is evaluated in consecutive windows, as if an assertion had stated each of them.
fn check_recovery(
    scenario: &Scenario,
    outcome: &SimOutcome,
    time_series: &TimeSeries,
    bound: &Bound<'_>,
    within: SimDuration,
) -> (AssertionStatus, String) {
    use AssertionStatus::{Held, NotExercised, Pending, Violated};
    if outcome.stop_reason.is_cut_short() {
        return (Pending, format!("not checked, because {}", Doubt::Truncated));
    }
    let Some(repair) = outcome.last_repair.filter(|repair| repair.at <= outcome.end_time) else {
        return (NotExercised, "no fault ended during this run".to_owned());
    };
    let repair_phrase = describe_last_repair(scenario, repair);
    // The time from the repair to the end of each window that has a result, and that result.
    let mut results = Vec::new();
    let mut has_resumed = false;
    for (end, metrics) in time_series.recovery_windows(repair.at, recovery_window(within)) {
        let mut result = bound.check_in(&metrics);
        has_resumed |= result.status != NotExercised;
        // An outage can leave nothing to measure, because operations fail or never start.
        if result.status == NotExercised {
            let has_failures = metrics.omitted_operations(bound.expr.metric.name) > 0;
            let is_blocked = outcome
                .blocked_client
                .is_some_and(|it| (it.since..=it.since.after(it.duration)).contains(&end));
            if is_blocked || !has_resumed && (has_failures || is_stalled(scenario, &metrics)) {
                result.status = Violated;
            } else if has_failures {
                result.status = Pending;
            }
        }
        if result.status != NotExercised {
            results.push((end.since(repair.at), result));
        }
    }
    let Some((_, last)) = results.last() else {
        return (NotExercised, format!("nothing to measure {repair_phrase}"));
    };
    let latest = |status| results.iter().rfind(|(_, result)| result.status == status);
    let phrase = |elapsed| format!("{} {repair_phrase}", format_duration(nanos(elapsed), within));
    match (latest(Violated), latest(Pending)) {
        (Some(&(elapsed, _)), _) if last.status == Violated => {
            // The metric may still recover before the deadline.
            let status = if elapsed <= within { Pending } else { Violated };
            (status, format!("still not recovered {}", phrase(elapsed)))
        }
        (Some(&(elapsed, _)), _) if elapsed > within => {
            let state = if last.status == Held { "recovered" } else { "still not recovered" };
            (Violated, format!("{state} {}", phrase(elapsed)))
        }
        (_, Some((elapsed, result))) if *elapsed > within || last.status == Pending => {
            (Pending, format!("{}: {}", phrase(*elapsed), result.detail))
        }
        _ => match results.iter().rfind(|(_, result)| result.status != Held) {
            Some(&(elapsed, _)) => (Held, format!("recovered {}", phrase(elapsed))),
            None => (Held, format!("recovered immediately {repair_phrase}")),
        },
    }
}

/// Returns whether operations were pending in a window without a sample, and none of them ended.
fn is_stalled(scenario: &Scenario, metrics: &Metrics) -> bool {
    let count = |name| metrics.get(name).map(MetricValue::to_f64);
    let mut declared = scenario.protocol.entry.metrics.iter();
    match declared.find_map(|it| count(it.completions?).zip(count(it.name))) {
        Some((completed, pending)) => pending > 0.0 && completed == 0.0,
        // This port does not count pending operations.
        None => count("requests") > Some(0.0),
    }
}

/// Returns a phrase that describes the end of the last fault, such as `after the partition healed`.
fn describe_last_repair(scenario: &Scenario, repair: FaultRepair) -> String {
    let number = repair.fault.map(FaultNumber::index);
    let Some(fault) = number.and_then(|index| scenario.faults.get(index)) else {
        return match repair.fault {
            None if matches!(scenario.timing, Timing::PartiallySynchronous { .. }) => {
                "after the global stabilization time".to_owned()
            }
            _ => "after the last fault ended".to_owned(),
        };
    };
    format!("after {}", FaultWording::of(&fault.kind).repair)
}

/// Combines the assertion results into the verdict of the run.
pub(crate) fn verdict(scenario: &Scenario, results: &[AssertionResult]) -> Verdict {
    let verdict_of = |result: &AssertionResult| match result.status {
        _ if result.is_as_expected() => Verdict::Pass,
        AssertionStatus::Held | AssertionStatus::Violated => Verdict::Fail,
        AssertionStatus::Pending
        | AssertionStatus::NotExercised
        | AssertionStatus::DoesNotApply => Verdict::Inconclusive,
    };
    // The run is inconclusive unless every property in `expect_violation` was checked by an
    // assertion.
    let checked = |name: &String| {
        results.iter().any(|result| result.expects_violation && result.subject == *name)
    };
    let baseline = if scenario.expect_violation.iter().all(checked) {
        Verdict::Pass
    } else {
        Verdict::Inconclusive
    };
    results.iter().map(verdict_of).fold(baseline, Verdict::max)
}

/// Returns whether a node forged the sender of a message on links that reject forgeries.
fn has_blocked_forgery(scenario: &Scenario, outcome: &SimOutcome) -> bool {
    let is_forge = |behavior: &BehaviorSpec| matches!(behavior, BehaviorSpec::Forge { .. });
    // Links that verify a MAC do not report to the engine. A fault that only forges has then forged
    // if it has fired.
    let only_forges = |fault: &FaultSpec| {
        matches!(
            &fault.kind,
            FaultKind::Byzantine { behavior, .. } if behavior.iter().all(is_forge)
        )
    };
    let mut faults = scenario.faults.iter().zip(&outcome.faults);
    let has_forged = faults.any(|(fault, count)| count.fired > 0 && only_forges(fault));
    outcome.counters.forgeries_rejected > 0 || has_forged && scenario.links.is_authenticated()
}

fn check_property(
    scenario: &Scenario,
    assertion: &Assertion,
    name: &str,
    outcome: &SimOutcome,
    verdict: Option<&engine::sim::PropertyVerdict>,
) -> AssertionResult {
    let mut result = empty_result(assertion, name);
    if let Some(info) = scenario.protocol.entry.property(name) {
        result.label = info.number;
        result.definition = info.description;
    }
    result.expects_violation = scenario.expect_violation.iter().any(|expected| expected == name);
    let Some(verdict) = verdict else {
        return result;
    };
    result.obligations.clone_from(&verdict.obligations);
    result.parts.clone_from(&verdict.parts);
    let blocked_forgery;
    let check_result = match &verdict.result {
        property::CheckResult::NotExercised(_) | property::CheckResult::DoesNotApply(_)
            if scenario.protocol.entry.property(name).is_some_and(|it| it.detects_forgery)
                && has_blocked_forgery(scenario, outcome) =>
        {
            blocked_forgery =
                property::CheckResult::Held("no forged message was delivered".to_owned());
            &blocked_forgery
        }
        result => result,
    };
    let is_cut_short =
        Truncation::detect(scenario, outcome.stop_reason) == Some(Truncation::ResourceLimit);
    (result.status, result.detail) = match check_result {
        property::CheckResult::Held(detail) if is_cut_short => {
            (AssertionStatus::Pending, format!("{detail} so far"))
        }
        property::CheckResult::Held(_) | property::CheckResult::DoesNotApply(_)
            if exceeds_suspensions(&result) =>
        {
            result.doubt = Some(Doubt::Suspension);
            (AssertionStatus::Pending, format!("undecided, because {}", Doubt::Suspension))
        }
        property::CheckResult::Held(_) | property::CheckResult::DoesNotApply(_)
            if !is_cut_short && lacks_survivor(scenario, &result) =>
        {
            let detail =
                "not exercised: obligations were waived, and no node is correct at the end";
            (AssertionStatus::NotExercised, detail.to_owned())
        }
        property::CheckResult::Held(detail) => {
            let notes = verdict.obligations.as_ref().map(|report| {
                describe_recovery(scenario, outcome, report)
                    + &obligations::describe_waivers(report)
            });
            (AssertionStatus::Held, format!("{detail}{}", notes.unwrap_or_default()))
        }
        property::CheckResult::DoesNotApply(waiver) if is_cut_short => {
            (AssertionStatus::Pending, format!("does not apply so far: {waiver}"))
        }
        property::CheckResult::DoesNotApply(waiver) => {
            (AssertionStatus::DoesNotApply, format!("does not apply: {waiver}"))
        }
        property::CheckResult::NotExercised(reason) => {
            (AssertionStatus::NotExercised, format!("not exercised: {reason}"))
        }
        property::CheckResult::Measured(_) => {
            (AssertionStatus::NotExercised, "only measures and checks nothing".to_owned())
        }
        property::CheckResult::Pending(detail) => (AssertionStatus::Pending, detail.clone()),
        property::CheckResult::Violated(violation) => {
            let mut reported = violation.clone();
            if verdict.is_continued && violation.wait.as_ref().is_some_and(|it| it.met.is_none()) {
                // The result may come later, so the claim must not read as "never".
                reported.message += "; checked after `stop.at`, but only until the deadline";
            }
            result.violation = Some(reported);
            result.detected_at = verdict.violated_at;
            result.outlasts_run = verdict.is_continued
                || result.violating_event().is_some_and(|it| it.at > outcome.end_time);
            let timing = match (result.violating_event(), outcome.stop_reason) {
                (Some(moment), _) => {
                    format!("violated at {} (event {})", format_instant(moment.at), moment.event)
                }
                (None, StopReason::Quiescent) if !violation.is_late() && !verdict.is_continued => {
                    format!(
                        "violated: still pending when the system went idle at {} (triggered by event \
                     {})",
                        format_instant(outcome.end_time),
                        violation.since.event
                    )
                }
                (None, _) => format!(
                    "violated: not satisfied in time (triggered by event {} at {})",
                    violation.since.event,
                    format_instant(violation.since.at)
                ),
            };
            (AssertionStatus::Violated, timing)
        }
    };
    if result.status == AssertionStatus::Held {
        result.caveats.clone_from(&verdict.caveats);
    }
    if result.outlasts_run || verdict.is_continued && result.status != AssertionStatus::Pending {
        result.detail += "; decided after `stop.at`";
    }
    result
}

fn exceeds_suspensions(result: &AssertionResult) -> bool {
    let extension = result.obligations.as_ref().and_then(|it| it.extension.as_ref());
    extension.is_some_and(|it| it.exceeds_suspensions)
}

/// Returns whether a liveness assertion has a waived obligation, although no node is correct at the
/// end. The waiver may then hide an obligation that would never have been met.
fn lacks_survivor(scenario: &Scenario, result: &AssertionResult) -> bool {
    let nodes = scenario.faultable_nodes() as usize;
    result.class != AssertionClass::Always
        && result.obligations.as_ref().is_some_and(|it| it.waived > 0 && it.faulty_nodes >= nodes)
}

/// Returns a clause with the time that the obligations needed after the last fault, if they waited
/// for it.
fn describe_recovery(
    scenario: &Scenario,
    outcome: &SimOutcome,
    report: &ObligationReport,
) -> String {
    match (report.recovery, outcome.last_repair) {
        (Some((calm_since, elapsed)), Some(repair))
            if (repair.at..=outcome.end_time).contains(&calm_since) =>
        {
            let elapsed = calm_since.after(elapsed).since(repair.at).rounded();
            format!("; satisfied {elapsed} {}", describe_last_repair(scenario, repair))
        }
        _ => String::new(),
    }
}

/// Checks `always confidentiality` or `sometimes confidentiality`, which have no checker in the
/// engine.
fn check_confidentiality(
    scenario: &Scenario,
    assertion: &Assertion,
    outcome: &SimOutcome,
) -> AssertionResult {
    let info = confidentiality::INFO;
    let verdict = Some(&confidentiality::check(scenario, &outcome.faults));
    if matches!(assertion.kind, AssertionKind::Sometimes { .. }) {
        return check_sometimes(scenario, assertion, info.name, outcome, verdict);
    }
    AssertionResult {
        definition: info.description,
        ..check_property(scenario, assertion, info.name, outcome, verdict)
    }
}

fn check_sometimes(
    scenario: &Scenario,
    assertion: &Assertion,
    goal: &str,
    outcome: &SimOutcome,
    verdict: Option<&engine::sim::PropertyVerdict>,
) -> AssertionResult {
    let mut result = empty_result(assertion, goal);
    let expected = |other: &&Assertion| {
        other.is_enabled() && refers_to_any(&other.kind, &scenario.expect_violation)
    };
    result.waived = scenario.expect.iter().any(|other| expected(&other));
    (result.status, result.detail) =
        match (outcome.marks.get(goal), verdict.map(|verdict| &verdict.result)) {
            (Some(mark), _) => {
                let at = format_instant(mark.first.at);
                let node = mark.node.named();
                let event = mark.first.event;
                (AssertionStatus::Held, format!("first occurred at {at} on {node} (event {event})"))
            }
            (None, Some(property::CheckResult::Held(detail))) => {
                (AssertionStatus::Held, detail.clone())
            }
            (None, Some(property::CheckResult::Pending(detail))) => {
                (AssertionStatus::Pending, detail.clone())
            }
            (None, Some(property::CheckResult::Violated(violation))) => {
                (AssertionStatus::NotExercised, violation.message.clone())
            }
            (None, _) => (AssertionStatus::NotExercised, "never occurred in this run".to_owned()),
        };
    result
}

/// Returns whether the assertion refers to one of `properties`.
fn refers_to_any(kind: &AssertionKind, properties: &[String]) -> bool {
    match kind {
        AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
            properties.contains(property)
        }
        AssertionKind::Sometimes { .. }
        | AssertionKind::Outputs(_)
        | AssertionKind::Metric { .. }
        | AssertionKind::Recovery { .. } => false,
    }
}
