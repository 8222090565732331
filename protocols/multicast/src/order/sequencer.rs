//! Fixed-sequencer total-order multicast. One process assigns sequence numbers, and all processes
//! deliver in that order.
//!
//! Source: Défago, Schiper and Urbán 2004, §3.1 (the UB, BB and UUB variants); Kaashoek, Tanenbaum,
//! Flynn Hummel and Bal 1989 (where UB is called PB). Uses reliable links and a multicast layer.
//! Implements total-order multicast (TOB1 to TOB5) while the sequencer is up.
//!
//! Cost over best-effort multicast, if the sender is not the sequencer:
//!
//! * UB: N messages and two message delays.
//! * BB: 2(N−1) messages and two message delays.
//! * UUB: N+1 messages and three message delays.
//!
//! Model: no crashes. Delivery stops if the sequencer crashes. In UUB, delivery also stops if a
//! sender crashes before it uses a granted sequence number. Agreement is only as strong as in the
//! underlying multicast.

use alloc::collections::{BTreeMap, VecDeque};
use core::marker::PhantomData;

use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::text::Text;
use links::IdentityLink;
use macros::payload;

use crate::any::WRONG_MULTICAST_PROTOCOL;
use crate::eager::DELIVERED_VIA_RELAY;
use crate::{
    AnyMulticast, BestEffort, Deliver, Multicast, MulticastKind, MulticastPort, TotalOrder,
};

/// The variant of the fixed-sequencer algorithm (Défago, Schiper and Urbán 2004).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum SequencerVariant {
    /// Unicast-broadcast: the sender sends its message to the sequencer, which broadcasts it with a
    /// sequence number.
    #[setting(name = "UB")]
    Ub,
    /// Broadcast-broadcast: the sender broadcasts its message, and the sequencer broadcasts the
    /// sequence number.
    #[setting(name = "BB")]
    Bb,
    /// Unicast-unicast-broadcast: the sender requests a sequence number from the sequencer and then
    /// broadcasts its message with that number.
    #[setting(name = "UUB")]
    Uub,
}

/// A point-to-point message between a sender and the sequencer.
#[payload]
pub enum SequencerUnicast<P> {
    /// A payload for the sequencer to number and multicast (UB).
    #[display("Submit{{{_0}}}")]
    Submit(P),
    /// A request for a sequence number (UUB).
    SequenceRequest,
    /// The sequencer's response with a sequence number (UUB).
    #[display("Grant{{#{_0}}}")]
    Grant(u32),
}

/// A message that is multicast to all processes.
#[payload]
pub enum SequencerMessage<P> {
    /// A message with its sequence number (UB and UUB).
    #[display("Ordered{{#{seq} {payload} from {origin}}}")]
    Ordered {
        /// Position in the total order, starting at 0.
        seq: u32,
        /// The original sender.
        origin: NodeId,
        /// The application payload.
        payload: P,
    },
    /// A message without a sequence number (BB).
    #[display("Data{{{id} {payload}}}")]
    Data {
        /// ID of the message.
        id: MsgId,
        /// The application payload.
        payload: P,
    },
    /// The sequence number assigned to a message (BB).
    #[display("Order{{#{seq} {id}}}")]
    Order {
        /// Position in the total order, starting at 0.
        seq: u32,
        /// ID of the message.
        id: MsgId,
    },
}

/// The fixed-sequencer layer of one process, over a link and a multicast with guarantee `G`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SequencerMulticast<P, G> {
    variant: SequencerVariant,
    sequencer: NodeId,
    /// The next sequence number to assign. Used only by the sequencer.
    next_seq: u32,
    /// Sequence number of the next message to deliver.
    next_delivery: u32,
    /// Undelivered messages, by sequence number.
    hold_back_queue: BTreeMap<u32, Slot<P>>,
    /// Local multicasts that are waiting for a sequence number, oldest first (UUB).
    awaiting_grant: VecDeque<P>,
    /// ID generator for local multicasts (BB).
    ids: MsgIdGenerator,
    /// Undelivered payloads, by message ID (BB).
    data: BTreeMap<MsgId, P>,
    seen: SeenSet,
    guarantee: PhantomData<fn() -> G>,
}

/// The message assigned to a sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Slot<P> {
    /// A message that arrived together with its sequence number (UB and UUB).
    Message { origin: NodeId, payload: P },
    /// The ID of a message whose payload arrives separately (BB).
    Id(MsgId),
}

impl<P, G> SequencerMulticast<P, G> {
    /// Creates a layer that runs the given variant with `sequencer` as the sequencer.
    #[must_use]
    pub const fn new(variant: SequencerVariant, sequencer: NodeId) -> Self {
        SequencerMulticast {
            variant,
            sequencer,
            next_seq: 0,
            next_delivery: 0,
            hold_back_queue: BTreeMap::new(),
            awaiting_grant: VecDeque::new(),
            ids: MsgIdGenerator::new(),
            data: BTreeMap::new(),
            seen: SeenSet::new(),
            guarantee: PhantomData,
        }
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> Protocol for SequencerMulticast<P, G> {
    type Offers = MulticastPort<P, TotalOrder>;
    type Needs =
        EitherPort<Link<SequencerUnicast<P>, Reliable>, MulticastPort<SequencerMessage<P>, G>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Either::Left(Arrival { from, msg })) => {
                self.on_unicast(from, msg, fx)
            }
            Event::Indication(Either::Right(Deliver { origin, payload })) => {
                self.on_deliver(origin, payload, fx);
            }
        }
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> SequencerMulticast<P, G> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let sequencer = self.sequencer;
        match self.variant {
            SequencerVariant::Ub => send_unicast(sequencer, SequencerUnicast::Submit(payload), fx),
            SequencerVariant::Uub => {
                self.awaiting_grant.push_back(payload);
                send_unicast(sequencer, SequencerUnicast::SequenceRequest, fx);
            }
            SequencerVariant::Bb => {
                let id = self.ids.next(fx.me());
                fx.request(Either::Right(Multicast(SequencerMessage::Data { id, payload })));
            }
        }
    }

    fn on_unicast(
        &mut self,
        from: NodeId,
        request: SequencerUnicast<P>,
        fx: &mut impl Effects<Self>,
    ) {
        let is_sequencer = fx.me() == self.sequencer;
        match (request, self.variant) {
            (SequencerUnicast::Submit(payload), SequencerVariant::Ub) if is_sequencer => {
                let seq = self.allocate_seq();
                fx.request(Either::Right(Multicast(SequencerMessage::Ordered {
                    seq,
                    origin: from,
                    payload,
                })));
            }
            (SequencerUnicast::SequenceRequest, SequencerVariant::Uub) if is_sequencer => {
                let seq = self.allocate_seq();
                send_unicast(from, SequencerUnicast::Grant(seq), fx);
            }
            (SequencerUnicast::Grant(seq), SequencerVariant::Uub)
                if from == self.sequencer && !self.awaiting_grant.is_empty() =>
            {
                let payload = self
                    .awaiting_grant
                    .pop_front()
                    .expect("the match guard checked that a multicast is waiting");
                let origin = fx.me();
                fx.request(Either::Right(Multicast(SequencerMessage::Ordered {
                    seq,
                    origin,
                    payload,
                })));
            }
            _ => fx.mark("sequencer_rejected"),
        }
    }

    fn on_deliver(
        &mut self,
        from: NodeId,
        message: SequencerMessage<P>,
        fx: &mut impl Effects<Self>,
    ) {
        let is_from_sequencer = from == self.sequencer;
        match (message, self.variant) {
            (SequencerMessage::Ordered { seq, origin, payload }, variant)
                if variant == SequencerVariant::Ub && is_from_sequencer
                    || variant == SequencerVariant::Uub && origin == from =>
            {
                self.enqueue(seq, Slot::Message { origin, payload }, fx);
            }
            (SequencerMessage::Data { id, payload }, SequencerVariant::Bb) if id.origin == from => {
                if !self.seen.insert(id) {
                    return;
                }
                self.data.insert(id, payload);
                if fx.me() == self.sequencer {
                    let seq = self.allocate_seq();
                    fx.request(Either::Right(Multicast(SequencerMessage::Order { seq, id })));
                }
                self.deliver(fx);
            }
            (SequencerMessage::Order { seq, id }, SequencerVariant::Bb) if is_from_sequencer => {
                self.enqueue(seq, Slot::Id(id), fx);
            }
            _ => fx.mark("sequencer_rejected"),
        }
    }

    /// Allocates the next sequence number.
    fn allocate_seq(&mut self) -> u32 {
        let seq = self.next_seq;
        self.next_seq += 1;
        seq
    }

    fn enqueue(&mut self, seq: u32, slot: Slot<P>, fx: &mut impl Effects<Self>) {
        // Reject old sequence numbers. Also reject `u32::MAX`, whose successor would overflow.
        if seq < self.next_delivery || seq == u32::MAX {
            return fx.mark("sequencer_rejected");
        }
        self.hold_back_queue.entry(seq).or_insert(slot);
        self.deliver(fx);
        if !self.hold_back_queue.is_empty() {
            fx.mark("sequencer_waited");
        }
    }

    /// Delivers messages in sequence until a sequence number or payload is missing.
    fn deliver(&mut self, fx: &mut impl Effects<Self>) {
        while let Some(slot) = self.hold_back_queue.remove(&self.next_delivery) {
            let (origin, payload) = match slot {
                Slot::Message { origin, payload } => (origin, payload),
                Slot::Id(id) => match self.data.remove(&id) {
                    Some(payload) => (id.origin, payload),
                    None => {
                        self.hold_back_queue.insert(self.next_delivery, slot);
                        return;
                    }
                },
            };
            self.next_delivery += 1;
            fx.indicate(Deliver { origin, payload });
        }
    }
}

/// Sends a point-to-point message over the link.
fn send_unicast<P, G>(
    to: NodeId,
    request: SequencerUnicast<P>,
    fx: &mut impl Effects<SequencerMulticast<P, G>>,
) where
    P: Payload,
    G: AtLeast<BestEffort>,
{
    fx.request(Either::Left(Transmit { to: to.into(), msg: request }));
}

/// The settings of `SequencerMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    sequencer_waited = "a sequenced message waits for an earlier one",
    sequencer_rejected = "a node received an invalid request or sequence number",
    WRONG_MULTICAST_PROTOCOL,
    DELIVERED_VIA_RELAY
)]
pub struct SequencerMulticastSettings {
    /// Variant: unicast to the sequencer, which multicasts (UB); multicast, then the sequencer
    /// multicasts the number (BB); or request a number, then multicast (UUB).
    #[setting(default = UB, vary = [BB, UUB])]
    variant: SequencerVariant,
    /// Sequencer node.
    #[setting(default = 0)]
    sequencer: NodeId,
    /// Underlying multicast protocol.
    #[setting(name = "over", default = BestEffort, vary = [Eager])]
    multicast: MulticastKind,
}

impl ProtocolSpec for SequencerMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "SequencerMulticast",
        description: "total order multicast with a fixed sequencer",
        // The costs for a sender other than the sequencer.
        messages: MessageComplexity::Exact(&[
            MessageCost::new("n", "n+1", "2"),
            MessageCost::new("2*(n-1)", "2*n", "2").arguments("variant: BB"),
            MessageCost::new("n+1", "n+2", "3").arguments("variant: UUB"),
        ]),
        source: "Défago, Schiper, Urbán 2004",
        layers: &[
            "SequencerMulticast",
            "IdentityLink beside BestEffortMulticast | EagerMulticast | UniformMajorityAck",
        ],
        fault_free_only: &["validity", "agreement"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, TotalOrder>;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.multicast.fault_tolerance(nodes).into()
    }

    /// Returns `false` for the sequencer, whose own multicasts need fewer network messages.
    fn instrumentation(&self) -> Instrumentation {
        Instrumentation { coordinator: Some(self.sequencer), ..Instrumentation::default() }
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let multicast = AnyMulticast::new(self.multicast);
        SequencerMulticast::<_, BestEffort>::new(self.variant, self.sequencer)
            .over(IdentityLink::new().beside(multicast))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = SequencerMulticast<char, BestEffort>;

    fn setup(variant: SequencerVariant, me: u32) -> TestHarness<Layer> {
        let mut harness = TestHarness::new(Layer::new(variant, NodeId(0)));
        harness.as_node(NodeId(me), 3).boot();
        harness
    }

    fn unicast_from(from: u32, msg: SequencerUnicast<char>) -> Ind<<Layer as Protocol>::Needs> {
        let from = NodeId(from);
        Either::Left(Arrival { from, msg })
    }

    fn multicast_from(
        from: u32,
        payload: SequencerMessage<char>,
    ) -> Ind<<Layer as Protocol>::Needs> {
        let origin = NodeId(from);
        Either::Right(Deliver { origin, payload })
    }

    fn unicast_effect(to: u32, msg: SequencerUnicast<char>) -> Effect<Layer> {
        let to = NodeId(to).into();
        Effect::Request(Either::Left(Transmit { to, msg }))
    }

    fn multicast_effect(payload: SequencerMessage<char>) -> Effect<Layer> {
        Effect::Request(Either::Right(Multicast(payload)))
    }

    fn deliver_effect(origin: u32, payload: char) -> Effect<Layer> {
        let origin = NodeId(origin);
        Effect::Indicate(Deliver { origin, payload })
    }

    fn ordered_message(seq: u32, origin: u32, payload: char) -> SequencerMessage<char> {
        SequencerMessage::Ordered { seq, origin: NodeId(origin), payload }
    }

    const ID: MsgId = MsgId::new(NodeId(1), 0);

    #[test]
    fn ub_sequencer_multicasts_submitted_messages() {
        let sent = setup(SequencerVariant::Ub, 1).request(Multicast('x')).effects();
        assert_eq!(sent, [unicast_effect(0, SequencerUnicast::Submit('x'))]);
        let mut sequencer = setup(SequencerVariant::Ub, 0);
        for (seq, from) in [(0, 1), (1, 2)] {
            let effects =
                sequencer.indication(unicast_from(from, SequencerUnicast::Submit('x'))).effects();
            assert_eq!(effects, [multicast_effect(ordered_message(seq, from, 'x'))]);
        }
    }

    /// TOB5 (total order): sequence numbers determine the delivery order, regardless of arrival
    /// order.
    #[test]
    fn delivers_in_sequence_order() {
        let mut harness = setup(SequencerVariant::Ub, 1);
        assert_eq!(harness.indication(multicast_from(0, ordered_message(1, 2, 'b'))).effects(), []);
        assert_eq!(harness.marks(), ["sequencer_waited"]);
        assert_eq!(
            harness.indication(multicast_from(0, ordered_message(0, 1, 'a'))).effects(),
            [deliver_effect(1, 'a'), deliver_effect(2, 'b')]
        );
    }

    /// In BB, the payload and its sequence number arrive separately and in either order.
    #[test]
    fn bb_sequencer_multicasts_sequence_numbers() {
        let data = SequencerMessage::Data { id: ID, payload: 'x' };
        let order = SequencerMessage::Order { seq: 0, id: ID };
        let effects = setup(SequencerVariant::Bb, 1).request(Multicast('x')).effects();
        assert_eq!(effects, [multicast_effect(data.clone())]);
        let sequencer_effects =
            setup(SequencerVariant::Bb, 0).indication(multicast_from(1, data.clone())).effects();
        assert_eq!(sequencer_effects, [multicast_effect(order.clone())]);

        let mut order_first = setup(SequencerVariant::Bb, 2);
        assert_eq!(order_first.indication(multicast_from(0, order.clone())).effects(), []);
        assert_eq!(
            order_first.indication(multicast_from(1, data.clone())).effects(),
            [deliver_effect(1, 'x')]
        );
        let mut data_first = setup(SequencerVariant::Bb, 2);
        assert_eq!(data_first.indication(multicast_from(1, data)).effects(), []);
        assert_eq!(
            data_first.indication(multicast_from(0, order)).effects(),
            [deliver_effect(1, 'x')]
        );
    }

    #[test]
    fn uub_sender_requests_sequence_number() {
        let mut sender = setup(SequencerVariant::Uub, 1);
        let request_effects = sender.request(Multicast('x')).effects();
        assert_eq!(request_effects, [unicast_effect(0, SequencerUnicast::SequenceRequest)]);
        let grant_effects = setup(SequencerVariant::Uub, 0)
            .indication(unicast_from(1, SequencerUnicast::SequenceRequest))
            .effects();
        assert_eq!(grant_effects, [unicast_effect(1, SequencerUnicast::Grant(0))]);
        let effects = sender.indication(unicast_from(0, SequencerUnicast::Grant(0))).effects();
        assert_eq!(effects, [multicast_effect(ordered_message(0, 1, 'x'))]);
    }

    #[test]
    fn rejects_invalid_sequencing_messages() {
        let order = SequencerMessage::Order { seq: 0, id: ID };
        let invalid = [
            (SequencerVariant::Ub, multicast_from(2, ordered_message(0, 2, 'x'))),
            (SequencerVariant::Ub, multicast_from(0, ordered_message(u32::MAX, 2, 'x'))),
            (SequencerVariant::Ub, unicast_from(2, SequencerUnicast::Submit('x'))),
            (SequencerVariant::Bb, multicast_from(2, order)),
            (SequencerVariant::Uub, unicast_from(0, SequencerUnicast::Grant(0))),
            (SequencerVariant::Uub, multicast_from(2, ordered_message(0, 1, 'x'))),
        ];
        for (variant, event) in invalid {
            let mut harness = setup(variant, 1);
            assert_eq!(harness.indication(event).effects(), [], "{variant:?}");
            assert_eq!(harness.marks(), ["sequencer_rejected"], "{variant:?}");
        }
    }
}
