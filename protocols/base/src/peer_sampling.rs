//! Random selection of distinct gossip targets. Time and memory depend on the sample size, not on
//! the number of processes.
//!
//! Source: Floyd's sampling algorithm (Bentley and Floyd 1987). Every subset of the requested size
//! is equally likely.

use alloc::vec::Vec;

use kernel::prelude::*;

/// Number of targets stored without a heap allocation. Allocation would be costly, because an
/// epidemic among a million processes draws a million samples.
const INLINE_CAPACITY: usize = 16;

/// A set of distinct indices.
struct Sample {
    inline: [u32; INLINE_CAPACITY],
    overflow: Vec<u32>,
    len: usize,
}

/// Returns a random neighbor, or `None` if this process has none.
pub fn random_neighbor<P: Protocol>(fx: &mut impl Effects<P>) -> Option<NodeId> {
    let degree = fx.degree();
    let index = (degree > 0).then(|| fx.pick("target", degree))?;
    Some(fx.neighbor(index))
}

/// Sends `msg` to `count` distinct random neighbors, or to all neighbors if there are fewer.
pub fn send_to_random_neighbors<P, M>(fx: &mut impl Effects<P>, count: u32, msg: &M)
where
    P: Protocol<Needs: Port<Request = Transmit<M>>>,
    M: Payload,
{
    let degree = fx.degree();
    for index in Sample::draw(fx, degree, count).indices() {
        let neighbor = fx.neighbor(index);
        fx.send(neighbor, msg.clone());
    }
}

/// Sends `msg` to `count` distinct random processes other than this one, regardless of the
/// topology.
pub fn send_to_random_peers<P, M>(fx: &mut impl Effects<P>, count: u32, msg: &M)
where
    P: Protocol<Needs: Port<Request = Transmit<M>>>,
    M: Payload,
{
    let me = fx.me();
    let peers = fx.nodes() - 1;
    for index in Sample::draw(fx, peers, count).indices() {
        fx.send(NodeId(index + u32::from(index >= me.0)), msg.clone());
    }
}

impl Sample {
    /// Draws up to `count` indices below `population`.
    fn draw<P: Protocol>(fx: &mut impl Effects<P>, population: u32, count: u32) -> Sample {
        let mut sample = Sample { inline: [0; INLINE_CAPACITY], overflow: Vec::new(), len: 0 };
        for last in population - count.min(population)..population {
            let index = fx.pick("target", last + 1);
            sample.add(if sample.contains(index) { last } else { index });
        }
        sample
    }

    fn indices(&self) -> impl Iterator<Item = u32> + '_ {
        let inline = &self.inline[..self.len.min(INLINE_CAPACITY)];
        inline.iter().chain(&self.overflow).copied()
    }

    fn contains(&self, index: u32) -> bool {
        self.indices().any(|selected| selected == index)
    }

    fn add(&mut self, index: u32) {
        match self.inline.get_mut(self.len) {
            Some(slot) => *slot = index,
            None => self.overflow.push(index),
        }
        self.len += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use kernel::random::{DrawKey, Purpose};
    use kernel::test_harness::TestHarness;

    /// A test protocol that sends a message to the given number of random peers.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Gossiper(u32);

    impl Protocol for Gossiper {
        type Offers = Silent;
        type Needs = Net<u8>;
        type Timer = Never;
        type Disk = ();
        fn on(&mut self, _: Event<Self>, fx: &mut impl Effects<Self>) {
            send_to_random_neighbors(fx, self.0, &7);
        }
    }

    fn selected_targets(harness: &mut TestHarness<Gossiper>) -> Vec<u32> {
        let effects = harness.boot().effects();
        let target_of = |effect| match effect {
            Effect::Request(Transmit { to: Group::One(target_of), .. }) => target_of.0,
            unexpected => panic!("{unexpected:?}"),
        };
        effects.into_iter().map(target_of).collect()
    }

    #[test]
    fn selects_distinct_peers() {
        let mut harness = TestHarness::new(Gossiper(3));
        // Indices 0 to 3 map to processes 0, 2, 3 and 4. The second choice collides, so Floyd's
        // algorithm takes the highest index in that step's range.
        harness.as_node(NodeId(1), 5).choices(&[1, 1, 0]);
        assert_eq!(selected_targets(&mut harness), [2, 3, 0]);
    }

    #[test]
    fn sample_is_capped_at_peer_count() {
        let mut harness = TestHarness::new(Gossiper(9));
        harness.as_node(NodeId(0), 3).choices(&[0, 0]);
        assert_eq!(selected_targets(&mut harness), [1, 2]);
        assert_eq!(selected_targets(harness.as_node(NodeId(0), 1)), [0; 0]);
    }

    /// Uses a sample size above the inline capacity.
    #[test]
    fn selection_is_uniform() {
        let nodes = 50;
        let count = 20;
        let rounds = 5_000;
        let mut counts = vec![0_u32; 50];
        let mut harness = TestHarness::new(Gossiper(count));
        harness.as_node(NodeId(7), nodes);
        harness.env().choices = kernel::env::ChoiceSource::Keyed {
            key: DrawKey::new(1, Purpose::Choice),
            choice_count: 0,
        };
        for _ in 0..rounds {
            let mut targets = selected_targets(&mut harness);
            targets.sort();
            targets.dedup();
            assert_eq!(targets.len(), 20, "targets must be distinct");
            for target in targets {
                counts[target as usize] += 1;
            }
        }
        assert_eq!(counts[7], 0, "a process never selects itself");
        // The mean is 5000 * 20/49 = 2041 and the standard deviation is 35. Allow five standard
        // deviations.
        let peer_counts = counts.iter().enumerate().filter(|(node, _)| *node != 7);
        assert!(peer_counts.clone().all(|(_, counts)| counts.abs_diff(2041) < 175), "{counts:?}");
    }
}
