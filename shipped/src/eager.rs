//! `EagerMulticast`: reliable broadcast in which each node relays a message on first receipt.

use protocols::multicast::{Basic, DataMessage, Eager, Multicast, Originator, Relaying, Reliable};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::over::RELAY_SAVED_A_NODE;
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
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "EagerMulticast",
        description: "reliable broadcast: relay each message on first receipt",
        messages: MessageComplexity::Exact(&[
            MessageCost {
                arguments: "",
                net: "n*(n-1)",
                with_self: "n*n",
                steps: "1",
                kinds: &[],
            },
            MessageCost {
                arguments: "originator: Literal",
                net: "n*n-1",
                with_self: "n*(n+1)",
                steps: "1",
                kinds: &[],
            },
        ]),
        source: "CGR 3.3",
        layers: &["Eager", "Basic"],
    };
    const MARKS: &'static [MarkInfo] = &[RELAY_SAVED_A_NODE];
    type Port = Multicast<Text, Reliable>;
    type Message = DataMessage<Text>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Whether a node relays a message on first receipt";
        let relay = args.field("relay", flag().or(true), doc);
        let originator = one_of([Originator::AtOnce, Originator::Literal]).or(Originator::AtOnce);
        let doc = "Whether the sender delivers immediately and sends once, or also relays its own copy as in the textbook";
        let originator = args.field("originator", originator.vary(&["Literal"]), doc);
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
