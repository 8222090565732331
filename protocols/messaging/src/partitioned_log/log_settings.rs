//! The scenario parameters that all partitioned logs share.

use alloc::format;
use core::marker::PhantomData;

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::random::Sampler;
use kernel::text::Text;

use super::in_sync::Message as ClusterMessage;
use super::{
    BrokerSettings, CommitMode, ConsumerGroups, ConsumerLink, EventStyle, LeaderRouter,
    LogConsumer, LogConsumerSettings, LogLimits, OffsetReset, Partitioned, PartitionedProducer,
    Partitioner, RebalanceProtocol, Retention,
};
use crate::common::{BROKER, NEED_IDEMPOTENCE, ProducerParameters, check_group, response_body};
use crate::{
    Durability, IndicationOnly, MAX_QUEUES, MessageBody, Messaging, MessagingCluster,
    MessagingRequest, ProducerSettings, PublishStrategy, UnknownVersionPolicy,
};

/// The maximum number of consumer groups.
const GROUPS_MAX: u8 = u8::MAX - MAX_QUEUES;

/// The link of a replicated log. `N` is the type of the messages of its consensus protocol, if any.
type ClusterLink<N> = Link<Partitioned<Either<N, ClusterMessage>>, FairLoss>;

/// The settings shared by replicated and unreplicated logs.
#[derive(Clone, Debug, macros::Settings)]
#[settings(context = has_replicas: bool = false)]
#[marks(
    rebalanced = "a consumer group rebalanced its partitions",
    commit_rejected = "an offset commit was rejected because the partition has been reassigned",
    poll_overdue = "a consumer did not poll within `poll_max` and left its group",
    version_unknown = "a consumer received a record with an unsupported version",
    broker_message_rejected = "a node received an unexpected message",
    offset_reset_to_latest = "a group whose committed offset was missing or out of range skipped \
        the existing records (`offset_reset: Latest`)",
    offset_missing = "a consumer stopped because its group has no offset (`offset_reset: None`)"
)]
pub(super) struct LogSettings {
    /// Number of consumer groups; consumers are assigned round-robin, and each group reads all
    /// records.
    #[setting(default = 1, range = 1..=GROUPS_MAX)]
    groups: u8,
    /// Whether the `groups` are the stages of a stream pipeline: each group writes its records to
    /// another topic, which the next group reads.
    #[setting(name = "pipeline", default = false)]
    is_pipeline: bool,
    /// Number of partitions per topic; each is assigned to one consumer per group.
    #[setting(default = 4, range = 1..=10_000, vary = [1, 2, 8])]
    pub(super) partitions: u32,
    /// Partitioner: by the hash of the key, or round-robin.
    #[setting(default = ByKey, vary = [RoundRobin], forfeits = &["key_order", "exact_counts"])]
    partitioner: Partitioner,
    /// Whether the broker deduplicates retried records (idempotent producer).
    #[setting(default = true, vary = [false], forfeits = NEED_IDEMPOTENCE)]
    idempotent: bool,
    /// Durability of a message when the broker confirms it.
    #[setting(default = OnDisk, when = !has_replicas, otherwise = Durability::OnDisk)]
    durability: Durability,
    /// Time at which a consumer commits its offset: before processing, after processing, or
    /// atomically with the result.
    #[setting(name = "commit", default = AfterProcessing, vary = [WithResult])]
    commit_mode: CommitMode,
    /// Start position of a group without a valid offset: the earliest record, the end of the log,
    /// or none (its consumers stop).
    #[setting(default = Earliest)]
    offset_reset: OffsetReset,
    /// Whether consumers count the records per key. The counts are stored on their local disks or,
    /// with `commit: WithResult`, atomically with the offset.
    #[setting(name = "counts", default = false, vary = [true])]
    count_by_key: bool,
    /// Maximum number of records per fetch. Several records are also limited to 32 KiB in total.
    #[setting(name = "batch", default = 10, range = 1..=MAX_COUNT, vary = [1, 2])]
    max_poll_records: u32,
    /// Session timeout, after which a silent consumer loses its partitions; heartbeats are sent
    /// three times per session.
    #[setting(name = "session", default = "9s", positive, vary = ["1s", "3s"])]
    session_timeout: SimDuration,
    /// Maximum time to process one fetch before the consumer leaves its group
    /// (max.poll.interval.ms). Default: unlimited.
    #[setting(name = "poll_max", positive)]
    max_poll_interval: Option<SimDuration>,
    /// Rebalance protocol: revoke all partitions, or move only those that must move.
    #[setting(default = Eager, vary = [Cooperative])]
    rebalance: RebalanceProtocol,
    /// Whether a record carries all data, or consumers must query the producer for it.
    ///
    /// Consumers of a replicated log communicate only with brokers, so they cannot query producers.
    #[setting(default = Fat, vary = [Thin], when = !has_replicas, otherwise = EventStyle::Fat)]
    events: EventStyle,
    /// Size of the producer's response to such a query. Default: negligible.
    #[setting(name = "response_size", size, from = Option<u64>)]
    #[setting(map = response_body(details_size, reader), when = !has_replicas)]
    #[setting(otherwise = MessageBody(0))]
    details_size: MessageBody,
    /// Handling of a record with an unsupported version (`headers: ["version=2"]`): skip it, or
    /// stop until a restart upgrades the consumer. Default: all versions are supported.
    #[setting(name = "on_unknown_version", options = [Drop, Stop])]
    unknown_version: Option<UnknownVersionPolicy>,
    /// Processing time per record. Default: zero.
    #[setting(name = "processing", vary = [Uniform(min: "0s", max: "20ms")])]
    processing_time: Option<Sampler>,
    /// Retention policy. Default: keep all records.
    #[setting(vary = [(time: "100ms", keep_unread: true), (compact: true)])]
    #[setting(forfeits = &["every_record_replayed"])]
    retention: Option<Retention>,
    /// Maximum size of the log, or of each partition if the log is replicated; the broker rejects
    /// records that do not fit. Default: unlimited.
    #[setting(name = "disk", size)]
    max_bytes: Option<u64>,
    /// Maximum number of unconsumed records per partition; the broker rejects further records.
    /// Default: unlimited.
    #[setting(name = "backlog", range = 1..=MAX_COUNT, vary = [1, 3])]
    max_lag: Option<u32>,
    #[setting(flatten)]
    producer: ProducerParameters,
    /// Method for publishing the event of a state change: transactional outbox, or a dual write in
    /// either order.
    #[setting(name = "publishing", default = Outbox, options = [Outbox, StateFirst, EventFirst])]
    strategy: PublishStrategy,
}

impl LogSettings {
    /// Reports parameters that conflict with each other or with the number of consumers.
    pub(super) fn validate(&self, consumers: u32, reader: &dyn Reader) {
        if consumers < u32::from(self.groups) {
            let title = format!("{} groups need at least as many consumers", self.groups);
            let label = format!("`consumers` is {consumers}");
            reader.error(ErrorKind::OutOfRange, "groups", title, label);
        }
        if self.is_pipeline && self.groups < 2 {
            let title = "a pipeline needs at least two stages";
            reader.error(
                ErrorKind::OutOfRange,
                "pipeline",
                title,
                "set `groups` to the number of stages",
            );
        }
        if self.commit_mode == CommitMode::WithResult
            && self.unknown_version == Some(UnknownVersionPolicy::Drop)
        {
            let title = "`on_unknown_version: Drop` cannot be combined with `commit: WithResult`";
            let label = "use `Stop`, or change `commit`";
            reader.error(ErrorKind::OutOfRange, "on_unknown_version", title, label);
        }
    }

    const fn groups(&self, first_consumer: NodeId) -> ConsumerGroups {
        ConsumerGroups {
            count: self.groups,
            first_consumer,
            partitions: self.partitions,
            is_pipeline: self.is_pipeline,
        }
    }

    /// Returns the settings of a broker that leads `partition`, or all partitions. The consumers
    /// start at `first_consumer`.
    pub(super) fn broker(&self, partition: Option<u32>, first_consumer: NodeId) -> BrokerSettings {
        BrokerSettings {
            partition,
            partitioner: self.partitioner,
            idempotent: self.idempotent,
            durability: self.durability,
            groups: self.groups(first_consumer),
            offset_reset: self.offset_reset,
            commit_mode: self.commit_mode,
            count_by_key: self.count_by_key,
            max_poll_records: self.max_poll_records,
            session_timeout: self.session_timeout,
            rebalance: self.rebalance,
            retention: self.retention.clone().unwrap_or_default(),
            limits: LogLimits { max_bytes: self.max_bytes, max_lag: self.max_lag },
        }
    }

    /// Returns the settings of a consumer. The consumers start at `first_consumer`.
    pub(super) fn consumer(self, first_consumer: NodeId) -> LogConsumerSettings {
        let heartbeat_nanos = (self.session_timeout.as_nanos() / 3).max(1);
        LogConsumerSettings {
            broker: BROKER,
            has_partition_leaders: false,
            groups: self.groups(first_consumer),
            commit_mode: self.commit_mode,
            count_by_key: self.count_by_key,
            events: self.events,
            unknown_version: self.unknown_version,
            processing_time: self.processing_time,
            heartbeat_interval: SimDuration::from_nanos(heartbeat_nanos),
            max_poll_interval: self.max_poll_interval,
            max_poll_records: self.max_poll_records,
            rebalance: self.rebalance,
        }
    }

    /// Returns the settings of a producer.
    pub(super) fn producer(&self) -> ProducerSettings {
        self.producer.settings(self.strategy, self.details_size)
    }

    /// Returns the layers of a producer of a replicated log. The nodes `0..controllers` announce
    /// the partition leaders.
    pub(super) fn routed_producer<N: Payload>(
        &self,
        await_confirms: bool,
        controllers: u32,
    ) -> impl Protocol<Offers = Messaging, Needs = ClusterLink<N>> + use<N> {
        let settings = ProducerSettings { await_confirms, ..self.producer() };
        PartitionedProducer::new(settings, self.partitioner, self.partitions)
            .over(LeaderRouter::new(controllers, self.partitions))
    }

    /// Returns the layers of a consumer of a replicated log. The nodes `0..controllers` announce
    /// the partition leaders.
    pub(super) fn routed_consumer<N: Payload>(
        self,
        first_consumer: NodeId,
        controllers: u32,
    ) -> impl Protocol<Offers = IndicationOnly<Messaging>, Needs = ClusterLink<N>> {
        let router = LeaderRouter::new(controllers, self.partitions);
        let settings =
            LogConsumerSettings { has_partition_leaders: true, ..self.consumer(first_consumer) };
        LogConsumer::new(settings).over(ConsumerLink(PhantomData)).over(router)
    }

    /// Reports an invalid consumer group, and message options that only queues support. These
    /// options do not apply to a log, which has no exchanges and delivers all records in append
    /// order.
    pub(super) fn check(&self, operation: &dyn Reader, request: &Req<MessagingCluster<Messaging>>) {
        check_group(operation, request, self.groups);
        let Either::Left(MessagingRequest::Publish(publish) | MessagingRequest::Change(publish)) =
            request
        else {
            return;
        };
        let properties = publish.properties.as_deref().cloned().unwrap_or_default();
        let queue_options = [
            ("priority", publish.priority > 0),
            ("poison", publish.poison),
            ("exchange", !properties.exchange.as_str().is_empty()),
            ("headers", !properties.headers.iter().all(is_version_header)),
            ("mandatory", properties.mandatory),
            ("delay", properties.delay > SimDuration::ZERO),
            ("reply_to", publish.reply_to().is_some()),
        ];
        for (field, _) in queue_options.into_iter().filter(|(_, is_set)| *is_set) {
            let title = format!("a log does not support `{field}`");
            let label = match field {
                "headers" => "only `version=2` is supported",
                _ => "supported only by `Queue`",
            };
            operation.error(ErrorKind::Unsupported, field, title, label);
        }
    }
}

/// Returns whether `header` is a version header, the only kind that log consumers support.
fn is_version_header(header: &Text) -> bool {
    header.as_str().starts_with("version=")
}
