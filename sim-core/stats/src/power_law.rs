//! Power laws, and the confidence interval of their exponents.
//!
//! The points of a sweep share their seeds, so their errors are correlated, and the residuals of a
//! regression can underestimate the error of its slope. The seeds are independent, so a second
//! estimate comes from the fits that each leave one seed out (Efron and Tibshirani 1993, chapter
//! 11).

use std::collections::BTreeMap;

use kernel::random::detmath::{exp, ln};

use crate::samples::{CONFIDENCE, t_critical_value};
use crate::to_f64;

/// A position `x`, with the seed and the value of each run there.
pub type SeededPoint = (f64, Vec<(String, f64)>);

/// A power law `y = factor · x^exponent`, fitted by linear regression of `ln y` on `ln x`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PowerLaw {
    /// The slope on log-log axes.
    pub exponent: f64,
    /// The value at `x = 1`.
    pub factor: f64,
    /// The half-width of the exponent's 95% confidence interval. Infinite for two points.
    pub margin: f64,
}

impl PowerLaw {
    /// Fits a power law to the means of the points whose position and mean are positive. Returns
    /// `None` if those have fewer than two distinct positions.
    #[must_use]
    pub fn fit(points: &[SeededPoint]) -> Option<PowerLaw> {
        let mut means = Vec::new();
        // For each seed, the index and the new mean of each point that has this seed.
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
        let mut law = PowerLaw::regress(&means)?;
        let exponent_without = |changes: &Vec<(usize, f64)>| {
            let mut means = means.clone();
            changes.iter().for_each(|(index, mean)| means[*index].1 = *mean);
            let is_defined = means.iter().all(|(_, mean)| *mean > 0.0);
            Some(PowerLaw::regress(&means).filter(|_| is_defined)?.exponent)
        };
        let exponents: Option<Vec<f64>> = without_seed.values().map(exponent_without).collect();
        law.margin = law.margin.max(exponents.map_or(0.0, |it| jackknife_margin(&it)));
        Some(law)
    }

    /// Evaluates the fitted curve at a positive `x`.
    #[must_use]
    pub fn evaluate(&self, x: f64) -> f64 {
        self.factor * exp(self.exponent * ln(x))
    }

    fn regress(points: &[(f64, f64)]) -> Option<PowerLaw> {
        let logs = Vec::from_iter(points.iter().map(|(x, y)| (ln(*x), ln(*y))));
        let line = Line::fit(&logs)?;
        let margin = match points.len() - 2 {
            0 => f64::INFINITY,
            spare => {
                let variance = line.residual_squares / to_f64(spare) / line.x_squares;
                variance.sqrt() * t_critical_value(spare, CONFIDENCE)
            }
        };
        Some(PowerLaw { exponent: line.slope, factor: exp(line.intercept), margin })
    }
}

/// Returns the margin of an estimate, given its values without each of the seeds.
fn jackknife_margin(estimates: &[f64]) -> f64 {
    let count = to_f64(estimates.len());
    let center = estimates.iter().sum::<f64>() / count;
    let squares: f64 = estimates.iter().map(|it| (it - center) * (it - center)).sum();
    (squares * (count - 1.0) / count).sqrt() * t_critical_value(estimates.len() - 1, CONFIDENCE)
}

/// A linear regression.
struct Line {
    slope: f64,
    intercept: f64,
    /// The sum of the squared residuals.
    residual_squares: f64,
    /// The sum of the squared deviations of `x` from its mean.
    x_squares: f64,
}

impl Line {
    /// Fits a line to pairs of `x` and `y`. Returns `None` unless `x` varies.
    fn fit(points: &[(f64, f64)]) -> Option<Line> {
        points.iter().find(|point| point.0 != points[0].0)?;
        let sum = |term: &dyn Fn(f64, f64) -> f64| -> f64 {
            points.iter().map(|(x, y)| term(*x, *y)).sum()
        };
        let mean_x = sum(&|x, _| x) / sum(&|_, _| 1.0);
        let mean_y = sum(&|_, y| y) / sum(&|_, _| 1.0);
        let x_squares = sum(&|x, _| (x - mean_x) * (x - mean_x));
        let slope = sum(&|x, y| (x - mean_x) * (y - mean_y)) / x_squares;
        let intercept = mean_y - slope * mean_x;
        let residual = |x, y| y - intercept - slope * x;
        let residual_squares = sum(&|x, y| residual(x, y) * residual(x, y));
        Some(Line { slope, intercept, residual_squares, x_squares })
    }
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
            let laws = (0..1_000).filter_map(|_| PowerLaw::fit(&sweep(rng, 10, tilt, noise)));
            let covering = laws.filter(|it| (it.exponent - 2.0).abs() < it.margin).count();
            // The standard deviation is 7, and the wider of two intervals covers more than 95%.
            assert!((925..=998).contains(&covering), "{tilt} {noise}: {covering}");
        }
    }

    /// The expected values are from `scipy.stats.linregress` (SciPy 1.17) on the logarithms of the
    /// first points.
    #[test]
    fn slope_agrees_with_scipy() {
        let points = [
            (8.0, 25.1),
            (16.0, 61.7),
            (32.0, 168.3),
            (64.0, 371.0),
            (128.0, 930.5),
            (256.0, 1977.2),
            (512.0, 4790.8),
        ];
        for (size, expected) in [(3, 1.3726379537), (5, 1.3012570554), (7, 1.2571559370)] {
            let law = PowerLaw::regress(&points[..size]).expect("the points should be usable");
            assert!((law.exponent - expected).abs() < 1e-9, "{law:?}");
        }
    }

    #[test]
    fn a_fit_requires_two_distinct_positive_points() {
        let point = |x, y| (x, vec![("1".to_owned(), y)]);
        assert_eq!(PowerLaw::fit(&[]), None);
        assert_eq!(PowerLaw::fit(&[point(2.0, 1.0), point(2.0, 3.0)]), None);
        assert_eq!(PowerLaw::fit(&[point(0.0, 1.0), point(1.0, 0.0), point(2.0, 1.0)]), None);
        let two = PowerLaw::fit(&[point(1.0, 1.0), point(2.0, 4.0), point(4.0, 0.0)]);
        assert_eq!(two.map(|it| (it.exponent.round(), it.margin)), Some((2.0, f64::INFINITY)));
    }
}
