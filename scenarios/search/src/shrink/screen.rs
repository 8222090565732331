//! Rejects quickly the interleavings that lack the failure, which most candidates do.
//!
//! Such a run reuses an engine, and checks only the violated property. Long series of candidates use
//! all jobs. Only those up to the first that fails count, so the number of jobs changes no result.

use std::ops::{ControlFlow, Range};

use engine::sim::Interleaving;
use format::Scenario;
use run::pool::run_in_order;
use run::{CheckSelection, Replications};

use super::Shrinker;
use crate::failure::{Failure, FailureKind};
use crate::policy::Policy;

/// The number of candidates of a series that are not worth starting threads for.
const SERIAL_CANDIDATES: usize = 24;

/// A scenario without an interleaving, and the one to give it.
pub(super) type Candidate<'s> = (&'s Scenario, Interleaving);

/// The engines of one job, from the least recently used one.
#[derive(Default)]
pub(super) struct Screen(Vec<Replications>);

/// The result of a candidate.
#[derive(Clone, Copy)]
struct Screened {
    has_failure: bool,
    cost: u64,
}

impl Screen {
    fn run(&mut self, (scenario, interleaving): Candidate<'_>, failure: &Failure) -> Screened {
        let Screen(engines) = self;
        let policy = Policy::of(scenario);
        let is_reusable =
            |engine: &Replications| engine.scenario().environment == scenario.environment;
        let mut engine = match engines.iter().rposition(is_reusable) {
            Some(position) => engines.remove(position),
            None => {
                engines.drain(..engines.len().saturating_sub(policy.spare_engines));
                Replications::checking(scenario.clone(), checks(scenario, failure))
            }
        };
        engine.scenario_mut().environment.interleaving = Some(interleaving);
        let run = engine.run();
        engine.scenario_mut().environment.interleaving = None;
        engines.push(engine);
        Screened {
            has_failure: failure.occurs_in(&run),
            cost: policy.costs.of_whole(scenario, &run),
        }
    }
}

fn checks(scenario: &Scenario, failure: &Failure) -> CheckSelection {
    match failure.kind {
        FailureKind::Safety(_) => CheckSelection::only([failure.property.as_str()]),
        FailureKind::Liveness => CheckSelection::with_continuation(scenario, []),
        // A panic may come from any checker.
        _ => CheckSelection::All,
    }
}

impl Shrinker<'_> {
    /// Returns whether a candidate may have the failure.
    pub(super) fn may_fail(&mut self, candidate: Candidate<'_>) -> bool {
        // The failure of a program would cost a second run, and its engine saves nothing.
        if self.constraints.policy.has_processes {
            return true;
        }
        if !self.may_run(candidate.0) {
            return false;
        }
        let screened = self.screen.run(candidate, &self.failure);
        self.charge(screened.cost);
        screened.has_failure
    }

    /// Returns the first of the `positions` whose candidate may have the failure.
    pub(super) fn first_failing<'c>(
        &mut self,
        mut positions: Range<usize>,
        candidate: &(dyn Fn(usize) -> Candidate<'c> + Sync),
    ) -> Option<usize> {
        let is_parallel = self.jobs > 1 && !self.constraints.policy.has_processes;
        let serial = if is_parallel { SERIAL_CANDIDATES } else { usize::MAX };
        for position in positions.by_ref().take(serial) {
            if self.should_stop() {
                return None;
            }
            if self.may_fail(candidate(position)) {
                return Some(position);
            }
        }
        if positions.is_empty() {
            return None;
        }
        let failure = &self.failure.clone();
        let constraints = &self.constraints.clone();
        let Range { start, end } = positions;
        let new_worker = || {
            let mut screen = Screen::default();
            move |index| {
                let position = start + usize::try_from(index).unwrap_or_default();
                let (scenario, interleaving) = candidate(position);
                let is_allowed = constraints.allow_upgrades(scenario);
                (
                    position,
                    scenario,
                    is_allowed.then(|| screen.run((scenario, interleaving), failure)),
                )
            }
        };
        let mut found = None;
        run_in_order(
            (end - start) as u64,
            self.jobs,
            new_worker,
            |(position, scenario, screened)| {
                if self.should_stop() {
                    return ControlFlow::Break(());
                }
                if self.may_run(scenario)
                    && let Some(screened) = screened
                {
                    self.charge(screened.cost);
                    found = screened.has_failure.then_some(position);
                }
                if found.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            },
        );
        found
    }
}
