//! Sweep metadata.

use engine::trace::MODEL_VERSION;
use format::{Amount, Dimension, Scenario, Value};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::columns::Column;
use crate::theory::Theory;

/// The version of the format of shard files and results.
pub(crate) const FORMAT: u32 = 2;

/// Sweep metadata, stored at the start of `sweep.json` and of each shard file. It depends only on
/// the scenario file and the overrides.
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
    /// Hash of the ordered run IDs, the assertions, the measured metrics and the predictions. The
    /// name of the sweep directory contains a prefix of this hash.
    pub scenario_hash: String,
    /// Description of the scenario.
    pub description: String,
    /// Swept parameters and fields.
    pub axes: Vec<Axis>,
    /// Number of runs per point and variant.
    pub seeds: u32,
    /// Variant names. The empty string is the base scenario.
    pub variants: Vec<String>,
    /// The protocol name of each variant. A name is empty if the protocol differs between points.
    #[serde(default)]
    pub protocols: Vec<String>,
    /// Number of grid points.
    pub points: usize,
    /// Total number of runs.
    pub runs: usize,
    /// The theoretical predictions, by variant and metric.
    #[serde(default)]
    pub theory: Vec<Theory>,
    /// Assertions on the sweep as a whole.
    pub expect: Vec<String>,
    /// The numeric columns that the rows can have.
    #[serde(default)]
    pub columns: Vec<Column>,
    /// The axis that sets the number of nodes, if that varies.
    #[serde(default)]
    pub size: Option<String>,
    /// Whether the values of that axis are the numbers of nodes themselves.
    #[serde(default)]
    pub counts_nodes: bool,
    /// The columns of the metrics that `sweep` or an option names.
    #[serde(default)]
    pub requested: Vec<String>,
    /// The columns of the metrics that the scenario predicts, asserts or requests.
    #[serde(default)]
    pub reported: Vec<String>,
}

impl SweepDescription {
    /// Returns the column with this name.
    #[must_use]
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// Adds what the scenario of one point contributes. The variants of the first point must come
    /// first, in order.
    pub(super) fn add_scenario(
        &mut self,
        variant: usize,
        scenario: &Scenario,
        columns: Vec<Column>,
    ) {
        let display_name = scenario.protocol.instrumentation.display_name.as_deref();
        let protocol = display_name.unwrap_or(scenario.protocol_name);
        match self.protocols.get_mut(variant) {
            None => self.protocols.push(protocol.to_owned()),
            Some(name) if name != protocol => name.clear(),
            Some(_) => (),
        }
        for column in columns {
            if self.column(&column.name).is_none() {
                self.columns.push(column);
            }
        }
    }

    /// Adds a prediction. If the points of a variant have different formulas, the prediction has
    /// none.
    pub(super) fn add_theory(&mut self, theory: Theory) {
        let is_same_curve = |other: &&mut Theory| {
            (&other.variant, &other.metric) == (&theory.variant, &theory.metric)
        };
        match self.theory.iter_mut().find(is_same_curve) {
            None => self.theory.push(theory),
            Some(other) if other.formula != theory.formula => other.formula.clear(),
            Some(_) => (),
        }
    }

    /// Returns the distinct columns with these labels, once all columns are known.
    pub(super) fn columns_of(&self, labels: &[String]) -> Vec<String> {
        let mut names = Vec::new();
        for label in labels {
            let is_named = |it: &&Column| it.label == *label || it.short_label == *label;
            if let Some(column) = self.columns.iter().find(is_named)
                && !names.contains(&column.name)
            {
                names.push(column.name.clone());
            }
        }
        names
    }
}

impl PartialEq for SweepDescription {
    fn eq(&self, other: &SweepDescription) -> bool {
        // Serialization is canonical, so equal values produce equal JSON. Another release with the
        // same model plans the same sweep, although it may offer other metrics.
        let other = SweepDescription {
            stormglass: self.stormglass.clone(),
            columns: self.columns.clone(),
            ..other.clone()
        };
        serde_json::to_string(self).ok() == serde_json::to_string(&other).ok()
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

impl Axis {
    /// Returns whether the name is a usual one for the number of nodes.
    pub(crate) fn is_named_like_size(&self) -> bool {
        matches!(self.name.as_str(), "n" | "nodes")
    }

    /// Returns whether all values are numbers, with or without a unit.
    pub(crate) fn is_numeric(&self) -> bool {
        let is_number = |value: &RawValue| value.get().parse::<f64>().is_ok();
        self.numeric_values.is_some() || self.values.iter().all(|it| is_number(it))
    }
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
        Axis { name: axis.name.clone(), values, numeric_values: numeric_values(&axis.values) }
    });
    let seeds = sweep.seeds.count();
    SweepDescription {
        stormglass: env!("CARGO_PKG_VERSION").to_owned(),
        format: FORMAT,
        model_version: MODEL_VERSION,
        scenario: scenario.name.clone(),
        scenario_hash: String::new(),
        description: scenario.description.clone(),
        axes: axes.collect(),
        seeds,
        points,
        runs: points * variants.len() * seeds as usize,
        variants,
        protocols: Vec::new(),
        theory: Vec::new(),
        columns: Vec::new(),
        size: None,
        counts_nodes: false,
        requested: Vec::new(),
        reported: Vec::new(),
        expect: sweep.expect.iter().map(|assertion| assertion.text.clone()).collect(),
    }
}

/// Converts the values to their base unit. Returns `None` unless all are quantities of the same
/// dimension.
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
