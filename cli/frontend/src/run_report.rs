//! Prints the reports of runs, with the commands that follow from them.

use std::path::Path;
use std::time::Duration;

use format::{Scenario, Sources};
use run::report::{Parts, RunReport, TextOptions};
use run::{RunOptions, Verdict};

use crate::console::{Console, Style, sanitize};
use crate::shell::{program_name, shell_quote};

/// The arguments by which commands refer to a saved run.
pub struct RunName(String);

impl RunName {
    /// Names the run that was saved last in `root`.
    pub fn latest(root: &Path) -> RunName {
        RunName(format!("latest{}", runs_flag(root)))
    }

    /// Names a run by its directory, because `latest` will refer to a later run.
    pub fn directory(path: &Path) -> RunName {
        RunName(shell_quote(&path.to_string_lossy()))
    }

    /// Returns the command line that passes the run to a command, such as `view`.
    pub fn command(&self, command: &str) -> String {
        format!("{} {command} {}", program_name(), self.0)
    }

    /// Like [`RunName::command`], for a command that repeats the run. `consent` is its
    /// [`consent_flag`](crate::plan::consent_flag).
    pub fn repeating_command(&self, command: &str, consent: Option<&str>) -> String {
        Vec::from_iter([self.command(command).as_str()].into_iter().chain(consent)).join(" ")
    }
}

/// Runs a scenario without writing a run directory, and returns its report.
pub fn run_without_saving(sources: &Sources, scenario: &Scenario) -> RunReport {
    RunReport::new(sources, scenario, &run::run(scenario, RunOptions::default()))
}

/// Returns the text of a report. `name` refers to the run, if it was saved.
pub fn render(
    out: Console,
    report: &RunReport,
    name: Option<&RunName>,
    wall_time: Option<Duration>,
    parts: Parts,
) -> String {
    let explain_command = name.map(|it| it.command("explain"));
    let trace_command = name.map(|it| it.command("trace"));
    report.render(TextOptions {
        emphasize: &|emphasis, text| out.emphasize(emphasis, text),
        trace_command: trace_command.as_deref(),
        explain_command: explain_command.as_deref(),
        wall_time,
        parts,
        starts_with_failure: out.is_for_test(),
        ..TextOptions::default()
    })
}

/// Returns the line of a passing run among many, whose titles have at most `title_width` characters.
pub fn render_line(out: Console, report: &RunReport, title_width: usize) -> String {
    let emphasize = |emphasis, text: &str| out.emphasize(emphasis, text);
    report.render_line(TextOptions { emphasize: &emphasize, ..TextOptions::default() }, title_width)
}

/// Aligns the lines after a verdict, each of which has a label and a command or a value.
pub fn render_footer(lines: &[(&str, String)]) -> String {
    let width = lines.iter().map(|(label, _)| label.len().max(5) + 2).max().unwrap_or(0);
    lines.iter().map(|(label, text)| format!("{label:width$}{text}\n")).collect()
}

/// Returns ` --runs-dir DIR`, or an empty string for the default directory.
pub fn runs_flag(root: &Path) -> String {
    if root == Path::new("runs") {
        String::new()
    } else {
        format!(" --runs-dir {}", shell_quote(&root.to_string_lossy()))
    }
}

/// Formats the parameters, such as `n=5 k=2`.
pub fn format_params(scenario: &Scenario) -> String {
    scenario
        .params
        .iter()
        .map(|(name, value)| format!("{name}={}", sanitize(value)))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Number of runs by verdict.
#[derive(Clone, Debug, Default)]
pub struct VerdictCounts {
    verdicts: Vec<Verdict>,
}

impl VerdictCounts {
    /// Counts one run.
    pub fn add(&mut self, verdict: Verdict) {
        self.verdicts.push(verdict);
    }

    /// Returns whether the previous report was a single line. Full reports are separated by blank
    /// lines.
    pub fn last_was_one_line(&self) -> bool {
        self.verdicts.last() == Some(&Verdict::Pass)
    }

    /// Returns the total number of runs.
    pub const fn total(&self) -> usize {
        self.verdicts.len()
    }

    /// Returns the summary line.
    pub fn summary_line(&self, out: Console) -> String {
        let count = |expected| self.verdicts.iter().filter(|verdict| **verdict == expected).count();
        let prefix = if self.last_was_one_line() { "\n" } else { "" };
        let passed = format!("{} of {} runs", count(Verdict::Pass), self.total());
        // The line starts with the label of the worst verdict.
        let kinds = [
            (Verdict::Panicked, "PANICKED", Style::Failure, "panicked"),
            (Verdict::Nondeterministic, "NONDETERMINISM", Style::Failure, "nondeterministic"),
            (Verdict::Fail, "FAIL", Style::Failure, "failed"),
            (Verdict::Inconclusive, "INCONCLUSIVE", Style::Warning, "inconclusive"),
        ];
        let failures: Vec<_> =
            kinds.into_iter().filter(|(verdict, ..)| count(*verdict) > 0).collect();
        let Some((_, verdict_label, style, _)) = failures.first() else {
            return format!("{prefix}{}   {passed}\n", out.style(Style::Success, "PASS"));
        };
        let phrases: Vec<String> = failures
            .iter()
            .map(|(verdict, _, _, label_text)| format!("{} {label_text}", count(*verdict)))
            .collect();
        format!(
            "{prefix}{}   {passed} passed, {}\n",
            out.style(*style, verdict_label),
            phrases.join(", ")
        )
    }
}
