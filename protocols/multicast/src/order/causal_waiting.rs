//! Waiting Causal Broadcast. Each message carries a vector clock and is held back until its causal
//! predecessors have been delivered.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.15; Birman, Schiper and Stephenson 1991. Uses
//! reliable multicast. Implements causal-order reliable multicast (CRB1 to CRB5).
//!
//! Cost: the same number of messages and message delays as the underlying multicast, plus N
//! integers per message.
//!
//! Model: same as the underlying multicast.
//!
//! Limitations: over best-effort multicast, a lost message permanently blocks all messages that
//! causally depend on it, regardless of their sender.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use crate::any::{COSTS, MULTICAST_LAYER, WRONG_MULTICAST_PROTOCOL};
use crate::eager::DELIVERED_VIA_RELAY;
use crate::{
    AnyMulticast, CausalOrder, Deliver, Multicast, MulticastKind, MulticastPort, Reliable,
};

/// The wire message of waiting causal multicast: a payload with a vector clock.
#[payload]
#[serde(rename = "Data")]
pub struct VectorClockMessage<P> {
    /// Number of messages that the sender had delivered from each process. The sender's own entry
    /// counts its earlier multicasts instead.
    pub vector_clock: Vec<u32>,
    /// The application payload.
    pub payload: P,
}

impl<P: fmt::Display> fmt::Display for VectorClockMessage<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Data{[")?;
        for (index, count) in self.vector_clock.iter().enumerate() {
            let space = if index == 0 { "" } else { " " };
            write!(f, "{space}{count}")?;
        }
        write!(f, "] {}}}", self.payload)
    }
}

/// The waiting causal multicast layer of one process, over a multicast with guarantee `G`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CausalMulticast<P, G> {
    /// Number of messages that this process has multicast (`lsn` in the book).
    next_seq: u32,
    /// Number of messages delivered from each process (the vector clock `V` in the book).
    delivered: Vec<u32>,
    /// Messages that are waiting for their causal predecessors.
    pending: HoldBackQueue<P>,
    guarantee: PhantomData<fn() -> G>,
}

/// A list of messages in arrival order, with an index by origin and sequence number.
///
/// The arrival numbers depend on messages that have left the queue. Comparisons ignore them, so
/// that an exploration merges equivalent states.
#[derive(Clone)]
struct HoldBackQueue<P> {
    /// The messages by origin, sequence number and arrival number.
    messages: BTreeMap<(NodeId, u32, u64), VectorClockMessage<P>>,
    arrivals: u64,
}

impl<P> HoldBackQueue<P> {
    fn push(&mut self, origin: NodeId, data: VectorClockMessage<P>) {
        self.arrivals += 1;
        self.messages.insert((origin, data.vector_clock[origin.index()], self.arrivals), data);
    }

    fn in_arrival_order(&self) -> Vec<(NodeId, &VectorClockMessage<P>)> {
        let mut all = Vec::from_iter(&self.messages);
        all.sort_by_key(|((.., arrival), _)| *arrival);
        all.into_iter().map(|((origin, ..), data)| (*origin, data)).collect()
    }
}

impl<P: PartialEq> PartialEq for HoldBackQueue<P> {
    fn eq(&self, other: &Self) -> bool {
        self.in_arrival_order() == other.in_arrival_order()
    }
}

impl<P: Eq> Eq for HoldBackQueue<P> {}

impl<P: Hash> Hash for HoldBackQueue<P> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.in_arrival_order().hash(hasher);
    }
}

impl<P: fmt::Debug> fmt::Debug for HoldBackQueue<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.in_arrival_order().fmt(f)
    }
}

impl<P, G> CausalMulticast<P, G> {
    /// Creates the layer with no pending messages.
    #[must_use]
    pub const fn new() -> Self {
        CausalMulticast {
            next_seq: 0,
            delivered: Vec::new(),
            pending: HoldBackQueue { messages: BTreeMap::new(), arrivals: 0 },
            guarantee: PhantomData,
        }
    }
}

impl<P, G> Default for CausalMulticast<P, G> {
    fn default() -> Self {
        CausalMulticast::new()
    }
}

impl<P: Payload, G: AtLeast<Reliable>> Protocol for CausalMulticast<P, G> {
    type Offers = MulticastPort<P, CausalOrder>;
    type Needs = MulticastPort<VectorClockMessage<P>, G>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => self.delivered = vec![0; fx.nodes() as usize],
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Deliver { origin, payload }) => self.on_data(origin, payload, fx),
        }
    }
}

impl<P: Payload, G: AtLeast<Reliable>> CausalMulticast<P, G> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let mut vector_clock = self.delivered.clone();
        vector_clock[fx.me().index()] = self.next_seq;
        self.next_seq += 1;
        fx.request(Multicast(VectorClockMessage { vector_clock, payload }));
    }

    fn on_data(
        &mut self,
        origin: NodeId,
        data: VectorClockMessage<P>,
        fx: &mut impl Effects<Self>,
    ) {
        let is_well_formed = data.vector_clock.len() == self.delivered.len()
            && origin.index() < data.vector_clock.len();
        // Reject malformed vector clocks and messages that were already delivered.
        if !is_well_formed || data.vector_clock[origin.index()] < self.delivered[origin.index()] {
            return fx.mark("causal_vector_rejected");
        }
        if !self.is_deliverable(origin, &data) {
            fx.mark("causal_waited");
            return self.pending.push(origin, data);
        }
        let mut next = Some((origin, data));
        while let Some((origin, data)) = next {
            let count = &mut self.delivered[origin.index()];
            *count = count.saturating_add(1);
            fx.indicate(Deliver { origin, payload: data.payload });
            next = self.take_deliverable();
        }
    }

    /// Removes the deliverable message that arrived first. Only the next message of each origin can
    /// be deliverable.
    fn take_deliverable(&mut self) -> Option<(NodeId, VectorClockMessage<P>)> {
        if self.pending.messages.is_empty() {
            return None;
        }
        let origins = (0..).map(NodeId).zip(&self.delivered);
        let (&key, _) = origins
            .flat_map(|(origin, &seq)| {
                self.pending.messages.range((origin, seq, 0)..=(origin, seq, u64::MAX))
            })
            .filter(|((origin, ..), data)| self.is_deliverable(*origin, data))
            .min_by_key(|((.., arrival), _)| *arrival)?;
        Some((key.0, self.pending.messages.remove(&key)?))
    }

    /// Returns whether all causal predecessors of the message have been delivered.
    fn is_deliverable(&self, origin: NodeId, data: &VectorClockMessage<P>) -> bool {
        data.vector_clock[origin.index()] == self.delivered[origin.index()]
            && data.vector_clock.iter().zip(&self.delivered).all(|(w, v)| w <= v)
    }
}

/// The settings of `CausalMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    causal_waited = "a message arrived before one of its causal predecessors and was buffered",
    causal_vector_rejected = "a message was a duplicate or had an invalid vector clock",
    WRONG_MULTICAST_PROTOCOL,
    DELIVERED_VIA_RELAY
)]
pub struct CausalMulticastSettings {
    /// Underlying multicast protocol.
    #[setting(name = "over", default = Eager)]
    multicast: MulticastKind,
}

impl ProtocolSpec for CausalMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "CausalMulticast",
        description: "causal multicast with vector clocks",
        messages: MessageComplexity::Exact(COSTS),
        source: "CGR 3.15",
        layers: &["CausalMulticast", MULTICAST_LAYER],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, CausalOrder>;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.multicast.fault_tolerance(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        CausalMulticast::<_, Reliable>::new().over(AnyMulticast::new(self.multicast))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = CausalMulticast<char, Reliable>;

    fn data(
        origin: u32,
        vector_clock: [u32; 3],
        payload: char,
    ) -> Deliver<VectorClockMessage<char>> {
        Deliver {
            origin: NodeId(origin),
            payload: VectorClockMessage { vector_clock: vector_clock.into(), payload },
        }
    }

    fn deliver_effect(origin: u32, payload: char) -> Effect<Layer> {
        Effect::Indicate(Deliver { origin: NodeId(origin), payload })
    }

    /// CRB5 (causal delivery): node 2's reply `a` arrives before the message `q` from node 1 that
    /// it depends on.
    #[test]
    fn holds_back_until_predecessors_are_delivered() {
        let mut harness = TestHarness::new(Layer::new());
        harness.boot();
        assert_eq!(harness.indication(data(2, [0, 1, 0], 'a')).effects(), []);
        assert_eq!(harness.marks(), ["causal_waited"]);
        assert_eq!(
            harness.indication(data(1, [0, 0, 0], 'q')).effects(),
            [deliver_effect(1, 'q'), deliver_effect(2, 'a')]
        );
    }

    /// Generates every sequence of up to four of five messages. The state must depend only on the
    /// number of delivered messages and on the order of the others.
    #[test]
    fn states_are_equal_if_the_same_messages_wait_in_the_same_order() {
        let mut states = Vec::new();
        for code in 0..5_u32.pow(4) {
            let mut harness = TestHarness::new(Layer::new());
            let mut delivered = 0;
            let mut waiting = Vec::new();
            harness.boot();
            for seq in [1, 5, 25, 125].map(|power| code / power % 5) {
                if seq >= delivered && !waiting.contains(&seq) {
                    harness.indication(data(1, [0, seq, 0], 'x'));
                    waiting.push(seq);
                }
                while let Some(index) = waiting.iter().position(|it| *it == delivered) {
                    waiting.remove(index);
                    delivered += 1;
                }
            }
            states.push(((delivered, waiting), harness.layer.clone()));
        }
        for (model, state) in &states {
            assert!(states.iter().all(|it| (it.0 == *model) == (it.1 == *state)), "{model:?}");
        }
    }

    #[test]
    fn delivers_concurrent_messages_immediately() {
        let mut harness = TestHarness::new(Layer::new());
        harness.boot();
        for origin in [2, 1] {
            assert_eq!(
                harness.indication(data(origin, [0; 3], 'x')).effects(),
                [deliver_effect(origin, 'x')]
            );
        }
    }

    /// The vector clock counts local messages when they are multicast, and remote messages when
    /// they are delivered.
    #[test]
    fn multicast_carries_vector_clock() {
        let mut harness = TestHarness::new(Layer::new());
        harness.boot().indication(data(1, [0; 3], 'x')).effects();
        for vector_clock in [[0, 1, 0], [1, 1, 0]] {
            let vector_clock = vector_clock.into();
            let payload = 'y';
            assert_eq!(
                harness.request(Multicast(payload)).effects(),
                [Effect::Request(Multicast(VectorClockMessage { vector_clock, payload }))]
            );
        }
    }

    #[test]
    fn rejects_invalid_vector_clocks() {
        let mut harness = TestHarness::new(Layer::new());
        harness.boot().indication(data(1, [0; 3], 'x')).effects();
        let too_short = Deliver {
            origin: NodeId(1),
            payload: VectorClockMessage { vector_clock: [0].into(), payload: 'z' },
        };
        for invalid in [too_short, data(1, [0; 3], 'x'), data(7, [0; 3], 'z')] {
            assert_eq!(harness.indication(invalid).effects(), []);
            assert_eq!(harness.marks(), ["causal_vector_rejected"]);
        }
    }
}
