//! Graph statistics of an overlay: links, degrees, connected components and distances.

use std::fmt;

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use petgraph::algo::connected_components;

use super::to_petgraph;

/// Distances are computed only if nodes × (nodes + degree sum) is within this limit. The limit
/// corresponds to about half a second, or 8,000 nodes of degree 4.
const STEPS_MAX: u64 = 1 << 29;

/// Graph statistics of an overlay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GraphStats {
    /// Number of nodes.
    pub nodes: u32,
    /// Number of links.
    pub links: u64,
    /// Minimum node degree.
    pub degree_min: u32,
    /// Maximum node degree.
    pub degree_max: u32,
    /// Number of connected components.
    pub components: u32,
    /// Shortest-path statistics, or `None` if the graph is disconnected or too large.
    pub distances: Option<Distances>,
}

/// Shortest-path distances between all pairs of distinct nodes, in hops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Distances {
    /// The maximum distance.
    pub diameter: u32,
    /// Sum of the distances of all pairs.
    pub sum: u64,
    /// Number of pairs. The mean distance is `sum / pairs`.
    pub pairs: u64,
}

/// Computes the statistics of an overlay. Distances are exact: they come from a breadth-first
/// search from every node, or from a formula if the graph is complete.
#[must_use]
pub fn measure(overlay: &Overlay) -> GraphStats {
    let nodes = overlay.nodes();
    let degrees = || (0..nodes).map(|node| overlay.degree(NodeId(node)));
    let degree_sum: u64 = degrees().map(u64::from).sum();
    let components = components(overlay);
    let steps = u64::from(nodes) * (u64::from(nodes) + degree_sum);
    let distances = if overlay.is_complete() {
        Some(complete_graph_distances(nodes))
    } else if components == 1 && steps <= STEPS_MAX {
        Some(all_pairs_bfs(overlay))
    } else {
        None
    };
    GraphStats {
        nodes,
        links: degree_sum / 2,
        degree_min: degrees().min().unwrap_or(0),
        degree_max: degrees().max().unwrap_or(0),
        components,
        distances,
    }
}

/// Returns the number of connected components.
#[must_use]
pub fn components(overlay: &Overlay) -> u32 {
    if overlay.is_complete() {
        return u32::from(overlay.nodes() > 0);
    }
    let count = connected_components(&to_petgraph(overlay));
    u32::try_from(count).expect("the component count should fit in u32")
}

fn complete_graph_distances(nodes: u32) -> Distances {
    let pairs = u64::from(nodes) * u64::from(nodes.saturating_sub(1)) / 2;
    Distances { diameter: u32::from(nodes > 1), sum: pairs, pairs }
}

/// Runs a breadth-first search from every node of a connected overlay.
fn all_pairs_bfs(overlay: &Overlay) -> Distances {
    let nodes = overlay.nodes();
    let mut diameter = 0;
    // Each pair is counted twice, once from each end.
    let mut twice_sum = 0;
    let mut visited = vec![false; nodes as usize];
    let mut frontier = Vec::new();
    let mut next = Vec::new();
    for start in (0..nodes).map(NodeId) {
        visited.fill(false);
        visited[start.index()] = true;
        frontier.push(start);
        let mut distance = 0_u32;
        while !frontier.is_empty() {
            diameter = diameter.max(distance);
            twice_sum += u64::from(distance) * frontier.len() as u64;
            for node in frontier.drain(..) {
                for other in overlay.neighbors(node) {
                    if !visited[other.index()] {
                        visited[other.index()] = true;
                        next.push(other);
                    }
                }
            }
            std::mem::swap(&mut frontier, &mut next);
            distance += 1;
        }
    }
    Distances { diameter, sum: twice_sum / 2, pairs: complete_graph_distances(nodes).pairs }
}

/// Formats a summary such as `10 links, degree 2, diameter 5, mean distance 2.78`.
impl fmt::Display for GraphStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural_suffix = if self.links == 1 { "" } else { "s" };
        write!(f, "{} link{plural_suffix}, degree {}", self.links, self.degree_min)?;
        if self.degree_min < self.degree_max {
            write!(f, " to {}", self.degree_max)?;
        }
        if self.components > 1 {
            write!(f, ", {} connected components", self.components)?;
        }
        match self.distances {
            Some(distances) if distances.pairs > 0 => write!(f, ", {distances}"),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for Distances {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "diameter {}", self.diameter)?;
        if self.pairs == 0 {
            return Ok(());
        }
        // Round half up to hundredths in integer arithmetic, because a float could round a tie
        // either way.
        let hundredths =
            (u128::from(self.sum) * 200 + u128::from(self.pairs)) / (2 * u128::from(self.pairs));
        let whole = hundredths / 100;
        let rest = hundredths % 100;
        write!(f, ", mean distance {whole}.{rest:02}")
    }
}
