//! Fitted curves and interpolation of theoretical curves.

use kernel::random::detmath::{exp, ln};
use stats::{Agreement, Growth, SeededPoint};

use super::aggregate::Aggregate;
use super::columns::Quantity;
use super::point::SampledPoint;
use crate::chart::{Curve, Series, Unit};
use crate::number::NumberFormat;

/// Adds the curve of a series' growth with the number of nodes, `x`, unless the points confirm their
/// theory. The marked points do not count. Returns a note if the order of growth is undecided.
/// `magnitude` selects the unit of the y-axis.
pub(super) fn add_growth(
    series: &mut Series,
    points: &[SampledPoint],
    [x, y]: [&Quantity; 2],
    magnitude: f64,
) -> Option<String> {
    let points = Vec::from_iter(points.iter().filter(|it| !it.is_marked && it.estimate.is_some()));
    let is_mean = y.aggregate == Aggregate::Mean;
    let sample = |point: &&SampledPoint| match point.estimate {
        Some(aggregate) if !is_mean => (point.x, vec![(String::new(), aggregate.value)]),
        _ => (point.x, point.values.clone()),
    };
    let mut runs: Vec<SeededPoint> = points.iter().map(sample).collect();
    let may_be_exact = is_mean && !points.iter().any(|it| it.is_open_ended);
    let predicted: Option<Vec<f64>> = points.iter().map(|it| it.theory).collect();
    if let Some(theory) = &mut series.theory
        && let Some(agreement) = predicted.and_then(|it| Agreement::of(&runs, &it))
    {
        theory.label += match agreement {
            Agreement::Exact if may_be_exact => ", matched exactly",
            Agreement::Exact => ", matched",
            Agreement::WithinNoise => ", matched within the noise",
        };
        return None;
    }
    let format = match y.unit {
        Unit::Fraction => return None,
        Unit::Nanoseconds | Unit::Bytes => NumberFormat::new(&y.unit, magnitude),
        _ => NumberFormat::new(&Unit::None, 0.0),
    };
    runs.iter_mut().flat_map(|it| &mut it.1).for_each(|it| it.1 = format.to_display_unit(it.1));
    let growth = if may_be_exact { Growth::of(&runs) } else { Growth::approximate(&runs) }?;
    let label = growth.format(&x.label, &format.unit).replace('-', "−");
    let point = |x: f64| (x, growth.evaluate(x) / format.to_display_unit(1.0));
    let sizes = Vec::from_iter(points.iter().map(|it| it.x).filter(|it| *it > 0.0));
    let steps = sizes.windows(2).flat_map(|ends| subdivide(ends[0], ends[1]));
    let points = steps.chain(sizes.last().copied()).map(point).collect();
    series.fit = Some(Curve { label, points });
    let name = if series.name.is_empty() { "Growth" } else { &series.name };
    growth.doubt().map(|doubt| format!("{name}: {doubt}."))
}

/// Returns a value whose display unit is the unit of a formula, if an axis could choose another one.
pub(super) fn formula_magnitude(formula: &str, unit: &Unit) -> Option<f64> {
    let units: &[(&str, f64)] = match unit {
        _ if formula.is_empty() => return None,
        Unit::Nanoseconds => &[("us", 1e3), ("µs", 1e3), ("ms", 1e6), ("s", 1e9)],
        Unit::Bytes => &[("kB", 1e3), ("MB", 1e6), ("GB", 1e9)],
        _ => return None,
    };
    let mut words = formula.split(|it: char| !it.is_alphabetic());
    let stated = words.find_map(|word| units.iter().find(|(name, _)| *name == word));
    // An axis changes its unit at twice that unit. A parameter can supply the unit of a duration.
    stated.map(|(_, size)| 2.0 * size).or((*unit == Unit::Bytes).then_some(1.0))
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
