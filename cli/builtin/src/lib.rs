//! The registry of Stormglass's built-in protocols. The simulations of these protocols are compiled
//! only in this crate.

#![forbid(unsafe_code)]

#[cfg(feature = "python")]
mod python_ports;

use std::sync::LazyLock;

use registry::Registry;

/// Returns the built-in protocols: the links, and the protocols of each family whose feature is
/// enabled.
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
        .with::<multicast::BestEffortMulticastSettings>()
        .with::<multicast::clocked::ClockedMulticastSettings>()
        .with::<multicast::EagerMulticastSettings>()
        .with::<multicast::LazyMulticastSettings>()
        .with::<multicast::UniformMajorityAckSettings>()
        .with::<multicast::UniformAllAckSettings>()
        .with::<multicast::ip::IpMulticastSettings>()
        .with::<multicast::group::ProcessGroupSettings>()
        .with::<multicast::order::FifoMulticastSettings>()
        .with::<multicast::order::CausalMulticastSettings>()
        .with::<multicast::order::CausalPastMulticastSettings>()
        .with::<multicast::order::SequencerMulticastSettings>()
        .with::<multicast::order::IsisMulticastSettings>()
        .with::<multicast::order::LamportMulticastSettings>()
        .with::<multicast::AuthenticatedEchoSettings>()
        .with::<multicast::SignedEchoSettings>()
        .with::<multicast::BrachaSettings>()
        .in_family("Multicast");
    #[cfg(feature = "gossip")]
    let registry = registry
        .with::<gossip::PushGossipSettings>()
        .with::<gossip::RumorMongeringSettings>()
        .with::<gossip::AntiEntropySettings>()
        .with::<gossip::EagerProbabilisticSettings>()
        .with::<gossip::LazyProbabilisticSettings>()
        .with::<gossip::LazyPushSettings>()
        .with::<gossip::swim::SwimSettings>()
        .in_family("Gossip and membership");
    let registry = registry
        .with::<links::standalone::FairLossLink>()
        .with::<links::standalone::StubbornLink>()
        .with::<links::standalone::ReliableLink>()
        .with::<links::standalone::LoggedLink>()
        .with::<links::standalone::FifoLink>()
        .with::<links::standalone::AuthenticatedLink>()
        .in_family("Links");
    #[cfg(feature = "detectors")]
    let registry = registry
        .with::<detectors::PerfectDetectorSettings>()
        .with::<detectors::EventuallyPerfectDetectorSettings>()
        .with::<detectors::HeartbeatDetectorSettings>()
        .with::<detectors::PhiAccrualDetectorSettings>()
        .in_family("Failure detectors");
    #[cfg(feature = "consensus")]
    let registry = registry
        .with::<consensus::PaxosSettings>()
        .with::<consensus::BenOrSettings>()
        .with::<consensus::atomic_commit::TwoPhaseCommitSettings>()
        .with::<consensus::atomic_commit::ThreePhaseCommitSettings>()
        .with::<consensus::raft::RaftSettings>()
        .with::<consensus::pbft::PbftSettings>()
        .in_family("Consensus");
    #[cfg(feature = "replication")]
    let registry = registry
        .with::<replication::LastWriterWinsSettings>()
        .with::<replication::QuorumRegisterSettings>()
        .with::<replication::crdt::CrdtSettings>()
        .with::<replication::shared_memory::IvySettings>()
        .in_family("Replication");
    #[cfg(feature = "coordination")]
    let registry = registry
        .with::<coordination::snapshot::ChandyLamportSettings>()
        .with::<coordination::clock_sync::CristianSettings>()
        .with::<coordination::lease::LeaseManagerSettings>()
        .with::<coordination::exclusion::CentralServerSettings>()
        .with::<coordination::exclusion::TokenRingSettings>()
        .with::<coordination::exclusion::LamportExclusionSettings>()
        .with::<coordination::exclusion::RicartAgrawalaSettings>()
        .with::<coordination::exclusion::MaekawaSettings>()
        .in_family("Coordination");
    #[cfg(feature = "rpc")]
    let registry = registry.with::<rpc::RetryRpcSettings>().in_family("RPC and services");
    #[cfg(feature = "services")]
    let registry = registry
        .with::<services::ReplicatedServiceSettings>()
        .with::<services::ServicesSettings>()
        .in_family("RPC and services");
    #[cfg(feature = "messaging")]
    let registry = registry
        .with::<messaging::queue::QueueSettings>()
        .with::<messaging::partitioned_log::PartitionedLogSettings>()
        .with::<messaging::partitioned_log::in_sync::InSyncReplicasSettings>()
        .with::<messaging::partitioned_log::QuorumLogSettings>()
        .with::<messaging::publish_subscribe::TopicsSettings>()
        .with::<messaging::saga::SagaSettings>()
        .in_family("Messaging");
    registry.into_builtin()
}

/// Returns the protocols whose nodes are external programs.
#[cfg(feature = "programs")]
#[must_use]
#[inline(never)]
pub fn programs_registry() -> Registry {
    Registry::new()
        .with::<programs::maelstrom::MaelstromSettings>()
        .with::<programs::ServersSettings>()
        .in_family(OWN_PROGRAMS)
}

/// Returns the protocol whose nodes are instances of a Python class.
#[cfg(feature = "python")]
#[must_use]
#[inline(never)]
pub fn python_registry() -> Registry {
    Registry::new()
        .with_selector::<python::Python<python::EmptyPort>>(python_ports::select)
        .in_family(OWN_PROGRAMS)
        .with_cleanup(python::stop_interpreters)
}

#[cfg(any(feature = "programs", feature = "python"))]
const OWN_PROGRAMS: &str = "Your own programs";

/// The enabled families.
pub mod families {
    pub use base;
    pub use clocks;
    #[cfg(feature = "consensus")]
    pub use consensus;
    #[cfg(feature = "coordination")]
    pub use coordination;
    #[cfg(feature = "detectors")]
    pub use detectors;
    #[cfg(feature = "gossip")]
    pub use gossip;
    pub use links;
    #[cfg(feature = "messaging")]
    pub use messaging;
    #[cfg(feature = "multicast")]
    pub use multicast;
    #[cfg(feature = "replication")]
    pub use replication;
    #[cfg(feature = "rpc")]
    pub use rpc;
    #[cfg(feature = "services")]
    pub use services;
}
