//! The limits on the nodes that stay down, which the roles of a protocol set.

use kernel::protocol_spec::RoleBudget;

use super::MAX_NODES;
use crate::sim::ids::node_id;

/// Disjoint sets of nodes, with one bit per node, and the number of each that may stay down.
pub(super) struct Budgets(Vec<(u64, u32)>);

impl Budgets {
    /// Returns the limits of the roles. No `essential` node may stay down, but those that are `down`
    /// at the start may.
    pub(super) fn new(roles: &[RoleBudget], essential: u64, down: u64) -> Budgets {
        let mut limits = vec![(essential, 0)];
        for role in roles {
            let members = (0..MAX_NODES).filter(|node| role.contains(node_id(*node)));
            let nodes = members.fold(0_u64, |bits, node| bits | 1 << node) & !essential;
            limits.push((nodes, role.max_faulty.max((nodes & down).count_ones())));
        }
        limits.retain(|(nodes, _)| *nodes != 0);
        Budgets(limits)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the number of the nodes in `down` that must restart.
    #[inline]
    pub(super) fn excess(&self, down: u64) -> u32 {
        self.0.iter().map(|(nodes, max)| (nodes & down).count_ones().saturating_sub(*max)).sum()
    }
}
