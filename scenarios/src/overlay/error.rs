//! Errors from building an overlay.

use std::fmt;

use sim_core::kernel::id::NodeId;

use super::LINKS_MAX;

/// An error from building an overlay. The message suggests valid parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopologyError {
    /// The node count is zero.
    NoNodes,
    /// The graph would have more than [`LINKS_MAX`] links.
    TooManyLinks {
        /// Approximate number of links.
        links: u64,
    },
    /// The center of a star is not one of the nodes.
    InvalidCenter {
        /// The requested center.
        center: NodeId,
        /// Number of nodes.
        nodes: u32,
    },
    /// A ring has fewer than 3 nodes.
    RingTooSmall {
        /// Number of nodes.
        nodes: u32,
    },
    /// The arity of a tree is 0.
    ZeroArity,
    /// The node count of a hypercube is not a power of two.
    NotAPowerOfTwo {
        /// Number of nodes.
        nodes: u32,
    },
    /// The degree of a regular graph is 0.
    ZeroDegree,
    /// The degree sum of a regular graph, `degree × nodes`, is odd.
    OddDegreeSum {
        /// The requested degree.
        degree: u32,
        /// Number of nodes.
        nodes: u32,
    },
    /// A node would need more neighbors than there are other nodes.
    TooFewNodes {
        /// The requested number of neighbors per node.
        neighbors: u32,
        /// Number of nodes.
        nodes: u32,
    },
    /// The regular graph exists, but every attempt to generate it failed.
    AttemptsExhausted {
        /// The requested degree.
        degree: u32,
        /// Number of nodes.
        nodes: u32,
        /// Number of attempts.
        attempts: u32,
    },
    /// The `k` of a small-world graph is odd or 0.
    InvalidLatticeDegree {
        /// The requested `k`.
        k: u32,
    },
    /// The `m` of a scale-free graph is 0.
    ZeroLinksPerNode,
    /// The graph file is invalid.
    File {
        /// The 1-based line number, or `None` if the error applies to the whole file.
        line: Option<u32>,
        /// The error message.
        message: String,
    },
}

impl fmt::Display for TopologyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TopologyError::NoNodes => f.write_str("an overlay needs at least one node"),
            TopologyError::TooManyLinks { links } => write!(
                f,
                "about {links} links exceed the limit of {LINKS_MAX}; use fewer nodes, a lower degree, or the \
                    complete graph, which needs no memory"
            ),
            TopologyError::InvalidCenter { center, nodes } => write!(
                f,
                "the center {center} is not one of the nodes n0 to n{}",
                nodes - 1
            ),
            TopologyError::RingTooSmall { nodes } => write!(
                f,
                "a ring needs at least 3 nodes, found {nodes}; use a line instead"
            ),
            TopologyError::ZeroArity => {
                f.write_str("tree arity cannot be 0; use 1 (a line), 2 (binary) or more")
            }
            TopologyError::NotAPowerOfTwo { nodes } => {
                let lower_power = 1_u64 << nodes.ilog2();
                write!(
                    f,
                    "a hypercube needs 2^k nodes, found {nodes}; use {lower_power} or {}",
                    2 * lower_power
                )
            }
            TopologyError::ZeroDegree => f.write_str("the degree must be at least 1"),
            TopologyError::OddDegreeSum { degree, nodes } => write!(
                f,
                "a {degree}-regular graph of {nodes} nodes does not exist: degree × nodes must be even; try {} nodes",
                nodes + 1
            ),
            TopologyError::TooFewNodes { neighbors, nodes } => write!(
                f,
                "{neighbors} neighbors per node require at least {} nodes, found {nodes}",
                u64::from(*neighbors) + 1
            ),
            TopologyError::AttemptsExhausted {
                degree,
                nodes,
                attempts,
            } => write!(
                f,
                "failed to generate a {degree}-regular graph of {nodes} nodes in {attempts} attempts; try another seed"
            ),
            TopologyError::InvalidLatticeDegree { k: 0 } => {
                f.write_str("a small-world graph needs k of at least 2")
            }
            TopologyError::InvalidLatticeDegree { k } => write!(
                f,
                "a small-world graph needs an even k (k/2 neighbors on each side), found {k}; try {}",
                u64::from(*k) + 1
            ),
            TopologyError::ZeroLinksPerNode => {
                f.write_str("m (the number of links per new node) must be at least 1")
            }
            TopologyError::File {
                line: Some(line),
                message,
            } => write!(f, "line {line}: {message}"),
            TopologyError::File {
                line: None,
                message,
            } => f.write_str(message),
        }
    }
}

impl std::error::Error for TopologyError {}
