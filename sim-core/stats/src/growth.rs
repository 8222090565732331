//! Decides how a cost grows with the number of nodes.

use crate::fit::{Fit, Form, SIZES_MIN};
use crate::noise::relative_variance;
use crate::polynomial::Polynomial;
use crate::power_law::{PowerLaw, SeededPoint};
use crate::samples::Mean;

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

impl Growth {
    /// Finds the growth of the runs at distinct sizes. Returns `None` if no polynomial matches, and
    /// fewer than two sizes have a positive mean.
    #[must_use]
    pub fn of(points: &[SeededPoint]) -> Option<Growth> {
        let means = means(points);
        match Polynomial::through(&means).filter(|_| !is_random(points)) {
            Some(polynomial) => Some(Growth::Exact(polynomial, means.len())),
            None => Growth::approximate(points),
        }
    }

    /// Like [`Growth::of`], for values that must not be called exact.
    #[must_use]
    pub fn approximate(points: &[SeededPoint]) -> Option<Growth> {
        let law = PowerLaw::fit(points)?;
        let is_random = is_random(points);
        let mut means = means(points);
        // A relative error needs a positive value.
        means.retain(|(x, y)| *x > 0.0 && *y > 0.0);
        if !is_random && means.iter().all(|(_, y)| *y == means[0].1) {
            return Some(Growth::Fit(Fit::constant(means[0].1)));
        }
        // Without noise, even a slight rise at every step is a trend.
        let rises = !is_random && means.is_sorted_by(|a, b| a.1 < b.1);
        let fit = Fit::best(&means, relative_variance(points), &law);
        let fit = fit.filter(|it| it.form() != Form::Constant || !rises);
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
            Growth::Fit(fit) => format!("fit: {}", fit.format(name, &unit)),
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

/// Returns the mean of each size that has runs, in ascending order of the sizes.
fn means(points: &[SeededPoint]) -> Vec<(f64, f64)> {
    let mean = |(x, runs): &SeededPoint| {
        let values = Vec::from_iter(runs.iter().map(|(_, value)| *value));
        Some((*x, Mean::from_samples(&values)?.value))
    };
    let mut means = Vec::from_iter(points.iter().filter_map(mean));
    means.sort_by(|(a, _), (b, _)| a.total_cmp(b));
    means
}

fn is_random(points: &[SeededPoint]) -> bool {
    points.iter().any(|(_, runs)| runs.iter().any(|it| it.1 != runs[0].1))
}

#[cfg(test)]
mod tests {
    use kernel::random::detmath::{exp, ln};
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::Agreement;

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
                Some(Growth::Fit(fit)) if fit.form() == form => right += 1,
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

    /// Returns five runs of each size, which deviate by up to 10%. If `is_shared`, all runs of a
    /// seed deviate alike.
    fn noisy(rng: &mut ChaCha8Rng, cost: impl Fn(f64) -> f64, is_shared: bool) -> Vec<SeededPoint> {
        let mut points = SIZES.map(|n| (n, Vec::new()));
        for seed in 0..5 {
            let shared = rng.random_range(0.9..1.1);
            for (n, runs) in &mut points {
                let factor = if is_shared { shared } else { rng.random_range(0.9..1.1) };
                runs.push((seed.to_string(), cost(*n) * factor));
            }
        }
        points.to_vec()
    }

    #[test]
    fn lower_terms_do_not_hide_the_order() {
        use Form::{Constant, Cubic, Linear, Linearithmic, Logarithmic, Quadratic, SquareRoot};
        let rng = &mut ChaCha8Rng::seed_from_u64(2);
        let orders: [(Form, &[Form]); 9] = [
            (Linear, &[Constant]),
            (Linear, &[Logarithmic]),
            (Linear, &[SquareRoot]),
            (Linearithmic, &[Linear]),
            (Linearithmic, &[Constant]),
            (Linearithmic, &[Linear, Constant]),
            (Quadratic, &[Linear, Constant]),
            (Quadratic, &[Linearithmic]),
            (Cubic, &[Quadratic, Linear]),
        ];
        for (form, lower) in orders {
            for is_shared in [false, true] {
                let (mut right, mut wrong) = (0, 0);
                for _ in 0..400 {
                    let terms =
                        Vec::from_iter(lower.iter().map(|it| (it, rng.random_range(-0.5..6.0))));
                    let cost = |n| {
                        form.evaluate(n)
                            + terms.iter().map(|(it, c)| c * it.evaluate(n)).sum::<f64>()
                    };
                    match Growth::of(&noisy(rng, cost, is_shared)) {
                        Some(Growth::Fit(fit)) if fit.form() == form => right += 1,
                        Some(Growth::Undecided { .. }) => (),
                        _ => wrong += 1,
                    }
                }
                let case = format!("{form:?} + {lower:?}: {right} right and {wrong} wrong of 400");
                assert!(wrong <= 20 && right >= 280, "{case}");
            }
        }
    }

    #[test]
    fn a_power_is_named_wherever_it_fits() {
        let rng = &mut ChaCha8Rng::seed_from_u64(3);
        for exponent in [1.15, 1.2, 1.3, 1.5, 1.7] {
            let trials =
                (0..400).map(|_| Growth::of(&noisy(rng, |n| exp(exponent * ln(n)), false)));
            let unnamed = trials.filter(|it| !it.as_ref().unwrap().format("n", "").contains("n^"));
            let count = unnamed.count();
            assert!(count <= 20, "n^{exponent} is not named in {count} of 400 trials");
        }
    }

    #[test]
    fn a_linear_term_is_printed() {
        for sizes in [&SIZES[..4], &SIZES] {
            assert_eq!(
                describe(sizes, |n| 2.0 * Form::Linearithmic.evaluate(n) + 3.0 * n),
                "fit: 2·n log₂ n + 3·n"
            );
        }
    }

    #[test]
    fn only_the_true_theory_agrees_within_the_noise() {
        let rng = &mut ChaCha8Rng::seed_from_u64(4);
        let cost = |n: f64| n * (ln(n) + 2.0);
        for is_shared in [false, true] {
            let mut agreeing = |theory: &dyn Fn(f64) -> f64| {
                let predicted = SIZES.map(theory);
                let trials =
                    (0..400).map(|_| Agreement::of(&noisy(rng, cost, is_shared), &predicted));
                trials.filter(|it| *it == Some(Agreement::WithinNoise)).count()
            };
            let counts = [agreeing(&cost), agreeing(&|n| 1.15 * cost(n)), agreeing(&|n| 5.3 * n)];
            assert!(counts[0] >= 380 && counts[1] <= 8 && counts[2] == 0, "{counts:?}");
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
