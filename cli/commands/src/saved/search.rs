//! The results of `stormglass check`, in the JSON schema `stormglass.check/1`. A shard file has the
//! same schema.

use std::collections::BTreeMap;
use std::path::Path;

use frontend::console::Console;
use frontend::exit::Exit;
use frontend::plan::Location;
use frontend::search_report::{CommandLine, Detail, SearchArguments};
use run::Verdict;
use run::storage::OutputPath;
use search::{Failure, Minimized, SearchResult};
use serde::{Deserialize, Serialize};

use crate::output::ci::{Annotation, TestCase};

/// The name and version of the schema.
pub const SCHEMA: &str = "stormglass.check/1";

/// The results of one command, or of all merged shards.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SearchResults {
    pub schema: String,
    /// Checksum of the scenarios and of the options that select the runs. All shards of a search
    /// share it.
    pub id: String,
    /// The version of the simulation model.
    pub model_version: u32,
    /// Checksums of the executable and of the nodes' programs.
    pub build: String,
    /// The value of `--seed`.
    pub seed: Option<u64>,
    /// The shard that produced these results, starting at 1, or `None` if they are merged.
    pub shard: Option<u32>,
    /// Total number of shards.
    pub shards: u32,
    /// The shards whose results are complete and included, starting at 1.
    pub completed_shards: Vec<u32>,
    pub verdict: Exit,
    /// The error that ended the command before any search, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    pub scenarios: Vec<ScenarioResult>,
}

/// The results for one scenario or variant.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ScenarioResult {
    pub file: String,
    /// The values of `-s`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<VariedValue>,
    /// The verdict of `search`, unless `error_exit` is worse.
    pub verdict: Exit,
    /// The sentence that follows the verdict in the report.
    pub reason: String,
    /// The fault families that a search that passed has not tried.
    #[serde(default)]
    pub not_tried: Vec<String>,
    /// The distinct failures of `search`, the most frequent first.
    pub failures: Vec<FoundFailure>,
    #[serde(flatten)]
    pub search: SearchResult,
    /// The error that kept the search from starting, if any.
    pub error: Option<String>,
    /// The status of that error, or of reading and saving failures.
    pub error_exit: Exit,
    /// The arguments of the commands that repeat a run.
    pub arguments: SearchArguments,
    /// The line of the assertion for each property, if it is in a file.
    pub locations: BTreeMap<String, Location>,
    /// The suggested command after a search that passed.
    pub next: Option<NextStep>,
    /// The text report.
    pub report: String,
}

/// One value of a parameter or a field that `-s` varies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VariedValue {
    pub name: String,
    pub value: String,
}

/// A command that may find a bug that a search has missed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NextStep {
    pub command: String,
    /// The reason why the command is useful, unless that is obvious.
    pub reason: Option<String>,
}

/// A failure that the search found.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FoundFailure {
    #[serde(flatten)]
    pub failure: Failure,
    /// The violated assertion, if it is in a file.
    pub location: Option<Location>,
    /// Number of runs with this failure.
    pub runs: u64,
    pub first_run: u64,
    /// The command that repeats the first run.
    pub reproduce: String,
    /// The failures that occurred only in runs that had this one.
    pub related: Vec<Failure>,
    /// `None` if the failure was not shrunk.
    pub minimized: Option<Minimized>,
}

impl SearchResults {
    /// Returns the results of a command that ended before any search.
    pub fn without_search(verdict: Exit, error: Option<String>) -> SearchResults {
        SearchResults {
            schema: SCHEMA.to_owned(),
            model_version: engine::trace::MODEL_VERSION,
            shards: 1,
            verdict,
            error,
            ..SearchResults::default()
        }
    }

    /// Returns the directory of this search's shard files.
    pub fn directory(&self, runs_dir: &Path) -> OutputPath {
        OutputPath::named(runs_dir).join(format!("check-{}", self.id))
    }

    /// Returns the results as a JSON document.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).unwrap_or_default() + "\n"
    }

    /// Returns one test case per scenario.
    pub fn test_cases(&self) -> Vec<TestCase> {
        self.scenarios.iter().map(ScenarioResult::test_case).collect()
    }
}

impl ScenarioResult {
    /// Derives the verdict, the reason and the failures from the search and the errors.
    pub fn summarize(&mut self) {
        let search = &self.search;
        (self.verdict, self.reason) = match &self.error {
            Some(message) if search.report.failed_runs == 0 => (self.error_exit, message.clone()),
            _ => (self.error_exit.worst(Verdict::from(search.verdict()).into()), search.reason()),
        };
        self.not_tried = search.not_tried();
        self.failures = Vec::from_iter(search.failures().into_iter().map(|group| FoundFailure {
            location: self.locations.get(&group.failure.property).cloned(),
            runs: group.occurrences.runs,
            first_run: group.occurrences.first_run,
            reproduce: self.arguments.reproduce(search, group.occurrences.first_run),
            minimized: search.example(&group).cloned(),
            related: group.related_failures.into_iter().map(|(it, _)| it).collect(),
            failure: group.failure,
        }));
    }

    /// Returns the report of the search.
    pub fn render(&self, out: Console, detail: Detail) -> String {
        let search = &self.search;
        let mut text =
            search.render(&CommandLine { out, result: search, arguments: &self.arguments, detail });
        if search.remaining_failures() > 0 && !search.keeps_going {
            text +=
                "  note: `run` explains its file, and `--keep-going` searches for other failures\n";
        }
        if let Some(NextStep { command, reason }) = &self.next
            && detail.is_verbose
        {
            text += &format!("next   {command}\n");
            text.extend(reason.iter().map(|reason| format!("       {reason}\n")));
        }
        text
    }

    fn test_case(&self) -> TestCase {
        let found = self.failures.iter().map(|failure| Annotation {
            location: failure.location.clone(),
            message: format!(
                "{} fails in {} of {} runs; reproduce: {}",
                failure.failure.property, failure.runs, self.search.report.runs, failure.reproduce
            ),
        });
        let known = self.search.known_failures.iter().filter(|it| !it.status.is_resolved());
        let mut others =
            Vec::from_iter(known.map(|it| format!("the known failure {} {}", it.file, it.status)));
        if self.verdict != Exit::Success && self.failures.is_empty() {
            others.push(self.reason.clone());
        }
        let others = others.into_iter().map(|message| Annotation { location: None, message });
        TestCase {
            warnings: self.search.note_lines().chain(self.search.not_tried_line()).collect(),
            name: self.search.name.clone(),
            file: self.file.clone(),
            exit: self.verdict,
            has_checks: true,
            annotations: found.chain(others).collect(),
            report: self.report.clone(),
        }
    }
}
