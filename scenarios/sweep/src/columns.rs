//! The numeric columns of a sweep's results, with their labels and units.

use format::{AssertionKind, MetricExpr, Scenario, Statistic, SweepMetric, TimeWindow};
use kernel::property::MetricUnit;
use registry::metrics::{MetricKind, available_metrics};
use run::Run;
use run::metrics::GAUGE_STATISTICS;
use serde::{Deserialize, Serialize};

/// Column of the messages per request that the links add to those of the protocol: acknowledgments,
/// retransmissions and forwarded messages. The value is negative if the links combine messages.
pub const LINK_OVERHEAD: &str = "link_overhead";

/// Column of the operations that a measured ratio or latency omits, because they did not finish.
/// Only runs with such operations have it.
pub const UNFINISHED: &str = "unfinished";

/// Column of the longest wait of a closed-loop client. Only runs in which clients were blocked have
/// it.
pub const BLOCKED: &str = "blocked_ns";

/// The statistics that a row records for each distribution.
pub(super) const DISTRIBUTION_STATISTICS: [Statistic; 6] = [
    Statistic::Mean,
    Statistic::Min,
    Statistic::Max,
    Statistic::Percentile(500),
    Statistic::Percentile(900),
    Statistic::Percentile(990),
];

/// A numeric column of `runs.csv`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// The header in `runs.csv`, such as `call_latency_ns_p99`.
    pub name: String,
    /// The expression that assertions and options use, such as `p99(call_latency)`.
    pub label: String,
    /// The metric that the column is computed from, such as `call_latency`.
    pub metric: String,
    /// The unit of the values.
    pub unit: MetricUnit,
}

impl Column {
    fn new(expr: &MetricExpr, window: TimeWindow, unit: MetricUnit) -> Column {
        let suffix = if unit == MetricUnit::Time { "_ns" } else { "" };
        let name = match expr.statistic {
            Some(statistic) => format!("{}{suffix}_{statistic}", expr.metric),
            None => format!("{expr}{suffix}"),
        };
        let window = match window {
            TimeWindow::WholeRun => String::new(),
            TimeWindow::After(from) => format!(" after {from}"),
            TimeWindow::Before(to) => format!(" before {to}"),
            TimeWindow::Between(from, to) => format!(" between {from} and {to}"),
        };
        Column {
            name: name + &window,
            label: format!("{expr}{window}"),
            metric: expr.metric.clone(),
            unit,
        }
    }

    /// Returns the column of a metric, or of one of its statistics, over the whole run.
    pub(super) fn of_metric(
        metric: &str,
        statistic: Option<Statistic>,
        unit: MetricUnit,
    ) -> Column {
        let expr = MetricExpr { metric: metric.to_owned(), statistic, kind: None };
        Column::new(&expr, TimeWindow::WholeRun, unit)
    }

    /// Returns the names of the columns with the lowest and the highest possible value. Only runs
    /// with a doubt have them.
    pub(super) fn range_names(&self) -> [String; 2] {
        ["low", "high"].map(|end| format!("{}_{end}", self.name))
    }

    /// Returns whether this is the column that a sweep assertion refers to.
    pub(super) fn holds(&self, term: &SweepMetric) -> bool {
        match &term.statistic {
            Some(statistic) => self.label == format!("{statistic}({})", term.name),
            None => self.label == term.name,
        }
    }
}

/// Returns every column that the rows of a scenario can have. A distribution or gauge is in the
/// rows only if it is measured.
pub(super) fn metric_columns(scenario: &Scenario) -> Vec<Column> {
    let mut columns = vec![Column::of_metric(LINK_OVERHEAD, None, MetricUnit::Number)];
    for info in available_metrics(scenario.port_metrics()) {
        let statistics = match info.kind {
            MetricKind::Scalar => vec![None],
            MetricKind::Distribution => DISTRIBUTION_STATISTICS.map(Some).to_vec(),
            MetricKind::Gauge => GAUGE_STATISTICS.map(|(_, it)| Some(it)).to_vec(),
        };
        let column = |statistic| Column::of_metric(info.name, statistic, info.unit);
        columns.extend(statistics.into_iter().map(column));
    }
    columns.extend(expression_columns(scenario).map(|(column, ..)| column));
    columns
}

/// Returns the column, the expression and the time window of each extra column and each enabled
/// metric assertion.
pub(super) fn expression_columns(
    scenario: &Scenario,
) -> impl Iterator<Item = (Column, &MetricExpr, TimeWindow)> {
    let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
    let asserted = enabled.filter_map(|assertion| match &assertion.kind {
        AssertionKind::Metric { expr, unit, window, .. } => {
            Some((Column::new(expr, *window, *unit), expr, *window))
        }
        _ => None,
    });
    let window = TimeWindow::WholeRun;
    let extra = scenario.sweep.extra_columns.iter();
    extra.map(move |(expr, unit)| (Column::new(expr, window, *unit), expr, window)).chain(asserted)
}

/// Returns the columns of the sweep assertions whose value in a run is in doubt, each with its
/// range.
pub(super) fn doubtful_columns(
    scenario: &Scenario,
    run: &Run,
) -> impl Iterator<Item = (Column, [f64; 2])> {
    scenario.sweep.expect.iter().filter_map(|assertion| {
        let range = run.metric_range(scenario, &assertion.metric().expr())?;
        let column =
            metric_columns(scenario).into_iter().find(|it| it.holds(assertion.metric()))?;
        Some((column, range))
    })
}
