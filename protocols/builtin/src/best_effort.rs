//! `BestEffortMulticast`: best-effort broadcast that sends each message once to every node.

use protocols::broadcast::{Basic, BestEffort, Multicast};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use scenarios::format::{Fields, MessageComplexity, MessageCost, ProtocolInfo};
use scenarios::protocol_spec::ProtocolSpec;

/// The `BestEffortMulticast` protocol, which has no parameters.
#[derive(Clone, Copy, Debug)]
pub struct BestEffortMulticast;

impl ProtocolSpec for BestEffortMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "BestEffortMulticast",
        description: "best-effort broadcast: send to every node once",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "n-1",
            with_self: "n",
            steps: "1",
            kinds: &[],
        }]),
        source: "CGR 3.1",
        layers: &["Basic"],
    };
    type Port = Multicast<Text, BestEffort>;
    type Message = Text;
    type Links = Perfect;

    fn read(_: &mut Fields<'_>) -> Self {
        BestEffortMulticast
    }

    fn layers(self, _: NodeId) -> impl Protocol<Offers = Self::Port, Needs = Link<Text, Perfect>> {
        Basic::new()
    }
}
