//! Connects a search to the clock, the interrupt and the progress bar.

use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use format::Scenario;
use search::{Activity, MinimizedScenario, Observer, Progress, SearchPlan, Stop};

use super::budget::{Budget, shrink_deadline};
use crate::interrupt;
use crate::output::console::Console;
use crate::output::progress::Progress as ProgressBar;
use crate::output::search::wrap_note;

/// A function that shows a minimized failure of a run, and returns the file in which it saved it.
type OnFound<'f> = dyn Fn(u64, &MinimizedScenario) -> Option<String> + Sync + 'f;

/// The observer of a search in a command or a test.
pub struct SearchObserver<'o> {
    out: Console,
    scenario: &'o Scenario,
    seeds: u64,
    budget: Option<Budget>,
    on_found: Option<&'o OnFound<'o>>,
    stage: Mutex<Stage>,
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
    /// Returns an observer that shows the progress of `plan`, unless `out` is quiet.
    pub fn new(out: Console, plan: &'o SearchPlan<'_>, budget: Option<Budget>) -> Self {
        SearchObserver {
            out,
            scenario: plan.runs().scenario,
            seeds: plan.seeds.count(),
            budget,
            on_found: None,
            stage: Mutex::default(),
        }
    }

    /// Sets the receiver of the minimized failures.
    pub fn on_found(self, on_found: &'o OnFound<'o>) -> Self {
        SearchObserver { on_found: Some(on_found), ..self }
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
            Activity::Searching => self.budget.is_some_and(|it| it.cancels_runs(true)),
            Activity::SearchingAfterFailure => self.budget.is_some_and(|it| it.is_exhausted(true)),
            Activity::Shrinking => {
                matches!(*self.stage(), Stage::Shrinking(_, Some(end)) if Instant::now() > end)
            }
        };
        if is_over { ControlFlow::Break(Stop::OutOfTime) } else { ControlFlow::Continue(()) }
    }

    fn progress(&self, progress: Progress<'_>) {
        let mut stage = self.stage();
        match progress {
            Progress::Searched(done) if !matches!(*stage, Stage::Searching(_)) => {
                *stage = Stage::Searching(self.search_bar(done));
            }
            Progress::Searched(_) | Progress::Shrunk(_) => (),
            Progress::Shrinking(run, failure) => {
                *stage = Stage::Idle;
                let name = &self.scenario.name;
                let property = &failure.property;
                let note = format!("{name}: run {run} violates {property}; shrinking it");
                self.out.note(wrap_note(&note));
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

    fn found(&self, run: u64, minimized: &MinimizedScenario) -> Option<String> {
        *self.stage() = Stage::Idle;
        self.on_found?(run, minimized)
    }
}
