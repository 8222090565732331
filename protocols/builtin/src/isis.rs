//! `IsisMulticast`: total order broadcast in which the nodes agree on a priority for each message.

use protocols::broadcast::order::{Isis, IsisMessage, PriorityProposal};
use protocols::broadcast::{
    AnyMulticast, AnyMulticastMessage, BestEffort, Multicast, MulticastKind, TotalOrder,
};
use protocols::link::IdentityLink;
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::underlying_broadcast::{
    BROADCAST_LAYER, DELIVERED_VIA_RELAY, NO_CRASH, WRONG_BROADCAST_PROTOCOL,
    read_underlying_broadcast,
};

use scenarios::format::{
    FaultTolerance, Fields, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `IsisMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct IsisMulticast {
    broadcast: MulticastKind,
}

impl ProtocolSpec for IsisMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "IsisMulticast",
        description: "total order broadcast by agreed priorities (ISIS)",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "3*(n-1)",
            with_self: "3*n",
            steps: "3",
            kinds: &[],
        }]),
        source: "Birman, Joseph 1987",
        layers: &["Isis", "IdentityLink beside", BROADCAST_LAYER],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "isis_agreed",
            description: "the sender received all proposed priorities for a message",
        },
        MarkInfo {
            name: "isis_waited",
            description: "a message has its final priority but waits for an undecided one",
        },
        MarkInfo {
            name: "isis_rejected",
            description: "a proposal or priority was invalid, or a message was a duplicate",
        },
        WRONG_BROADCAST_PROTOCOL,
        DELIVERED_VIA_RELAY,
    ];
    type Port = Multicast<Text, TotalOrder>;
    type Message = Either<PriorityProposal, AnyMulticastMessage<IsisMessage<Text>>>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        IsisMulticast {
            broadcast: read_underlying_broadcast(args, MulticastKind::BestEffort),
        }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        Isis::<_, BestEffort>::new()
            .over(IdentityLink::new().beside(AnyMulticast::new(self.broadcast)))
    }
}
