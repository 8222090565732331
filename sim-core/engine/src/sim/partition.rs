//! Network partitions: the links that each kind blocks.
//!
//! A partition applies when a message leaves its sender, so the messages in flight still arrive. A
//! blocked message is dropped. If the network stands in for reliable links, it holds the message
//! until the partition heals instead. Overlapping partitions block the union of their links.

use kernel::id::NodeId;

use crate::sim::node_set::NodeBitSet;

/// The set of links that a network partition blocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NetworkPartition {
    /// Blocks both directions between nodes in different groups. The vector holds the group of each
    /// node. A node in group `u32::MAX` stays connected to all others.
    Groups(Vec<u32>),
    /// Blocks messages from the first set to the second, but not the reverse direction.
    OneWay(NodeBitSet, NodeBitSet),
    /// Isolates each of these nodes from all other nodes.
    Isolated(NodeBitSet),
    /// Arranges the nodes in a ring. Each node reaches only its nearest neighbors, so every node
    /// sees a different majority (Jepsen's majorities ring). The vector holds the ring position of
    /// each node.
    MajorityRing(Vec<u32>),
    /// Blocks the same links as another partition, except those of one node.
    Except(NodeId, Box<NetworkPartition>),
}

impl NetworkPartition {
    /// Returns whether messages from `from` to `to` are blocked.
    #[must_use]
    pub fn blocks(&self, from: NodeId, to: NodeId) -> bool {
        match self {
            NetworkPartition::Groups(groups) => {
                let a = groups[from.index()];
                let b = groups[to.index()];
                a != b && a != u32::MAX && b != u32::MAX
            }
            NetworkPartition::OneWay(source, target) => {
                source.contains(from) && target.contains(to)
            }
            NetworkPartition::Isolated(nodes) => {
                from != to && (nodes.contains(from) || nodes.contains(to))
            }
            NetworkPartition::Except(node, partition) => {
                from != *node && to != *node && partition.blocks(from, to)
            }
            NetworkPartition::MajorityRing(positions) => {
                let nodes = u32::try_from(positions.len())
                    .expect("the number of nodes should fit in a u32");
                let distance = positions[from.index()].abs_diff(positions[to.index()]);
                // A node needs `nodes / 2` other nodes for a majority. Half of them are on each
                // side of it in the ring.
                distance.min(nodes - distance) > (nodes / 2).div_ceil(2)
            }
        }
    }

    /// Puts the target of an activation on the empty side, and removes it from the other.
    pub(super) fn set_target(&mut self, target: NodeId) {
        match self {
            NetworkPartition::Isolated(side) => side.fill_or_exclude(target),
            NetworkPartition::OneWay(from, to) => {
                from.fill_or_exclude(target);
                to.fill_or_exclude(target);
            }
            NetworkPartition::Except(_, partition) => partition.set_target(target),
            NetworkPartition::Groups(_) | NetworkPartition::MajorityRing(_) => (),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connected_pairs(partition: &NetworkPartition, nodes: u32) -> Vec<(u32, u32)> {
        let pairs = (0..nodes).flat_map(|a| (0..nodes).map(move |b| (a, b)));
        pairs.filter(|(a, b)| a != b && !partition.blocks(NodeId(*a), NodeId(*b))).collect()
    }

    fn set(nodes: &[u32]) -> NodeBitSet {
        nodes.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn partitions_block_the_expected_links() {
        let bridge = NetworkPartition::Groups(vec![0, u32::MAX, 1]);
        assert_eq!(connected_pairs(&bridge, 3), [(0, 1), (1, 0), (1, 2), (2, 1)]);
        let one_way = NetworkPartition::OneWay(set(&[0]), set(&[1, 2]));
        assert_eq!(connected_pairs(&one_way, 3), [(1, 0), (1, 2), (2, 0), (2, 1)]);
        assert_eq!(connected_pairs(&NetworkPartition::Isolated(set(&[1, 2])), 4), [(0, 3), (3, 0)]);
        assert!(!set(&[70]).contains(NodeId(6)) && set(&[70]).contains(NodeId(70)));
    }

    /// Every node in a majority ring sees a majority, and all these majorities are different.
    #[test]
    fn majority_ring_gives_each_node_a_distinct_majority() {
        for nodes in 4..12_u32 {
            let partition = NetworkPartition::MajorityRing((0..nodes).collect());
            let reachable = |node: u32| -> Vec<u32> {
                let can_reach = |other: &u32| !partition.blocks(NodeId(node), NodeId(*other));
                (0..nodes).filter(can_reach).collect()
            };
            for node in 0..nodes {
                let majority = reachable(node);
                assert!(
                    majority.len() > nodes as usize / 2 && majority.len() < nodes as usize,
                    "{nodes}: {majority:?}"
                );
                assert!((0..node).all(|other| reachable(other) != majority), "{nodes}");
            }
        }
    }
}
