//! Checks the format of a stored sweep, and migrates the sweeps of earlier releases.
//!
//! Format 2 has two layouts. The earlier one has the field `cost` instead of `size`, and its rows
//! lack the metrics from which today's tables and charts choose a cost. The results of both can
//! lack the marks of the points that omit work, which follow from their rows.

use std::io;

use engine::trace::UnreadableFormat;
use kernel::property::MetricUnit;
use registry::metrics::{
    BACKGROUND_SENDS, MESSAGES_PER_REQUEST, MESSAGES_PER_SECOND, WORKLOAD_SENDS,
};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::columns::Column;
use super::plan::{FORMAT, SweepDescription};
use super::row::RunRow;

/// The layout of a stored sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    /// One cost for the whole sweep.
    SingleCost,
    Current,
}

impl Layout {
    /// Returns the layout of a description in JSON.
    fn of(description: &str) -> io::Result<Layout> {
        #[derive(Deserialize)]
        struct Markers {
            format: u64,
            cost: Option<IgnoredAny>,
        }
        let Markers { format, cost } = serde_json::from_str(description)?;
        let current = FORMAT.into();
        if format != current {
            return Err(io::Error::other(UnreadableFormat {
                kind: "sweep",
                found: format,
                current,
            }));
        }
        Ok(if cost.is_some() { Layout::SingleCost } else { Layout::Current })
    }

    /// Adds the metrics that a row of this layout lacks. Both follow from its other columns.
    pub(super) fn migrate_row(self, row: RunRow) -> RunRow {
        if self == Layout::Current {
            return row;
        }
        let workload_sends = || {
            row.json(MESSAGES_PER_REQUEST)?;
            Some(row.number("sends")? - row.number(BACKGROUND_SENDS)?)
        };
        let rate = || {
            let nanos = row.number("virtual_time_ns").filter(|nanos| *nanos > 0.0)?;
            Some(row.number("sends")? * 1e9 / nanos)
        };
        row.with_metrics(&[(WORKLOAD_SENDS, workload_sends()), (MESSAGES_PER_SECOND, rate())])
    }
}

/// Parses the description of a sweep, and returns it with the layout of its rows.
pub(super) fn read_description(json: &str) -> io::Result<(SweepDescription, Layout)> {
    let layout = Layout::of(json)?;
    let mut description: SweepDescription = serde_json::from_str(json)?;
    if layout == Layout::SingleCost {
        let mut axes = description.axes.iter().filter(|axis| axis.is_numeric());
        let size = axes.find(|axis| axis.is_named_like_size() && axis.values.len() > 1);
        description.size = size.map(|axis| axis.name.clone());
        // The parameter `n` need not be the number of nodes itself.
        description.counts_nodes = description.size.as_deref() == Some("nodes");
        description.requested.clone_from(&description.reported);
        description.columns.extend([WORKLOAD_SENDS, MESSAGES_PER_SECOND].map(|name| Column {
            name: name.to_owned(),
            label: name.to_owned(),
            short_label: String::new(),
            metric: name.to_owned(),
            unit: MetricUnit::Number,
        }));
    }
    Ok((description, layout))
}

/// Parses the contents of `sweep.json` and `runs.csv`, unless they have today's layout.
pub(super) fn read_old_results(
    sweep: &str,
    runs: &str,
) -> io::Result<Option<(SweepDescription, Vec<RunRow>, Layout)>> {
    let mut stored: Value = serde_json::from_str(sweep)?;
    if Layout::of(sweep)? == Layout::Current && stored["series"][0].get("incomplete").is_some() {
        return Ok(None);
    }
    // Unlike the description, the results list each assertion with its verdict.
    stored["expect"] = json!([]);
    let (description, layout) = read_description(&stored.to_string())?;
    let mut table = csv::Reader::from_reader(runs.as_bytes());
    let names = table.headers()?.clone();
    let mut rows = Vec::new();
    for record in table.records() {
        let row = RunRow::from_cells(names.iter().zip(&record?));
        let row = row.ok_or_else(|| io::Error::other("runs.csv lacks a required column"))?;
        rows.push(layout.migrate_row(row));
    }
    Ok(Some((description, rows, layout)))
}
