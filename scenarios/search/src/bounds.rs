//! The bounds with which an exploration covers a scenario, and the parts that other bounds omit.

use std::collections::BTreeSet;

use engine::sim::{Bounds, FaultDuration};
use format::{FaultKind, Scenario};
use kernel::id::NodeId;
use kernel::protocol_spec::{FaultModel, RoleBudget};
use kernel::summary::pluralize;

/// The number of timer firings unless the user sets a bound.
const DEFAULT_TIMER_FIRINGS: u8 = 2;

/// A part of a scenario that an exploration has skipped.
#[derive(Clone, Copy, Debug, derive_more::Display, PartialEq, Eq)]
pub enum Omission {
    /// This number of assertions.
    #[display("{}", pluralize(*_0, "assertion"))]
    Assertions(u64),
    /// The arbitrary behavior that the stated model allows.
    #[display("the Byzantine nodes of `fault_model`")]
    ByzantineNodes,
    /// The crashes of the stated model that exceed the bounds.
    #[display("some crashes of `fault_model`")]
    Crashes,
    /// The restarts of the stated model that exceed the bounds.
    #[display("some restarts of `fault_model`")]
    Restarts,
}

/// Returns the smallest bounds that include the scenario's own faults and its stated `fault_model`.
#[must_use]
pub fn default_bounds(scenario: &Scenario) -> Bounds {
    let listed = bounds_of_faults(scenario);
    let stated = bounds_of_model(scenario);
    let crashes = listed.crashes.max(stated.crashes);
    let restarts = listed.restarts.max(stated.restarts);
    // The listed crashes must stay possible, even if they are outside the model.
    let keeps_listed =
        listed.crashes == 0 || listed.restarts == listed.crashes && restarts == crashes;
    let essential_nodes = if keeps_listed { stated.essential_nodes } else { 0 };
    Bounds { crashes, restarts, essential_nodes, ..listed }
}

/// Returns the crashes and restarts of a stated `fault_model`. A Byzantine node may also crash.
fn bounds_of_model(scenario: &Scenario) -> Bounds {
    let Some(stated) = scenario.stated_fault_model else {
        return Bounds::default();
    };
    let tolerance = scenario.fault_assumptions().tolerance;
    let faulty = tolerance.map_or(scenario.faultable_nodes().saturating_sub(1), |it| it.max_faulty);
    let faulty = u8::try_from(faulty).unwrap_or(u8::MAX);
    // A node that restarts is not faulty, so the model has restarts even with `faulty: 0`.
    let restarts = if stated.model == FaultModel::CrashRecovery { faulty.max(1) } else { 0 };
    let essential = if faulty == 0 { scenario.nodes.min(u64::BITS) } else { 0 };
    let essential_nodes = (0..essential).fold(0, |bits, node| bits | 1 << node);
    Bounds { crashes: faulty.max(restarts), restarts, essential_nodes, ..Bounds::default() }
}

/// Returns the limits on the nodes of each role that stay down. They are raised to include the
/// scenario's own permanent crashes.
#[must_use]
pub fn explored_budgets(scenario: &Scenario) -> Vec<RoleBudget> {
    let mut fixed = BTreeSet::new();
    let mut others = 0_u64;
    for fault in scenario.faults.iter().filter(|fault| fault.end == FaultDuration::Forever) {
        let FaultKind::Crash { node, .. } = &fault.kind else { continue };
        match node.static_ranges(scenario.nodes) {
            Some(ranges) => {
                fixed.extend(ranges.into_iter().flat_map(|(first, last)| first..=last).map(NodeId));
            }
            None => others += node.size(scenario.nodes),
        }
    }
    let mut budgets = scenario.protocol.roles.budgets();
    for budget in &mut budgets {
        let listed = u32::try_from(u64::from(budget.count(&fixed)) + others).unwrap_or(u32::MAX);
        budget.max_faulty = budget.max_faulty.max(listed);
    }
    budgets.retain(|budget| budget.max_faulty < budget.size());
    budgets
}

/// Returns the parts of a stated `fault_model` that an exploration with these bounds omits.
pub(super) fn omitted_faults(scenario: &Scenario, bounds: Bounds) -> Vec<Omission> {
    let Some(stated) = scenario.stated_fault_model else {
        return Vec::new();
    };
    let needed = bounds_of_model(scenario);
    let mut omissions = Vec::new();
    if stated.model == FaultModel::Byzantine && needed.crashes > 0 {
        omissions.push(Omission::ByzantineNodes);
    }
    if bounds.crashes < needed.crashes {
        omissions.push(Omission::Crashes);
    }
    if bounds.restarts < needed.restarts {
        omissions.push(Omission::Restarts);
    }
    omissions
}

/// Returns the smallest bounds that include the scenario's own crashes and restarts. They allow one
/// loss and one duplicate if the network can lose or duplicate messages.
pub(super) fn bounds_of_faults(scenario: &Scenario) -> Bounds {
    let count = |needs_restart: bool| {
        let crashes = scenario.faults.iter().filter_map(|fault| match &fault.kind {
            FaultKind::Crash { node, .. }
                if !needs_restart || fault.end != FaultDuration::Forever =>
            {
                Some(node.size(scenario.nodes))
            }
            _ => None,
        });
        u8::try_from(crashes.sum::<u64>()).unwrap_or(u8::MAX)
    };
    let network = &scenario.network;
    let overrides = || network.overrides.iter().map(|it| it.changes.apply_to(network));
    let channels = || overrides().chain([network.default_channel.clone()]);
    let has_partition = scenario.faults.iter().any(|fault| fault.kind.traits().is_partition);
    let may_lose = has_partition && !scenario.links.is_assumed()
        || channels().any(|it| !it.loss.is_never())
        || may_corrupt(scenario);
    Bounds {
        crashes: count(false),
        restarts: count(true),
        losses: may_lose.into(),
        duplicates: channels().any(|it| !it.duplicate.is_never()).into(),
        timers: DEFAULT_TIMER_FIRINGS,
        essential_nodes: 0,
    }
}

/// Returns whether the network corrupts messages. With a checksum, it then drops them.
pub(super) fn may_corrupt(scenario: &Scenario) -> bool {
    let network = &scenario.network;
    let overrides = network.overrides.iter().filter_map(|it| it.changes.corrupt);
    overrides.chain([network.corrupt]).any(|p| !p.is_never())
}
