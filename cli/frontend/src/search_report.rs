//! The parts of a search's report that depend on the command line: colors and commands.

use std::path::Path;

use format::Scenario;
use run::report::{Emphasis, format_divergent_events, nondeterminism_causes, wrap};
use search::{FailedRun, FrontEnd, SearchResult, SearchVerdict, Varied};
use serde::{Deserialize, Serialize};

use super::console::{Console, Style, wrap_words};
use crate::shell::{program_name, shell_join};

/// Maximum number of columns of a line, unless it is a command.
const WIDTH: usize = 100;

/// The arguments that select the runs of a search.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SearchArguments {
    /// The arguments that select and override the scenario, apart from its seed.
    pub scenario: Vec<String>,
    /// The arguments that select the random faults.
    pub faults: Vec<String>,
}

impl SearchArguments {
    /// Returns the `check` command for the search with `seed`, with further arguments.
    pub fn check(&self, seed: Option<u64>, extra: &[&str]) -> String {
        let mut arguments = self.scenario.clone();
        if let Some(seed) = seed {
            arguments.extend(["--seed".to_owned(), seed.to_string()]);
        }
        arguments.extend(self.faults.iter().cloned());
        arguments.extend(extra.iter().map(|it| (*it).to_owned()));
        format!("{} check {}", program_name(), shell_join(&arguments))
    }

    /// Returns the command that repeats a run of the search.
    pub fn reproduce(&self, result: &SearchResult, run: u64) -> String {
        let is_nondeterministic = result.verdict() == SearchVerdict::Nondeterministic;
        let twice = if is_nondeterministic { " --check-determinism" } else { "" };
        if result.varied != Varied::Seed || result.settled_at.is_some() {
            return self.check(result.seed, &["--run", &run.to_string()]) + twice;
        }
        let scenario = shell_join(&self.scenario);
        format!("{} run {scenario} --seed {}{twice}", program_name(), result.seed_of(run))
    }
}

/// The front end of `check` and `merge`.
pub struct CommandLine<'c> {
    /// The console whose colors the report uses.
    pub out: Console,
    /// The search to report.
    pub result: &'c SearchResult,
    /// The arguments that repeat the search.
    pub arguments: &'c SearchArguments,
    /// The optional parts of the report.
    pub detail: Detail,
}

/// The optional parts of a search's report.
#[derive(Clone, Copy, Default)]
pub struct Detail {
    /// Whether the files of the minimized scenarios have already been named.
    pub has_named_files: bool,
    /// Whether to show the coverage and the next command.
    pub is_verbose: bool,
}

impl FrontEnd for CommandLine<'_> {
    fn emphasize(&self, emphasis: Emphasis, text: &str) -> String {
        self.out.emphasize(emphasis, text)
    }

    fn name_run(&self, run: u64) -> String {
        format!("--run {run}")
    }

    fn reproduce(&self, run: u64) -> Option<String> {
        Some(self.arguments.reproduce(self.result, run))
    }

    fn has_named_files(&self) -> bool {
        self.detail.has_named_files
    }

    fn is_verbose(&self) -> bool {
        self.detail.is_verbose
    }
}

/// Returns the lines that announce a failure before it is minimized. `file` has its run meanwhile.
pub fn format_failed(
    out: Console,
    scenario: &Scenario,
    run: u64,
    failed: &FailedRun,
    file: Option<&Path>,
) -> String {
    let mut text = format!("{}   run {run} fails\n", out.style(Style::Bold, &scenario.name));
    // The explanation can be minutes away.
    if scenario.protocol.hosting.program.is_some() {
        text += &wrap("  ", &format!("{}: {}", failed.failure.property, failed.message()), "    ");
    }
    text.extend(file.map(|it| format!("  saved while it is shrunk: {}\n", it.display())));
    text + "\n"
}

/// Returns the likely causes if the search has found nondeterminism, or else an empty string.
pub fn format_nondeterminism(result: &SearchResult, scenario: &Scenario) -> String {
    if result.verdict() != SearchVerdict::Nondeterministic {
        return String::new();
    }
    let note =
        format!("note: two runs with the same seed differ; {}", nondeterminism_causes(scenario));
    let events = result.divergence.as_ref().map(format_divergent_events);
    format!("  {}\n{}", wrap_note(&note), events.unwrap_or_default())
}

/// Breaks a note into lines. Its first line may be indented by two columns.
pub fn wrap_note(text: &str) -> String {
    wrap_words(text.split(' '), WIDTH - 4).replace('\n', "\n    ")
}
