//! Regression check: reruns the minimized failures that earlier searches saved next to the scenario.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use scenarios::format::{Overrides, Scenario, read};
use scenarios::run::{RunOptions, run};

use super::ScenarioCheck;
use crate::error::Error;
use crate::exit::Exit;
use crate::interrupt;
use crate::saved::search::KnownFailure;

impl ScenarioCheck<'_> {
    /// Loads a saved failure with the scenario's current protocol settings, which may contain the fix. Keeps the saved
    /// settings if the current settings are incompatible.
    fn load_with_current_settings(&self, path: &str, text: String) -> Option<Scenario> {
        let (mut sources, registry) = (self.loader.sources.clone(), self.loader.registry);
        let file = sources.add(path, text);
        let saved_scenario = read(&sources, file, &Overrides::default(), registry).scenario?;
        let protocol = &self.planned_run.scenario.protocol_text;
        let mut sets = vec![format!("protocol={protocol}")];
        // Keep the settings that `--vary-settings` sampled, because the failure may not occur without them.
        if saved_scenario.protocol_name == self.planned_run.scenario.protocol_name {
            sets.extend(saved_scenario.sampled_settings(&self.planned_run.scenario));
        }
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

    /// Reruns each known failure in `dir` and prints its status.
    pub(super) fn rerun_known_failures(&self, dir: &Path) -> Vec<KnownFailure> {
        let unreadable = |path: &Path, error: io::Error| KnownFailure {
            file: path.display().to_string(),
            verdict: self.out.report(Error::file(path, error)),
        };
        let entries = match fs::read_dir(dir) {
            _ if self.args.expects_failure => return Vec::new(),
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Vec::new(),
            Err(error) => return vec![unreadable(dir, error)],
        };
        let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
        let mut paths: Vec<PathBuf> = paths.collect();
        paths.retain(|path| path.extension().is_some_and(|extension| extension == "ron"));
        paths.sort();
        let rerun = |path: &PathBuf| {
            let text = match fs::read_to_string(path) {
                Ok(text) => text,
                Err(error) => return unreadable(path, error),
            };
            let file = path.display().to_string();
            let scenario = self.load_with_current_settings(&file, text);
            let verdict = scenario.map_or(Exit::Usage, |scenario| {
                run(&scenario, RunOptions::default()).verdict.into()
            });
            let known = KnownFailure { file, verdict };
            self.out
                .print(format_args!("known  {}   {}\n", known.file, known.status()));
            known
        };
        paths
            .iter()
            .take_while(|_| !interrupt::is_requested())
            .map(rerun)
            .collect()
    }
}
