//! A replicated log of texts, as a protocol and as a tokio service. Two releases exist side by side,
//! so that a test can upgrade a running cluster.

pub mod server;
pub mod store;

use stormglass::multicast::{MulticastPort, Reliable};
use stormglass::prelude::*;

use store::Store;

/// The port of every release.
pub type StorePort = MulticastPort<Text, Reliable>;

/// The description of every release.
pub const INFO: ProtocolInfo = ProtocolInfo {
    name: "Store",
    description: "A durable log of texts, replicated by anti-entropy",
    layers: &["Store"],
    fault_model: FaultModel::CrashRecovery,
    ..ProtocolInfo::DEFAULT
};

/// The first release.
#[derive(Clone, Debug, Settings)]
pub struct Release1 {}

impl ProtocolSpec for Release1 {
    const INFO: ProtocolInfo = INFO;
    type Port = StorePort;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Store::<u32>::pulling()
    }
}

/// The second release has wider positions, and also pushes each new text at once.
#[derive(Clone, Debug, Settings)]
pub struct Release2 {}

impl ProtocolSpec for Release2 {
    const INFO: ProtocolInfo = INFO;
    type Port = StorePort;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Store::<u64>::pushing()
    }
}
