//! `LamportMulticast`: total order broadcast by Lamport timestamps.

use protocols::broadcast::order::{LamportOrder, LamportOrderMessage};
use protocols::broadcast::{Multicast, TotalOrder};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Fifo, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::underlying_broadcast::NO_CRASH;
use scenarios::format::{
    FaultTolerance, Fields, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo,
};
use scenarios::protocol_spec::ProtocolSpec;

/// The `LamportMulticast` protocol, which has no parameters.
#[derive(Clone, Copy, Debug)]
pub struct LamportMulticast;

impl ProtocolSpec for LamportMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LamportMulticast",
        description: "total order broadcast by Lamport timestamps",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "n*(n-1)",
            with_self: "n*(n-1)",
            steps: "2",
            kinds: &[],
        }]),
        source: "Lamport 1978",
        layers: &["LamportOrder"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "lamport_out_of_order",
            description: "a message arrived out of timestamp order",
        },
        MarkInfo {
            name: "lamport_rejected",
            description: "a message had an invalid timestamp",
        },
    ];
    type Port = Multicast<Text, TotalOrder>;
    type Message = LamportOrderMessage<Text>;
    type Links = Fifo;

    fn read(_: &mut Fields<'_>) -> Self {
        LamportMulticast
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Fifo>> {
        LamportOrder::new()
    }
}
