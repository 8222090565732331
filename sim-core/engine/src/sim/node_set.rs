//! A compact set of nodes.

use kernel::id::NodeId;

/// A set of nodes, stored as a bitset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeBitSet(Vec<u64>);

impl NodeBitSet {
    pub(super) const EMPTY: NodeBitSet = NodeBitSet(Vec::new());

    /// Returns whether the set contains `node`.
    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.get(node.index() / 64).is_some_and(|word| word >> (node.0 % 64) & 1 == 1)
    }

    /// Returns whether the set has no nodes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    /// Inserts `node` if the set is empty, and otherwise removes it.
    pub(super) fn fill_or_exclude(&mut self, node: NodeId) {
        if self.is_empty() {
            *self = [node].into_iter().collect();
        } else if let Some(word) = self.0.get_mut(node.index() / 64) {
            *word &= !(1 << (node.0 % 64));
        }
    }
}

impl FromIterator<NodeId> for NodeBitSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> NodeBitSet {
        let mut words = Vec::new();
        for node in nodes {
            let index = node.index() / 64;
            if words.len() <= index {
                words.resize(index + 1, 0);
            }
            words[index] |= 1 << (node.0 % 64);
        }
        NodeBitSet(words)
    }
}
