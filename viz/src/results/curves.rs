//! Fitted curves and interpolation of theoretical curves.

use kernel::random::detmath::{exp, ln};
use stats::{Growth, SeededPoint};

use super::columns::Quantity;
use crate::chart::{Curve, Series, Unit};
use crate::number::NumberFormat;

/// Adds the curve of a series' growth with the number of nodes, `x`. Returns a note if the order of
/// growth is undecided. `largest` is the largest value in the chart, which selects the unit.
pub(super) fn add_growth(
    series: &mut Series,
    mut runs: Vec<SeededPoint>,
    x: &Quantity,
    y: &Quantity,
    largest: f64,
) -> Option<String> {
    if let Some(theory) = &mut series.theory
        && series
            .points
            .iter()
            .all(|it| !it.has_interval() && theory.points.contains(&(it.x, it.y)))
    {
        theory.label += ", matched exactly";
        return None;
    }
    // A duration or a size is in the unit that the axis displays.
    let format = match y.unit {
        Unit::Fraction => return None,
        Unit::Nanoseconds | Unit::Bytes => NumberFormat::new(&y.unit, largest),
        _ => NumberFormat::new(&Unit::None, 0.0),
    };
    runs.iter_mut().flat_map(|it| &mut it.1).for_each(|it| it.1 = format.to_display_unit(it.1));
    let growth = Growth::of(&runs)?;
    let label = growth.format(&x.label, &format.unit).replace('-', "−");
    let point = |x: f64| (x, growth.evaluate(x) / format.to_display_unit(1.0));
    let sizes = Vec::from_iter(series.points.iter().map(|it| it.x).filter(|it| *it > 0.0));
    let steps = sizes.windows(2).flat_map(|ends| subdivide(ends[0], ends[1]));
    let points = steps.chain(sizes.last().copied()).map(point).collect();
    series.fit = Some(Curve { label, points });
    let name = if series.name.is_empty() { "Growth" } else { &series.name };
    growth.doubt().map(|doubt| format!("{name}: {doubt}."))
}

/// Returns evenly spaced positions from `start` to just before `end`.
fn subdivide(start: f64, end: f64) -> impl Iterator<Item = f64> {
    (0..16).map(move |step| start + (end - start) * f64::from(step) / 16.0)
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
            for position in subdivide(*x, *to_x).skip(1) {
                interpolated.push((position, y * exp(exponent * ln(position / x))));
            }
        }
    }
    interpolated
}
