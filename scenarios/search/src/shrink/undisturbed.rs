//! Keeps the shrinker from removing something that the protocol needs.
//!
//! A quorum of three cannot form on one node, and a workload without its final flush never
//! completes. Such a candidate violates the same property as the bug, but does so without any fault.

use std::collections::BTreeSet;

use format::{Environment, Scenario, StopConditions};
use kernel::time::SimDuration;
use run::{FaultSelection, Trials, Variation};

use crate::failure::{Failure, FailureKind};

/// The condition that a scenario passes without its faults and its interleaving.
pub(super) struct UndisturbedRun {
    property: String,
    /// The limits of each run. Those of a candidate can end right after its violation.
    stop: StopConditions,
    /// The last environment that passed. Most candidates differ from it only in their faults.
    passed: Option<Environment>,
}

impl UndisturbedRun {
    /// Returns the condition if the `original` scenario meets it. `duration` is the time that the
    /// protocol needs to decide its assertions.
    pub(super) fn of(
        original: &Scenario,
        failure: &Failure,
        duration: Option<SimDuration>,
    ) -> Option<UndisturbedRun> {
        let mut stop = original.stop;
        stop.at = stop.at.max(duration.unwrap_or_default());
        let mut condition =
            UndisturbedRun { property: failure.property.clone(), stop, passed: None };
        condition.passes(original).then_some(condition)
    }

    pub(super) fn passes(&mut self, candidate: &Scenario) -> bool {
        let mut scenario = candidate.clone();
        scenario.environment.interleaving = None;
        scenario.environment.network.delayed_messages.clear();
        scenario.environment.stop = self.stop;
        let environment = Environment { faults: Vec::new(), ..scenario.environment.clone() };
        if self.passed.as_ref() == Some(&environment) {
            return true;
        }
        let variation =
            Variation { faults: FaultSelection::Only(BTreeSet::new()), ..Variation::default() };
        let failures = Failure::from_run(Trials::new(&scenario).get(&variation));
        let is_relevant =
            |it: &Failure| it.property == self.property || matches!(it.kind, FailureKind::Panic(_));
        let passes = !failures.iter().any(is_relevant);
        if passes {
            self.passed = Some(environment);
        }
        passes
    }
}
