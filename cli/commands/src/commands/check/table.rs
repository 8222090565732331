//! The summary table of a search over several scenarios.

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use run::report::Level;

use crate::saved::search::ScenarioResult;

/// Formats the table.
pub(super) fn format_summary_table(summaries: &[ScenarioResult]) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    let mut header = vec!["scenario", "runs", "fail", "first", "messages", "violates"];
    let has_notes = summaries.iter().any(|summary| !summary.search.report.notes.is_empty());
    if has_notes {
        header.splice(3..3, ["warnings", "notes"]);
    }
    let numeric_columns = header.len() - 2;
    table.set_header(header);
    for summary in summaries {
        let report = &summary.search.report;
        let minimized = summary.failures.iter().filter_map(|it| it.minimized.as_ref());
        let smallest = minimized.min_by_key(|it| it.messages);
        let smallest = smallest.map(|it| (it.failure.property.clone(), it.messages));
        let (property, messages) = smallest.unzip();
        let mut row = vec![
            summary.search.name.clone(),
            report.runs.to_string(),
            report.failed_runs.to_string(),
            report.first_failing_run.map_or("-".to_owned(), |run| run.to_string()),
            messages.map_or("-".to_owned(), |messages: u64| messages.to_string()),
            property.unwrap_or_default(),
        ];
        if has_notes {
            let count = |level| report.notes.iter().filter(|it| it.level == level).count();
            row.splice(3..3, [Level::Warning, Level::Note].map(|it| count(it).to_string()));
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
