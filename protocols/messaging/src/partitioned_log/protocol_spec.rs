//! `PartitionedLog`: a Kafka-style log with one broker and consumer groups.

use alloc::vec::Vec;

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::property::Metric;
use kernel::property::MetricUnit;

use super::log_settings::LogSettings;
use super::{Broker, LogConsumer};
use crate::common::{BROKER, fit_consumers, roles};
use crate::{Messaging, MessagingCluster, Producer};

/// The settings of `PartitionedLog`.
#[derive(Clone, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(..LogSettings::MARKS)]
pub struct PartitionedLogSettings {
    /// Number of consumers, starting at node 1. Node 0 is the broker, and the remaining nodes are
    /// producers.
    #[setting(default = 1, range = 1..=MAX_COUNT, map = fit_consumers(consumers, reader))]
    consumers: u32,
    #[setting(flatten)]
    log: LogSettings,
}

impl ProtocolSpec for PartitionedLogSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PartitionedLog",
        description: "Kafka-style partitioned log with consumer groups",
        main_settings: &["consumers", "partitions", "idempotent", "durability", "commit"],
        messages: MessageComplexity::Approximate("6 per record"),
        source: "Kreps, Narkhede, Rao 2011",
        layers: &["Producer, Broker or Member"],
        fault_model: FaultModel::CrashRecovery,
        // A message that a producer sent before its restart can arrive after a newer one.
        not_guaranteed: &["key_order"],
        warning_marks: &["poll_overdue", "offset_reset_to_latest", "offset_missing"],
        warning_settings: &[
            ("poll_overdue", "poll_max"),
            ("offset_reset_to_latest", "offset_reset"),
            ("offset_missing", "offset_reset"),
        ],
        metrics: &[
            Metric::gauge("lag", "consumer lag: records that a group has not read"),
            Metric::gauge(
                "log_bytes",
                "size of the log in bytes, if `retention` or `disk` limits it",
            )
            .with_unit(MetricUnit::Size),
        ],
        template: Template {
            parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
            ..Template::LONG_DEADLINE
        },
        disk_settings: &[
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
        FaultTolerance::ALL_RESTART.into()
    }

    fn roles(&self) -> Vec<Role> {
        roles(&[(1, "broker"), (self.consumers, "consumer")], None)
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        let layers = if node.0 > self.consumers {
            Either::Left(Producer::new(self.log.producer()))
        } else if node == BROKER {
            Either::Right(Either::Left(Broker::new(self.log.broker(None, NodeId(1)))))
        } else {
            Either::Right(Either::Right(LogConsumer::new(self.log.consumer(NodeId(1)))))
        };
        layers.offering()
    }
}

impl PartitionedLogSettings {
    fn validate(&self, reader: &dyn Reader) {
        self.log.validate(self.consumers, reader);
    }
}
