//! The tables that compare the sweeps of several scenarios.
//!
//! All scenarios get the same seeds, and differences are computed between runs with the same seed
//! (common random numbers).

use std::collections::BTreeMap;
use std::iter::once;

use stats::Mean;
use viz::Unit;
use viz::results::{Comparison, SampledPoint};

use crate::output::sweep_table::{format_estimate, format_interval, format_value, render_table};

/// Formats the means of each series, their paired differences from the first series, and the
/// notes.
pub fn format_comparison(comparison: &Comparison) -> String {
    let Comparison { panel, x: (x, x_unit), y: (y, unit), is_mean, series, warnings, notes } =
        comparison;
    let Some(((baseline_name, baseline), others)) = series.split_first() else {
        return String::new();
    };
    let mut xs: Vec<f64> = series.iter().flat_map(|(_, points)| points).map(|it| it.x).collect();
    xs.sort_by(f64::total_cmp);
    xs.dedup();
    let table = |series: &[(String, Vec<SampledPoint>)], cell: &dyn Fn(&SampledPoint) -> String| {
        let header = once(x)
            .chain(series.iter().map(|(name, _)| if name.is_empty() { y } else { name }))
            .cloned();
        let rows = xs.iter().map(|x| {
            let cells =
                series.iter().map(|(_, points)| point_at(points, *x).map_or("-".to_owned(), cell));
            once(format_value(Some(*x), x_unit)).chain(cells).collect()
        });
        render_table(header.collect(), rows.collect(), 0)
    };
    let value = |mean: Option<Mean>| format_estimate(mean, unit);
    let mark = |point: &SampledPoint| if point.is_marked { "*" } else { "" };
    let means = table(series, &|point| value(point.estimate) + mark(point));
    let mut text = format!("{}\n\n{means}\n", format!("{y}   {panel}").trim_end());
    // Only the difference of two means is the mean of the differences.
    if !others.is_empty() && *is_mean {
        let differences = table(others, &|point| {
            let difference =
                point_at(baseline, point.x).and_then(|it| paired_difference(point, it, unit));
            match difference.and_then(|it| it.interval) {
                Some((low, high)) if low < high => {
                    format!("{} {}", value(difference), format_interval(difference, unit))
                }
                _ => value(difference),
            }
        });
        text += &format!(
            "difference from {baseline_name} on the same seeds, with a 95% confidence interval if \
             they vary\n\n{differences}\n"
        );
    }
    text.extend(warnings.iter().chain(notes).map(|note| format!("  {note}\n")));
    text + "\n"
}

fn point_at(points: &[SampledPoint], x: f64) -> Option<&SampledPoint> {
    points.iter().find(|point| point.x == x)
}

/// Returns the mean difference between the runs of two points that have the same seed.
fn paired_difference(point: &SampledPoint, baseline: &SampledPoint, unit: &Unit) -> Option<Mean> {
    let baseline: BTreeMap<&String, f64> =
        baseline.values.iter().map(|(seed, value)| (seed, *value)).collect();
    let differences =
        point.values.iter().filter_map(|(seed, value)| Some(value - baseline.get(seed)?));
    let mut mean = Mean::from_samples(&Vec::from_iter(differences))?;
    if *unit == Unit::Fraction {
        mean.interval = mean.interval.map(|(low, high)| (low.max(-1.0), high.min(1.0)));
    }
    Some(mean)
}
