//! A chart's data as a table, for reports and for the CSV output of `plot`.

use crate::chart::{Axis, Body, Chart, HeatMap, Point, Series, Unit};
use crate::number::significant;

/// A header and rows of equal length. Numbers are in base units: nanoseconds, bytes or fractions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// The names of the columns.
    pub header: Vec<String>,
    /// The cells, row by row. Missing values are empty strings.
    pub rows: Vec<Vec<String>>,
}

impl Table {
    pub(crate) fn of(chart: &Chart) -> Table {
        match &chart.body {
            Body::Series(all) => of_series(chart, all),
            Body::HeatMap(heat) => of_heat(chart, heat),
        }
    }

    /// Formats the table as CSV with a header row.
    #[must_use]
    pub fn csv(&self) -> String {
        let mut writer = csv::Writer::from_writer(Vec::new());
        for row in std::iter::once(&self.header).chain(&self.rows) {
            writer
                .write_record(row)
                .expect("rows have equal length, and writing to a Vec cannot fail");
        }
        let bytes = writer.into_inner().expect("writing to a Vec cannot fail");
        String::from_utf8(bytes).expect("all cells are valid UTF-8")
    }
}

fn of_series(chart: &Chart, all: &[Series]) -> Table {
    let intervals = all
        .iter()
        .any(|series| series.points.iter().any(Point::has_interval));
    let theory = all.iter().any(|series| series.theory.is_some());
    let named = all.iter().any(|series| !series.name.is_empty());
    let mut header = Vec::new();
    if named {
        header.push("series".to_owned());
    }
    header.extend([title(&chart.x), title(&chart.y)]);
    if intervals {
        header.extend(["low".to_owned(), "high".to_owned()]);
    }
    if theory {
        header.push("theory".to_owned());
    }
    let mut rows = Vec::new();
    for series in all {
        for point in &series.points {
            let mut row = Vec::new();
            if named {
                row.push(series.name.clone());
            }
            row.extend([exact(point.x), exact(point.y)]);
            if intervals {
                row.extend([exact(point.low), exact(point.high)]);
            }
            if theory {
                let curve = series.theory.iter().flat_map(|curve| &curve.points);
                let same_x = curve.filter(|(x, _)| *x == point.x).map(|(_, y)| *y).next();
                row.push(same_x.map(exact).unwrap_or_default());
            }
            rows.push(row);
        }
    }
    Table { header, rows }
}

fn of_heat(chart: &Chart, heat: &HeatMap) -> Table {
    let header = vec![title(&chart.x), title(&chart.y), title(&heat.value)];
    let mut rows = Vec::new();
    for (row, values) in heat.rows.iter().zip(&heat.values) {
        for (column, value) in heat.columns.iter().zip(values) {
            rows.push(vec![
                column.clone(),
                row.clone(),
                value.map(exact).unwrap_or_default(),
            ]);
        }
    }
    Table { header, rows }
}

/// Returns a column header, including the base unit.
fn title(axis: &Axis) -> String {
    let unit = match &axis.unit {
        Unit::None => return axis.label.clone(),
        Unit::Nanoseconds => "ns",
        Unit::Bytes => "B",
        Unit::Fraction => "share of 1",
        Unit::Named(name) => name,
    };
    format!("{} ({unit})", axis.label)
}

/// Formats a float so that it parses back to the same value.
fn exact(value: f64) -> String {
    format!("{value}")
}

/// Formats a numeric cell with six significant digits and digit grouping.
pub(crate) fn readable(cell: &str) -> Option<String> {
    cell.parse::<f64>().ok().map(|value| significant(value, 6))
}
