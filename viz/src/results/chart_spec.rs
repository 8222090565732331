//! Builds charts from sweep results.

use std::collections::BTreeMap;

use stats::Mean;

use crate::chart::{Axis, Chart, Curve, HeatMap, Point, Scale, Series, Shape, Unit};

use super::{Results, ResultsError, curves};

/// The columns and scales of a chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChartSpec<'a> {
    /// The column for the horizontal axis. It can be a parameter or a metric. A metric is averaged over the runs of
    /// each sweep point.
    pub x: &'a str,
    /// The metric.
    pub y: &'a str,
    /// The column to group series by: a parameter, `protocol` or `variant`.
    pub by: Option<&'a str>,
    /// The scale of the horizontal axis.
    pub x_scale: Scale,
    /// The scale of the vertical axis.
    pub y_scale: Scale,
    /// Whether to fit a power law to each series.
    pub fit: bool,
}

impl<'a> ChartSpec<'a> {
    /// Creates a spec for one series on linear axes, without a fit.
    #[must_use]
    pub fn new(x: &'a str, y: &'a str) -> ChartSpec<'a> {
        ChartSpec {
            x,
            y,
            by: None,
            x_scale: Scale::Linear,
            y_scale: Scale::Linear,
            fit: false,
        }
    }

    /// Uses log scales on both axes.
    #[must_use]
    pub fn log(self) -> ChartSpec<'a> {
        ChartSpec {
            x_scale: Scale::Log,
            y_scale: Scale::Log,
            ..self
        }
    }
}

/// The samples for one point of a series.
#[derive(Default)]
struct Group {
    xs: Vec<f64>,
    ys: Vec<f64>,
    theory: Vec<f64>,
}

impl Results {
    /// Returns the mean of `y` for each `x`, with 95% confidence intervals and theoretical values.
    ///
    /// # Errors
    /// Fails if a column is missing or not numeric, or if no run has a value.
    pub fn series(&self, spec: &ChartSpec) -> Result<Vec<Series>, ResultsError> {
        let theory_label = self.info.theory(spec.y);
        let mut all = Vec::new();
        for (name, groups) in self.groups(spec)? {
            let mut points = Vec::new();
            let mut theory = Vec::new();
            for group in groups {
                let (Some(x_value), Some(y_value)) =
                    (Mean::from_samples(&group.xs), Mean::from_samples(&group.ys))
                else {
                    continue;
                };
                let (x, (low, high)) = (x_value.value, y_value.bounds());
                points.push(Point {
                    x,
                    y: y_value.value,
                    low,
                    high,
                });
                if let Some(expected) = Mean::from_samples(&group.theory) {
                    theory.push((x, expected.value));
                }
            }
            let shape = if self.is_parameter(spec.x) || self.varied_parameter_count() == 1 {
                Shape::Line
            } else {
                // The points have no natural order, so do not connect them.
                Shape::Points
            };
            // Label the series to distinguish it from the theoretical curve.
            let name = match name.as_str() {
                "" if !theory.is_empty() => "measured",
                name => name,
            };
            let mut series = Series::new(name, shape, points);
            if (spec.x_scale, spec.y_scale) != (Scale::Log, Scale::Log) {
                theory = curves::interpolate_power_law(&theory);
            }
            if !theory.is_empty() {
                let label = theory_label.clone().unwrap_or_else(|| "theory".to_owned());
                series.theory = Some(Curve {
                    label,
                    points: theory,
                });
            }
            all.push(series);
        }
        Ok(all)
    }

    /// Returns a chart of [`Results::series`], with fits if requested.
    ///
    /// # Errors
    /// See [`Results::series`].
    pub fn chart(&self, spec: &ChartSpec) -> Result<Chart, ResultsError> {
        let notes = self.averaging_note(spec).into_iter().collect();
        let mut chart = build_chart(self.series(spec)?, spec, self.x_axis(spec), notes);
        chart.title = format!("{}: {}", self.info.scenario, chart.title);
        chart.subtitle = self.subtitle() + &chart.subtitle;
        Ok(chart)
    }

    /// Returns a note that lists the parameters over which each point is averaged, if there are any.
    fn averaging_note(&self, spec: &ChartSpec) -> Option<String> {
        let mut averaged = self.averaged_parameters(&[Some(spec.x), spec.by]);
        if !self.is_parameter(spec.x) {
            // When `x` is a metric, each sweep point is plotted separately, so only variants are averaged.
            averaged.retain(|name| name == "variant");
        }
        let has_any = !averaged.is_empty();
        has_any.then(|| {
            format!(
                "Each point is also averaged over all values of {}.",
                averaged.join(", ")
            )
        })
    }

    /// Returns the CDF of a metric across runs, with one series per value of `by`.
    ///
    /// # Errors
    /// See [`Results::series`].
    pub fn distribution(&self, metric: &str, by: Option<&str>) -> Result<Chart, ResultsError> {
        let column = self.column(metric)?;
        let grouped_by = by;
        let by = by.map(|name| self.column(name)).transpose()?;
        let mut samples: Vec<(String, Vec<f64>)> = Vec::new();
        for row in 0..self.rows.len() {
            let Some(value) = self.number(row, column)? else {
                continue;
            };
            entry_or_default(&mut samples, &self.series_name(row, by)).push(value);
        }
        if samples.is_empty() {
            return Err(no_data_error(metric, metric));
        }
        let all = samples
            .iter()
            .map(|(name, values)| Series::cdf(name, values))
            .collect();
        let x = axis(metric, Scale::Linear);
        let title = format!("{}: {} per run", self.info.scenario, x.label);
        let y = Axis::linear("cumulative fraction of runs")
            .with_unit(Unit::Fraction)
            .with_range(0.0, 1.0);
        let pooled = self.averaged_parameters(&[Some(metric), grouped_by]);
        let note = format!(
            "Runs are pooled across all values of {}.",
            pooled.join(", ")
        );
        Ok(Chart {
            subtitle: self.subtitle(),
            notes: if pooled.is_empty() {
                Vec::new()
            } else {
                vec![note]
            },
            ..Chart::from_series(&title, x, y, all)
        })
    }

    /// Returns a heat map of a metric's mean over two parameters.
    ///
    /// # Errors
    /// Fails if a column is missing, the metric is not numeric, or no run has a value.
    pub fn heat_map(
        &self,
        x: &str,
        y: &str,
        metric: &str,
        scale: Scale,
    ) -> Result<Chart, ResultsError> {
        let (x_index, y_index, column) = (self.column(x)?, self.column(y)?, self.column(metric)?);
        let mut cells: BTreeMap<(usize, usize), Vec<f64>> = BTreeMap::new();
        let columns = self.distinct_values(x_index);
        let rows = self.distinct_values(y_index);
        for row in 0..self.rows.len() {
            let Some(value) = self.number(row, column)? else {
                continue;
            };
            let position =
                |values: &[String], cell: &String| values.iter().position(|value| value == cell);
            let cell = (
                position(&rows, &self.rows[row][y_index]),
                position(&columns, &self.rows[row][x_index]),
            );
            if let (Some(y_index), Some(x_index)) = cell {
                cells.entry((y_index, x_index)).or_default().push(value);
            }
        }
        if cells.is_empty() {
            return Err(no_data_error(x, metric));
        }
        let mean =
            |y_index, x_index| Some(Mean::from_samples(cells.get(&(y_index, x_index))?)?.value);
        let values = (0..rows.len())
            .map(|y_index| {
                (0..columns.len())
                    .map(|x_index| mean(y_index, x_index))
                    .collect()
            })
            .collect();
        let value = axis(metric, scale);
        let title = format!("{}: {}", self.info.scenario, value.label);
        let heat_map = HeatMap {
            columns,
            rows,
            values,
            value,
        };
        let averaged = self.averaged_parameters(&[Some(x), Some(y)]);
        let note = format!(
            "Each cell is also averaged over all values of {}.",
            averaged.join(", ")
        );
        Ok(Chart {
            subtitle: self.subtitle(),
            notes: if averaged.is_empty() {
                Vec::new()
            } else {
                vec![note]
            },
            ..Chart::from_heat_map(
                &title,
                axis(x, Scale::Linear),
                axis(y, Scale::Linear),
                heat_map,
            )
        })
    }

    /// Groups the runs by series and then by point, in order of first appearance.
    fn groups(&self, spec: &ChartSpec) -> Result<Vec<(String, Vec<Group>)>, ResultsError> {
        let (x, y) = (self.column(spec.x)?, self.column(spec.y)?);
        let by = spec.by.map(|name| self.column(name)).transpose()?;
        let theory = self.column(&format!("theory_{}", spec.y)).ok();
        // If `x` is a parameter, group the runs by its value. If `x` is a metric, group them by sweep point.
        let position = if self.is_parameter(spec.x) {
            x
        } else {
            self.column("point")?
        };
        let mut all: Vec<(String, Vec<(String, Group)>)> = Vec::new();
        for row in 0..self.rows.len() {
            let (Some(x_value), Some(y_value)) = (self.number(row, x)?, self.number(row, y)?)
            else {
                continue;
            };
            let series = entry_or_default(&mut all, &self.series_name(row, by));
            let group = entry_or_default(series, &self.rows[row][position]);
            group.xs.push(x_value);
            group.ys.push(y_value);
            if let Some(column) = theory {
                group.theory.extend(self.number(row, column)?);
            }
        }
        if all.is_empty() {
            return Err(no_data_error(spec.x, spec.y));
        }
        let without_keys =
            |groups: Vec<(String, Group)>| groups.into_iter().map(|(_, group)| group).collect();
        Ok(all
            .into_iter()
            .map(|(name, groups)| (name, without_keys(groups)))
            .collect())
    }

    /// Returns the legend label of a run's series.
    fn series_name(&self, row: usize, by: Option<usize>) -> String {
        let Some(column) = by else {
            return String::new();
        };
        let value = self.rows[row][column].as_str();
        match self.columns[column].as_str() {
            "variant" if value.is_empty() => "no variant".to_owned(),
            "variant" | "protocol" | "verdict" => value.to_owned(),
            name => format!("{name} = {value}"),
        }
    }

    /// Returns the horizontal axis, and whether `spec.x` is a parameter rather than a metric.
    fn x_axis(&self, spec: &ChartSpec) -> (Axis, bool) {
        let mut axis = axis(spec.x, spec.x_scale);
        if let Some(numeric_values) = self.info.numeric_values(spec.x) {
            axis.unit = match numeric_values.unit.as_str() {
                "ns" => Unit::Nanoseconds,
                "bytes" => Unit::Bytes,
                unit => Unit::Named(unit.to_owned()),
            };
        }
        (axis, self.is_parameter(spec.x))
    }

    /// Returns whether a column is a parameter. Parameters precede the `verdict` column, and metrics follow it.
    fn is_parameter(&self, name: &str) -> bool {
        let position = |name: &str| self.columns.iter().position(|column| column == name);
        self.info.axes.iter().any(|axis| axis.name == name)
            || matches!((position(name), position("verdict")), (Some(index), Some(verdict)) if index < verdict)
    }

    /// Returns the varied parameter, if there is only one.
    #[must_use]
    pub fn only_axis(&self) -> Option<&str> {
        let axes = &self.info.axes;
        let mut varied = axes.iter().filter(|axis| axis.values.len() > 1);
        match (varied.next(), varied.next(), axes.as_slice()) {
            (Some(only), None, _) | (None, _, [only]) => Some(&only.name),
            _ => None,
        }
    }

    /// Returns the number of varied parameters.
    fn varied_parameter_count(&self) -> usize {
        let axes = self.info.axes.iter();
        axes.filter(|axis| axis.values.len() > 1).count()
    }

    /// Returns the varied parameters that the chart does not group by.
    fn averaged_parameters(&self, grouped_by: &[Option<&str>]) -> Vec<String> {
        let axes = self.info.axes.iter().map(|axis| axis.name.as_str());
        let is_grouped = |name: &&str| grouped_by.contains(&Some(name));
        let (grouped, others): (Vec<&str>, Vec<&str>) =
            axes.chain(["variant"]).partition(is_grouped);
        let grouped: Vec<usize> = grouped.iter().flat_map(|name| self.column(name)).collect();
        // An axis that is zipped with a grouping axis has only one value per group.
        let varies_within_group = |column: usize| {
            let mut values = BTreeMap::new();
            self.rows.iter().any(|row| {
                let group: Vec<&String> = grouped.iter().map(|it| &row[*it]).collect();
                *values.entry(group).or_insert(&row[column]) != &row[column]
            })
        };
        others
            .into_iter()
            .filter(|name| self.column(name).is_ok_and(varies_within_group))
            .map(str::to_owned)
            .collect()
    }

    /// Returns the distinct values of a column. They are sorted if all are numeric. If any is not, they are in order of
    /// first appearance.
    fn distinct_values(&self, column: usize) -> Vec<String> {
        let mut values: Vec<String> = Vec::new();
        for row in &self.rows {
            if !values.contains(&row[column]) {
                values.push(row[column].clone());
            }
        }
        if values.iter().all(|value| value.parse::<f64>().is_ok()) {
            let number = |value: &String| value.parse::<f64>().unwrap_or(0.0);
            values.sort_by(|a, b| number(a).total_cmp(&number(b)));
        }
        values
    }

    fn subtitle(&self) -> String {
        let (protocol, seeds) = (&self.info.protocol, self.info.seeds);
        match seeds {
            0 => protocol.clone(),
            1 => format!("{protocol}, 1 seed per point"),
            _ => format!("{protocol}, {seeds} seeds per point"),
        }
    }
}

/// Returns a unique label for each sweep. The labels are the protocol names if those are distinct. If not, they are the
/// scenario names, with numbers added if those repeat too.
#[must_use]
pub fn sweep_labels(sweeps: &[Results]) -> Vec<String> {
    let are_distinct =
        |names: &[String]| (1..names.len()).all(|index| !names[..index].contains(&names[index]));
    let all = |label: fn(&Results) -> String| sweeps.iter().map(label).collect::<Vec<String>>();
    let protocols = all(|sweep| sweep.info.protocol.clone());
    if are_distinct(&protocols) {
        return protocols;
    }
    let scenarios = all(|sweep| sweep.info.scenario.clone());
    if are_distinct(&scenarios) {
        return scenarios;
    }
    let numbered = scenarios.iter().zip(1..);
    numbered
        .map(|(name, number)| format!("{name} ({number})"))
        .collect()
}

/// Plots several sweeps in one chart. Each sweep's series are labeled as in [`sweep_labels`].
///
/// # Errors
/// Returns the first error from [`Results::series`].
pub fn compare(sweeps: &[Results], spec: &ChartSpec) -> Result<Chart, ResultsError> {
    let mut all = Vec::new();
    let mut notes = Vec::new();
    for (sweep, name) in sweeps.iter().zip(sweep_labels(sweeps)) {
        notes.extend(
            sweep
                .averaging_note(spec)
                .map(|note| format!("{name}: {note}")),
        );
        for series in sweep.series(spec)? {
            let name = match series.name.as_str() {
                "" | "measured" => name.clone(),
                series_name => format!("{name}, {series_name}"),
            };
            all.push(Series { name, ..series });
        }
    }
    let is_parameter = sweeps.iter().all(|sweep| sweep.is_parameter(spec.x));
    let first_axis = sweeps.first().map(|sweep| sweep.x_axis(spec).0);
    let x_axis = (
        first_axis.unwrap_or_else(|| axis(spec.x, spec.x_scale)),
        is_parameter,
    );
    let mut chart = build_chart(all, spec, x_axis, notes);
    let mut seeds: Vec<u64> = sweeps.iter().map(|sweep| sweep.info.seeds).collect();
    seeds.sort();
    let seeds = match (seeds.first(), seeds.last()) {
        (Some(min), Some(max)) if min == max => format!("{min} seeds per point"),
        (Some(min), Some(max)) => format!("{min} to {max} seeds per point"),
        _ => String::new(),
    };
    chart.subtitle = seeds + &chart.subtitle;
    Ok(chart)
}

/// Builds a chart of the series in `all`, with fitted curves if `spec.fit` is set. The subtitle describes only the
/// error bars, and the caller prepends the rest.
fn build_chart(
    mut all: Vec<Series>,
    spec: &ChartSpec,
    (mut x_axis, is_parameter): (Axis, bool),
    mut notes: Vec<String>,
) -> Chart {
    if spec.fit {
        let fits: Vec<String> = all
            .iter_mut()
            .filter_map(|series| curves::add_fit(series, spec, &axis(spec.y, spec.y_scale).unit))
            .collect();
        notes.splice(0..0, fits);
    }
    if is_parameter {
        let points = all.iter().flat_map(|series| &series.points);
        let mut ticks: Vec<f64> = points.map(|point| point.x).collect();
        ticks.sort_by(f64::total_cmp);
        ticks.dedup();
        x_axis.ticks = ticks;
    }
    let y_axis = axis(spec.y, spec.y_scale);
    let title = format!("{} vs. {}", y_axis.label, x_axis.label);
    let mut points = all.iter().flat_map(|series| &series.points);
    let bars = if points.any(Point::has_interval) {
        "; error bars: 95% CI of the mean"
    } else {
        ""
    };
    Chart {
        subtitle: bars.to_owned(),
        notes,
        ..Chart::from_series(&title, x_axis, y_axis, all)
    }
}

/// Returns an axis for a column, inferring the unit from the column name.
fn axis(column: &str, scale: Scale) -> Axis {
    let mut tokens: Vec<&str> = column.split('_').collect();
    let unit = if tokens.contains(&"ns") {
        Unit::Nanoseconds
    } else if tokens.contains(&"bytes") {
        Unit::Bytes
    } else if tokens.contains(&"throughput") {
        Unit::Named("per second".to_owned())
    } else if tokens
        .iter()
        .any(|token| ["ratio", "residue", "passed"].contains(token))
    {
        Unit::Fraction
    } else {
        Unit::None
    };
    tokens.retain(|token| *token != "ns");
    Axis {
        unit,
        scale,
        ..Axis::linear(&tokens.join(" "))
    }
}

/// Returns the entry with this name, appending it if it is missing.
fn entry_or_default<'a, T: Default>(all: &'a mut Vec<(String, T)>, name: &str) -> &'a mut T {
    let position = all
        .iter()
        .position(|(other, _)| other == name)
        .unwrap_or_else(|| {
            all.push((name.to_owned(), T::default()));
            all.len() - 1
        });
    &mut all[position].1
}

fn no_data_error(x: &str, y: &str) -> ResultsError {
    ResultsError::NoData {
        x: x.to_owned(),
        y: y.to_owned(),
    }
}
