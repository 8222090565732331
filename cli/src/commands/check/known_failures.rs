//! Regression check: reruns the minimized failures that earlier searches saved next to the scenario.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use scenarios::format::{Overrides, Scenario, read};
use scenarios::run::{RunOptions, Verdict, run};

use super::ScenarioCheck;
use crate::error::Error;
use crate::exit::Exit;
use crate::interrupt;

/// The result of rerunning the known failures.
pub(super) struct KnownFailures {
    pub(super) exit: Exit,
    /// Number of known failures that do not pass yet.
    pub(super) remaining: usize,
}

impl KnownFailures {
    /// Combines two results.
    pub(super) fn merge(self, other: KnownFailures) -> KnownFailures {
        KnownFailures {
            exit: self.exit.worst(other.exit),
            remaining: self.remaining + other.remaining,
        }
    }
}

impl ScenarioCheck<'_> {
    /// Loads a saved failure with the scenario's current protocol settings, which may contain the fix. Keeps the saved
    /// settings if the current settings are incompatible.
    fn load_with_current_settings(&self, path: &str, text: String) -> Option<Scenario> {
        let (mut sources, registry) = (self.loader.sources.clone(), self.loader.registry);
        let file = sources.add(path, text);
        let saved_scenario = read(&sources, file, &Overrides::default(), registry).scenario?;
        let protocol = &self.planned_run.scenario.protocol_text;
        if saved_scenario.protocol_text.split('(').next() != protocol.split('(').next() {
            return Some(saved_scenario);
        }
        let mut sets = vec![format!("protocol={protocol}")];
        // Keep the settings that `--vary-settings` sampled, because the failure may not occur without them.
        sets.extend(saved_scenario.sampled_settings(&self.planned_run.scenario));
        let overrides = Overrides {
            sets: sets
                .into_iter()
                .map(|set| sources.add("--set", set))
                .collect(),
            ..Overrides::default()
        };
        read(&sources, file, &overrides, registry)
            .scenario
            .or(Some(saved_scenario))
    }

    /// Reruns each known failure and prints its status.
    pub(super) fn rerun_known_failures(&self, dir: &Path) -> KnownFailures {
        let mut result = KnownFailures {
            exit: Exit::Success,
            remaining: 0,
        };
        if self.args.expects_failure {
            return result;
        }
        let entries = match fs::read_dir(dir) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return result,
            Err(error) => {
                result.exit = self.out.report(Error::file(dir, error));
                return result;
            }
        };
        let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
        let mut paths: Vec<PathBuf> = paths.collect();
        paths.retain(|path| path.extension().is_some_and(|extension| extension == "ron"));
        paths.sort();
        for path in paths {
            if interrupt::is_requested() {
                break;
            }
            let path_text = path.display().to_string();
            let text = match fs::read_to_string(&path) {
                Ok(text) => text,
                Err(error) => {
                    let exit = self.out.report(Error::file(&path, error));
                    result.exit = result.exit.worst(exit);
                    continue;
                }
            };
            let run = self
                .load_with_current_settings(&path_text, text)
                .map(|scenario| run(&scenario, RunOptions::default()));
            let (exit, status) = match run.map(|run| run.verdict) {
                None => (Exit::Usage, "is no longer valid"),
                Some(Verdict::Pass) => (Exit::Success, "passes now"),
                Some(Verdict::Inconclusive) => (Exit::Inconclusive, "is inconclusive now"),
                Some(verdict) => (verdict.into(), "still fails"),
            };
            result.exit = result.exit.worst(exit);
            result.remaining += usize::from(exit != Exit::Success);
            self.out
                .print(format_args!("known  {path_text}   {status}\n"));
        }
        result
    }
}
