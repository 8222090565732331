//! The nodes to which an assertion applies.

use crate::id::NodeId;

/// The violations that count, by their owners.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// All violations.
    All,
    /// The violations whose owners are among these nodes, which are in ascending order.
    Only(Vec<NodeId>),
    /// All violations of a safety property, once more than this number of nodes own one.
    AllBut(usize),
}

impl Scope {
    pub(super) fn includes(&self, node: NodeId) -> bool {
        match self {
            Scope::Only(nodes) => nodes.binary_search(&node).is_ok(),
            Scope::All | Scope::AllBut(_) => true,
        }
    }

    /// Returns whether this number of nodes may own violations.
    pub(super) const fn tolerates(&self, violators: usize) -> bool {
        matches!(self, Scope::AllBut(max) if violators <= *max)
    }
}
