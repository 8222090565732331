//! `UniformMajorityAck` and `UniformAllAck`: uniform reliable broadcast that delivers a message once enough nodes have
//! relayed it.

use protocols::broadcast::{AllAck, Basic, DataMessage, MajorityAck, Multicast, Uniform};
use protocols::detectors::{ExcludeOnTimeout, HeartbeatMessage};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use super::crash_detection::{PROCESS_DETECTED, read_detection_period};
use super::underlying_broadcast::majority;
use scenarios::format::{
    FaultTolerance, Fields, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, Template,
};
use scenarios::protocol_spec::ProtocolSpec;

/// The `UniformMajorityAck` protocol, which has no parameters.
#[derive(Clone, Copy, Debug)]
pub struct UniformMajorityAck;

impl ProtocolSpec for UniformMajorityAck {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "UniformMajorityAck",
        description: "uniform reliable broadcast: deliver once a majority has relayed",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "n*(n-1)",
            with_self: "n*n",
            steps: "2",
            kinds: &[],
        }]),
        source: "CGR 3.5",
        layers: &["MajorityAck", "Basic"],
    };
    type Port = Multicast<Text, Uniform>;
    type Message = DataMessage<Text>;
    type Links = Perfect;

    fn read(_: &mut Fields<'_>) -> Self {
        UniformMajorityAck
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        Some(majority(nodes))
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<DataMessage<Text>, Perfect>> {
        MajorityAck::new().over(Basic::new())
    }
}

/// Parameters of `UniformAllAck`.
#[derive(Clone, Copy, Debug)]
pub struct UniformAllAck {
    detect_every: SimDuration,
}

impl ProtocolSpec for UniformAllAck {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "UniformAllAck",
        description: "uniform reliable broadcast: deliver once all correct nodes have relayed",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "n*(n-1)",
            with_self: "n*n",
            steps: "2",
            kinds: &["Data"],
        }]),
        source: "CGR 3.4",
        layers: &["AllAck", "Basic", "ExcludeOnTimeout"],
    };
    const MARKS: &'static [MarkInfo] = &[PROCESS_DETECTED];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = Multicast<Text, Uniform>;
    type Message = Either<DataMessage<Text>, HeartbeatMessage>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        UniformAllAck {
            detect_every: read_detection_period(args),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<
        Offers = Self::Port,
        Needs = Link<Either<DataMessage<Text>, HeartbeatMessage>, Perfect>,
    > {
        let detector = ExcludeOnTimeout::new(self.detect_every);
        AllAck::new().over(Basic::new().beside(detector))
    }
}
