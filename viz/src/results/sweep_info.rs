//! The contents of `sweep.json`. Unknown fields are ignored for forward compatibility.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::ResultsError;

/// The supported format version of results directories.
const FORMAT: u64 = 1;

/// The configuration of a sweep.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct SweepInfo {
    /// The format version of the directory.
    pub format: u64,
    /// The name of the scenario.
    pub scenario: String,
    /// The name of the protocol.
    #[serde(default)]
    pub protocol: String,
    /// A one-line description of the scenario.
    #[serde(default)]
    pub description: String,
    /// The parameters that were varied.
    #[serde(default)]
    pub axes: Vec<Parameter>,
    /// The builds that produced the rows. Empty if not recorded.
    #[serde(default)]
    pub builds: Vec<String>,
    /// The number of runs per point.
    #[serde(default)]
    pub seeds: u64,
    /// Theoretical costs by metric, where known.
    #[serde(default)]
    pub theory: BTreeMap<String, Theory>,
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
    /// A formula over the parameters, such as `n*(n-1)`. Empty if the prediction is a table of values.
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
        let index = axis
            .values
            .iter()
            .position(|candidate| candidate == value)?;
        axis.numeric_values.as_ref()?.numbers.get(index).copied()
    }

    pub(super) fn parse(text: &str) -> Result<SweepInfo, ResultsError> {
        let info: SweepInfo = serde_json::from_str(text)
            .map_err(|error| ResultsError::InvalidSweepJson(error.to_string()))?;
        if info.format == FORMAT {
            Ok(info)
        } else {
            Err(ResultsError::UnsupportedFormat(info.format))
        }
    }

    /// Returns the legend label for a metric's theoretical curve: the typeset formula, such as `n·(n−1)`, the citation,
    /// or both.
    pub(super) fn theory(&self, metric: &str) -> Option<String> {
        let Theory { formula, source } = self.theory.get(metric)?;
        let formula = formula.replace('*', "·").replace('-', "−");
        Some(match (formula.as_str(), source.as_str()) {
            ("", "") => return None,
            ("", source) => source.to_owned(),
            (_, "") => formula,
            (_, source) => format!("{formula} ({source})"),
        })
    }
}
