//! Decides how a cost grows with the number of nodes.
//!
//! Each form is fitted by least squares on the relative errors. Two forms are compared by the
//! difference of their squared errors, divided by the variance of the noise. That is twice the
//! logarithm of their likelihood ratio, and a value above 6 is strong evidence (Kass and Raftery
//! 1995, section 3.2).

use kernel::random::detmath::ln;

use crate::polynomial::Polynomial;
use crate::power_law::{Line, PowerLaw, SeededPoint};
use crate::samples::Mean;
use crate::to_f64;

/// The evidence by which a form must beat another.
const EVIDENCE_MIN: f64 = 6.0;
/// The evidence by which a growing form must beat a constant. Noise can choose among six forms.
const GROWTH_EVIDENCE_MIN: f64 = 9.0;
/// The number of sizes that a form needs. Three sizes leave only one error to compare.
const SIZES_MIN: usize = 4;
/// The ratio of the largest size to the smallest one that a form needs.
const SPAN_MIN: f64 = 3.0;
/// The least relative noise of a mean. Even exact costs have terms and steps that no form has.
const NOISE_MIN: f64 = 0.015;
/// The relative noise of a cost with one run per point, which may hide a random one.
const SINGLE_RUN_NOISE: f64 = 0.04;
/// The largest relative noise at which any form is named.
const NOISE_MAX: f64 = 0.15;
/// The largest exponent of a constant. Between 4 and 32 nodes, that of log n is 0.44.
const FLAT_EXPONENT_MAX: f64 = 0.1;

/// The dependence of a cost on the number of nodes.
#[derive(Clone, Debug, PartialEq)]
pub enum Growth {
    /// Every run has the value of this polynomial, at this number of sizes.
    Exact(Polynomial, usize),
    /// One form fits clearly better than the others.
    Fit(Fit),
    /// The data do not decide among the forms.
    Undecided {
        /// The best power law.
        law: PowerLaw,
        /// Whether the runs of a size differ.
        is_random: bool,
    },
}

/// The curve `factor · form(n) + offset`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Fit {
    /// The order of growth.
    pub form: Form,
    /// The positive coefficient of the form.
    pub factor: f64,
    /// The constant term. It is zero for [`Form::Constant`].
    pub offset: f64,
}

/// An order of growth. Logarithms have base 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// Θ(1).
    Constant,
    /// Θ(log n).
    Logarithmic,
    /// Θ(√n).
    SquareRoot,
    /// Θ(n).
    Linear,
    /// Θ(n log n).
    Linearithmic,
    /// Θ(n²).
    Quadratic,
    /// Θ(n³).
    Cubic,
}

impl Form {
    const GROWING: [Form; 6] = [
        Form::Logarithmic,
        Form::SquareRoot,
        Form::Linear,
        Form::Linearithmic,
        Form::Quadratic,
        Form::Cubic,
    ];

    fn evaluate(self, x: f64) -> f64 {
        match self {
            Form::Constant => 1.0,
            Form::Logarithmic => ln(x) / ln(2.0),
            Form::SquareRoot => x.sqrt(),
            Form::Linear => x,
            Form::Linearithmic => x * ln(x) / ln(2.0),
            Form::Quadratic => x * x,
            Form::Cubic => x * x * x,
        }
    }

    fn format(self, name: &str) -> String {
        match self {
            Form::Constant => "constant".to_owned(),
            Form::Logarithmic => format!("log₂ {name}"),
            Form::SquareRoot => format!("√{name}"),
            Form::Linear => name.to_owned(),
            Form::Linearithmic => format!("{name} log₂ {name}"),
            Form::Quadratic => format!("{name}²"),
            Form::Cubic => format!("{name}³"),
        }
    }
}

impl Fit {
    fn evaluate(&self, x: f64) -> f64 {
        self.factor * self.form.evaluate(x) + self.offset
    }
}

impl Growth {
    /// Finds the growth of the runs at distinct sizes. Returns `None` if no polynomial matches, and
    /// fewer than two sizes have a positive mean.
    #[must_use]
    pub fn of(points: &[SeededPoint]) -> Option<Growth> {
        let mut means = Vec::new();
        let mut relative_variances = Vec::new();
        let mut is_random = false;
        for (x, runs) in points {
            let values = Vec::from_iter(runs.iter().map(|(_, value)| *value));
            let Some(Mean { value, std_dev, .. }) = Mean::from_samples(&values) else { continue };
            is_random |= values.iter().any(|it| *it != values[0]);
            means.push((*x, value));
            if value > 0.0 {
                let error = std_dev.map_or(SINGLE_RUN_NOISE, |it| it / value);
                relative_variances.push(error * error / to_f64(values.len()));
            }
        }
        means.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        if !is_random && let Some(polynomial) = Polynomial::through(&means) {
            return Some(Growth::Exact(polynomial, means.len()));
        }
        let law = PowerLaw::fit(points)?;
        // A relative error needs a positive value.
        means.retain(|(x, y)| *x > 0.0 && *y > 0.0);
        if !is_random && means.iter().all(|(_, y)| *y == means[0].1) {
            return Some(Growth::Fit(Fit {
                form: Form::Constant,
                factor: means[0].1,
                offset: 0.0,
            }));
        }
        let variance = relative_variances.iter().sum::<f64>() / to_f64(relative_variances.len());
        // Without noise, even a slight rise at every step is a trend.
        let rises = !is_random && means.is_sorted_by(|a, b| a.1 < b.1);
        let fit = best_fit(&means, variance, &law).filter(|it| it.form != Form::Constant || !rises);
        Some(fit.map_or(Growth::Undecided { law, is_random }, Growth::Fit))
    }

    /// Returns the value of the curve at a positive size.
    #[must_use]
    pub fn evaluate(&self, x: f64) -> f64 {
        match self {
            Growth::Exact(polynomial, _) => polynomial.evaluate(x),
            Growth::Fit(fit) => fit.evaluate(x),
            Growth::Undecided { law, .. } => law.evaluate(x),
        }
    }

    /// Formats the curve in the variable `name`, such as `exactly n(n-1)` or `fit: 1.98·n + 0.95`.
    /// `unit` follows the formula, and may be empty.
    #[must_use]
    pub fn format(&self, name: &str, unit: &str) -> String {
        let unit = if unit.is_empty() { String::new() } else { format!(" {unit}") };
        match self {
            Growth::Exact(polynomial, _) => format!("exactly {}{unit}", polynomial.format(name)),
            Growth::Fit(Fit { form: Form::Constant, factor, .. }) => {
                format!("fit: constant, about {}{unit}", round(*factor, 3))
            }
            Growth::Fit(Fit { form, factor, offset }) => {
                let sign = if *offset < 0.0 { '-' } else { '+' };
                let term = format!("{}·{}", round(*factor, 3), form.format(name));
                match round(offset.abs(), 2) {
                    offset if offset < factor / 100.0 => format!("fit: {term}{unit}"),
                    offset => format!("fit: {term} {sign} {offset}{unit}"),
                }
            }
            Growth::Undecided { law, .. } => {
                format!("fit: scales like {name}^{:.2}", law.exponent)
            }
        }
    }

    /// Returns the reason why the order of growth is uncertain, with its remedy, if it is uncertain.
    #[must_use]
    pub fn doubt(&self) -> Option<String> {
        match *self {
            // A cost that rises in steps can have three points on any line.
            Growth::Exact(_, sizes) if sizes < SIZES_MIN => {
                Some(format!("only {sizes} sizes support this formula; add larger sizes"))
            }
            Growth::Exact(..) | Growth::Fit(_) => None,
            Growth::Undecided { law: PowerLaw { exponent, margin, .. }, is_random } => {
                let [low, high] = [exponent - margin, exponent + margin];
                let interval = format!(" (95% CI of the exponent: {low:.2} to {high:.2})");
                let interval = if margin.is_finite() { &interval } else { "" };
                let seeds = if is_random { " or more seeds" } else { "" };
                Some(format!("the order is undecided{interval}; add larger sizes{seeds}"))
            }
        }
    }
}

/// Returns the form that clearly beats all others, if there is one. `means` are positive and sorted,
/// and `variance` is that of their relative errors.
fn best_fit(means: &[(f64, f64)], variance: f64, law: &PowerLaw) -> Option<Fit> {
    if means.len() < SIZES_MIN || means[means.len() - 1].0 < SPAN_MIN * means[0].0 {
        return None;
    }
    let squares = |curve: &dyn Fn(f64) -> f64| -> f64 {
        means.iter().map(|(x, y)| curve(*x) / y - 1.0).map(|error| error * error).sum()
    };
    let mut fits = Vec::new();
    for form in Form::GROWING {
        let weighted = means.iter().map(|(x, y)| (form.evaluate(*x), *y, 1.0 / (y * y)));
        let line = Line::fit(&Vec::from_iter(weighted))?;
        let fit = Fit { form, factor: line.slope, offset: line.intercept };
        fits.push((squares(&|x| fit.evaluate(x)), fit));
    }
    fits.sort_by(|(a, _), (b, _)| a.total_cmp(b));
    let (best_squares, best) = fits[0];
    let variance = variance.max(NOISE_MIN * NOISE_MIN);
    // The errors of the best fit reveal noise that the seeds do not.
    let noise = variance.max(best_squares / to_f64(means.len() - 2));
    if noise > NOISE_MAX * NOISE_MAX {
        return None;
    }
    let mean = means.iter().map(|(_, y)| y).sum::<f64>() / to_f64(means.len());
    let growth_evidence = (squares(&|_| mean) - best_squares) / noise;
    if growth_evidence < GROWTH_EVIDENCE_MIN {
        // A trend that noise hides is no evidence of a constant.
        let is_flat = law.exponent.abs() < FLAT_EXPONENT_MAX;
        return is_flat.then_some(Fit { form: Form::Constant, factor: mean, offset: 0.0 });
    }
    let beats_forms = (fits[1].0 - best_squares) / noise > EVIDENCE_MIN;
    // A cost such as n^1.5 has none of the forms.
    let loses_to_power = (best_squares - squares(&|x| law.evaluate(x))) / variance > EVIDENCE_MIN;
    (best.factor > 0.0 && beats_forms && !loses_to_power).then_some(best)
}

/// Rounds a value to significant digits.
fn round(value: f64, digits: usize) -> f64 {
    format!("{value:.*e}", digits - 1).parse().unwrap_or(value)
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    const SIZES: [f64; 7] = [4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0];

    fn describe(sizes: &[f64], cost: impl Fn(f64) -> f64) -> String {
        let points = Vec::from_iter(sizes.iter().map(|n| (*n, vec![(String::new(), cost(*n))])));
        Growth::of(&points).map_or(String::new(), |it| it.format("n", ""))
    }

    /// Returns the percentages of the trials that name the right form, and a wrong one. Each run
    /// deviates by up to `noise`, and the offset is up to half of the smallest cost.
    fn trials(form: Form, sizes: &[f64], seeds: u32, noise: f64) -> (u32, u32) {
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let (mut right, mut wrong) = (0, 0);
        for _ in 0..400 {
            let offset = form.evaluate(sizes[0]) * rng.random_range(-0.5..0.5);
            let mut run = |n: f64, seed: u32| {
                let error = noise * rng.random_range(-1.0..1.0);
                (seed.to_string(), 3.1 * (form.evaluate(n) + offset) * (1.0 + error))
            };
            let points = sizes.iter().map(|n| (*n, (0..seeds).map(|it| run(*n, it)).collect()));
            match Growth::of(&Vec::from_iter(points)) {
                Some(Growth::Fit(fit)) if fit.form == form => right += 1,
                Some(Growth::Undecided { .. }) => (),
                _ => wrong += 1,
            }
        }
        (right / 4, u32::div_ceil(wrong, 4))
    }

    #[test]
    fn noise_rarely_gives_a_wrong_form() {
        for form in Form::GROWING.into_iter().chain([Form::Constant]) {
            for (sizes, seeds) in [(4, 5), (4, 1), (6, 5), (6, 1)] {
                for noise in [0.02, 0.05, 0.1] {
                    let (right, wrong) = trials(form, &SIZES[..sizes], seeds, noise);
                    let case = format!("{form:?}, {sizes} sizes, {seeds} seeds, noise {noise}");
                    assert!(wrong <= 5, "{case}: {wrong}% are wrong");
                    let is_common = matches!(form, Form::Constant | Form::Linear | Form::Quadratic);
                    // A sweep of a random cost has five seeds by default.
                    assert!(right >= 80 || !is_common || seeds == 1, "{case}: {right}% are right");
                }
            }
        }
    }

    #[test]
    fn costs_of_other_forms_get_an_exponent() {
        assert_eq!(describe(&SIZES[..4], |n| n * n.sqrt()), "fit: scales like n^1.50");
        assert_eq!(describe(&SIZES, |n| n * n.sqrt()), "fit: scales like n^1.50");
        assert_eq!(describe(&SIZES, |n| 10.0 / n), "fit: scales like n^-1.00");
        assert_eq!(describe(&[100.0, 101.0, 102.0, 103.0], f64::sqrt), "fit: scales like n^0.50");
        assert_eq!(describe(&SIZES[..1], f64::sqrt), "");
    }

    #[test]
    fn equal_costs_are_constant_at_few_sizes() {
        assert_eq!(describe(&SIZES[..3], |_| 7.0 / 3.0), "fit: constant, about 2.33");
    }

    /// Maekawa's algorithm needs 12, 18 and 30 messages at these sizes, but grows with √n.
    #[test]
    fn three_points_on_a_line_are_not_called_linear() {
        assert_eq!(describe(&[8.0, 16.0, 32.0], |n| 0.75 * n + 6.0), "fit: scales like n^0.66");
    }

    #[test]
    fn means_of_random_runs_are_never_exact() {
        let point = |n: f64| (n, vec![("1".to_owned(), n - 0.1), ("2".to_owned(), n + 0.1)]);
        let growth = Growth::of(&SIZES.map(point)).expect("the points should be usable");
        assert_eq!(growth.format("n", "ms"), "fit: 1·n ms");
    }
}
