//! Grid quorums (Maekawa 1985, section 6): the quorum of a process consists of its row and its
//! column.

use alloc::vec::Vec;

use kernel::id::NodeId;

/// Returns the quorum of `me` in a cluster of `nodes` nodes, in ascending order. The quorum
/// includes `me`.
///
/// The processes fill a square grid row by row, so only the last row can have gaps. Any two quorums
/// intersect. If one of the two processes is in a full row, that row crosses the other process's
/// column. If neither is, both are in the last row, which belongs to both quorums.
pub(super) fn quorum(me: NodeId, nodes: u32) -> Vec<NodeId> {
    let width = (1..nodes).find(|width| width * width >= nodes).unwrap_or(nodes.max(1));
    let cell = |node: u32| (node / width, node % width);
    let (row, column) = cell(me.0);
    let is_in_quorum = |node: &u32| cell(*node).0 == row || cell(*node).1 == column;
    (0..nodes).filter(is_in_quorum).map(NodeId).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In a full square grid, each quorum has 2√N − 1 members.
    #[test]
    fn any_two_quorums_intersect() {
        for nodes in 1..60 {
            let quorums: Vec<Vec<NodeId>> =
                (0..nodes).map(|me| quorum(NodeId(me), nodes)).collect();
            for (me, own_quorum) in (0..).map(NodeId).zip(&quorums) {
                assert!(
                    own_quorum.contains(&me),
                    "with {nodes} nodes, {me} should be in its own quorum"
                );
                for other in &quorums {
                    let intersects = own_quorum.iter().any(|node| other.contains(node));
                    assert!(
                        intersects,
                        "{own_quorum:?} and {other:?} are disjoint with {nodes} nodes"
                    );
                }
            }
        }
        for (nodes, size) in [(1, 1), (4, 3), (9, 5), (16, 7), (25, 9)] {
            assert!((0..nodes).all(|me| quorum(NodeId(me), nodes).len() == size));
        }
    }
}
