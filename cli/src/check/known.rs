//! What has failed before is beside the scenario, in a folder: it is tried first.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use scenarios::format::{Overrides, Scenario, read};
use scenarios::run::{Options, Verdict, run};

use super::Checked;
use crate::exit::Exit;
use crate::interrupt;
use crate::shrink::complain;

/// What became of the failures that an earlier search has left.
pub(super) struct Known {
    pub(super) exit: Exit,
    /// So many do not hold now.
    pub(super) remain: usize,
}

impl Known {
    /// What became of these and of others.
    pub(super) fn and(self, others: Known) -> Known {
        Known {
            exit: self.exit.worst(others.exit),
            remain: self.remain + others.remain,
        }
    }
}

impl Checked<'_> {
    /// Reads a failure with the settings that its protocol has in the scenario now: they may be the cure. It keeps its own if those do not
    /// fit, or are of another protocol.
    fn as_of_now(&self, path: &str, text: String) -> Option<Scenario> {
        let (mut sources, registry) = (
            self.surroundings.sources.clone(),
            self.surroundings.registry,
        );
        let file = sources.add(path, text);
        let then = read(&sources, file, &Overrides::default(), registry).scenario?;
        let protocol = &self.planned.scenario.protocol_text;
        if then.protocol_text.split('(').next() != protocol.split('(').next() {
            return Some(then);
        }
        let mut sets = vec![format!("protocol={protocol}")];
        if self.args.vary_settings {
            sets.extend(then.sampled_settings(&self.planned.scenario));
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
            .or(Some(then))
    }

    /// Runs what has failed before, and says whether it still does.
    pub(super) fn known(&self, folder: &Path) -> Known {
        let mut known = Known {
            exit: Exit::Held,
            remain: 0,
        };
        let entries = match fs::read_dir(folder) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return known,
            Err(error) => {
                known.exit = complain(self.out, folder, &error);
                return known;
            }
        };
        let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
        let mut paths: Vec<PathBuf> = paths.collect();
        paths.retain(|path| path.extension().is_some_and(|ending| ending == "ron"));
        paths.sort();
        for path in paths {
            if interrupt::asked() {
                break;
            }
            let shown = path.display().to_string();
            let text = match fs::read_to_string(&path) {
                Ok(text) => text,
                Err(error) => {
                    known.exit = known.exit.worst(complain(self.out, &path, &error));
                    continue;
                }
            };
            let run = self
                .as_of_now(&shown, text)
                .map(|it| run(&it, Options::default()));
            let (exit, now) = match run.map(|run| run.verdict) {
                None => (Exit::Usage, "cannot be read any more"),
                Some(Verdict::Pass) => (Exit::Held, "holds now"),
                Some(Verdict::Inconclusive) => (Exit::Inconclusive, "is undecided now"),
                Some(verdict) => (verdict.into(), "still fails"),
            };
            known.exit = known.exit.worst(exit);
            known.remain += usize::from(exit != Exit::Held);
            self.out.answer(format_args!("known  {shown}   {now}\n"));
        }
        known
    }
}
