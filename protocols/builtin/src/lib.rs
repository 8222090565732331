//! The registry of Stormglass's built-in protocols. The simulations of these protocols are compiled only in this crate.

#![forbid(unsafe_code)]

#[cfg(feature = "external")]
mod python_ports;

use std::sync::LazyLock;

use scenarios::registry::Registry;

/// Returns the built-in protocols: the links, and the protocols of each family whose feature is enabled.
#[must_use]
#[inline(never)] // Inlining would recompile all protocols in every calling crate.
pub fn builtin_registry() -> &'static Registry {
    static REGISTRY: LazyLock<Registry> = LazyLock::new(registry);
    &REGISTRY
}

fn registry() -> Registry {
    let registry = Registry::new();
    #[cfg(feature = "multicast")]
    let registry = registry
        .with::<multicast::BestEffortSettings>()
        .with::<multicast::clocked::ClockedSettings>()
        .with::<multicast::EagerSettings>()
        .with::<multicast::LazySettings>()
        .with::<multicast::MajorityAckSettings>()
        .with::<multicast::AllAckSettings>()
        .with::<multicast::ip::Settings>()
        .with::<multicast::group::ProcessGroupSettings>()
        .with::<multicast::order::FifoSettings>()
        .with::<multicast::order::CausalWaitingSettings>()
        .with::<multicast::order::CausalPastSettings>()
        .with::<multicast::order::SequencerSettings>()
        .with::<multicast::order::IsisSettings>()
        .with::<multicast::order::LamportOrderSettings>()
        .with::<multicast::EchoSettings>()
        .with::<multicast::SignedEchoSettings>()
        .with::<multicast::DoubleEchoSettings>();
    #[cfg(feature = "gossip")]
    let registry = registry
        .with::<gossip::PushSettings>()
        .with::<gossip::RumorMongeringSpec>()
        .with::<gossip::AntiEntropySpec>()
        .with::<gossip::EagerSettings>()
        .with::<gossip::LazySettings>()
        .with::<gossip::LazyPushSettings>()
        .with::<gossip::swim::Settings>();
    let registry = registry
        .with::<base::standalone_links::FairLossLink>()
        .with::<base::standalone_links::StubbornLink>()
        .with::<base::standalone_links::ReliableLink>()
        .with::<base::standalone_links::LoggedLink>()
        .with::<base::standalone_links::FifoLink>()
        .with::<base::standalone_links::AuthenticatedLink>();
    #[cfg(feature = "detectors")]
    let registry = registry
        .with::<detectors::PerfectSettings>()
        .with::<detectors::IncreasingTimeoutSettings>()
        .with::<detectors::HeartbeatSettings>()
        .with::<detectors::PhiAccrualSpec>();
    #[cfg(feature = "consensus")]
    let registry = registry
        .with::<consensus::PaxosSettings>()
        .with::<consensus::BenOrSettings>()
        .with::<consensus::atomic_commit::TwoPhaseSettings>()
        .with::<consensus::atomic_commit::ThreePhaseSettings>()
        .with::<consensus::raft::RaftSpec>()
        .with::<consensus::pbft::PbftSpec>();
    #[cfg(feature = "replication")]
    let registry = registry
        .with::<replication::LastWriterWinsSettings>()
        .with::<replication::QuorumSettings>()
        .with::<replication::crdt::CrdtSettings>()
        .with::<replication::shared_memory::IvySettings>();
    #[cfg(feature = "coordination")]
    let registry = registry
        .with::<coordination::snapshot::ChandyLamportSettings>()
        .with::<coordination::clock_sync::CristianSettings>()
        .with::<coordination::lease::Settings>()
        .with::<coordination::exclusion::CentralServerSettings>()
        .with::<coordination::exclusion::TokenRingSettings>()
        .with::<coordination::exclusion::LamportExclusionSettings>()
        .with::<coordination::exclusion::RicartAgrawalaSettings>()
        .with::<coordination::exclusion::MaekawaSettings>();
    #[cfg(feature = "rpc")]
    let registry = registry
        .with::<rpc::RetryRpcSettings>()
        .with::<rpc::services::ServicesSettings>()
        .with::<rpc::ReplicatedServiceSettings>();
    #[cfg(feature = "messaging")]
    let registry = registry
        .with::<messaging::queue::QueueSpec>()
        .with::<messaging::partitioned_log::PartitionedLogSettings>()
        .with::<messaging::partitioned_log::in_sync::InSyncSettings>()
        .with::<messaging::partitioned_log::QuorumLogSettings>()
        .with::<messaging::publish_subscribe::TopicsSettings>()
        .with::<messaging::saga::SagaSettings>();
    registry
}

/// Returns the protocols whose nodes are external programs.
#[cfg(feature = "external")]
#[must_use]
#[inline(never)]
pub fn external_registry() -> Registry {
    Registry::new()
        .with::<external::maelstrom::MaelstromSettings>()
        .with::<external::ServersSettings>()
        .with_selector::<python::Python<python::OpenPort>>(python_ports::select)
        .with_cleanup(python::stop_interpreters)
}

/// The enabled families.
pub mod families {
    pub use base;
    #[cfg(feature = "consensus")]
    pub use consensus;
    #[cfg(feature = "coordination")]
    pub use coordination;
    #[cfg(feature = "detectors")]
    pub use detectors;
    #[cfg(feature = "gossip")]
    pub use gossip;
    #[cfg(feature = "messaging")]
    pub use messaging;
    #[cfg(feature = "multicast")]
    pub use multicast;
    #[cfg(feature = "replication")]
    pub use replication;
    #[cfg(feature = "rpc")]
    pub use rpc;
}
