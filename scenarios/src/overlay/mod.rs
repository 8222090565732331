//! Overlay topologies: builds a graph from a shape, a node count and a seed.
//!
//! `petgraph` stores a graph during generation and counts its components. A run uses the kernel's sorted adjacency
//! lists.
//!
//! Every random draw is keyed by the seed and its position in the graph, so a scenario produces the same edges on every
//! platform. A golden table of digests checks this.
//!
//! The generators are implemented here because no library fits. petgraph has none for these models. rustworkx-core
//! depends on rayon, ndarray, `rand_distr` and the platform's `ln`, whose results differ between platforms.
//! petgraph-gen has only two of the four models, samples every pair of G(n,p), and its output changes between `rand`
//! releases.
//!
//! ```
//! use scenarios::overlay::{Shape, build, measure};
//!
//! let ring = build(&Shape::Ring, 10, 1).expect("ten nodes make a ring");
//! assert_eq!(measure(&ring).to_string(), "10 links, degree 2, diameter 5, mean distance 2.78");
//!
//! let refused = build(&Shape::Hypercube, 10, 1).expect_err("ten is no power of two");
//! assert_eq!(refused.to_string(), "a hypercube needs 2^k nodes, found 10; use 8 or 16");
//! ```

mod deterministic;
mod error;
pub(crate) mod file;
mod random;
mod stats;
#[cfg(test)]
mod tests;

use std::fmt;

use petgraph::graph::{NodeIndex, UnGraph};
use sim_core::kernel::id::NodeId;
pub use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::random::{DrawKey, Probability, Purpose};
use sim_core::kernel::time::SimDuration;

pub use error::TopologyError;
pub use file::{GraphFile, Weight, read as read_file};
pub(crate) use file::{is_round_trip, nanoseconds};
pub use stats::{Distances, GraphStats, components, measure};

/// Maximum number of links in a graph that is not complete. Building a graph of this size takes about 1 GB. The limit
/// admits a grid with the maximum node count.
pub const LINKS_MAX: u64 = 20_000_000;

/// A graph family. Together with a node count and, for random families, a seed, it determines one graph.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A full mesh: every pair of nodes is linked.
    Complete,
    /// A star: every other node is linked only to the center.
    Star {
        /// The center node.
        centre: NodeId,
    },
    /// The cycle `0-1-…-(N-1)-0`. Requires at least 3 nodes.
    Ring,
    /// The path `0-1-…-(N-1)`.
    Line,
    /// A tree with root 0, filled level by level. The parent of `i` is `(i-1) / arity`.
    Tree {
        /// Maximum number of children per node. At least 1.
        arity: u32,
    },
    /// A rectangular grid with ⌈√N⌉ columns, filled row by row. The last row may be partial. The grid is square if N is
    /// a perfect square.
    Grid,
    /// A hypercube: the IDs of neighbors differ in one bit. N must be a power of two.
    Hypercube,
    /// A shared medium. Its graph is complete, and the network model delivers each frame to all nodes.
    Bus,
    /// A random graph in which every node has `degree` neighbors (Steger and Wormald 1999). The distribution is
    /// asymptotically uniform over all such graphs, or over the connected ones if the degree is at least 3. Degree 1
    /// produces pairs, and degree 2 produces one or more rings.
    RandomRegular {
        /// Number of neighbors per node. Must be at least 1, and `degree × N` must be even.
        degree: u32,
    },
    /// An Erdős–Rényi graph G(n,p): each pair is linked independently with probability `p` (Gilbert 1959). The graph
    /// may be disconnected, and almost surely is if `p` is below `ln N / N`.
    ErdosRenyi {
        /// Probability that a pair is linked.
        p: Probability,
    },
    /// A ring lattice that links each node to its `k` nearest neighbors, with each link rewired with probability `p`
    /// (Watts and Strogatz 1998). The graph has `kN/2` links. It may be disconnected, but that is very unlikely if `k`
    /// is well above `ln N`.
    SmallWorld {
        /// Node degree before rewiring. Must be even, from 2 to N-1.
        k: u32,
        /// Probability that a link is rewired to a random node.
        p: Probability,
    },
    /// A preferential attachment graph (Barabási and Albert 1999). Each new node links to `m` earlier nodes, chosen
    /// with probability proportional to their degree. As in other libraries, the first `m+1` nodes form a star. The
    /// graph has `m(N-m)` links and is always connected.
    ScaleFree {
        /// Number of links added with each new node, from 1 to N-1.
        m: u32,
    },
    /// A graph read from a file: GraphML, GML, DOT, a table or an edge list. An edge list has one line `a b` per edge.
    /// A line with a single name declares a node, which may be isolated, and `#` starts a comment.
    ///
    /// If all names are integers, or all are `n` plus an integer, nodes are numbered in numeric order. Otherwise they
    /// are numbered in order of appearance. Duplicate edges and self-loops are ignored.
    File {
        /// The file contents.
        text: String,
        /// Latency per unit of weight, for weights that have no time unit.
        per_weight: Option<SimDuration>,
    },
}

impl Shape {
    /// Returns whether the graph depends on the seed.
    #[must_use]
    pub const fn is_random(&self) -> bool {
        matches!(
            self,
            Shape::RandomRegular { .. }
                | Shape::ErdosRenyi { .. }
                | Shape::SmallWorld { .. }
                | Shape::ScaleFree { .. }
        )
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shape::Complete => f.write_str("full mesh"),
            Shape::Star { centre } => write!(f, "star around {centre}"),
            Shape::Ring => f.write_str("ring"),
            Shape::Line => f.write_str("line"),
            Shape::Tree { arity } => write!(f, "tree of arity {arity}"),
            Shape::Grid => f.write_str("grid"),
            Shape::Hypercube => f.write_str("hypercube"),
            Shape::Bus => f.write_str("bus"),
            Shape::RandomRegular { degree } => write!(f, "random {degree}-regular graph"),
            Shape::ErdosRenyi { p } => write!(f, "Erdős–Rényi graph with p = {p}"),
            Shape::SmallWorld { k, p } => write!(f, "small world with k = {k}, p = {p}"),
            Shape::ScaleFree { m } => write!(f, "scale-free graph with m = {m}"),
            Shape::File { .. } => f.write_str("graph from a file"),
        }
    }
}

/// Builds a graph of the given shape on the nodes `0..nodes`. Only random shapes use the seed.
///
/// A sparse graph with a million nodes takes about a second. A random regular graph takes `links × degree` steps, so
/// dense ones are practical only up to thousands of nodes.
///
/// # Errors
/// Returns a [`TopologyError`] if the graph cannot be built. Its message suggests valid parameters.
pub fn build(shape: &Shape, nodes: u32, seed: u64) -> Result<Overlay, TopologyError> {
    if nodes == 0 {
        return Err(TopologyError::NoNodes);
    }
    let key = || DrawKey::new(seed, Purpose::Topology);
    match *shape {
        Shape::Complete | Shape::Bus => Ok(Overlay::complete(nodes)),
        Shape::Star { centre } => deterministic::star(nodes, centre),
        Shape::Ring => deterministic::ring(nodes),
        Shape::Line => deterministic::line(nodes),
        Shape::Tree { arity } => deterministic::tree(nodes, arity),
        Shape::Grid => deterministic::grid(nodes),
        Shape::Hypercube => deterministic::hypercube(nodes),
        Shape::RandomRegular { degree } => random::regular(nodes, degree, key()),
        Shape::ErdosRenyi { p } => random::erdos_renyi(nodes, p, key()),
        Shape::SmallWorld { k, p } => random::small_world(nodes, k, p, key()),
        Shape::ScaleFree { m } => random::scale_free(nodes, m, key()),
        Shape::File { ref text, .. } => file::read(text, Some(nodes)).map(|file| file.overlay),
    }
}

/// Converts the overlay to a `petgraph` graph. Node `i` has index `i`.
///
/// A complete overlay stores no links, but the converted graph takes 16 bytes per link.
#[must_use]
pub fn to_petgraph(overlay: &Overlay) -> UnGraph<(), ()> {
    let mut graph = empty_graph(overlay.nodes());
    for (a, b) in overlay.edges() {
        graph.add_edge(NodeIndex::from(a.0), NodeIndex::from(b.0), ());
    }
    graph
}

/// Returns a graph with `nodes` nodes and no edges.
fn empty_graph(nodes: u32) -> UnGraph<(), ()> {
    let mut graph = UnGraph::with_capacity(nodes as usize, 0);
    for _ in 0..nodes {
        graph.add_node(());
    }
    graph
}

/// Converts a `petgraph` graph to an overlay.
fn from_petgraph(graph: &UnGraph<(), ()>) -> Overlay {
    let number = |index: NodeIndex| {
        NodeId(u32::try_from(index.index()).expect("petgraph numbers nodes by u32"))
    };
    let nodes = u32::try_from(graph.node_count()).expect("petgraph numbers nodes by u32");
    let edges = graph
        .raw_edges()
        .iter()
        .map(|edge| (number(edge.source()), number(edge.target())));
    Overlay::from_edges(nodes, edges)
}

/// Rejects a graph with more than [`LINKS_MAX`] links.
const fn check_link_limit(links: u64) -> Result<(), TopologyError> {
    if links > LINKS_MAX {
        return Err(TopologyError::TooManyLinks { links });
    }
    Ok(())
}
