//! No-Waiting Causal Broadcast. Each message carries its entire causal past, so delivery never has
//! to wait.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.13, without the garbage collection of Alg. 3.14.
//! Uses reliable multicast. Implements causal-order reliable multicast (CRB1 to CRB5).
//!
//! Cost: the same number of messages and message delays as the underlying multicast. Message size
//! grows without bound, because each message contains the sender's causal past.
//!
//! Model: same as the underlying multicast. Over best-effort multicast, a message still arrives
//! with its causal predecessors, so delivery never blocks and only agreement is lost.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use crate::any::{COSTS, MULTICAST_LAYER, WRONG_MULTICAST_PROTOCOL};
use crate::eager::DELIVERED_VIA_RELAY;
use crate::{
    AnyMulticast, CausalOrder, DataMessage, Deliver, Multicast, MulticastKind, MulticastPort,
    Reliable,
};

/// The wire message of no-waiting causal multicast: a message with its causal past.
#[payload]
#[serde(rename = "Data")]
#[display("Data{{{} {} past {}}}", message.id, message.payload, past.len())]
#[display(bound(P: fmt::Display))]
pub struct CausalPastMessage<P> {
    /// The messages that the sender had previously multicast or delivered, in order.
    pub past: Vec<DataMessage<P>>,
    /// The new message.
    pub message: DataMessage<P>,
}

/// The no-waiting causal multicast layer of one process, over a multicast with guarantee `G`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CausalPastMulticast<P, G> {
    ids: MsgIdGenerator,
    delivered: SeenSet,
    /// The messages that this process has multicast or delivered, in order.
    past: Vec<DataMessage<P>>,
    guarantee: PhantomData<fn() -> G>,
}

impl<P, G> CausalPastMulticast<P, G> {
    /// Creates the layer with an empty causal past.
    #[must_use]
    pub const fn new() -> Self {
        CausalPastMulticast {
            ids: MsgIdGenerator::new(),
            delivered: SeenSet::new(),
            past: Vec::new(),
            guarantee: PhantomData,
        }
    }
}

impl<P, G> Default for CausalPastMulticast<P, G> {
    fn default() -> Self {
        CausalPastMulticast::new()
    }
}

impl<P: Payload, G: AtLeast<Reliable>> Protocol for CausalPastMulticast<P, G> {
    type Offers = MulticastPort<P, CausalOrder>;
    type Needs = MulticastPort<CausalPastMessage<P>, G>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Deliver { payload: data, .. }) => self.on_data(data, fx),
        }
    }
}

impl<P: Payload, G: AtLeast<Reliable>> CausalPastMulticast<P, G> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let id = self.ids.next(fx.me());
        let message = DataMessage { id, payload };
        let past = self.past.clone();
        self.past.push(message.clone());
        fx.request(Multicast(CausalPastMessage { past, message }));
    }

    fn on_data(&mut self, data: CausalPastMessage<P>, fx: &mut impl Effects<Self>) {
        for predecessor in data.past {
            if self.deliver(predecessor, fx) {
                fx.mark("causal_past_filled_a_gap");
            }
        }
        self.deliver(data.message, fx);
    }

    /// Delivers a message unless it was already delivered. Returns `true` if it was new.
    fn deliver(&mut self, message: DataMessage<P>, fx: &mut impl Effects<Self>) -> bool {
        if !self.delivered.insert(message.id) {
            return false;
        }
        fx.indicate(message.deliver());
        // This process's own messages were already added to `past` when they were multicast.
        if message.id.origin != fx.me() {
            self.past.push(message);
        }
        true
    }
}

/// The settings of `CausalPastMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    causal_past_filled_a_gap = "a message was delivered from the causal past of another message, \
        before its own copy arrived",
    WRONG_MULTICAST_PROTOCOL,
    DELIVERED_VIA_RELAY
)]
pub struct CausalPastMulticastSettings {
    /// Underlying multicast protocol.
    #[setting(name = "over", default = Eager)]
    multicast: MulticastKind,
}

impl ProtocolSpec for CausalPastMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "CausalPastMulticast",
        description: "causal multicast that piggybacks the causal past",
        messages: MessageComplexity::Exact(COSTS),
        source: "CGR 3.13",
        layers: &["CausalPastMulticast", MULTICAST_LAYER],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, CausalOrder>;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.multicast.fault_tolerance(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        CausalPastMulticast::<_, Reliable>::new().over(AnyMulticast::new(self.multicast))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = CausalPastMulticast<char, Reliable>;

    fn data_message(origin: u32, seq: u32, payload: char) -> DataMessage<char> {
        let origin = NodeId(origin);
        let id = MsgId::new(origin, seq);
        DataMessage { id, payload }
    }

    fn data(
        past: &[DataMessage<char>],
        message: DataMessage<char>,
    ) -> Deliver<CausalPastMessage<char>> {
        Deliver {
            origin: message.id.origin,
            payload: CausalPastMessage { past: past.into(), message },
        }
    }

    fn deliver_effect(origin: u32, payload: char) -> Effect<Layer> {
        Effect::Indicate(Deliver { origin: NodeId(origin), payload })
    }

    /// CRB5 (causal delivery): message `q` is delivered from the causal past of its reply `a`. When
    /// `q` itself arrives later, it is ignored.
    #[test]
    fn delivers_causal_past_first() {
        let question = data_message(1, 0, 'q');
        let answer = data_message(2, 0, 'a');
        let mut harness = TestHarness::new(Layer::new());
        harness.boot();
        assert_eq!(
            harness.indication(data(core::slice::from_ref(&question), answer)).effects(),
            [deliver_effect(1, 'q'), deliver_effect(2, 'a')]
        );
        assert_eq!(harness.marks(), ["causal_past_filled_a_gap"]);
        assert_eq!(harness.indication(data(&[], question)).effects(), []);
    }

    /// A local message appears in the past only once, although it is both multicast and delivered.
    #[test]
    fn multicast_carries_causal_past() {
        let mut harness = TestHarness::new(Layer::new());
        let first = data_message(0, 0, 'x');
        harness.boot().request(Multicast('x'));
        harness.indication(data(&[], data_message(1, 0, 'q')));
        harness.indication(data(&[], first.clone())).effects();
        let expected = CausalPastMessage {
            past: [first, data_message(1, 0, 'q')].into(),
            message: data_message(0, 1, 'y'),
        };
        assert_eq!(
            harness.request(Multicast('y')).effects(),
            [Effect::Request(Multicast(expected))]
        );
    }
}
