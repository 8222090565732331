//! `Queue`: a message broker between producers and competing consumers.

use protocols::link::BatchConfig;
use protocols::messaging::partitioned_log::EventStyle;
use protocols::messaging::queue::{
    AckMode, Broker, BrokerSettings, ConfirmMode, Consumer, ConsumerSettings, FieldPolicy, Message,
    MirrorSettings, Overflow, PollSettings, QueueLimit, QueueOrdering, UnknownVersionPolicy,
};
use protocols::messaging::{
    Durability, MessageBody, Messaging, MessagingCluster, Producer, ProducerSettings,
    PublishStrategy,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::random::Probability;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    self, Code, Diagnostic, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity,
    ProtocolInfo, Template, Variation, delay_distribution, flag, integer, one_of, positive_time,
    probability, size, structure, time,
};
use scenarios::parse_message_body;
use scenarios::port_spec::PortSpec;
use scenarios::protocol_spec::ProtocolSpec;

use super::partitioned_log::check_group;
use super::queue_exchanges::{Queues, check_names, read_queues};

/// Parameters of `Queue`.
#[derive(Clone, Debug)]
pub struct Queue {
    queues: Queues,
    /// The mirror broker or the database, if there is one.
    auxiliary_node: Option<NodeId>,
    broker: BrokerSettings,
    consumer: ConsumerSettings,
    producer: ProducerSettings,
}

/// The broker node of a queue or an unreplicated log.
pub(super) const BROKER: NodeId = NodeId(0);

/// The fault tolerance of a protocol that tolerates no permanent crash. The broker must restart because it is the only
/// one. A producer must restart because it holds the only copy of a message until the broker accepts that message.
pub(super) const ALL_RESTART: FaultTolerance = FaultTolerance {
    max_faulty: 0,
    rule: "every crashed node must restart",
    faultable_nodes: FaultTolerance::ANY_NODE,
};

/// The properties that require every message to be processed.
const NEED_PROCESSING: &[&str] = &["no_lost_message", "no_lost_event", "every_reply_received"];

/// The properties that need an idempotent broker. A broker that is not idempotent enqueues a copy for every retry. This
/// causes duplicates, and the copies can arrive faster than consumers process them.
pub(super) const NEED_IDEMPOTENCE: &[&str] = &[
    "no_duplicate_effect",
    "key_order",
    "partition_order",
    "exact_counts",
    "every_publish_answered",
    "every_reply_received",
];

/// The upper bound for counts in a scenario. Larger values are assumed to be errors.
pub(super) const MAX_COUNT: u32 = 1_000_000;

/// The durability of a message at the time that the broker confirms it.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ConfirmLevel {
    OnDisk,
    InMemory,
    AtReplica,
}

/// Parses the number of consumers.
pub(super) fn read_consumer_count(args: &mut Fields<'_>) -> u32 {
    let doc = "Number of consumers, starting at node 1. Node 0 is the broker, and the remaining nodes are producers.";
    let consumers = args.field("consumers", integer(1..=MAX_COUNT).or(1), doc);
    match args.has_nodes_excluding("the broker", "consumers", consumers.into()) {
        true => consumers,
        false => 1,
    }
}

/// Returns the role of `node` in a cluster with one broker and `consumers` consumers.
pub(super) const fn role(node: NodeId, consumers: u32) -> &'static str {
    match node.0 {
        0 => "broker",
        node if node <= consumers => "consumer",
        _ => "producer",
    }
}

/// Parses `durability`, the durability of a confirmed message.
pub(super) fn read_durability(args: &mut Fields<'_>) -> Durability {
    let accepted = one_of([Durability::OnDisk, Durability::InMemory]).or(Durability::OnDisk);
    let doc = "Durability of a message when the broker confirms it";
    args.field("durability", accepted, doc)
}

/// Parses the producers' batching settings.
pub(super) fn read_batching(args: &mut Fields<'_>) -> Option<BatchConfig> {
    let doc = "Producer-side batching. Default: none.";
    args.optional(
        "batching",
        structure(format::batching)
            .vary(&[r#"(messages: 2, linger: "20ms")"#, r#"(linger: "5ms")"#]),
        doc,
    )
}

/// Parses the producer settings.
pub(super) fn read_producer(args: &mut Fields<'_>) -> ProducerSettings {
    let doc = "Method for publishing the event of a state change: transactional outbox, or a dual write in either order";
    producer_with_strategies(
        args,
        doc,
        [
            PublishStrategy::Outbox,
            PublishStrategy::StateFirst,
            PublishStrategy::EventFirst,
        ],
    )
}

/// Parses the producer settings. `options` lists the allowed values of the `publishing` field, and `announce_doc` is its
/// help text.
fn producer_with_strategies<const N: usize>(
    args: &mut Fields<'_>,
    announce_doc: &'static str,
    options: [PublishStrategy; N],
) -> ProducerSettings {
    let doc = "Time after which a producer retransmits an unconfirmed message";
    let retry_interval = args.field(
        "retry",
        positive_time()
            .or(SimDuration::from_secs(1))
            .vary(&[r#""200ms""#, r#""500ms""#]),
        doc,
    );
    let doc = "Maximum number of unconfirmed messages per producer. Default: unlimited.";
    let max_in_flight = args.optional(
        "in_flight",
        integer(1..=MAX_COUNT).vary(&["1", "2", "4"]),
        doc,
    );
    ProducerSettings {
        broker: BROKER,
        mirror: None,
        await_confirms: true,
        retry_interval,
        max_in_flight,
        batching: None,
        strategy: args.field(
            "publishing",
            one_of(options).or(PublishStrategy::Outbox),
            announce_doc,
        ),
        database: None,
        persist_requests: true,
        details_size: MessageBody(0),
    }
}

impl ProtocolSpec for Queue {
    // After a visibility timeout, a consumer may still hold a message that the broker no longer counts.
    const FAULT_FREE_ONLY: &'static [&'static str] = &["bounded_buffer"];
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Queue",
        description: "message queue with competing consumers (RabbitMQ, SQS)",
        messages: MessageComplexity::Approximate("4 per message"),
        source: "AMQP 0-9-1; Amazon SQS",
        layers: &["Producer, Broker or Consumer"],
    };
    const NOT_GUARANTEED: &'static [&'static str] =
        &["partition_order", "every_record_replayed", "exact_counts"];
    const WARNING_MARKS: &'static [&'static str] =
        &["visibility_timeout", "heartbeat_missed", "failover"];
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "redelivered",
            description: "the broker redelivered a message after a failed attempt",
        },
        MarkInfo {
            name: "visibility_timeout",
            description: "the visibility timeout (`visibility`) expired before the consumer acknowledged a message",
        },
        MarkInfo {
            name: "processing_failed",
            description: "a consumer failed to process a message",
        },
        MarkInfo {
            name: "field_missing",
            description: "a message lacked a field that its consumer needs",
        },
        MarkInfo {
            name: "version_unknown",
            description: "a consumer received a message with an unsupported version",
        },
        MarkInfo {
            name: "inbox_duplicate",
            description: "a consumer found a message in its inbox and skipped the duplicate",
        },
        MarkInfo {
            name: "heartbeat_missed",
            description: "a consumer missed its heartbeats, so the broker requeued its messages",
        },
        MarkInfo {
            name: "failover",
            description: "the mirror took over from the primary broker",
        },
        MarkInfo {
            name: "reply_unknown",
            description: "a producer received a duplicate reply, or one for an unknown request",
        },
        MarkInfo {
            name: "publish_forbidden",
            description: "a producer was not authorized to publish to an exchange or queue",
        },
        MarkInfo {
            name: "message_too_large",
            description: "the broker rejected a message larger than `size_max`",
        },
        MarkInfo {
            name: "read_forbidden",
            description: "a consumer was not authorized to read a queue",
        },
        MarkInfo {
            name: "unroutable",
            description: "a message matched no queue and was dropped, or rejected if it was mandatory",
        },
        MarkInfo {
            name: "broker_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    const GAUGES: &'static [Metric] = &[
        Metric::gauge(
            "depth",
            "queue depth: messages at the broker, including unacknowledged ones",
        ),
        Metric::gauge(
            "queue_bytes",
            "size of the queued messages in bytes, if `limit_bytes` limits it",
        ),
        Metric::gauge(
            "buffer",
            "messages that a consumer has received but not processed",
        ),
        Metric::gauge(
            "in_doubt",
            "prepared transactions whose outcome is unknown to the database or the broker",
        ),
    ];
    const TEMPLATE: Template = Template {
        parameters: "order: ByKey, in_flight: 1, visibility: \"1s\", inbox: true",
        deadline: "10s",
    };
    type Port = MessagingCluster<Messaging>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let queues = read_queues(args);
        let options = [
            ConfirmLevel::OnDisk,
            ConfirmLevel::InMemory,
            ConfirmLevel::AtReplica,
        ];
        let doc = "Durability of a message when the broker confirms it. With `AtReplica`, the node after the consumers \
            mirrors the broker and takes over if it fails.";
        let accepted = args.field("durability", one_of(options).or(ConfirmLevel::OnDisk), doc);
        let doc = "Group commit interval of the broker. Default: write each message individually, or never with `durability: InMemory`.";
        let flush_interval = args.optional(
            "flush",
            positive_time().vary(&[r#""1ms""#, r#""20ms""#]),
            doc,
        );
        let doc = "Whether the broker relays messages to available consumers without storing them";
        let transient = args.field("transient", flag().or(false), doc);
        let confirm_mode = [
            ConfirmMode::No,
            ConfirmMode::UntilAccepted,
            ConfirmMode::UntilDelivered,
            ConfirmMode::UntilProcessed,
        ];
        let doc = "How long a producer retransmits a message: not at all, or until the message is accepted, delivered or processed";
        let confirm_mode = args.field(
            "wait",
            one_of(confirm_mode)
                .or(ConfirmMode::UntilAccepted)
                .vary(&["UntilDelivered", "UntilProcessed"]),
            doc,
        );
        let ack_mode =
            one_of([AckMode::AfterProcessing, AckMode::OnReceipt]).or(AckMode::AfterProcessing);
        let doc = "Time at which a consumer acknowledges a message";
        let ack_mode = args.field(
            "acknowledge",
            ack_mode.vary(&["OnReceipt"]).forfeits(NEED_PROCESSING),
            doc,
        );
        let doc = "Visibility timeout, after which an unacknowledged message is redelivered";
        let visibility_timeout = positive_time().or(SimDuration::from_secs(30));
        let visibility_timeout = args.field(
            "visibility",
            visibility_timeout.vary(&[r#""1s""#, r#""5s""#]),
            doc,
        );
        let doc = "Heartbeat interval; the broker requeues the messages of a consumer that misses two heartbeats. Default: no heartbeats.";
        let heartbeat_interval = args.optional(
            "heartbeat",
            positive_time().vary(&[r#""200ms""#, r#""1s""#]),
            doc,
        );
        let doc =
            "Number of failed deliveries before a message is dead-lettered. Default: unlimited.";
        let max_attempts = args.optional(
            "attempts",
            integer(1..=MAX_COUNT)
                .vary(&["1", "3"])
                .forfeits(NEED_PROCESSING),
            doc,
        );
        let doc = "Whether the broker deduplicates retransmitted messages";
        let idempotent = args.field(
            "idempotent",
            flag().or(true).vary(&["false"]).forfeits(NEED_IDEMPOTENCE),
            doc,
        );
        let doc = "Maximum message size; larger messages are rejected. Default: unlimited.";
        let max_message_size = args.optional("size_max", size(), doc);
        let doc = "Maximum number of unacknowledged messages per consumer. Default: unlimited.";
        let prefetch = args.optional(
            "prefetch",
            integer(1..=MAX_COUNT).vary(&["1", "2", "10"]),
            doc,
        );
        let doc = "Maximum number of messages per queue. Default: unlimited.";
        let messages = args.optional("limit", integer(1..=MAX_COUNT).vary(&["1", "3"]), doc);
        let doc = "Maximum total size of the messages in a queue. Default: unlimited.";
        let bytes = args.optional("limit_bytes", size(), doc);
        let doc = "Behavior of a full queue: reject the new message, or drop the oldest ones";
        let overflow = one_of([Overflow::Reject, Overflow::DropOldest]).or(Overflow::Reject);
        let overflow = args.field("overflow", overflow, doc);
        let doc = "Messages that are delivered one at a time, in order: none, those with the same key, or all";
        let order = one_of([
            QueueOrdering::Off,
            QueueOrdering::ByKey,
            QueueOrdering::Total,
        ])
        .or(QueueOrdering::Off);
        let order = args.field("order", order.vary(&["ByKey", "Total"]), doc);
        let doc = "Processing time per message. Default: zero.";
        // The parser has already reported an invalid distribution, so the error is ignored below.
        let processing_time = args.optional(
            "processing",
            delay_distribution().vary(&[r#"Uniform("0s", "20ms")"#]),
            doc,
        );
        let processing_time = processing_time.and_then(|distribution| distribution.sampler().ok());
        let doc = "Probability that an attempt to process a message fails";
        let failure_probability = args.field(
            "failure",
            probability().or(Probability::NEVER).vary(&["0.2"]),
            doc,
        );
        let doc = "Whether consumers deduplicate messages with an inbox that is written atomically with each effect";
        let inbox = args.field("inbox", flag().or(false).vary(&["true"]), doc);
        let doc = "Handling of a message with an unsupported version (`headers: [\"version=2\"]`): drop it, fail, or stop \
            until a restart upgrades the consumer. Default: all versions are supported.";
        let unknown_version = one_of([
            UnknownVersionPolicy::Drop,
            UnknownVersionPolicy::Fail,
            UnknownVersionPolicy::Stop,
        ]);
        let unknown_version = args.optional("on_unknown_version", unknown_version, doc);
        let doc = "Whether a message carries all data, or consumers must query the producer for it";
        let events = one_of([EventStyle::Fat, EventStyle::Thin]).or(EventStyle::Fat);
        let events = args.field("events", events.vary(&["Thin"]), doc);
        let doc = "Size of the producer's response to such a query. Default: negligible.";
        let details_size = parse_message_body(args, "response_size", doc);
        let doc = "Polling interval of consumers while the queue is empty. Default: the broker pushes messages.";
        let poll_interval = args.optional(
            "poll",
            positive_time()
                .vary(&[r#""50ms""#, r#""200ms""#])
                .forfeits(&["quiescent"]),
            doc,
        );
        let doc = "Long-polling time: how long the broker holds a poll while the queue is empty";
        let poll_wait = args.field(
            "poll_wait",
            time().or(SimDuration::ZERO).vary(&[r#""100ms""#]),
            doc,
        );
        let batching = read_batching(args);
        let options = [
            PublishStrategy::Outbox,
            PublishStrategy::StateFirst,
            PublishStrategy::EventFirst,
            PublishStrategy::TwoPhaseCommit,
        ];
        let doc = "Method for publishing the event of a state change: transactional outbox, a dual write in either order, or \
            two-phase commit with a database, which is the node after the consumers";
        let producer = producer_with_strategies(args, doc, options);
        let doc = "Whether producers persist their pending requests, so that they can match replies after a restart";
        let persist_requests = args.field("persist_requests", flag().or(true), doc);
        let requesters = queues.queues.iter().filter_map(|queue| queue.requester);
        let requesters: Vec<NodeId> = requesters.collect();
        for (conflicts, field) in [
            (ack_mode == AckMode::OnReceipt, "acknowledge"),
            (transient, "transient"),
        ] {
            if conflicts && !requesters.is_empty() {
                let title = "replies require acknowledgment after processing";
                let diagnostic = Diagnostic::error(Code::S103, args.span_of(field), title);
                args.report(diagnostic.label("remove this, or the queue's `requester`"));
            }
        }
        let is_mirrored = accepted == ConfirmLevel::AtReplica;
        let uses_two_phase_commit = producer.strategy == PublishStrategy::TwoPhaseCommit;
        let confirms_late = matches!(
            confirm_mode,
            ConfirmMode::UntilDelivered | ConfirmMode::UntilProcessed
        );
        for (conflicts, field, other) in [
            (poll_interval.is_some() && transient, "poll", "transient"),
            (
                poll_interval.is_some() && prefetch.is_some(),
                "poll",
                "prefetch",
            ),
            (
                poll_interval.is_none() && poll_wait > SimDuration::ZERO,
                "poll_wait",
                "poll",
            ),
            (batching.is_some() && transient, "batching", "transient"),
            (batching.is_some() && confirms_late, "batching", "wait"),
            (
                uses_two_phase_commit && batching.is_some(),
                "publishing",
                "batching",
            ),
            (
                uses_two_phase_commit && transient,
                "publishing",
                "transient",
            ),
            (uses_two_phase_commit && confirms_late, "publishing", "wait"),
            (
                uses_two_phase_commit && is_mirrored,
                "publishing",
                "durability",
            ),
        ] {
            if conflicts && !args.is_describing() {
                let (title, label) = match (field, other) {
                    ("poll_wait", _) => (
                        "`poll_wait` has no effect without polling",
                        "requires `poll`",
                    ),
                    ("poll", "prefetch") => (
                        "a polling consumer holds one message at a time",
                        "remove this or `prefetch`",
                    ),
                    ("publishing", _) => (
                        "two-phase commit requires single messages that one broker stores until they are processed",
                        "remove the conflicting setting, or change `publishing`",
                    ),
                    ("poll", _) => (
                        "a transient broker cannot be polled",
                        "remove this or `transient`",
                    ),
                    (_, "wait") => (
                        "the broker confirms a batch as soon as it accepts it",
                        "remove this or `wait`",
                    ),
                    _ => (
                        "a transient broker does not accept batches",
                        "remove this or `transient`",
                    ),
                };
                let diagnostic = Diagnostic::error(Code::S106, args.span_of(field), title);
                args.report(diagnostic.label(label));
            }
        }
        let next = NodeId(queues.consumers + 1);
        let (mirror, database) = (
            is_mirrored.then_some(next),
            uses_two_phase_commit.then_some(next),
        );
        let auxiliary_node = mirror.or(database);
        if auxiliary_node.is_some() {
            let nodes = u64::from(next.0);
            let (field, role) = match is_mirrored {
                true => ("durability", "the broker's mirror"),
                false => ("publishing", "the database"),
            };
            args.has_nodes_excluding("the broker", field, nodes);
            if requesters.contains(&next) {
                let title = format!("node {nodes} is {role} and cannot send requests");
                let diagnostic = Diagnostic::error(Code::S105, args.span_of("queues"), title);
                args.report(
                    diagnostic.label(format!("each `requester` must be greater than {nodes}")),
                );
            }
        }
        Queue {
            broker: BrokerSettings {
                queues: queues.queues.clone(),
                routes: queues.routes.clone(),
                durability: match accepted {
                    ConfirmLevel::OnDisk | ConfirmLevel::AtReplica => Durability::OnDisk,
                    ConfirmLevel::InMemory => Durability::InMemory,
                },
                flush_interval,
                mirror: mirror.map(|mirror| MirrorSettings {
                    primary: BROKER,
                    mirror,
                    retry_interval: producer.retry_interval,
                }),
                transient,
                confirm_mode,
                heartbeat_interval,
                visibility_timeout,
                max_attempts,
                idempotent,
                max_message_size,
                prefetch,
                poll_wait: poll_interval.map(|_| poll_wait),
                limit: QueueLimit { messages, bytes },
                overflow,
                order,
            },
            consumer: ConsumerSettings {
                broker: BROKER,
                mirror,
                receipts: confirm_mode == ConfirmMode::UntilDelivered,
                ack_mode,
                prefetch,
                processing_time,
                failure_probability,
                inbox,
                unknown_version,
                events,
                polling: poll_interval.map(|interval| PollSettings {
                    interval,
                    retry_interval: poll_wait.saturating_add(producer.retry_interval),
                }),
                fields: FieldPolicy::default(),
            },
            producer: ProducerSettings {
                mirror,
                await_confirms: confirm_mode != ConfirmMode::No,
                batching,
                database,
                persist_requests,
                details_size,
                ..producer
            },
            auxiliary_node,
            queues,
        }
    }

    fn check(&self, operation: &Fields<'_>, request: &Req<Self::Port>) {
        check_group(operation, request, 0);
        let Either::Left(demand) = request else {
            return;
        };
        check_names(operation, demand, self.queues.routes.as_ref());
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        let is_one_queue = self.queues.routes.is_none();
        let consumers = self.queues.consumers;
        if is_one_queue && self.broker.mirror.is_some() {
            return Some(FaultTolerance {
                max_faulty: 1,
                rule: "the broker's mirror survives",
                faultable_nodes: (0, 0),
            });
        }
        if !is_one_queue || self.broker.heartbeat_interval.is_none() {
            return Some(ALL_RESTART);
        }
        Some(FaultTolerance {
            max_faulty: consumers - 1,
            rule: "one consumer survives",
            faultable_nodes: (1, consumers),
        })
    }

    /// Returns whether `node` is a producer.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node.0 > self.queues.consumers && Some(node) != self.auxiliary_node
    }

    fn role(&self, node: NodeId) -> &'static str {
        match Some(node) == self.auxiliary_node {
            true if self.producer.database.is_some() => "database",
            true => "mirror",
            false => role(node, self.queues.consumers),
        }
    }

    fn sample_operations(&self, _: &[Req<Self::Port>]) -> &'static [Variation] {
        // A broker with named queues drops an unroutable message unless it is mandatory.
        const ROUTED: &[Variation] = &[Variation::of(&[
            r#"Publish(key: "extra", mandatory: true)"#,
        ])];
        match self.queues.routes {
            Some(_) => ROUTED,
            None => Self::Port::SAMPLE_OPERATIONS,
        }
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, FairLoss>> {
        if self.accepts_requests(node) || Some(node) == self.producer.database {
            Either::Left(Producer::new(self.producer))
        } else if node == BROKER || Some(node) == self.auxiliary_node {
            Either::Right(Either::Left(Broker::new(self.broker)))
        } else {
            let fields = self.queues.field_policy(node);
            Either::Right(Either::Right(Consumer::new(ConsumerSettings {
                fields,
                ..self.consumer
            })))
        }
    }
}
