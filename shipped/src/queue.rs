//! `Queue`: a broker between producers and consumers.

use protocols::link::Batching;
use protocols::messaging::{
    Announce, Body, Cluster, Durability, Messaging, Producer, ProducerSettings,
};
use protocols::partitioned_log::Events;
use protocols::queue::{
    Acknowledge, Broker, BrokerSettings, Consumer, ConsumerSettings, FieldUse, Limit, Message,
    Order, Overflow, Pair, Polling, Unknown, Waits,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::random::Probability;
use sim_core::kernel::time::Span;

use scenarios::body;
use scenarios::family::Family;
use scenarios::format::{
    self, About, Beginning, Code, Fields, Form, Mark, Messages, Problem, Resilience, Variation,
    flag, law, one_of, probability, size, structure, time, time_above_zero, whole,
};
use scenarios::recipe::Recipe;

use super::exchanges::{Queues, check_names, queues};
use super::partitioned_log::check_group;

/// Its parameters.
#[derive(Clone, Debug)]
pub struct Queue {
    queues: Queues,
    /// The second broker, or the database, if there is one.
    behind: Option<NodeId>,
    broker: BrokerSettings,
    consumer: ConsumerSettings,
    producer: ProducerSettings,
}

/// Who keeps the messages, of a queue and of a log.
pub(super) const BROKER: NodeId = NodeId(0);

/// There is one broker, and what a producer has not handed over yet is with that producer alone.
pub(super) const ALL_COME_BACK: Resilience = Resilience {
    faulty: 0,
    rule: "none may stay away",
    among: Resilience::ANYBODY,
};

/// The properties that require every message to be processed.
const CONSUMED: &[&str] = &["no_lost_message", "no_lost_event", "every_reply_received"];

/// The properties that need an idempotent broker. Without one, retries can also enqueue copies faster than they are consumed.
pub(super) const NEED_IDEMPOTENCE: &[&str] = &[
    "no_duplicate_effect",
    "key_order",
    "partition_order",
    "exact_counts",
    "every_publish_answered",
    "every_reply_received",
];

/// More of anything is taken for a mistake.
pub(super) const MANY: u32 = 1_000_000;

/// What it means that a message is accepted.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Accepted {
    OnDisk,
    InMemory,
    AtReplica,
}

/// How many nodes consume.
pub(super) fn consumers(args: &mut Fields<'_>) -> u32 {
    let doc = "how many nodes are consumers, from node 1 on; node 0 is the broker, and all others are producers";
    let consumers = args.field("consumers", whole(1..=MANY).or(1), doc);
    match args.has_nodes_beside("the broker", "consumers", consumers.into()) {
        true => consumers,
        false => 1,
    }
}

/// What a node is in a cluster with so many consumers.
pub(super) const fn role(node: NodeId, consumers: u32) -> &'static str {
    match node.0 {
        0 => "broker",
        node if node <= consumers => "consumer",
        _ => "producer",
    }
}

/// What a confirmation means.
pub(super) fn accepted(args: &mut Fields<'_>) -> Durability {
    let accepted = one_of([Durability::OnDisk, Durability::InMemory]).or(Durability::OnDisk);
    let doc = "what it means that the broker has accepted a message";
    args.field("accepted", accepted, doc)
}

/// Whether they send several messages at once.
pub(super) fn batching(args: &mut Fields<'_>) -> Option<Batching> {
    let doc = "producers send several messages at once; without it, each by itself";
    args.optional(
        "batching",
        structure(format::batching)
            .vary(&[r#"(messages: 2, linger: "20ms")"#, r#"(linger: "5ms")"#]),
        doc,
    )
}

/// How producers hand their messages over.
pub(super) fn producer(args: &mut Fields<'_>) -> ProducerSettings {
    let doc = "how a producer changes its state and tells of it: with the event in one write with the change, or one after the other";
    producer_that(
        args,
        doc,
        [Announce::Outbox, Announce::StateFirst, Announce::EventFirst],
    )
}

/// The same, if there are these ways to tell of a change.
fn producer_that<const N: usize>(
    args: &mut Fields<'_>,
    announce: &'static str,
    ways: [Announce; N],
) -> ProducerSettings {
    let doc = "how long a producer waits for an answer before it sends a message again";
    let retry = args.field(
        "retry",
        time_above_zero()
            .or(Span::from_secs(1))
            .vary(&[r#""200ms""#, r#""500ms""#]),
        doc,
    );
    let doc = "how many messages of a producer may be unanswered at once; without it, any number";
    let in_flight = args.optional("in_flight", whole(1..=MANY).vary(&["1", "2", "4"]), doc);
    ProducerSettings {
        broker: BROKER,
        mirror: None,
        waits: true,
        retry,
        in_flight,
        batching: None,
        announce: args.field("announce", one_of(ways).or(Announce::Outbox), announce),
        database: None,
        remembers: true,
        answer: Body(0),
    }
}

impl Recipe for Queue {
    // After a visibility timeout, a consumer may still hold a message that the broker no longer counts.
    const WHILE_CALM: &'static [&'static str] = &["bounded_buffer"];
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "Queue",
        what: "a broker hands each message to one of its consumers",
        messages: Messages::About("4 a message"),
        source: "AMQP 0-9-1; Amazon SQS",
        layers: &["Producer, Broker or Consumer"],
    };
    const NOT_PROMISED: &'static [&'static str] =
        &["partition_order", "every_record_replayed", "exact_counts"];
    const WARNINGS: &'static [&'static str] = &["visible_again", "heartbeat_missed", "taken_over"];
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "redelivered",
            what: "the broker delivers a message again, because an attempt to process it has failed",
        },
        Mark {
            name: "visible_again",
            what: "the visibility timeout (`visibility`) expired before the consumer acknowledged a message",
        },
        Mark {
            name: "processing_failed",
            what: "a consumer could not process a message",
        },
        Mark {
            name: "field_missing",
            what: "a message does not say what its consumer needs",
        },
        Mark {
            name: "version_unknown",
            what: "a consumer has a message of a version that its release does not know",
        },
        Mark {
            name: "known_from_inbox",
            what: "a consumer had processed a message before, and does not do it again",
        },
        Mark {
            name: "heartbeat_missed",
            what: "a consumer missed its heartbeats, so the broker requeued its messages",
        },
        Mark {
            name: "taken_over",
            what: "the mirror took over from the primary broker",
        },
        Mark {
            name: "reply_unknown",
            what: "a reply comes again, or to a producer that has forgotten its request",
        },
        Mark {
            name: "publish_forbidden",
            what: "a producer may not publish to this exchange or queue",
        },
        Mark {
            name: "message_too_large",
            what: "a message has more bytes than `size_max` allows, and is refused",
        },
        Mark {
            name: "read_forbidden",
            what: "a consumer may not read this queue",
        },
        Mark {
            name: "unroutable",
            what: "no queue is bound for a message: it is gone, or refused if it is mandatory",
        },
        Mark {
            name: "broker_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    const LEVELS: &'static [Metric] = &[
        Metric::level(
            "depth",
            "messages in the queues of the broker, those included that are being processed",
        ),
        Metric::level(
            "queue_bytes",
            "bytes of the messages in the queues of the broker, if `limit_bytes` limits them",
        ),
        Metric::level(
            "buffer",
            "messages that a consumer has and has not processed",
        ),
        Metric::level(
            "in_doubt",
            "transactions that the database or the broker has promised to commit, and of which it does not know the decision",
        ),
    ];
    const BEGINNING: Beginning = Beginning {
        parameters: "order: ByKey, in_flight: 1, visibility: \"1s\", inbox: true",
        within: "10s",
    };
    type Port = Cluster<Messaging>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let queues = queues(args);
        let ways = [Accepted::OnDisk, Accepted::InMemory, Accepted::AtReplica];
        let doc = "what it means that the broker has accepted a message; if it has to be at a replica, the node behind the consumers is \
                   a mirror of the broker, and takes over when that one is gone";
        let accepted = args.field("accepted", one_of(ways).or(Accepted::OnDisk), doc);
        let doc = "how long the broker collects what it has to write, to write it at once; without it, it writes each message by \
                   itself, and those in memory never";
        let flush = args.optional(
            "flush",
            time_above_zero().vary(&[r#""1ms""#, r#""20ms""#]),
            doc,
        );
        let doc = "the broker passes messages on to whoever is there, and does not keep them";
        let transient = args.field("transient", flag().or(false), doc);
        let waits = [
            Waits::No,
            Waits::UntilAccepted,
            Waits::UntilDelivered,
            Waits::UntilProcessed,
        ];
        let doc = "how long a producer waits, and sends a message again: not at all, or until the broker has it, a consumer has it, or \
                   a consumer has processed it";
        let waits = args.field(
            "waits",
            one_of(waits)
                .or(Waits::UntilAccepted)
                .vary(&["UntilDelivered", "UntilProcessed"]),
            doc,
        );
        let acknowledge = one_of([Acknowledge::AfterProcessing, Acknowledge::OnReceipt])
            .or(Acknowledge::AfterProcessing);
        let doc = "when a consumer tells the broker that a message is done";
        let acknowledge = args.field(
            "acknowledge",
            acknowledge.vary(&["OnReceipt"]).forfeits(CONSUMED),
            doc,
        );
        let doc = "a message that is not acknowledged in this time is delivered again";
        let visibility = time_above_zero().or(Span::from_secs(30));
        let visibility = args.field("visibility", visibility.vary(&[r#""1s""#, r#""5s""#]), doc);
        let doc = "how often the broker asks consumers with messages whether they are there; who misses two questions loses them; \
                   without it, it does not ask";
        let heartbeat = args.optional(
            "heartbeat",
            time_above_zero().vary(&[r#""200ms""#, r#""1s""#]),
            doc,
        );
        let doc = "after so many attempts that failed a message is a dead letter; without it, it is tried for ever";
        let attempts = args.optional(
            "attempts",
            whole(1..=MANY).vary(&["1", "3"]).forfeits(CONSUMED),
            doc,
        );
        let doc = "a message that a producer sends again is not put into the queue again";
        let idempotent = args.field(
            "idempotent",
            flag().or(true).vary(&["false"]).forfeits(NEED_IDEMPOTENCE),
            doc,
        );
        let doc =
            "how large a message may be; the broker refuses larger ones; without it, any size";
        let size_max = args.optional("size_max", size(), doc);
        let doc = "how many messages a consumer may have at once, as long as it has not acknowledged them; without it, any number";
        let prefetch = args.optional("prefetch", whole(1..=MANY).vary(&["1", "2", "10"]), doc);
        let doc = "how many messages a queue holds; without it, any number";
        let messages = args.optional("limit", whole(1..=MANY).vary(&["1", "3"]), doc);
        let doc = "how many bytes the messages of a queue may take; without it, any number";
        let bytes = args.optional("limit_bytes", size(), doc);
        let doc = "what becomes of one more: it is refused, or the oldest ones make room for it";
        let overflow = one_of([Overflow::Reject, Overflow::DropOldest]).or(Overflow::Reject);
        let overflow = args.field("overflow", overflow, doc);
        let doc = "which messages stay in order, so that the next one waits until the one before is done: none, those with the same key, or all";
        let order = one_of([Order::Off, Order::ByKey, Order::Total]).or(Order::Off);
        let order = args.field("order", order.vary(&["ByKey", "Total"]), doc);
        let doc = "how long a consumer processes a message; without it, no time";
        // A law that cannot be is reported where it is read.
        let work = args.optional("work", law().vary(&[r#"Uniform("0s", "20ms")"#]), doc);
        let work = work.and_then(|law| law.sampler().ok());
        let doc = "how likely an attempt to process a message is to fail";
        let failure = args.field(
            "failure",
            probability().or(Probability::NEVER).vary(&["0.2"]),
            doc,
        );
        let doc = "consumers write down what they have processed, in one write with its effect, and do not process it again";
        let inbox = args.field("inbox", flag().or(false).vary(&["true"]), doc);
        let doc = "what a consumer does with a message of a version (`headers: [\"version=2\"]`) that its release does not know: take it for done, \
                   fail, or stop until it is started again, which is the next release; without it, consumers know all";
        let unknown = one_of([Unknown::Drop, Unknown::Fail, Unknown::Stop]);
        let unknown = args.optional("unknown", unknown, doc);
        let doc = "what a message holds: all that a consumer needs, or only what it has to ask the producer about";
        let events = one_of([Events::Fat, Events::Thin]).or(Events::Fat);
        let events = args.field("events", events.vary(&["Thin"]), doc);
        let doc = "how large the answer of a producer is that a consumer asks; without it, no more than a few words";
        let answer = body(args, "answer", doc);
        let doc = "consumers ask the broker for each message, and if there is none, again after this time; without it, it sends them \
                   messages by itself";
        let polls = args.optional(
            "poll",
            time_above_zero()
                .vary(&[r#""50ms""#, r#""200ms""#])
                .forfeits(&["quiescent"]),
            doc,
        );
        let doc = "the broker waits for a message so long before it says that there is none";
        let poll_wait = args.field(
            "poll_wait",
            time().or(Span::ZERO).vary(&[r#""100ms""#]),
            doc,
        );
        let batching = batching(args);
        let ways = [
            Announce::Outbox,
            Announce::StateFirst,
            Announce::EventFirst,
            Announce::TwoPhaseCommit,
        ];
        let doc = "how a producer changes its state and tells of it: with the event in one write with the change, or one after the other; \
                   or in one transaction of the broker and a database, which is the node behind the consumers";
        let producer = producer_that(args, doc, ways);
        let doc = "producers write down which requests they have made, and know the replies after a crash";
        let remembers = args.field("remembers", flag().or(true), doc);
        let requesters = queues.queues.iter().filter_map(|queue| queue.requester);
        let requesters: Vec<NodeId> = requesters.collect();
        for (is_so, field) in [
            (acknowledge == Acknowledge::OnReceipt, "acknowledge"),
            (transient, "transient"),
        ] {
            if is_so && !requesters.is_empty() {
                let title = "a reply is written when the request was processed, which the broker does not hear then";
                let problem = Problem::error(Code::S103, args.place_of(field), title);
                args.report(problem.label("leave this out, or the `requester` of the queues"));
            }
        }
        let is_mirrored = accepted == Accepted::AtReplica;
        let transacts = producer.announce == Announce::TwoPhaseCommit;
        let is_answered_later = matches!(waits, Waits::UntilDelivered | Waits::UntilProcessed);
        for (is_so, field, other) in [
            (polls.is_some() && transient, "poll", "transient"),
            (polls.is_some() && prefetch.is_some(), "poll", "prefetch"),
            (
                polls.is_none() && poll_wait > Span::ZERO,
                "poll_wait",
                "poll",
            ),
            (batching.is_some() && transient, "batching", "transient"),
            (batching.is_some() && is_answered_later, "batching", "waits"),
            (transacts && batching.is_some(), "announce", "batching"),
            (transacts && transient, "announce", "transient"),
            (transacts && is_answered_later, "announce", "waits"),
            (transacts && is_mirrored, "announce", "accepted"),
        ] {
            if is_so && !args.describing() {
                let (title, label) = match (field, other) {
                    ("poll_wait", _) => ("nobody asks, so nobody waits", "this needs `poll`"),
                    ("poll", "prefetch") => (
                        "a consumer that asks has one message at a time",
                        "leave this out, or `prefetch`",
                    ),
                    ("announce", _) => (
                        "a transaction is of one message, which one broker keeps until it is processed",
                        "leave out what is different, or choose another way to `announce`",
                    ),
                    ("poll", _) => (
                        "nobody can ask a broker that keeps no messages",
                        "leave this out, or `transient`",
                    ),
                    (_, "waits") => (
                        "the broker answers for a batch when it has it",
                        "leave this out, or `waits`",
                    ),
                    _ => (
                        "a broker that keeps no messages takes no batches",
                        "leave this out, or `transient`",
                    ),
                };
                let problem = Problem::error(Code::S106, args.place_of(field), title);
                args.report(problem.label(label));
            }
        }
        let next = NodeId(queues.consumers + 1);
        let (mirror, database) = (is_mirrored.then_some(next), transacts.then_some(next));
        let behind = mirror.or(database);
        if behind.is_some() {
            let nodes = u64::from(next.0);
            let (field, role) = match is_mirrored {
                true => ("accepted", "the mirror of the broker"),
                false => ("announce", "the database"),
            };
            args.has_nodes_beside("the broker", field, nodes);
            if requesters.contains(&next) {
                let title = format!("node {nodes} is {role}, and makes no requests");
                let problem = Problem::error(Code::S105, args.place_of("queues"), title);
                args.report(problem.label(format!("each `requester` has to be above {nodes}")));
            }
        }
        Queue {
            broker: BrokerSettings {
                queues: queues.queues.clone(),
                routes: queues.routes.clone(),
                durability: match accepted {
                    Accepted::OnDisk | Accepted::AtReplica => Durability::OnDisk,
                    Accepted::InMemory => Durability::InMemory,
                },
                flush,
                mirror: mirror.map(|mirror| Pair {
                    first: BROKER,
                    mirror,
                    retry: producer.retry,
                }),
                transient,
                waits,
                heartbeat,
                visibility,
                attempts,
                idempotent,
                size_max,
                prefetch,
                polls: polls.map(|_| poll_wait),
                limit: Limit { messages, bytes },
                overflow,
                order,
            },
            consumer: ConsumerSettings {
                broker: BROKER,
                mirror,
                receipts: waits == Waits::UntilDelivered,
                acknowledge,
                prefetch,
                work,
                failure,
                inbox,
                unknown,
                events,
                polling: polls.map(|every| Polling {
                    every,
                    retry: poll_wait.saturating_add(producer.retry),
                }),
                fields: FieldUse::default(),
            },
            producer: ProducerSettings {
                mirror,
                waits: waits != Waits::No,
                batching,
                database,
                remembers,
                answer,
                ..producer
            },
            behind,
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

    fn bears(&self, _: u32) -> Option<Resilience> {
        let is_one_queue = self.queues.routes.is_none();
        let consumers = self.queues.consumers;
        if is_one_queue && self.broker.mirror.is_some() {
            return Some(Resilience {
                faulty: 1,
                rule: "the mirror of the broker is left",
                among: (0, 0),
            });
        }
        if !is_one_queue || self.broker.heartbeat.is_none() {
            return Some(ALL_COME_BACK);
        }
        Some(Resilience {
            faulty: consumers - 1,
            rule: "a consumer is left",
            among: (1, consumers),
        })
    }

    /// Producers do.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 > self.queues.consumers && Some(node) != self.behind
    }

    fn role(&self, node: NodeId) -> &'static str {
        match Some(node) == self.behind {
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
        if self.takes_requests(node) || Some(node) == self.producer.database {
            Either::Left(Producer::new(self.producer))
        } else if node == BROKER || Some(node) == self.behind {
            Either::Right(Either::Left(Broker::new(self.broker)))
        } else {
            let fields = self.queues.fields_of(node);
            Either::Right(Either::Right(Consumer::new(ConsumerSettings {
                fields,
                ..self.consumer
            })))
        }
    }
}
