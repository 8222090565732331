//! Keeps the shrinker from removing something that the protocol needs.
//!
//! A quorum of three cannot form on one node, and a workload without its final flush never
//! completes. Such a candidate violates the same property as the bug, but does so without any fault.

use std::collections::BTreeSet;

use format::{Environment, Scenario, StopConditions};
use kernel::time::SimDuration;
use run::{FaultSelection, Run, Trials, Variation};

use super::requests::issued_requests;
use crate::failure::{Failure, FailureKind};
use crate::steps::run_without_explanations;

/// The condition that a scenario passes without its faults and its interleaving. Without the
/// interleaving, a request that it never issues could make the scenario pass, so the condition also
/// applies to the scenario without those.
pub(super) struct UndisturbedRun {
    property: String,
    /// The limits of each run. Those of a candidate can end right after its violation.
    stop: StopConditions,
    /// Whether the original scenario passes without its unused requests too.
    needs_no_unused_request: bool,
    /// The last environments that passed, with all requests and with the issued ones. Most
    /// candidates differ from them only in their faults.
    passed: [Option<Environment>; 2],
}

impl UndisturbedRun {
    /// Returns the condition if the `original` scenario meets it. `duration` is the time that the
    /// protocol needs to decide its assertions.
    pub(super) fn of(
        original: &Scenario,
        run: &Run,
        failure: &Failure,
        duration: Option<SimDuration>,
    ) -> Option<UndisturbedRun> {
        let mut stop = original.stop;
        stop.at = stop.at.max(duration.unwrap_or_default());
        let mut condition = UndisturbedRun {
            property: failure.property.clone(),
            stop,
            needs_no_unused_request: false,
            passed: [None, None],
        };
        if !condition.passes(original, run) {
            return None;
        }
        condition.needs_no_unused_request = condition.passes_with_issued_requests(original, run);
        Some(condition)
    }

    /// Returns whether a candidate with this run meets the condition.
    pub(super) fn passes(&mut self, candidate: &Scenario, run: &Run) -> bool {
        self.passes_without_faults(candidate, false)
            && (!self.needs_no_unused_request || self.passes_with_issued_requests(candidate, run))
    }

    fn passes_with_issued_requests(&mut self, candidate: &Scenario, run: &Run) -> bool {
        if !run.interleaving.omits_requests {
            return true;
        }
        let recorded = run.trace.is_none().then(|| run_without_explanations(candidate, true));
        let trace = recorded.as_ref().unwrap_or(run).trace.as_ref();
        let Some(environment) = trace.and_then(|trace| issued_requests(candidate, trace)) else {
            return true;
        };
        let mut scenario = candidate.clone();
        scenario.environment.workload = environment.workload;
        self.passes_without_faults(&scenario, true)
    }

    fn passes_without_faults(&mut self, candidate: &Scenario, is_reduced: bool) -> bool {
        let mut scenario = candidate.clone();
        scenario.environment.interleaving = None;
        scenario.environment.network.delayed_messages.clear();
        scenario.environment.stop = self.stop;
        let environment = Environment { faults: Vec::new(), ..scenario.environment.clone() };
        if self.passed[usize::from(is_reduced)].as_ref() == Some(&environment) {
            return true;
        }
        let variation =
            Variation { faults: FaultSelection::Only(BTreeSet::new()), ..Variation::default() };
        let failures = Failure::from_run(Trials::new(&scenario).get(&variation));
        let is_relevant =
            |it: &Failure| it.property == self.property || matches!(it.kind, FailureKind::Panic(_));
        let passes = !failures.iter().any(is_relevant);
        if passes {
            self.passed[usize::from(is_reduced)] = Some(environment);
        }
        passes
    }
}
