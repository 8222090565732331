//! Limits the nodes that a search makes faulty.
//!
//! The scenario's own faults count too. Their targets can differ between runs, as with a crash of
//! the leader, so only the run itself shows whether the added faults were too many.

use std::collections::BTreeSet;

use format::{FaultDefinition, FaultDuration, FaultKind, Scenario};
use kernel::id::NodeId;
use kernel::protocol_spec::{FaultAssumptions, RoleBudget};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use run::Run;

/// The nodes that may be faulty in the runs of one scenario.
#[derive(Clone, Debug)]
pub(crate) struct FaultBudget {
    /// Maximum number of faulty nodes.
    pub(crate) max_faulty: u32,
    /// Whether the user has chosen that number. It then counts only the search's faults, and faulty
    /// nodes may also lose their disks or be isolated permanently.
    pub(crate) is_overridden: bool,
    /// The nodes that may be faulty.
    candidates: Vec<u32>,
    /// The limits of the roles, raised to include the faulty nodes of the baseline run.
    roles: Vec<RoleBudget>,
    /// The nodes that are unavailable in the run without random faults.
    spent: BTreeSet<NodeId>,
}

impl FaultBudget {
    /// Returns the budget that the scenario's `baseline` run leaves, or else `chosen`.
    pub(super) fn new(scenario: &Scenario, baseline: &Run, chosen: Option<u32>) -> FaultBudget {
        let nodes = scenario.faultable_nodes();
        if let Some(chosen) = chosen {
            return FaultBudget {
                max_faulty: chosen.min(nodes),
                is_overridden: true,
                candidates: (0..nodes).collect(),
                roles: Vec::new(),
                spent: BTreeSet::new(),
            };
        }
        let FaultAssumptions { tolerance, budgets: mut roles, .. } = scenario.fault_assumptions();
        let is_essential = |node: &u32| {
            roles.iter().any(|role| role.max_faulty == 0 && role.contains(NodeId(*node)))
        };
        let candidates = (0..nodes).filter(|node| !is_essential(node)).collect();
        let spent = baseline.unavailable_nodes.clone();
        for role in &mut roles {
            role.max_faulty = role.max_faulty.max(role.count(&spent));
        }
        FaultBudget {
            max_faulty: tolerance.map_or(nodes.saturating_sub(1), |total| total.max_faulty),
            is_overridden: false,
            candidates,
            roles,
            spent,
        }
    }

    /// Selects the nodes that may be faulty in one run.
    pub(super) fn select_nodes(&self, rng: &mut ChaCha8Rng) -> Vec<u32> {
        let spare = (self.max_faulty as usize).checked_sub(self.spent.len());
        let (Some(mut spare), 1..) = (spare, self.max_faulty) else { return Vec::new() };
        let is_spent = |node: &u32| self.spent.contains(&NodeId(*node));
        let mut candidates = self.candidates.clone();
        let mut selected = Vec::new();
        let mut faulty = self.spent.clone();
        for _ in 0..rng.random_range(1..=self.max_faulty) {
            if spare == 0 {
                candidates.retain(is_spent);
            }
            for role in self.roles.iter().filter(|role| role.count(&faulty) >= role.max_faulty) {
                candidates.retain(|node| is_spent(node) || !role.contains(NodeId(*node)));
            }
            if candidates.is_empty() {
                break;
            }
            let node = candidates.swap_remove(rng.random_range(0..candidates.len()));
            spare -= usize::from(!is_spent(&node));
            faulty.insert(NodeId(node));
            selected.push(node);
        }
        selected
    }

    /// Returns the positions of the faults that `run` must be repeated without. The search has added
    /// those from `first_added` on.
    pub(super) fn excess_faults(
        &self,
        scenario: &Scenario,
        first_added: usize,
        run: &Run,
    ) -> BTreeSet<usize> {
        if self.is_overridden {
            return BTreeSet::new();
        }
        let is_added = |position: &usize| (first_added..scenario.faults.len()).contains(position);
        let mut excess: BTreeSet<usize> =
            run.excess_crashes.iter().map(|it| it.index()).filter(is_added).collect();
        let unavailable = &run.unavailable_nodes;
        let is_exceeded = unavailable.len() > self.max_faulty as usize
            || self.roles.iter().any(|role| role.is_exceeded_by(unavailable));
        if excess.is_empty() && is_exceeded {
            let fired = run.faults.iter().filter(|it| it.has_fired()).map(|it| it.number.index());
            let mut added = fired.filter(is_added);
            excess.extend(added.rfind(|it| makes_node_faulty(&scenario.faults[*it])));
        }
        excess
    }
}

fn makes_node_faulty(fault: &FaultDefinition) -> bool {
    match fault.kind {
        FaultKind::Crash { .. } => fault.end == FaultDuration::Forever,
        FaultKind::FailingDisk { .. } => true,
        _ => fault.kind.traits().makes_node_faulty,
    }
}
