//! Checks a bound on a metric. Each [`Doubt`] widens the measured value to an interval, and the
//! bound is decided only if the whole interval is on one side of it.

use engine::sim::{SimOutcome, StopReason};
use format::{Assertion, Comparison, MetricExpr, Scenario, Statistic, Threshold, TimeWindow};
use kernel::property::{Moment, Violation};
use kernel::time::{SimDuration, SimTime, format_instant};
use registry::metrics::{MetricValue, counts_retransmissions};

use super::latency::{FOREVER, Latency, nanos};
use super::result::{AssertionResult, AssertionStatus, Doubt, Truncation, empty_result};
use super::{Run, breakdown};
use crate::execute::TimeSeries;
use crate::metrics::{self, Metrics};

/// The value of a metric, and the interval to which each doubt widens it.
struct Estimate<'a> {
    value: Option<MetricValue>,
    doubts: [Option<(Doubt, [f64; 2])>; 2],
    /// The interval in which the exact value of a percentile lies.
    rounding: Option<[f64; 2]>,
    /// The operations behind the value, if it is a statistic of a latency.
    latency: Option<Latency<'a>>,
}

impl<'a> Estimate<'a> {
    fn new(
        metrics: &'a Metrics,
        expr: &MetricExpr,
        bound: Option<(Comparison, f64)>,
        truncation: Option<Doubt>,
    ) -> Estimate<'a> {
        let latency = Latency::new(metrics, expr, bound);
        let (value, unfinished) = match &latency {
            Some(latency) => (latency.value().map(|it| it.as_nanos().into()), latency.range()),
            None => (metrics.evaluate(expr), metrics.ratio_range(expr.metric.name)),
        };
        let lowest = if expr.metric.is_signed { f64::MIN } else { 0.0 };
        let if_continued = |value: MetricValue| match (expr.statistic, value) {
            (Some(Statistic::Mean | Statistic::Percentile(_)), _)
            | (None, MetricValue::Real(_)) => [lowest, f64::MAX],
            (None, _) if metrics.is_level(expr.metric.name) => [lowest, f64::MAX],
            (Some(Statistic::Min), _) => [lowest, value.to_f64()],
            (Some(Statistic::Max) | None, _) => [value.to_f64(), f64::MAX],
        };
        let truncated = truncation.zip(value.map(if_continued));
        let unfinished = unfinished.map(|(count, ends)| (Doubt::Unfinished(count), ends));
        let rounding = match (expr.statistic, &latency) {
            (Some(Statistic::Percentile(permille)), Some(it)) => it.percentile_range(permille),
            (Some(Statistic::Percentile(permille)), None) => {
                metrics.samples.get(expr.metric.name).map(|it| it.percentile_range(permille))
            }
            _ => None,
        };
        Estimate { value, doubts: [truncated, unfinished], rounding, latency }
    }
}

/// The value of a metric, as a bound counts it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MetricEstimate {
    /// The value, if there is one. An operation that never ends lasts for the maximum duration.
    pub value: Option<f64>,
    /// The lowest and the highest possible value, or `None` if there is no doubt.
    pub range: Option<[f64; 2]>,
    /// The number of operations that count although they have no result, because they waited too
    /// long.
    pub late: u64,
}

/// The metrics of a time window.
struct WindowMetrics {
    metrics: Metrics,
    /// The reason why a longer run could change them, if there is one.
    truncation: Option<Doubt>,
}

impl WindowMetrics {
    /// Returns the metrics in the window of `expr`, or the reason why it has none.
    fn new(
        scenario: &Scenario,
        time_series: &TimeSeries,
        stop_reason: StopReason,
        expr: &MetricExpr,
    ) -> Result<WindowMetrics, String> {
        let window = expr.window;
        let metrics =
            time_series.window(window).ok_or("the window was not measured in this run")?;
        let end = time_series.end();
        let [from, until] = window.bounds().map(|at| Some(SimTime::ZERO.after(at?)));
        if stop_reason == StopReason::Time && from.is_some_and(|at| at >= end) {
            return Err("the window starts after `stop.at`".to_owned());
        }
        let measurement = metrics.measurements.iter().find(|it| it.name == expr.metric.name);
        if let Some(period) = measurement.and_then(|it| it.period) {
            let mut bounds = window.bounds().into_iter().flatten().map(SimDuration::as_nanos);
            if time_series.is_real_time && bounds.clone().any(|at| at > 0) {
                return Err(format!(
                    "in real time, its reports every {period} do not fit a window"
                ));
            }
            if bounds.any(|at| !at.is_multiple_of(period.as_nanos())) {
                return Err(format!("the bounds of its window must be multiples of {period}"));
            }
        }
        let omits_retransmissions = counts_retransmissions(expr.metric.name)
            && time_series.first_suspension.is_some_and(|since| until.is_none_or(|at| since < at));
        // Cutting the run short does not affect a window that has already ended.
        let truncation = match (Truncation::detect(scenario, stop_reason), until) {
            _ if omits_retransmissions => Some(Doubt::OmittedRetransmissions),
            _ if time_series.is_final(scenario, expr.metric.name) => None,
            _ if time_series.is_final_rate(&metrics, expr.metric.name) => None,
            (_, Some(at)) if at <= end => None,
            (_, Some(_)) if stop_reason == StopReason::Time => Some(Doubt::WindowAfterStop),
            (truncation, _) => truncation.map(|_| Doubt::Truncated),
        };
        Ok(WindowMetrics { metrics, truncation })
    }
}

/// The value of a metric in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Measured {
    /// The value, if there is one.
    pub value: Option<MetricValue>,
    /// The number of failed or unfinished operations that the value leaves out.
    pub omitted: u64,
}

impl Run {
    /// Returns the value of one of [`Scenario::used_metrics`].
    #[must_use]
    #[doc(hidden)]
    pub fn measure(&self, scenario: &Scenario, expr: &MetricExpr) -> Measured {
        let of = |metrics: &Metrics| Measured {
            value: metrics.evaluate(expr),
            omitted: metrics.omitted_operations(expr.metric.name),
        };
        if expr.window == TimeWindow::WholeRun {
            return of(&self.metrics);
        }
        let window = WindowMetrics::new(scenario, &self.time_series, self.stop_reason, expr);
        window.map(|it| of(&it.metrics)).unwrap_or_default()
    }

    /// Returns the value of a metric as a bound counts it. `bound` is the comparison and the limit
    /// that the value is checked against, if any.
    #[must_use]
    #[doc(hidden)]
    pub fn estimate(
        &self,
        scenario: &Scenario,
        expr: &MetricExpr,
        bound: Option<(Comparison, f64)>,
    ) -> MetricEstimate {
        let Ok(window) = WindowMetrics::new(scenario, &self.time_series, self.stop_reason, expr)
        else {
            return MetricEstimate { value: None, range: None, late: 0 };
        };
        let estimate = Estimate::new(&window.metrics, expr, bound, window.truncation);
        let ranges = estimate.doubts.into_iter().flatten().map(|it| it.1);
        MetricEstimate {
            value: estimate.value.map(MetricValue::to_f64),
            range: ranges.reduce(|a, b| [a[0].min(b[0]), a[1].max(b[1])]),
            late: estimate.latency.map_or(0, |it| it.late_count()),
        }
    }
}

/// Returns whether a comparison holds for the values in an interval, or `None` if that depends on
/// the value.
pub fn decide(comparison: Comparison, [low, high]: [f64; 2], limit: f64) -> Option<bool> {
    let holds = comparison.holds(&low, &limit);
    (holds == comparison.holds(&high, &limit) && !(low < limit && limit < high)).then_some(holds)
}

/// An assertion that compares a metric with a limit.
pub(super) struct Bound<'a> {
    pub(super) assertion: &'a Assertion,
    pub(super) expr: &'a MetricExpr,
    pub(super) comparison: Comparison,
    pub(super) limit: Threshold,
}

impl Bound<'_> {
    /// Checks the bound in a run.
    pub(super) fn check(
        &self,
        scenario: &Scenario,
        outcome: &SimOutcome,
        time_series: &TimeSeries,
    ) -> AssertionResult {
        let window = WindowMetrics::new(scenario, time_series, outcome.stop_reason, self.expr);
        let WindowMetrics { metrics, truncation } = match window {
            Ok(window) => window,
            Err(reason) => {
                return AssertionResult {
                    detail: format!("not checked: {reason}"),
                    ..empty_result(self.assertion, self.expr.metric.name)
                };
            }
        };
        let bound = (self.comparison, self.limit_value());
        let estimate = Estimate::new(&metrics, self.expr, Some(bound), truncation);
        let mut result = self.compare(&estimate);
        if result.status == AssertionStatus::NotExercised
            && truncation.is_some()
            && outcome.stop_reason.is_cut_short()
        {
            result.detail = format!("no value, because {}", Doubt::Truncated);
        }
        if result.is_violation() {
            self.locate_violation(&mut result, &metrics, estimate.latency.as_ref(), outcome);
        }
        result
    }

    /// Checks the bound in a window that has ended.
    pub(super) fn check_in(&self, metrics: &Metrics) -> AssertionResult {
        let bound = (self.comparison, self.limit_value());
        self.compare(&Estimate::new(metrics, self.expr, Some(bound), None))
    }

    /// Returns the limit as a number. A duration is in nanoseconds.
    fn limit_value(&self) -> f64 {
        match self.limit {
            Threshold::Time(limit) => nanos(limit),
            Threshold::Number(limit) => limit,
        }
    }

    /// Compares the metric with the limit. If a doubt leaves the comparison undecided, the result
    /// names the first one.
    fn compare(&self, estimate: &Estimate<'_>) -> AssertionResult {
        let mut result = empty_result(self.assertion, self.expr.metric.name);
        let latency = estimate.latency.as_ref();
        let omitted = latency.and_then(Latency::describe_omitted);
        let mut doubts = estimate.doubts.into_iter().flatten();
        let Some(value) = estimate.value else {
            result.doubt = doubts.next().map(|it| it.0);
            result.detail = match (result.doubt, omitted) {
                (Some(doubt), _) => format!("no value, because {doubt}"),
                (None, Some(omitted)) => format!("nothing to measure, apart from {omitted}"),
                (None, None) => metrics::missing_value_reason(self.expr.metric.name).to_owned(),
            };
            if result.doubt.is_some() {
                result.status = AssertionStatus::Pending;
            }
            return result;
        };
        let (holds, [_, limit], [mut measured, bound]) =
            compare(value, self.comparison, self.limit);
        let is_unbounded = latency.is_some() && value == MetricValue::Integer(FOREVER.as_nanos());
        if is_unbounded {
            measured = "infinity".to_owned();
        } else if !holds && latency.is_some_and(Latency::can_grow) {
            measured += " or more";
        }
        let mut doubts = doubts.chain(estimate.rounding.map(|range| (Doubt::Rounding, range)));
        result.doubt =
            doubts.find(|it| decide(self.comparison, it.1, limit).is_none()).map(|it| it.0);
        let operator = self.comparison.symbol();
        let relation = if holds {
            format!("{measured} {operator} {bound}")
        } else if is_unbounded {
            "exceeds any bound".to_owned()
        } else {
            format!("{measured} is not {operator} {bound}")
        };
        (result.status, result.detail) = match result.doubt {
            Some(Doubt::Truncated) => (
                AssertionStatus::Pending,
                format!(
                    "{measured} so far, expected {operator} {bound}; a longer run could change it"
                ),
            ),
            Some(doubt @ Doubt::Rounding) => {
                (AssertionStatus::Pending, format!("about {measured}, but {doubt}"))
            }
            Some(doubt) => (AssertionStatus::Pending, format!("{relation} so far, but {doubt}")),
            None if holds => (AssertionStatus::Held, relation),
            None => (AssertionStatus::Violated, relation),
        };
        if result.doubt.is_some() {
            return result;
        }
        if let Some(omitted) = omitted {
            result.detail += &format!(", not counting {omitted}");
        }
        let excess = if self.comparison == Comparison::Less { "at least" } else { "longer than" };
        if let Some(late) = latency.and_then(|it| it.describe_late(&format!("{excess} {bound}"))) {
            result.detail += &format!("; {late}");
        }
        result
    }

    /// Points the explanation at the slowest operations, and never at one that met the bound.
    fn locate_late_operations(&self, result: &mut AssertionResult, latency: &Latency<'_>) {
        result.slowest = latency.slowest_finished().filter(|(start, end)| {
            !self.comparison.holds(&nanos(end.at.since(*start)), &self.limit_value())
        });
        result.outlasts_run = result.slowest.is_none();
        if let Some(start) = latency.slowest_unfinished() {
            result.breakdown.push(format!(
                "the unfinished {} that waited longest started at {}",
                latency.noun(),
                format_instant(start)
            ));
        }
    }

    /// Adds the events and the counts from which an explanation of the violation starts.
    fn locate_violation(
        &self,
        result: &mut AssertionResult,
        metrics: &Metrics,
        latency: Option<&Latency<'_>>,
        outcome: &SimOutcome,
    ) {
        let metric = self.expr.metric.name;
        attribute_to_mark(result, metrics, self.comparison, self.limit);
        result.breakdown.extend(breakdown::describe_samples(metrics, self.expr));
        if !matches!(self.comparison, Comparison::Less | Comparison::AtMost) {
            result.breakdown.extend(breakdown::break_down_shortfall(metrics, metric));
        } else if self.expr.kind.is_none() {
            result.breakdown.extend(breakdown::break_down_count(metrics, metric));
            result.slowest = match metric {
                "virtual_time" => {
                    Some((SimTime::ZERO, Moment { at: outcome.end_time, event: outcome.events }))
                }
                _ => metrics.slowest_sample(metric),
            };
            if let Some(latency) = latency.filter(|it| it.late_count() > 0) {
                self.locate_late_operations(result, latency);
            }
            result.outlasts_run |= result.slowest.is_some_and(|it| it.1.event > outcome.events);
            result.peak = metrics.gauge_peak(metric);
            if let Some((_, highest)) = result.peak {
                let prefix = if self.expr.statistic == Some(Statistic::Max) { "" } else { "peak " };
                result.detail += &format!(", {prefix}reached at {}", format_instant(highest.at));
            }
        }
    }
}

/// If a mark occurred too often, makes its last occurrence in the window the violating event.
fn attribute_to_mark(
    result: &mut AssertionResult,
    metrics: &Metrics,
    comparison: Comparison,
    bound: Threshold,
) {
    let Some((name, mark)) = registry::metrics::counted_mark(&result.subject)
        .and_then(|name| metrics.marks.get_key_value(name))
    else {
        return;
    };
    let (_, [count, limit], _) = compare(mark.count.into(), comparison, bound);
    if mark.count > 0 && (count > limit || comparison == Comparison::Less) {
        let (moment, node) = mark.last;
        let message =
            format!("{} emitted the mark `{name}` at {}", node.named(), format_instant(moment.at));
        result.violation = Some(Violation::new(moment, &[node], message));
        result.detected_at = Some(moment);
    }
}

/// Rounds `value` to three significant digits. Keeps more digits if rounding would change the
/// result of comparing `value` with any of the `limits`.
fn round_for_comparison(value: f64, limits: &[f64]) -> f64 {
    let preserves_comparisons = |rounded: &f64| {
        limits.iter().all(|limit| rounded.partial_cmp(limit) == value.partial_cmp(limit))
    };
    (2..16_usize)
        .filter_map(|decimals| format!("{value:.decimals$e}").parse::<f64>().ok())
        .find(preserves_comparisons)
        .unwrap_or(value)
}

/// Formats a bound without the rounding errors of its expression, unless they decide its comparison
/// with `value`.
fn format_bound(bound: f64, value: f64) -> String {
    let rounded = format!("{bound:.12e}").parse::<f64>().ok();
    let is_equivalent =
        |it: &f64| it.fract() != 0.0 && it.partial_cmp(&value) == bound.partial_cmp(&value);
    rounded.filter(is_equivalent).unwrap_or(bound).to_string()
}

/// Formats a duration in nanoseconds with enough digits to compare it with `bound`: `1.82s`, or
/// `9.001ms` if the bound is `9ms`.
pub(super) fn format_duration(ns: f64, bound: SimDuration) -> String {
    let (unit, name) = [(1e9, "s"), (1e6, "ms"), (1e3, "us")]
        .into_iter()
        .find(|(unit, _)| ns.abs() >= *unit)
        .unwrap_or((1.0, "ns"));
    let rounded = round_for_comparison(ns / unit, &[nanos(bound) / unit]);
    format!("{rounded}{name}")
}

/// Compares a value with its bound. Returns whether the comparison holds, and both operands as
/// numbers and as strings.
fn compare(
    value: MetricValue,
    comparison: Comparison,
    bound: Threshold,
) -> (bool, [f64; 2], [String; 2]) {
    let left = value.to_f64();
    let (right, texts) = match (bound, value) {
        (Threshold::Time(bound), _) => {
            (nanos(bound), [format_duration(left, bound), bound.to_string()])
        }
        (Threshold::Number(bound), MetricValue::Integer(_)) => {
            (bound, [value.to_string(), format_bound(bound, left)])
        }
        (Threshold::Number(bound), MetricValue::Real(number)) if number.fract() == 0.0 => {
            (bound, [number.to_string(), format_bound(bound, left)])
        }
        (Threshold::Number(bound), MetricValue::Real(_)) => {
            // A success ratio of 0.9999 must not be printed as 1.
            let rounded = round_for_comparison(left, &[bound, left.round()]);
            (bound, [rounded.to_string(), format_bound(bound, left)])
        }
    };
    (comparison.holds(&left, &right), [left, right], texts)
}

#[cfg(test)]
mod tests {
    use super::{SimDuration, format_bound, format_duration, round_for_comparison};

    #[test]
    fn durations_have_three_significant_digits() {
        let bound = SimDuration::from_millis(9);
        assert_eq!(format_duration(1_823_958_535.0, bound), "1.82s");
        assert_eq!(format_duration(9_348_899.0, bound), "9.35ms");
        assert_eq!(format_duration(70_000_000.0, bound), "70ms");
    }

    #[test]
    fn rounding_preserves_comparison_with_bound() {
        let bound = SimDuration::from_millis(9);
        assert_eq!(format_duration(9_000_001.0, bound), "9.000001ms");
        assert_eq!(format_duration(8_999_600.0, bound), "8.9996ms");
        assert_eq!(format_duration(9_000_000.0, bound), "9ms");
        assert_eq!(format_bound(0.1 + 0.2, 0.5), "0.3");
        assert_eq!(format_bound(0.1 + 0.2, 0.3), "0.30000000000000004");
        let ratio = round_for_comparison(0.989_96, &[0.99]);
        assert_eq!(ratio.to_string(), "0.98996");
    }
}
