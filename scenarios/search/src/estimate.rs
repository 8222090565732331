//! Derives the default number of runs of a search from the cost of its first ones.

use format::Scenario;

use crate::budget::Costs;
use crate::chaos::walk::OPENING_RUNS;
use crate::trial::Trial;

/// The factor of the cost of a failed run, which is repeated to find the faults that it needs.
const FAILURE_FACTOR: u64 = 3;

/// The number of some runs, and their estimated cost.
#[derive(Clone, Copy, Default)]
struct Tally {
    runs: u64,
    work: u64,
}

impl Tally {
    const fn add(&mut self, cost: u64) {
        self.runs += 1;
        self.work = self.work.saturating_add(cost);
    }

    fn mean(self) -> u64 {
        (self.work / self.runs.max(1)).max(1)
    }
}

/// The cost of the first runs of a search.
pub(super) struct Estimate<'s> {
    scenario: &'s Scenario,
    costs: Costs,
    all: Tally,
    short_walks: Tally,
    long_walks: Tally,
    failed_runs: u64,
    has_runaway: bool,
}

impl<'s> Estimate<'s> {
    pub(super) fn new(scenario: &'s Scenario, costs: Costs) -> Estimate<'s> {
        Estimate {
            scenario,
            costs,
            all: Tally::default(),
            short_walks: Tally::default(),
            long_walks: Tally::default(),
            failed_runs: 0,
            has_runaway: false,
        }
    }

    pub(super) fn add(&mut self, trial: &Trial) {
        let simulation = self.costs.of_run(self.scenario, trial.events, trial.duration);
        let mut cost = simulation.saturating_add(self.costs.trial);
        if !trial.failures.is_empty() {
            self.failed_runs += 1;
            self.has_runaway |= trial.is_cut_short;
            cost = cost.saturating_mul(FAILURE_FACTOR);
        }
        self.all.add(cost);
        match trial.walk {
            Some(walk) if walk.is_even => self.short_walks.add(cost),
            Some(_) => self.long_walks.add(cost),
            None => (),
        }
    }

    pub(super) const fn has_failure(&self) -> bool {
        self.failed_runs > 0
    }

    /// Returns whether further runs would use too much of the budget on one core. Eight runs have one
    /// of each kind.
    pub(super) const fn is_complete(&self) -> bool {
        self.all.work > self.costs.budget / if self.all.runs < 8 { 4 } else { 20 }
    }

    /// Returns the number of runs that use up the budget.
    pub(super) fn affordable_runs(&self) -> u64 {
        let Estimate { costs, all, .. } = *self;
        // Further runs would mostly repeat the same expensive failure.
        if self.has_runaway && 2 * self.failed_runs > all.runs {
            return costs.runs_min.max(all.runs);
        }
        let opening = (costs.budget / all.mean()).min(OPENING_RUNS);
        let later = (costs.budget - opening * all.mean()) / self.later_mean();
        costs.rounded(opening + later).max(all.runs)
    }

    /// Returns the mean cost of a run after the opening, when long walks replace most short ones.
    fn later_mean(&self) -> u64 {
        let Estimate { all, short_walks, long_walks, .. } = *self;
        let added = long_walks.mean().saturating_sub(short_walks.mean());
        let work = all.work.saturating_add(added.saturating_mul(short_walks.runs));
        Tally { runs: all.runs, work }.mean()
    }
}
