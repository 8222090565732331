//! The summary of a sweep: one row per point, the fits, and the results of the assertions.

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use kernel::summary::pluralize;
use registry::metrics::{BACKGROUND_SENDS, LINK_OVERHEAD};
use run::report::{NoteCounts, format_note};
use stats::Mean;
use sweep::{
    RunRow, SweepAssertionResult, SweepDescription, SweepPoint, SweepVerdict, UnmetAssertion,
    VerdictCounts, group_by_point,
};
use viz::Unit;

use crate::exit::Exit;
use crate::output::console::{Console, Style};

/// Maximum number of rows.
const MAX_POINTS: usize = 60;

/// Maximum number of points that are listed per failed assertion or note.
const MAX_LISTED_POINTS: usize = 5;
/// Maximum number of seeds that are listed.
const MAX_SEEDS: usize = 3;

/// Formats one row per point and variant: the cost, the other reported metrics, and the verdicts.
pub fn format_table(description: &SweepDescription, rows: &[RunRow], out: Console) -> String {
    let points = group_by_point(rows);
    let mut header = Vec::new();
    let mut lines = vec![Vec::new(); points.len().min(MAX_POINTS)];
    let mut add_column = |name: &str, cell: &dyn Fn(&SweepPoint<'_>) -> String| {
        header.push(name.to_owned());
        lines.iter_mut().zip(&points).for_each(|(line, point)| line.push(cell(point)));
    };
    let has_variants = description.variants.len() > 1;
    if has_variants {
        add_column("variant", &|point| {
            Some(point.variant()).filter(|it| !it.is_empty()).unwrap_or("-".to_owned())
        });
    }
    let protocols = &description.protocols;
    let has_protocols = protocols.iter().any(|name| *name != protocols[0]);
    if has_protocols {
        add_column("protocol", &|point| {
            let mut names = description.variants.iter().zip(protocols);
            names
                .find(|(variant, _)| **variant == point.variant())
                .map_or(String::new(), |(_, name)| name.clone())
        });
    }
    for axis in &description.axes {
        add_column(&axis.name, &|point| {
            point.param(&axis.name).map_or("-".to_owned(), |it| it.to_string())
        });
    }
    add_column("runs", &|point| point.rows.len().to_string());

    let mean = |point: &SweepPoint<'_>, column: &str| Mean::from_samples(&point.numbers(column));
    let has_values = |column: &str| points.iter().any(|point| !point.numbers(column).is_empty());
    let has_background = description.cost != "messages"
        && points.iter().any(|it| it.numbers(BACKGROUND_SENDS).iter().any(|sends| *sends > 0.0));
    let first = [
        description.cost.as_str(),
        LINK_OVERHEAD,
        if has_background { BACKGROUND_SENDS } else { "" },
    ];
    let others = description.reported.iter().map(String::as_str).filter(|it| !first.contains(it));
    for name in first.into_iter().chain(others).filter(|name| has_values(name)) {
        let Some(column) = description.column(name) else {
            continue;
        };
        let unit = &column.unit.into();
        let value = |point: &SweepPoint<'_>, name: &str| {
            format_value(mean(point, name).map(|it| it.value), unit)
        };
        add_column(&column.label, &|point| {
            let is_incomplete = point.rows.iter().any(|row| row.is_cut_short());
            value(point, name) + if is_incomplete { "*" } else { "" }
        });
        let varies = |point: &SweepPoint<'_>| {
            mean(point, name).and_then(|it| it.interval).is_some_and(|(low, high)| low < high)
        };
        if name == description.cost && points.iter().any(varies) {
            add_column("95 % CI", &|point| format_interval(mean(point, name), unit));
        }
        let theory = format!("theory_{name}");
        if has_values(&theory) {
            add_column("theory", &|point| value(point, &theory));
        }
    }

    let verdicts = Vec::from_iter(points.iter().map(SweepPoint::verdict_counts));
    header.push("passed".to_owned());
    for ((line, counts), point) in lines.iter_mut().zip(&verdicts).zip(&points) {
        line.push(format!("{}/{}", counts.passed, point.rows.len()));
    }
    let mut add_verdict = |name: &str, count: fn(&VerdictCounts) -> usize| {
        if verdicts.iter().any(|it| count(it) > 0) {
            header.push(name.to_owned());
            lines.iter_mut().zip(&verdicts).for_each(|(line, it)| line.push(count(it).to_string()));
        }
    };
    add_verdict("failed", |counts| counts.failed);
    add_verdict("inconclusive", |counts| counts.inconclusive);

    let mut text =
        render_table(header, lines, usize::from(has_variants) + usize::from(has_protocols));
    if let more @ 1.. = points.len().saturating_sub(MAX_POINTS) {
        text.push_str(&out.style(Style::Dim, format!("  … {more} more points in runs.csv\n")));
    }
    if rows.iter().any(RunRow::is_cut_short) {
        text.push_str("  * A limit or an error ended some runs, so the value is incomplete.\n");
    }
    text += &format_notes(description, &points, out);
    format!("\n{text}\n")
}

/// Lists the notes of all runs. A note names its points, unless every point has it.
fn format_notes(description: &SweepDescription, points: &[SweepPoint<'_>], out: Console) -> String {
    let by_point = Vec::from_iter(points.iter().map(|it| RunRow::notes(it.rows.iter().copied())));
    let mut all = NoteCounts::default();
    by_point.iter().for_each(|it| all.merge(it));
    let runs = points.iter().map(|it| it.rows.len() as u64).sum();
    let mut text = String::new();
    for note in all.iter() {
        let affected = points.iter().zip(&by_point).filter(|(_, notes)| notes.contains(note));
        let names = Vec::from_iter(affected.map(|(point, _)| point_name(description, point)));
        let mut sentence = note.describe(runs);
        if names.len() < points.len() {
            let (listed, more) = names.split_at(names.len().min(MAX_LISTED_POINTS));
            sentence += &format!("; at {}", listed.join(", "));
            if !more.is_empty() {
                sentence += &format!(" and {}", pluralize(more.len() as u64, "more point"));
            }
        }
        text += &format_note(note.level, &sentence, &|style, it| out.emphasize(style, it));
    }
    text
}

/// Returns the values of a point, after its variant if there are several.
fn point_name(description: &SweepDescription, point: &SweepPoint<'_>) -> String {
    let variant = if description.variants.len() > 1 { point.variant() } else { String::new() };
    [variant, point.name(description)].join(" ").trim().to_owned()
}

/// Formats a table whose first `text_columns` are aligned left. The others are aligned right.
pub fn render_table(header: Vec<String>, rows: Vec<Vec<String>>, text_columns: usize) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header).add_rows(rows);
    for column in table.column_iter_mut().skip(text_columns) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    table.lines().map(|line| format!("{}\n", line.trim_end())).collect()
}

/// A point's name and the two parts of its [`seed_summary`].
type PointSummary = (String, [String; 2]);

/// Lists the failed assertions with their points and seeds. `reproduce` returns the command that
/// reproduces a run.
pub fn format_unmet_assertions(
    description: &SweepDescription,
    rows: &[RunRow],
    out: Console,
    reproduce: &dyn Fn(&RunRow) -> String,
) -> String {
    let points = group_by_point(rows);
    let mut unmet_assertions: Vec<(UnmetAssertion<'_>, Vec<PointSummary>)> = Vec::new();
    for point in &points {
        for unmet in point.unmet_assertions() {
            let summaries =
                (point_name(description, point), seed_summary(&unmet, point.rows.len()));
            let is_same_assertion = |(existing, _): &&mut (UnmetAssertion<'_>, _)| {
                existing.subject == unmet.subject && existing.is_violation == unmet.is_violation
            };
            match unmet_assertions.iter_mut().find(is_same_assertion) {
                Some((_, existing)) => existing.push(summaries),
                None => unmet_assertions.push((unmet, vec![summaries])),
            }
        }
    }
    unmet_assertions.sort_by_key(|(first, _)| !first.is_violation);
    let mut text = String::new();
    let mut commands = Vec::new();
    for (first, summaries) in &unmet_assertions {
        let (sign, prefix) = match first.is_violation {
            true => (out.style(Style::Failure, "✘"), ""),
            false => (out.style(Style::Warning, "?"), "inconclusive in "),
        };
        let mut push_line = |runs: String| {
            text.push_str(&format!("  {sign} {}: {prefix}{runs}\n", first.subject));
        };
        let (_, [count, seeds]) = &summaries[0];
        let is_same_at_all_points = summaries.len() == points.len()
            && summaries.iter().all(|(_, runs)| *runs == summaries[0].1);
        if is_same_at_all_points {
            let suffix = if points.len() > 1 { " at each point" } else { "" };
            push_line(format!("{count}{suffix}{seeds}"));
        } else {
            for (point_name, [count, seeds]) in summaries.iter().take(MAX_LISTED_POINTS) {
                push_line(format!("{count} at {point_name}{seeds}"));
            }
            if let more @ 1.. = summaries.len().saturating_sub(MAX_LISTED_POINTS) {
                push_line(format!("some seeds at {more} more points"));
            }
        }
        let command = reproduce(first.rows[0]);
        if !command.is_empty() && !commands.contains(&command) {
            text.push_str(&format!("    reproduce  {command}\n"));
            commands.push(command);
        }
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text
}

/// Returns the count and the list of the failing seeds, such as `16 of 20 seeds` and
/// `, first 1, 2, 3`.
fn seed_summary(unmet: &UnmetAssertion<'_>, total: usize) -> [String; 2] {
    let seeds = unmet.rows.iter().filter_map(|row| row.get("seed"));
    let seeds: Vec<String> = seeds.take(MAX_SEEDS).collect();
    let count = unmet.rows.len();
    let prefix = if count > MAX_SEEDS { ", first" } else { ":" };
    let plural = if total == 1 { "" } else { "s" };
    [format!("{count} of {total} seed{plural}"), format!("{prefix} {}", seeds.join(", "))]
}

/// Returns the 95% confidence interval of the mean, or a dash if the values do not vary.
pub fn format_interval(mean: Option<Mean>, unit: &Unit) -> String {
    match mean.and_then(|mean| mean.interval) {
        Some((low, high)) if low < high => {
            format!("[{}, {}]", format_value(Some(low), unit), format_value(Some(high), unit))
        }
        _ => "-".to_owned(),
    }
}

/// Formats a value in its base unit. Durations are shown in milliseconds.
pub fn format_value(value: Option<f64>, unit: &Unit) -> String {
    match (value, unit) {
        (Some(_), Unit::Nanoseconds) => format_number(value, 1e6) + "ms",
        _ => format_number(value, 1.0),
    }
}

/// Formats integers exactly, and other numbers with a few digits.
pub fn format_number(number: Option<f64>, unit: f64) -> String {
    match number.map(|number| number / unit) {
        None => "-".to_owned(),
        Some(number) if number.fract() == 0.0 => format!("{number:.0}"),
        Some(number) if number.abs() >= 100.0 => format!("{number:.1}"),
        Some(number) if number.abs() < 1e-3 => format!("{number:.1e}"),
        Some(number) => {
            let text = format!("{number:.4}");
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        }
    }
}

/// Formats the results of the sweep-level assertions and their fits.
pub fn format_assertion_results(results: &[SweepAssertionResult], out: Console) -> String {
    let mut text = String::new();
    let width = results.iter().map(|result| result.text.chars().count()).max().unwrap_or(0);
    for result in results {
        for fit in &result.fits {
            text.push_str(&format_fit(fit));
        }
        let (sign, style) = match result.verdict {
            SweepVerdict::Held => ("✔", Style::Success),
            SweepVerdict::Inconclusive => ("?", Style::Warning),
            SweepVerdict::Violated => ("✘", Style::Failure),
        };
        let line =
            format!("  {} {:width$}   {}", out.style(style, sign), result.text, result.detail);
        text.push_str(line.trim_end());
        text.push('\n');
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text
}

/// Formats a fit.
pub fn format_fit(fit: &str) -> String {
    format!("  fit  {}\n", fit.replace('\n', "\n       "))
}

/// Returns the worst verdict of the runs.
pub fn exit_for_runs(rows: &[RunRow]) -> Exit {
    let exit = |row: &RunRow| match row.get("verdict").as_deref() {
        Some("pass") => Exit::Success,
        Some("fail") => Exit::Violated,
        Some("nondeterministic") => Exit::Nondeterminism,
        Some("panicked") => Exit::Panicked,
        _ => Exit::Inconclusive,
    };
    rows.iter().map(exit).fold(Exit::Success, Exit::worst)
}

/// Returns the worst verdict of the runs and the sweep-level assertions.
pub fn exit_for_sweep(rows: &[RunRow], assertion_results: &[SweepAssertionResult]) -> Exit {
    let exit = |result: &SweepAssertionResult| match result.verdict {
        SweepVerdict::Held => Exit::Success,
        SweepVerdict::Inconclusive => Exit::Inconclusive,
        SweepVerdict::Violated => Exit::Violated,
    };
    assertion_results.iter().map(exit).fold(exit_for_runs(rows), Exit::worst)
}
