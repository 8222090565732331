//! Flooding: a link between all nodes, over an overlay in which each node knows only its neighbors.
//!
//! Each node forwards the first copy of a message to all neighbors except the one that sent the
//! copy, and drops later copies. Two mechanisms prevent endless forwarding: a hop limit and
//! sequence numbers (Tanenbaum, *Computer Networks*, §5.2).
//!
//! The layer requires links between neighbors and needs no knowledge of the topology. Like an
//! assumed link, it declares the guarantee `Q`, but is only as reliable as the network. On a
//! connected overlay with lossless channels, every message is delivered exactly once. On lossy
//! channels, each disjoint path adds redundancy.
//!
//! # Cost
//!
//! If every node forwards, each message costs 2E-(N-1) transmissions for E edges and N nodes,
//! regardless of its destination. The origin sends to all its neighbors, and every other node sends
//! to all but one. Nodes at the hop limit do not forward. The latency is that of the fastest path,
//! which is not always the path with the fewest hops.
//!
//! # Hop limit
//!
//! A flood with a limit of `h` hops reaches exactly the nodes within distance `h`, regardless of
//! delays. The first copy may arrive over a fast path with many hops, and so have a low remaining
//! TTL. If a later copy has a higher TTL, the node therefore forwards that copy too, but does not
//! deliver the message again. These extra transmissions never occur if all hops have the same delay
//! or if there is no hop limit.
//!
//! # Fault model
//!
//! The layer supports crash-stop and crash-recovery faults. Its state is volatile, so a restarted
//! node may redeliver messages that are still in flight. Sequence numbers are tracked separately
//! for each incarnation of each origin. This normally takes a few words of memory per incarnation,
//! and stays bounded even if messages are lost. Origins are not authenticated: a Byzantine node can
//! spoof an origin or invent any number of them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use base::seen::SeenSet;
use kernel::prelude::*;
use macros::payload;

/// The maximum number of out-of-order sequence numbers stored per origin. A message is lost if more
/// than this many later messages from its origin arrive first.
const MAX_OUT_OF_ORDER: usize = 1024;

/// The number of recent messages per origin for which the layer stores the highest TTL. Once a
/// message is evicted, copies with a higher TTL are no longer forwarded, so nodes near the hop
/// limit may miss the message.
const MAX_RECENT: usize = 64;

/// Mark: a duplicate had a higher TTL than all earlier copies and was forwarded again.
pub(super) const FORWARDED_AGAIN: &str = "flood_higher_ttl";

/// Mark: a copy arrived with a TTL of 0, which no correct node sends.
const ZERO_TTL: &str = "flood_ttl_expired";

/// The time to live (TTL) of a message: the number of hops that it may still travel.
#[payload(Copy)]
pub enum Ttl {
    /// At most this many hops.
    Hops(u32),
    /// No limit. The message spreads until every reachable node has seen it.
    Unlimited,
}

impl Ttl {
    /// Returns the TTL after one hop, or `None` if the receiver must not forward the message.
    const fn decrement(self) -> Option<Ttl> {
        match self {
            Ttl::Hops(0 | 1) => None,
            Ttl::Hops(hops) => Some(Ttl::Hops(hops - 1)),
            Ttl::Unlimited => Some(Ttl::Unlimited),
        }
    }
}

/// The wire message of the flooding layer.
#[payload]
pub struct Flooded<M> {
    /// The origin and its sequence number. Messages addressed only to neighbors use a separate
    /// sequence.
    pub id: MsgId,
    /// The destination, relative to the origin.
    pub to: Group,
    /// The remaining TTL, including the hop to the receiver of this copy.
    pub ttl: Ttl,
    /// The payload.
    pub msg: M,
}

impl<M> Flooded<M> {
    /// Applies a function to the inner message.
    pub(super) fn map<N>(self, convert: impl FnOnce(M) -> N) -> Flooded<N> {
        Flooded { id: self.id, to: self.to, ttl: self.ttl, msg: convert(self.msg) }
    }
}

impl<M: fmt::Display> fmt::Display for Flooded<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Flood{{{}", self.id)?;
        if let Group::One(to) = self.to {
            write!(f, " to {to}")?;
        }
        if let Ttl::Hops(hops) = self.ttl {
            write!(f, " ttl {hops}")?;
        }
        write!(f, " {}}}", self.msg)
    }
}

/// The key of one sequence number space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct SequenceKey {
    origin: NodeId,
    incarnation: u32,
    /// Whether the messages are addressed only to neighbors. More distant nodes never receive such
    /// messages, and would see gaps if all messages shared one sequence.
    neighbors_only: bool,
}

/// The highest TTL received so far for one message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct HighestTtl {
    seq: u32,
    ttl: Ttl,
}

/// The flooding layer of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Flooding<M, Q> {
    pub(super) ttl: Ttl,
    ids: MsgIdGenerator,
    neighbor_ids: MsgIdGenerator,
    seen: SeenSet<SequenceKey>,
    /// The highest TTLs of recent messages that have a hop limit, in ascending order of sequence
    /// number.
    highest_ttls: BTreeMap<SequenceKey, Vec<HighestTtl>>,
    marker: PhantomData<fn() -> (M, Q)>,
}

impl<M, Q> Flooding<M, Q> {
    /// Creates a node that sends its own messages with the initial TTL `ttl`.
    #[must_use]
    pub const fn new(ttl: Ttl) -> Self {
        Flooding {
            ttl,
            ids: MsgIdGenerator::new(),
            neighbor_ids: MsgIdGenerator::new(),
            seen: SeenSet::new(),
            highest_ttls: BTreeMap::new(),
            marker: PhantomData,
        }
    }
}

impl<M: Payload, Q: Guarantee> Protocol for Flooding<M, Q> {
    type Offers = Link<M, Q>;
    type Needs = Net<Flooded<M>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.ids.boot(boot.incarnation);
                self.neighbor_ids.boot(boot.incarnation);
            }
            Event::Request(Transmit { to, msg }) => self.on_transmit(to, msg, fx),
            Event::Indication(Arrival { from, msg: copy }) => self.on_copy(from, copy, fx),
        }
    }
}

impl<M: Payload, Q: Guarantee> Flooding<M, Q> {
    fn on_transmit(&mut self, to: Group, msg: M, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        if to == Group::All || to == Group::One(me) {
            // Deliver locally without using the network.
            fx.indicate(Arrival { from: me, msg: msg.clone() });
        }
        let neighbors_only = is_neighbors_only(to);
        let ttl = if neighbors_only { Ttl::Hops(1) } else { self.ttl };
        if to == Group::One(me) || ttl == Ttl::Hops(0) {
            return;
        }
        let ids = if neighbors_only { &mut self.neighbor_ids } else { &mut self.ids };
        let flood = Flooded { id: ids.next(me), to, ttl, msg };
        fx.send(if neighbors_only { to } else { Group::Neighbors }, flood);
    }

    fn on_copy(&mut self, from: NodeId, copy: Flooded<M>, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        if copy.id.origin == me {
            // This node's own message has returned, possibly from an earlier incarnation. It was
            // already sent to all neighbors.
            return;
        }
        if copy.ttl == Ttl::Hops(0) {
            fx.mark(ZERO_TTL);
            return;
        }
        if self.record_copy(&copy) {
            if is_addressed_to(copy.to, me) {
                // Deliver first, then forward. A crash can occur between the two effects.
                fx.indicate(Arrival { from: copy.id.origin, msg: copy.msg.clone() });
            }
        } else if self.record_higher_ttl(&copy) {
            fx.mark(FORWARDED_AGAIN);
        } else {
            return;
        }
        if let Some(ttl) = copy.ttl.decrement() {
            fx.send(Group::NeighborsExcept(from), Flooded { ttl, ..copy });
        }
    }

    /// Records a copy. Returns whether it is the first copy of its message.
    fn record_copy(&mut self, copy: &Flooded<M>) -> bool {
        let key = sequence_key(copy);
        let seq = copy.id.seq;
        let is_first_copy = self.seen.insert_bounded(key, seq, MAX_OUT_OF_ORDER);
        if is_first_copy && !key.neighbors_only && copy.ttl != Ttl::Unlimited {
            let recent = self.highest_ttls.entry(key).or_default();
            let index = recent.partition_point(|highest| highest.seq < seq);
            let ttl = copy.ttl;
            recent.insert(index, HighestTtl { seq, ttl });
            if recent.len() > MAX_RECENT {
                recent.remove(0);
            }
        }
        is_first_copy
    }

    /// Records the TTL of a duplicate. Returns whether it exceeds the TTLs of all earlier copies.
    fn record_higher_ttl(&mut self, copy: &Flooded<M>) -> bool {
        let Some(recent) = self.highest_ttls.get_mut(&sequence_key(copy)) else {
            return false;
        };
        let Ok(index) = recent.binary_search_by_key(&copy.id.seq, |highest| highest.seq) else {
            return false;
        };
        let highest = &mut recent[index];
        let is_higher = highest.ttl < copy.ttl;
        highest.ttl = highest.ttl.max(copy.ttl);
        is_higher
    }
}

/// Returns whether messages to this group travel exactly one hop.
const fn is_neighbors_only(to: Group) -> bool {
    matches!(to, Group::Neighbors | Group::NeighborsExcept(_))
}

/// Returns whether `me` should deliver a received message that another node addressed to `to`.
fn is_addressed_to(to: Group, me: NodeId) -> bool {
    match to {
        Group::One(to) => to == me,
        Group::All | Group::Others | Group::Neighbors => true,
        Group::NeighborsExcept(excluded) => excluded != me,
    }
}

const fn sequence_key<M>(copy: &Flooded<M>) -> SequenceKey {
    SequenceKey {
        origin: copy.id.origin,
        incarnation: copy.id.incarnation,
        neighbors_only: is_neighbors_only(copy.to),
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::VecDeque;
    use alloc::format;
    use alloc::vec;

    use kernel::overlay::Overlay;
    use kernel::random::{DrawKey, Purpose};
    use kernel::test_harness::TestHarness;

    use super::*;

    type Layer = Flooding<u8, Reliable>;

    fn flood(origin: u32, seq: u32, to: Group, ttl: Ttl) -> Flooded<u8> {
        let origin = NodeId(origin);
        Flooded { id: MsgId::new(origin, seq), to, ttl, msg: 7 }
    }

    fn from(from: u32, msg: Flooded<u8>) -> Arrival<Flooded<u8>> {
        Arrival { from: NodeId(from), msg }
    }

    fn deliver_effect(origin: u32) -> Effect<Layer> {
        Effect::Indicate(Arrival { from: NodeId(origin), msg: 7 })
    }

    fn send_effect(to: Group, msg: Flooded<u8>) -> Effect<Layer> {
        Effect::Request(Transmit { to, msg })
    }

    fn new_harness(ttl: Ttl) -> TestHarness<Layer> {
        let mut harness = TestHarness::new(Flooding::new(ttl));
        harness.boot();
        harness
    }

    #[test]
    fn delivers_and_forwards_first_copy() {
        let mut harness = new_harness(Ttl::Unlimited);
        let copy = flood(1, 0, Group::All, Ttl::Unlimited);
        assert_eq!(
            harness.indication(from(2, copy.clone())).effects(),
            [deliver_effect(1), send_effect(Group::NeighborsExcept(NodeId(2)), copy.clone())]
        );
        assert_eq!(harness.indication(from(1, copy)).effects(), []);
    }

    #[test]
    fn forwards_messages_for_other_nodes() {
        let copy = flood(1, 0, Group::One(NodeId(2)), Ttl::Hops(3));
        let forwarded = flood(1, 0, Group::One(NodeId(2)), Ttl::Hops(2));
        assert_eq!(
            new_harness(Ttl::Unlimited).indication(from(1, copy)).effects(),
            [send_effect(Group::NeighborsExcept(NodeId(1)), forwarded)]
        );
    }

    /// Messages to the node itself bypass the network. All others go to the neighbors with
    /// consecutive sequence numbers.
    #[test]
    fn delivers_locally_and_sends_to_neighbors() {
        let mut harness = new_harness(Ttl::Hops(4));
        let mut transmit = |to| harness.request(Transmit { to, msg: 7 }).effects();
        let expected_send =
            |seq, to| send_effect(Group::Neighbors, flood(0, seq, to, Ttl::Hops(4)));
        assert_eq!(transmit(Group::One(NodeId(0))), [deliver_effect(0)]);
        assert_eq!(transmit(Group::All), [deliver_effect(0), expected_send(0, Group::All)]);
        assert_eq!(transmit(Group::Others), [expected_send(1, Group::Others)]);
        let remote = Group::One(NodeId(2));
        assert_eq!(transmit(remote), [expected_send(2, remote)]);
    }

    #[test]
    fn exhausted_ttl_stops_forwarding() {
        let mut origin = new_harness(Ttl::Hops(0));
        let multicast = Transmit { to: Group::All, msg: 7 };
        assert_eq!(origin.request(multicast).effects(), [deliver_effect(0)]);

        let mut next = new_harness(Ttl::Unlimited);
        let last = flood(1, 0, Group::All, Ttl::Hops(1));
        assert_eq!(next.indication(from(1, last)).effects(), [deliver_effect(1)]);
        let forged = flood(1, 1, Group::All, Ttl::Hops(0));
        assert_eq!(next.indication(from(1, forged)).effects(), []);
        assert_eq!(next.marks(), [ZERO_TTL]);
    }

    /// A fast path with many hops must not reduce the set of nodes that the flood reaches.
    #[test]
    fn forwards_duplicate_with_higher_ttl() {
        let mut harness = new_harness(Ttl::Hops(4));
        let copy = |hops| flood(1, 0, Group::All, Ttl::Hops(hops));
        assert_eq!(harness.indication(from(2, copy(1))).effects(), [deliver_effect(1)]);
        assert_eq!(
            harness.indication(from(1, copy(3))).effects(),
            [send_effect(Group::NeighborsExcept(NodeId(1)), copy(2))]
        );
        assert_eq!(harness.marks(), [FORWARDED_AGAIN]);
        assert_eq!(harness.indication(from(2, copy(3))).effects(), []);
        assert_eq!(harness.indication(from(2, copy(2))).effects(), []);
    }

    /// Messages to neighbors are not forwarded, and leave no gaps in the sequence numbers that
    /// other nodes see.
    #[test]
    fn neighbor_messages_travel_one_hop() {
        let mut harness = new_harness(Ttl::Unlimited);
        let neighbors_only = |seq, to| send_effect(to, flood(0, seq, to, Ttl::Hops(1)));
        for (seq, to) in [(0, Group::Neighbors), (1, Group::NeighborsExcept(NodeId(2)))] {
            let transmit = harness.request(Transmit { to, msg: 7 }).effects();
            assert_eq!(transmit, [neighbors_only(seq, to)]);
        }
        let remote = flood(0, 0, Group::Others, Ttl::Unlimited);
        let transmit = harness.request(Transmit { to: Group::Others, msg: 7 });
        assert_eq!(transmit.effects(), [send_effect(Group::Neighbors, remote)]);

        let copy = flood(1, 0, Group::Neighbors, Ttl::Hops(1));
        assert_eq!(harness.indication(from(1, copy.clone())).effects(), [deliver_effect(1)]);
        assert_eq!(harness.indication(from(1, copy)).effects(), []);
    }

    /// A restarted node numbers its messages from 0 again, and ignores returning messages from its
    /// earlier incarnations.
    #[test]
    fn distinguishes_origin_incarnations() {
        let mut harness = new_harness(Ttl::Unlimited);
        let first = flood(1, 0, Group::One(NodeId(0)), Ttl::Hops(1));
        let second = Flooded { id: MsgId { incarnation: 1, ..first.id }, ..first.clone() };
        for copy in [&second, &first] {
            let effects = harness.indication(from(1, copy.clone())).effects();
            assert_eq!(effects, [deliver_effect(1)]);
            assert_eq!(harness.indication(from(2, copy.clone())).effects(), []);
        }

        let mut recovered = TestHarness::new(Layer::new(Ttl::Unlimited));
        let disk = ();
        recovered.boot_with(Boot { disk, incarnation: 3 });
        let own = flood(0, 0, Group::All, Ttl::Unlimited);
        assert_eq!(recovered.indication(from(1, own.clone())).effects(), []);
        let multicast = Transmit { to: Group::All, msg: 7 };
        let restarted = Flooded { id: MsgId { incarnation: 3, ..own.id }, ..own };
        assert_eq!(
            recovered.request(multicast).effects(),
            [deliver_effect(0), send_effect(Group::Neighbors, restarted)]
        );
    }

    #[test]
    fn display_shows_id_destination_and_ttl() {
        let copy = flood(1, 4, Group::One(NodeId(2)), Ttl::Hops(3));
        assert_eq!(format!("{copy}"), "Flood{1.4 to n2 ttl 3 7}");
        let mut copy = flood(1, 4, Group::All, Ttl::Unlimited);
        copy.id.incarnation = 2;
        assert_eq!(format!("{copy}"), "Flood{1'2.4 7}");
    }

    /// A minimal network that simulates a flood from node 0 without the engine.
    struct TestNetwork {
        harnesses: Vec<TestHarness<Layer>>,
        overlay: Overlay,
        /// The copies in flight, as (sender, receiver, message).
        in_flight: VecDeque<(NodeId, NodeId, Flooded<u8>)>,
        messages: u32,
        deliveries: Vec<u32>,
    }

    impl TestNetwork {
        fn new(overlay: &Overlay, ttl: Ttl) -> TestNetwork {
            let nodes = overlay.nodes();
            let node = |me| {
                let mut harness = new_harness(ttl);
                harness.as_node(NodeId(me), nodes).env().overlay = overlay.clone();
                harness
            };
            TestNetwork {
                harnesses: (0..nodes).map(node).collect(),
                overlay: overlay.clone(),
                in_flight: VecDeque::new(),
                messages: 0,
                deliveries: vec![0; nodes as usize],
            }
        }

        fn apply_effects(&mut self, me: NodeId) {
            for effect in self.harnesses[me.index()].effects() {
                match effect {
                    Effect::Indicate(_) => self.deliveries[me.index()] += 1,
                    Effect::Request(Transmit { to, msg }) => {
                        for other in self.overlay.neighbors(me) {
                            if to != Group::NeighborsExcept(other) {
                                self.in_flight.push_back((me, other, msg.clone()));
                                self.messages += 1;
                            }
                        }
                    }
                    other => panic!("{other:?}"),
                }
            }
        }

        /// Multicasts from node 0 and delivers all copies. `next(n)` selects which of the `n`
        /// copies in flight arrives next.
        fn run(mut self, mut next: impl FnMut(usize) -> usize) -> TestNetwork {
            let multicast = Transmit { to: Group::All, msg: 7 };
            self.harnesses[0].request(multicast);
            self.apply_effects(NodeId(0));
            while !self.in_flight.is_empty() {
                let index = next(self.in_flight.len());
                let (from, to, msg) =
                    self.in_flight.remove(index).expect("the index should be in range");
                self.harnesses[to.index()].indication(Arrival { from, msg });
                self.apply_effects(to);
            }
            self
        }
    }

    fn graph(nodes: u32, edges: impl IntoIterator<Item = (u32, u32)>) -> Overlay {
        let edges = edges.into_iter().map(|(a, b)| (NodeId(a), NodeId(b)));
        Overlay::from_edges(nodes, edges)
    }

    /// Returns a line, a ring, a star, a hypercube, a full mesh, a grid and a ring with a tail.
    fn overlays() -> [Overlay; 7] {
        let grid = (0..16).flat_map(|i| [(i % 4 < 3, i + 1), (i < 12, i + 4)].map(|j| (i, j)));
        [
            graph(8, (1..8).map(|i| (i - 1, i))),
            graph(9, (0..9).map(|i| (i, (i + 1) % 9))),
            graph(7, (0..7).map(|i| (3, i))),
            graph(16, (0..16).flat_map(|i| [1, 2, 4, 8].map(|bit| (i, i ^ bit)))),
            Overlay::complete(6),
            graph(16, grid.filter_map(|(i, (has_edge, j))| has_edge.then_some((i, j)))),
            graph(9, (0..6).map(|i| (i, (i + 1) % 6)).chain([(3, 6), (6, 7), (7, 8)])),
        ]
    }

    /// Returns the distance of each node from node 0.
    fn distances(overlay: &Overlay) -> Vec<u32> {
        let mut distance = vec![u32::MAX; overlay.nodes() as usize];
        distance[0] = 0;
        for round in 0..overlay.nodes() {
            for (a, b) in overlay.edges() {
                for (a, b) in [(a, b), (b, a)] {
                    if distance[a.index()] == round {
                        distance[b.index()] = distance[b.index()].min(round + 1);
                    }
                }
            }
        }
        distance
    }

    /// Returns a random arrival order that is determined by the seed.
    fn random_arrival_order(seed: u64) -> impl FnMut(usize) -> usize {
        let key = DrawKey::new(seed, Purpose::Delay);
        let mut step = 0;
        move |count| {
            step += 1;
            usize::try_from(key.at(0, step).below(0, count as u64))
                .expect("the index should fit in usize")
        }
    }

    /// The flood takes 2E-(N-1) messages for every arrival order.
    #[test]
    fn unlimited_flood_message_count_matches_formula() {
        for overlay in overlays() {
            let edge_count =
                u32::try_from(overlay.edges().count()).expect("the edge count should fit in u32");
            let cost = 2 * edge_count - (overlay.nodes() - 1);
            for seed in 0..50 {
                let network =
                    TestNetwork::new(&overlay, Ttl::Unlimited).run(random_arrival_order(seed));
                assert!(network.deliveries.iter().all(|count| *count == 1));
                assert_eq!(network.messages, cost);
            }
        }
    }

    /// A flood reaches exactly the nodes within its TTL. If all hops have the same delay, the first
    /// copy has the highest TTL. In that case, the flood takes 2E-(N-1) messages if the initial TTL
    /// exceeds the distance to the farthest node.
    #[test]
    fn limited_flood_reaches_nodes_within_ttl() {
        let mut forwarded_again = 0;
        for overlay in overlays() {
            let distances = distances(&overlay);
            let farthest = *distances.iter().max().expect("the overlay should not be empty");
            let edge_count =
                u32::try_from(overlay.edges().count()).expect("the edge count should fit in u32");
            for hops in 0..=farthest + 2 {
                let within_ttl: Vec<u32> =
                    distances.iter().map(|distance| u32::from(*distance <= hops)).collect();
                let in_order = TestNetwork::new(&overlay, Ttl::Hops(hops)).run(|_| 0);
                assert_eq!(in_order.deliveries, within_ttl);
                // Each node closer than the hop limit forwards to all neighbors except the one from
                // which it received the message.
                let cost: u32 = (0..overlay.nodes())
                    .filter(|node| distances[*node as usize] < hops)
                    .map(|node| overlay.degree(NodeId(node)) - u32::from(node > 0))
                    .sum();
                assert_eq!(in_order.messages, cost);
                if hops > farthest {
                    assert_eq!(cost, 2 * edge_count - (overlay.nodes() - 1));
                }
                for seed in 0..50 {
                    let mut network =
                        TestNetwork::new(&overlay, Ttl::Hops(hops)).run(random_arrival_order(seed));
                    assert_eq!(network.deliveries, within_ttl);
                    assert!(network.messages >= cost);
                    forwarded_again +=
                        network.harnesses.iter_mut().flat_map(TestHarness::marks).count();
                }
            }
        }
        assert!(forwarded_again > 0, "at least one duplicate should arrive with a higher TTL");
    }

    /// A flood with TTL 5 from one end of an 8-node line misses two nodes.
    #[test]
    fn ttl_below_diameter_misses_nodes() {
        let line = &overlays()[0];
        let network = TestNetwork::new(line, Ttl::Hops(5)).run(|_| 0);
        assert_eq!(network.deliveries, [1, 1, 1, 1, 1, 1, 0, 0]);
    }

    #[test]
    fn memory_is_bounded_under_message_loss() {
        let mut harness = new_harness(Ttl::Hops(9));
        for seq in (1..10_000).step_by(2) {
            harness.indication(from(1, flood(1, seq, Group::All, Ttl::Hops(2))));
        }
        let recent: usize = harness.layer.highest_ttls.values().map(Vec::len).sum();
        assert_eq!(recent, MAX_RECENT);
        harness.effects();
        let old = flood(1, 0, Group::All, Ttl::Hops(2));
        assert_eq!(harness.indication(from(1, old)).effects(), []);
    }
}
