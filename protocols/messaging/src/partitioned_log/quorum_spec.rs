//! `QuorumLog`: a partitioned log with one Raft group per partition.

use alloc::vec::Vec;

use base::MAX_COUNT;
use consensus::raft::{Raft, Settings as RaftConfig};
use kernel::prelude::*;
use links::IdentityLink;

use super::log_settings::LogSettings;
use super::per_partition::preferred_leaders;
use super::{PartitionedLogSettings, PerPartition, QuorumBroker};
use crate::{Messaging, MessagingCluster};

/// The settings of `QuorumLog`.
#[derive(Clone, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    ..RaftConfig::MARKS,
    ..LogSettings::MARKS,
)]
pub struct QuorumLogSettings {
    /// Number of brokers, starting at node 0.
    #[setting(default = 3, range = 1..=MAX_COUNT)]
    brokers: u32,
    /// Number of consumers, after the brokers; the remaining nodes are producers.
    #[setting(default = 1, range = 1..=MAX_COUNT)]
    consumers: u32,
    #[setting(value = LogSettings::read_with(reader, true))]
    log: LogSettings,
    /// Raft settings of the brokers.
    raft: RaftConfig,
}

impl ProtocolSpec for QuorumLogSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "QuorumLog",
        description: "partitioned log replicated with Raft (Redpanda)",
        main_settings: &["brokers", "consumers", "partitions", "idempotent", "commit"],
        messages: MessageComplexity::Approximate("6 per record, plus 2*(brokers-1) per write"),
        source: "Ongaro 2014; Redpanda",
        layers: &["Client or Broker", "Raft beside IdentityLink"],
        fault_model: FaultModel::CrashRecovery,
        // A message that a producer sent before its restart can arrive after a newer one.
        not_guaranteed: &["key_order"],
        warning_marks: &["poll_overdue", "offset_reset_to_latest", "offset_missing"],
        warning_settings: &[
            ("poll_overdue", "poll_max"),
            ("offset_reset_to_latest", "offset_reset"),
            ("offset_missing", "offset_reset"),
        ],
        metrics: PartitionedLogSettings::INFO.metrics,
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
        FaultTolerance::majority(self.brokers).into()
    }

    fn roles(&self) -> Vec<Role> {
        let sizes = [(self.brokers, "broker"), (self.consumers, "consumer")];
        crate::common::roles(&sizes, Some("broker"))
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        let first_consumer = NodeId(self.brokers);
        let layers = if node.0 >= first_consumer.0 + self.consumers {
            Either::Left(self.log.routed_producer(true, self.brokers))
        } else if node.0 < self.brokers {
            let settings = RaftConfig { members: Some(self.brokers), ..self.raft };
            let replica = |partition| {
                let is_preferred =
                    preferred_leaders(partition, self.brokers).next() == Some(node.0);
                let raft = Raft::new(settings).campaign_at_start(is_preferred);
                QuorumBroker::new(self.log.broker(Some(partition), first_consumer))
                    .over(raft.beside(IdentityLink::new()))
            };
            Either::Right(Either::Left(PerPartition::new(self.log.partitions, replica)))
        } else {
            Either::Right(Either::Right(self.log.routed_consumer(first_consumer, self.brokers)))
        };
        layers.offering()
    }
}

impl QuorumLogSettings {
    fn validate(&mut self, reader: &dyn Reader) {
        let brokers = u64::from(self.brokers);
        let total = brokers + u64::from(self.consumers);
        if !reader.has_nodes("brokers", brokers) || !reader.has_nodes("consumers", total) {
            self.brokers = 1;
            self.consumers = 1;
        }
        self.log.validate(self.consumers, reader);
    }
}
