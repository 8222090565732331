//! Sample means with confidence intervals, and percentiles.

use statrs::distribution::{ContinuousCDF, StudentsT};

use crate::to_f64;

/// The confidence level of all intervals.
pub(crate) const CONFIDENCE: f64 = 0.95;

/// Returns the two-sided critical value of Student's t-distribution. At 95% confidence, the value
/// approaches 1.96 as the degrees of freedom grow. Returns infinity if there are zero degrees of
/// freedom.
#[must_use]
pub fn t_critical_value(degrees_of_freedom: usize, confidence: f64) -> f64 {
    let Ok(distribution) = StudentsT::new(0.0, 1.0, to_f64(degrees_of_freedom)) else {
        return f64::INFINITY;
    };
    round_portably(distribution.inverse_cdf(f64::midpoint(1.0, confidence)))
}

/// Rounds a quantile to nine decimals, because the last digits depend on the platform's logarithm.
pub(crate) fn round_portably(quantile: f64) -> f64 {
    (quantile * 1e9).round() / 1e9
}

/// The two-sided critical value of the normal distribution at [`CONFIDENCE`].
const NORMAL_CRITICAL_VALUE: f64 = 1.959_963_984_540_054;

/// The mean of independent samples, with its confidence interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Mean {
    /// The sample mean.
    pub value: f64,
    /// The sample standard deviation, with Bessel's correction. `None` for a single sample.
    pub std_dev: Option<f64>,
    /// The 95% confidence interval of the mean. `None` for a single sample.
    pub interval: Option<(f64, f64)>,
}

impl Mean {
    /// Computes the mean with an interval from Student's t-distribution. Returns `None` if there are
    /// no samples.
    #[must_use]
    pub fn from_samples(samples: &[f64]) -> Option<Mean> {
        if samples.is_empty() {
            return None;
        }
        let count = to_f64(samples.len());
        // The rounding errors of a sum would give equal samples an interval.
        let is_constant = samples.iter().all(|it| *it == samples[0]);
        let value = if is_constant { samples[0] } else { samples.iter().sum::<f64>() / count };
        let squares: f64 = samples.iter().map(|x| (x - value) * (x - value)).sum();
        if samples.len() == 1 {
            return Some(Mean { value, std_dev: None, interval: None });
        }
        let std_dev = (squares / (count - 1.0)).sqrt();
        let margin = if squares == 0.0 {
            0.0
        } else {
            std_dev / count.sqrt() * t_critical_value(samples.len() - 1, CONFIDENCE)
        };
        Some(Mean {
            value,
            std_dev: Some(std_dev),
            interval: Some((value - margin, value + margin)),
        })
    }

    /// Computes the mean of fractions, whose interval stays between 0 and 1. If each sample is 0 or
    /// 1, it is the binomial interval of Wilson (1927).
    #[must_use]
    pub fn of_fractions(samples: &[f64]) -> Option<Mean> {
        let mut mean = Mean::from_samples(samples)?;
        if mean.interval.is_some() && samples.iter().all(|it| [0.0, 1.0].contains(it)) {
            let weight = NORMAL_CRITICAL_VALUE * NORMAL_CRITICAL_VALUE / to_f64(samples.len());
            // The upper end is the lower end of the complement, so 0 and 1 are reached exactly.
            let low = |p: f64| {
                let margin = (weight * (p * (1.0 - p) + weight / 4.0)).sqrt();
                p * p / (p + weight / 2.0 + margin)
            };
            mean.interval = Some((low(mean.value), 1.0 - low(1.0 - mean.value)));
        } else if samples.iter().all(|it| (0.0..=1.0).contains(it)) {
            mean.interval = mean.interval.map(|(low, high)| (low.max(0.0), high.min(1.0)));
        }
        Some(mean)
    }

    /// Returns the bounds of the confidence interval. Both equal the mean if there is no interval.
    #[must_use]
    pub fn bounds(&self) -> (f64, f64) {
        self.interval.unwrap_or((self.value, self.value))
    }
}

/// Returns a nearest-rank percentile, or `None` if there are no samples. A `permille` of 990 gives
/// the p99.
#[must_use]
pub fn percentile(samples: &[f64], permille: u16) -> Option<f64> {
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    let rank = (sorted.len() * usize::from(permille)).div_ceil(1000);
    sorted.get(rank.max(1) - 1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares with a standard table of critical values.
    #[test]
    fn critical_values_match_the_t_table() {
        let table = [(1, 12.706), (2, 4.303), (4, 2.776), (19, 2.093), (100, 1.984)];
        for (degrees_of_freedom, expected) in table {
            assert!(
                (t_critical_value(degrees_of_freedom, 0.95) - expected).abs() < 5e-4,
                "{degrees_of_freedom}"
            );
        }
        assert!((t_critical_value(10, 0.99) - 3.169).abs() < 5e-4);
    }

    /// Computed by hand: mean 3, variance 2.5, standard error √0.5, t₄ = 2.776.
    #[test]
    fn confidence_interval_matches_hand_calculation() {
        let mean = Mean::from_samples(&[1.0, 2.0, 3.0, 4.0, 5.0])
            .expect("five samples should have a mean");
        assert_eq!(mean.value, 3.0);
        assert_eq!(mean.std_dev, Some(2.5_f64.sqrt()));
        let (low, high) = mean.bounds();
        assert!((low - 1.0367).abs() < 1e-3 && (high - 4.9633).abs() < 1e-3, "{low} {high}");
        let single = Mean::from_samples(&[7.0]).expect("one sample should have a mean");
        assert_eq!((single.interval, single.bounds()), (None, (7.0, 7.0)));
        assert_eq!(Mean::from_samples(&[]), None);
    }

    /// The expected values are from table II of Newcombe 1998, "Two-sided confidence intervals for
    /// the single proportion".
    #[test]
    fn a_probability_has_the_interval_of_wilson() {
        let table = [(81, 263, 0.2553, 0.3662), (0, 20, 0.0, 0.1611), (1, 29, 0.0061, 0.1718)];
        for (successes, runs, low, high) in table {
            let samples = Vec::from_iter((0..runs).map(|it| f64::from(it < successes)));
            let bounds = Mean::of_fractions(&samples).unwrap().bounds();
            assert!((bounds.0 - low).abs() < 1e-4 && (bounds.1 - high).abs() < 1e-4, "{bounds:?}");
        }
        assert_eq!(Mean::of_fractions(&[1.0; 5]).unwrap().bounds().1, 1.0);
        assert_eq!(Mean::of_fractions(&[0.1, 0.9]).unwrap().bounds(), (0.0, 1.0));
    }

    #[test]
    fn percentiles_use_nearest_rank() {
        let numbers: Vec<f64> = (1..=20).rev().map(f64::from).collect();
        for (permille, expected) in [(50, 1.0), (51, 2.0), (500, 10.0), (990, 20.0), (950, 19.0)] {
            assert_eq!(percentile(&numbers, permille), Some(expected));
        }
        assert_eq!(percentile(&[], 0), None);
    }
}
