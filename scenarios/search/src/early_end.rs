//! Decides which runs of a search end once they have settled.

use format::{AssertionClass, Scenario, StopWhen};
use kernel::time::{SimDuration, SimTime};
use run::{Patience, Settling, observe_settling};

use crate::policy::Policy;
use crate::runner::{Checks, Search};
use crate::trial::is_goal;

/// The conclusions from run 1, which goes to its end.
#[derive(Clone, Copy, Debug)]
pub(super) struct EarlyEnd {
    /// The time at which it had settled, if it had. Faults after that find the protocol at rest.
    pub(super) end_of_work: Option<SimDuration>,
    patience: Patience,
    /// Whether it has reached all goals of the search.
    has_reached_goals: bool,
}

impl EarlyEnd {
    /// Simulates run 1, which has this `seed`. Returns `None` if no run may end early.
    pub(super) fn new(scenario: &Scenario, seed: u64) -> Option<EarlyEnd> {
        if scenario.stop.when == StopWhen::Never
            || scenario.has_final_phase()
            || Policy::of(scenario).has_processes
        {
            return None;
        }
        let run = observe_settling(scenario.with_seed(seed)?);
        let mut goals = run.assertions.iter().filter(|result| is_goal(result));
        (!run.stop_reason.is_cut_short()).then(|| EarlyEnd {
            end_of_work: run.settled.at.map(|at| at.since(SimTime::ZERO)),
            patience: run.settled.patience,
            has_reached_goals: goals.all(|result| result.is_as_expected()),
        })
    }

    /// Returns whether a run with these checks ends once it has settled.
    pub(super) fn settling(&self, search: &Search<'_>, checks: Checks) -> Settling {
        let scenario = search.scenario;
        let mut evaluated =
            scenario.expect.iter().filter(|assertion| search.evaluates(assertion, checks));
        let needs_whole_run = evaluated.any(|assertion| match assertion.kind.class() {
            AssertionClass::Sometimes => !self.has_reached_goals,
            AssertionClass::Metric => true,
            _ => !self.has_reached_goals && !scenario.expect_violation.is_empty(),
        });
        if needs_whole_run { Settling::Ignored } else { Settling::Ends(self.patience) }
    }
}
