//! The ports that Python classes can implement.

use kernel::port_spec::PortSpec;
use kernel::prelude::*;
use links::PointToPoint;
use python::{EmptyPort, PortName, Python, PythonSettings};
use registry::ConfiguredProtocol;

/// Loads the class, and connects it to the port of its base class.
pub fn select(reader: &mut dyn Reader) -> Option<ConfiguredProtocol> {
    let settings = PythonSettings::load(reader)?;
    let connect: fn(PythonSettings, &dyn Reader) -> ConfiguredProtocol = match settings.port() {
        PortName::Open => bridge::<EmptyPort>,
        PortName::Link => bridge::<PointToPoint<Reliable>>,
        #[cfg(feature = "multicast")]
        PortName::Multicast => bridge::<multicast::MulticastPort<kernel::text::Text, Reliable>>,
        #[cfg(feature = "detectors")]
        PortName::FailureDetector => bridge::<detectors::Detector<detectors::EventuallyAccurate>>,
        #[cfg(feature = "consensus")]
        PortName::Consensus => {
            bridge::<consensus::Consensus<kernel::text::Text, consensus::Uniform>>
        }
        #[cfg(feature = "consensus")]
        PortName::ReplicatedLog => {
            bridge::<consensus::replicated_log::ReplicatedLog<kernel::text::Text>>
        }
        #[cfg(feature = "replication")]
        PortName::Register => {
            bridge::<replication::Register<kernel::text::Text, replication::Atomic>>
        }
        #[cfg(feature = "coordination")]
        PortName::MutualExclusion => bridge::<coordination::exclusion::Exclusion>,
        #[cfg(feature = "rpc")]
        PortName::Rpc => bridge::<rpc::Rpc<rpc::ExampleServices>>,
        #[cfg(feature = "multicast")]
        PortName::Clocked => {
            bridge::<
                multicast::clocked::Clocked<
                    kernel::text::Text,
                    clocks::AnyTime,
                    multicast::BestEffort,
                >,
            >
        }
        #[cfg(not(all(
            feature = "multicast",
            feature = "detectors",
            feature = "consensus",
            feature = "replication",
            feature = "coordination",
            feature = "rpc"
        )))]
        port => {
            reader.error(
                ErrorKind::Unsupported,
                "node",
                format!("this build lacks the port `{port:?}`"),
                "enable the feature of its family",
            );
            return None;
        }
    };
    Some(connect(settings, reader))
}

fn bridge<P: PortSpec>(settings: PythonSettings, reader: &dyn Reader) -> ConfiguredProtocol {
    ConfiguredProtocol::select(Python::<P>::new(settings), reader)
}
