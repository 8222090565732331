//! Deterministic topologies: star, ring, line, tree, grid and hypercube.

use kernel::id::NodeId;
use kernel::overlay::Overlay;

use super::{TopologyError, check_link_limit};

fn graph(nodes: u32, edges: impl IntoIterator<Item = (u32, u32)>) -> Overlay {
    let node_pairs = edges.into_iter().map(|(a, b)| (NodeId(a), NodeId(b)));
    Overlay::from_edges(nodes, node_pairs)
}

pub(super) fn star(nodes: u32, center: NodeId) -> Result<Overlay, TopologyError> {
    if center.0 >= nodes {
        return Err(TopologyError::InvalidCenter { center, nodes });
    }
    check_link_limit(u64::from(nodes - 1))?;
    let leaves = (0..nodes).filter(|node| *node != center.0);
    Ok(graph(nodes, leaves.map(|node| (center.0, node))))
}

pub(super) fn ring(nodes: u32) -> Result<Overlay, TopologyError> {
    if nodes < 3 {
        return Err(TopologyError::RingTooSmall { nodes });
    }
    check_link_limit(u64::from(nodes))?;
    let edges = (1..nodes).map(|node| (node - 1, node));
    Ok(graph(nodes, edges.chain([(nodes - 1, 0)])))
}

pub(super) fn line(nodes: u32) -> Result<Overlay, TopologyError> {
    check_link_limit(u64::from(nodes - 1))?;
    Ok(graph(nodes, (1..nodes).map(|node| (node - 1, node))))
}

pub(super) fn tree(nodes: u32, arity: u32) -> Result<Overlay, TopologyError> {
    if arity == 0 {
        return Err(TopologyError::ZeroArity);
    }
    check_link_limit(u64::from(nodes - 1))?;
    let parent_edges = (1..nodes).map(|node| ((node - 1) / arity, node));
    Ok(graph(nodes, parent_edges))
}

pub(super) fn grid(nodes: u32) -> Result<Overlay, TopologyError> {
    // Most nodes have one neighbor to the left and one above.
    check_link_limit(2 * u64::from(nodes - 1))?;
    let columns = column_count(nodes);
    let horizontal =
        (1..nodes).filter(move |node| node % columns != 0).map(|node| (node - 1, node));
    let vertical = (columns..nodes).map(move |node| (node - columns, node));
    Ok(graph(nodes, horizontal.chain(vertical)))
}

/// Returns ⌈√nodes⌉, the column count that makes the grid closest to a square.
pub(super) fn column_count(nodes: u32) -> u32 {
    let floor = nodes.isqrt();
    floor + u32::from(floor * floor < nodes)
}

pub(super) fn hypercube(nodes: u32) -> Result<Overlay, TopologyError> {
    if !nodes.is_power_of_two() {
        return Err(TopologyError::NotAPowerOfTwo { nodes });
    }
    let bits = nodes.ilog2();
    check_link_limit(u64::from(nodes) * u64::from(bits) / 2)?;
    let edges = (0..nodes).flat_map(move |node| {
        (0..bits).map(move |bit| (node, node ^ (1 << bit))).filter(|(low, high)| low < high)
    });
    Ok(graph(nodes, edges))
}
