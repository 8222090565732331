//! The table columns of the metrics that a scenario asserts.

use crate::format::{AssertionKind, MetricExpr, Scenario, Threshold, TimeWindow};

/// Returns the column name, the metric and the time window of each enabled metric assertion. Names follow those of the
/// other columns, as in `call_latency_ns_p99`, `depth_max` and `success_ratio after 5s`.
pub(super) fn asserted_columns(
    scenario: &Scenario,
) -> impl Iterator<Item = (String, &MetricExpr, TimeWindow)> {
    let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
    enabled.filter_map(|assertion| {
        let AssertionKind::Metric {
            expr,
            window,
            bound,
            ..
        } = &assertion.kind
        else {
            return None;
        };
        let unit = if matches!(bound, Threshold::Time(_)) {
            "_ns"
        } else {
            ""
        };
        let text = expr.to_string();
        let name = match text.split_once('(').filter(|_| expr.statistic.is_some()) {
            Some((statistic, _)) => format!("{}{unit}_{statistic}", expr.metric),
            None => format!("{text}{unit}"),
        };
        let column = match window {
            TimeWindow::WholeRun => name,
            TimeWindow::After(from) => format!("{name} after {from}"),
            TimeWindow::Before(to) => format!("{name} before {to}"),
            TimeWindow::Between(from, to) => format!("{name} between {from} and {to}"),
        };
        Some((column, expr, *window))
    })
}
