//! Finds the column that a name refers to, with its label and unit.

use stats::Mean;

use super::aggregate::Aggregate;
use super::{Column, Results, ResultsError};
use crate::chart::{Axis, Scale, Unit};

/// The column that is 1 for a run that passed and 0 for any other run.
pub const PASSED: &str = "passed";
/// The column of the messages that a protocol also sends without requests.
pub(super) const BACKGROUND_SENDS: &str = "background_sends";

/// A parameter or a metric in the results of one sweep.
#[derive(Clone, Debug)]
pub(super) struct Quantity {
    /// The header in `runs.csv`.
    pub(super) column: String,
    /// The name that the user knows it by.
    pub(super) label: String,
    /// The name in titles and on axes.
    pub(super) words: String,
    pub(super) unit: Unit,
    pub(super) is_parameter: bool,
    /// The statistic that combines the runs of a point.
    pub(super) aggregate: Aggregate,
}

impl Quantity {
    /// Combines the values of the runs of a point.
    pub(super) fn combine(&self, values: &[f64]) -> Option<Mean> {
        self.aggregate.of(values, &self.unit)
    }

    pub(super) fn axis(&self, scale: Scale) -> Axis {
        Axis { unit: self.unit.clone(), scale, ..Axis::linear(&self.words) }
    }
}

/// Returns a parameter or the path of a field in words, such as `fanout` for `protocol.fanout`.
pub(super) fn parameter_words(name: &str) -> String {
    name.strip_prefix("protocol.").unwrap_or(name).replace(['.', '_'], " ")
}

/// Returns a metric in words, such as `p99 call latency` for `p99(call_latency)`. Other arguments
/// are unchanged, because they can be the names of services.
fn metric_words(Column { label, metric, .. }: &Column) -> String {
    let metric = metric.split('(').next().unwrap_or_default();
    let words = match metric {
        "sends" => "messages sent by the protocol".to_owned(),
        "workload_sends" => "total messages of all requests".to_owned(),
        name => name.replace('_', " "),
    };
    label.replace(&format!("({metric})"), &format!(" {metric}")).replacen(metric, &words, 1)
}

impl Results {
    /// Returns a parameter of the scenario, whether or not it varies.
    pub(super) fn parameter(&self, name: &str) -> Option<Quantity> {
        // A parameter has a prefix if its name is that of another column. Parameters precede the
        // verdict.
        let mut columns = [format!("param_{name}"), name.to_owned()].into_iter();
        let column = columns.find(|it| self.position(it).is_some())?;
        let unit = match self.info.numeric_values(name).map(|it| it.unit.as_str()) {
            None => Unit::None,
            Some("ns") => Unit::Nanoseconds,
            Some("bytes") => Unit::Bytes,
            Some(unit) => Unit::Named(unit.to_owned()),
        };
        (self.position(&column) < self.position("verdict")).then(|| Quantity {
            column,
            label: name.to_owned(),
            words: if self.info.counts_nodes && self.info.size.as_deref() == Some(name) {
                "number of nodes".to_owned()
            } else {
                parameter_words(name)
            },
            unit,
            is_parameter: true,
            aggregate: Aggregate::Mean,
        })
    }

    /// Returns whether `name` is a parameter of the scenario.
    #[must_use]
    pub fn has_parameter(&self, name: &str) -> bool {
        self.parameter(name).is_some()
    }

    /// Returns the column of a metric in its canonical spelling.
    fn column(&self, label: &str) -> Option<&Column> {
        self.info.columns.iter().find(|it| it.label == label || it.short_label == label)
    }

    /// Returns the statistic over seeds that a label names, and the metric of each run.
    fn split_aggregate<'l>(&self, label: &'l str) -> Option<(Aggregate, &'l str)> {
        let (name, metric) = label.strip_suffix(')')?.split_once('(')?;
        // A statistic of a distribution or a gauge without a window is that of each run.
        let base = metric.split('(').next().filter(|_| !metric.contains(' '));
        let mut columns = self.info.columns.iter().filter(|it| it.metric.split('(').next() == base);
        let is_of_run = columns.any(|it| !it.label.starts_with(&it.metric));
        Some((Aggregate::named(name).filter(|_| !is_of_run)?, metric))
    }

    /// Returns the metric that each run must measure for a chart of `label`.
    #[must_use]
    pub fn metric_of_runs(&self, label: &str) -> String {
        self.split_aggregate(label).map_or(label, |(_, metric)| metric).to_owned()
    }

    /// Returns whether the runs have measured a metric, so that repeating them would add no value.
    #[must_use]
    pub fn is_measured(&self, label: &str) -> bool {
        let Some(column) = self.column(label) else {
            return false;
        };
        let is_complete = self.cases().all(|it| it.numbers(&column.name).len() == it.rows.len());
        is_complete || self.is_reported(label)
    }

    /// Returns whether the sweep has a metric as a cost, or has predicted, asserted or requested it.
    #[must_use]
    pub fn is_reported(&self, label: &str) -> bool {
        let mut names = self.info.series.iter().flat_map(|it| &it.costs).chain(&self.info.reported);
        self.column(label).is_some_and(|column| names.any(|it| *it == column.name))
    }

    /// Returns the metric with this label, which can have a statistic over seeds.
    pub(super) fn metric(&self, label: &str) -> Result<Quantity, ResultsError> {
        let Some((aggregate, metric)) = self.split_aggregate(label) else {
            return self.mean_of(label);
        };
        let mean = self.mean_of(metric)?;
        let name = label.split('(').next().unwrap_or_default();
        let words = format!("{name} over seeds of {}", mean.words);
        Ok(Quantity { label: label.to_owned(), words, aggregate, ..mean })
    }

    fn mean_of(&self, name: &str) -> Result<Quantity, ResultsError> {
        let quantity = |column: &str, label: &str, words, unit| Quantity {
            column: column.to_owned(),
            label: label.to_owned(),
            words,
            unit,
            is_parameter: false,
            aggregate: Aggregate::Mean,
        };
        if name == PASSED && self.position(PASSED).is_some() {
            return Ok(quantity(PASSED, PASSED, "runs that passed".to_owned(), Unit::Fraction));
        }
        let Some(column) = self.column(name) else {
            let metrics = self.info.columns.iter().map(|it| it.metric.as_str());
            let axes = self.info.axes.iter().map(|it| it.name.as_str());
            return Err(ResultsError::unknown(name, axes.chain(metrics).chain([PASSED])));
        };
        if self.cases().any(|case| !case.numbers(&column.name).is_empty()) {
            return Ok(quantity(
                &column.name,
                &column.label,
                metric_words(column),
                column.unit.into(),
            ));
        }
        let scenario = self.info.scenario.clone();
        let metric = column.label.clone();
        Err(if self.is_measured(name) {
            ResultsError::NoValue { scenario, metric }
        } else {
            ResultsError::NotMeasured { scenario, metric }
        })
    }

    /// Returns the parameter with this name, or else the metric.
    pub(super) fn quantity(&self, name: &str) -> Result<Quantity, ResultsError> {
        self.parameter(name).map_or_else(|| self.metric(name), Ok)
    }
}
