//! Recognizes costs that exactly match a textbook formula, which a regression would only
//! approximate.

use crate::to_f64;

/// The suffix of the variable for each power. No polynomial has a higher degree.
const POWERS: [&str; 5] = ["", "", "²", "³", "⁴"];
/// The integer roots that a formula shows as factors, as in `(n-1)(2n+1)`.
const ROOTS: [f64; 4] = [1.0, 2.0, 3.0, -1.0];
/// The relative tolerance for rounding errors in means.
const ROUNDING_TOLERANCE: f64 = 1e-12;

/// A polynomial whose coefficients are integers or halves.
#[derive(Clone, Debug, PartialEq)]
pub struct Polynomial {
    /// Twice the coefficient of each power, starting with the constant term.
    doubled: Vec<f64>,
}

impl Polynomial {
    /// Returns the polynomial of the lowest degree that matches every point.
    ///
    /// Any `d + 1` points have a polynomial of degree `d`, so there must be one more point. The
    /// values of `x` must be distinct.
    #[must_use]
    pub fn through(points: &[(f64, f64)]) -> Option<Polynomial> {
        let mut candidates = (1..points.len()).take(POWERS.len()).map(|terms| {
            let doubled = interpolate(&points[..terms]).into_iter().map(|it| (2.0 * it).round());
            Polynomial { doubled: doubled.collect() }
        });
        candidates.find(|polynomial| {
            let matches = |(x, y): &(f64, f64)| {
                (polynomial.evaluate(*x) - y).abs() <= ROUNDING_TOLERANCE * y.abs()
            };
            points.iter().all(matches)
        })
    }

    /// Returns the highest power.
    #[must_use]
    pub fn degree(&self) -> f64 {
        to_f64(self.doubled.len() - 1)
    }

    /// Returns the value at `x`.
    #[must_use]
    pub fn evaluate(&self, x: f64) -> f64 {
        evaluate(&self.doubled, x) / 2.0
    }

    /// Formats the polynomial in the variable `name`, with the factors that a textbook would show:
    /// `3n-1`, `n(n-1)/2`, `(n-1)(2n+1)`.
    #[must_use]
    pub fn format(&self, name: &str) -> String {
        if let [constant] = self.doubled[..] {
            return (constant / 2.0 + 0.0).to_string();
        }
        let common = self.doubled.iter().fold(0.0, |common, it| gcd(common, it.abs()));
        let (multiple, divisor) =
            if common % 2.0 == 0.0 { (common / 2.0, "") } else { (common, "/2") };
        let power = self.doubled.iter().take_while(|it| **it == 0.0).count();
        let mut rest = Vec::from_iter(self.doubled[power..].iter().map(|it| it / common));
        let mut factors = Vec::new();
        // Two terms, such as n²-1, are shorter than their factors.
        while rest.iter().filter(|it| **it != 0.0).count() > 2
            && let Some(root) = ROOTS.into_iter().find(|it| evaluate(&rest, *it) == 0.0)
        {
            factors.push(format_sum(&[-root, 1.0], name));
            rest = divide(&rest, root);
        }
        if rest != [1.0] {
            factors.push(format_sum(&rest, name));
        }
        let has_prefix = multiple != 1.0 || power > 0;
        if !has_prefix && divisor.is_empty() && factors.len() == 1 {
            return factors.concat();
        }
        let prefix = if has_prefix { format_term(multiple, power, name) } else { String::new() };
        let powers = factors.chunk_by(|a, b| a == b);
        let factors: String = powers.map(|it| format!("({}){}", it[0], POWERS[it.len()])).collect();
        format!("{prefix}{factors}{divisor}")
    }
}

/// Returns the coefficients of the polynomial through all points, by Newton's divided differences.
fn interpolate(points: &[(f64, f64)]) -> Vec<f64> {
    let mut coefficients = Vec::from_iter(points.iter().map(|(_, y)| *y));
    for order in 1..points.len() {
        for index in (order..points.len()).rev() {
            let width = points[index].0 - points[index - order].0;
            coefficients[index] = (coefficients[index] - coefficients[index - 1]) / width;
        }
    }
    // Expand the products of Newton's form, starting with the innermost one.
    for first in (0..points.len() - 1).rev() {
        for index in first..points.len() - 1 {
            coefficients[index] -= points[first].0 * coefficients[index + 1];
        }
    }
    coefficients
}

fn evaluate(coefficients: &[f64], x: f64) -> f64 {
    coefficients.iter().rev().fold(0.0, |sum, coefficient| sum * x + coefficient)
}

/// Divides a polynomial by `x - root`.
fn divide(coefficients: &[f64], root: f64) -> Vec<f64> {
    (1..coefficients.len()).map(|power| evaluate(&coefficients[power..], root)).collect()
}

fn gcd(a: f64, b: f64) -> f64 {
    if b == 0.0 { a } else { gcd(b, a % b) }
}

fn format_sum(coefficients: &[f64], name: &str) -> String {
    let mut text = String::new();
    for (power, coefficient) in coefficients.iter().enumerate().rev().filter(|it| *it.1 != 0.0) {
        if *coefficient < 0.0 {
            text.push('-');
        } else if !text.is_empty() {
            text.push('+');
        }
        text += &format_term(coefficient.abs(), power, name);
    }
    text
}

fn format_term(coefficient: f64, power: usize, name: &str) -> String {
    let separator = if name.chars().count() > 1 { "·" } else { "" };
    match (coefficient, power) {
        (_, 0) => coefficient.to_string(),
        (1.0, _) => format!("{name}{}", POWERS[power]),
        _ => format!("{coefficient}{separator}{name}{}", POWERS[power]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn formula(sizes: &[f64], cost: fn(f64) -> f64) -> Option<String> {
        let points = Vec::from_iter(sizes.iter().map(|n| (*n, cost(*n))));
        Polynomial::through(&points).map(|it| it.format("n"))
    }

    #[test]
    fn recognizes_textbook_formulas() {
        type Cost = fn(f64) -> f64;
        let costs: [(&str, Cost); 14] = [
            ("0", |_| 0.0),
            ("3.5", |_| 3.5),
            ("n", |n| n),
            ("n/2", |n| n / 2.0),
            ("n-1", |n| n - 1.0),
            ("3n-1", |n| 3.0 * n - 1.0),
            ("5(n-1)", |n| 5.0 * (n - 1.0)),
            ("n²-1", |n| n * n - 1.0),
            ("(n-1)²", |n| (n - 1.0) * (n - 1.0)),
            ("2n(n-1)", |n| 2.0 * n * (n - 1.0)),
            ("n(n+1)/2", |n| n * (n + 1.0) / 2.0),
            ("(n-1)(2n+1)", |n| (n - 1.0) * (2.0 * n + 1.0)),
            ("n²+3n+1", |n| n * n + 3.0 * n + 1.0),
            ("n(n-1)(n-2)", |n| n * (n - 1.0) * (n - 2.0)),
        ];
        for (text, cost) in costs {
            assert_eq!(formula(&[1.0, 5.0, 8.0, 16.0, 1000.0], cost).as_deref(), Some(text));
        }
    }

    #[test]
    fn a_formula_needs_a_spare_point_and_plain_coefficients() {
        assert_eq!(formula(&[4.0, 8.0, 16.0], |n| n * (n - 1.0)), None);
        assert_eq!(formula(&[4.0], |_| 1.0), None);
        assert_eq!(formula(&[], |n| n), None);
        assert_eq!(formula(&[8.0, 16.0, 32.0, 64.0], |n| 0.75 * n + 6.0), None);
        assert_eq!(formula(&[4.0, 8.0, 16.0, 32.0], |n| (3.0 * n).min(95.0)), None);
    }
}
