//! `InSyncReplicas`: a partitioned log with leader-follower replication, as in Kafka.

use alloc::format;
use alloc::vec::Vec;

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::property::Metric;
use links::SharedLink;

use super::{Acks, IsrServer, ServerSettings};
use crate::partitioned_log::log_settings::LogSettings;
use crate::partitioned_log::{PartitionedLogSettings, PerPartition};
use crate::{Messaging, MessagingCluster};

/// The controller node, which elects the leader of each partition.
const CONTROLLER: NodeId = NodeId(0);

/// The settings of `InSyncReplicas`.
#[derive(Clone, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    elected = "a broker became the leader of a partition",
    unclean_election = "an out-of-sync broker was elected, so records that it lacks are lost",
    truncated = "a broker truncated records that the new leader lacks",
    not_enough_replicas = "the leader rejected a record because fewer than `min_in_sync` replicas \
        are in sync",
    // The marks of a log, with `broker_message_rejected` last.
    ..LogSettings::MARKS.split_at(4).0,
    ..LogSettings::MARKS.split_at(5).1,
    LogSettings::MARKS[4],
)]
pub struct InSyncReplicasSettings {
    /// Number of brokers, starting at node 1. Node 0 is the controller. It replaces a leader that
    /// has been silent for the `session` timeout.
    #[setting(default = 1, range = 1..=MAX_COUNT)]
    brokers: u32,
    /// Number of consumers, after the brokers; the remaining nodes are producers.
    #[setting(default = 1, range = 1..=MAX_COUNT)]
    consumers: u32,
    /// Replicas that must have a record before it is acknowledged: none, the leader, or all in-sync
    /// replicas.
    #[setting(default = All)]
    acks: Acks,
    /// Replicas that must have a committed offset before the group continues: the leader, or all
    /// in-sync replicas. With `Leader`, a failover can repeat records.
    #[setting(default = All, options = [Leader, All])]
    offset_acks: Acks,
    /// Minimum number of in-sync replicas, including the leader, to accept a record; applies only
    /// to `acks: All`.
    #[setting(name = "min_in_sync", default = 1, range = 1..=MAX_COUNT)]
    min_insync_replicas: u32,
    /// Whether an out-of-sync broker may become the leader (unclean leader election), which can
    /// lose records.
    #[setting(name = "unclean", default = false)]
    unclean_leader_election: bool,
    /// Time after which a lagging follower is removed from the in-sync replicas.
    #[setting(name = "lag_max", default = "30s", positive, vary = ["1s", "3s"])]
    max_replica_lag: SimDuration,
    /// Flush interval; records are acknowledged before they are on disk. Default: write each record
    /// before acknowledging it.
    #[setting(name = "flush_every", positive)]
    flush_interval: Option<SimDuration>,
    #[setting(value = LogSettings::read_with(reader, true))]
    log: LogSettings,
}

impl InSyncReplicasSettings {
    /// Returns whether every acknowledged record is on more than one broker.
    fn survives_lost_broker(&self) -> bool {
        self.acks == Acks::All && self.min_insync_replicas >= 2
    }
}

impl ProtocolSpec for InSyncReplicasSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "InSyncReplicas",
        description: "Kafka-style partitioned log with in-sync replicas (ISR)",
        main_settings: &["brokers", "consumers", "partitions", "acks", "min_in_sync", "unclean"],
        messages: MessageComplexity::Approximate("6 per record, plus 2 per write and follower"),
        source: "Wang et al. 2015; Apache Kafka",
        layers: &["Client, Broker or Controller"],
        fault_model: FaultModel::CrashRecovery,
        // A message that a producer sent before its restart can arrive after a newer one.
        not_guaranteed: &["key_order"],
        warning_marks: &[
            "poll_overdue",
            "offset_reset_to_latest",
            "offset_missing",
            "unclean_election",
            "truncated",
        ],
        warning_settings: &[
            ("poll_overdue", "poll_max"),
            ("offset_reset_to_latest", "offset_reset"),
            ("offset_missing", "offset_reset"),
        ],
        metrics: &[
            PartitionedLogSettings::INFO.metrics[0],
            PartitionedLogSettings::INFO.metrics[1],
            Metric::gauge("in_sync", "number of in-sync replicas of a partition"),
        ],
        template: Template {
            parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
            ..Template::LONG_DEADLINE
        },
        disk_settings: &[
            "brokers",
            "consumers",
            "groups",
            "pipeline",
            "partitions",
            "partitioner",
            "commit",
            "counts",
        ],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MessagingCluster<Messaging>;
    type Links = FairLoss;

    fn check(&self, operation: &dyn Reader, request: &Req<Self::Port>) {
        self.log.check(operation, request);
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        let brokers = self.brokers;
        let needed = self.min_insync_replicas;
        let tolerance = if !self.survives_lost_broker() {
            FaultTolerance::ALL_RESTART
        } else {
            FaultTolerance {
                max_faulty: (needed - 1).min(brokers.saturating_sub(needed)),
                rule: "`min_in_sync` replicas remain, one of them with all records",
            }
        };
        FaultAssumptions::from(tolerance).exclude_if(
            !self.unclean_leader_election,
            FaultFamily::Crashes,
            "no leader can be elected until the last in-sync replica restarts",
        )
    }

    fn roles(&self) -> Vec<Role> {
        let sizes = [(1, "controller"), (self.brokers, "broker"), (self.consumers, "consumer")];
        crate::common::roles(&sizes, self.survives_lost_broker().then_some("broker"))
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        let first_consumer = NodeId(self.brokers + 1);
        let layers = if node.0 >= first_consumer.0 + self.consumers {
            Either::Left(self.log.routed_producer::<Never>(self.acks != Acks::None, 1))
        } else if node.0 <= self.brokers {
            let settings = |partition| ServerSettings {
                controller: CONTROLLER,
                brokers: self.brokers,
                acks: self.acks,
                offset_acks: self.offset_acks,
                min_insync_replicas: self.min_insync_replicas,
                unclean_leader_election: self.unclean_leader_election,
                max_replica_lag: self.max_replica_lag,
                flush_interval: self.flush_interval,
                broker: self.log.broker(Some(partition), first_consumer),
            };
            let server = |partition| IsrServer::new(settings(partition)).over(SharedLink::new());
            Either::Right(Either::Left(PerPartition::new(self.log.partitions, server)))
        } else {
            Either::Right(Either::Right(self.log.routed_consumer(first_consumer, 1)))
        };
        layers.offering()
    }
}

impl InSyncReplicasSettings {
    fn validate(&mut self, reader: &dyn Reader) {
        let brokers = u64::from(self.brokers);
        let total = brokers + u64::from(self.consumers);
        if !reader.has_nodes_excluding("the controller", "brokers", brokers)
            || !reader.has_nodes_excluding("the controller and the brokers", "consumers", total)
        {
            self.brokers = 1;
            self.consumers = 1;
        } else if self.acks == Acks::All && self.min_insync_replicas > self.brokers {
            let title = "`min_in_sync` exceeds the number of brokers, so no record can be accepted";
            reader.error(
                ErrorKind::OutOfRange,
                "min_in_sync",
                title,
                format!("`brokers` is {}", self.brokers),
            );
        }
        self.log.validate(self.consumers, reader);
    }
}
