//! The workloads, and the neighbors that the broadcast workload suggests.

use macros::{Settings, payload};

use super::Operation;

/// The interface that a program implements.
#[payload(Copy)]
#[derive(derive_more::Display, Settings)]
pub enum Workload {
    /// Returns the payload of each request.
    Echo,
    /// Generates globally unique IDs.
    UniqueIds,
    /// Delivers each message to all nodes.
    Broadcast,
    /// A grow-only set.
    GSet,
    /// A grow-only counter.
    GCounter,
    /// A counter with increments and decrements.
    PnCounter,
    /// Append-only logs with committed offsets.
    Kafka,
    /// A linearizable key-value store.
    LinKv,
    /// Transactions that read and write registers.
    TxnRwRegister,
    /// Transactions that read and append to lists.
    TxnListAppend,
}

impl Workload {
    /// Returns the operations of the workload, as the `do` fields of a scenario.
    #[must_use]
    pub const fn operations(self) -> &'static [&'static str] {
        match self {
            Workload::Echo => &["Echo"],
            Workload::UniqueIds => &["Generate"],
            Workload::Broadcast | Workload::GSet => &["Broadcast", "Read"],
            Workload::GCounter => &["Add(5)", "Read"],
            Workload::PnCounter => &["Add(5)", "Add(-5)", "Read"],
            Workload::Kafka => &["Send", "Poll", "CommitOffsets", "ListCommittedOffsets"],
            Workload::LinKv => &["Get", "Put", "Cas"],
            Workload::TxnRwRegister | Workload::TxnListAppend => &["Txn"],
        }
    }

    /// Returns whether the operations have keys.
    #[must_use]
    pub const fn has_keys(self) -> bool {
        matches!(
            self,
            Workload::Kafka | Workload::LinKv | Workload::TxnRwRegister | Workload::TxnListAppend
        )
    }

    /// Returns the operations from which `Random` samples, each with the same probability.
    pub(super) fn templates(self) -> Vec<Operation> {
        use Operation::{
            Add, Cas, CommitOffsets, Get, ListCommittedOffsets, Poll, Put, Read, Send,
        };
        match self {
            Workload::Echo => vec![Operation::Echo(0)],
            Workload::UniqueIds => vec![Operation::Generate],
            Workload::Broadcast | Workload::GSet => vec![Operation::Broadcast(0), Read],
            Workload::GCounter => vec![Add(5), Read],
            Workload::PnCounter => vec![Add(5), Add(-5), Read, Read],
            Workload::Kafka => vec![
                Send(0, 0),
                Send(0, 0),
                Send(0, 0),
                Poll(0, 1),
                Poll(0, 1),
                CommitOffsets,
                ListCommittedOffsets(0, 1),
            ],
            Workload::LinKv => vec![Get(0), Put(0, 0), Cas(0, 0, 0)],
            Workload::TxnRwRegister | Workload::TxnListAppend => vec![Operation::Txn(Vec::new())],
        }
    }

    /// Returns whether an operation belongs to this workload.
    pub(super) fn accepts(self, operation: &Operation) -> bool {
        let is_counter = matches!(self, Workload::GCounter | Workload::PnCounter);
        let is_set = matches!(self, Workload::Broadcast | Workload::GSet);
        match operation {
            Operation::Echo(_) => self == Workload::Echo,
            Operation::Generate => self == Workload::UniqueIds,
            Operation::Broadcast(_) => is_set,
            Operation::Add(..0) => self == Workload::PnCounter,
            Operation::Add(_) => is_counter,
            Operation::Read => is_set || is_counter,
            Operation::Send(..)
            | Operation::Poll(..)
            | Operation::CommitOffsets
            | Operation::ListCommittedOffsets(..) => self == Workload::Kafka,
            Operation::Get(_) | Operation::Put(..) | Operation::Cas(..) => self == Workload::LinKv,
            Operation::Txn(_) => matches!(self, Workload::TxnRwRegister | Workload::TxnListAppend),
        }
    }
}

/// A graph of suggested neighbors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Settings)]
pub enum Topology {
    /// A square grid.
    Grid,
    /// A path.
    Line,
    /// A complete graph.
    Total,
    /// A tree with 2 children per node.
    Tree2,
    /// A tree with 3 children per node.
    Tree3,
    /// A tree with 4 children per node.
    Tree4,
}

impl Topology {
    /// Returns the neighbors of `node` in a graph of `nodes` nodes, in Maelstrom's order.
    pub(super) fn neighbors(self, node: u32, nodes: u32) -> Vec<u32> {
        let tree = |fanout: u32| {
            let parent = node.checked_sub(1).map(|it| it / fanout);
            parent.into_iter().chain((1..=fanout).map(|it| node * fanout + it)).collect()
        };
        let mut neighbors: Vec<u32> = match self {
            Topology::Grid => {
                let width = (nodes - 1).isqrt() + 1;
                let down = Some(node + width);
                let up = node.checked_sub(width);
                let right = (node % width + 1 < width).then_some(node + 1);
                let left = node.checked_sub(1).filter(|it| it / width == node / width);
                [down, up, right, left].into_iter().flatten().collect()
            }
            Topology::Line => tree(1),
            Topology::Total => (0..nodes).filter(|it| *it != node).collect(),
            Topology::Tree2 => tree(2),
            Topology::Tree3 => tree(3),
            Topology::Tree4 => tree(4),
        };
        neighbors.retain(|it| *it < nodes);
        neighbors
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected grid is the one that Maelstrom's broadcast tutorial prints for five nodes.
    #[test]
    fn grid_matches_maelstrom() {
        let all = Vec::from_iter((0..5).map(|it| Topology::Grid.neighbors(it, 5)));
        assert_eq!(all, [&[3, 1][..], &[4, 2, 0], &[1], &[0, 4], &[1, 3]]);
    }

    #[test]
    fn a_grid_lists_down_up_right_and_left() {
        for nodes in 1..50_u32 {
            let width = (1..).find(|it| it * it >= nodes).unwrap();
            let position = |node: u32| [node / width, node % width].map(i64::from);
            for node in 0..nodes {
                let [row, column] = position(node);
                let targets =
                    [[row + 1, column], [row - 1, column], [row, column + 1], [row, column - 1]];
                let find = |target| (0..nodes).find(|it| position(*it) == target);
                let expected = Vec::from_iter(targets.into_iter().filter_map(find));
                assert_eq!(Topology::Grid.neighbors(node, nodes), expected);
            }
        }
    }

    #[test]
    fn neighbors_are_mutual() {
        for topology in [Topology::Line, Topology::Total, Topology::Tree2, Topology::Tree4] {
            for node in 0..23 {
                let neighbors = topology.neighbors(node, 23);
                assert!(!neighbors.is_empty());
                assert!(neighbors.iter().all(|it| topology.neighbors(*it, 23).contains(&node)));
            }
        }
    }
}
