//! `SequencerMulticast`: total order broadcast with a fixed sequencer.

use protocols::link::IdentityLink;
use protocols::multicast::{
    AnyMulticast, AnyMulticastMessage, BestEffort, Multicast, MulticastKind, TotalOrder,
};
use protocols::order::{FixedSequencer, SequencerBroadcast, SequencerUnicast, SequencerVariant};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::over::{CHOSEN, MULTICAST_MISPLACED, RELAY_SAVED_A_NODE, fault_tolerance, over};

use scenarios::format::{
    FaultTolerance, Fields, Form as _, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo,
    node, one_named,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `SequencerMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct SequencerMulticast {
    form: SequencerVariant,
    sequencer: NodeId,
    over: MulticastKind,
}

impl ProtocolSpec for SequencerMulticast {
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "SequencerMulticast",
        description: "total order broadcast with a fixed sequencer",
        // The costs for a sender other than the sequencer.
        messages: MessageComplexity::Exact(&[
            MessageCost {
                arguments: "",
                net: "n",
                with_self: "n+1",
                steps: "2",
                kinds: &[],
            },
            MessageCost {
                arguments: "form: BB",
                net: "2*(n-1)",
                with_self: "2*n",
                steps: "2",
                kinds: &[],
            },
            MessageCost {
                arguments: "form: UUB",
                net: "n+1",
                with_self: "n+2",
                steps: "3",
                kinds: &[],
            },
        ]),
        source: "Défago, Schiper, Urbán 2004",
        layers: &["FixedSequencer", "IdentityLink beside", CHOSEN],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "sequencer_waited",
            description: "a sequenced message waits for an earlier one",
        },
        MarkInfo {
            name: "sequencer_refused",
            description: "a node received an invalid request or sequence number",
        },
        MULTICAST_MISPLACED,
        RELAY_SAVED_A_NODE,
    ];
    const FAULT_FREE_ONLY: &'static [&'static str] = &["validity", "agreement"];
    type Port = Multicast<Text, TotalOrder>;
    type Message = Either<SequencerUnicast<Text>, AnyMulticastMessage<SequencerBroadcast<Text>>>;
    type Links = Perfect;

    /// Returns `false` for the sequencer, whose own broadcasts need fewer network messages.
    fn costs_as_stated(&self, node: NodeId) -> bool {
        node != self.sequencer
    }

    fn read(args: &mut Fields<'_>) -> Self {
        let form = one_named([
            ("UB", SequencerVariant::Ub),
            ("BB", SequencerVariant::Bb),
            ("UUB", SequencerVariant::Uub),
        ]);
        let doc = "Variant: unicast to the sequencer, which broadcasts (UB); broadcast, then the sequencer broadcasts the \
            number (BB); or request a number, then broadcast (UUB)";
        let form = args.field(
            "form",
            form.or(SequencerVariant::Ub).vary(&["BB", "UUB"]),
            doc,
        );
        let sequencer = args.field("sequencer", node().or(NodeId(0)), "Sequencer node");
        let over = over(args, MulticastKind::BestEffort);
        SequencerMulticast {
            form,
            sequencer,
            over,
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        fault_tolerance(self.over, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        let chosen = AnyMulticast::new(self.over);
        FixedSequencer::<_, BestEffort>::new(self.form, self.sequencer)
            .over(IdentityLink::new().beside(chosen))
    }
}
