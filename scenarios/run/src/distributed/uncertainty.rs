//! Finds the results of a distributed run that are uncertain because of clock offsets, a possible
//! fault or an interruption.

use std::collections::BTreeSet;

use engine::sim::PropertyVerdict;
use format::{Assertion, AssertionKind, MetricExpr, Scenario, Threshold};
use kernel::property::{CheckResult, Quiescence, RunEnd};
use kernel::time::{SimDuration, SimTime};
use registry::engine_builder::{EncodedObservation, MonitorConfig, NodeScope, RecordedObservation};
use registry::metrics::{MetricKind, is_builtin, split_label};

use super::merged_run::{DistributedRun, RealFault, insert_faults};
use crate::execute::cluster::checks_and_metrics;
use crate::judge::{self, AssertionResult, AssertionStatus, Doubt, Run, Verdict};
use crate::plan::property_assertions;

/// The offset that is tried if the uncertainty has no bound.
const UNBOUNDED: SimDuration = SimDuration::from_secs(365 * 24 * 3_600);

impl DistributedRun {
    /// Makes each assertion of `run` inconclusive if an offset of up to `uncertainty` between two
    /// clocks could change its result. `None` means that the offset has no known bound.
    ///
    /// This affects deadlines, time windows and bounds on durations. It also affects a safety
    /// violation that disappears if one clock is shifted, because a property such as
    /// linearizability orders events by time. `shifted` must return the runs in which one clock is
    /// ahead of or behind all others by the given offset.
    pub fn apply_clock_uncertainty<I: Iterator<Item = DistributedRun>>(
        &self,
        scenario: &Scenario,
        uncertainty: Option<SimDuration>,
        shifted: impl FnOnce(SimDuration) -> I,
        run: &mut Run,
    ) {
        if self.parts.len() < 2 || run.panicked.is_some() {
            return;
        }
        let offset = uncertainty.unwrap_or(UNBOUNDED);
        let with_deadlines = |change: &dyn Fn(SimDuration) -> SimDuration| {
            let mut monitors = properties_only(scenario);
            for property in &mut monitors.properties {
                if property.within == SimDuration::ZERO && property.outputs.is_none() {
                    property.scope = NodeScope::None;
                }
                property.within = change(property.within);
            }
            self.check(scenario, &monitors, &self.history, &self.end())
        };
        let strict = with_deadlines(&|limit| {
            SimDuration::from_nanos(limit.as_nanos().saturating_sub(offset.as_nanos()))
        });
        let lenient = with_deadlines(&|limit| limit.saturating_add(offset));
        let certain = certain_safety_violations(scenario, run, shifted(offset));
        // Only the metrics of the original are needed.
        let trace = run.trace.take();
        let original = run.clone();
        run.trace = trace;
        for (assertion, verdict, result) in results(scenario, run) {
            let is_uncertain = match (&assertion.kind, result.status) {
                (_, AssertionStatus::Pending | AssertionStatus::NotExercised) => false,
                (AssertionKind::Eventually { .. } | AssertionKind::Outputs(_), _) => {
                    is_violated(&strict, verdict) != is_violated(&lenient, verdict)
                }
                (AssertionKind::Recovery { within, .. }, _) => {
                    // The recovery time is measured in tenths of its bound.
                    offset.saturating_mul(10) > *within
                }
                (AssertionKind::Metric { expr, .. }, _) if self.is_near_boundary(expr, offset) => {
                    true
                }
                (AssertionKind::Always { .. }, AssertionStatus::Violated) => {
                    verdict.is_some_and(|it| !certain.contains(&it))
                }
                (
                    AssertionKind::Metric {
                        expr, comparison, bound: Threshold::Time(bound), ..
                    },
                    _,
                ) => {
                    let limit = judge::nanos(*bound);
                    let estimate = original.estimate(scenario, expr, Some((*comparison, limit)));
                    estimate.value.is_some_and(|value| {
                        let ends = [-1.0, 1.0].map(|sign| value + sign * judge::nanos(offset));
                        judge::decide(*comparison, ends, limit).is_none()
                    })
                }
                _ => false,
            };
            if is_uncertain {
                make_undecided(result, Doubt::Clocks(uncertainty));
            }
        }
        update_verdict(scenario, run);
    }

    /// Makes each violation inconclusive that these faults would excuse, for the reason `doubt`.
    pub fn apply_possible_faults(
        &self,
        scenario: &Scenario,
        faults: &[RealFault],
        doubt: Doubt,
        run: &mut Run,
    ) {
        let Some(latest) = faults.iter().map(|it| it.until).max() else { return };
        if !run.assertions.iter().any(AssertionResult::is_violation) {
            return;
        }
        let mut history = self.history.clone();
        insert_faults(&mut history, faults);
        let excused = self.check(scenario, &properties_only(scenario), &history, &self.end());
        let later_repair = latest.since(self.last_repair(scenario).unwrap_or(SimTime::ZERO));
        for (assertion, verdict, result) in results(scenario, run) {
            let is_uncertain = match assertion.kind {
                AssertionKind::Recovery { within, .. } => later_repair.saturating_mul(10) > within,
                // A fault of the network would count in a simulation's metrics too.
                AssertionKind::Metric { .. } => doubt == Doubt::BlockedOutput,
                _ => verdict.is_some() && !is_violated(&excused, verdict),
            };
            if result.is_violation() && is_uncertain {
                make_undecided(result, doubt);
            }
        }
        update_verdict(scenario, run);
    }

    /// Makes each violation inconclusive if stopping a process at the time `at` may have caused it.
    /// A stopped process cannot meet a deadline or contribute to a metric. Safety violations
    /// remain.
    pub fn apply_interruption(&self, scenario: &Scenario, at: SimTime, run: &mut Run) {
        let was_idle = self.idle_since.is_some_and(|idle_since| idle_since < at);
        if was_idle || !run.assertions.iter().any(AssertionResult::is_violation) {
            return;
        }
        let history = &self.history[..self.history.partition_point(|it| it.moment.at < at)];
        let end = RunEnd { at, complete: true, idle_since: None, inactive_since: None };
        let prefix = self.check(scenario, &properties_only(scenario), history, &end);
        for (assertion, verdict, result) in results(scenario, run) {
            if result.status == AssertionStatus::Violated
                && !matches!(assertion.kind, AssertionKind::Always { .. })
                && !is_violated(&prefix, verdict)
            {
                make_undecided(result, Doubt::Interrupted);
            }
        }
        update_verdict(scenario, run);
    }

    /// Returns whether shifting a clock by `offset` could move something that the metric counts
    /// across a boundary of its window.
    fn is_near_boundary(&self, expr: &MetricExpr, offset: SimDuration) -> bool {
        let is_at_port = |it: &&RecordedObservation| {
            matches!(
                it.observation,
                EncodedObservation::Requested(..) | EncodedObservation::Indicated(..)
            )
        };
        let counts_only_port = expr.metric.kind != MetricKind::Gauge
            && !expr.metric.is_signed
            && !is_builtin(split_label(expr.metric.name).0);
        expr.window.bounds().into_iter().flatten().any(|boundary| {
            let is_near =
                |at: SimTime| at.as_nanos().abs_diff(boundary.as_nanos()) < offset.as_nanos();
            let distance = self.boundary_distances.get(&SimTime::ZERO.after(boundary));
            if counts_only_port {
                self.history.iter().filter(is_at_port).any(|it| is_near(it.moment.at))
            } else {
                distance.is_some_and(|it| *it < offset)
            }
        })
    }
}

/// Makes each violated `recovery` assertion of a real run inconclusive, if a process that resumed at
/// the time `resumed_at` was suspended after the last fault.
pub fn apply_suspension(scenario: &Scenario, resumed_at: SimTime, run: &mut Run) {
    for (assertion, _, result) in results(scenario, run) {
        if let AssertionKind::Recovery { within, .. } = assertion.kind
            && result.is_violation()
            && result.recovery_deadline.is_some_and(|it| it < resumed_at.after(within))
        {
            make_undecided(result, Doubt::Suspension);
        }
    }
    update_verdict(scenario, run);
}

/// Makes a violated `quiescent` of a real run that never went idle inconclusive, if it holds in a
/// simulation whose links are stalled or whose faults never end. A real node cannot see whether
/// its retransmissions are futile then.
pub fn apply_stalled_links(scenario: &Scenario, simulated: &Run, run: &mut Run) {
    let mut checked = simulated.assertions.iter().filter(|it| it.subject == Quiescence::INFO.name);
    let may_be_futile = simulated.has_stalled_links || !simulated.is_idle;
    if run.is_idle || !may_be_futile || checked.any(AssertionResult::is_violation) {
        return;
    }
    for (_, _, result) in results(scenario, run) {
        if result.subject == Quiescence::INFO.name && result.is_violation() {
            make_undecided(result, Doubt::FutileRetransmissions);
        }
    }
    update_verdict(scenario, run);
}

/// Returns the positions of the violated safety properties that are also violated in all `shifted`
/// runs.
fn certain_safety_violations(
    scenario: &Scenario,
    run: &mut Run,
    mut shifted: impl Iterator<Item = DistributedRun>,
) -> BTreeSet<usize> {
    let violated = results(scenario, run).filter(|(assertion, _, result)| {
        matches!(assertion.kind, AssertionKind::Always { .. }) && result.is_violation()
    });
    let mut certain = BTreeSet::from_iter(violated.filter_map(|(_, verdict, _)| verdict));
    while !certain.is_empty()
        && let Some(other) = shifted.next()
    {
        let verdicts =
            other.check(scenario, &properties_only(scenario), &other.history, &other.end());
        certain.retain(|it| is_violated(&verdicts, Some(*it)));
    }
    certain
}

fn properties_only(scenario: &Scenario) -> MonitorConfig {
    MonitorConfig { metrics: Vec::new(), ..checks_and_metrics(scenario) }
}

/// Returns each enabled assertion, the index of its verdict if it checks a property, and its
/// result.
fn results<'a>(
    scenario: &'a Scenario,
    run: &'a mut Run,
) -> impl Iterator<Item = (&'a Assertion, Option<usize>, &'a mut AssertionResult)> {
    let properties: Vec<usize> = property_assertions(scenario).map(|(index, ..)| index).collect();
    let enabled = scenario.expect.iter().enumerate().filter(|(_, it)| it.is_enabled());
    enabled.zip(&mut run.assertions).map(move |((index, assertion), result)| {
        (assertion, properties.iter().position(|it| *it == index), result)
    })
}

fn is_violated(verdicts: &[PropertyVerdict], verdict: Option<usize>) -> bool {
    verdict.is_some_and(|it| matches!(verdicts[it].result, CheckResult::Violated(_)))
}

fn make_undecided(result: &mut AssertionResult, doubt: Doubt) {
    result.status = AssertionStatus::Pending;
    result.detail = format!("undecided, because {doubt}");
    result.doubt = Some(doubt);
    result.violation = None;
    result.detected_at = None;
    result.slowest = None;
    result.breakdown.clear();
}

fn update_verdict(scenario: &Scenario, run: &mut Run) {
    if matches!(run.verdict, Verdict::Pass | Verdict::Fail) {
        run.verdict = judge::verdict(scenario, &run.assertions);
    }
}
