//! The contents of `sweep.json`. Unknown fields are ignored for forward compatibility.

use std::collections::{BTreeMap, BTreeSet};

use kernel::property::MetricUnit;
use serde::Deserialize;

use super::ResultsError;

/// The configuration of a sweep.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct SweepInfo {
    /// The name of the scenario.
    pub scenario: String,
    /// The names of the variants. The empty string is the base scenario.
    #[serde(default)]
    pub variants: Vec<String>,
    /// The protocol name of each variant. A name is empty if the protocol differs between points.
    #[serde(default)]
    pub protocols: Vec<String>,
    /// A one-line description of the scenario.
    #[serde(default)]
    pub description: String,
    /// The parameters that were varied.
    #[serde(default)]
    pub axes: Vec<Parameter>,
    /// The version of the model that produced the rows.
    #[serde(default)]
    pub model_version: u32,
    /// The builds that produced the rows. Empty unless the results are read as they were saved.
    #[serde(default)]
    pub builds: Vec<String>,
    /// The number of runs per point.
    #[serde(default)]
    pub seeds: u64,
    /// The theoretical predictions, by variant and metric.
    #[serde(default)]
    pub theory: Vec<Theory>,
    /// The numeric columns that the rows can have.
    #[serde(default)]
    pub columns: Vec<Column>,
    /// The parameter that sets the number of nodes, if that varies.
    #[serde(default)]
    pub size: Option<String>,
    /// Whether the values of that parameter are the numbers of nodes themselves.
    #[serde(default)]
    pub counts_nodes: bool,
    /// The columns that a chart shows by default, by series.
    pub series: Vec<SeriesCosts>,
    /// The columns of the metrics that the sweep predicts, asserts or requests.
    #[serde(default)]
    pub reported: Vec<String>,
}

/// The cost of some points of one variant.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct SeriesCosts {
    /// The variant. Empty for the base scenario.
    pub variant: String,
    /// The cells of the points in the column `point`.
    pub points: BTreeSet<String>,
    /// The columns that state the cost.
    pub costs: Vec<String>,
    /// The points whose values omit work, by column.
    #[serde(default)]
    pub incomplete: BTreeMap<String, BTreeSet<String>>,
    /// The columns whose values depend on `stop.at`.
    #[serde(default)]
    pub open_ended: BTreeSet<String>,
}

/// A numeric column of `runs.csv`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Column {
    /// The header in `runs.csv`, such as `call_latency_ns_p99`.
    pub name: String,
    /// The expression that assertions and options use, such as `p99(call_latency)`.
    pub label: String,
    /// The label without its statistic, if that is the default one. Otherwise empty.
    #[serde(default)]
    pub short_label: String,
    /// The metric that the column is computed from, such as `call_latency`.
    pub metric: String,
    /// The unit of the values.
    pub unit: MetricUnit,
}

/// A parameter and its values.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Parameter {
    /// The name of the parameter, and of its column.
    pub name: String,
    /// The parameter's values, in order.
    #[serde(default)]
    pub values: Vec<serde_json::Value>,
    /// The numeric form of the values, if they have a unit.
    #[serde(default)]
    pub numeric_values: Option<NumericValues>,
}

/// The numeric form of parameter values that have a unit.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct NumericValues {
    /// The unit: `ns`, `bytes` or `bit/s`.
    pub unit: String,
    /// One number per value.
    pub numbers: Vec<f64>,
}

/// The theoretical prediction for a metric.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Theory {
    /// The variant that the prediction applies to. Empty for the base scenario.
    pub variant: String,
    /// The column of the predicted metric.
    pub metric: String,
    /// A formula over the parameters, such as `n*(n-1)`. Empty if the prediction is a table of
    /// values.
    pub formula: String,
    /// The citation. May be empty.
    #[serde(default)]
    pub source: String,
}

impl SweepInfo {
    /// Returns the numeric values of a parameter, if they have a unit.
    pub(super) fn numeric_values(&self, parameter: &str) -> Option<&NumericValues> {
        let found = self.axes.iter().find(|axis| axis.name == parameter)?;
        found.numeric_values.as_ref()
    }

    /// Returns the numeric form of a value that has a unit.
    pub(super) fn numeric_value(&self, parameter: &str, value: &str) -> Option<f64> {
        let axis = self.axes.iter().find(|axis| axis.name == parameter)?;
        let index = axis.values.iter().position(|candidate| candidate == value)?;
        axis.numeric_values.as_ref()?.numbers.get(index).copied()
    }

    pub(super) fn parse(text: &str) -> Result<SweepInfo, ResultsError> {
        serde_json::from_str(text)
            .map_err(|error| ResultsError::InvalidSweepJson(error.to_string()))
    }

    /// Returns the protocol name of a variant, or an empty string if it has several.
    pub(super) fn protocol(&self, variant: &str) -> &str {
        let mut protocols = self.variants.iter().zip(&self.protocols);
        protocols.find(|(name, _)| *name == variant).map_or("", |(_, protocol)| protocol)
    }

    pub(super) fn theory_of(&self, variant: &str, metric: &str) -> Option<&Theory> {
        self.theory.iter().find(|it| it.variant == variant && it.metric == metric)
    }

    /// Returns the legend label of a theoretical curve: the typeset formula, such as `n(n−1)`, the
    /// citation, or both, after the word `theory`.
    pub(super) fn theory_label(&self, variant: &str, metric: &str) -> String {
        let (formula, source) =
            self.theory_of(variant, metric).map_or(("", ""), |it| (&it.formula, &it.source));
        match (typeset(formula).as_str(), source) {
            ("", "") => "theory".to_owned(),
            ("", label) | (label, "") => format!("theory: {label}"),
            (formula, source) => format!("theory: {formula} ({source})"),
        }
    }
}

/// Replaces the operators of a formula. A product has no sign where a textbook has none.
fn typeset(formula: &str) -> String {
    let mut text = String::new();
    for factor in formula.split('*') {
        let follows_number = text.ends_with(|it: char| it.is_ascii_digit());
        let is_juxtaposed =
            factor.starts_with('(') || follows_number && factor.starts_with(char::is_alphabetic);
        if !text.is_empty() && !is_juxtaposed {
            text.push('·');
        }
        text += factor;
    }
    text.replace('-', "−")
}
