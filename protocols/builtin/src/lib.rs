//! The registry of Stormglass's built-in protocols. The simulations of these protocols are compiled only in this crate.

#![forbid(unsafe_code)]

mod json_consensus;
mod json_multicast;
mod json_register;

use std::sync::LazyLock;

use scenarios::registry::Registry;

/// Returns the registry of built-in protocols.
#[must_use]
#[inline(never)] // Inlining would recompile all protocols in every calling crate.
pub fn builtin_registry() -> &'static Registry {
    static REGISTRY: LazyLock<Registry> = LazyLock::new(registry);
    &REGISTRY
}

fn registry() -> Registry {
    Registry::new()
        .with::<multicast::BestEffortSettings>()
        .with::<multicast::clocked::ClockedSettings>()
        .with::<multicast::EagerSettings>()
        .with::<multicast::LazySettings>()
        .with::<multicast::MajorityAckSettings>()
        .with::<multicast::AllAckSettings>()
        .with::<gossip::PushSettings>()
        .with::<multicast::ip::Settings>()
        .with::<gossip::RumorMongeringSpec>()
        .with::<gossip::AntiEntropySpec>()
        .with::<gossip::EagerSettings>()
        .with::<gossip::LazySettings>()
        .with::<gossip::LazyPushSettings>()
        .with::<base::standalone_links::FairLossLink>()
        .with::<base::standalone_links::StubbornLink>()
        .with::<base::standalone_links::ReliableLink>()
        .with::<base::standalone_links::LoggedLink>()
        .with::<base::standalone_links::FifoLink>()
        .with::<base::standalone_links::AuthenticatedLink>()
        .with::<replication::LastWriterWinsSettings>()
        .with::<replication::QuorumSettings>()
        .with::<replication::crdt::CrdtSettings>()
        .with::<coordination::snapshot::ChandyLamportSettings>()
        .with::<coordination::clock_sync::CristianSettings>()
        .with::<coordination::lease::Settings>()
        .with::<coordination::exclusion::CentralServerSettings>()
        .with::<coordination::exclusion::TokenRingSettings>()
        .with::<coordination::exclusion::LamportExclusionSettings>()
        .with::<coordination::exclusion::RicartAgrawalaSettings>()
        .with::<coordination::exclusion::MaekawaSettings>()
        .with::<multicast::group::ProcessGroupSettings>()
        .with::<replication::shared_memory::IvySettings>()
        .with::<rpc::RetryRpcSettings>()
        .with::<rpc::services::ServicesSettings>()
        .with::<messaging::queue::QueueSpec>()
        .with::<messaging::partitioned_log::PartitionedLogSettings>()
        .with::<messaging::partitioned_log::in_sync::InSyncSettings>()
        .with::<messaging::partitioned_log::QuorumLogSettings>()
        .with::<messaging::publish_subscribe::TopicsSettings>()
        .with::<consensus::PaxosSettings>()
        .with::<consensus::BenOrSettings>()
        .with::<consensus::atomic_commit::TwoPhaseSettings>()
        .with::<consensus::atomic_commit::ThreePhaseSettings>()
        .with::<messaging::saga::SagaSettings>()
        .with::<consensus::raft::RaftSpec>()
        .with::<consensus::pbft::PbftSpec>()
        .with::<rpc::ReplicatedServiceSettings>()
        .with::<detectors::PerfectSettings>()
        .with::<detectors::IncreasingTimeoutSettings>()
        .with::<detectors::HeartbeatSettings>()
        .with::<detectors::PhiAccrualSpec>()
        .with::<gossip::swim::Settings>()
        .with::<multicast::order::FifoSettings>()
        .with::<multicast::order::CausalWaitingSettings>()
        .with::<multicast::order::CausalPastSettings>()
        .with::<multicast::order::SequencerSettings>()
        .with::<multicast::order::IsisSettings>()
        .with::<multicast::order::LamportOrderSettings>()
        .with::<multicast::EchoSettings>()
        .with::<multicast::SignedEchoSettings>()
        .with::<multicast::DoubleEchoSettings>()
}

/// Returns the protocols whose nodes are external programs.
#[must_use]
#[inline(never)]
pub fn external_registry() -> Registry {
    Registry::new()
        .with::<external::maelstrom::MaelstromSettings>()
        .with::<external::External<json_multicast::JsonMulticast>>()
        .with::<external::External<json_consensus::JsonConsensus>>()
        .with::<external::External<json_register::JsonRegister>>()
}
