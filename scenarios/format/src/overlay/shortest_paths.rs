//! Shortest-path routing with Dijkstra's algorithm.

use std::sync::OnceLock;

use engine::sim::Router;
use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::time::SimDuration;
use petgraph::Direction;
use petgraph::algo::{dijkstra, kosaraju_scc};
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::visit::EdgeRef;

/// The fastest paths in a strongly connected graph. Ties go to the path with fewer edges, and then
/// to lower node IDs.
///
/// The paths from a node are computed when it first sends a message, and take 4 bytes per node.
#[derive(Debug)]
pub struct ShortestPaths {
    /// The weight of an arc has its latency in the high bits and a hop count of 1 in the low 32
    /// bits.
    graph: DiGraph<NodeId, u128>,
    /// The predecessor of each node on the paths from each source.
    trees: Vec<OnceLock<Vec<NodeId>>>,
}

impl ShortestPaths {
    /// Prepares the paths of `overlay`, whose arcs have the given latencies.
    pub fn new(
        overlay: &Overlay,
        latency: impl Fn(NodeId, NodeId) -> SimDuration,
    ) -> ShortestPaths {
        ShortestPaths {
            graph: weighted(overlay, |from, to| u128::from(latency(from, to).as_nanos()) << 32 | 1),
            trees: vec![OnceLock::new(); overlay.nodes() as usize],
        }
    }

    fn tree(&self, source: NodeId) -> Vec<NodeId> {
        let costs = dijkstra(&self.graph, source.0.into(), None, |arc| *arc.weight());
        let predecessor = |node: NodeIndex| {
            let arcs = self.graph.edges_directed(node, Direction::Incoming);
            let on_path = arcs.filter(|arc| costs[&arc.source()] + arc.weight() == costs[&node]);
            on_path.map(|arc| self.graph[arc.source()]).min().unwrap_or(source)
        };
        self.graph.node_indices().map(predecessor).collect()
    }
}

impl Router for ShortestPaths {
    fn last_relay(&self, from: NodeId, to: NodeId) -> NodeId {
        self.trees[from.index()].get_or_init(|| self.tree(from))[to.index()]
    }
}

/// Returns whether every node has a path to every other node.
pub(crate) fn is_strongly_connected(overlay: &Overlay) -> bool {
    kosaraju_scc(&weighted(overlay, |_, _| ())).len() == 1
}

fn weighted<W>(overlay: &Overlay, weight: impl Fn(NodeId, NodeId) -> W) -> DiGraph<NodeId, W> {
    let mut graph = DiGraph::new();
    let nodes = (0..overlay.nodes()).map(NodeId);
    for node in nodes.clone() {
        graph.add_node(node);
    }
    for from in nodes {
        for to in overlay.neighbors(from) {
            graph.add_edge(from.0.into(), to.0.into(), weight(from, to));
        }
    }
    graph
}
