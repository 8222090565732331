//! Fitted curves and interpolation of theoretical curves.

use kernel::random::detmath::{exp, ln};
use stats::{ComplexityRanking, PowerLaw, SeededPoint, exact_formula, exponent_interval};

use crate::chart::{Curve, Series, Unit};
use crate::number::{NumberFormat, format_significant, format_two_decimals};

/// Fits a power law in the parameter `x` to a series. Returns a note that describes the fit and its
/// confidence interval.
pub(super) fn add_fit(
    series: &mut Series,
    runs: &[SeededPoint],
    x: &str,
    unit: &Unit,
) -> Option<String> {
    let points: Vec<(f64, f64)> = series.points.iter().map(|point| (point.x, point.y)).collect();
    let power_law = PowerLaw::fit(&points)?;
    let (name_prefix, fit_prefix) = match series.name.as_str() {
        "" => (String::new(), "Fit: ".to_owned()),
        name => (format!("{name}: "), format!("Fit for {name}: ")),
    };
    if let (Some(formula), Unit::None) = (exact_formula(&points, x), unit) {
        let note = format!("{fit_prefix}{}, at all {} points.", formula.text, points.len());
        let endpoints = |points: &[(f64, f64)]| (points.first().copied(), points.last().copied());
        let theory = series.theory.as_ref();
        // Omit the fit if it coincides with the theoretical curve.
        if theory.is_none_or(|theory| endpoints(&theory.points) != endpoints(&points)) {
            series.fit =
                Some(Curve { label: formula.text, points: interpolate_power_law(&points) });
        }
        return Some(note);
    }
    let form =
        ComplexityRanking::fit(&points).map(|forms| format!("; form: {}", forms.describe(x)));
    let form = form.unwrap_or_default();
    if !power_law.is_good_fit() {
        let count = power_law.points;
        return Some(match count {
            0..=2 => format!("{name_prefix}{count} points are too few for a fit."),
            _ => format!(
                "{name_prefix}no power law in {x} fits{}{form}.",
                describe_slope_drift(&power_law)
            ),
        });
    }
    // Express the coefficient in the unit that the axis displays.
    let largest = points.iter().fold(0.0, |max: f64, (_, y)| max.max(*y));
    let number_format = match unit {
        Unit::Nanoseconds | Unit::Bytes => NumberFormat::new(unit, largest),
        _ => NumberFormat::new(&Unit::None, 0.0),
    };
    let factor = format_significant(number_format.to_display_unit(power_law.factor), 2);
    let power = format!("{factor}·{x}^{}", format_two_decimals(power_law.exponent));
    let label = format!("{power} {}", number_format.unit).trim_end().to_owned();
    // A power law is curved on linear axes, so it needs intermediate points.
    let xs = linspace(points.iter().map(|(x, _)| *x).filter(|x| *x > 0.0));
    series.fit = Some(Curve {
        label: label.clone(),
        points: xs.into_iter().map(|x| (x, power_law.evaluate(x))).collect(),
    });
    let confidence = exponent_interval(runs).map(|(low, high)| {
        let low = format_two_decimals(low);
        let high = format_two_decimals(high);
        format!(", exponent {low} to {high} (95 %)")
    });
    let confidence = confidence.unwrap_or_default();
    Some(format!("{fit_prefix}{label}{confidence}{form}."))
}

/// Describes how the slope changes across the points. Returns an empty string if the slope is
/// stable.
fn describe_slope_drift(power_law: &PowerLaw) -> String {
    match power_law.half_exponents {
        Some((first, last)) if power_law.slope_drifts => format!(
            ": the slope changes from {} to {}",
            format_two_decimals(first),
            format_two_decimals(last)
        ),
        _ => String::new(),
    }
}

/// Interpolates between adjacent points with a power law, which approximates most cost functions.
/// On linear axes, straight segments would show spurious corners.
pub(super) fn interpolate_power_law(points: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let mut interpolated = Vec::new();
    for (index, (x, y)) in points.iter().enumerate() {
        interpolated.push((*x, *y));
        let Some((to_x, to_y)) = points.get(index + 1) else {
            break;
        };
        if [x, y, to_x, to_y].iter().all(|value| **value > 0.0) && x < to_x {
            let exponent = ln(to_y / y) / ln(to_x / x);
            for step in 1..16 {
                let position = x + (to_x - x) * f64::from(step) / 16.0;
                interpolated.push((position, y * exp(exponent * ln(position / x))));
            }
        }
    }
    interpolated
}

/// Divides the range of `xs` into 60 equal steps.
fn linspace(xs: impl Iterator<Item = f64>) -> Vec<f64> {
    let (low, high) = xs.fold((f64::INFINITY, 0.0), |(low, high), x| (x.min(low), x.max(high)));
    (0..=60).map(|step| low + (high - low) * f64::from(step) / 60.0).collect()
}
