//! Finds the column that a name refers to, with its label and unit.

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
    pub(super) unit: Unit,
    pub(super) is_parameter: bool,
}

impl Quantity {
    pub(super) fn axis(&self, scale: Scale) -> Axis {
        // Only the metric's own name consists of words. Its argument can be the name of a service.
        let label = match self.label.split_once('(') {
            Some((name, argument)) => format!("{}({argument}", name.replace('_', " ")),
            None => self.label.replace('_', " "),
        };
        Axis { unit: self.unit.clone(), scale, ..Axis::linear(&label) }
    }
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
            unit,
            is_parameter: true,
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

    /// Returns whether the runs have measured a metric, so that repeating them would add no value.
    #[must_use]
    pub fn is_measured(&self, label: &str) -> bool {
        let Some(column) = self.column(label) else {
            return false;
        };
        let is_complete = self.cases().all(|it| it.numbers(&column.name).len() == it.rows.len());
        is_complete || self.info.reported.contains(&column.name) || column.name == self.info.cost
    }

    /// Returns the metric with this label.
    pub(super) fn metric(&self, name: &str) -> Result<Quantity, ResultsError> {
        let quantity = |column: &str, label: &str, unit| Quantity {
            column: column.to_owned(),
            label: label.to_owned(),
            unit,
            is_parameter: false,
        };
        if name == PASSED && self.position(PASSED).is_some() {
            return Ok(quantity(PASSED, PASSED, Unit::Fraction));
        }
        let Some(column) = self.column(name) else {
            let metrics = self.info.columns.iter().map(|it| it.metric.as_str());
            let axes = self.info.axes.iter().map(|it| it.name.as_str());
            return Err(ResultsError::unknown(name, axes.chain(metrics).chain([PASSED])));
        };
        if self.cases().any(|case| !case.numbers(&column.name).is_empty()) {
            return Ok(quantity(&column.name, &column.label, column.unit.into()));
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
