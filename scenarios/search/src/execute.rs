//! Executes the runs of a search in parallel.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use engine::sim::StopReason;
use run::pool::run_in_order;
use run::{AssertionResult, Replications, RunOptions, Settling};

use super::early_end::EarlyEnd;
use super::runner::{Checks, Combination, RUNS_PER_COMBINATION, RunKind, Search};
use super::seeds::SearchSeeds;
use super::shrink::ProgressCallback;
use super::trial::{Trial, is_goal};

/// One run of a search.
#[derive(Clone, Copy)]
pub(super) struct Task<'s> {
    pub(super) seed: u64,
    pub(super) kind: RunKind,
    pub(super) source: Search<'s>,
    /// The rule for ending the run once it has settled, if it may.
    pub(super) early_end: Option<EarlyEnd>,
}

impl Search<'_> {
    /// Executes the runs, at most `jobs` in parallel, and passes their results to `on_trial` in the
    /// order of the seeds. Returns the number of runs that were skipped because their scenarios are
    /// invalid, for example because they have too many Byzantine behaviors.
    ///
    /// `progress` is called before each run. Either callback can stop the search. The results
    /// depend only on the seeds, not on the number of jobs.
    pub fn run(
        &self,
        runs: &SearchSeeds,
        jobs: usize,
        progress: &ProgressCallback<'_>,
        on_trial: &mut dyn FnMut(Trial) -> ControlFlow<()>,
    ) -> u64 {
        let options = RunOptions::default();
        let mut skipped = 0;
        let task = |index| Task {
            seed: runs.seed(index),
            kind: RunKind::Full,
            source: *self,
            early_end: None,
        };
        run_each(&options, runs.count(), &task, jobs, progress, &mut |trial| {
            skipped += u64::from(trial.is_none());
            trial.map_or(ControlFlow::Continue(()), &mut *on_trial)
        });
        skipped
    }
}

/// Like [`Search::run`], for `count` runs whose positions `task` maps to their seeds and sources. A
/// run that is skipped has no trial.
pub(super) fn run_each<'s>(
    options: &RunOptions,
    count: u64,
    task: &(dyn Fn(u64) -> Task<'s> + Sync),
    jobs: usize,
    progress: &ProgressCallback<'_>,
    on_trial: &mut dyn FnMut(Option<Trial>) -> ControlFlow<()>,
) {
    let new_worker = || {
        let mut worker = Worker::default();
        move |index| {
            progress()?;
            worker.run(task(index), options)
        }
    };
    run_in_order(count, jobs, new_worker, |trial| on_trial(trial?));
}

/// The state that one job keeps between its runs.
#[derive(Default)]
struct Worker {
    /// An engine for each kind of run, set of checks, and whether the run is a walk.
    engines: BTreeMap<(RunKind, Checks, bool), Replications>,
    combination: Option<Combination>,
}

impl Worker {
    /// Executes a run. Continues with `None` if its scenario is invalid, and breaks if it was
    /// interrupted before any failure.
    fn run(
        &mut self,
        Task { seed, kind, source: search, early_end }: Task<'_>,
        options: &RunOptions,
    ) -> ControlFlow<(), Option<Trial>> {
        let varies_settings = search.chaos.is_some_and(|it| it.varies_settings);
        let number = self.combination.as_ref().map(|it| it.number);
        if varies_settings && number != Some(seed / RUNS_PER_COMBINATION) {
            self.combination = search.combination(seed);
            self.engines.clear();
        }
        let combination = if varies_settings { self.combination.as_ref() } else { None };
        let search = search.with_combination(combination);
        let (perturbation, checks) = search.generate(seed);
        let key = (kind, checks, perturbation.as_ref().is_some_and(|it| it.walk.is_some()));
        let reused = self.engines.remove(&key);
        let Some(mut replications) = search.replication(reused, seed, perturbation, checks) else {
            return ControlFlow::Continue(None);
        };
        if kind == RunKind::Brief {
            replications.shorten_waits();
        }
        let settling = early_end.map(|rule| rule.settling(&search, checks));
        replications.set_settling(settling.unwrap_or_default());
        let mut run = search.run_within_fault_model(&mut replications, options);
        // A failure or a doubt is repeated and saved as a run that goes to its end.
        let needs_whole_run = |result: &AssertionResult| {
            result.is_violation()
                || checks == Checks::All && !result.is_as_expected() && !is_goal(result)
        };
        if run.settled.at.is_some() && search.results(&run, checks).any(needs_whole_run) {
            replications.set_settling(Settling::Ignored);
            run = search.run_within_fault_model(&mut replications, options);
        }
        let trial = Trial::new(&search, replications.scenario(), &run, options, kind, checks);
        self.engines.insert(key, replications);
        if run.stop_reason == StopReason::Interrupted && trial.failures.is_empty() {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(Some(trial))
    }
}
