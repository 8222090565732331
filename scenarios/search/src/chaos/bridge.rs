//! Draws the nodes of a bridged walk.

use engine::sim::Bridge;
use format::Scenario;
use kernel::id::NodeId;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use crate::sampling::one_of;

/// The percentage of the bridges whose three nodes have the same role, as far as it has that many.
/// Rivals, such as two leaders, usually have one role.
const ONE_ROLE_PERCENT: u32 = 75;
/// The candidates for the percentage of the further nodes that reach both sides.
const NEUTRAL_PERCENTS: [u32; 2] = [100, 33];

/// The generator of the bridges of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Bridges {
    /// For each node, the first one with its role.
    roles: Vec<u32>,
}

impl Bridges {
    /// Returns the generator, if the cluster has enough nodes for two sides and a bridge.
    pub(crate) fn new(scenario: &Scenario) -> Option<Bridges> {
        let role = |node| scenario.protocol.roles.of(NodeId(node));
        let first_alike = |node| (0..node).find(|other| role(*other) == role(node)).unwrap_or(node);
        let roles = Vec::from_iter((0..scenario.faultable_nodes()).map(first_alike));
        (roles.len() >= 3).then_some(Bridges { roles })
    }

    pub(crate) fn generate(&self, rng: &mut ChaCha8Rng) -> Bridge {
        let role = rng.random_ratio(ONE_ROLE_PERCENT, 100).then(|| *one_of(rng, &self.roles));
        let mut nodes = Vec::from_iter((0..).take(self.roles.len()));
        let [first, second, bridge] = std::array::from_fn(|_| {
            let mut alike = nodes.clone();
            alike.retain(|node| Some(self.roles[*node as usize]) == role);
            let node: u32 = alike.choose(rng).copied().unwrap_or_else(|| *one_of(rng, &nodes));
            nodes.retain(|other| *other != node);
            node
        });
        let mut sides = [1 << first, 1 << second];
        let neutral_percent = *one_of(rng, &NEUTRAL_PERCENTS);
        for node in nodes {
            if !rng.random_ratio(neutral_percent, 100) {
                sides[usize::from(rng.random_ratio(1, 2))] |= 1 << node;
            }
        }
        Bridge { node: NodeId(bridge), sides, after: 0 }
    }
}
