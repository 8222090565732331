//! Samples the metrics of a re-executed run over virtual time.

use std::collections::BTreeSet;

use format::{AssertionKind, MetricExpr, Scenario, TimeWindow};
use kernel::property::{MetricUnit, Windowing};
use kernel::time::{SimDuration, SimTime};
use registry::metrics::{MetricKind, MetricValue};
use run::{Playback, TimeSeries};
use viz::{Point, Unit, view};

/// Number of points per series.
const POINTS: u64 = 120;
/// The length from which the events alone give no overview of a run.
const LONG_RUN_EVENTS: u64 = 10_000;

/// Parses the metrics to plot over time.
///
/// # Errors
/// Returns a message if a metric is invalid or has a window.
pub fn parse_metrics(scenario: &Scenario, requested: &[String]) -> Result<Vec<MetricExpr>, String> {
    let parse = |text: &String| {
        let expr = scenario.parse_metric(text).map_err(|error| error.to_string())?;
        match expr.window {
            _ if expr.metric.kind == MetricKind::Scalar
                && expr.metric.windowing == Windowing::WholeRun =>
            {
                Err(format!(
                    "`{expr}` is defined only for a whole run, so it has no chart over time"
                ))
            }
            TimeWindow::WholeRun => Ok(expr),
            _ => Err(format!(
                "a chart over time shows the whole run; write `{}`",
                expr.in_window(TimeWindow::WholeRun)
            )),
        }
    };
    requested.iter().map(parse).collect()
}

/// Returns the metrics that the trace viewer plots: the requested metrics, plus every metric that
/// an assertion checks over time. For a run of many `events`, all other asserted metrics that vary
/// over time are included too.
fn plotted_metrics(scenario: &Scenario, requested: &[String], events: u64) -> Vec<String> {
    let enabled = scenario.expect.iter().filter(|one| one.is_enabled());
    let metrics = scenario.port_metrics();
    let varies = |expression: &MetricExpr| {
        metrics
            .iter()
            .any(|it| it.name == expression.metric.name && it.windowing != Windowing::WholeRun)
    };
    let mut names = requested.to_vec();
    names.extend(enabled.filter_map(|assertion| match &assertion.kind {
        AssertionKind::Metric { expr: expression, .. }
            if expression.window != TimeWindow::WholeRun
                || expression.statistic.is_some()
                || events >= LONG_RUN_EVENTS && varies(expression) =>
        {
            Some(expression.clone().in_window(TimeWindow::WholeRun).to_string())
        }
        AssertionKind::Recovery { expr: expression, .. } => Some(expression.to_string()),
        _ => None,
    }));
    let mut seen = BTreeSet::new();
    names.retain(|name| seen.insert(name.clone()));
    names
}

/// Makes `scenario` measure the metrics that the viewer plots, so that its playback has their time
/// series.
pub fn measure_plotted(scenario: &mut Scenario, requested: &[String], events: u64) {
    let expressions = parse_metrics(scenario, &plotted_metrics(scenario, requested, events));
    scenario.measure = expressions.unwrap_or_default();
}

/// Returns the time series of a playback that [`measure_plotted`] has prepared.
pub(crate) fn time_series(
    scenario: &Scenario,
    requested: &[String],
    playback: &Playback,
) -> Result<Vec<view::MetricSeries>, String> {
    let names =
        plotted_metrics(scenario, requested, playback.trace.events.last().map_or(0, |it| it.id));
    let expressions = parse_metrics(scenario, &names)?;
    let series = |(name, expression): (String, MetricExpr)| {
        let (points, unit) = sample_points(&playback.time_series, &expression);
        view::MetricSeries {
            name,
            unit,
            points: points.into_iter().map(|point| (point.x, point.y)).collect(),
        }
    };
    Ok(names.into_iter().zip(expressions).map(series).collect())
}

/// Returns one point per time interval, placed at the middle of the interval, and the unit of the
/// values. Counts become rates. A last interval that is shorter than the others would distort a
/// rate, so only a statistic has a point for it.
pub fn sample_points(series: &TimeSeries, expression: &MetricExpr) -> (Vec<Point>, Unit) {
    let info = expression.metric;
    let length = SimDuration::from_nanos(series.end().as_nanos() / POINTS);
    let is_cumulative = info.kind == MetricKind::Scalar && info.windowing == Windowing::Delta;
    let mut unit = Unit::from(info.unit);
    let mut start = SimTime::ZERO;
    let mut points = Vec::new();
    for (end, metrics) in series.windows(SimTime::ZERO, length) {
        let x = midpoint(start, end);
        let duration = end.since(start);
        start = end;
        if duration < length && expression.statistic.is_none() {
            continue;
        }
        let y = match metrics.evaluate(expression) {
            Some(count @ MetricValue::Integer(_)) if is_cumulative => {
                unit = match info.unit {
                    MetricUnit::Size => Unit::Named("B/s".to_owned()),
                    _ => MetricUnit::PerSecond.into(),
                };
                count.to_f64() * 1e9 / MetricValue::Integer(duration.as_nanos().max(1)).to_f64()
            }
            value => value.map_or(f64::NAN, MetricValue::to_f64),
        };
        points.push(Point::exact(x, y));
    }
    (points, unit)
}

fn midpoint(start: SimTime, end: SimTime) -> f64 {
    MetricValue::Integer(start.as_nanos().midpoint(end.as_nanos())).to_f64()
}
