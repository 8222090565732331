//! The summary table of a search over several scenarios.

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};

/// One row of the table.
#[derive(Default)]
pub(super) struct SummaryRow {
    pub(super) name: String,
    pub(super) runs: u64,
    /// Number of the first failing run.
    pub(super) first_failing_run: Option<u64>,
    /// Median number of runs until the first failure.
    pub(super) median_runs_to_failure: Option<String>,
    /// Number of failing runs.
    pub(super) failed_runs: usize,
    /// The violated property and the message count of the smallest failure.
    pub(super) smallest_failure: Option<(String, u64)>,
}

/// Formats the table.
pub(super) fn format_summary_table(summaries: Vec<SummaryRow>) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    let has_median = summaries
        .iter()
        .any(|summary| summary.median_runs_to_failure.is_some());
    let mut header = vec!["scenario", "runs", "fail", "first", "messages", "violates"];
    if has_median {
        header.insert(4, "median");
    }
    let numeric_columns = header.len() - 2;
    table.set_header(header);
    for summary in summaries {
        let (property, messages) = summary.smallest_failure.unzip();
        let mut row = vec![
            summary.name,
            summary.runs.to_string(),
            summary.failed_runs.to_string(),
            summary
                .first_failing_run
                .map_or("-".to_owned(), |run| run.to_string()),
            messages.map_or("-".to_owned(), |messages: u64| messages.to_string()),
            property.unwrap_or_default(),
        ];
        if has_median {
            row.insert(4, summary.median_runs_to_failure.unwrap_or_default());
        }
        table.add_row(row);
    }
    for column in 1..=numeric_columns {
        if let Some(column) = table.column_mut(column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.trim_fmt()
}
