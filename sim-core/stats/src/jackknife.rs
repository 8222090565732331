//! The confidence interval of a fitted exponent.
//!
//! The points of a sweep share their seeds, so their errors are correlated, and the residuals of a
//! regression do not estimate the error of its slope. The seeds are independent, so the interval
//! comes from the fits that each leave one seed out (Efron and Tibshirani 1993, chapter 11).

use std::collections::BTreeMap;

use crate::samples::{CONFIDENCE, t_critical_value};
use crate::{PowerLaw, to_f64};

/// A position `x`, with the seed and the value of each run there.
pub type SeededPoint = (f64, Vec<(String, f64)>);

/// A smaller margin is a rounding error.
const MARGIN_MIN: f64 = 1e-9;

/// Returns the 95% confidence interval of the exponent of a [`PowerLaw`] through the means.
///
/// Returns `None` if the exponent does not depend on the seed, or if a point has no positive mean
/// without one of its seeds.
#[must_use]
pub fn exponent_interval(points: &[SeededPoint]) -> Option<(f64, f64)> {
    let mut means = Vec::new();
    // For each seed, the position and the new mean of each point that has this seed.
    let mut without_seed = BTreeMap::<&str, Vec<(usize, f64)>>::new();
    for (x, runs) in points {
        let sum: f64 = runs.iter().map(|(_, value)| value).sum();
        if *x > 0.0 && sum > 0.0 {
            for (seed, value) in runs {
                let mean = (sum - value) / to_f64(runs.len() - 1);
                without_seed.entry(seed).or_default().push((means.len(), mean));
            }
            means.push((*x, sum / to_f64(runs.len())));
        }
    }
    let exponent = PowerLaw::fit(&means)?.exponent;
    let mut exponents = Vec::new();
    for changes in without_seed.values() {
        let mut means = means.clone();
        changes.iter().for_each(|(index, mean)| means[*index].1 = *mean);
        exponents.push(PowerLaw::fit(&means).filter(|it| it.skipped == 0)?.exponent);
    }
    let count = to_f64(exponents.len());
    let center = exponents.iter().sum::<f64>() / count;
    let squares: f64 = exponents.iter().map(|it| (it - center) * (it - center)).sum();
    let standard_error = (squares * (count - 1.0) / count).sqrt();
    let margin = standard_error * t_critical_value(exponents.len() - 1, CONFIDENCE);
    (margin > MARGIN_MIN).then_some((exponent - margin, exponent + margin))
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    /// Returns runs with the mean `x²`. Each seed tilts all its runs by up to `tilt`.
    fn sweep(rng: &mut ChaCha8Rng, seeds: u32, tilt: f64, noise: f64) -> Vec<SeededPoint> {
        let mut points = [4.0, 8.0, 16.0, 32.0, 64.0].map(|x| (x, Vec::new()));
        for seed in 0..seeds {
            let slope = tilt * rng.random_range(-1.0..1.0);
            for (index, (x, runs)) in points.iter_mut().enumerate() {
                let error = slope * to_f64(index) + noise * rng.random_range(-1.0..1.0);
                runs.push((seed.to_string(), *x * *x * (1.0 + error)));
            }
        }
        points.to_vec()
    }

    #[test]
    fn coverage_does_not_depend_on_the_correlation_of_the_points() {
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        for (tilt, noise) in [(0.0, 0.2), (0.1, 0.01), (0.05, 0.1)] {
            let intervals =
                (0..1_000).filter_map(|_| exponent_interval(&sweep(rng, 10, tilt, noise)));
            let covering = intervals.filter(|(low, high)| (*low..*high).contains(&2.0)).count();
            // The standard deviation is 7.
            assert!((925..=975).contains(&covering), "{tilt} {noise}: {covering}");
        }
    }

    #[test]
    fn an_interval_needs_seeds_that_differ() {
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        assert_eq!(exponent_interval(&sweep(rng, 1, 0.1, 0.1)), None);
        assert_eq!(exponent_interval(&sweep(rng, 5, 0.0, 0.0)), None);
    }
}
