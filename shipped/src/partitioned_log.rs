//! `PartitionedLog`: a broker that keeps records, and a group that reads them.

use std::ops::Range;

use protocols::messaging::{
    Body, Cluster, Demand, Durability, Messaging, Producer, ProducerSettings, QUEUES_MAX, Replay,
    Unknown,
};
use protocols::partitioned_log::{
    Broker, BrokerSettings, Commit, Events, Groups, Member, MemberSettings, Message, Rebalance,
    Reset, Retention, Room, Spread,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use super::queue::{
    ALL_COME_BACK, BROKER, MANY, NEED_IDEMPOTENCE, accepted, batching, consumers, producer, role,
};
use scenarios::body;
use scenarios::format::{
    About, Beginning, Code, Fields, Form, Mark, Messages, Problem, Resilience, flag, law, one_of,
    size, structure, time, time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// So many groups may read a log.
const GROUPS_MAX: u8 = u8::MAX - QUEUES_MAX;

/// When the broker deletes records.
fn retention(f: &mut Fields<'_>) -> Retention {
    let doc = "a record stays for so long, on the wall clock of the broker; without it, for ever";
    let time = f.optional("time", time(), doc);
    let doc = "a partition that takes more bytes loses its oldest records; without it, none";
    let bytes = f.optional("bytes", size(), doc);
    let doc = "what the group has not read stays all the same";
    let keeps_unread = f.field("keep_unread", flag().or(false), doc);
    let doc =
        "of the records that the group has read, only the last of each key stays (log compaction)";
    Retention {
        time,
        bytes,
        keeps_unread,
        compacts: f.field("compact", flag().or(false), doc),
    }
}

/// The only header that says something to those who read a log.
fn is_version(header: &Text) -> bool {
    header.as_str().starts_with("version=")
}

/// Reports a replay for a group that is not there. A queue has no groups, 0.
pub(super) fn check_group(operation: &Fields<'_>, request: &Req<Cluster<Messaging>>, groups: u8) {
    let Either::Left(Demand::Replay(Replay { group, .. })) = request else {
        return;
    };
    if *group > 0 && (groups == 1 || *group > groups) {
        let title = format!("there is no group {group}");
        let problem = Problem::error(Code::S105, operation.place_of("group"), title);
        operation.report(match groups {
            0 => problem.label("only a log has groups"),
            1 => problem.label("leave this out: all consumers are one group"),
            _ => problem.label(format!("`groups` is {groups}")),
        });
    }
}

/// Reports what a log does not know of a message: it has no exchanges, and gives all records to consumers as they came.
pub(super) fn check_record(operation: &Fields<'_>, request: &Req<Cluster<Messaging>>, groups: u8) {
    check_group(operation, request, groups);
    let Either::Left(Demand::Publish(publish) | Demand::Change(publish)) = request else {
        return;
    };
    let properties = publish.properties.as_deref().cloned().unwrap_or_default();
    let of_queues = [
        ("priority", publish.priority > 0),
        ("poison", publish.poison),
        ("exchange", !properties.exchange.as_str().is_empty()),
        ("headers", !properties.headers.iter().all(is_version)),
        ("mandatory", properties.mandatory),
        ("delay", properties.delay > Span::ZERO),
        ("reply_to", publish.reply_to().is_some()),
    ];
    for (field, _) in of_queues.into_iter().filter(|(_, is_said)| *is_said) {
        let title = format!("a log has no use for `{field}`");
        let problem = Problem::error(Code::S101, operation.place_of(field), title);
        let label = match field {
            "headers" => "only for `version=2`",
            _ => "only a `Queue` has",
        };
        operation.report(problem.label(label));
    }
}

/// What a log is, with replicas or without.
#[derive(Clone, Debug)]
pub(super) struct Log {
    pub(super) broker: BrokerSettings,
    pub(super) member: MemberSettings,
    pub(super) producer: ProducerSettings,
}

impl Log {
    /// Its consumers are these nodes.
    pub(super) fn read(args: &mut Fields<'_>, has_replicas: bool, consumers: Range<u32>) -> Log {
        let doc =
            "into how many groups the consumers are divided, in turn; each group reads all records";
        let count = args.field("groups", whole(1..=GROUPS_MAX).or(1), doc);
        if consumers.len() < usize::from(count) {
            let title = format!("{count} groups need as many consumers");
            let problem = Problem::error(Code::S105, args.place_of("groups"), title);
            args.report(problem.label(format!("`consumers` is {}", consumers.len())));
        }
        let groups = Groups {
            count,
            first: NodeId(consumers.start),
        };
        let doc = "how many partitions the log has; each is read by one consumer";
        let partitions = args.field(
            "partitions",
            whole(1..=10_000).or(4).vary(&["1", "2", "8"]),
            doc,
        );
        let spread = one_of([Spread::ByKey, Spread::RoundRobin]).or(Spread::ByKey);
        let doc = "which partition a record comes to: that of its key, or each in turn";
        let spread = args.field(
            "spread",
            spread
                .vary(&["RoundRobin"])
                .forfeits(&["key_order", "exact_counts"]),
            doc,
        );
        let doc = "a record that a producer sends again is not appended again";
        let idempotent = args.field(
            "idempotent",
            flag().or(true).vary(&["false"]).forfeits(NEED_IDEMPOTENCE),
            doc,
        );
        let durability = if has_replicas {
            Durability::OnDisk
        } else {
            accepted(args)
        };
        let doc = "when consumers commit the offset up to which they have read: before or after they process the records, or in one write with \
                   the result";
        let commit = [
            Commit::BeforeProcessing,
            Commit::AfterProcessing,
            Commit::WithResult,
        ];
        let commit = args.field(
            "commit",
            one_of(commit)
                .or(Commit::AfterProcessing)
                .vary(&["WithResult"]),
            doc,
        );
        let doc = "where a group begins to read that has no offset, or whose offset retention has deleted: at the first record that is there, behind \
                   the last one, or nowhere, so that its consumers stop";
        let reset = one_of([Reset::Earliest, Reset::Latest, Reset::None]).or(Reset::Earliest);
        let reset = args.field("offset_reset", reset, doc);
        let doc = "consumers count the records of each key: on their own disks, or in one write with the offset if results are written there";
        let counts = args.field("counts", flag().or(false).vary(&["true"]), doc);
        let doc = "how many records a consumer gets at once, at the most";
        let batch = args.field("batch", whole(1..=MANY).or(10).vary(&["1", "2"]), doc);
        let doc = "a consumer that has said nothing for so long loses its partitions; it says something three times as often";
        let session = time_above_zero().or(Span::from_secs(9));
        let session = args.field("session", session.vary(&[r#""1s""#, r#""3s""#]), doc);
        let doc = "a consumer that works for so long at the records that it got at once loses its partitions, though it says that it is there; \
                   without it, it does not";
        let poll_max = args.optional("poll_max", time_above_zero(), doc);
        let doc = "what becomes of partitions when the group changes: all are given out anew, or only so many change hands as have to";
        let rebalance = one_of([Rebalance::Eager, Rebalance::Cooperative]).or(Rebalance::Eager);
        let rebalance = args.field("rebalance", rebalance.vary(&["Cooperative"]), doc);
        // Consumers of a log with replicas speak to its brokers only.
        let (events, answer) = if has_replicas {
            (Events::Fat, Body(0))
        } else {
            let doc = "what a record holds: all that a consumer needs, or only what it has to ask the producer about";
            let ways = one_of([Events::Fat, Events::Thin]).or(Events::Fat);
            let events = args.field("events", ways.vary(&["Thin"]), doc);
            let doc = "how large the answer of a producer is that a consumer asks; without it, no more than a few words";
            (events, body(args, "answer", doc))
        };
        let doc = "what a consumer does with a record of a version (`headers: [\"version=2\"]`) that its release does not know: read on behind it, \
                   or stop until it is started again, which is the next release; without it, consumers know all";
        let unknown = one_of([Unknown::Drop, Unknown::Stop]);
        let unknown = args.optional("unknown", unknown, doc);
        if (commit, unknown) == (Commit::WithResult, Some(Unknown::Drop)) {
            let title = "a record without a result cannot be dropped with `commit: WithResult`";
            let problem = Problem::error(Code::S105, args.place_of("unknown"), title);
            args.report(problem.label("`Stop`, or another `commit`"));
        }
        let doc = "how long a consumer processes a record; without it, no time";
        // A law that cannot be is reported where it is read.
        let work = args.optional("work", law().vary(&[r#"Uniform("0s", "20ms")"#]), doc);
        let work = work.and_then(|law| law.sampler().ok());
        let doc = "when the broker deletes records; without it, never";
        let retention = args.optional(
            "retention",
            structure(retention)
                .vary(&[r#"(time: "100ms", keep_unread: true)"#, "(compact: true)"])
                .forfeits(&["every_record_replayed"]),
            doc,
        );
        let doc = "how many bytes the records of the log may take; a producer is refused what does not fit; without it, any number";
        let disk = args.optional("disk", size(), doc);
        let doc = "how many records of a partition may wait to be read; a producer is refused one more; without it, any number";
        let backlog = args.optional("backlog", whole(1..=MANY).vary(&["1", "3"]), doc);
        let batching = batching(args);
        Log {
            broker: BrokerSettings {
                partitions,
                spread,
                idempotent,
                durability,
                groups,
                reset,
                commit,
                counts,
                batch,
                session,
                rebalance,
                retention: retention.unwrap_or_default(),
                room: Room { disk, backlog },
            },
            member: MemberSettings {
                broker: BROKER,
                groups,
                commit,
                counts,
                events,
                unknown,
                work,
                heartbeat: Span::from_nanos((session.as_nanos() / 3).max(1)),
                poll_max,
                batch,
                rebalance,
            },
            producer: ProducerSettings {
                batching,
                answer,
                ..producer(args)
            },
        }
    }
}

/// Its parameters.
#[derive(Clone, Debug)]
pub struct PartitionedLog {
    consumers: u32,
    log: Log,
}

impl Recipe for PartitionedLog {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "PartitionedLog",
        what: "a log in partitions, and groups that read each once",
        messages: Messages::About("6 a record"),
        source: "Kreps, Narkhede, Rao 2011",
        layers: &["Producer, Broker or Member"],
    };
    const WARNINGS: &'static [&'static str] = &["poll_overdue", "begins_at_end", "offset_missing"];
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "rebalanced",
            what: "a group of consumers has changed, and who reads which partition",
        },
        Mark {
            name: "commit_refused",
            what: "a consumer has read what belongs to another by now, and its offset does not count",
        },
        Mark {
            name: "poll_overdue",
            what: "a consumer did not poll within `poll_max` and left its group",
        },
        Mark {
            name: "version_unknown",
            what: "a consumer has a record of a version that its release does not know",
        },
        Mark {
            name: "broker_message_refused",
            what: "a message made no sense to who received it",
        },
        Mark {
            name: "begins_at_end",
            what: "a group without a committed offset skipped the existing records (`offset_reset: Latest`)",
        },
        Mark {
            name: "offset_missing",
            what: "a consumer stops, because its group has no offset (`offset_reset: None`)",
        },
    ];
    const LEVELS: &'static [Metric] = &[
        Metric::level("lag", "records in the log that a group has not read"),
        Metric::level(
            "log_bytes",
            "bytes of the records in the log, if `retention` or `disk` limits them",
        ),
    ];
    const BEGINNING: Beginning = Beginning {
        parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
        within: "10s",
    };
    type Port = Cluster<Messaging>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let consumers = consumers(args);
        let log = Log::read(args, false, 1..consumers + 1);
        PartitionedLog { consumers, log }
    }

    fn check(&self, operation: &Fields<'_>, request: &Req<Self::Port>) {
        check_record(operation, request, self.log.broker.groups.count);
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(ALL_COME_BACK)
    }

    /// Producers do.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 > self.consumers
    }

    fn role(&self, node: NodeId) -> &'static str {
        role(node, self.consumers)
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, FairLoss>> {
        if self.takes_requests(node) {
            Either::Left(Producer::new(self.log.producer))
        } else if node == BROKER {
            Either::Right(Either::Left(Broker::new(self.log.broker)))
        } else {
            Either::Right(Either::Right(Member::new(self.log.member)))
        }
    }
}
