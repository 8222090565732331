//! The parts of a search's report that depend on the command line: colors and commands.

use format::Scenario;
use run::report::{Emphasis, format_divergent_events, nondeterminism_causes};
use search::{FailedRun, FrontEnd, MinimizedScenario, SearchResult, SearchVerdict};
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
    /// The arguments that select the random faults, or `None` if there are no random faults.
    pub faults: Option<Vec<String>>,
}

impl SearchArguments {
    /// Returns the `check` command for the search with `seed`, with further arguments.
    pub fn check(&self, seed: Option<u64>, extra: &[&str]) -> String {
        let mut arguments = self.scenario.clone();
        if let Some(seed) = seed {
            arguments.extend(["--seed".to_owned(), seed.to_string()]);
        }
        arguments.extend(self.faults.iter().flatten().cloned());
        arguments.extend(extra.iter().map(|it| (*it).to_owned()));
        format!("{} check {}", program_name(), shell_join(&arguments))
    }

    /// Returns the command that repeats a run of the search.
    pub fn reproduce(&self, result: &SearchResult, run: u64) -> String {
        if self.faults.is_some() {
            return self.check(result.seed, &["--run", &run.to_string()]);
        }
        let scenario = shell_join(&self.scenario);
        format!("{} run {scenario} --seed {}", program_name(), result.seed_of(run))
    }
}

/// The front end of `check`, `merge` and `run --seeds`.
pub struct CommandLine<'c> {
    pub out: Console,
    pub result: &'c SearchResult,
    pub arguments: &'c SearchArguments,
    /// The option that selects one run.
    pub run_option: &'static str,
    /// The run whose own report precedes that of the search, if any.
    pub shown_run: Option<u64>,
}

impl FrontEnd for CommandLine<'_> {
    fn emphasize(&self, emphasis: Emphasis, text: &str) -> String {
        self.out.emphasize(emphasis, text)
    }

    fn name_run(&self, run: u64) -> String {
        format!("{} {run}", self.run_option)
    }

    fn reproduce(&self, run: u64) -> Option<String> {
        (self.shown_run != Some(run)).then(|| self.arguments.reproduce(self.result, run))
    }
}

/// Returns the lines that announce a failure before it is minimized.
pub fn format_failed(out: Console, name: &str, run: u64, failed: &FailedRun) -> String {
    let title = out.style(Style::Bold, name);
    let message = failed.message().lines().next().unwrap_or_default();
    let violation = wrap_note(&format!("{}: {message}", failed.failure.property));
    format!("{title}   run {run} fails\n  {violation}\n")
}

/// Returns the lines that precede a minimized scenario.
pub fn format_found(out: Console, name: &str, run: u64, minimized: &MinimizedScenario) -> String {
    let failure = &minimized.failure;
    let label = if minimized.obstacle.is_none() { "minimized" } else { "partly minimized" };
    let text =
        format!("run {run} violates {}{}, {label}:", failure.property, failure.describe_needs());
    let title = out.style(Style::Bold, name);
    if name.chars().count() + 3 + text.chars().count() <= WIDTH {
        format!("{title}   {text}\n")
    } else {
        format!("{title}\n  {}\n", wrap_note(&text))
    }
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
