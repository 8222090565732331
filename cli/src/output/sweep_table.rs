//! The summary of a sweep: one row per point, the fits, and the results of the assertions.

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use scenarios::format::{SweepAssertion, SweepMetric};
use scenarios::sweep::{
    RunRow, SweepAssertionResult, SweepDescription, SweepPoint, SweepVerdict, UnmetAssertion,
    VerdictCounts, column_name, group_by_point,
};
use stats::Mean;

use crate::exit::Exit;
use crate::output::console::{Console, Style};

/// A function that selects the count of one verdict.
type CountSelector = fn(&VerdictCounts) -> usize;

/// Maximum number of rows.
const MAX_POINTS: usize = 60;

/// Maximum number of points that are listed per failed assertion.
const MAX_FAILED_POINTS: usize = 5;
/// Maximum number of seeds that are listed.
const MAX_SEEDS: usize = 3;

/// Formats one row per point.
pub fn format_table(description: &SweepDescription, rows: &[RunRow], out: Console) -> String {
    let points = group_by_point(rows);
    let has_variants = description.variants.len() > 1;
    let has_theory = |metric: &str| {
        let column = format!("theory_{metric}");
        points
            .iter()
            .any(|point| !point.numbers(&column).is_empty())
    };
    let theory = has_theory("messages");
    let metrics: Vec<(SweepMetric, bool)> = extra_metrics(description, &points)
        .into_iter()
        .map(|metric| {
            let has_theory = has_theory(&column_name(&metric));
            (metric, has_theory)
        })
        .collect();
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    let mut header: Vec<String> = Vec::new();
    if has_variants {
        header.push("variant".to_owned());
    }
    header.extend(description.axes.iter().map(|axis| axis.name.clone()));
    header.extend(["runs", "messages", "95 % CI"].map(str::to_owned));
    if theory {
        header.push("theory".to_owned());
    }
    for (metric, has_theory) in &metrics {
        header.push(column_name(metric).replace("_ns", ""));
        header.extend(has_theory.then(|| format!("theory {}", column_name(metric))));
    }
    header.push("passed".to_owned());
    // Verdict columns are omitted if all runs passed.
    let tallies: Vec<VerdictCounts> = points.iter().map(SweepPoint::verdict_counts).collect();
    let is_nonzero = |count: CountSelector| tallies.iter().any(|tally| count(tally) > 0);
    let verdict_columns: [(&str, CountSelector); 2] = [
        ("failed", |tally| tally.failed),
        ("inconclusive", |tally| tally.inconclusive),
    ];
    let verdict_columns = verdict_columns
        .into_iter()
        .filter(|(_, count)| is_nonzero(*count));
    let verdict_columns: Vec<_> = verdict_columns.collect();
    header.extend(verdict_columns.iter().map(|(name, _)| (*name).to_owned()));
    table.set_header(&header);
    for (point, tally) in points.iter().zip(&tallies).take(MAX_POINTS) {
        let mut cells = point_cells(description, point, has_variants, theory, &metrics);
        cells.push(format!("{}/{}", tally.passed, point.rows.len()));
        cells.extend(
            verdict_columns
                .iter()
                .map(|(_, count)| count(tally).to_string()),
        );
        table.add_row(cells);
    }
    for column in table.column_iter_mut().skip(usize::from(has_variants)) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    let mut text: String = table
        .lines()
        .map(|line| format!("{}\n", line.trim_end()))
        .collect();
    if points.len() > MAX_POINTS {
        let more = format!(
            "  … {} more points in runs.csv\n",
            points.len() - MAX_POINTS
        );
        text.push_str(&out.style(Style::Dim, more));
    }
    format!("\n{text}\n")
}

fn point_cells(
    description: &SweepDescription,
    point: &SweepPoint<'_>,
    has_variants: bool,
    theory: bool,
    metrics: &[(SweepMetric, bool)],
) -> Vec<String> {
    let mut cells = Vec::new();
    if has_variants {
        let variant = point.variant();
        cells.push(if variant.is_empty() {
            "-".to_owned()
        } else {
            variant
        });
    }
    for axis in &description.axes {
        cells.push(
            point
                .param(&axis.name)
                .map_or("-".to_owned(), |value| value.to_string()),
        );
    }
    cells.push(point.rows.len().to_string());
    let messages = point.numbers("messages");
    let mean = Mean::from_samples(&messages);
    cells.push(format_number(mean.map(|mean| mean.value), 1.0));
    cells.push(format_interval(mean));
    if theory {
        let theory = point.numbers("theory_messages");
        cells.push(format_number(theory.first().copied(), 1.0));
    }
    for (metric, has_theory) in metrics {
        let column = column_name(metric);
        let numbers = point.numbers(&column);
        let is_time = column.contains("_ns");
        let mean = Mean::from_samples(&numbers).map(|mean| mean.value);
        let mut text = format_number(mean, if is_time { 1e6 } else { 1.0 });
        if is_time && text != "-" {
            text.push_str("ms");
        }
        cells.push(text);
        if *has_theory {
            let theory = point.numbers(&format!("theory_{column}"));
            cells.push(format_number(theory.first().copied(), 1.0));
        }
    }
    cells
}

/// A point's name and the two parts of its [`seed_summary`].
type PointSummary = (String, [String; 2]);

/// Lists the failed assertions with their points and seeds. `reproduce` returns the command that reproduces a run.
pub fn format_unmet_assertions(
    description: &SweepDescription,
    rows: &[RunRow],
    out: Console,
    reproduce: &dyn Fn(&RunRow) -> String,
) -> String {
    let points = group_by_point(rows);
    let mut unmet_assertions: Vec<(UnmetAssertion<'_>, Vec<PointSummary>)> = Vec::new();
    for point in &points {
        let variant = match description.variants.len() {
            1 => String::new(),
            _ => point.variant(),
        };
        let point_name = [variant, point.name(description)].join(" ");
        for unmet in point.unmet_assertions() {
            let summaries = (
                point_name.trim().to_owned(),
                seed_summary(&unmet, point.rows.len()),
            );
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
            let suffix = if points.len() > 1 {
                " at each point"
            } else {
                ""
            };
            push_line(format!("{count}{suffix}{seeds}"));
        } else {
            for (point_name, [count, seeds]) in summaries.iter().take(MAX_FAILED_POINTS) {
                push_line(format!("{count} at {point_name}{seeds}"));
            }
            if let more @ 1.. = summaries.len().saturating_sub(MAX_FAILED_POINTS) {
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

/// Returns the count and the list of the failing seeds, such as `16 of 20 seeds` and `, first 1, 2, 3`.
fn seed_summary(unmet: &UnmetAssertion<'_>, total: usize) -> [String; 2] {
    let seeds = unmet.rows.iter().filter_map(|row| row.get("seed"));
    let seeds: Vec<String> = seeds.take(MAX_SEEDS).collect();
    let count = unmet.rows.len();
    let prefix = if count > MAX_SEEDS { ", first" } else { ":" };
    let plural = if total == 1 { "" } else { "s" };
    [
        format!("{count} of {total} seed{plural}"),
        format!("{prefix} {}", seeds.join(", ")),
    ]
}

/// Returns the 95% confidence interval of the mean.
pub fn format_interval(mean: Option<Mean>) -> String {
    match mean.and_then(|mean| mean.interval) {
        Some((low, high)) => format!(
            "[{}, {}]",
            format_number(Some(low), 1.0),
            format_number(Some(high), 1.0)
        ),
        None => "-".to_owned(),
    }
}

/// Returns the metrics, other than `messages`, that have theoretical values, appear in an assertion or were
/// requested. A requested metric with many samples per run is shown as its median and its 99th percentile.
fn extra_metrics(description: &SweepDescription, points: &[SweepPoint<'_>]) -> Vec<SweepMetric> {
    let theory = description.theory.keys().filter(|name| *name != "messages");
    let without_statistic = |name: &String| SweepMetric {
        name: name.clone(),
        statistic: None,
    };
    let mut metrics: Vec<SweepMetric> = theory.map(without_statistic).collect();
    let assertions = description.expect.iter();
    let asserted =
        assertions.filter_map(|text| Some(SweepAssertion::parse(text).ok()?.metric().clone()));
    let requested = description.measure.iter().flat_map(|name| {
        [None, Some("p50"), Some("p99")].map(|statistic| SweepMetric {
            name: name.clone(),
            statistic: statistic.map(str::to_owned),
        })
    });
    let has_values = |metric: &SweepMetric| {
        let column = column_name(metric);
        points
            .iter()
            .any(|point| !point.numbers(&column).is_empty())
    };
    let measured = requested.chain(description.asserted.iter().map(without_statistic));
    for metric in asserted.chain(measured.filter(has_values)) {
        let column = column_name(&metric);
        if column != "messages" && metrics.iter().all(|other| column_name(other) != column) {
            metrics.push(metric);
        }
    }
    metrics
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
    let width = results
        .iter()
        .map(|result| result.text.chars().count())
        .max()
        .unwrap_or(0);
    for result in results {
        for fit in &result.fits {
            text.push_str(&format_fit(fit));
        }
        let (sign, style) = match result.verdict {
            SweepVerdict::Held => ("✔", Style::Success),
            SweepVerdict::Inconclusive => ("?", Style::Warning),
            SweepVerdict::Violated => ("✘", Style::Failure),
        };
        let line = format!(
            "  {} {:width$}   {}",
            out.style(style, sign),
            result.text,
            result.detail
        );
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
    assertion_results
        .iter()
        .map(exit)
        .fold(exit_for_runs(rows), Exit::worst)
}
