//! The results of `stormglass check`, in the JSON schema `stormglass.check/1`. A shard file has the
//! same schema.

use std::path::Path;

use run::storage::OutputPath;
use search::{Failure, SearchReport};
use serde::{Deserialize, Serialize};

use crate::exit::Exit;
use crate::output::ci::{Annotation, Location, TestCase};

/// The name and version of the schema.
pub const SCHEMA: &str = "stormglass.check/1";

/// The results of one command, or of all merged shards.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SearchResults {
    pub schema: String,
    /// Checksum of the scenarios and of the options that select the runs. All shards of a search
    /// share it.
    pub id: String,
    /// Checksum of the executable.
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
    pub scenarios: Vec<ScenarioResult>,
}

/// The results for one scenario or variant.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ScenarioResult {
    pub name: String,
    pub file: String,
    pub verdict: Exit,
    /// The reason for a verdict that no failure explains.
    pub reason: Option<String>,
    #[serde(flatten)]
    pub search: SearchReport,
    /// Maximum percentage of inconclusive runs.
    pub max_inconclusive: u64,
    /// Median number of runs until the first failure, with `--searches`.
    pub median_runs_to_failure: Option<String>,
    pub known_failures: Vec<KnownFailure>,
    /// The distinct failures, the smallest first.
    pub failures: Vec<FoundFailure>,
    /// The failures that occurred only together with one of `failures`. Another shard may have
    /// found them alone.
    pub related_failures: Vec<FoundFailure>,
    /// The suggested command after a search that passed.
    pub next: Option<NextStep>,
    /// The text report.
    pub report: String,
}

/// A command that may find a bug that a search has missed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NextStep {
    pub command: String,
    /// The reason why the command is useful.
    pub reason: String,
}

impl std::fmt::Display for NextStep {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "next   {}\n       {}", self.command, self.reason)
    }
}

/// The result of rerunning a minimized scenario that an earlier search saved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFailure {
    pub file: String,
    pub verdict: Exit,
    /// Whether the file does not fit the current scenario, which is inconclusive.
    pub is_incompatible: bool,
}

impl KnownFailure {
    /// Describes the verdict, as in `still fails`.
    pub fn status(&self) -> String {
        let status = match self.verdict {
            _ if self.is_incompatible => {
                "cannot be replayed: its faults, requests or assertion do not fit the edited \
                 scenario; delete it if it is obsolete"
            }
            Exit::Success => "passes now",
            Exit::Usage => "is no longer valid",
            Exit::Io => "cannot be read",
            Exit::Inconclusive => {
                "is inconclusive now: its run does not exercise or decide the assertion"
            }
            _ => "still fails",
        };
        status.to_owned()
    }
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
    /// `None` if the failure was not shrunk.
    pub minimized: Option<Minimized>,
}

/// A minimized scenario.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Minimized {
    /// The failure that it reproduces: the main failure of its group, or one that occurred in the
    /// same runs.
    pub failure: Failure,
    /// The saved file, if any.
    pub file: Option<String>,
    /// Number of messages that its run delivers.
    pub messages: u64,
    /// Whether shrinking ran to completion.
    pub is_minimal: bool,
    /// The scenario, in RON.
    pub scenario: String,
}

impl SearchResults {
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
    /// Returns the reason why a search that found no failure is inconclusive, or `None` if it
    /// passes.
    pub fn inconclusive_reason(&self) -> Option<String> {
        let reason = self.search.inconclusive_reason(self.max_inconclusive)?;
        Some(reason.to_string())
    }

    /// Returns the known failures that do not pass yet.
    pub fn remaining_failures(&self) -> impl Iterator<Item = &KnownFailure> {
        self.known_failures.iter().filter(|known| known.verdict != Exit::Success)
    }

    /// Returns the worst verdict of the known failures.
    pub fn known_failures_exit(&self) -> Exit {
        self.known_failures.iter().map(|known| known.verdict).fold(Exit::Success, Exit::worst)
    }

    fn test_case(&self) -> TestCase {
        let found = self.failures.iter().map(|failure| Annotation {
            location: failure.location.clone(),
            message: format!(
                "{} fails in {} of {} runs; reproduce: {}",
                failure.failure.property, failure.runs, self.search.runs, failure.reproduce
            ),
        });
        let known = self
            .remaining_failures()
            .map(|known| format!("the known failure {} {}", known.file, known.status()));
        let others =
            known.chain(self.reason.clone()).map(|message| Annotation { location: None, message });
        TestCase {
            name: self.name.clone(),
            file: self.file.clone(),
            exit: self.verdict,
            annotations: found.chain(others).collect(),
            report: self.report.clone(),
        }
    }
}
