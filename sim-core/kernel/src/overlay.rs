//! Overlay topologies: the graph of channels between nodes.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::id::NodeId;
//! use stormglass::kernel::overlay::Overlay;
//!
//! let path = Overlay::from_edges(3, [(NodeId(0), NodeId(1)), (NodeId(1), NodeId(2))]);
//! assert_eq!(path.degree(NodeId(1)), 2);
//! assert_eq!(path.edges().count(), 2);
//! ```

use std::sync::Arc;

use super::id::NodeId;

/// A graph without self-loops over the nodes `0..nodes`. Each node has a channel to each of its
/// neighbors. The graph is undirected unless it was created with [`Overlay::from_arcs`].
///
/// Clones share the edge storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlay(Graph);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Graph {
    Complete(u32),
    Sparse(Arc<Adjacency>),
}

/// The sorted neighbor lists of all nodes, in compressed sparse row format.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Adjacency {
    offsets: Vec<u32>,
    targets: Vec<NodeId>,
}

impl Adjacency {
    fn neighbors(&self, node: NodeId) -> &[NodeId] {
        &self.targets[self.offsets[node.index()] as usize..self.offsets[node.index() + 1] as usize]
    }
}

impl Overlay {
    /// Returns the complete graph, which needs no memory for edges.
    #[must_use]
    pub const fn complete(nodes: u32) -> Overlay {
        Overlay(Graph::Complete(nodes))
    }

    /// Builds an undirected graph. Edge order and direction do not matter. Duplicate edges and
    /// self-loops are ignored.
    ///
    /// # Panics
    /// Panics if an endpoint is not less than `nodes`, or if there are 2³¹ or more edges.
    #[must_use]
    pub fn from_edges(nodes: u32, edges: impl IntoIterator<Item = (NodeId, NodeId)>) -> Overlay {
        let arcs = edges.into_iter().flat_map(|(a, b)| [(a, b), (b, a)]);
        Overlay::from_arcs(nodes, arcs)
    }

    /// Builds a directed graph. The arc `(a, b)` gives `a` a channel to `b`, but not the reverse.
    ///
    /// # Panics
    /// Panics under the same conditions as [`Overlay::from_edges`].
    #[must_use]
    pub fn from_arcs(nodes: u32, arcs: impl IntoIterator<Item = (NodeId, NodeId)>) -> Overlay {
        let mut pairs: Vec<(NodeId, NodeId)> = Vec::new();
        for (a, b) in arcs {
            assert!(
                a.0.max(b.0) < nodes,
                "edge {a}-{b} is out of range for a graph of {nodes} nodes"
            );
            if a != b {
                pairs.push((a, b));
            }
        }
        pairs.sort();
        pairs.dedup();
        let mut offsets = vec![0; nodes as usize + 1];
        for (from, _) in &pairs {
            offsets[from.index() + 1] += 1;
        }
        for node in 0..nodes as usize {
            offsets[node + 1] += offsets[node];
        }
        let _ = u32::try_from(pairs.len()).expect("an overlay should have fewer than 2^31 edges");
        let targets = pairs.into_iter().map(|(_, to)| to).collect();
        Overlay(Graph::Sparse(Arc::new(Adjacency { offsets, targets })))
    }

    /// Returns the number of nodes.
    #[must_use]
    pub fn nodes(&self) -> u32 {
        match &self.0 {
            Graph::Complete(nodes) => *nodes,
            Graph::Sparse(adjacency) => u32::try_from(adjacency.offsets.len() - 1)
                .expect("the node count should fit in a u32"),
        }
    }

    /// Returns whether the graph was created with [`Overlay::complete`].
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        matches!(self.0, Graph::Complete(_))
    }

    /// Returns the memory used by the edges, in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        match &self.0 {
            Graph::Complete(_) => 0,
            Graph::Sparse(adjacency) => {
                4 * (adjacency.offsets.len() + adjacency.targets.len()) as u64
            }
        }
    }

    /// Returns the number of neighbors of `node`.
    #[must_use]
    pub fn degree(&self, node: NodeId) -> u32 {
        match &self.0 {
            Graph::Complete(nodes) => nodes - 1,
            Graph::Sparse(adjacency) => {
                adjacency.offsets[node.index() + 1] - adjacency.offsets[node.index()]
            }
        }
    }

    /// Returns the neighbor of `node` at `index`, with neighbors sorted by ID.
    ///
    /// # Panics
    /// Panics if `index` is not less than the degree of `node`.
    #[must_use]
    pub fn neighbor(&self, node: NodeId, index: u32) -> NodeId {
        assert!(
            index < self.degree(node),
            "neighbor index out of range: {node} has {} neighbors",
            self.degree(node)
        );
        match &self.0 {
            Graph::Complete(_) => NodeId(index + u32::from(index >= node.0)),
            Graph::Sparse(adjacency) => adjacency.neighbors(node)[index as usize],
        }
    }

    /// Returns the neighbors of `node` in ascending order.
    pub fn neighbors(&self, node: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        (0..self.degree(node)).map(move |index| self.neighbor(node, index))
    }

    /// Returns the index of `other` among the neighbors of `node`, or `None` if it is not a
    /// neighbor.
    #[must_use]
    pub fn neighbor_index(&self, node: NodeId, other: NodeId) -> Option<u32> {
        match &self.0 {
            Graph::Complete(nodes) => {
                (other != node && other.0 < *nodes).then(|| other.0 - u32::from(other.0 > node.0))
            }
            Graph::Sparse(adjacency) => {
                let index = adjacency.neighbors(node).binary_search(&other).ok()?;
                u32::try_from(index).ok()
            }
        }
    }

    /// Returns all edges, sorted by their first endpoint. A bidirectional edge appears once, with
    /// the smaller ID first.
    pub fn edges(&self) -> impl Iterator<Item = (NodeId, NodeId)> + '_ {
        (0..self.nodes()).map(NodeId).flat_map(move |node| {
            let is_listed_here =
                move |other: &NodeId| *other > node || self.neighbor_index(*other, node).is_none();
            self.neighbors(node).filter(is_listed_here).map(move |other| (node, other))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn from_edges_ignores_duplicates_and_self_loops() {
        let edge = |a, b| (NodeId(a), NodeId(b));
        let graph =
            Overlay::from_edges(4, [edge(2, 0), edge(0, 1), edge(1, 0), edge(3, 3), edge(2, 3)]);
        assert_eq!(graph.edges().collect::<Vec<_>>(), [edge(0, 1), edge(0, 2), edge(2, 3)]);
        assert_eq!((graph.degree(NodeId(0)), graph.neighbor(NodeId(2), 1)), (2, NodeId(3)));
        assert_eq!(
            [0, 1, 2, 3].map(|other| graph.neighbor_index(NodeId(2), NodeId(other))),
            [Some(0), None, None, Some(1)]
        );
    }

    #[test]
    fn from_arcs_builds_a_directed_graph() {
        let edge = |a, b| (NodeId(a), NodeId(b));
        let graph = Overlay::from_arcs(3, [edge(2, 0), edge(0, 1), edge(1, 0)]);
        assert_eq!(graph.edges().collect::<Vec<_>>(), [edge(0, 1), edge(2, 0)]);
        assert_eq!(graph.neighbor_index(NodeId(0), NodeId(2)), None);
        assert_eq!(graph.neighbor_index(NodeId(2), NodeId(0)), Some(0));
    }

    #[test]
    fn complete_graph_matches_its_explicit_edges() {
        let implicit = Overlay::complete(5);
        let explicit = Overlay::from_edges(5, Overlay::complete(5).edges());
        assert_eq!(explicit.edges().count(), 10);
        for node in (0..5).map(NodeId) {
            assert!(implicit.neighbors(node).eq(explicit.neighbors(node)));
            for other in (0..5).map(NodeId) {
                assert_eq!(
                    implicit.neighbor_index(node, other),
                    explicit.neighbor_index(node, other)
                );
            }
        }
    }
}
