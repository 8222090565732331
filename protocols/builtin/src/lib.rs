//! The registry of Stormglass's built-in protocols. Each module parses the scenario parameters of its protocols and
//! builds their layers. The simulations of these protocols are compiled only in this crate.

#![forbid(unsafe_code)]

mod best_effort;
mod bugs;
mod byzantine;
mod clocked_multicast;
mod commit;
mod consensus;
mod crash_detection;
mod detector;
mod eager;
mod exclusion;
mod gossip_probabilistic;
mod gossip_push;
mod gossip_rounds;
mod in_sync_replicas;
mod ip_multicast;
mod isis;
mod lamport;
mod lazy;
mod lease;
mod links;
mod ordered;
mod partitioned_log;
mod pbft;
mod queue;
mod queue_exchanges;
mod quorum_log;
mod raft;
mod register;
mod replicated_service;
mod rpc;
mod rpc_fields;
mod saga;
mod sequencer;
mod swim;
mod topics;
mod underlying_broadcast;
mod uniform;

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
        .with::<best_effort::BestEffortMulticast>()
        .with::<clocked_multicast::ClockedMulticast>()
        .with::<eager::EagerMulticast>()
        .with::<lazy::LazyMulticast>()
        .with::<uniform::UniformMajorityAck>()
        .with::<uniform::UniformAllAck>()
        .with::<gossip_push::PushGossip>()
        .with::<ip_multicast::IpMulticast>()
        .with::<gossip_rounds::RumorMongering>()
        .with::<gossip_rounds::AntiEntropy>()
        .with::<gossip_probabilistic::EagerProbabilistic>()
        .with::<gossip_probabilistic::LazyProbabilistic>()
        .with::<gossip_probabilistic::LazyPush>()
        .with::<links::FairLossLink>()
        .with::<links::StubbornLink>()
        .with::<links::PerfectLink>()
        .with::<links::LoggedLink>()
        .with::<links::FifoLink>()
        .with::<links::AuthenticatedLink>()
        .with::<register::LastWriterWins>()
        .with::<register::QuorumRegister>()
        .with::<lease::LeaseManager>()
        .with::<exclusion::CentralServer>()
        .with::<exclusion::TokenRing>()
        .with::<exclusion::LamportExclusion>()
        .with::<exclusion::RicartAgrawala>()
        .with::<exclusion::Maekawa>()
        .with::<rpc::RetryRpc>()
        .with::<queue::Queue>()
        .with::<partitioned_log::PartitionedLog>()
        .with::<in_sync_replicas::InSyncReplicas>()
        .with::<quorum_log::QuorumLog>()
        .with::<topics::Topics>()
        .with::<consensus::Paxos>()
        .with::<consensus::BenOr>()
        .with::<commit::TwoPhaseCommit>()
        .with::<commit::ThreePhaseCommit>()
        .with::<saga::Saga>()
        .with::<raft::Raft>()
        .with::<pbft::Pbft>()
        .with::<replicated_service::ReplicatedService>()
        .with::<detector::PerfectDetector>()
        .with::<detector::EventuallyPerfectDetector>()
        .with::<detector::HeartbeatDetector>()
        .with::<detector::PhiAccrualDetector>()
        .with::<swim::Swim>()
        .with::<ordered::Ordered<ordered::Fifo>>()
        .with::<ordered::Ordered<ordered::Causal>>()
        .with::<ordered::Ordered<ordered::CausalPastOrder>>()
        .with::<sequencer::SequencerMulticast>()
        .with::<isis::IsisMulticast>()
        .with::<lamport::LamportMulticast>()
        .with::<byzantine::AuthenticatedEcho>()
        .with::<byzantine::SignedEcho>()
        .with::<byzantine::Bracha>()
}
