//! Sweep metadata.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use sim_core::trace::MODEL_VERSION;

use crate::format::{Amount, Dimension, Scenario, Value};
use crate::sweep::asserted_columns::asserted_columns;
use crate::sweep::theory::Theory;

/// Sweep metadata, stored at the start of `sweep.json` and of each shard file. It depends only on the scenario file and
/// the overrides.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SweepDescription {
    /// Stormglass version.
    pub stormglass: String,
    /// File format version.
    pub format: u32,
    /// Version of the simulation semantics.
    pub model_version: u32,
    /// Scenario name.
    pub scenario: String,
    /// Hash of the ordered run IDs, the assertions, the measured metrics and the predictions. The name of the sweep
    /// directory contains a prefix of this hash.
    pub scenario_hash: String,
    /// Protocol name.
    pub protocol: String,
    /// Description of the scenario.
    pub description: String,
    /// Swept parameters and fields.
    pub axes: Vec<Axis>,
    /// Number of runs per point and variant.
    pub seeds: u32,
    /// Variant names. The empty string is the base scenario.
    pub variants: Vec<String>,
    /// Number of grid points.
    pub points: usize,
    /// Total number of runs.
    pub runs: usize,
    /// Theoretical predictions that apply to the base scenario, by metric.
    #[serde(skip_serializing_if = "BTreeMap::is_empty", default)]
    pub theory: BTreeMap<String, Theory>,
    /// Assertions on the sweep as a whole.
    pub expect: Vec<String>,
    /// The metrics that `sweep.measure` or `--measure` lists.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub measure: Vec<String>,
    /// The columns of the metrics that the base scenario asserts.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub asserted: Vec<String>,
}

impl PartialEq for SweepDescription {
    fn eq(&self, other: &SweepDescription) -> bool {
        // Serialization is canonical, so equal values produce equal JSON.
        serde_json::to_string(self).ok() == serde_json::to_string(other).ok()
    }
}

/// A swept parameter or field, with its values.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Axis {
    /// Parameter name or field path.
    pub name: String,
    /// The values as JSON numbers, strings or booleans.
    pub values: Vec<Box<RawValue>>,
    /// The values in base units (`ns`, `bytes` or `bit/s`), if they are durations, sizes or rates.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub numeric_values: Option<NumericValues>,
}

/// Axis values converted to a base unit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NumericValues {
    /// Base unit: `ns`, `bytes` or `bit/s`.
    pub unit: String,
    /// One number per axis value.
    pub numbers: Vec<f64>,
}

pub(super) fn describe(
    scenario: &Scenario,
    variants: Vec<String>,
    points: usize,
) -> SweepDescription {
    let sweep = &scenario.sweep;
    let axes = sweep.axes.iter().map(|axis| {
        let values = axis.values.iter().map(to_json).collect();
        Axis {
            name: axis.name.clone(),
            values,
            numeric_values: numeric_values(&axis.values),
        }
    });
    let seeds = sweep.seeds.count();
    let name = scenario.protocol_text.split('(').next().unwrap_or_default();
    SweepDescription {
        stormglass: env!("CARGO_PKG_VERSION").to_owned(),
        format: 1,
        model_version: MODEL_VERSION,
        scenario: scenario.name.clone(),
        scenario_hash: String::new(),
        protocol: name.to_owned(),
        description: scenario.description.clone(),
        axes: axes.collect(),
        seeds,
        points,
        runs: points * variants.len() * seeds as usize,
        variants,
        theory: BTreeMap::new(),
        measure: sweep.measure.clone(),
        asserted: asserted_columns(scenario)
            .map(|(column, ..)| column)
            .collect(),
        expect: sweep
            .expect
            .iter()
            .map(|assertion| assertion.text.clone())
            .collect(),
    }
}

/// Converts the values to their base unit. Returns `None` unless all are quantities of the same dimension.
fn numeric_values(values: &[Value]) -> Option<NumericValues> {
    let amount = |value: &Value| match value {
        Value::Amount(amount) => Some(*amount),
        _ => None,
    };
    let amounts: Vec<Amount> = values.iter().map(amount).collect::<Option<_>>()?;
    let first = amounts.first()?.dimension;
    let unit = match first {
        Dimension::Time => "ns",
        Dimension::Size => "bytes",
        Dimension::Rate => "bit/s",
    };
    let have_same_dimension = amounts.iter().all(|amount| amount.dimension == first);
    have_same_dimension.then(|| NumericValues {
        unit: unit.to_owned(),
        numbers: amounts.iter().map(|amount| amount.value).collect(),
    })
}

fn to_json(value: &Value) -> Box<RawValue> {
    let json = match value {
        Value::Text(_) | Value::Amount(_) => serde_json::Value::from(value.to_string()).to_string(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
    };
    // Finite numbers and booleans print as valid JSON, and strings were quoted above.
    RawValue::from_string(json).unwrap_or_else(|_| RawValue::NULL.to_owned())
}
