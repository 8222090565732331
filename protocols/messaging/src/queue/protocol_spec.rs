//! `Queue`: a message broker between producers and competing consumers.

use alloc::format;
use alloc::vec::Vec;

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::property::Metric;
use kernel::property::MetricUnit;
use kernel::random::Sampler;
use kernel::settings::Variation;

use super::declarations::{Declarations, Queues, check_names};
use super::{
    AckMode, Broker, BrokerSettings, ConfirmMode, Consumer, ConsumerSettings, MirrorSettings,
    Overflow, PollSettings, QueueLimit, QueueOrdering, StoreMode, StoreSettings,
};
use crate::common::{
    BROKER, NEED_IDEMPOTENCE, ProducerParameters, check_group, response_body, roles,
};
use crate::partitioned_log::EventStyle;
use crate::{
    Durability, MessageBody, Messaging, MessagingCluster, Producer, ProducerSettings,
    PublishStrategy, UnknownVersionPolicy,
};

/// The properties that require every message to be processed.
const NEED_PROCESSING: &[&str] = &["no_lost_message", "no_lost_event", "every_reply_received"];

/// The settings of `Queue`.
#[derive(Clone, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    redelivered = "the broker redelivered a message after a failed attempt",
    visibility_timeout = "the visibility timeout (`visibility`) expired before the consumer \
        acknowledged a message",
    processing_failed = "a consumer failed to process a message",
    field_missing = "a message lacked a field that its consumer needs",
    version_unknown = "a consumer received a message with an unsupported version",
    inbox_duplicate = "an inbox or the idempotency store already contained a message, so the \
        duplicate was skipped",
    heartbeat_missed = "a consumer missed its heartbeats, so the broker requeued its messages",
    failover = "the mirror took over from the primary broker",
    reply_unknown = "a producer received a duplicate reply, or one for an unknown request",
    publish_forbidden = "a producer was not authorized to publish to an exchange or queue",
    message_too_large = "the broker rejected a message larger than `size_max`",
    read_forbidden = "a consumer was not authorized to read a queue",
    unroutable = "a message matched no queue and was dropped, or rejected if it was mandatory",
    dead_letter_cycle = "a dead letter was discarded instead of returning to a queue that had \
        expired or dropped it",
    broker_message_rejected = "a node received an unexpected message"
)]
pub struct QueueSettings {
    /// Product whose defaults apply. `RabbitMq`: `visibility: "30min"`, `heartbeat_every: "30s"`,
    /// `overflow: DropOldest`. `Sqs`: `poll_every: "100ms"`. Both: `idempotent: false`. Default:
    /// none.
    like: Option<Product>,
    #[setting(flatten, from = Declarations, map = Queues::new(queues, reader))]
    queues: Queues,
    /// Durability of a message when the broker confirms it. With `AtReplica`, the node after the
    /// consumers mirrors the broker and takes over if it fails.
    #[setting(default = OnDisk)]
    durability: ConfirmLevel,
    /// Group commit interval of the broker. Default: write each message individually, or never with
    /// `durability: InMemory`.
    #[setting(name = "flush_every", positive, vary = ["1ms", "20ms"])]
    flush_interval: Option<SimDuration>,
    /// Whether the broker relays messages to available consumers without storing them.
    #[setting(default = false)]
    transient: bool,
    /// How long a producer retransmits a message: not at all, or until the message is accepted,
    /// delivered or processed.
    #[setting(name = "wait", default = UntilAccepted, vary = [UntilDelivered, UntilProcessed])]
    confirm_mode: ConfirmMode,
    /// Time at which a consumer acknowledges a message.
    #[setting(name = "acknowledge", default = AfterProcessing, vary = [OnReceipt])]
    #[setting(forfeits = NEED_PROCESSING)]
    ack_mode: AckMode,
    /// Visibility timeout, after which an unacknowledged message is redelivered.
    #[setting(name = "visibility", default = { Product::visibility_timeout(like) }, positive, vary = ["1s", "5s"])]
    visibility_timeout: SimDuration,
    /// Heartbeat interval; the broker requeues the messages of a consumer that misses two
    /// heartbeats or restarts.
    /// Default: no heartbeats.
    #[setting(map = heartbeat_interval.or(Product::heartbeat_interval(like)))]
    #[setting(name = "heartbeat_every", positive, vary = ["200ms", "1s"])]
    heartbeat_interval: Option<SimDuration>,
    /// Number of failed deliveries before a message is dead-lettered. Default: unlimited.
    #[setting(name = "attempts", range = 1..=MAX_COUNT, vary = [1, 3], forfeits = NEED_PROCESSING)]
    max_attempts: Option<u32>,
    /// Whether the broker deduplicates retransmitted messages.
    #[setting(default = { like.is_none() }, vary = [false], forfeits = NEED_IDEMPOTENCE)]
    idempotent: bool,
    /// Maximum message size; larger messages are rejected. Default: unlimited.
    #[setting(name = "size_max", size)]
    max_message_size: Option<u64>,
    /// Maximum number of unacknowledged messages per consumer. Default: unlimited.
    #[setting(range = 1..=MAX_COUNT, vary = [1, 2, 10])]
    prefetch: Option<u32>,
    /// Maximum number of undelivered messages per queue. Default: unlimited.
    #[setting(range = 1..=MAX_COUNT, vary = [1, 3])]
    limit: Option<u32>,
    /// Maximum total body size of the undelivered messages in a queue. Default: unlimited.
    #[setting(size)]
    limit_bytes: Option<u64>,
    /// Behavior of a full queue: reject the new message, or drop the oldest ones. Default:
    /// `Reject`.
    #[setting(from = Option<Overflow>, map = overflow.unwrap_or(Product::overflow(like)))]
    overflow: Overflow,
    /// Messages that are delivered one at a time, in order: none, those with the same key, or all.
    /// `SingleActive` instead delivers to one consumer at a time, up to `prefetch`.
    #[setting(default = Off, vary = [ByKey, Total])]
    order: QueueOrdering,
    /// Processing time per message. Default: zero.
    #[setting(name = "processing", vary = [Uniform(min: "0s", max: "20ms")])]
    processing_time: Option<Sampler>,
    /// Probability that an attempt to process a message fails.
    #[setting(name = "failure", default = 0, vary = [0.2])]
    failure_probability: Probability,
    /// Whether consumers deduplicate messages with an inbox that is written atomically with each
    /// effect.
    #[setting(default = false, vary = [true])]
    inbox: bool,
    /// Inbox that all consumers share, on the node before the producers: a database that commits
    /// each message ID with its effect, or a store that is read before the effect and written
    /// afterward. Default: none.
    idempotency_store: Option<StoreMode>,
    /// Handling of a message with an unsupported version (`headers: ["version=2"]`): drop it, fail,
    /// or stop until a restart upgrades the consumer. Default: all versions are supported.
    #[setting(name = "on_unknown_version")]
    unknown_version: Option<UnknownVersionPolicy>,
    /// Whether a message carries all data, or consumers must query the producer for it.
    #[setting(default = Fat, vary = [Thin])]
    events: EventStyle,
    /// Size of the producer's response to such a query. Default: negligible.
    #[setting(name = "response_size", size, from = Option<u64>)]
    #[setting(map = response_body(details_size, reader))]
    details_size: MessageBody,
    /// Polling interval of consumers while the queue is empty. Default: the broker pushes messages.
    #[setting(name = "poll_every", positive, vary = ["50ms", "200ms"], forfeits = &["quiescent"])]
    #[setting(map = poll_interval.or(Product::poll_interval(like)))]
    poll_interval: Option<SimDuration>,
    /// Long-polling time: how long the broker holds a poll while the queue is empty.
    #[setting(default = "0s", vary = ["100ms"])]
    poll_wait: SimDuration,
    #[setting(flatten)]
    producer: ProducerParameters,
    /// Method for publishing the event of a state change: transactional outbox, a dual write in
    /// either order, or two-phase commit with a database, which is the node after the consumers.
    #[setting(name = "publishing", default = Outbox)]
    strategy: PublishStrategy,
    /// Whether producers persist their pending requests, so that they can match replies after a
    /// restart.
    #[setting(default = true)]
    persist_requests: bool,
}

impl ProtocolSpec for QueueSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Queue",
        description: "message queue with competing consumers (RabbitMQ, SQS)",
        main_settings: &[
            "like",
            "consumers",
            "durability",
            "acknowledge",
            "visibility",
            "prefetch",
        ],
        messages: MessageComplexity::Approximate("4 per message"),
        source: "AMQP 0-9-1; Amazon SQS",
        layers: &["Producer, Broker or Consumer"],
        fault_model: FaultModel::CrashRecovery,
        // After a visibility timeout, a consumer may still hold a message that the broker no longer
        // counts.
        fault_free_only: &["bounded_buffer"],
        not_guaranteed: &["key_order", "partition_order", "every_record_replayed", "exact_counts"],
        warning_marks: &["visibility_timeout", "heartbeat_missed", "failover", "dead_letter_cycle"],
        warning_settings: &[("visibility_timeout", "visibility")],
        metrics: &[
            Metric::gauge(
                "depth",
                "queue depth: messages at the broker, including unacknowledged ones",
            ),
            Metric::gauge(
                "queue_bytes",
                "size of the queued messages in bytes, if `limit_bytes` limits it",
            )
            .with_unit(MetricUnit::Size),
            Metric::gauge("buffer", "messages that a consumer has received but not processed"),
            Metric::gauge(
                "in_doubt",
                "prepared transactions whose outcome is unknown to the database or the broker",
            ),
        ],
        template: Template {
            parameters: "order: ByKey, in_flight: 1, visibility: \"1s\", inbox: true",
            ..Template::LONG_DEADLINE
        },
        disk_settings: &["consumers", "queues.name", "durability", "idempotency_store"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MessagingCluster<Messaging>;
    type Links = FairLoss;

    fn check(&self, operation: &dyn Reader, request: &Req<Self::Port>) {
        check_group(operation, request, 0);
        let Either::Left(request) = request else {
            return;
        };
        check_names(operation, request, self.queues.routes.as_ref());
    }

    fn instrumentation(&self) -> Instrumentation {
        Instrumentation {
            starts_own_operations: self.queues.has_events(),
            ..Instrumentation::default()
        }
    }

    fn sample_operations(&self, _: &[Req<Self::Port>]) -> Option<&'static [Variation]> {
        // A broker with named queues drops an unroutable message unless it is mandatory.
        const ROUTED: &[Variation] =
            &[Variation::of(&[r#"Publish(key: "extra", mandatory: true)"#])];
        self.queues.routes.is_some().then_some(ROUTED)
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        self.expendable_role()
            .map_or(FaultTolerance::ALL_RESTART, |(_, tolerance)| tolerance)
            .into()
    }

    fn roles(&self) -> Vec<Role> {
        let sizes = [
            (1, "broker"),
            (self.queues.consumers, "consumer"),
            (self.mirror().is_some().into(), "mirror"),
            (self.database().is_some().into(), "database"),
            (self.store_node().is_some().into(), "store"),
        ];
        roles(&sizes, self.expendable_role().map(|(name, _)| name))
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        let last_server = self.store_node().or(self.auxiliary_node());
        let is_producer = node > last_server.unwrap_or(NodeId(self.queues.consumers));
        let layers = if is_producer || Some(node) == self.database() {
            Either::Left(Producer::new(self.producer()))
        } else if node == BROKER || Some(node) == self.auxiliary_node() {
            Either::Right(Either::Left(Broker::new(self.broker())))
        } else {
            Either::Right(Either::Right(Consumer::new(self.consumer(node))))
        };
        layers.offering()
    }
}

/// The durability of a message at the time that the broker confirms it.
#[derive(Clone, Copy, Debug, PartialEq, macros::Settings)]
enum ConfirmLevel {
    OnDisk,
    InMemory,
    AtReplica,
}

/// A broker product, which determines the defaults of several settings.
#[derive(Clone, Copy, Debug, PartialEq, macros::Settings)]
enum Product {
    RabbitMq,
    Sqs,
}

impl Product {
    /// Returns the default of RabbitMQ's `consumer_timeout`, or else of SQS's `VisibilityTimeout`.
    fn visibility_timeout(like: Option<Product>) -> SimDuration {
        match like {
            Some(Product::RabbitMq) => SimDuration::from_secs(30 * 60),
            _ => SimDuration::from_secs(30),
        }
    }

    /// Returns the default heartbeat interval. RabbitMQ uses half of its heartbeat timeout.
    fn heartbeat_interval(like: Option<Product>) -> Option<SimDuration> {
        (like == Some(Product::RabbitMq)).then_some(SimDuration::from_secs(30))
    }

    fn overflow(like: Option<Product>) -> Overflow {
        match like {
            Some(Product::RabbitMq) => Overflow::DropOldest,
            _ => Overflow::Reject,
        }
    }

    /// Returns the default polling interval. SQS cannot push messages, and leaves the interval to
    /// the application.
    fn poll_interval(like: Option<Product>) -> Option<SimDuration> {
        (like == Some(Product::Sqs)).then_some(SimDuration::from_millis(100))
    }
}

impl QueueSettings {
    /// Returns the broker's mirror, which is the node after the consumers.
    fn mirror(&self) -> Option<NodeId> {
        (self.durability == ConfirmLevel::AtReplica).then_some(NodeId(self.queues.consumers + 1))
    }

    /// Returns the role whose nodes may crash permanently, and their number.
    ///
    /// The broker must restart if it is the only one. A producer must restart because it holds the
    /// only copy of a message until the broker accepts that message.
    fn expendable_role(&self) -> Option<(&'static str, FaultTolerance)> {
        let (role, max_faulty, rule) = if self.queues.routes.is_some() {
            return None;
        } else if self.mirror().is_some() {
            ("broker", 1, "the broker's mirror survives")
        } else if self.heartbeat_interval.is_some() {
            ("consumer", self.queues.consumers - 1, "one consumer survives")
        } else {
            return None;
        };
        Some((role, FaultTolerance { max_faulty, rule }))
    }

    /// Returns the database for two-phase commit, which is the node after the consumers.
    fn database(&self) -> Option<NodeId> {
        (self.strategy == PublishStrategy::TwoPhaseCommit)
            .then_some(NodeId(self.queues.consumers + 1))
    }

    /// Returns the mirror broker or the database, if there is one.
    fn auxiliary_node(&self) -> Option<NodeId> {
        self.mirror().or(self.database())
    }

    /// Returns the idempotency store, which is the node after the consumers and the auxiliary node.
    fn store_node(&self) -> Option<NodeId> {
        let previous = self.auxiliary_node().map_or(self.queues.consumers, |node| node.0);
        self.idempotency_store.map(|_| NodeId(previous + 1))
    }

    fn validate(&self, reader: &dyn Reader) {
        let requesters = self.queues.queues.iter().filter_map(|queue| queue.requester);
        let requesters: Vec<NodeId> = requesters.collect();
        for (conflicts, keyword) in
            [(self.ack_mode == AckMode::OnReceipt, "acknowledge"), (self.transient, "transient")]
        {
            if conflicts && !requesters.is_empty() {
                let title = "replies require acknowledgment after processing";
                let label = "remove this, or the queue's `requester`";
                reader.error(ErrorKind::Missing, keyword, title, label);
            }
        }
        self.report_conflicts(reader);
        for (node, keyword, role) in [
            (self.mirror(), "durability", "the broker's mirror"),
            (self.database(), "publishing", "the database"),
            (self.store_node(), "idempotency_store", "the idempotency store"),
        ] {
            let Some(NodeId(node)) = node else {
                continue;
            };
            reader.has_nodes_excluding("the broker", keyword, node.into());
            if requesters.contains(&NodeId(node)) {
                let title = format!("node {node} is {role} and cannot send requests");
                let label = format!("each `requester` must be greater than {node}");
                reader.error(ErrorKind::OutOfRange, "queues", title, label);
            }
        }
    }

    /// Reports parameters that exclude each other.
    fn report_conflicts(&self, reader: &dyn Reader) {
        let conflict =
            |keyword, title, label| reader.error(ErrorKind::Conflict, keyword, title, label);
        let polls = self.poll_interval.is_some();
        let batches = self.producer.batching.is_some();
        let confirms_late =
            matches!(self.confirm_mode, ConfirmMode::UntilDelivered | ConfirmMode::UntilProcessed);
        let has_groups = matches!(self.order, QueueOrdering::ByKey | QueueOrdering::Total);
        if has_groups && self.like == Some(Product::RabbitMq) {
            let title =
                "RabbitMQ does not hold back a message until its predecessor is acknowledged";
            conflict("order", title, "use `SingleActive`, or remove `like`");
        }
        if polls && self.order == QueueOrdering::SingleActive {
            let title = "a single active consumer cannot poll";
            conflict("order", title, "use `Total`, or push messages");
        }
        if polls && self.transient {
            let title = "a transient broker cannot be polled";
            conflict("poll_every", title, "remove this or `transient`");
        }
        if polls && self.prefetch.is_some() {
            let title = "a polling consumer holds one message at a time";
            conflict("poll_every", title, "remove this or `prefetch`");
        }
        if !polls && self.poll_wait > SimDuration::ZERO {
            let title = "`poll_wait` has no effect without polling";
            conflict("poll_wait", title, "requires `poll_every`");
        }
        if batches && self.transient {
            let title = "a transient broker does not accept batches";
            conflict("batching", title, "remove this or `transient`");
        }
        if batches && confirms_late {
            let title = "the broker confirms a batch as soon as it accepts it";
            conflict("batching", title, "remove this or `wait`");
        }
        if self.inbox && self.idempotency_store.is_some() {
            let title = "the idempotency store replaces the inboxes of the consumers";
            conflict("inbox", title, "remove this or `idempotency_store`");
        }
        if self.queues.has_events() && self.database().is_some() {
            let title = "consumers cannot publish with two-phase commit";
            conflict("publishing", title, "remove this or `emits`");
        } else if self.queues.has_events()
            && self.idempotency_store == Some(StoreMode::Transactional)
            && self.strategy != PublishStrategy::Outbox
        {
            let title = "a transactional store publishes events from its outbox";
            conflict("publishing", title, "remove this, or use `inbox: true` instead of the store");
        }
        if self.database().is_some()
            && (batches || self.transient || confirms_late || self.mirror().is_some())
        {
            let title = "two-phase commit requires single messages that one broker stores until \
                they are processed";
            let label = "remove the conflicting setting, or change `publishing`";
            conflict("publishing", title, label);
        }
    }

    /// Returns the settings of the broker and its mirror.
    #[must_use]
    pub fn broker(self) -> BrokerSettings {
        BrokerSettings {
            mirror: self.mirror().map(|mirror| MirrorSettings {
                primary: BROKER,
                mirror,
                retry_interval: self.producer.retry_interval,
            }),
            queues: self.queues.queues,
            routes: self.queues.routes,
            durability: match self.durability {
                ConfirmLevel::OnDisk | ConfirmLevel::AtReplica => Durability::OnDisk,
                ConfirmLevel::InMemory => Durability::InMemory,
            },
            poll_wait: self.poll_interval.map(|_| self.poll_wait),
            limit: QueueLimit { messages: self.limit, bytes: self.limit_bytes },
            flush_interval: self.flush_interval,
            transient: self.transient,
            confirm_mode: self.confirm_mode,
            heartbeat_interval: self.heartbeat_interval,
            visibility_timeout: self.visibility_timeout,
            max_attempts: self.max_attempts,
            idempotent: self.idempotent,
            max_message_size: self.max_message_size,
            prefetch: self.prefetch,
            overflow: self.overflow,
            order: self.order,
        }
    }

    fn consumer(self, node: NodeId) -> ConsumerSettings {
        let is_store = Some(node) == self.store_node();
        let emits = self.queues.event(node);
        let publishes = match self.idempotency_store {
            Some(StoreMode::Transactional) => is_store && self.queues.has_events(),
            _ => emits.is_some(),
        };
        let store = self.store_node().zip(self.idempotency_store);
        let poll_interval = if is_store { None } else { self.poll_interval };
        ConsumerSettings {
            emits,
            producer: publishes.then(|| self.producer()),
            store: store.map(|(node, mode)| StoreSettings {
                node,
                mode,
                retry_interval: self.producer.retry_interval,
            }),
            broker: BROKER,
            mirror: self.mirror(),
            reconnects: self.heartbeat_interval.is_some() && !is_store,
            receipts: self.confirm_mode == ConfirmMode::UntilDelivered,
            polling: poll_interval.map(|interval| PollSettings {
                interval,
                retry_interval: self.poll_wait.saturating_add(self.producer.retry_interval),
            }),
            fields: self.queues.field_policy(node),
            ack_mode: self.ack_mode,
            prefetch: self.prefetch,
            processing_time: self.processing_time,
            failure_probability: self.failure_probability,
            inbox: self.inbox || is_store,
            unknown_version: self.unknown_version,
            events: self.events,
        }
    }

    fn producer(&self) -> ProducerSettings {
        ProducerSettings {
            mirror: self.mirror(),
            await_confirms: self.confirm_mode != ConfirmMode::No,
            database: self.database(),
            persist_requests: self.persist_requests,
            ..self.producer.settings(self.strategy, self.details_size)
        }
    }
}
