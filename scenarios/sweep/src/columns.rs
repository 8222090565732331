//! The numeric columns of a sweep's results, with their labels and units.

use format::{
    MetricExpr, Scenario, Statistic, SweepAssertion, SweepAssertionKind, Value, evaluate_threshold,
};
use kernel::property::MetricUnit;
use registry::metrics::{MetricInfo, MetricKind, MetricValue, available_metrics};
use run::Run;
use run::metrics::GAUGE_STATISTICS;
use serde::{Deserialize, Serialize};

/// Column of the operations that a measured ratio or latency omits, because they did not finish.
/// Only runs with such operations have it.
pub(super) const UNFINISHED: &str = "unfinished";

/// The suffix of the column with the failed or unfinished operations that a latency omits.
pub(super) const OMITTED_SUFFIX: &str = "_ns_omitted";
/// The latencies of the last delivery, in units other than time.
pub(crate) const STEP_LATENCIES: [&str; 2] = ["rounds", "steps"];
/// The fraction of the deliveries that those latencies omit.
pub(crate) const RESIDUE: &str = "residue";

/// An endless wait, or an end of a range that has no bound. Sums of it stay finite.
pub(super) const UNBOUNDED: f64 = 1e19;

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
    /// The label without its statistic, if that is the default one. Otherwise empty.
    #[serde(skip_serializing_if = "String::is_empty", default)]
    pub short_label: String,
    /// The metric that the column is computed from, such as `call_latency`.
    pub metric: String,
    /// The unit of the values.
    pub unit: MetricUnit,
}

impl Column {
    /// Returns the column of a metric.
    pub(super) fn new(expr: &MetricExpr) -> Column {
        let MetricInfo { name: metric, unit, kind, .. } = expr.metric;
        let suffix = if unit == MetricUnit::Time { "_ns" } else { "" };
        let window = &expr.window_suffix;
        let name = match (expr.statistic, &expr.kind) {
            (Some(statistic), _) => format!("{metric}{suffix}_{statistic}{window}"),
            (None, Some(kind)) => format!("{metric}({kind}){window}"),
            (None, None) => format!("{metric}{suffix}{window}"),
        };
        let has_short_label =
            expr.statistic.is_some() && expr.statistic == MetricExpr::default_statistic(kind);
        Column {
            name,
            label: expr.to_string(),
            short_label: if has_short_label { format!("{metric}{window}") } else { String::new() },
            metric: metric.to_owned(),
            unit,
        }
    }
}

/// The names of the columns that hold a [`run::MetricEstimate`].
pub(super) struct EstimateNames {
    pub(super) value: String,
    /// The lowest and the highest possible value. Only runs with a doubt have them.
    pub(super) range: [String; 2],
    pub(super) late: String,
}

impl EstimateNames {
    /// Returns the names for the plain value of a column.
    pub(super) fn of_column(column: &Column) -> EstimateNames {
        EstimateNames::new(column.name.clone())
    }

    /// Returns the names for the value that an assertion's bound counts. Only runs with late
    /// operations have these columns.
    pub(super) fn of_bound(column: &Column, assertion: &SweepAssertion) -> EstimateNames {
        match &assertion.kind {
            SweepAssertionKind::Statistic { comparison, bound, .. } => {
                EstimateNames::new(format!("{} for {} {bound}", column.name, comparison.symbol()))
            }
            SweepAssertionKind::Exponent { .. } => EstimateNames::of_column(column),
        }
    }

    fn new(value: String) -> EstimateNames {
        let range = ["low", "high"].map(|end| format!("{value}_{end}"));
        EstimateNames { range, late: format!("{value}_late"), value }
    }
}

/// Returns every column that the rows of a scenario can have. A distribution or gauge is in the
/// rows only if it is measured.
pub(super) fn metric_columns(scenario: &Scenario) -> Vec<Column> {
    let mut columns = Vec::new();
    for info in available_metrics(scenario.port_metrics()) {
        let statistics = match info.kind {
            MetricKind::Scalar => vec![None],
            MetricKind::Distribution => DISTRIBUTION_STATISTICS.map(Some).to_vec(),
            MetricKind::Gauge => GAUGE_STATISTICS.map(|(_, it)| Some(it)).to_vec(),
        };
        columns.extend(statistics.into_iter().map(|it| Column::new(&MetricExpr::new(info, it))));
    }
    columns.extend(scenario.used_metrics().map(Column::new));
    columns
}

/// Returns the columns that the sweep assertions need if a run has a doubt or late operations, each
/// with its value. `param` looks up the parameters of the run.
pub(super) fn estimate_columns(
    scenario: &Scenario,
    run: &Run,
    param: &dyn Fn(&str) -> Option<Value>,
) -> Vec<(String, f64)> {
    let mut cells = Vec::new();
    for assertion in &scenario.sweep.expect {
        let bound = match &assertion.kind {
            SweepAssertionKind::Statistic { comparison, bound, .. } => {
                evaluate_threshold(bound, param).map(|limit| (*comparison, limit))
            }
            SweepAssertionKind::Exponent { .. } => None,
        };
        let label = assertion.metric().to_string();
        let Some(expr) = scenario.measure.iter().find(|it| it.to_string() == label) else {
            continue;
        };
        let estimate = run.estimate(scenario, expr, bound);
        let column = Column::new(expr);
        let mut names = EstimateNames::of_column(&column);
        if let Some(value) = estimate.value
            && estimate.late > 0
        {
            names = EstimateNames::of_bound(&column, assertion);
            cells.push((names.value, value.min(UNBOUNDED)));
            cells.push((names.late, MetricValue::Integer(estimate.late).to_f64()));
        }
        if let Some(range) = estimate.range {
            cells.extend(
                names.range.into_iter().zip(range.map(|it| it.clamp(-UNBOUNDED, UNBOUNDED))),
            );
        }
    }
    cells
}
