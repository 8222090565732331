//! A chart's data as a table, for reports and for the CSV output of `plot`.

use crate::chart::{Axis, Body, Chart, HeatMap, Point, Series, Unit};
use crate::number::{NumberFormat, format_significant};

/// A header and rows of equal length. Numbers are in base units: nanoseconds, bytes or fractions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// The names of the columns.
    pub header: Vec<String>,
    /// The cells, row by row. Missing values are empty strings.
    pub rows: Vec<Vec<String>>,
}

impl Chart {
    /// Returns the chart's data as a table with one row per point.
    #[must_use]
    pub fn table(&self) -> Table {
        match &self.body {
            Body::Series(all_series) => series_table(self, all_series),
            Body::HeatMap(heat_map) => heat_map_table(self, heat_map),
        }
    }

    /// Like [`Chart::table`], with durations and sizes in the units that the axes display.
    pub(crate) fn table_in_display_units(&self) -> Table {
        let mut chart = self.clone();
        match &mut chart.body {
            Body::Series(all_series) => {
                let mut xs = Vec::new();
                let mut ys = Vec::new();
                for Series { points, theory, .. } in all_series {
                    for Point { x, y, low, high } in points {
                        xs.push(x);
                        ys.extend([y, low, high]);
                    }
                    for (x, y) in theory.iter_mut().flat_map(|it| &mut it.points) {
                        xs.push(x);
                        ys.push(y);
                    }
                }
                convert_to_display_unit(&mut chart.x, xs);
                convert_to_display_unit(&mut chart.y, ys);
            }
            Body::HeatMap(HeatMap { values, value, .. }) => {
                convert_to_display_unit(value, values.iter_mut().flatten().flatten().collect());
            }
        }
        chart.table()
    }
}

impl Table {
    /// Formats the table as CSV with a header row.
    #[must_use]
    pub fn csv(&self) -> String {
        let mut writer = csv::Writer::from_writer(Vec::new());
        for row in std::iter::once(&self.header).chain(&self.rows) {
            writer
                .write_record(row.iter().map(|cell| kernel::text::to_cell(cell).into_owned()))
                .expect("rows have equal length, and writing to a Vec cannot fail");
        }
        let bytes = writer.into_inner().expect("writing to a Vec cannot fail");
        String::from_utf8(bytes).expect("all cells are valid UTF-8")
    }
}

fn convert_to_display_unit(axis: &mut Axis, values: Vec<&mut f64>) {
    if matches!(axis.unit, Unit::Nanoseconds | Unit::Bytes) {
        let largest = values.iter().fold(0.0, |max: f64, it| max.max(it.abs()));
        let format = NumberFormat::new(&axis.unit, axis.magnitude.unwrap_or(largest));
        values.into_iter().for_each(|it| *it = format.to_display_unit(*it));
        axis.unit = Unit::Named(format.unit);
    }
}

fn series_table(chart: &Chart, all_series: &[Series]) -> Table {
    let has_intervals =
        all_series.iter().any(|series| series.points.iter().any(Point::has_interval));
    let has_theory = all_series.iter().any(|series| series.theory.is_some());
    let has_names = all_series.iter().any(|series| !series.name.is_empty());
    let mut header = Vec::new();
    if has_names {
        header.push("series".to_owned());
    }
    header.extend([column_header(&chart.x), column_header(&chart.y)]);
    if has_intervals {
        header.extend(["ci_low".to_owned(), "ci_high".to_owned()]);
    }
    if has_theory {
        header.push("theory".to_owned());
    }
    let has_marks = all_series.iter().any(|series| !series.marked.is_empty());
    if has_marks {
        header.push("marked".to_owned());
    }
    let mut rows = Vec::new();
    for series in all_series {
        for (index, point) in series.points.iter().enumerate() {
            let mut row = Vec::new();
            if has_names {
                row.push(series.name.clone());
            }
            row.extend([format_exact(point.x), format_exact(point.y)]);
            if has_intervals {
                row.extend([format_exact(point.low), format_exact(point.high)]);
            }
            if has_theory {
                let curve = series.theory.iter().flat_map(|curve| &curve.points);
                let same_x = curve.filter(|(x, _)| *x == point.x).map(|(_, y)| *y).next();
                row.push(same_x.map(format_exact).unwrap_or_default());
            }
            if has_marks {
                row.push(if series.marked.contains(&index) { "yes" } else { "" }.to_owned());
            }
            rows.push(row);
        }
    }
    Table { header, rows }
}

fn heat_map_table(chart: &Chart, heat_map: &HeatMap) -> Table {
    let header =
        vec![column_header(&chart.x), column_header(&chart.y), column_header(&heat_map.value)];
    let mut rows = Vec::new();
    for (row, values) in heat_map.rows.iter().zip(&heat_map.values) {
        for (column, value) in heat_map.columns.iter().zip(values) {
            rows.push(vec![
                column.clone(),
                row.clone(),
                value.map(format_exact).unwrap_or_default(),
            ]);
        }
    }
    Table { header, rows }
}

/// Returns a column header, including the base unit.
fn column_header(axis: &Axis) -> String {
    let unit = match &axis.unit {
        Unit::None => return axis.label.clone(),
        Unit::Nanoseconds => "ns",
        Unit::Bytes => "B",
        Unit::Fraction => "fraction",
        Unit::Named(name) => name,
    };
    format!("{} ({unit})", axis.label)
}

/// Formats a float so that it parses back to the same value.
fn format_exact(value: f64) -> String {
    format!("{value}")
}

/// Formats a numeric cell with six significant digits and digit grouping.
pub(crate) fn format_for_display(cell: &str) -> Option<String> {
    cell.parse::<f64>().ok().map(|value| format_significant(value, 6))
}
