//! Recognizes costs that exactly match a textbook formula, which a regression would only
//! approximate.

use kernel::random::detmath::ln;

/// A closed-form expression for a cost.
#[derive(Clone, Debug, PartialEq)]
pub struct Formula {
    /// The formula as text, such as `2·n(n-1)`.
    pub text: String,
    /// The polynomial degree, such as 2 for `n(n-1)`. `None` if the formula is not a polynomial.
    pub degree: Option<f64>,
}

/// A candidate formula: its text, its degree and its function.
type Candidate = (&'static str, Option<f64>, fn(f64) -> f64);

/// The candidate formulas, with `N` as the variable. A cost must be an integer multiple of one of
/// them.
const FORMULAS: [Candidate; 6] = [
    ("1", Some(0.0), |_| 1.0),
    ("(N-1)", Some(1.0), |n| n - 1.0),
    ("N", Some(1.0), |n| n),
    ("N(N-1)", Some(2.0), |n| n * (n - 1.0)),
    ("N^2", Some(2.0), |n| n * n),
    ("N log2 N", None, |n| n * ln(n) / ln(2.0)),
];

/// The relative tolerance for rounding errors in means and logarithms.
const ROUNDING_TOLERANCE: f64 = 1e-9;

/// Returns the formula that matches every point exactly, with `name` as its variable: `n-1`,
/// `n(n-1)`, `2·n^2`.
///
/// Returns `None` if no formula matches or if there are fewer than two distinct values of `x`.
#[must_use]
pub fn exact_formula(points: &[(f64, f64)], name: &str) -> Option<Formula> {
    let (x, y) = *points.last()?;
    points.iter().find(|(other, _)| *other != x)?;
    FORMULAS.iter().find_map(|(text, degree, evaluate)| {
        let multiple = (y / evaluate(x)).round();
        let matches_point = |(x, y): &(f64, f64)| {
            (multiple * evaluate(*x) - y).abs() <= ROUNDING_TOLERANCE * y.abs()
        };
        let is_match = multiple >= 1.0 && points.iter().all(matches_point);
        let rendered = text.replace('N', name);
        let unparenthesized =
            rendered.strip_prefix('(').and_then(|rendered| rendered.strip_suffix(')'));
        is_match.then(|| Formula {
            text: match multiple {
                multiple if *text == "1" => format!("{multiple}"),
                1.0 => unparenthesized.unwrap_or(&rendered).to_owned(),
                multiple => format!("{multiple}·{rendered}"),
            },
            degree: *degree,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_textbook_formulas() {
        let evaluate = |cost: fn(f64) -> f64| {
            let points = [4.0, 5.0, 8.0, 16.0].map(|n| (n, cost(n)));
            exact_formula(&points, "n").map(|formula| (formula.text, formula.degree))
        };
        let rendered = |text: &str, degree| Some((text.to_owned(), degree));
        assert_eq!(evaluate(|n| n - 1.0), rendered("n-1", Some(1.0)));
        assert_eq!(evaluate(|n| n * (n - 1.0)), rendered("n(n-1)", Some(2.0)));
        assert_eq!(evaluate(|n| 2.0 * (n - 1.0)), rendered("2·(n-1)", Some(1.0)));
        assert_eq!(evaluate(|n| 3.0 * n * n), rendered("3·n^2", Some(2.0)));
        assert_eq!(evaluate(|n| n * ln(n) / ln(2.0)), rendered("n log2 n", None));
        assert_eq!(evaluate(|_| 7.0), rendered("7", Some(0.0)));
        assert_eq!(evaluate(|n| n * n - 1.0), None);
        assert_eq!(evaluate(|n| n / 2.0), None);
        assert_eq!(exact_formula(&[(4.0, 12.0)], "n"), None);
        assert_eq!(exact_formula(&[], "n"), None);
    }
}
