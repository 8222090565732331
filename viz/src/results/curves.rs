//! Fitted curves and interpolation of theoretical curves.

use sim_core::kernel::random::detmath::{exp, ln};
use stats::{ComplexityRanking, PowerLaw, exact_formula};

use crate::chart::{Curve, Series, Unit};
use crate::number::{NumberFormat, significant, two_decimals};

use super::ChartSpec;

/// Fits a power law to a series. Returns a note that describes the fit and its confidence interval.
pub(super) fn add_fit(series: &mut Series, spec: &ChartSpec, unit: &Unit) -> Option<String> {
    let points: Vec<(f64, f64)> = series
        .points
        .iter()
        .map(|point| (point.x, point.y))
        .collect();
    let power_law = PowerLaw::fit(&points)?;
    let (of, fit) = match series.name.as_str() {
        "" => (String::new(), "Fit: ".to_owned()),
        name => (format!("{name}: "), format!("Fit for {name}: ")),
    };
    if let (Some(formula), Unit::None) = (exact_formula(&points, spec.x), unit) {
        let note = format!("{fit}{}, at all {} points.", formula.text, points.len());
        let ends = |points: &[(f64, f64)]| (points.first().copied(), points.last().copied());
        let theory = series.theory.as_ref();
        // Omit the fit if it coincides with the theoretical curve.
        if theory.is_none_or(|theory| ends(&theory.points) != ends(&points)) {
            series.fit = Some(Curve {
                label: formula.text,
                points: interpolate_power_law(&points),
            });
        }
        return Some(note);
    }
    let form =
        ComplexityRanking::fit(&points).map(|forms| format!("; form: {}", forms.describe(spec.x)));
    let form = form.unwrap_or_default();
    if !power_law.is_good_fit() {
        let (x, count) = (spec.x, points.len());
        return Some(match count {
            0..=2 => format!("{of}{count} points are too few for a fit."),
            _ => format!(
                "{of}no power law in {x} fits{}{form}.",
                describe_slope_drift(&power_law)
            ),
        });
    }
    // Express the coefficient in the unit that the axis displays.
    let largest = points.iter().fold(0.0, |most: f64, (_, y)| most.max(*y));
    let style = match unit {
        Unit::Nanoseconds | Unit::Bytes => NumberFormat::of(unit, largest),
        _ => NumberFormat::of(&Unit::None, 0.0),
    };
    let factor = significant(style.scaled(power_law.factor), 2);
    let power = format!("{factor}·{}^{}", spec.x, two_decimals(power_law.exponent));
    let label = format!("{power} {}", style.unit).trim_end().to_owned();
    // A power law is curved on linear axes, so it needs intermediate points.
    let xs = linspace(points.iter().map(|(x, _)| *x).filter(|x| *x > 0.0));
    series.fit = Some(Curve {
        label: label.clone(),
        points: xs.into_iter().map(|x| (x, power_law.at(x))).collect(),
    });
    let confidence = power_law.interval().map(|(low, high)| {
        let (low, high) = (two_decimals(low), two_decimals(high));
        format!(", exponent {low} to {high} (95 %)")
    });
    let confidence = confidence.unwrap_or_default();
    Some(format!("{fit}{label}{confidence}{form}."))
}

/// Describes the drift in the slope, if any.
fn describe_slope_drift(power_law: &PowerLaw) -> String {
    match power_law.halves {
        Some((first, last)) if power_law.slope_drifts => format!(
            ": the slope changes from {} to {}",
            two_decimals(first),
            two_decimals(last)
        ),
        _ => String::new(),
    }
}

/// Interpolates between adjacent points with a power law, which approximates most cost functions. On linear axes,
/// straight segments would show spurious corners.
pub(super) fn interpolate_power_law(points: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let mut all = Vec::new();
    for (index, (x, y)) in points.iter().enumerate() {
        all.push((*x, *y));
        let Some((to_x, to_y)) = points.get(index + 1) else {
            break;
        };
        if [x, y, to_x, to_y].iter().all(|value| **value > 0.0) && x < to_x {
            let exponent = ln(to_y / y) / ln(to_x / x);
            for step in 1..16 {
                let at = x + (to_x - x) * f64::from(step) / 16.0;
                all.push((at, y * exp(exponent * ln(at / x))));
            }
        }
    }
    all
}

/// Divides the range of `xs` into 60 equal steps.
fn linspace(xs: impl Iterator<Item = f64>) -> Vec<f64> {
    let (low, high) = xs.fold((f64::INFINITY, 0.0), |(low, high), x| {
        (x.min(low), x.max(high))
    });
    (0..=60)
        .map(|step| low + (high - low) * f64::from(step) / 60.0)
        .collect()
}
