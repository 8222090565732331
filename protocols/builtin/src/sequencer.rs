//! `SequencerMulticast`: total order broadcast with a fixed sequencer.

use protocols::broadcast::order::{
    FixedSequencer, SequencerBroadcast, SequencerUnicast, SequencerVariant,
};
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
    BROADCAST_LAYER, DELIVERED_VIA_RELAY, WRONG_BROADCAST_PROTOCOL, fault_tolerance,
    read_underlying_broadcast,
};

use scenarios::format::{
    FaultTolerance, Fields, Form as _, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo,
    node, one_of_named,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `SequencerMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct SequencerMulticast {
    variant: SequencerVariant,
    sequencer: NodeId,
    lower_layer: MulticastKind,
}

impl ProtocolSpec for SequencerMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "SequencerMulticast",
        description: "total order broadcast with a fixed sequencer",
        // The costs for a sender other than the sequencer.
        messages: MessageComplexity::Exact(&[
            MessageCost {
                arguments: "",
                to_others: "n",
                with_self: "n+1",
                steps: "2",
                kinds: &[],
            },
            MessageCost {
                arguments: "variant: BB",
                to_others: "2*(n-1)",
                with_self: "2*n",
                steps: "2",
                kinds: &[],
            },
            MessageCost {
                arguments: "variant: UUB",
                to_others: "n+1",
                with_self: "n+2",
                steps: "3",
                kinds: &[],
            },
        ]),
        source: "Défago, Schiper, Urbán 2004",
        layers: &["FixedSequencer", "IdentityLink beside", BROADCAST_LAYER],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "sequencer_waited",
            description: "a sequenced message waits for an earlier one",
        },
        MarkInfo {
            name: "sequencer_rejected",
            description: "a node received an invalid request or sequence number",
        },
        WRONG_BROADCAST_PROTOCOL,
        DELIVERED_VIA_RELAY,
    ];
    const FAULT_FREE_ONLY: &'static [&'static str] = &["validity", "agreement"];
    type Port = Multicast<Text, TotalOrder>;
    type Message = Either<SequencerUnicast<Text>, AnyMulticastMessage<SequencerBroadcast<Text>>>;
    type Links = Perfect;

    /// Returns `false` for the sequencer, whose own broadcasts need fewer network messages.
    fn has_documented_cost(&self, node: NodeId) -> bool {
        node != self.sequencer
    }

    fn read(args: &mut Fields<'_>) -> Self {
        let variant = one_of_named([
            ("UB", SequencerVariant::Ub),
            ("BB", SequencerVariant::Bb),
            ("UUB", SequencerVariant::Uub),
        ]);
        let doc = "Variant: unicast to the sequencer, which broadcasts (UB); broadcast, then the sequencer broadcasts the \
            number (BB); or request a number, then broadcast (UUB)";
        let variant = args.field(
            "variant",
            variant.or(SequencerVariant::Ub).vary(&["BB", "UUB"]),
            doc,
        );
        let sequencer = args.field("sequencer", node().or(NodeId(0)), "Sequencer node");
        let lower_layer = read_underlying_broadcast(args, MulticastKind::BestEffort);
        SequencerMulticast {
            variant,
            sequencer,
            lower_layer,
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        fault_tolerance(self.lower_layer, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        let broadcast = AnyMulticast::new(self.lower_layer);
        FixedSequencer::<_, BestEffort>::new(self.variant, self.sequencer)
            .over(IdentityLink::new().beside(broadcast))
    }
}
