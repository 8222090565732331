//! The result of a minimization, and its files.

use std::path::Path;

use derive_more::Display;
use format::Scenario;

use crate::failed_run::{ORIGINAL, RunChange, header};
use crate::failure::Failure;

/// A minimized scenario, with statistics about the minimization.
#[derive(Clone, Debug)]
pub struct MinimizedScenario {
    /// The number of runs that the minimization took.
    pub runs: u64,
    /// The number of messages received before the violation.
    pub deliveries: u64,
    /// The reason why the minimization gave up, if it did. The scenario still has the failure.
    pub obstacle: Option<ShrinkObstacle>,
    /// The failure that the scenario reproduces. It may need fewer classes of fault than the
    /// original one.
    pub failure: Failure,
    pub(crate) scenario: Box<Scenario>,
    /// The run that failed, if that is the regression test.
    pub(crate) original: Option<Box<Scenario>>,
    pub(crate) changes: Vec<RunChange>,
}

/// The reason why a scenario is only partially minimized.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq)]
pub enum ShrinkObstacle {
    /// The budget was used up, or the user interrupted the work.
    #[display("shrinking stopped early")]
    Stopped,
    /// The run is too long for an interleaving, or does not fail as one.
    #[display("its steps could not be shrunk")]
    NoSteps,
}

impl MinimizedScenario {
    /// Returns the contents of a scenario file that will be saved next to the original.
    #[must_use]
    pub fn text(&self) -> String {
        self.header() + &self.scenario.text()
    }

    /// Returns the contents of a scenario file that will be saved in `directory`, which must exist.
    /// File references are made relative to that directory.
    #[must_use]
    pub fn text_in(&self, directory: &Path) -> String {
        self.header() + &self.scenario.text_in(directory)
    }

    /// Like [`MinimizedScenario::text`], for the run that failed. Returns `None` if the minimized
    /// scenario is itself the regression test.
    #[must_use]
    pub fn original_text(&self) -> Option<String> {
        Some(header(ORIGINAL, &self.failure, &self.changes) + &self.original.as_ref()?.text())
    }

    /// Like [`MinimizedScenario::original_text`], for a file in `directory`.
    #[must_use]
    pub fn original_text_in(&self, directory: &Path) -> Option<String> {
        let text = self.original.as_ref()?.text_in(directory);
        Some(header(ORIGINAL, &self.failure, &self.changes) + &text)
    }

    /// Adds to a scenario that was read from [`MinimizedScenario::text`] the facts about its search
    /// that its report names.
    pub fn annotate(&self, scenario: &mut Scenario) {
        self.changes.iter().for_each(|change| change.note_in(scenario));
    }

    /// Returns the number of listed steps.
    #[must_use]
    pub fn steps(&self) -> usize {
        self.scenario.interleaving.as_ref().map_or(0, |it| it.steps.len())
    }

    fn header(&self) -> String {
        let title = match self.obstacle {
            None => "Minimized scenario".to_owned(),
            Some(obstacle) => format!("Partially minimized scenario ({obstacle})"),
        };
        header(&title, &self.failure, &self.changes)
    }
}
