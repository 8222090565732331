//! Connects a search to the clock, the interrupt and the progress bar.

use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use format::Scenario;
use run::storage::OutputPath;
use search::{Activity, FailedRun, MinimizedScenario, Observer, Progress, SearchPlan, Stop};

use super::budget::{Budget, shrink_deadline};
use super::minimize::save_unshrunk;
use crate::console::Console;
use crate::interrupt;
use crate::pace::Pace;
use crate::progress::{Progress as ProgressBar, print_progress};
use crate::search_report::format_failed;

/// A function that shows a minimized failure, and returns the file in which it saved it.
type OnFound<'f> = dyn Fn(&MinimizedScenario) -> Option<String> + Sync + 'f;

/// The observer of a search in a command or a test.
pub struct SearchObserver<'o> {
    out: Console,
    scenario: &'o Scenario,
    seeds: u64,
    budget: Option<Budget>,
    /// The pace of a search of programs that has no `budget`.
    pace: Option<Pace>,
    on_found: Option<&'o OnFound<'o>>,
    /// The directory for a failed run during its minimization.
    dir: Option<&'o OutputPath>,
    /// The file of that run. It remains only if the process is killed, or nothing replaces it.
    unshrunk: Mutex<Option<OutputPath>>,
    stage: Mutex<Stage>,
}

impl Drop for SearchObserver<'_> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.remove_unshrunk();
        }
    }
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    Searching(ProgressBar),
    Shrinking(ProgressBar, Option<Instant>),
}

impl Drop for Stage {
    fn drop(&mut self) {
        if let Stage::Searching(bar) | Stage::Shrinking(bar, _) = self {
            bar.finish();
        }
    }
}

impl<'o> SearchObserver<'o> {
    /// Returns an observer that shows the progress of `plan`, unless `out` is quiet. `is_default` is
    /// whether the user has chosen no number of runs.
    pub fn new(
        out: Console,
        plan: &'o SearchPlan<'_>,
        budget: Option<Budget>,
        is_default: bool,
    ) -> Self {
        SearchObserver {
            out,
            scenario: plan.runs().scenario,
            seeds: plan.seeds.count(),
            budget,
            pace: if budget.is_none() { Pace::of(plan, is_default) } else { None },
            on_found: None,
            dir: None,
            unshrunk: Mutex::default(),
            stage: Mutex::default(),
        }
    }

    /// Sets the receiver of the minimized failures.
    pub fn on_found(mut self, on_found: &'o OnFound<'o>) -> Self {
        self.on_found = Some(on_found);
        self
    }

    /// Prints each new failure immediately, and keeps its run in `dir` until it is minimized.
    pub fn showing_runs(mut self, dir: &'o OutputPath) -> Self {
        self.dir = Some(dir);
        self
    }

    fn unshrunk(&self) -> MutexGuard<'_, Option<OutputPath>> {
        self.unshrunk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn remove_unshrunk(&self) {
        if let Some(file) = self.unshrunk().take() {
            // A file that remains is one more valid test.
            _ = file.remove_file();
        }
    }

    fn stage(&self) -> MutexGuard<'_, Stage> {
        self.stage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn search_bar(&self, done: u64) -> ProgressBar {
        let remaining = usize::try_from(self.seeds - done + 1).unwrap_or(usize::MAX);
        let mut bar = match self.budget {
            Some(_) => ProgressBar::unbounded(self.out.is_quiet()),
            None => ProgressBar::new(remaining, self.out.is_quiet()),
        };
        bar.set_message(&self.scenario.name);
        bar
    }
}

impl Observer for SearchObserver<'_> {
    fn poll(&self, activity: Activity) -> ControlFlow<Stop> {
        if interrupt::is_requested() {
            return ControlFlow::Break(Stop::Interrupted);
        }
        let is_over = match activity {
            Activity::Starting => self.budget.is_some_and(|it| it.cancels_runs(false)),
            Activity::Searching => {
                self.budget.is_some_and(|it| it.cancels_runs(true))
                    || self.pace.as_ref().is_some_and(Pace::is_too_slow)
            }
            Activity::Shrinking => {
                matches!(*self.stage(), Stage::Shrinking(_, Some(end)) if Instant::now() > end)
            }
        };
        if is_over { ControlFlow::Break(Stop::OutOfTime) } else { ControlFlow::Continue(()) }
    }

    fn progress(&self, progress: Progress<'_>) {
        let mut stage = self.stage();
        if let (Progress::Searched(done), Some(pace)) = (progress, &self.pace) {
            pace.set_done(done);
        }
        match progress {
            Progress::Repeated => {
                if let Some(forecast) = self.pace.as_ref().and_then(Pace::forecast) {
                    print_progress(self.out, format!("{}: {forecast}", self.scenario.name));
                }
            }
            Progress::Searched(done) if !matches!(*stage, Stage::Searching(_)) => {
                *stage = Stage::Searching(self.search_bar(done));
            }
            Progress::Searched(_) | Progress::Shrunk(_) => (),
            Progress::Shrinking(failure) => {
                *stage = Stage::Idle;
                let property = &failure.property;
                let mut bar = ProgressBar::unbounded(self.out.is_quiet());
                bar.set_message(&format!("shrinking {property}"));
                *stage = Stage::Shrinking(bar, shrink_deadline(self.budget, self.scenario));
                return;
            }
        }
        if let Stage::Searching(bar) | Stage::Shrinking(bar, _) = &mut *stage {
            bar.increment();
        }
    }

    fn found(&self, minimized: &MinimizedScenario) -> Option<String> {
        *self.stage() = Stage::Idle;
        let file = self.on_found?(minimized);
        match file {
            Some(_) => self.remove_unshrunk(),
            None => *self.unshrunk() = None,
        }
        file
    }

    fn failed(&self, run: u64, failed: &FailedRun) {
        let Some(dir) = self.dir else { return };
        *self.stage() = Stage::Idle;
        self.remove_unshrunk();
        // If the directory is not writable, saving the minimized scenario reports that.
        let file = save_unshrunk(dir, run, failed).ok();
        // A test shows its message only when the search has ended.
        if !self.out.is_for_test() {
            self.out.print(format_failed(self.out, self.scenario, run, failed, file.as_deref()));
        }
        *self.unshrunk() = file;
    }
}
