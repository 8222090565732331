//! A parameter sweep, as specified in a scenario: its axes, the seeds for each point, and its assertions. A point is
//! one combination of axis values.

use super::sweep_assertions::SweepAssertion;
use crate::syntax::expr::Value;
use crate::syntax::resolved::RonValue;
use crate::syntax::source_span::SourceSpan;

/// The contents of the `sweep` field. The default is a single point with a single run.
#[derive(Clone, Debug, PartialEq)]
pub struct Sweep {
    /// The axes in file order. The last axis varies fastest.
    pub axes: Vec<SweepAxis>,
    /// The names of axes that vary in lockstep. They act as a single axis, which takes the position of the first of
    /// them in `axes`.
    pub zip: Vec<String>,
    /// A Boolean expression that selects the points to run.
    pub condition: Option<String>,
    /// The seeds to run at each point.
    pub seeds: SweepSeeds,
    /// The assertions over the aggregated runs.
    pub expect: Vec<SweepAssertion>,
    /// Per-run metrics to measure in addition to those that assertions use.
    pub measure: Vec<String>,
    /// Predictions from the literature, shown next to the measurements.
    pub theory: Vec<Prediction>,
    /// The citation for the predictions, such as `Demers et al. 1987, table 1`. May be empty.
    pub source: String,
}

/// A prediction from the literature for one metric.
#[derive(Clone, Debug, PartialEq)]
pub struct Prediction {
    /// The name of a per-run metric.
    pub metric: String,
    /// The predicted values.
    pub values: PredictedValues,
}

/// Predicted values, given as a formula or as a table.
#[derive(Clone, Debug, PartialEq)]
pub enum PredictedValues {
    /// An expression over the parameters of a point.
    Formula(String),
    /// A table: the name of the first axis, and pairs that map a value of that axis to a prediction.
    Table(String, Vec<(f64, f64)>),
}

/// A parameter or scenario field to vary, and its values.
#[derive(Clone, Debug, PartialEq)]
pub struct SweepAxis {
    /// The parameter name or field path, such as `network.loss`.
    pub name: String,
    /// Whether `name` is a field path rather than a parameter.
    pub is_field: bool,
    /// The values. The list is not empty and has no duplicates.
    pub values: Vec<Value>,
    /// The source location of the axis.
    pub span: SourceSpan,
}

impl SweepAxis {
    /// Returns the `-p` or `--set` argument that sets this axis to `value`.
    #[must_use]
    pub fn assignment(&self, value: &Value) -> String {
        match value {
            Value::Text(text) if !self.is_field => {
                format!("{}={}", self.name, RonValue::text(text).to_line())
            }
            other => format!("{}={other}", self.name),
        }
    }
}

/// The seeds for the runs at each point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SweepSeeds {
    /// The number of runs. Their seeds are derived from the scenario's seed and the values of the point.
    Derived(u32),
    /// An explicit list of seeds, used at every point.
    Explicit(Vec<u64>),
}

impl Default for SweepSeeds {
    fn default() -> SweepSeeds {
        SweepSeeds::Derived(1)
    }
}

impl SweepSeeds {
    /// Returns the number of runs per point.
    #[must_use]
    pub fn count(&self) -> u32 {
        match self {
            SweepSeeds::Derived(count) => *count,
            SweepSeeds::Explicit(seeds) => u32::try_from(seeds.len()).unwrap_or(u32::MAX),
        }
    }
}
