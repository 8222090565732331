//! Executes the runs of a search in parallel.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use engine::sim::StopReason;
use run::pool::run_in_order;
use run::{Replications, RunOptions};

use super::policy::Policy;
use super::runner::{Checks, Combination, RUNS_PER_COMBINATION, Search};
use super::seeds::SearchSeeds;
use super::shrink::ProgressCallback;
use super::trial::Trial;

/// The bounds on the default number of runs.
const RUNS_MIN: u64 = 10;
const RUNS_MAX: u64 = 200_000;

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
        self.run_each(&options, runs.count(), &|it| runs.seed(it), jobs, progress, &mut |trial| {
            skipped += u64::from(trial.is_none());
            trial.map_or(ControlFlow::Continue(()), &mut *on_trial)
        });
        skipped
    }

    /// Like [`Search::run`], for `count` runs whose positions `seed_at` maps to seeds. A run that
    /// is skipped has no trial.
    pub(super) fn run_each(
        &self,
        options: &RunOptions,
        count: u64,
        seed_at: &(dyn Fn(u64) -> u64 + Sync),
        jobs: usize,
        progress: &ProgressCallback<'_>,
        on_trial: &mut dyn FnMut(Option<Trial>) -> ControlFlow<()>,
    ) {
        let worker = || {
            // Each set of checks and links has its own engine.
            let mut last: BTreeMap<(Checks, bool), Replications> = BTreeMap::new();
            let mut combination: Option<Combination> = None;
            move |index: u64| {
                let mut is_discarded = false;
                let trial = progress().is_continue().then(|| {
                    let seed = seed_at(index);
                    let is_current = |it: &Combination| it.number == seed / RUNS_PER_COMBINATION;
                    let number = |it: &Option<Combination>| it.as_ref().map(|it| it.number);
                    let previous = number(&combination);
                    combination =
                        combination.take().filter(is_current).or_else(|| self.combination(seed));
                    if previous != number(&combination) {
                        last.clear();
                    }
                    let search = self.with_combination(combination.as_ref());
                    let (perturbation, checks) = search.generate(seed);
                    let is_walk = perturbation.as_ref().is_some_and(|it| it.walk.is_some());
                    let reused = last.remove(&(checks, is_walk));
                    let mut replications =
                        search.replication(reused, seed, perturbation, checks)?;
                    let run = search.run_within_fault_model(&mut replications, options);
                    let trial = Trial::new(&search, replications.scenario(), &run, options, checks);
                    last.insert((checks, is_walk), replications);
                    is_discarded =
                        run.stop_reason == StopReason::Interrupted && trial.failures.is_empty();
                    Some(trial)
                });
                if is_discarded { None } else { trial }
            }
        };
        run_in_order(count, jobs, worker, |trial| match trial {
            Some(trial) => on_trial(trial),
            None => ControlFlow::Break(()),
        });
    }

    /// Returns the seeds whose runs take about five seconds of one core with a Rust protocol, 20
    /// with a Python class, and one or two minutes with programs. It executes a few of them.
    #[must_use]
    pub fn default_seeds(&self) -> SearchSeeds {
        let costs = Policy::of(self.scenario).costs;
        let mut work = 0_u64;
        let mut runs = 0;
        let mut failed_runs = 0;
        let mut has_runaway = false;
        let samples = SearchSeeds::unsharded(1, costs.samples);
        self.run(&samples, 1, &|| ControlFlow::Continue(()), &mut |trial| {
            runs += 1;
            if !trial.failures.is_empty() {
                failed_runs += 1;
                has_runaway |= trial.is_cut_short;
            }
            work = work.saturating_add(costs.of_run(self.scenario, trial.events, trial.duration));
            // The estimate must not use much of the budget.
            if work > costs.budget / 20 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        // Further runs would mostly repeat the same expensive failure.
        if has_runaway && 2 * failed_runs > runs {
            return SearchSeeds::unsharded(1, RUNS_MIN);
        }
        let count = (costs.budget * runs / work.max(1)).clamp(RUNS_MIN, RUNS_MAX);
        let unit = 10_u64.pow(count.ilog10());
        SearchSeeds::unsharded(1, (count + unit / 2) / unit * unit)
    }
}
