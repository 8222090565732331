//! FIFO and causal broadcast. Each is a layer over a configurable broadcast protocol and sends no additional messages.

use std::fmt::Debug;
use std::marker::PhantomData;

use protocols::broadcast::order::{
    CausalPast, CausalPastMessage, CausalWaiting, FifoBySequence, FifoMessage, VectorClockMessage,
};
use protocols::broadcast::property::Guarantees;
use protocols::broadcast::{
    AnyMulticast, AnyMulticastMessage, CausalOrder, FifoOrder, Multicast, MulticastKind, Reliable,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Payload, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::underlying_broadcast::{
    BROADCAST_LAYER, COSTS, DELIVERED_VIA_RELAY, WRONG_BROADCAST_PROTOCOL, fault_tolerance,
    read_underlying_broadcast,
};

use scenarios::format::{FaultTolerance, Fields, MarkInfo, MessageComplexity, ProtocolInfo};
use scenarios::port_spec::PortSpec;
use scenarios::protocol_spec::ProtocolSpec;

/// A delivery order, implemented as a layer over any reliable broadcast.
pub trait Order: Clone + Debug + Send + Sync + 'static {
    const ABOUT: ProtocolInfo;
    const MARKS: &'static [MarkInfo];
    /// The guarantee that the layer provides.
    type Guarantee: Guarantees;
    /// The payload that the layer passes to the underlying broadcast.
    type InnerPayload: Payload;

    fn layer() -> impl Protocol<
        Offers = Multicast<Text, Self::Guarantee>,
        Needs = Multicast<Self::InnerPayload, Reliable>,
    >;
}

/// Parameters of a broadcast with the delivery order `O`.
#[derive(Clone, Debug)]
pub struct Ordered<O> {
    broadcast: MulticastKind,
    order: PhantomData<O>,
}

impl<O: Order> ProtocolSpec for Ordered<O>
where
    Multicast<Text, O::Guarantee>: PortSpec,
{
    const INFO: ProtocolInfo = O::ABOUT;
    const MARKS: &'static [MarkInfo] = O::MARKS;
    type Port = Multicast<Text, O::Guarantee>;
    type Message = AnyMulticastMessage<O::InnerPayload>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        Ordered {
            broadcast: read_underlying_broadcast(args, MulticastKind::Eager),
            order: PhantomData,
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        fault_tolerance(self.broadcast, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        O::layer().over(AnyMulticast::new(self.broadcast))
    }
}

/// `FifoMulticast`: delivers the messages of each sender in the order in which they were broadcast.
#[derive(Clone, Debug)]
pub struct Fifo;

impl Order for Fifo {
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "FifoMulticast",
        description: "FIFO broadcast with sequence numbers",
        messages: MessageComplexity::Exact(COSTS),
        source: "CGR 3.12",
        layers: &["FifoBySequence", BROADCAST_LAYER],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "fifo_waited",
            description: "a message arrived out of order and was buffered",
        },
        MarkInfo {
            name: "fifo_sequence_rejected",
            description: "a message had a duplicate or invalid sequence number",
        },
        WRONG_BROADCAST_PROTOCOL,
        DELIVERED_VIA_RELAY,
    ];
    type Guarantee = FifoOrder;
    type InnerPayload = FifoMessage<Text>;

    fn layer()
    -> impl Protocol<Offers = Multicast<Text, FifoOrder>, Needs = Multicast<FifoMessage<Text>, Reliable>>
    {
        FifoBySequence::new()
    }
}

/// `CausalMulticast`: buffers a message until its causal predecessors have been delivered.
#[derive(Clone, Debug)]
pub struct Causal;

impl Order for Causal {
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "CausalMulticast",
        description: "causal broadcast with vector clocks",
        messages: MessageComplexity::Exact(COSTS),
        source: "CGR 3.15",
        layers: &["CausalWaiting", BROADCAST_LAYER],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "causal_waited",
            description: "a message arrived before one of its causal predecessors and was buffered",
        },
        MarkInfo {
            name: "causal_vector_rejected",
            description: "a message was a duplicate or had an invalid vector clock",
        },
        WRONG_BROADCAST_PROTOCOL,
        DELIVERED_VIA_RELAY,
    ];
    type Guarantee = CausalOrder;
    type InnerPayload = VectorClockMessage<Text>;

    fn layer() -> impl Protocol<
        Offers = Multicast<Text, CausalOrder>,
        Needs = Multicast<VectorClockMessage<Text>, Reliable>,
    > {
        CausalWaiting::new()
    }
}

/// `CausalPastMulticast`: piggybacks the causal past on each message, so delivery never waits.
#[derive(Clone, Debug)]
pub struct CausalPastOrder;

impl Order for CausalPastOrder {
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "CausalPastMulticast",
        description: "causal broadcast that piggybacks the causal past",
        messages: MessageComplexity::Exact(COSTS),
        source: "CGR 3.13",
        layers: &["CausalPast", BROADCAST_LAYER],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "causal_past_filled_a_gap",
            description: "a message was delivered from the causal past of another message, before its own copy arrived",
        },
        WRONG_BROADCAST_PROTOCOL,
        DELIVERED_VIA_RELAY,
    ];
    type Guarantee = CausalOrder;
    type InnerPayload = CausalPastMessage<Text>;

    fn layer() -> impl Protocol<
        Offers = Multicast<Text, CausalOrder>,
        Needs = Multicast<CausalPastMessage<Text>, Reliable>,
    > {
        CausalPast::new()
    }
}
