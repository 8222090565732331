//! `LazyMulticast`: reliable broadcast that relays only the messages of crashed senders.

use protocols::broadcast::{Basic, DataMessage, Lazy, Multicast, Reliable};
use protocols::detectors::{ExcludeOnTimeout, HeartbeatMessage};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use super::crash_detection::{PROCESS_DETECTED, read_detection_period};
use super::underlying_broadcast::DELIVERED_VIA_RELAY;
use scenarios::format::{Fields, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, Template};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `LazyMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct LazyMulticast {
    detection_period: SimDuration,
}

impl ProtocolSpec for LazyMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LazyMulticast",
        description: "reliable broadcast: relay only the messages of crashed senders",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "n-1",
            with_self: "n",
            steps: "1",
            kinds: &["Data"],
        }]),
        source: "CGR 3.2",
        layers: &["Lazy", "Basic", "ExcludeOnTimeout"],
    };
    const MARKS: &'static [MarkInfo] = &[PROCESS_DETECTED, DELIVERED_VIA_RELAY];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = Multicast<Text, Reliable>;
    type Message = Either<DataMessage<Text>, HeartbeatMessage>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        LazyMulticast {
            detection_period: read_detection_period(args),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<
        Offers = Self::Port,
        Needs = Link<Either<DataMessage<Text>, HeartbeatMessage>, Perfect>,
    > {
        let detector = ExcludeOnTimeout::new(self.detection_period);
        Lazy::new().over(Basic::new().beside(detector))
    }
}
