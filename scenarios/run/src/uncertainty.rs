//! Finds the results of a distributed run that are uncertain because of clock offsets or an
//! interruption.

use engine::sim::{SimOutcome, StopReason};
use format::{Assertion, AssertionKind, MetricExpr, Scenario, Threshold};
use kernel::property::CheckResult;
use kernel::time::{SimDuration, SimTime};
use registry::engine_builder::{EncodedObservation, RecordedObservation};
use registry::metrics::{MetricKind, is_builtin, split_label};

use super::distributed::{DistributedRun, merge_parts};
use super::execute::cluster::checks_and_metrics;
use super::judge::{self, AssertionResult, AssertionStatus, Doubt, Run, Verdict};
use super::plan::property_assertions;

/// The offset that is tried if the uncertainty has no bound.
const UNBOUNDED: SimDuration = SimDuration::from_secs(365 * 24 * 3_600);

impl DistributedRun {
    /// Makes each assertion of `run` inconclusive if an offset of up to `uncertainty` between two
    /// clocks could change its result. `None` means that the offset has no known bound.
    ///
    /// This affects deadlines, time windows and bounds on durations. It also affects a safety
    /// violation that disappears if one clock is shifted, because a property such as
    /// linearizability orders events by time.
    pub fn apply_clock_uncertainty(
        &self,
        scenario: &Scenario,
        uncertainty: Option<SimDuration>,
        run: &mut Run,
    ) {
        if self.parts.len() < 2 || run.panicked.is_some() {
            return;
        }
        let offset = uncertainty.unwrap_or(UNBOUNDED);
        let extremes = |limit: SimDuration| {
            [
                SimDuration::from_nanos(limit.as_nanos().saturating_sub(offset.as_nanos())),
                limit.saturating_add(offset),
            ]
        };
        let [strict, lenient] = [0, 1].map(|extreme| {
            let mut monitors = checks_and_metrics(scenario);
            for property in &mut monitors.properties {
                property.within = extremes(property.within)[extreme];
            }
            merge_parts(scenario, self, &monitors)
        });
        let original = run.clone();
        for (assertion, verdict, result) in results(scenario, run) {
            let is_violated = |outcome: &SimOutcome| is_violated(outcome, verdict);
            let is_uncertain = match (&assertion.kind, result.status) {
                (_, AssertionStatus::Pending | AssertionStatus::NotExercised) => false,
                (AssertionKind::Eventually { .. } | AssertionKind::Outputs(_), _) => {
                    is_violated(&strict) != is_violated(&lenient)
                }
                (AssertionKind::Recovery { within, .. }, _) => {
                    // The recovery time is measured in tenths of its bound.
                    offset.saturating_mul(10) > *within
                }
                (AssertionKind::Metric { expr, .. }, _) if self.is_near_boundary(expr, offset) => {
                    true
                }
                (AssertionKind::Always { .. }, AssertionStatus::Violated) if verdict.is_some() => {
                    self.shifted_outcomes(scenario, offset).any(|it| !is_violated(&it))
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

    /// Makes each violation inconclusive if stopping a process at the time `at` may have caused it.
    /// A stopped process cannot meet a deadline or contribute to a metric. Safety violations
    /// remain.
    pub fn apply_interruption(&self, scenario: &Scenario, at: SimTime, run: &mut Run) {
        if self.idle_since.is_some_and(|idle_since| idle_since < at) {
            return;
        }
        let mut prefix = self.clone();
        prefix.stop_reason = StopReason::Time;
        prefix.idle_since = None;
        for part in &mut prefix.parts {
            part.observations.retain(|it| it.moment.at < at);
            part.outcome.end_time = at;
        }
        let prefix = merge_parts(scenario, &prefix, &checks_and_metrics(scenario));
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
        let is_near = |at: SimTime| {
            let mut boundaries = expr.window.bounds().into_iter().flatten();
            boundaries.any(|it| it.as_nanos().abs_diff(at.as_nanos()) < offset.as_nanos())
        };
        let is_at_port = |it: &&RecordedObservation| {
            matches!(
                it.observation,
                EncodedObservation::Requested(..) | EncodedObservation::Indicated(..)
            )
        };
        let counts_only_port = expr.metric.kind != MetricKind::Gauge
            && !expr.metric.is_signed
            && !is_builtin(split_label(expr.metric.name).0);
        self.parts.iter().any(|part| {
            let mut events = part.outcome.trace.iter().flat_map(|it| &it.events);
            match counts_only_port {
                true => part.observations.iter().filter(is_at_port).any(|it| is_near(it.moment.at)),
                false => events.any(|it| is_near(it.at)),
            }
        })
    }

    /// Returns the outcomes in which the clock of one part is `offset` ahead of or behind all other
    /// clocks.
    fn shifted_outcomes(
        &self,
        scenario: &Scenario,
        offset: SimDuration,
    ) -> impl Iterator<Item = SimOutcome> {
        let shifts = (0..self.parts.len()).flat_map(|part| [(part, true), (part, false)]);
        shifts.map(move |(shifted, is_ahead)| {
            let mut run = self.clone();
            let parts = run.parts.iter_mut().enumerate();
            for (_, part) in parts.filter(|(index, _)| (*index == shifted) == is_ahead) {
                let events = part.outcome.trace.iter_mut().flat_map(|it| &mut it.events);
                let times = events.map(|it| &mut it.at).chain([&mut part.outcome.end_time]);
                for time in times.chain(part.observations.iter_mut().map(|it| &mut it.moment.at)) {
                    *time = time.after(offset);
                }
            }
            run.merge(scenario)
        })
    }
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

fn is_violated(outcome: &SimOutcome, verdict: Option<usize>) -> bool {
    verdict.is_some_and(|it| matches!(outcome.verdicts[it].result, CheckResult::Violated(_)))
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
