//! Fits a power law to measured costs, and finds the complexity class that matches them best.
//!
//! The fits use least squares (Draper and Smith, *Applied Regression Analysis*, chapter 1).
//! Complexity classes are compared by their Bayesian information criterion (BIC). A difference
//! above 10 is very strong evidence (Kass and Raftery 1995).

use std::fmt;

use kernel::random::detmath::{exp, ln};

use crate::to_f64;

/// A power law `y = factor · x^exponent`, fitted by linear regression of `ln y` on `ln x`.
#[derive(Clone, Debug, PartialEq)]
pub struct PowerLaw {
    /// The slope on log-log axes.
    pub exponent: f64,
    /// The value at `x = 1`.
    pub factor: f64,
    /// The fraction of the variance of `ln y` that the fit explains.
    pub r_squared: f64,
    /// The root mean square of the residuals of `ln y`. Small values approximate the relative
    /// error.
    pub error: f64,
    /// The number of points used.
    pub points: usize,
    /// The number of points skipped because a coordinate is not positive and finite.
    pub skipped: usize,
    /// The exponents fitted separately to the lower and upper half of the points, sorted by `x`. If
    /// the number of points is odd, the middle point belongs to both halves. `None` if a half has
    /// fewer than three points.
    pub half_exponents: Option<(f64, f64)>,
    /// Whether the exponents of the two halves differ by more than three standard errors and by
    /// more than 0.01, the printed precision. If so, the exponent should not be extrapolated to
    /// larger `x`.
    pub slope_drifts: bool,
}

impl PowerLaw {
    /// Fits a power law. Returns `None` if the usable points have fewer than two distinct values of
    /// `x`.
    #[must_use]
    pub fn fit(points: &[(f64, f64)]) -> Option<PowerLaw> {
        let usable_points = positive_points(points);
        let mut logs: Vec<(f64, f64)> =
            usable_points.iter().map(|(x, y)| (ln(*x), ln(*y))).collect();
        logs.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        let line = Regression::fit(&logs)?;
        let (halves, slope_drifts) = half_slopes(&logs);
        Some(PowerLaw {
            exponent: line.slope,
            factor: exp(line.intercept),
            r_squared: line.r_squared,
            error: (line.residual_squares / to_f64(logs.len())).sqrt(),
            points: logs.len(),
            skipped: points.len() - usable_points.len(),
            half_exponents: halves,
            slope_drifts,
        })
    }

    /// Returns whether the fit is good enough to report. This requires more than two points (any
    /// two fit exactly), a small error and a stable slope.
    #[must_use]
    pub fn is_good_fit(&self) -> bool {
        self.points > 2 && self.error <= GOOD_FIT_ERROR_MAX && !self.slope_drifts
    }

    /// Evaluates the fitted curve at a positive `x`.
    #[must_use]
    pub fn evaluate(&self, x: f64) -> f64 {
        self.factor * exp(self.exponent * ln(x))
    }
}

/// A common complexity class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ComplexityClass {
    /// Θ(1).
    Constant,
    /// Θ(log n).
    Logarithmic,
    /// Θ(n).
    Linear,
    /// Θ(n log n).
    Linearithmic,
    /// Θ(n²).
    Quadratic,
    /// Θ(n³).
    Cubic,
}

impl ComplexityClass {
    /// All classes, from the slowest-growing to the fastest-growing.
    pub const ALL: [ComplexityClass; 6] = [
        ComplexityClass::Constant,
        ComplexityClass::Logarithmic,
        ComplexityClass::Linear,
        ComplexityClass::Linearithmic,
        ComplexityClass::Quadratic,
        ComplexityClass::Cubic,
    ];

    /// Evaluates the growth function at a positive `x`, using the natural logarithm.
    #[must_use]
    pub fn evaluate(self, x: f64) -> f64 {
        match self {
            ComplexityClass::Constant => 1.0,
            ComplexityClass::Logarithmic => ln(x),
            ComplexityClass::Linear => x,
            ComplexityClass::Linearithmic => x * ln(x),
            ComplexityClass::Quadratic => x * x,
            ComplexityClass::Cubic => x * x * x,
        }
    }

    /// Formats the growth function with `name` as its variable.
    #[must_use]
    pub fn format(self, name: &str) -> String {
        match self {
            ComplexityClass::Constant => "constant".to_owned(),
            ComplexityClass::Logarithmic => format!("log {name}"),
            ComplexityClass::Linear => name.to_owned(),
            ComplexityClass::Linearithmic => format!("{name}·log {name}"),
            ComplexityClass::Quadratic => format!("{name}²"),
            ComplexityClass::Cubic => format!("{name}³"),
        }
    }
}

impl fmt::Display for ComplexityClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format("n"))
    }
}

/// The least-squares fit of one complexity class.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ComplexityFit {
    /// The complexity class.
    pub class: ComplexityClass,
    /// The constant factor that minimizes the sum of squared relative errors.
    pub coefficient: f64,
    /// The root mean square of the relative errors.
    pub error: f64,
}

/// The complexity classes, ranked by goodness of fit.
#[derive(Clone, Debug, PartialEq)]
pub struct ComplexityRanking {
    /// The fits, best first.
    pub fits: Vec<ComplexityFit>,
    /// The number of points used.
    pub points: usize,
}

/// Relative errors below this threshold are rounding noise, so such fits are equally good.
const ROUNDING_TOLERANCE: f64 = 1e-12;
/// The BIC difference that counts as very strong evidence.
const BIC_THRESHOLD: f64 = 10.0;
/// The largest relative error at which the best class is reported as a match.
const MATCH_ERROR_MAX: f64 = 0.1;
/// The largest relative error at which a fit is reported without a warning.
const GOOD_FIT_ERROR_MAX: f64 = 0.05;

impl ComplexityRanking {
    /// Fits all classes. Returns `None` if the usable points have fewer than two distinct values of
    /// `x`.
    #[must_use]
    pub fn fit(points: &[(f64, f64)]) -> Option<ComplexityRanking> {
        let usable_points = positive_points(points);
        usable_points.iter().find(|(x, _)| *x != usable_points[0].0)?;
        let mut fits: Vec<ComplexityFit> = ComplexityClass::ALL
            .iter()
            .filter_map(|class| fit_class(*class, &usable_points))
            .collect();
        fits.sort_by(|a, b| a.error.total_cmp(&b.error));
        Some(ComplexityRanking { fits, points: usable_points.len() })
    }

    /// Describes the best fit, as in `n² with 1.3% error`. Returns `None` if the fit is poor or if
    /// another class fits about equally well.
    #[must_use]
    pub fn describe_if_unique(&self, name: &str) -> Option<String> {
        let best = self.fits[0];
        let is_unique = best.error <= GOOD_FIT_ERROR_MAX && self.candidates().len() == 1;
        is_unique
            .then(|| format!("{} with {}% error", best.class.format(name), percent(best.error)))
    }

    /// Returns the best class and all classes that are statistically indistinguishable from it.
    #[must_use]
    pub fn candidates(&self) -> Vec<ComplexityClass> {
        let best = self.fits[0].error.max(ROUNDING_TOLERANCE);
        // Every class has one parameter, so the BIC difference depends only on the residuals: n ·
        // ln(RSS / best RSS).
        let is_plausible = |other: &&ComplexityFit| {
            let ratio = other.error.max(ROUNDING_TOLERANCE) / best;
            to_f64(self.points) * 2.0 * ln(ratio) < BIC_THRESHOLD
        };
        let plausible_fits = self.fits.iter().filter(is_plausible);
        plausible_fits.map(|fitted| fitted.class).collect()
    }

    /// Describes the result: `n² (1.3% error)`, `inconclusive: n or n·log n` or
    /// `none; the closest is n² (24% error)`.
    #[must_use]
    pub fn describe(&self, name: &str) -> String {
        let best = self.fits[0];
        let percent = percent(best.error);
        if best.error > MATCH_ERROR_MAX {
            return format!("none; the closest is {} ({percent}% error)", best.class.format(name));
        }
        let candidates: Vec<String> =
            self.candidates().iter().map(|class| class.format(name)).collect();
        if candidates.len() > 3 {
            return "inconclusive: too few points, or points too close together".to_owned();
        }
        if candidates.len() > 1 {
            return format!("inconclusive: {}", candidates.join(" or "));
        }
        if best.error < ROUNDING_TOLERANCE {
            return format!("{} (exact)", best.class.format(name));
        }
        format!("{} ({percent}% error)", best.class.format(name))
    }
}

/// Formats a fraction as a percentage with about two significant digits, without the percent sign.
fn percent(fraction: f64) -> String {
    let decimals = match fraction {
        x if x >= 0.1 => 0,
        x if x >= 0.01 => 1,
        x if x >= 0.0001 => 2,
        _ => return "less than 0.01".to_owned(),
    };
    format!("{:.decimals$}", fraction * 100.0)
}

/// Returns the points whose coordinates are finite and positive.
fn positive_points(points: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let positive = |value: f64| value > 0.0 && value.is_finite();
    let usable_points = points.iter().filter(|(x, y)| positive(*x) && positive(*y));
    usable_points.copied().collect()
}

/// Finds the coefficient that minimizes the sum of squares of `coefficient · f(x) / y - 1`.
fn fit_class(class: ComplexityClass, points: &[(f64, f64)]) -> Option<ComplexityFit> {
    let ratios: Vec<f64> = points.iter().map(|(x, y)| class.evaluate(*x) / y).collect();
    let squares: f64 = ratios.iter().map(|ratio| ratio * ratio).sum();
    let coefficient = ratios.iter().sum::<f64>() / squares;
    let errors = ratios.iter().map(|ratio| coefficient * ratio - 1.0);
    let mean = errors.map(|error| error * error).sum::<f64>() / to_f64(points.len());
    let error = mean.sqrt();
    // The logarithm is zero at 1 and negative below 1, which can make the fit degenerate.
    (coefficient > 0.0 && error.is_finite()).then_some(ComplexityFit { class, coefficient, error })
}

/// A simple linear regression.
struct Regression {
    slope: f64,
    intercept: f64,
    r_squared: f64,
    /// The residual sum of squares.
    residual_squares: f64,
    /// The sum of squared deviations of `x` from its mean.
    x_squares: f64,
}

impl Regression {
    fn fit(points: &[(f64, f64)]) -> Option<Regression> {
        let count = to_f64(points.len());
        let mean_x = points.iter().map(|(x, _)| x).sum::<f64>() / count;
        let mean_y = points.iter().map(|(_, y)| y).sum::<f64>() / count;
        let deviation = || points.iter().map(|(x, y)| (x - mean_x, y - mean_y));
        let x_squares: f64 = deviation().map(|(x, _)| x * x).sum();
        let first = points.first()?.0;
        if points.iter().all(|(x, _)| *x == first) {
            return None;
        }
        let slope = deviation().map(|(x, y)| x * y).sum::<f64>() / x_squares;
        let residual_squares: f64 =
            deviation().map(|(x, y)| (y - slope * x) * (y - slope * x)).sum();
        let total: f64 = deviation().map(|(_, y)| y * y).sum();
        Some(Regression {
            slope,
            intercept: mean_y - slope * mean_x,
            r_squared: if total > 0.0 { 1.0 - residual_squares / total } else { 1.0 },
            residual_squares,
            x_squares,
        })
    }
}

/// Returns the slopes of the two halves of the sorted points, and whether they differ
/// significantly.
fn half_slopes(logs: &[(f64, f64)]) -> (Option<(f64, f64)>, bool) {
    let half = logs.len().div_ceil(2);
    if half < 3 {
        return (None, false);
    }
    let first = &logs[..half];
    let last = &logs[logs.len() - half..];
    let (Some(first), Some(last)) = (Regression::fit(first), Regression::fit(last)) else {
        return (None, false);
    };
    // Pool the residual variance of both halves. If the halves share the middle point, this test is
    // slightly too sensitive. That is acceptable because the result is only a warning.
    let degrees_of_freedom = to_f64(2 * half - 4);
    let noise = (first.residual_squares + last.residual_squares) / degrees_of_freedom;
    let error = (noise / first.x_squares + noise / last.x_squares).sqrt();
    let difference = (first.slope - last.slope).abs();
    let slope_drifts = difference > 3.0 * error && difference > 0.01;
    (Some((first.slope, last.slope)), slope_drifts)
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    /// Samples an approximately standard normal value as the centered sum of twelve uniform values.
    fn sample_normal(rng: &mut ChaCha8Rng) -> f64 {
        (0..12).map(|_| rng.random::<f64>()).sum::<f64>() - 6.0
    }

    const SIZES: [f64; 7] = [4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0];

    fn noisy_points(class: ComplexityClass, noise: f64, rng: &mut ChaCha8Rng) -> Vec<(f64, f64)> {
        let y = |n: f64, rng: &mut ChaCha8Rng| {
            3.0 * class.evaluate(n) * (1.0 + noise * sample_normal(rng))
        };
        SIZES.iter().map(|n| (*n, y(*n, rng))).collect()
    }

    /// With 1% to 5% noise, the true class ranks first in at least 99% of the trials and is always
    /// a candidate.
    #[test]
    fn identifies_the_true_class_despite_noise() {
        for class in ComplexityClass::ALL {
            for percent in 1..=5_u32 {
                let mut rng = ChaCha8Rng::seed_from_u64(u64::from(percent));
                let noise = f64::from(percent) / 100.0;
                let mut ranked_first = 0;
                let mut missed = 0;
                for _ in 0..1000 {
                    let ranking = ComplexityRanking::fit(&noisy_points(class, noise, &mut rng))
                        .expect("the points should be usable");
                    ranked_first += u32::from(ranking.fits[0].class == class);
                    missed += u32::from(!ranking.candidates().contains(&class));
                }
                assert!(
                    ranked_first >= 990,
                    "{class} with {percent}% noise ranked first in only {ranked_first} trials"
                );
                assert_eq!(missed, 0, "{class} with {percent}% noise should always be a candidate");
            }
        }
    }

    #[test]
    fn reports_ambiguous_poor_and_exact_fits() {
        // Sizes that differ by a factor of only 1.1 cannot separate n from n·log n.
        let close_points = [(100.0, 100.0), (110.0, 111.0), (105.0, 104.0)];
        let ranking = ComplexityRanking::fit(&close_points).expect("the points should be usable");
        let candidates = ranking.candidates();
        assert!(
            candidates.contains(&ComplexityClass::Linear)
                && candidates.contains(&ComplexityClass::Linearithmic)
        );
        assert!(ranking.describe("n").contains("inconclusive"));
        let root: Vec<(f64, f64)> = SIZES.iter().map(|n| (*n, n.sqrt())).collect();
        let ranking = ComplexityRanking::fit(&root).expect("the points should be usable");
        assert!(
            ranking.describe("n").starts_with("none; the closest is log n ("),
            "{}",
            ranking.describe("n")
        );
        // With few points there are several candidates, but the result still reports that none
        // fits.
        let ranking = ComplexityRanking::fit(&[root[0], root[4], root[6]])
            .expect("the points should be usable");
        let description = ranking.describe("n");
        assert!(description.starts_with("none; the closest is "), "{description}");
        let square: Vec<(f64, f64)> = SIZES.iter().map(|n| (*n, 2.0 * n * n)).collect();
        let ranking = ComplexityRanking::fit(&square).expect("the points should be usable");
        assert_eq!(
            (ranking.fits[0].class, ranking.fits[0].coefficient),
            (ComplexityClass::Quadratic, 2.0)
        );
        assert_eq!(ranking.describe("n"), "n² (exact)");
    }

    #[test]
    fn recovers_an_exact_power_law() {
        let cube: Vec<(f64, f64)> = SIZES.iter().map(|n| (*n, 0.5 * n * n * n)).collect();
        let power_law = PowerLaw::fit(&cube).expect("the points should be usable");
        assert!((power_law.exponent - 3.0).abs() < 1e-12 && (power_law.factor - 0.5).abs() < 1e-12);
        assert!(!power_law.slope_drifts);
        assert!((power_law.evaluate(10.0) - 500.0).abs() < 1e-9);
    }

    /// n(n-1) is not a power law: between 4 and 64 its log-log slope falls from 2.2 to 2.03.
    #[test]
    fn detects_a_drifting_slope() {
        let points: Vec<(f64, f64)> = SIZES[..5].iter().map(|n| (*n, n * (n - 1.0))).collect();
        let power_law = PowerLaw::fit(&points).expect("the points should be usable");
        // For three evenly spaced points the slope is (y₂ - y₀) / 2. This gives log₂(240/12)/2 for
        // the lower half and log₂(4032/240)/2 for the upper half.
        let (first, last) =
            power_law.half_exponents.expect("five points should give two halves of three");
        assert!(
            (first - 2.160_964).abs() < 1e-6 && (last - 2.035_195).abs() < 1e-6,
            "{first} {last}"
        );
        assert!(power_law.slope_drifts);
    }

    /// With four degrees of freedom, noise exceeds three standard errors in 4% of the trials. The
    /// actual rate is slightly higher, because the halves share a point.
    #[test]
    fn noise_is_rarely_reported_as_drift() {
        let mut rng = ChaCha8Rng::seed_from_u64(9);
        let drifting = (0..1000).filter(|_| {
            let power_law =
                PowerLaw::fit(&noisy_points(ComplexityClass::Quadratic, 0.05, &mut rng));
            power_law.expect("the points should be usable").slope_drifts
        });
        let drifting = drifting.count();
        assert!(drifting <= 80, "{drifting}");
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
        for (size, expected) in [
            (3, [1.3726379537, 0.9990043851]),
            (5, [1.3012570554, 0.9989682858]),
            (7, [1.2571559370, 0.9988997009]),
        ] {
            let fit = PowerLaw::fit(&points[..size]).expect("the points should be usable");
            let actual = [fit.exponent, fit.r_squared];
            for (actual, expected) in actual.into_iter().zip(expected) {
                assert!((actual - expected).abs() < 1e-9, "{actual} != {expected}");
            }
        }
    }

    #[test]
    fn fit_requires_two_distinct_points() {
        for points in [&[][..], &[(1.0, 1.0)], &[(2.0, 1.0), (2.0, 3.0)], &[(0.0, 1.0), (1.0, 0.0)]]
        {
            assert_eq!(PowerLaw::fit(points), None);
            assert_eq!(ComplexityRanking::fit(points), None);
        }
        let two = PowerLaw::fit(&[(1.0, 1.0), (2.0, 4.0), (4.0, 0.0)])
            .expect("two points should be enough for a fit");
        assert_eq!((two.skipped, two.half_exponents), (1, None));
    }
}
