//! The node groups of network partitions, for display in the trace viewer.

use engine::sim::{FaultEffect, NetworkPartition, Target};
use engine::trace::FaultNumber;
use format::Scenario;
use kernel::id::NodeId;

use super::faults::plan_faults;

/// The groups of a network partition. Nodes in different groups cannot communicate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionLayout {
    /// The fault number that identifies the partition in a trace.
    pub fault: FaultNumber,
    /// The group of each node, or `None` for a node that can reach all others. Empty if the
    /// partition has no disjoint groups, as in a majority ring.
    pub groups: Vec<Option<u32>>,
    /// Whether only messages from group 0 to group 1 are blocked.
    pub one_way: bool,
}

/// Returns all partitions of a scenario, ordered by fault number.
#[must_use]
pub fn partition_layouts(scenario: &Scenario) -> Vec<PartitionLayout> {
    let all = plan_faults(scenario).list.into_iter();
    all.filter_map(|fault| match fault.effect {
        FaultEffect::Partition(partition) if fault.target == Target::Network => {
            Some(PartitionLayout {
                fault: fault.number,
                groups: groups(&partition, scenario.nodes),
                one_way: is_one_way(&partition),
            })
        }
        _ => None,
    })
    .collect()
}

fn is_one_way(partition: &NetworkPartition) -> bool {
    match partition {
        NetworkPartition::Except(_, partition) => is_one_way(partition),
        _ => matches!(partition, NetworkPartition::OneWay(..)),
    }
}

fn groups(partition: &NetworkPartition, nodes: u32) -> Vec<Option<u32>> {
    let all = (0..nodes).map(NodeId);
    match partition {
        NetworkPartition::Groups(group_by_node) => all
            .map(|node| Some(group_by_node[node.index()]).filter(|group| *group != u32::MAX))
            .collect(),
        NetworkPartition::OneWay(from, to) => all
            .map(|node| match (from.contains(node), to.contains(node)) {
                (true, false) => Some(0),
                (false, true) => Some(1),
                _ => None,
            })
            .collect(),
        NetworkPartition::Isolated(isolated) => {
            // The connected nodes form group 0, and each isolated node forms its own group.
            let mut last = 0;
            let mut next_group = || {
                last += 1;
                last
            };
            all.map(|node| Some(if isolated.contains(node) { next_group() } else { 0 })).collect()
        }
        NetworkPartition::MajorityRing(_) => Vec::new(),
        NetworkPartition::Except(node, partition) => {
            let mut groups = groups(partition, nodes);
            if let Some(group) = groups.get_mut(node.index()) {
                *group = None;
            }
            groups
        }
    }
}
