//! Compares a search and its failures with the `fault_model` that its scenario states.

use std::collections::BTreeSet;

use format::{ChaosSettings, DiskAfterCrash, FaultFamily, FaultKind, Scenario};
use kernel::protocol_spec::FaultModel;
use run::{FaultClass, Run};
use serde::{Deserialize, Serialize};

use crate::steps::run_without_explanations;
use crate::{Chaos, Failure, Search};

/// The fault that a stated `fault_model` allows, and that some run of a search must therefore have.
#[derive(Clone, Debug, derive_more::Display, PartialEq, Eq, Serialize, Deserialize)]
#[display("no run had {fault}, which `fault_model: {model}` allows; {remedy}")]
pub struct StatedFault {
    /// The name of the model.
    pub model: String,
    /// The fault, such as `a crash`.
    pub fault: String,
    /// The change that lets the search inject it, or excludes it.
    pub remedy: String,
}

impl StatedFault {
    /// Returns the fault, unless the scenario states no model, or it or the `settings` exclude that
    /// fault.
    pub(crate) fn new(
        scenario: &Scenario,
        settings: &ChaosSettings,
        chaos: &Chaos,
    ) -> Option<StatedFault> {
        let stated = scenario.stated_fault_model?;
        let (family, fault) = match stated.model {
            FaultModel::CrashStop => (FaultFamily::Crashes, "a crash"),
            FaultModel::CrashRecovery => (FaultFamily::Restarts, "a restart"),
            FaultModel::Byzantine => (FaultFamily::Byzantine, "a Byzantine node"),
        };
        // A node that restarts is correct.
        let needs_faulty_node = family != FaultFamily::Restarts;
        let has_no_faulty_node = settings.max_faulty.or(stated.max_faulty) == Some(0);
        if !settings.families.contains(&family) || needs_faulty_node && has_no_faulty_node {
            return None;
        }
        let model = format!("{:?}", stated.model);
        let remedy = if needs_faulty_node && chaos.scope.budget.max_faulty == 0 {
            format!(
                "the protocol tolerates no faulty node here, so state their number, as in \
                 `fault_model: {model}(faulty: 1)`, or 0 for none"
            )
        } else {
            format!("add one to `faults`, or exclude them with `chaos: (except: [{family:?}])`")
        };
        Some(StatedFault { model, fault: fault.to_owned(), remedy })
    }
}

/// Returns whether a run has had the fault that its scenario's `fault_model` names.
pub(crate) fn has_stated_fault(scenario: &Scenario, run: &Run) -> bool {
    let Some(stated) = scenario.stated_fault_model else { return false };
    let fired = run.faults.iter().filter(|report| report.has_fired());
    let mut kinds =
        fired.filter_map(|report| Some(&scenario.faults.get(report.number.index())?.kind));
    let has_restart = run.metrics.counters.recoveries > 0;
    match stated.model {
        FaultModel::CrashStop => {
            has_restart
                || !run.crashed.is_empty()
                || kinds
                    .any(|kind| matches!(kind, FaultKind::Crash { .. } | FaultKind::Kill { .. }))
        }
        FaultModel::CrashRecovery => {
            has_restart || kinds.any(|kind| matches!(kind, FaultKind::Kill { .. }))
        }
        FaultModel::Byzantine => kinds.any(|kind| matches!(kind, FaultKind::Byzantine { .. })),
    }
}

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
    let chosen = search.chaos.map(|it| &it.scope.budget).filter(|it| it.is_overridden);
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
    let faulty = run.faulty_nodes.len();
    let has_too_many = !saved.fault_assumptions().tolerates(&run.faulty_nodes);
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
/// `base` neither has such a crash nor states its model. A built-in protocol has its own limit.
pub(crate) fn doubted_model(base: &Scenario, failure: &Failure) -> Option<String> {
    let mut families = base.faults.iter().map(|it| it.kind.family(it.end));
    let has_own_crash = families.any(|it| it == Some(FaultFamily::Crashes));
    let is_unlimited = !base.protocol.entry.is_builtin
        && base.protocol.roles.budgets().is_empty()
        && base.stated_fault_model.is_none();
    (is_unlimited
        && !has_own_crash
        && failure.is_liveness()
        && failure.needs.contains(&FaultClass::Crash))
    .then(|| format!("{:?}", base.fault_model()))
}
