//! `EagerMulticast`: reliable broadcast in which each node relays a message on first receipt.

use protocols::broadcast::{Basic, DataMessage, Eager, Multicast, Originator, Relaying, Reliable};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::underlying_broadcast::DELIVERED_VIA_RELAY;
use scenarios::format::{
    Fields, Form, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, flag, one_of,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `EagerMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct EagerMulticast {
    relaying: Relaying,
    originator: Originator,
}

impl ProtocolSpec for EagerMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "EagerMulticast",
        description: "reliable broadcast: relay each message on first receipt",
        messages: MessageComplexity::Exact(&[
            MessageCost {
                arguments: "",
                to_others: "n*(n-1)",
                with_self: "n*n",
                steps: "1",
                kinds: &[],
            },
            MessageCost {
                arguments: "originator: Textbook",
                to_others: "n*n-1",
                with_self: "n*(n+1)",
                steps: "1",
                kinds: &[],
            },
        ]),
        source: "CGR 3.3",
        layers: &["Eager", "Basic"],
    };
    const MARKS: &'static [MarkInfo] = &[DELIVERED_VIA_RELAY];
    type Port = Multicast<Text, Reliable>;
    type Message = DataMessage<Text>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Whether a node relays a message on first receipt";
        let relay = args.field("relay", flag().or(true), doc);
        let originator =
            one_of([Originator::Immediate, Originator::Textbook]).or(Originator::Immediate);
        let doc = "Whether the sender delivers immediately and sends once, or also relays its own copy as in the textbook";
        let originator = args.field("originator", originator.vary(&["Textbook"]), doc);
        EagerMulticast {
            relaying: if relay { Relaying::On } else { Relaying::Off },
            originator,
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<DataMessage<Text>, Perfect>> {
        Eager::new(self.originator, self.relaying).over(Basic::new())
    }
}
