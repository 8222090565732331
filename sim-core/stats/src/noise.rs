//! The noise of the means of a sweep, and their agreement with a theory.
//!
//! The points share their seeds, and a seed can make all its runs more expensive. That moves the
//! whole curve, but does not change its shape, so the two kinds of noise are estimated separately,
//! as in a two-way analysis of variance.

use std::collections::BTreeMap;

use statrs::distribution::{ContinuousCDF, FisherSnedecor};

use crate::power_law::SeededPoint;
use crate::samples::{Mean, round_portably, t_critical_value};
use crate::to_f64;

/// The largest relative noise at which a form is named, or a theory is confirmed.
pub(crate) const NOISE_MAX: f64 = 0.15;
/// The relative noise of a cost with one run per point, which may hide a random one.
const SINGLE_RUN_NOISE: f64 = 0.04;
/// The least relative noise in the shape of a random cost, which covers the rounding of counts.
const ROUNDING_NOISE: f64 = 0.005;
/// The least count whose rounding changes it by no more than the noise can.
const ROUNDED_MIN: f64 = 1.0 / NOISE_MAX;
/// The confidence of each of the two tests of a theory.
const THEORY_CONFIDENCE: f64 = 0.995;

/// The way in which measured values confirm a theory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// Every run has the predicted value.
    Exact,
    /// The means deviate by no more than the noise of the runs, or their rounding, explains.
    WithinNoise,
}

impl Agreement {
    /// Compares the points with their predicted values. Returns `None` if they confirm nothing.
    #[must_use]
    pub fn of(points: &[SeededPoint], predicted: &[f64]) -> Option<Agreement> {
        let pairs = points.iter().zip(predicted).filter(|((_, runs), _)| !runs.is_empty());
        let pairs = Vec::from_iter(pairs);
        let is_exact = pairs.iter().all(|((_, runs), expected)| {
            runs.iter().all(|(_, value)| (value - *expected).abs() <= 1e-9 * expected.abs())
        });
        if is_exact {
            return (!pairs.is_empty()).then_some(Agreement::Exact);
        }
        if pairs.len() < 2 || pairs.iter().any(|(_, expected)| **expected <= 0.0) {
            return None;
        }
        let is_rounded = pairs.iter().all(|((_, runs), expected)| {
            runs.iter().all(|(_, value)| *value == expected.round() && **expected >= ROUNDED_MIN)
        });
        if is_rounded {
            return Some(Agreement::WithinNoise);
        }
        let errors = pairs.iter().map(|((_, runs), expected)| relative_errors(runs, **expected));
        let errors = Vec::from_iter(errors);
        let is_random = errors.iter().any(|runs| runs.iter().any(|it| it.1 != runs[0].1));
        (is_random && is_noise(&errors)?).then_some(Agreement::WithinNoise)
    }
}

/// The seed and the relative error of each run of a point.
type Errors<'a> = Vec<(&'a str, f64)>;

fn relative_errors(runs: &[(String, f64)], expected: f64) -> Errors<'_> {
    runs.iter().map(|(seed, value)| (seed.as_str(), value / expected - 1.0)).collect()
}

fn mean(values: impl Iterator<Item = f64>) -> Option<Mean> {
    Mean::from_samples(&Vec::from_iter(values))
}

/// Returns the mean error of each seed over the points.
fn seed_effects<'a>(points: &[Errors<'a>]) -> BTreeMap<&'a str, f64> {
    let mut sums = BTreeMap::<&str, (f64, usize)>::new();
    for (seed, error) in points.iter().flatten() {
        let (sum, count) = sums.entry(seed).or_default();
        *sum += error;
        *count += 1;
    }
    sums.into_iter().map(|(seed, (sum, count))| (seed, sum / to_f64(count))).collect()
}

/// Returns the variance of a point's mean error that the effects of the seeds do not explain.
fn shape_variance(points: &[Errors<'_>]) -> f64 {
    let effects = seed_effects(points);
    let variance = |runs: &Errors<'_>| {
        let residuals = mean(runs.iter().map(|(seed, error)| error - effects[seed]));
        let deviation = residuals.and_then(|it| it.std_dev);
        // The effects use up one point's degrees of freedom.
        deviation.map_or(SINGLE_RUN_NOISE * SINGLE_RUN_NOISE / to_f64(points.len()), |it| {
            it * it / to_f64(runs.len()) / to_f64(points.len().max(2) - 1)
        })
    };
    points.iter().map(variance).sum()
}

/// Returns the variance of the relative errors in the shape of the positive means.
pub(crate) fn relative_variance(points: &[SeededPoint]) -> f64 {
    let errors = points.iter().filter_map(|(_, runs)| {
        let mean = mean(runs.iter().map(|it| it.1))?.value;
        (mean > 0.0).then(|| relative_errors(runs, mean))
    });
    shape_variance(&Vec::from_iter(errors))
}

/// Returns whether the noise is small, and explains both the level and the shape of the errors.
fn is_noise(points: &[Errors<'_>]) -> Option<bool> {
    let effects = seed_effects(points);
    let seeds = to_f64(effects.len());
    let level = mean(effects.values().copied())?;
    let margin =
        level.std_dev? / seeds.sqrt() * t_critical_value(effects.len() - 1, THEORY_CONFIDENCE);
    let means = points.iter().filter_map(|runs| Some(mean(runs.iter().map(|it| it.1))?.value));
    let spread = mean(means)?.std_dev?;
    let variance = shape_variance(points).max(ROUNDING_NOISE * ROUNDING_NOISE);
    let freedom = to_f64(points.len() - 1);
    let distribution = FisherSnedecor::new(freedom, freedom * (seeds - 1.0)).ok()?;
    let ratio_max = round_portably(distribution.inverse_cdf(THEORY_CONFIDENCE));
    let is_close = level.value.abs() <= margin.min(NOISE_MAX / 2.0) && spread <= NOISE_MAX / 2.0;
    Some(is_close && spread * spread <= ratio_max * variance)
}
