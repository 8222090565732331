//! The summary of a sweep: one row per point, the fits, and the results of the assertions.

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use scenarios::format::{SweepAssertion, SweepMetric};
use scenarios::sweep::{
    RunRow, SweepAssertionResult, SweepDescription, SweepPoint, SweepVerdict, UnmetAssertion,
    VerdictCounts, column, points,
};
use stats::Mean;

use crate::console::{Console, Style};
use crate::exit::Exit;

/// A function that counts the runs of a point with some verdict.
type Count = fn(&VerdictCounts) -> usize;

/// Maximum number of rows.
const MAX_POINTS: usize = 60;

/// Maximum number of points that are listed per failed assertion.
const MAX_FAILED_POINTS: usize = 5;
/// Maximum number of seeds that are listed.
const MAX_SEEDS: usize = 3;

/// Formats one row per point.
pub fn table(description: &SweepDescription, rows: &[RunRow], out: Console) -> String {
    let points = points(rows);
    let variants = description.variants.len() > 1;
    let has_theory = |metric: &str| {
        let column = format!("theory_{metric}");
        points
            .iter()
            .any(|point| !point.numbers(&column).is_empty())
    };
    let theory = has_theory("messages");
    let metrics: Vec<(SweepMetric, bool)> = metrics(description)
        .into_iter()
        .map(|metric| {
            let has_theory = has_theory(&column(&metric));
            (metric, has_theory)
        })
        .collect();
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    let mut header: Vec<String> = Vec::new();
    if variants {
        header.push("variant".to_owned());
    }
    header.extend(description.axes.iter().map(|axis| axis.name.clone()));
    header.extend(["runs", "messages", "95 % CI"].map(str::to_owned));
    if theory {
        header.push("theory".to_owned());
    }
    for (metric, has_theory) in &metrics {
        header.push(column(metric).replace("_ns", ""));
        header.extend(has_theory.then(|| format!("theory {}", column(metric))));
    }
    header.push("passed".to_owned());
    // Verdict columns are omitted if all runs passed.
    let tallies: Vec<VerdictCounts> = points.iter().map(SweepPoint::tally).collect();
    let any = |count: Count| tallies.iter().any(|tally| count(tally) > 0);
    let others: [(&str, Count); 2] = [
        ("failed", |tally| tally.failed),
        ("inconclusive", |tally| tally.inconclusive),
    ];
    let others = others.into_iter().filter(|(_, count)| any(*count));
    let others: Vec<_> = others.collect();
    header.extend(others.iter().map(|(name, _)| (*name).to_owned()));
    table.set_header(&header);
    for (point, tally) in points.iter().zip(&tallies).take(MAX_POINTS) {
        let mut cells = point_cells(description, point, variants, theory, &metrics);
        cells.push(format!("{}/{}", tally.passed, point.rows.len()));
        cells.extend(others.iter().map(|(_, count)| count(tally).to_string()));
        table.add_row(cells);
    }
    for column in table.column_iter_mut().skip(usize::from(variants)) {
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
    variants: bool,
    theory: bool,
    metrics: &[(SweepMetric, bool)],
) -> Vec<String> {
    let mut cells = Vec::new();
    if variants {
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
    let mean = Mean::of(&messages);
    cells.push(number(mean.map(|mean| mean.value), 1.0));
    cells.push(interval(mean));
    if theory {
        let theory = point.numbers("theory_messages");
        cells.push(number(theory.first().copied(), 1.0));
    }
    for (metric, has_theory) in metrics {
        let column = column(metric);
        let numbers = point.numbers(&column);
        let is_time = column.contains("_ns");
        let mean = Mean::of(&numbers).map(|mean| mean.value);
        let mut text = number(mean, if is_time { 1e6 } else { 1.0 });
        if is_time && text != "-" {
            text.push_str("ms");
        }
        cells.push(text);
        if *has_theory {
            let theory = point.numbers(&format!("theory_{column}"));
            cells.push(number(theory.first().copied(), 1.0));
        }
    }
    cells
}

/// A point, its number of failing runs, and their first seeds.
type PointSummary = (String, [String; 2]);

/// Lists the failed assertions with their points and seeds. `reproduce` returns the command that reproduces a run.
pub fn unmet(
    description: &SweepDescription,
    rows: &[RunRow],
    out: Console,
    reproduce: &dyn Fn(&RunRow) -> String,
) -> String {
    let points = points(rows);
    let mut all: Vec<(UnmetAssertion<'_>, Vec<PointSummary>)> = Vec::new();
    for point in &points {
        let variant = match description.variants.len() {
            1 => String::new(),
            _ => point.variant(),
        };
        let at = [variant, point.name(description)].join(" ");
        for unmet in point.unmet() {
            let summaries = (at.trim().to_owned(), seed_summary(&unmet, point.rows.len()));
            let same = |(known, _): &&mut (UnmetAssertion<'_>, _)| {
                known.subject == unmet.subject && known.is_violation == unmet.is_violation
            };
            match all.iter_mut().find(same) {
                Some((_, known)) => known.push(summaries),
                None => all.push((unmet, vec![summaries])),
            }
        }
    }
    all.sort_by_key(|(first, _)| !first.is_violation);
    let mut text = String::new();
    let mut commands = Vec::new();
    for (first, summaries) in &all {
        let (sign, prefix) = match first.is_violation {
            true => (out.style(Style::Failure, "✘"), ""),
            false => (out.style(Style::Warning, "?"), "inconclusive in "),
        };
        let mut push_line = |runs: String| {
            text.push_str(&format!("  {sign} {}: {prefix}{runs}\n", first.subject));
        };
        let (_, [count, seeds]) = &summaries[0];
        let everywhere = summaries.len() == points.len()
            && summaries.iter().all(|(_, runs)| *runs == summaries[0].1);
        if everywhere {
            let each = if points.len() > 1 {
                " at each point"
            } else {
                ""
            };
            push_line(format!("{count}{each}{seeds}"));
        } else {
            for (at, [count, seeds]) in summaries.iter().take(MAX_FAILED_POINTS) {
                push_line(format!("{count} at {at}{seeds}"));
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

/// Returns the two parts of a description, such as `16 of 20 seeds` and `, first 1, 2, 3`.
fn seed_summary(unmet: &UnmetAssertion<'_>, total: usize) -> [String; 2] {
    let seeds = unmet.rows.iter().filter_map(|row| row.get("seed"));
    let seeds: Vec<String> = seeds.take(MAX_SEEDS).collect();
    let count = unmet.rows.len();
    let lead = if count > MAX_SEEDS { ", first" } else { ":" };
    let plural = if total == 1 { "" } else { "s" };
    [
        format!("{count} of {total} seed{plural}"),
        format!("{lead} {}", seeds.join(", ")),
    ]
}

/// Returns the 95% confidence interval of the mean.
pub fn interval(mean: Option<Mean>) -> String {
    match mean.and_then(|mean| mean.interval) {
        Some((low, high)) => format!("[{}, {}]", number(Some(low), 1.0), number(Some(high), 1.0)),
        None => "-".to_owned(),
    }
}

/// Returns the metrics, other than messages, that assertions or theory refer to.
fn metrics(description: &SweepDescription) -> Vec<SweepMetric> {
    let theory = description.theory.keys().filter(|name| *name != "messages");
    let plain = |name: &String| SweepMetric {
        name: name.clone(),
        statistic: None,
    };
    let mut metrics: Vec<SweepMetric> = theory.map(plain).collect();
    for assertion in description
        .expect
        .iter()
        .filter_map(|text| SweepAssertion::parse(text).ok())
    {
        let metric = assertion.metric();
        if column(metric) != "messages" && !metrics.contains(metric) {
            metrics.push(metric.clone());
        }
    }
    metrics
}

/// Formats integers exactly, and other numbers with a few digits.
pub fn number(number: Option<f64>, unit: f64) -> String {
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
pub fn assertion_results(judged: &[SweepAssertionResult], out: Console) -> String {
    let mut text = String::new();
    let width = judged
        .iter()
        .map(|result| result.text.chars().count())
        .max()
        .unwrap_or(0);
    for result in judged {
        for fit in &result.fits {
            text.push_str(&fit_lines(fit));
        }
        let (sign, style) = match result.verdict {
            SweepVerdict::Held => ("✔", Style::Success),
            SweepVerdict::Inconclusive => ("?", Style::Warning),
            SweepVerdict::Violated => ("✘", Style::Failure),
        };
        let point_cells = format!(
            "  {} {:width$}   {}",
            out.style(style, sign),
            result.text,
            result.detail
        );
        text.push_str(point_cells.trim_end());
        text.push('\n');
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text
}

/// Formats a fit.
pub fn fit_lines(fit: &str) -> String {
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
