//! A point of a chart, with the runs behind it.

use stats::Mean;

/// The values of a metric at one position of a series.
#[derive(Clone, Debug, PartialEq)]
pub struct SampledPoint {
    /// The position on the horizontal axis.
    pub x: f64,
    /// The seed and the value of each run that has a value.
    pub values: Vec<(String, f64)>,
    /// The mean of the values, or the statistic that the metric names. `None` without values.
    pub estimate: Option<Mean>,
    /// The theoretical value, if there is one.
    pub theory: Option<f64>,
    /// Whether the estimate omits work or has too few seeds.
    pub is_marked: bool,
    /// Whether the values depend on `stop.at`.
    pub is_open_ended: bool,
}
