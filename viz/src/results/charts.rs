//! Builds the charts of sweeps. Every command that plots a sweep uses this module, so all have the
//! same defaults.

use std::collections::BTreeSet;

use super::aggregate::Aggregate;
use super::columns::{Quantity, parameter_words};
use super::layout::{Case, Layout, Named, SeriesBy, entry, layout};
use super::point::SampledPoint;
use super::{Results, ResultsError, curves, marks, notes};
use crate::chart::{
    Axis, Body, Chart, Curve, HeatMap, MEASURED, Point, Scale, Series, Shape, Unit,
};
use crate::theme::SERIES_COLORS;

/// The content of a chart. Whatever is not set is chosen from the results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChartSpec<'a> {
    /// The type of chart.
    pub kind: ChartKind<'a>,
    /// The parameter or metric on the horizontal axis. Default: the number of nodes if it varies, or
    /// else the first numeric parameter that varies.
    pub x: Option<&'a str>,
    /// The metric. Default: the cost of each series.
    pub y: Option<&'a str>,
    /// The parameter, or `variant`, that distinguishes the series of a panel. Default: all that
    /// vary, if there are few.
    pub by: Option<&'a str>,
    /// The scales of the two axes. Default: [`Scale::for_values`] for a chart of means, and
    /// otherwise linear. If the default y-axis is logarithmic, so is the number of nodes.
    pub scales: Option<[Scale; 2]>,
}

/// The type of a chart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ChartKind<'a> {
    /// The mean of the metric against `x`.
    #[default]
    Means,
    /// The cumulative distribution of the metric over seeds.
    Cdf,
    /// The mean of the metric against `x` and this parameter.
    HeatMap(&'a str),
}

/// The data of one panel of a [`ChartKind::Means`] chart.
#[derive(Clone, Debug, PartialEq)]
pub struct Comparison {
    /// The parameter values that all series share, such as `k = 2`. Empty if there is only one
    /// panel.
    pub panel: String,
    /// The name and unit of `x`.
    pub x: (String, Unit),
    /// The name and unit of the metric.
    pub y: (String, Unit),
    /// Whether the points are means over the seeds.
    pub is_mean: bool,
    /// The name and the points of each series.
    pub series: Vec<(String, Vec<SampledPoint>)>,
    /// The explanations of the marks, and the omitted runs.
    pub warnings: Vec<String>,
    /// The workload, the link overhead and the verdicts of the series.
    pub notes: Vec<String>,
}

/// Returns the panels of a chart of one or more sweeps. The default chart has panels for each
/// kind of cost.
///
/// # Errors
/// Fails if a name in `spec` is unknown, if the metric was not measured, if `x` is not numeric, or
/// if the chart would have too many panels.
pub fn charts(sweeps: &[Results], spec: &ChartSpec<'_>) -> Result<Vec<Chart>, ResultsError> {
    let mut charts = Vec::new();
    for plot in Plot::all(sweeps, spec)? {
        charts.extend(match spec.kind {
            ChartKind::Means => plot.means()?,
            ChartKind::Cdf => plot.distributions()?,
            ChartKind::HeatMap(parameter) => plot.heat_maps(parameter)?,
        });
    }
    align_colors(&mut charts);
    for chart in &mut charts {
        if let [sweep] = sweeps {
            chart.title = format!("{}: {}", sweep.info.scenario, chart.title);
        }
        chart.subtitle.insert_str(0, &subtitle(sweeps));
    }
    Ok(charts)
}

/// Returns the data of the panels that [`charts`] draws for [`ChartKind::Means`].
///
/// # Errors
/// See [`charts`].
pub fn comparisons(
    sweeps: &[Results],
    spec: &ChartSpec<'_>,
) -> Result<Vec<Comparison>, ResultsError> {
    let mut comparisons = Vec::new();
    for plot in Plot::all(sweeps, spec)? {
        comparisons
            .extend(plot.sample("Values with *")?.into_iter().map(|(comparison, _)| comparison));
    }
    Ok(comparisons)
}

/// The theoretical curves of a panel.
struct Theories {
    /// The label for each series.
    labels: Vec<String>,
    /// A value that has the unit of their formulas, if that matters.
    magnitude: Option<f64>,
}

/// A chart whose names have been resolved.
struct Plot<'a> {
    sweeps: &'a [Results],
    spec: &'a ChartSpec<'a>,
    x: Quantity,
    y: Quantity,
    /// The parameter that varies along a series. It is `x`, unless that is a metric.
    along: Quantity,
}

impl<'a> Plot<'a> {
    /// Returns the plot of the requested metric, or one plot for each kind of cost.
    fn all(sweeps: &'a [Results], spec: &'a ChartSpec<'a>) -> Result<Vec<Plot<'a>>, ResultsError> {
        let first = sweeps.first().ok_or(ResultsError::NoRuns)?;
        let default_x = default_parameter(first, spec);
        let in_all = |find: &dyn Fn(&Results) -> Result<Quantity, ResultsError>| {
            sweeps.iter().try_for_each(|sweep| find(sweep).map(drop))?;
            find(first)
        };
        let x = in_all(&|sweep| sweep.quantity(spec.x.unwrap_or(default_x)))?;
        let along =
            if x.is_parameter { x.clone() } else { in_all(&|sweep| sweep.quantity(default_x))? };
        let plot = |y| Plot { sweeps, spec, x: x.clone(), y, along: along.clone() };
        if let Some(y) = spec.y {
            // A note counts the runs that had nothing to measure.
            let (empty, others): (Vec<_>, Vec<_>) = (sweeps.iter().map(|it| it.metric(y)))
                .partition(|it| matches!(it, Err(ResultsError::NoValue { .. })));
            let found = if others.is_empty() { empty } else { others };
            return Ok(vec![plot(found.into_iter().collect::<Result<Vec<_>, _>>()?.remove(0))]);
        }
        let mut plots: Vec<Plot<'a>> = Vec::new();
        for sweep in sweeps {
            for cost in sweep.info.series.iter().flat_map(|it| &it.costs) {
                if plots.iter().all(|it| it.y.column != *cost) {
                    plots.push(plot(sweep.metric(cost)?));
                }
            }
        }
        Ok(plots)
    }

    /// Divides the cases that the plot shows. A cost is shown only for the cases that have it.
    fn layout(&self, position: &[&str], by: SeriesBy<'_>) -> Result<Layout<'a>, ResultsError> {
        let mut layout = layout(self.sweeps, position, by)?;
        for (_, series) in &mut layout.panels {
            for (_, cases) in series.iter_mut() {
                cases.retain(|it| self.spec.y.is_some() || it.has_cost(&self.y.column));
            }
            series.retain(|(_, cases)| !cases.is_empty());
        }
        layout.panels.retain(|(_, series)| !series.is_empty());
        Ok(layout)
    }

    /// Returns whether the horizontal axis is the number of nodes.
    fn has_sizes(&self) -> bool {
        self.sweeps.iter().all(|it| it.info.size.as_ref() == Some(&self.x.label))
    }

    fn series_by(&self) -> SeriesBy<'a> {
        self.spec.by.map_or(SeriesBy::Automatic, SeriesBy::Dimension)
    }

    fn warnings(&self, series: &Named<Vec<Case<'_>>>, marked: &str) -> Vec<String> {
        let mut warnings = marks::warnings(series, &[&self.y, &self.x], marked);
        warnings.extend(notes::omitted_runs(series, &self.y.column));
        warnings
    }

    /// Returns the data of the panels. `marked` is the name of the marked values in their warnings.
    fn sample(&self, marked: &str) -> Result<Vec<(Comparison, Theories)>, ResultsError> {
        let layout = self.layout(&[&self.along.label], self.series_by())?;
        let mut panels = Vec::new();
        for (panel, series) in &layout.panels {
            let mut notes = notes::conditions(series, &self.y.column);
            notes.extend(dependence_note(&layout.dependent, &self.along.label));
            let points =
                series.iter().map(|(name, cases)| Ok((name.clone(), self.sample_series(cases)?)));
            let comparison = Comparison {
                panel: panel.clone(),
                x: (self.x.label.clone(), self.x.unit.clone()),
                y: (self.y.label.clone(), self.y.unit.clone()),
                is_mean: self.y.aggregate == Aggregate::Mean,
                series: points.collect::<Result<_, ResultsError>>()?,
                warnings: self.warnings(series, marked),
                notes,
            };
            // All cases of a series belong to the same variant.
            let cases =
                || series.iter().map(|(_, cases)| (&cases[0].sweep.info, cases[0].cell("variant")));
            let labels = cases().map(|(info, variant)| info.theory_label(variant, &self.y.column));
            let magnitude = cases().find_map(|(info, variant)| {
                curves::formula_magnitude(
                    &info.theory_of(variant, &self.y.column)?.formula,
                    &self.y.unit,
                )
            });
            panels.push((comparison, Theories { labels: labels.collect(), magnitude }));
        }
        Ok(panels)
    }

    /// Returns the points of a series in the order of its parameter.
    fn sample_series(&self, cases: &[Case<'_>]) -> Result<Vec<SampledPoint>, ResultsError> {
        let mut points = Vec::new();
        for case in cases {
            let position = case.numeric_parameter(&self.along)?;
            let x = if self.x.is_parameter {
                Some(position)
            } else {
                self.x.combine(&case.numbers(&self.x.column)).map(|it| it.value)
            };
            let theory = case.numbers(&format!("theory_{}", self.y.column));
            points.extend(x.map(|x| {
                let point = SampledPoint {
                    x,
                    values: case.numbers_by_seed(&self.y.column),
                    estimate: self.y.combine(&case.numbers(&self.y.column)),
                    // A theory predicts the mean.
                    theory: theory.first().copied().filter(|_| self.y.aggregate == Aggregate::Mean),
                    is_marked: marks::is_marked(*case, &[&self.y, &self.x]),
                    is_open_ended: case.is_open_ended(&self.y.column),
                };
                (position, point)
            }));
        }
        points.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        Ok(points.into_iter().map(|(_, point)| point).collect())
    }

    /// Returns the scales of a chart of means. With only one logarithmic axis, a polynomial cost
    /// would seem to level off or to explode.
    fn default_scales(&self, xs: &[f64], ys: &[f64]) -> [Scale; 2] {
        let scales = [Scale::for_values(xs), Scale::for_values(ys)];
        // Whether the values grow faster than the square root of the size.
        let is_steep = span(ys) * span(ys) > span(xs);
        match scales {
            _ if !self.has_sizes() || !span(xs).is_finite() => scales,
            [_, Scale::Log] => [Scale::Log; 2],
            // A fraction is no polynomial, and it is often zero.
            _ if self.y.unit == Unit::Fraction => scales,
            [Scale::Log, _] if !span(ys).is_finite() => [Scale::Linear; 2],
            [Scale::Log, _] if is_steep => [Scale::Log; 2],
            _ => scales,
        }
    }

    fn means(&self) -> Result<Vec<Chart>, ResultsError> {
        let panels = self.sample("Hollow points")?;
        let series = panels.iter().flat_map(|(panel, _)| &panel.series);
        let points: Vec<&SampledPoint> = series.flat_map(|(_, points)| points).collect();
        let mut xs: Vec<f64> = points.iter().map(|point| point.x).collect();
        xs.sort_by(f64::total_cmp);
        xs.dedup();
        let chart = |(panel, theories): (Comparison, Theories)| {
            let points = panel.series.iter().flat_map(|(_, points)| points);
            let ys =
                points.flat_map(|it| it.estimate.map(|it| it.value).into_iter().chain(it.theory));
            let ys: Vec<f64> = ys.collect();
            let [x_scale, y_scale] =
                self.spec.scales.unwrap_or_else(|| self.default_scales(&xs, &ys));
            let ticks = if self.x.is_parameter { xs.clone() } else { Vec::new() };
            let x_axis = self.x.axis(x_scale).with_ticks(ticks);
            let is_log_log = [x_scale, y_scale] == [Scale::Log; 2];
            let all = panel.series.iter().zip(theories.labels);
            let mut all: Vec<Series> = all
                .map(|((name, points), label)| series_of_means(name, points, label, is_log_log))
                .collect();
            let mut notes = panel.notes;
            let ends = all.iter().flat_map(|it| &it.points).map(|it| it.high);
            let magnitude =
                theories.magnitude.unwrap_or_else(|| ends.chain(ys).fold(0.0, f64::max));
            let y_axis = Axis { magnitude: Some(magnitude), ..self.y.axis(y_scale) };
            for (series, (_, points)) in all.iter_mut().zip(&panel.series) {
                if self.has_sizes() {
                    notes.splice(
                        ..0,
                        curves::add_growth(series, points, [&self.x, &self.y], magnitude),
                    );
                }
                // The legend must distinguish an unnamed series from its curves.
                if series.name.is_empty() && (series.theory.is_some() || series.fit.is_some()) {
                    MEASURED.clone_into(&mut series.name);
                }
            }
            let has_intervals = all.iter().flat_map(|it| &it.points).any(Point::has_interval);
            // Only a setting without numeric values distinguishes such series.
            let is_categorical = self.spec.x.is_none() && xs.len() == 1 && all.len() > 1;
            let content = if is_categorical {
                y_axis.label.clone()
            } else {
                format!("{} vs. {}", y_axis.label, x_axis.label)
            };
            let title = title(&content, &panel.panel);
            let x_axis = Axis { is_by_series: is_categorical, ..x_axis };
            Chart {
                subtitle: if has_intervals { "; error bars: 95% CI of the mean" } else { "" }
                    .to_owned(),
                warnings: panel.warnings,
                notes,
                ..Chart::from_series(&title, x_axis, y_axis, all)
            }
        };
        Ok(panels.into_iter().map(chart).collect())
    }

    fn distributions(&self) -> Result<Vec<Chart>, ResultsError> {
        if self.y.aggregate != Aggregate::Mean {
            return Err(ResultsError::NoDistribution(self.y.label.clone()));
        }
        let [x_scale, y_scale] = self.spec.scales.unwrap_or_default();
        let x = self.y.axis(x_scale);
        let y = Axis::linear("cumulative fraction of runs").with_unit(Unit::Fraction);
        let y = match y_scale {
            Scale::Linear => y.with_range(0.0, 1.0),
            scale => Axis { scale, ..y },
        };
        let chart = |(panel, series): &(String, Named<Vec<Case<'_>>>)| {
            // Without a position, each series has one case.
            let cdfs = series.iter().map(|(name, cases)| {
                let mark = if marks::is_marked(cases[0], &[&self.y]) { " *" } else { "" };
                let name = if name.is_empty() && !mark.is_empty() { MEASURED } else { name };
                Series::cdf(&format!("{name}{mark}"), &cases[0].numbers(&self.y.column))
            });
            let title = title(&format!("distribution of {}", x.label), panel);
            Chart {
                warnings: self.warnings(series, "Curves with *"),
                notes: notes::conditions(series, &self.y.column),
                ..Chart::from_series(&title, x.clone(), y.clone(), cdfs.collect())
            }
        };
        Ok(self.layout(&[], self.series_by())?.panels.iter().map(chart).collect())
    }

    fn heat_maps(&self, row_parameter: &str) -> Result<Vec<Chart>, ResultsError> {
        let parameter = |name: &str| {
            let axes = self.sweeps[0].info.axes.iter().map(|it| it.name.as_str());
            self.sweeps[0].parameter(name).ok_or_else(|| ResultsError::unknown(name, axes))
        };
        let x = parameter(&self.x.label)?;
        let y = parameter(row_parameter)?;
        let [_, scale] = self.spec.scales.unwrap_or_default();
        let layout = self.layout(&[&x.label, &y.label], SeriesBy::Nothing)?;
        let chart = |(panel, series): &(String, Named<Vec<Case<'_>>>)| {
            let cases = &series[0].1;
            let columns = distinct_values(cases, &x);
            let rows = distinct_values(cases, &y);
            let mut values = vec![vec![None; columns.len()]; rows.len()];
            let mut marked = Vec::new();
            for case in cases {
                let index = |all: &[String], of: &Quantity| {
                    all.iter().position(|it| it == case.parameter(&of.label))
                };
                if let (Some(row), Some(column)) = (index(&rows, &y), index(&columns, &x)) {
                    values[row][column] =
                        self.y.combine(&case.numbers(&self.y.column)).map(|it| it.value);
                    marked.extend(marks::is_marked(*case, &[&self.y]).then_some((row, column)));
                }
            }
            let value = self.y.axis(scale);
            let mut notes = notes::conditions(series, &self.y.column);
            notes.extend(dependence_note(
                &layout.dependent,
                &format!("{} and {}", x.label, y.label),
            ));
            // The labels of the cells contain their units.
            let [x, y] = [&x, &y].map(|it| it.axis(Scale::Linear).with_unit(Unit::None));
            let title = title(&value.label, panel);
            Chart {
                warnings: self.warnings(series, "Cells with *"),
                notes,
                ..Chart::from_heat_map(
                    &title,
                    x,
                    y,
                    HeatMap { columns, rows, values, marked, value },
                )
            }
        };
        Ok(layout.panels.iter().map(chart).collect())
    }
}

/// Returns the number of nodes if it varies, or else the first numeric parameter that varies and has no other role
/// in the chart.
fn default_parameter<'a>(sweep: &'a Results, spec: &ChartSpec<'_>) -> &'a str {
    let candidates = sweep.info.axes.iter().filter(|axis| {
        let is_numeric =
            axis.numeric_values.is_some() || axis.values.iter().all(|it| it.is_number());
        let has_role = spec.by == Some(&axis.name) || spec.kind == ChartKind::HeatMap(&axis.name);
        axis.values.len() > 1 && is_numeric && !has_role
    });
    let size = sweep.info.size.as_deref().unwrap_or("n");
    candidates.map(|axis| axis.name.as_str()).min_by_key(|name| *name != size).unwrap_or("n")
}

/// Returns the ratio of the largest value to the smallest one. It is not finite if that is zero.
fn span(values: &[f64]) -> f64 {
    let low = values.iter().copied().fold(f64::INFINITY, f64::min);
    values.iter().copied().fold(0.0, f64::max) / low.max(0.0)
}

/// Gives a series the same color in all panels, by inserting empty series for the missing ones.
fn align_colors(charts: &mut [Chart]) {
    let mut panels = Vec::from_iter(charts.iter_mut().filter_map(|chart| match &mut chart.body {
        Body::Series(series) => Some(series),
        Body::HeatMap(_) => None,
    }));
    let mut names: Named<()> = Vec::new();
    for series in panels.iter().flat_map(|it| it.iter()) {
        entry(&mut names, series.name.clone());
    }
    if names.len() > SERIES_COLORS || panels.iter().any(|it| it[0].name.is_empty()) {
        return;
    }
    for series in &mut panels {
        let find = |(name, ()): &(String, ())| series.iter().find(|it| it.name == *name).cloned();
        let missing = || Series::new("", Shape::Line, Vec::new());
        **series = names.iter().map(|it| find(it).unwrap_or_else(missing)).collect();
    }
}

fn series_of_means(
    name: &str,
    points: &[SampledPoint],
    theory_label: String,
    is_log_log: bool,
) -> Series {
    let shown = points.iter().filter_map(|point| Some((point, point.estimate?)));
    let marked = shown.clone().enumerate().filter(|(_, (point, _))| point.is_marked);
    let means = shown.map(|(point, estimate)| {
        let (low, high) = estimate.bounds();
        Point { x: point.x, y: estimate.value, low, high }
    });
    let theory: Vec<(f64, f64)> = points.iter().filter_map(|it| Some((it.x, it.theory?))).collect();
    Series {
        theory: (!theory.is_empty()).then(|| Curve {
            label: theory_label,
            points: if is_log_log { theory } else { curves::interpolate_power_law(&theory) },
        }),
        marked: marked.map(|(index, _)| index).collect(),
        ..Series::new(name, Shape::Line, means.collect())
    }
}

/// Returns the values of a parameter: in ascending order if they are numeric, and otherwise in the
/// order of the sweep.
fn distinct_values(cases: &[Case<'_>], parameter: &Quantity) -> Vec<String> {
    let mut values: Named<f64> = Vec::new();
    for case in cases {
        let text = case.parameter(&parameter.label).to_owned();
        *entry(&mut values, text) = case.numeric_parameter(parameter).unwrap_or(f64::INFINITY);
    }
    values.sort_by(|(_, a), (_, b)| a.total_cmp(b));
    values.into_iter().map(|(text, _)| text).collect()
}

fn dependence_note(dependent: &[&str], position: &str) -> Option<String> {
    let names = Vec::from_iter(dependent.iter().map(|it| parameter_words(it))).join(", ");
    (!dependent.is_empty()).then(|| format!("Varied together with {position}: {names}."))
}

fn title(content: &str, panel: &str) -> String {
    match panel {
        "" => content.to_owned(),
        panel => format!("{content} ({panel})"),
    }
}

/// States the number of seeds, and the protocol if all runs have the same one.
fn subtitle(sweeps: &[Results]) -> String {
    let protocols: BTreeSet<&str> =
        sweeps.iter().flat_map(|it| &it.info.protocols).map(String::as_str).collect();
    let protocol = match Vec::from_iter(protocols)[..] {
        [name] if !name.is_empty() && name != sweeps[0].info.scenario => format!("{name}, "),
        _ => String::new(),
    };
    let seeds = sweeps.iter().map(|sweep| sweep.info.seeds);
    match (seeds.clone().min().unwrap_or(0), seeds.max().unwrap_or(0)) {
        (1, 1) => format!("{protocol}1 seed per point"),
        (min, max) if min == max => format!("{protocol}{min} seeds per point"),
        (min, max) => format!("{protocol}{min} to {max} seeds per point"),
    }
}
