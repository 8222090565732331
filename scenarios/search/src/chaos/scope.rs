//! Decides which faults a search may inject. They follow the protocol's fault model, unless the user
//! names them.

use format::{ChaosSettings, FaultFamily, LinkSpec, Scenario};
use kernel::protocol_spec::FaultModel;
use kernel::time::SimDuration;
use registry::LinkGuarantee;
use run::Run;

use super::fault_budget::FaultBudget;
use super::relaxed::allows_walks;
use super::workloads::Workloads;
use crate::policy::Policy;

/// The faults that a search may inject.
#[derive(Clone, Debug)]
pub(crate) struct Scope {
    pub(super) families: Vec<FaultFamily>,
    /// The requested families that do not apply, each with the reason.
    pub(super) skipped: Vec<(FaultFamily, &'static str)>,
    /// The number of nodes that faults can affect.
    pub(super) nodes: u32,
    pub(crate) budget: FaultBudget,
    /// Whether the network may lose and duplicate messages. This is false for assumed links.
    pub(super) is_fair_loss: bool,
}

impl Scope {
    pub(super) fn new(scenario: &Scenario, settings: &ChaosSettings, baseline: &Run) -> Scope {
        let mut scope = Scope {
            families: Vec::new(),
            skipped: Vec::new(),
            nodes: scenario.faultable_nodes(),
            budget: FaultBudget::new(scenario, baseline, settings.max_faulty),
            is_fair_loss: !scenario.links.is_assumed(),
        };
        for &family in &settings.families {
            match skip_reason(family, scenario, settings, &scope.budget) {
                None => scope.families.push(family),
                Some(reason) => scope.skipped.push((family, reason)),
            }
        }
        scope
    }

    pub(super) fn has(&self, family: FaultFamily) -> bool {
        self.families.contains(&family)
    }

    /// Removes a family, if it is injected.
    pub(super) fn skip(&mut self, family: FaultFamily, reason: &'static str) {
        if self.has(family) {
            self.families.retain(|other| *other != family);
            self.skipped.push((family, reason));
        }
    }
}

/// Returns the reason why a requested family does not apply, if there is one.
fn skip_reason(
    family: FaultFamily,
    scenario: &Scenario,
    settings: &ChaosSettings,
    budget: &FaultBudget,
) -> Option<&'static str> {
    let expects_attackers = scenario.links.is_authenticated()
        || scenario.stated_fault_model.is_some_and(|it| it.model == FaultModel::Byzantine);
    // A protocol guarantees nothing under message loss if its links are weaker than it
    // requires.
    let may_lose = !matches!(scenario.links, LinkSpec::Weaker(_));
    let tolerance = scenario.fault_assumptions().tolerance;
    let is_single_node = scenario.faultable_nodes() < 2;
    let model = scenario.fault_model();
    let loses_messages_at_restart = scenario.links.is_tcp()
        && scenario.protocol.entry.required_links != LinkGuarantee::FairLoss;
    let is_black_box = Policy::of(scenario).uses_only_timed_faults;
    match family {
        FaultFamily::TargetedDelays | FaultFamily::Byzantine if is_black_box => {
            Some("the protocol's messages are opaque")
        }
        FaultFamily::TargetedDelays if settings.after > SimDuration::ZERO => {
            Some("they select messages by their numbers, and not by `after`")
        }
        FaultFamily::Crashes | FaultFamily::Byzantine if settings.max_faulty == Some(0) => {
            Some("`faulty` is 0")
        }
        FaultFamily::Crashes | FaultFamily::Byzantine if budget.max_faulty == 0 => {
            Some("the protocol does not tolerate faulty nodes (`--faulty 1` injects them anyway)")
        }
        FaultFamily::Partitions
        | FaultFamily::Losses
        | FaultFamily::Delays
        | FaultFamily::TargetedDelays
            if is_single_node =>
        {
            Some("the scenario has only one node")
        }
        FaultFamily::Workloads if scenario.workload.is_empty() => {
            Some("the scenario has no workload")
        }
        FaultFamily::Workloads
            if Workloads::new(scenario).is_none()
                && !allows_walks(scenario, &settings.families) =>
        {
            Some("this search can neither resize the workload nor take random walks")
        }
        // An explicit `faulty` enables faults outside the protocol's fault model.
        _ if budget.is_overridden => None,
        _ if !settings.is_explicit
            && scenario.fault_assumptions().exclusion_reason(family).is_some() =>
        {
            scenario.fault_assumptions().exclusion_reason(family)
        }
        FaultFamily::Restarts if model != FaultModel::CrashRecovery && !settings.is_explicit => {
            Some(
                "the fault model is not crash-recovery (a scenario can state `fault_model: \
                     CrashRecovery`)",
            )
        }
        FaultFamily::Restarts
            if loses_messages_at_restart
                && !settings.is_explicit
                && scenario.stated_fault_model.is_none() =>
        {
            Some(
                "TCP loses messages when a node restarts (`--chaos restarts` injects them \
                     anyway)",
            )
        }
        FaultFamily::Losses | FaultFamily::Partitions if !may_lose => Some(
            "the links are weaker than the protocol requires (`--faulty 1` injects them \
                 anyway)",
        ),
        FaultFamily::Byzantine if !expects_attackers => {
            Some("the links are not authenticated (a scenario can state `fault_model: Byzantine`)")
        }
        FaultFamily::Byzantine
            if tolerance.is_none() || model != FaultModel::Byzantine && !settings.is_explicit =>
        {
            Some(
                "the fault model has no Byzantine nodes (a scenario can state `fault_model: \
                     Byzantine`)",
            )
        }
        _ => None,
    }
}
