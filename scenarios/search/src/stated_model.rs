//! Compares a failure with the `fault_model` that its scenario states.

use std::collections::BTreeSet;

use format::{DiskAfterCrash, FaultFamily, FaultKind, Scenario};
use kernel::protocol_spec::FaultModel;
use run::{FaultClass, Run};

use crate::steps::run_without_explanations;
use crate::{Failure, Search};

/// A failure of a node that some fault models exclude.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NodeFailure {
    Restart,
    Byzantine,
    /// An omission or a loss of stable storage, which only a chosen number of faulty nodes allows.
    Arbitrary,
}

/// Returns whether the `run` of a saved failure has more faulty nodes or other failures than the
/// stated model, the options of the search and the scenario's own faults allow.
pub(crate) fn exceeds_stated_model(search: Search<'_>, saved: &Scenario, run: &Run) -> bool {
    let Some(stated) = search.scenario.stated_fault_model else { return false };
    let chosen = search.chaos.map(|it| &it.budget).filter(|it| it.is_overridden);
    let injects = |family| search.chaos.is_some_and(|it| it.families().contains(&family));
    let is_allowed = |failure: &NodeFailure| match failure {
        NodeFailure::Restart => {
            stated.model == FaultModel::CrashRecovery || injects(FaultFamily::Restarts)
        }
        NodeFailure::Byzantine => {
            stated.model == FaultModel::Byzantine || injects(FaultFamily::Byzantine)
        }
        NodeFailure::Arbitrary => stated.model == FaultModel::Byzantine || chosen.is_some(),
    };
    let mut excluded = node_failures(saved, run);
    excluded.retain(|it| !is_allowed(it));
    let tolerance = saved.fault_assumptions().tolerance;
    let faulty = run.faulty_nodes.len();
    let has_too_many = tolerance.is_some_and(|it| faulty > it.max_faulty as usize);
    if excluded.is_empty() && !has_too_many {
        return false;
    }
    let own = run_without_explanations(search.scenario, false);
    let requested = own.faulty_nodes.len() + chosen.map_or(0, |it| it.max_faulty as usize);
    has_too_many && faulty > requested || !excluded.is_subset(&node_failures(search.scenario, &own))
}

fn node_failures(scenario: &Scenario, run: &Run) -> BTreeSet<NodeFailure> {
    let fired = run.faults.iter().filter(|it| it.has_fired());
    let faults = fired.filter_map(|it| scenario.faults.get(it.number.index()));
    let failures = faults.filter_map(|fault| match fault.kind {
        FaultKind::Byzantine { .. } => Some(NodeFailure::Byzantine),
        FaultKind::Omission { .. }
        | FaultKind::LostWrites { .. }
        | FaultKind::Crash { disk: DiskAfterCrash::Lost, .. } => Some(NodeFailure::Arbitrary),
        _ => None,
    });
    let restart = (run.metrics.counters.recoveries > 0).then_some(NodeFailure::Restart);
    failures.chain(restart).collect()
}

/// Returns the name of the fault model if `failure` is a lack of progress after a permanent crash, and
/// `base` neither has such a crash nor limits their number. A built-in protocol has its own limit.
pub(crate) fn doubted_model(base: &Scenario, failure: &Failure) -> Option<String> {
    let mut families = base.faults.iter().map(|it| it.kind.family(it.end));
    let has_own_crash = families.any(|it| it == Some(FaultFamily::Crashes));
    let is_unlimited = !base.protocol.entry.is_builtin
        && base.stated_fault_model.is_none_or(|it| it.max_faulty.is_none());
    (is_unlimited
        && !has_own_crash
        && failure.is_liveness()
        && failure.needs.contains(&FaultClass::Crash))
    .then(|| format!("{:?}", base.fault_model()))
}
