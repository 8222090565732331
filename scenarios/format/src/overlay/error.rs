//! Errors from building an overlay.

use kernel::id::NodeId;

use super::LINKS_MAX;

/// An error from building an overlay. The message suggests valid parameters.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TopologyError {
    /// The node count is zero.
    #[error("an overlay needs at least one node")]
    NoNodes,
    /// The graph would have more than [`LINKS_MAX`] links.
    #[error(
        "about {links} links exceed the limit of {LINKS_MAX}; use fewer nodes, a lower degree, or \
         the complete graph, which needs no memory"
    )]
    TooManyLinks {
        /// Approximate number of links.
        links: u64,
    },
    /// The center of a star is not one of the nodes.
    #[error("the center {center} is not one of the nodes n0 to n{}", .nodes - 1)]
    InvalidCenter {
        /// The requested center.
        center: NodeId,
        /// Number of nodes.
        nodes: u32,
    },
    /// A ring has fewer than 3 nodes.
    #[error("a ring needs at least 3 nodes, found {nodes}; use a line instead")]
    RingTooSmall {
        /// Number of nodes.
        nodes: u32,
    },
    /// The arity of a tree is 0.
    #[error("tree arity cannot be 0; use 1 (a line), 2 (binary) or more")]
    ZeroArity,
    /// The node count of a hypercube is not a power of two.
    #[error(
        "a hypercube needs 2^k nodes, found {nodes}; use {} or {}",
        1_u64 << .nodes.ilog2(), 2_u64 << .nodes.ilog2()
    )]
    NotAPowerOfTwo {
        /// Number of nodes.
        nodes: u32,
    },
    /// The degree of a regular graph is 0.
    #[error("the degree must be at least 1")]
    ZeroDegree,
    /// The degree sum of a regular graph, `degree × nodes`, is odd.
    #[error(
        "a {degree}-regular graph of {nodes} nodes does not exist: degree × nodes must be even; \
         try {} nodes",
        .nodes + 1
    )]
    OddDegreeSum {
        /// The requested degree.
        degree: u32,
        /// Number of nodes.
        nodes: u32,
    },
    /// A node would need more neighbors than there are other nodes.
    #[error("{neighbors} neighbors per node require at least {} nodes, found {nodes}", u64::from(*.neighbors) + 1)]
    TooFewNodes {
        /// The requested number of neighbors per node.
        neighbors: u32,
        /// Number of nodes.
        nodes: u32,
    },
    /// The regular graph exists, but every attempt to generate it failed.
    #[error(
        "failed to generate a {degree}-regular graph of {nodes} nodes in {attempts} attempts; try \
         another seed"
    )]
    AttemptsExhausted {
        /// The requested degree.
        degree: u32,
        /// Number of nodes.
        nodes: u32,
        /// Number of attempts.
        attempts: u32,
    },
    /// The `k` of a small-world graph is odd or 0.
    #[error("a small-world graph needs {}", lattice_degree_hint(*.k))]
    InvalidLatticeDegree {
        /// The requested `k`.
        k: u32,
    },
    /// The `m` of a scale-free graph is 0.
    #[error("m (the number of links per new node) must be at least 1")]
    ZeroLinksPerNode,
    /// The graph file is invalid.
    #[error("{}{message}", .line.map_or(String::new(), |line| format!("line {line}: ")))]
    File {
        /// The 1-based line number, or `None` if the error applies to the whole file.
        line: Option<u32>,
        /// The error message.
        message: String,
    },
}

fn lattice_degree_hint(k: u32) -> String {
    match u64::from(k) {
        0 => "k of at least 2".to_owned(),
        k => format!("an even k (k/2 neighbors on each side), found {k}; try {}", k + 1),
    }
}
