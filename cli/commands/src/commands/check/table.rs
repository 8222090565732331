//! The tables that end a search over several scenarios or values.

use std::collections::BTreeSet;

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use frontend::console::sanitize;
use frontend::exit::Exit;
use run::report::Level;
use search::FailureKind;

use crate::saved::search::ScenarioResult;

fn new_table() -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    table
}

/// Formats the verdict for each value of `-s`.
pub(super) fn format_verdict_table(results: &[ScenarioResult]) -> String {
    let values = results.first().map_or(&[][..], |it| &it.values);
    // The values alone identify the rows of a single scenario.
    let has_names = results.iter().filter(|it| it.values == values).count() > 1;
    let mut header = Vec::from_iter(values.iter().map(|it| it.name.as_str()));
    if has_names {
        header = vec!["scenario"];
    }
    let mut table = new_table();
    table.set_header([header, vec!["verdict", "runs", "cause", "saved failure"]].concat());
    for result in results {
        let mut row = Vec::from_iter(result.values.iter().map(|it| it.value.as_str()));
        if has_names {
            row = vec![&result.search.name];
        }
        let (cause, file) = cause_and_file(result);
        let runs = result.search.report.runs.to_string();
        row.extend([verdict_name(result.verdict), &runs, &cause, file.unwrap_or_default()]);
        table.add_row(row.into_iter().map(sanitize));
    }
    table.trim_fmt()
}

const fn verdict_name(verdict: Exit) -> &'static str {
    match verdict {
        Exit::Success => "PASS",
        Exit::Violated | Exit::Panicked | Exit::Nondeterminism => "FAIL",
        Exit::Usage => "INVALID",
        Exit::Io | Exit::Internal => "ERROR",
        Exit::Inconclusive | Exit::NothingToRun | Exit::Interrupted | Exit::Terminated => {
            "INCONCLUSIVE"
        }
    }
}

/// Returns the violated assertions with the first saved failure, or else the reason for the verdict.
fn cause_and_file(result: &ScenarioResult) -> (String, Option<&str>) {
    let mut causes = Vec::new();
    let mut file = None;
    for found in &result.failures {
        let minimized = found.minimized.as_ref();
        file = file.or(minimized.and_then(|minimized| minimized.file.as_deref()));
        let first = minimized.map_or(&found.failure, |minimized| &minimized.failure);
        causes.extend([first, &found.failure].into_iter().chain(&found.related).map(|failure| {
            match &failure.kind {
                FailureKind::Panic(Some(place)) => format!("{} at {place}", failure.property),
                _ => failure.property.clone(),
            }
        }));
    }
    for known in &result.search.known_failures {
        causes.extend(known.property.clone());
        file = file.or(known.property.as_ref().map(|_| known.file.as_str()));
    }
    if !causes.is_empty() {
        let mut seen = BTreeSet::new();
        causes.retain(|cause| seen.insert(cause.clone()));
        return (causes.join(", "), file);
    }
    let reason = if result.verdict == Exit::Success { None } else { result.reason.lines().next() };
    (reason.unwrap_or_default().to_owned(), None)
}

/// Formats the numbers of runs and failures of each scenario.
pub(super) fn format_summary_table(summaries: &[ScenarioResult]) -> String {
    let mut table = new_table();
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
