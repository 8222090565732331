//! Builds the charts of sweeps. Every command that plots a sweep uses this module, so all have the
//! same defaults.

use std::collections::BTreeSet;

use stats::Mean;

use super::columns::{BACKGROUND_SENDS, Quantity};
use super::layout::{Case, Named, SeriesBy, entry, layout};
use super::{Results, ResultsError, curves, notes};
use crate::chart::{Axis, Chart, Curve, HeatMap, Point, Scale, Series, Shape, Unit};

/// The content of a chart. Whatever is not set is chosen from the results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChartSpec<'a> {
    /// The type of chart.
    pub kind: ChartKind<'a>,
    /// The parameter or metric on the horizontal axis. Default: `n` if it varies, or else the first
    /// numeric parameter that varies.
    pub x: Option<&'a str>,
    /// The metric. Default: the messages per request.
    pub y: Option<&'a str>,
    /// The parameter, or `variant`, that distinguishes the series of a panel. Default: all that
    /// vary, if there are few.
    pub by: Option<&'a str>,
    /// The scales of the two axes. Default: [`Scale::for_values`] for a chart of means, and
    /// otherwise linear. If the default y-axis is logarithmic, so is an x-axis named `n` or `nodes`.
    pub scales: Option<[Scale; 2]>,
    /// Whether to fit a power law.
    pub fit: bool,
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

/// The values of a metric at one position of a series.
#[derive(Clone, Debug, PartialEq)]
pub struct SampledPoint {
    /// The position on the horizontal axis.
    pub x: f64,
    /// The seed and the value of each run that has a value.
    pub values: Vec<(String, f64)>,
    /// The theoretical value, if there is one.
    pub theory: Option<f64>,
}

impl SampledPoint {
    /// Returns the mean of the values, or `None` if there are none.
    #[must_use]
    pub fn mean(&self) -> Option<Mean> {
        Mean::from_samples(&Vec::from_iter(self.values.iter().map(|(_, value)| *value)))
    }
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
    /// The name and the points of each series.
    pub series: Vec<(String, Vec<SampledPoint>)>,
    /// The workload, the link overhead and the incomplete runs of the series.
    pub notes: Vec<String>,
}

/// Returns the panels of a chart of one or more sweeps. The default chart also shows any background
/// traffic.
///
/// # Errors
/// Fails if a name in `spec` is unknown, if the metric was not measured, if `x` is not numeric, or
/// if the chart would have too many panels.
pub fn charts(sweeps: &[Results], spec: &ChartSpec<'_>) -> Result<Vec<Chart>, ResultsError> {
    let plot = Plot::new(sweeps, spec)?;
    let mut charts = match spec.kind {
        ChartKind::Means => plot.means()?,
        ChartKind::Cdf => plot.distributions()?,
        ChartKind::HeatMap(parameter) => plot.heat_maps(parameter)?,
    };
    let has_background =
        |it: &Results| it.has_nonzero(BACKGROUND_SENDS) && it.has_nonzero("requests");
    if spec.y.is_none() && spec.kind == ChartKind::Means && sweeps.iter().any(has_background) {
        let background = ChartSpec { y: Some(BACKGROUND_SENDS), ..*spec };
        let mut panels = Plot::new(sweeps, &background)?.means()?;
        // Most protocols have none, and a logarithmic axis cannot show zero.
        panels.iter_mut().for_each(|it| it.y.scale = Scale::Linear);
        charts.extend(panels);
    }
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
    let panels = Plot::new(sweeps, spec)?.sample()?;
    Ok(panels.into_iter().map(|(comparison, _)| comparison).collect())
}

/// The label of the theoretical curve of each series in a panel.
type TheoryLabels = Vec<String>;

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
    fn new(sweeps: &'a [Results], spec: &'a ChartSpec<'a>) -> Result<Plot<'a>, ResultsError> {
        let first = sweeps.first().ok_or(ResultsError::NoRuns)?;
        // Without a workload, there is no cost per request.
        let has_same_cost = sweeps.iter().all(|it| it.info.cost == first.info.cost);
        let cost = if has_same_cost { &first.info.cost } else { "messages" };
        let default_x = default_parameter(first, spec);
        let in_all = |find: &dyn Fn(&Results) -> Result<Quantity, ResultsError>| {
            sweeps.iter().try_for_each(|sweep| find(sweep).map(drop))?;
            find(first)
        };
        let x = in_all(&|sweep| sweep.quantity(spec.x.unwrap_or(default_x)))?;
        let y = in_all(&|sweep| sweep.metric(spec.y.unwrap_or(cost)))?;
        let along =
            if x.is_parameter { x.clone() } else { in_all(&|sweep| sweep.quantity(default_x))? };
        Ok(Plot { sweeps, spec, x, y, along })
    }

    fn series_by(&self) -> SeriesBy<'a> {
        self.spec.by.map_or(SeriesBy::Automatic, SeriesBy::Dimension)
    }

    fn sample(&self) -> Result<Vec<(Comparison, TheoryLabels)>, ResultsError> {
        let layout = layout(self.sweeps, &[&self.along.label], self.series_by())?;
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
                series: points.collect::<Result<_, ResultsError>>()?,
                notes,
            };
            // All cases of a series belong to the same variant.
            let theory =
                |case: Case<'_>| case.sweep.info.theory_label(case.cell("variant"), &self.y.column);
            panels.push((comparison, series.iter().map(|(_, cases)| theory(cases[0])).collect()));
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
                Mean::from_samples(&case.numbers(&self.x.column)).map(|it| it.value)
            };
            let theory = case.numbers(&format!("theory_{}", self.y.column));
            points.extend(x.map(|x| {
                let values = case.numbers_by_seed(&self.y.column);
                let theory = theory.first().copied();
                (position, SampledPoint { x, values, theory })
            }));
        }
        points.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        Ok(points.into_iter().map(|(_, point)| point).collect())
    }

    /// Returns the scales of a chart of means. Costs are polynomial in the number of nodes, so they
    /// would seem to level off if only the y-axis were logarithmic.
    fn default_scales(&self, xs: &[f64], ys: &[f64]) -> [Scale; 2] {
        let is_size = matches!(self.x.label.as_str(), "n" | "nodes") && xs.iter().all(|x| *x > 0.0);
        match Scale::for_values(ys) {
            Scale::Log if is_size => [Scale::Log; 2],
            y_scale => [Scale::for_values(xs), y_scale],
        }
    }

    fn means(&self) -> Result<Vec<Chart>, ResultsError> {
        let panels = self.sample()?;
        let series = panels.iter().flat_map(|(panel, _)| &panel.series);
        let points: Vec<&SampledPoint> = series.flat_map(|(_, points)| points).collect();
        let mut xs: Vec<f64> = points.iter().map(|point| point.x).collect();
        xs.sort_by(f64::total_cmp);
        xs.dedup();
        let chart = |(panel, theory_labels): (Comparison, TheoryLabels)| {
            let points = panel.series.iter().flat_map(|(_, points)| points);
            let ys =
                points.flat_map(|it| it.mean().map(|it| it.value).into_iter().chain(it.theory));
            let ys: Vec<f64> = ys.collect();
            let [x_scale, y_scale] =
                self.spec.scales.unwrap_or_else(|| self.default_scales(&xs, &ys));
            let ticks = if self.x.is_parameter { xs.clone() } else { Vec::new() };
            let x_axis = self.x.axis(x_scale).with_ticks(ticks);
            let y_axis = self.y.axis(y_scale);
            let is_log_log = [x_scale, y_scale] == [Scale::Log; 2];
            let all = panel.series.iter().zip(theory_labels);
            let mut all: Vec<Series> = all
                .map(|((name, points), label)| series_of_means(name, points, label, is_log_log))
                .collect();
            let mut notes = panel.notes;
            if self.spec.fit {
                for (series, (_, points)) in all.iter_mut().zip(&panel.series) {
                    let runs = Vec::from_iter(points.iter().map(|it| (it.x, it.values.clone())));
                    notes.extend(curves::add_fit(series, &runs, &self.x.label, &self.y.unit));
                }
            }
            let has_intervals = all.iter().flat_map(|it| &it.points).any(Point::has_interval);
            let title = title(&format!("{} vs. {}", y_axis.label, x_axis.label), &panel.panel);
            Chart {
                subtitle: if has_intervals { "; error bars: 95% CI of the mean" } else { "" }
                    .to_owned(),
                notes,
                ..Chart::from_series(&title, x_axis, y_axis, all)
            }
        };
        Ok(panels.into_iter().map(chart).collect())
    }

    fn distributions(&self) -> Result<Vec<Chart>, ResultsError> {
        let [x_scale, y_scale] = self.spec.scales.unwrap_or_default();
        let x = self.y.axis(x_scale);
        let y = Axis::linear("cumulative fraction of runs").with_unit(Unit::Fraction);
        let y = match y_scale {
            Scale::Linear => y.with_range(0.0, 1.0),
            scale => Axis { scale, ..y },
        };
        let chart = |(panel, series): &(String, Named<Vec<Case<'_>>>)| {
            // Without a position, each series has one case.
            let cdfs = series
                .iter()
                .map(|(name, cases)| Series::cdf(name, &cases[0].numbers(&self.y.column)));
            let title = title(&format!("distribution of {}", x.label), panel);
            Chart {
                notes: notes::conditions(series, &self.y.column),
                ..Chart::from_series(&title, x.clone(), y.clone(), cdfs.collect())
            }
        };
        Ok(layout(self.sweeps, &[], self.series_by())?.panels.iter().map(chart).collect())
    }

    fn heat_maps(&self, row_parameter: &str) -> Result<Vec<Chart>, ResultsError> {
        let parameter = |name: &str| {
            let axes = self.sweeps[0].info.axes.iter().map(|it| it.name.as_str());
            self.sweeps[0].parameter(name).ok_or_else(|| ResultsError::unknown(name, axes))
        };
        let x = parameter(&self.x.label)?;
        let y = parameter(row_parameter)?;
        let [_, scale] = self.spec.scales.unwrap_or_default();
        let layout = layout(self.sweeps, &[&x.label, &y.label], SeriesBy::Nothing)?;
        let chart = |(panel, series): &(String, Named<Vec<Case<'_>>>)| {
            let cases = &series[0].1;
            let columns = distinct_values(cases, &x);
            let rows = distinct_values(cases, &y);
            let mut values = vec![vec![None; columns.len()]; rows.len()];
            for case in cases {
                let index = |all: &[String], of: &Quantity| {
                    all.iter().position(|it| it == case.parameter(&of.label))
                };
                if let (Some(row), Some(column)) = (index(&rows, &y), index(&columns, &x)) {
                    values[row][column] =
                        Mean::from_samples(&case.numbers(&self.y.column)).map(|it| it.value);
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
                notes,
                ..Chart::from_heat_map(&title, x, y, HeatMap { columns, rows, values, value })
            }
        };
        Ok(layout.panels.iter().map(chart).collect())
    }
}

/// Returns `n` if it varies, or else the first numeric parameter that varies and has no other role
/// in the chart.
fn default_parameter<'a>(sweep: &'a Results, spec: &ChartSpec<'_>) -> &'a str {
    let candidates = sweep.info.axes.iter().filter(|axis| {
        let is_numeric =
            axis.numeric_values.is_some() || axis.values.iter().all(|it| it.is_number());
        let has_role = spec.by == Some(&axis.name) || spec.kind == ChartKind::HeatMap(&axis.name);
        axis.values.len() > 1 && is_numeric && !has_role
    });
    candidates.map(|axis| axis.name.as_str()).min_by_key(|name| *name != "n").unwrap_or("n")
}

fn series_of_means(
    name: &str,
    points: &[SampledPoint],
    theory_label: String,
    is_log_log: bool,
) -> Series {
    let means = points.iter().filter_map(|point| {
        let mean = point.mean()?;
        let (low, high) = mean.bounds();
        Some(Point { x: point.x, y: mean.value, low, high })
    });
    let theory: Vec<(f64, f64)> = points.iter().filter_map(|it| Some((it.x, it.theory?))).collect();
    // The legend must distinguish an unnamed series from its theoretical curve.
    let name = if name.is_empty() && !theory.is_empty() { "measured" } else { name };
    Series {
        theory: (!theory.is_empty()).then(|| Curve {
            label: theory_label,
            points: if is_log_log { theory } else { curves::interpolate_power_law(&theory) },
        }),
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
    (!dependent.is_empty())
        .then(|| format!("Varied together with {position}: {}.", dependent.join(", ")))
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
        [name] if !name.is_empty() => format!("{name}, "),
        _ => String::new(),
    };
    let seeds = sweeps.iter().map(|sweep| sweep.info.seeds);
    match (seeds.clone().min().unwrap_or(0), seeds.max().unwrap_or(0)) {
        (1, 1) => format!("{protocol}1 seed per point"),
        (min, max) if min == max => format!("{protocol}{min} seeds per point"),
        (min, max) => format!("{protocol}{min} to {max} seeds per point"),
    }
}
