//! Regression check: reruns the minimized failures that earlier searches saved next to the
//! scenario.

use std::path::{Path, PathBuf};
use std::{fs, io};

use search::ReplayError;

use super::ScenarioCheck;
use crate::error::Error;
use crate::exit::Exit;
use crate::interrupt;
use crate::saved::search::KnownFailure;

impl ScenarioCheck<'_> {
    /// Reruns each known failure in `dir` and prints its status.
    pub(super) fn rerun_known_failures(&self, dir: &Path) -> Vec<KnownFailure> {
        let unreadable = |path: &Path, error: io::Error| KnownFailure {
            file: path.display().to_string(),
            verdict: self.out.report(Error::file(path, error)),
            is_incompatible: false,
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
            let verdict = self.loader.rerun_saved_failure(&self.planned_run.scenario, &file, text);
            let is_incompatible = verdict == Err(ReplayError::Incompatible);
            let verdict = match verdict {
                Ok(verdict) => verdict.into(),
                Err(ReplayError::Incompatible) => Exit::Inconclusive,
                Err(ReplayError::Invalid) => Exit::Usage,
            };
            let known = KnownFailure { file, verdict, is_incompatible };
            self.out.print(format_args!("known  {}   {}\n", known.file, known.status()));
            known
        };
        paths.iter().take_while(|_| !interrupt::is_requested()).map(rerun).collect()
    }
}
