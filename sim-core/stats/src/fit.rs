//! Fits the common orders of growth to a cost, and chooses among them.
//!
//! Each order is fitted with lower terms, by least squares on the relative errors. Two fits are
//! compared by the difference of their squared errors, divided by the variance of the noise. That is
//! twice the logarithm of their likelihood ratio, and a value above 6 is strong evidence (Kass and
//! Raftery 1995, section 3.2).

use kernel::random::detmath::ln;

use crate::noise::NOISE_MAX;
use crate::power_law::PowerLaw;
use crate::to_f64;

/// The evidence by which a form must beat another.
const EVIDENCE_MIN: f64 = 6.0;
/// The evidence by which a growing form must beat a constant. Noise can choose among six forms.
const GROWTH_EVIDENCE_MIN: f64 = 9.0;
/// The evidence that a third term costs. Any term reduces the errors, by 1 on average.
const TERM_PENALTY: f64 = 2.0;
/// The number of sizes that a form needs. Three sizes leave only one error to compare.
pub(crate) const SIZES_MIN: usize = 4;
/// The ratio of the largest size to the smallest one that a form needs.
const SPAN_MIN: f64 = 3.0;
/// The least relative noise of a mean. Even exact costs have terms and steps that no form has.
const NOISE_MIN: f64 = 0.015;
/// The sum of the squared errors of a fit that is the formula of the cost.
const ROUNDING_SQUARES: f64 = 1e-18;
/// The largest difference between exponents that stand for the same order. Between 4 and 32 nodes,
/// that of log n is 0.44.
const EXPONENT_TOLERANCE: f64 = 0.1;
/// The least share of the leading term in the cost of the largest size. With a smaller one, an
/// order would imitate its own lower term.
const LEADING_SHARE_MIN: f64 = 0.5;
/// The same share for many sizes, which expose an imitation.
const LEADING_SHARE_MIN_OF_MANY: f64 = 0.35;
/// The number of sizes that can distinguish the rarer lower terms from another order.
const MANY_SIZES: usize = 6;
/// The largest ratio of the leading term to the cost of the smallest size. With a larger one, a
/// negative lower term would let an order imitate a higher one.
const LEADING_SHARE_MAX: f64 = 2.2;

/// A sum of terms that describes a cost.
#[derive(Clone, Debug, PartialEq)]
pub struct Fit {
    /// The forms with their coefficients, in descending order. The first coefficient is positive.
    pub terms: Vec<(Form, f64)>,
    /// The exponent of a power of another order that fits as well.
    pub rival_exponent: Option<f64>,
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
    pub(crate) const GROWING: [Form; 6] = [
        Form::Logarithmic,
        Form::SquareRoot,
        Form::Linear,
        Form::Linearithmic,
        Form::Quadratic,
        Form::Cubic,
    ];

    pub(crate) fn evaluate(self, x: f64) -> f64 {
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

    /// Returns the exponent of a form that is a power.
    const fn exponent(self) -> Option<f64> {
        match self {
            Form::Constant => Some(0.0),
            Form::SquareRoot => Some(0.5),
            Form::Linear => Some(1.0),
            Form::Quadratic => Some(2.0),
            Form::Cubic => Some(3.0),
            Form::Logarithmic | Form::Linearithmic => None,
        }
    }

    /// Returns the lower terms that costs of this order can have, besides a constant alone.
    fn lower_terms(self, sizes: usize) -> &'static [&'static [Form]] {
        match (self, sizes >= MANY_SIZES) {
            (Form::SquareRoot | Form::Linear, true) => &[&[Form::Logarithmic]],
            (Form::Linearithmic, true) => &[&[Form::Linear], &[Form::Linear, Form::Constant]],
            (Form::Quadratic, true) => &[&[Form::Linear], &[Form::Linearithmic]],
            (Form::Linearithmic | Form::Quadratic, false) => &[&[Form::Linear]],
            (Form::Cubic, _) => &[&[Form::Quadratic]],
            _ => &[],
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
    pub(crate) fn constant(value: f64) -> Fit {
        Fit { terms: vec![(Form::Constant, value)], rival_exponent: None }
    }

    /// Returns the order of growth.
    #[must_use]
    pub fn form(&self) -> Form {
        self.terms[0].0
    }

    pub(crate) fn evaluate(&self, x: f64) -> f64 {
        self.terms.iter().map(|(form, factor)| factor * form.evaluate(x)).sum()
    }

    /// Formats the sum in the variable `name`, such as `2·n log₂ n + 3·n`. `unit` follows it.
    pub(crate) fn format(&self, name: &str, unit: &str) -> String {
        let (form, leading) = self.terms[0];
        if form == Form::Constant {
            return format!("constant, about {}{unit}", round(leading, 3));
        }
        let mut text = format!("{}·{}", round(leading, 3), form.format(name));
        for (form, factor) in &self.terms[1..] {
            let sign = if *factor < 0.0 { '-' } else { '+' };
            let magnitude = round(factor.abs(), 2);
            match form {
                _ if magnitude < leading / 100.0 => (),
                Form::Constant => text += &format!(" {sign} {magnitude}"),
                form => text += &format!(" {sign} {magnitude}·{}", form.format(name)),
            }
        }
        text += unit;
        text.extend(self.rival_exponent.map(|it| format!(", or {name}^{it:.2}")));
        text
    }

    /// Returns the fit of the order that clearly beats all others, if there is one. `means` are
    /// positive and sorted, and `variance` is that of their relative errors.
    pub(crate) fn best(means: &[(f64, f64)], variance: f64, law: &PowerLaw) -> Option<Fit> {
        if means.len() < SIZES_MIN || means[means.len() - 1].0 < SPAN_MIN * means[0].0 {
            return None;
        }
        let variance = variance.max(NOISE_MIN * NOISE_MIN);
        let mut fits = Vec::from_iter(Form::GROWING.map(|it| Fit::of_order(it, means, variance)));
        fits.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        let (best_squares, mut best) = fits.remove(0);
        // The errors of the best fit reveal noise that the seeds do not.
        let noise = variance.max(best_squares / to_f64(means.len() - 2));
        if noise > NOISE_MAX * NOISE_MAX {
            return None;
        }
        let mean = means.iter().map(|(_, y)| y).sum::<f64>() / to_f64(means.len());
        if (squares(means, |_| mean) - best_squares) / noise < GROWTH_EVIDENCE_MIN {
            // A trend that noise hides is no evidence of a constant.
            return (law.exponent.abs() < EXPONENT_TOLERANCE).then(|| Fit::constant(mean));
        }
        if best.terms[0].1 <= 0.0 {
            return None;
        }
        if best_squares < ROUNDING_SQUARES {
            return Some(best);
        }
        let power_squares = squares(means, |x| law.evaluate(x));
        let beats_forms = (fits[0].0 - best_squares) / noise > EVIDENCE_MIN;
        // A cost such as n^1.5 has none of the forms.
        let loses_to_power = (best_squares - power_squares) / variance > EVIDENCE_MIN;
        let beats_power = (power_squares - best_squares) / noise > EVIDENCE_MIN;
        let is_same_order =
            best.form().exponent().is_some_and(|it| (it - law.exponent).abs() < EXPONENT_TOLERANCE);
        best.rival_exponent = (!beats_power && !is_same_order).then_some(law.exponent);
        // With a lower term, an order can imitate a power. Only n log n is so common that it is still
        // worth naming.
        let is_imitation = power_squares < ROUNDING_SQUARES
            || power_squares < best_squares && best.form() != Form::Linearithmic;
        (beats_forms && !loses_to_power && (is_same_order || !is_imitation)).then_some(best)
    }

    /// Returns the best fit of an order, after its squared errors with their penalty.
    fn of_order(form: Form, means: &[(f64, f64)], variance: f64) -> (f64, Fit) {
        let fit = |lower: &[Form]| {
            let fit = Fit::least_squares(&[&[form], lower].concat(), means);
            let penalty = to_f64(lower.len() - 1) * TERM_PENALTY * variance;
            (squares(means, |x| fit.evaluate(x)) + penalty, fit)
        };
        let share_min =
            if means.len() < MANY_SIZES { LEADING_SHARE_MIN } else { LEADING_SHARE_MIN_OF_MANY };
        let mut best = fit(&[Form::Constant]);
        for lower in form.lower_terms(means.len()) {
            let (errors, candidate) = fit(lower);
            let share = |(x, y): (f64, f64)| candidate.terms[0].1 * form.evaluate(x) / y;
            let is_led =
                share(means[means.len() - 1]) >= share_min && share(means[0]) <= LEADING_SHARE_MAX;
            // Three terms fit almost any smooth cost, unless they have one sign.
            let is_supported = lower.len() == 1 || candidate.terms.iter().all(|it| it.1 > 0.0);
            // A constant term is the simpler one, so it wins a tie.
            if is_led && is_supported && errors < best.0 - ROUNDING_SQUARES {
                best = (errors, candidate);
            }
        }
        best
    }

    /// Solves the normal equations by Gauss-Jordan elimination. Their matrix is positive definite,
    /// so no pivot is zero.
    fn least_squares(forms: &[Form], means: &[(f64, f64)]) -> Fit {
        let equation = |row: &Form| {
            let sum = |other: &dyn Fn(f64, f64) -> f64| -> f64 {
                means.iter().map(|(x, y)| row.evaluate(*x) / y * other(*x, *y)).sum()
            };
            let products = forms.iter().map(|column| sum(&|x, y| column.evaluate(x) / y));
            Vec::from_iter(products.chain([sum(&|_, _| 1.0)]))
        };
        let mut equations = Vec::from_iter(forms.iter().map(equation));
        for index in 0..forms.len() {
            let pivot =
                Vec::from_iter(equations[index].iter().map(|it| it / equations[index][index]));
            for equation in &mut equations {
                let factor = equation[index];
                for (value, term) in equation.iter_mut().zip(&pivot) {
                    *value -= factor * term;
                }
            }
            equations[index] = pivot;
        }
        let factors = equations.iter().map(|it| it[forms.len()]);
        Fit { terms: forms.iter().copied().zip(factors).collect(), rival_exponent: None }
    }
}

/// Returns the sum of the squared relative errors of a curve.
fn squares(means: &[(f64, f64)], curve: impl Fn(f64) -> f64) -> f64 {
    means.iter().map(|(x, y)| curve(*x) / y - 1.0).map(|error| error * error).sum()
}

/// Rounds a value to significant digits.
fn round(value: f64, digits: usize) -> f64 {
    format!("{value:.*e}", digits - 1).parse().unwrap_or(value)
}
