//! The correct protocols that have a disk, their scenarios, and the writes that they can lose.

use benchmark::{Abd, PrimaryBackup, Vr};
use dispatch_example::Dispatch;
use stormglass::consensus::atomic_commit::{ThreePhaseCommitSettings, TwoPhaseCommitSettings};
use stormglass::consensus::raft::RaftSettings;
use stormglass::kernel::protocol_spec::HasSpec;
use stormglass::messaging::partitioned_log::in_sync::InSyncReplicasSettings;
use stormglass::messaging::partitioned_log::{PartitionedLogSettings, QuorumLogSettings};
use stormglass::messaging::{publish_subscribe, queue, saga};
use stormglass::{Registry, consensus, replication, rpc, services};

use self::Survival::{Harmless, Missed};
use crate::common::Case;
use crate::mutant::{Kind, Mutant};

/// Each protocol with its scenarios. A slash separates a library scenario from its variant.
pub const PROTOCOLS: [(&str, &[&str]); 19] = [
    ("Abd", &["scenarios/abd.ron"]),
    ("Vr", &["scenarios/vr.ron"]),
    ("PrimaryBackup", &["scenarios/primary-backup.ron"]),
    ("Dispatch", &["../dispatch/scenarios/dispatch.ron"]),
    ("Paxos", &["consensus"]),
    ("TwoPhaseCommit", &["consensus/two-phase"]),
    ("ThreePhaseCommit", &["consensus/three-phase"]),
    ("Raft", &["consensus/raft"]),
    ("QuorumRegister", &["registers"]),
    ("Crdt", &["global-state/crdt"]),
    ("RetryRpc", &["rpc"]),
    ("ReplicatedService", &["rpc/replicated"]),
    ("Services", &["services/primary"]),
    ("Saga", &["consensus/saga"]),
    (
        "Queue",
        &[
            "messaging",
            "messaging/choreography",
            "messaging/shared-inbox",
            "configurations/mirror",
            "configurations/transaction",
            "configurations/dead-letters",
        ],
    ),
    ("PartitionedLog", &["messaging/log", "configurations/groups", "configurations/counts"]),
    ("InSyncReplicas", &["messaging/in-sync", "messaging/pipeline"]),
    ("QuorumLog", &["messaging/quorum-log"]),
    ("Topics", &["messaging/topics", "configurations/subscribers"]),
];

/// The reason why a default search passes a mutant.
#[derive(Clone, Copy)]
pub enum Survival {
    /// The loss violates no property.
    Harmless(&'static str),
    /// It does, but the search does not find out how.
    Missed(&'static str),
}

const RESENDS: Survival = Harmless("the producer sends the event again, and the broker drops it");
const REREADS: Survival =
    Harmless("a consumer reads the records again, which at-least-once allows");

/// The mutants that survive, each with its protocol and the kind of its lost writes.
const SURVIVORS: &[(&str, Kind, Survival)] = &[
    ("Vr", "View", Missed("it is `ForgetsView`, whose witness has two restarts and late messages")),
    ("ThreePhaseCommit", "Decided", Harmless("its fault model has no restarts")),
    ("Queue", "DeadLettered", Harmless("the message is delivered again, and fails again")),
    ("Queue", "Sent", RESENDS),
    ("Queue", "TransactionEnded", Harmless("the broker asks again, and enqueues no second copy")),
    ("PartitionedLog", "Committed", REREADS),
    ("PartitionedLog", "Sent", RESENDS),
    ("InSyncReplicas", "Sent", RESENDS),
    ("QuorumLog", "Sent", RESENDS),
    (
        "Topics",
        "Dequeued",
        Harmless("the broker notifies again, and the subscriber drops the copy"),
    ),
    (
        "Topics",
        "Unsubscribed",
        Harmless("no property forbids the events of a canceled subscription"),
    ),
];

/// Returns the reason why a mutant survives, if it is known to.
pub fn survival(protocol: &str, kind: Kind) -> Option<Survival> {
    SURVIVORS.iter().find(|entry| (entry.0, entry.1) == (protocol, kind)).map(|entry| entry.2)
}

/// Returns the case of a scenario in [`PROTOCOLS`].
pub fn case(name: &str) -> Case {
    let (file, variant) = if name.ends_with(".ron") {
        (name.to_owned(), None)
    } else {
        let (topic, variant) = name.split_once('/').unzip();
        let file = format!("../../scenarios/library/chaos/chaos-{}.ron", topic.unwrap_or(name));
        (file, variant.map(str::to_owned))
    };
    Case { name: name.to_owned(), file, variant, settings: Vec::new() }
}

/// Returns the mutants, under the names of their protocols.
pub fn registry() -> Registry {
    Registry::new()
        .with::<Mutant<Abd>>()
        .with::<Mutant<Vr>>()
        .with::<Mutant<PrimaryBackup>>()
        .with::<Mutant<<Dispatch as HasSpec>::Spec>>()
        .with::<Mutant<consensus::PaxosSettings>>()
        .with::<Mutant<TwoPhaseCommitSettings>>()
        .with::<Mutant<ThreePhaseCommitSettings>>()
        .with::<Mutant<RaftSettings>>()
        .with::<Mutant<replication::QuorumRegisterSettings>>()
        .with::<Mutant<replication::crdt::CrdtSettings>>()
        .with::<Mutant<rpc::RetryRpcSettings>>()
        .with::<Mutant<services::ReplicatedServiceSettings>>()
        .with::<Mutant<services::ServicesSettings>>()
        .with::<Mutant<saga::SagaSettings>>()
        .with::<Mutant<queue::QueueSettings>>()
        .with::<Mutant<PartitionedLogSettings>>()
        .with::<Mutant<InSyncReplicasSettings>>()
        .with::<Mutant<QuorumLogSettings>>()
        .with::<Mutant<publish_subscribe::TopicsSettings>>()
}
