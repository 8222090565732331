//! `LazyMulticast`: reliable broadcast that relays only the messages of crashed senders.

use protocols::detector::{ExcludeOnTimeout, HeartbeatMessage};
use protocols::multicast::{Basic, DataMessage, Lazy, Multicast, Reliable};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use super::crash_detection::{PROCESS_DETECTED, detect_every};
use super::over::RELAY_SAVED_A_NODE;
use scenarios::format::{Fields, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, Template};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `LazyMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct LazyMulticast {
    detect_every: SimDuration,
}

impl ProtocolSpec for LazyMulticast {
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "LazyMulticast",
        description: "reliable broadcast: relay only the messages of crashed senders",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            net: "n-1",
            with_self: "n",
            steps: "1",
            kinds: &["Data"],
        }]),
        source: "CGR 3.2",
        layers: &["Lazy", "Basic", "ExcludeOnTimeout"],
    };
    const MARKS: &'static [MarkInfo] = &[PROCESS_DETECTED, RELAY_SAVED_A_NODE];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = Multicast<Text, Reliable>;
    type Message = Either<DataMessage<Text>, HeartbeatMessage>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        LazyMulticast {
            detect_every: detect_every(args),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<
        Offers = Self::Port,
        Needs = Link<Either<DataMessage<Text>, HeartbeatMessage>, Perfect>,
    > {
        let detector = ExcludeOnTimeout::every(self.detect_every);
        Lazy::new().over(Basic::new().beside(detector))
    }
}
