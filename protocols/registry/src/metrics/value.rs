//! Scalar metric values.

use std::fmt;

/// The value of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricValue {
    /// A count, or a duration in nanoseconds.
    Integer(u64),
    /// A numerator and a nonzero denominator.
    Ratio(u64, u64),
}

impl From<u64> for MetricValue {
    fn from(count: u64) -> MetricValue {
        MetricValue::Integer(count)
    }
}

impl MetricValue {
    /// Returns the ratio, or `None` if the denominator is zero.
    #[must_use]
    pub fn ratio(numerator: u64, denominator: u64) -> Option<MetricValue> {
        (denominator > 0).then_some(MetricValue::Ratio(numerator, denominator))
    }

    /// Converts the value to a float for comparison.
    #[must_use]
    #[expect(
        clippy::cast_precision_loss,
        reason = "scenario bounds are below 2^53, so a larger metric exceeds them even after \
            rounding"
    )]
    pub fn to_f64(self) -> f64 {
        match self {
            MetricValue::Integer(count) => count as f64,
            MetricValue::Ratio(numerator, denominator) => numerator as f64 / denominator as f64,
        }
    }
}

/// Formats a ratio with up to six decimal places, without trailing zeros.
impl fmt::Display for MetricValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MetricValue::Integer(count) => write!(f, "{count}"),
            MetricValue::Ratio(..) => {
                let text = format!("{:.6}", self.to_f64());
                f.write_str(text.trim_end_matches('0').trim_end_matches('.'))
            }
        }
    }
}
