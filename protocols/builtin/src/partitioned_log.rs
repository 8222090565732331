//! `PartitionedLog`: a Kafka-style log with one broker and consumer groups.

use std::ops::Range;

use protocols::messaging::partitioned_log::{
    Broker, BrokerSettings, CommitMode, ConsumerGroups, EventStyle, LogConsumer,
    LogConsumerSettings, LogLimits, Message, OffsetReset, Partitioner, RebalanceProtocol,
    Retention,
};
use protocols::messaging::{
    Durability, MAX_QUEUES, MessageBody, Messaging, MessagingCluster, MessagingRequest, Producer,
    ProducerSettings, Replay, UnknownVersionPolicy,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use super::queue::{
    ALL_RESTART, BROKER, MAX_COUNT, NEED_IDEMPOTENCE, read_batching, read_consumer_count,
    read_durability, read_producer, role,
};
use scenarios::format::{
    Code, Diagnostic, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo,
    Template, delay_distribution, flag, integer, one_of, positive_time, size, structure, time,
};
use scenarios::parse_message_body;
use scenarios::protocol_spec::ProtocolSpec;

/// The maximum number of consumer groups.
const GROUPS_MAX: u8 = u8::MAX - MAX_QUEUES;

/// Parses the retention policy.
fn read_retention(f: &mut Fields<'_>) -> Retention {
    let doc = "Retention time, on the broker's wall clock. Default: unlimited.";
    let max_age = f.optional("time", time(), doc);
    let doc =
        "Maximum size of a partition; the oldest records are deleted first. Default: unlimited.";
    let max_bytes = f.optional("bytes", size(), doc);
    let doc = "Whether unconsumed records are exempt from deletion";
    let keep_unconsumed = f.field("keep_unread", flag().or(false), doc);
    let doc = "Whether to keep only the last consumed record of each key (log compaction)";
    Retention {
        max_age,
        max_bytes,
        keep_unconsumed,
        compact: f.field("compact", flag().or(false), doc),
    }
}

/// Returns whether `header` is a version header, the only kind that log consumers support.
fn is_version_header(header: &Text) -> bool {
    header.as_str().starts_with("version=")
}

/// Reports a replay request for a consumer group that does not exist. `groups` is the number of consumer groups, or 0
/// if the protocol is `Queue`.
pub(super) fn check_group(
    operation: &Fields<'_>,
    request: &Req<MessagingCluster<Messaging>>,
    groups: u8,
) {
    let Either::Left(MessagingRequest::Replay(Replay { group, .. })) = request else {
        return;
    };
    if *group > 0 && (groups == 1 || *group > groups) {
        let title = format!("there is no group {group}");
        let diagnostic = Diagnostic::error(Code::S105, operation.span_of("group"), title);
        operation.report(match groups {
            0 => diagnostic.label("only a log has consumer groups"),
            1 => diagnostic.label("remove this: there is only one consumer group"),
            _ => diagnostic.label(format!("`groups` is {groups}")),
        });
    }
}

/// Reports an invalid consumer group, and message options that only queues support. These options do not apply to a
/// log, which has no exchanges and delivers all records in append order.
pub(super) fn check_record(
    operation: &Fields<'_>,
    request: &Req<MessagingCluster<Messaging>>,
    groups: u8,
) {
    check_group(operation, request, groups);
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
        let diagnostic = Diagnostic::error(Code::S101, operation.span_of(field), title);
        let label = match field {
            "headers" => "only `version=2` is supported",
            _ => "supported only by `Queue`",
        };
        operation.report(diagnostic.label(label));
    }
}

/// The settings shared by replicated and unreplicated logs.
#[derive(Clone, Debug)]
pub(super) struct LogSettings {
    pub(super) broker: BrokerSettings,
    pub(super) consumer: LogConsumerSettings,
    pub(super) producer: ProducerSettings,
}

impl LogSettings {
    /// Parses the settings. `consumers` is the range of consumer node IDs.
    pub(super) fn read(
        args: &mut Fields<'_>,
        has_replicas: bool,
        consumers: Range<u32>,
    ) -> LogSettings {
        let doc = "Number of consumer groups; consumers are assigned round-robin, and each group reads all records";
        let count = args.field("groups", integer(1..=GROUPS_MAX).or(1), doc);
        if consumers.len() < usize::from(count) {
            let title = format!("{count} groups need at least as many consumers");
            let diagnostic = Diagnostic::error(Code::S105, args.span_of("groups"), title);
            args.report(diagnostic.label(format!("`consumers` is {}", consumers.len())));
        }
        let groups = ConsumerGroups {
            count,
            first_consumer: NodeId(consumers.start),
        };
        let doc = "Number of partitions; each is assigned to one consumer per group";
        let partitions = args.field(
            "partitions",
            integer(1..=10_000).or(4).vary(&["1", "2", "8"]),
            doc,
        );
        let partitioner =
            one_of([Partitioner::ByKey, Partitioner::RoundRobin]).or(Partitioner::ByKey);
        let doc = "Partitioner: by the hash of the key, or round-robin";
        let partitioner = args.field(
            "partitioner",
            partitioner
                .vary(&["RoundRobin"])
                .forfeits(&["key_order", "exact_counts"]),
            doc,
        );
        let doc = "Whether the broker deduplicates retried records (idempotent producer)";
        let idempotent = args.field(
            "idempotent",
            flag().or(true).vary(&["false"]).forfeits(NEED_IDEMPOTENCE),
            doc,
        );
        let durability = if has_replicas {
            Durability::OnDisk
        } else {
            read_durability(args)
        };
        let doc = "Time at which a consumer commits its offset: before processing, after processing, or atomically with the result";
        let commit_mode = [
            CommitMode::BeforeProcessing,
            CommitMode::AfterProcessing,
            CommitMode::WithResult,
        ];
        let commit_mode = args.field(
            "commit",
            one_of(commit_mode)
                .or(CommitMode::AfterProcessing)
                .vary(&["WithResult"]),
            doc,
        );
        let doc = "Start position of a group without a valid offset: the earliest record, the end of the log, or none (its consumers stop)";
        let offset_reset = one_of([
            OffsetReset::Earliest,
            OffsetReset::Latest,
            OffsetReset::None,
        ])
        .or(OffsetReset::Earliest);
        let offset_reset = args.field("offset_reset", offset_reset, doc);
        let doc = "Whether consumers count the records per key. The counts are stored on their local disks or, with `commit: \
            WithResult`, atomically with the offset.";
        let count_by_key = args.field("counts", flag().or(false).vary(&["true"]), doc);
        let doc = "Maximum number of records per fetch";
        let max_poll_records = args.field(
            "batch",
            integer(1..=MAX_COUNT).or(10).vary(&["1", "2"]),
            doc,
        );
        let doc = "Session timeout, after which a silent consumer loses its partitions; heartbeats are sent three times per session";
        let session_timeout = positive_time().or(SimDuration::from_secs(9));
        let session_timeout = args.field(
            "session",
            session_timeout.vary(&[r#""1s""#, r#""3s""#]),
            doc,
        );
        let doc = "Maximum time to process one fetch before the consumer leaves its group (max.poll.interval.ms). Default: unlimited.";
        let max_poll_interval = args.optional("poll_max", positive_time(), doc);
        let doc = "Rebalance protocol: revoke all partitions, or move only those that must move";
        let rebalance = one_of([RebalanceProtocol::Eager, RebalanceProtocol::Cooperative])
            .or(RebalanceProtocol::Eager);
        let rebalance = args.field("rebalance", rebalance.vary(&["Cooperative"]), doc);
        // Consumers of a replicated log communicate only with brokers, so they cannot query producers.
        let (events, details_size) = if has_replicas {
            (EventStyle::Fat, MessageBody(0))
        } else {
            let doc =
                "Whether a record carries all data, or consumers must query the producer for it";
            let styles = one_of([EventStyle::Fat, EventStyle::Thin]).or(EventStyle::Fat);
            let events = args.field("events", styles.vary(&["Thin"]), doc);
            let doc = "Size of the producer's response to such a query. Default: negligible.";
            (events, parse_message_body(args, "response_size", doc))
        };
        let doc = "Handling of a record with an unsupported version (`headers: [\"version=2\"]`): skip it, or stop until a \
            restart upgrades the consumer. Default: all versions are supported.";
        let unknown_version = one_of([UnknownVersionPolicy::Drop, UnknownVersionPolicy::Stop]);
        let unknown_version = args.optional("on_unknown_version", unknown_version, doc);
        if (commit_mode, unknown_version)
            == (CommitMode::WithResult, Some(UnknownVersionPolicy::Drop))
        {
            let title = "`on_unknown_version: Drop` cannot be combined with `commit: WithResult`";
            let diagnostic =
                Diagnostic::error(Code::S105, args.span_of("on_unknown_version"), title);
            args.report(diagnostic.label("use `Stop`, or change `commit`"));
        }
        let doc = "Processing time per record. Default: zero.";
        // The parser has already reported an invalid distribution, so the error is ignored below.
        let processing_time = args.optional(
            "processing",
            delay_distribution().vary(&[r#"Uniform("0s", "20ms")"#]),
            doc,
        );
        let processing_time = processing_time.and_then(|distribution| distribution.sampler().ok());
        let doc = "Retention policy. Default: keep all records.";
        let retention = args.optional(
            "retention",
            structure(read_retention)
                .vary(&[r#"(time: "100ms", keep_unread: true)"#, "(compact: true)"])
                .forfeits(&["every_record_replayed"]),
            doc,
        );
        let doc = "Maximum size of the log; the broker rejects records that do not fit. Default: unlimited.";
        let max_bytes = args.optional("disk", size(), doc);
        let doc = "Maximum number of unconsumed records per partition; the broker rejects further records. Default: unlimited.";
        let max_lag = args.optional("backlog", integer(1..=MAX_COUNT).vary(&["1", "3"]), doc);
        let batching = read_batching(args);
        LogSettings {
            broker: BrokerSettings {
                partitions,
                partitioner,
                idempotent,
                durability,
                groups,
                offset_reset,
                commit_mode,
                count_by_key,
                max_poll_records,
                session_timeout,
                rebalance,
                retention: retention.unwrap_or_default(),
                limits: LogLimits { max_bytes, max_lag },
            },
            consumer: LogConsumerSettings {
                broker: BROKER,
                groups,
                commit_mode,
                count_by_key,
                events,
                unknown_version,
                processing_time,
                heartbeat_interval: SimDuration::from_nanos(
                    (session_timeout.as_nanos() / 3).max(1),
                ),
                max_poll_interval,
                max_poll_records,
                rebalance,
            },
            producer: ProducerSettings {
                batching,
                details_size,
                ..read_producer(args)
            },
        }
    }
}

/// Parameters of `PartitionedLog`.
#[derive(Clone, Debug)]
pub struct PartitionedLog {
    consumers: u32,
    log: LogSettings,
}

impl ProtocolSpec for PartitionedLog {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PartitionedLog",
        description: "Kafka-style partitioned log with consumer groups",
        messages: MessageComplexity::Approximate("6 per record"),
        source: "Kreps, Narkhede, Rao 2011",
        layers: &["Producer, Broker or Member"],
    };
    const WARNING_MARKS: &'static [&'static str] =
        &["poll_overdue", "offset_reset_to_latest", "offset_missing"];
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "rebalanced",
            description: "a consumer group rebalanced its partitions",
        },
        MarkInfo {
            name: "commit_rejected",
            description: "an offset commit was rejected because the partition has been reassigned",
        },
        MarkInfo {
            name: "poll_overdue",
            description: "a consumer did not poll within `poll_max` and left its group",
        },
        MarkInfo {
            name: "version_unknown",
            description: "a consumer received a record with an unsupported version",
        },
        MarkInfo {
            name: "broker_message_rejected",
            description: "a node received an unexpected message",
        },
        MarkInfo {
            name: "offset_reset_to_latest",
            description: "a group without a committed offset skipped the existing records (`offset_reset: Latest`)",
        },
        MarkInfo {
            name: "offset_missing",
            description: "a consumer stopped because its group has no offset (`offset_reset: None`)",
        },
    ];
    const GAUGES: &'static [Metric] = &[
        Metric::gauge("lag", "consumer lag: records that a group has not read"),
        Metric::gauge(
            "log_bytes",
            "size of the log in bytes, if `retention` or `disk` limits it",
        ),
    ];
    const TEMPLATE: Template = Template {
        parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
        deadline: "10s",
    };
    type Port = MessagingCluster<Messaging>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let consumers = read_consumer_count(args);
        let log = LogSettings::read(args, false, 1..consumers + 1);
        PartitionedLog { consumers, log }
    }

    fn check(&self, operation: &Fields<'_>, request: &Req<Self::Port>) {
        check_record(operation, request, self.log.broker.groups.count);
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(ALL_RESTART)
    }

    /// Returns whether `node` is a producer.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node.0 > self.consumers
    }

    fn role(&self, node: NodeId) -> &'static str {
        role(node, self.consumers)
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, FairLoss>> {
        if self.accepts_requests(node) {
            Either::Left(Producer::new(self.log.producer))
        } else if node == BROKER {
            Either::Right(Either::Left(Broker::new(self.log.broker)))
        } else {
            Either::Right(Either::Right(LogConsumer::new(self.log.consumer)))
        }
    }
}
