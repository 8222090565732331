//! Random graph generators.
//!
//! Each random draw is keyed by the node whose links are being sampled and by a sequence number.
//! Adding nodes does not change the draws of existing nodes, so a larger Erdős–Rényi or scale-free
//! graph contains the smaller one with the same seed. All logarithms use the kernel's deterministic
//! `ln`.

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::random::{DrawKey, Draws, Probability, detmath};
use petgraph::algo::connected_components;
use petgraph::graph::{NodeIndex, UnGraph};

use super::{TopologyError, check_link_limit, empty_graph, from_petgraph};

/// Maximum number of attempts to generate a regular graph. Most attempts succeed.
const ATTEMPTS: u32 = 1000;

/// Generates a random regular graph with the pairing algorithm of Steger and Wormald (1999). The
/// algorithm suits sparse graphs, so a dense graph is generated as the complement of a sparse one.
pub(super) fn regular(nodes: u32, degree: u32, key: DrawKey) -> Result<Overlay, TopologyError> {
    if degree == 0 {
        return Err(TopologyError::ZeroDegree);
    }
    if degree >= nodes {
        return Err(TopologyError::TooFewNodes { neighbors: degree, nodes });
    }
    if degree % 2 == 1 && nodes % 2 == 1 {
        return Err(TopologyError::OddDegreeSum { degree, nodes });
    }
    check_link_limit(u64::from(nodes) * u64::from(degree) / 2)?;
    let absent = nodes - 1 - degree;
    let sampled_degree = degree.min(absent);
    for attempt in 0..ATTEMPTS {
        let Some(graph) = pair_stubs(nodes, sampled_degree, key, attempt) else {
            continue;
        };
        if sampled_degree < degree {
            // A graph in which each node is adjacent to at least half of the others is always
            // connected.
            return Ok(complement(&from_petgraph(&graph)));
        }
        // Graphs of degree 2 or less are rarely connected, so they are accepted as they are. Graphs
        // of a higher degree are almost always connected, and users rely on that, so a disconnected
        // one is resampled.
        if degree <= 2 || connected_components(&graph) == 1 {
            return Ok(from_petgraph(&graph));
        }
    }
    Err(TopologyError::AttemptsExhausted { degree, nodes, attempts: ATTEMPTS })
}

/// Repeatedly links two free stubs (half-edges), chosen uniformly among the valid pairs. Returns
/// `None` if the remaining stubs cannot be paired.
///
/// A common shortcut shuffles and pairs all stubs in one pass and reshuffles only the collisions.
/// That shortcut is biased: with 50 nodes of degree 3, it produces 20% too many triangles.
fn pair_stubs(nodes: u32, degree: u32, key: DrawKey, attempt: u32) -> Option<UnGraph<(), ()>> {
    let mut graph = empty_graph(nodes);
    let mut stubs: Vec<u32> = (0..nodes).flat_map(|node| (0..degree).map(move |_| node)).collect();
    let mut rejections = 0;
    for ordinal in 0.. {
        if stubs.is_empty() {
            break;
        }
        let draws = key.at(u64::from(attempt), ordinal);
        let first = sample_index(draws, 0, stubs.len());
        let other = sample_index(draws, 1, stubs.len() - 1);
        let other = other + usize::from(other >= first);
        let a = NodeIndex::from(stubs[first]);
        let b = NodeIndex::from(stubs[other]);
        if a == b || graph.contains_edge(a, b) {
            rejections += 1;
            if rejections >= stubs.len() && !has_valid_pair(&graph, &stubs) {
                return None;
            }
            continue;
        }
        rejections = 0;
        graph.add_edge(a, b, ());
        stubs.swap_remove(first.max(other));
        stubs.swap_remove(first.min(other));
    }
    Some(graph)
}

/// Returns whether two distinct, nonadjacent nodes both have free stubs.
fn has_valid_pair(graph: &UnGraph<(), ()>, endpoints: &[u32]) -> bool {
    let mut stubs = endpoints.to_vec();
    stubs.sort();
    stubs.dedup();
    stubs.iter().enumerate().any(|(index, a)| {
        stubs[index + 1..]
            .iter()
            .any(|b| !graph.contains_edge(NodeIndex::from(*a), NodeIndex::from(*b)))
    })
}

fn complement(graph: &Overlay) -> Overlay {
    let nodes = graph.nodes();
    let pairs = (0..nodes).flat_map(|a| (a + 1..nodes).map(move |b| (NodeId(a), NodeId(b))));
    let absent = pairs.filter(|(a, b)| graph.neighbor_index(*a, *b).is_none());
    Overlay::from_edges(nodes, absent)
}

/// Generates G(n,p). Each node samples its links to lower-numbered nodes with geometric skips
/// (Batagelj and Brandes 2005). This takes one draw per link and one per node.
pub(super) fn erdos_renyi(
    nodes: u32,
    p: Probability,
    key: DrawKey,
) -> Result<Overlay, TopologyError> {
    if p.is_always() {
        return Ok(Overlay::complete(nodes));
    }
    let pairs = u128::from(nodes) * u128::from(nodes - 1) / 2;
    let expected = (pairs * u128::from(p.threshold())) >> 64;
    check_link_limit(
        u64::try_from(expected).expect("the expected number of links should fit in u64"),
    )?;
    let mut edges = Vec::new();
    if !p.is_never() {
        let ln_absent = ln_of_complement(p);
        for node in 1..nodes {
            let mut other = 0_u64;
            for ordinal in 0.. {
                other += sample_geometric(key.at(u64::from(node), ordinal), ln_absent);
                let Some(neighbor) = u32::try_from(other).ok().filter(|neighbor| *neighbor < node)
                else {
                    break;
                };
                edges.push((NodeId(neighbor), NodeId(node)));
                other += 1;
            }
        }
    }
    Ok(Overlay::from_edges(nodes, edges))
}

/// Returns `ln(1 - p)`. For `p` below 2⁻²⁰, three terms of the Taylor series are more accurate than
/// computing `1 - p`.
fn ln_of_complement(p: Probability) -> f64 {
    const STEP: f64 = 1.0 / 18_446_744_073_709_551_616.0;
    if p.threshold() < 1 << 44 {
        let p = p.threshold() as f64 * STEP;
        -(p + p * p / 2.0 + p * p * p / 3.0)
    } else {
        detmath::ln((u64::MAX - p.threshold() + 1) as f64 * STEP)
    }
}

/// Samples how many candidate neighbors to skip before the next link. The result is rounded down
/// and capped at `u32::MAX`, which is greater than every node ID.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the value is not negative, and the cast saturates"
)]
fn sample_geometric(draws: Draws, ln_absent: f64) -> u64 {
    let skipped = detmath::ln(draws.unit(0)) / ln_absent;
    (skipped as u64).min(u64::from(u32::MAX))
}

/// Generates a Watts–Strogatz graph in `k/2` laps around the ring. In lap `j`, each node may rewire
/// the link to its `j`-th successor.
pub(super) fn small_world(
    nodes: u32,
    k: u32,
    p: Probability,
    key: DrawKey,
) -> Result<Overlay, TopologyError> {
    if k == 0 || k % 2 == 1 {
        return Err(TopologyError::InvalidLatticeDegree { k });
    }
    if k >= nodes {
        return Err(TopologyError::TooFewNodes { neighbors: k, nodes });
    }
    check_link_limit(u64::from(nodes) * u64::from(k / 2))?;
    let mut graph = empty_graph(nodes);
    let mut degrees = vec![k; nodes as usize];
    let successor = |node: u32, lap: u32| {
        let unwrapped = u64::from(node) + u64::from(lap);
        u32::try_from(unwrapped % u64::from(nodes)).expect("the node ID should fit in u32")
    };
    for lap in 1..=k / 2 {
        for node in 0..nodes {
            graph.add_edge(NodeIndex::from(node), NodeIndex::from(successor(node, lap)), ());
        }
    }
    for lap in 1..=k / 2 {
        for node in 0..nodes {
            let draws = key.at(u64::from(node), u64::from(lap));
            // A node that is adjacent to all others cannot rewire a link.
            if !draws.chance(0, p) || degrees[node as usize] == nodes - 1 {
                continue;
            }
            let source = NodeIndex::from(node);
            let new_target = (1..)
                .map(|lane| sample_index(draws, lane, nodes as usize))
                .map(NodeIndex::new)
                .find(|other| *other != source && !graph.contains_edge(source, *other))
                .expect("the node should have at least one non-neighbor");
            let old_target = NodeIndex::from(successor(node, lap));
            let link = graph
                .find_edge(source, old_target)
                .expect("the lattice edge should not have been rewired yet");
            graph.remove_edge(link);
            graph.add_edge(source, new_target, ());
            degrees[old_target.index()] -= 1;
            degrees[new_target.index()] += 1;
        }
    }
    Ok(from_petgraph(&graph))
}

/// Generates a Barabási–Albert graph. Sampling uniformly from the endpoints of all existing links
/// selects each node with probability proportional to its degree.
pub(super) fn scale_free(nodes: u32, m: u32, key: DrawKey) -> Result<Overlay, TopologyError> {
    if m == 0 {
        return Err(TopologyError::ZeroLinksPerNode);
    }
    if m >= nodes {
        return Err(TopologyError::TooFewNodes { neighbors: m, nodes });
    }
    check_link_limit(u64::from(m) * u64::from(nodes - m))?;
    // The two endpoints of each link are stored consecutively.
    let mut endpoints: Vec<u32> = (1..=m).flat_map(|leaf| [0, leaf]).collect();
    // For each node, the most recent node that linked to it.
    let mut linked_by = vec![0; nodes as usize];
    for node in m + 1..nodes {
        let endpoint_count = endpoints.len();
        let mut draws = (0..).map(|ordinal| key.at(u64::from(node), ordinal));
        for _ in 0..m {
            let target = draws
                .by_ref()
                .map(|draws| endpoints[sample_index(draws, 0, endpoint_count)])
                .find(|target| linked_by[*target as usize] != node)
                .expect("an unlinked target should exist, because more than m nodes have links");
            linked_by[target as usize] = node;
            endpoints.extend([target, node]);
        }
    }
    let edges = endpoints.as_chunks().0.iter().map(|&[from, to]| (NodeId(from), NodeId(to)));
    Ok(Overlay::from_edges(nodes, edges))
}

/// Samples an index uniformly from `0..length`.
fn sample_index(draws: Draws, lane: u32, length: usize) -> usize {
    usize::try_from(draws.below(lane, length as u64)).expect("the index should fit in usize")
}
