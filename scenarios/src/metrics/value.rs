//! Scalar metric values.

use std::fmt;

/// The value of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricValue {
    /// A count, or a duration in nanoseconds.
    Whole(u64),
    /// A numerator and a nonzero denominator.
    Ratio(u64, u64),
}

impl From<u64> for MetricValue {
    fn from(count: u64) -> MetricValue {
        MetricValue::Whole(count)
    }
}

impl MetricValue {
    /// Returns the ratio of `part` to `whole`, or `None` if `whole` is zero.
    #[must_use]
    pub fn ratio(part: u64, whole: u64) -> Option<MetricValue> {
        (whole > 0).then_some(MetricValue::Ratio(part, whole))
    }

    /// Converts the value to a float for comparison.
    #[must_use]
    #[expect(
        clippy::cast_precision_loss,
        reason = "scenario bounds are below 2^53, so a larger metric exceeds them even after rounding"
    )]
    pub fn number(self) -> f64 {
        match self {
            MetricValue::Whole(count) => count as f64,
            MetricValue::Ratio(part, whole) => part as f64 / whole as f64,
        }
    }
}

/// Formats a ratio with up to six decimal places, without trailing zeros.
impl fmt::Display for MetricValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MetricValue::Whole(count) => write!(f, "{count}"),
            MetricValue::Ratio(..) => {
                let text = format!("{:.6}", self.number());
                f.write_str(text.trim_end_matches('0').trim_end_matches('.'))
            }
        }
    }
}
