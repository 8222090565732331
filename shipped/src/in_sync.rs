//! `InSyncReplicas`: a partitioned log on several brokers, of which one leads.

use protocols::messaging::{Cluster, Messaging, Producer, ProducerSettings};
use protocols::partitioned_log::in_sync::{Acks, Client, Message, Server, ServerSettings};
use protocols::partitioned_log::{Member, MemberSettings};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use super::partitioned_log::{Log, PartitionedLog, check_record};
use super::queue::{ALL_COME_BACK, MANY};
use scenarios::format::{
    About, Beginning, FaultFamily, Fields, Form, Mark, Messages, Resilience, flag, one_of,
    time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// Who decides who leads.
const CONTROLLER: NodeId = NodeId(0);

/// Its parameters.
#[derive(Clone, Debug)]
pub struct InSyncReplicas {
    consumers: u32,
    server: ServerSettings,
    member: MemberSettings,
    producer: ProducerSettings,
}

impl Recipe for InSyncReplicas {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "InSyncReplicas",
        what: "a partitioned log with a leader, and followers in sync",
        messages: Messages::About("6 a record, and 2 a write and follower"),
        source: "Wang et al. 2015; Apache Kafka",
        layers: &["Client, Broker or Controller"],
    };
    const WARNINGS: &'static [&'static str] = &[
        "poll_overdue",
        "begins_at_end",
        "offset_missing",
        "unclean_election",
        "truncated",
    ];
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "elected",
            what: "a broker begins to lead",
        },
        Mark {
            name: "unclean_election",
            what: "an out-of-sync broker was elected, so records that it lacks are lost",
        },
        Mark {
            name: "truncated",
            what: "a broker truncated records that the new leader lacks",
        },
        Mark {
            name: "too_few_in_sync",
            what: "the leader does not take a record, for fewer brokers than `min_in_sync` would have it",
        },
        Mark {
            name: "rebalanced",
            what: "a group of consumers has changed, and who reads which partition",
        },
        Mark {
            name: "commit_refused",
            what: "a consumer has read what belongs to another by now, and its offset does not count",
        },
        PartitionedLog::MARKS[2],
        PartitionedLog::MARKS[3],
        PartitionedLog::MARKS[5],
        PartitionedLog::MARKS[6],
        Mark {
            name: "broker_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    const LEVELS: &'static [Metric] = &[
        PartitionedLog::LEVELS[0],
        PartitionedLog::LEVELS[1],
        Metric::level("in_sync", "brokers that have all that is confirmed"),
    ];
    const BEGINNING: Beginning = Beginning {
        parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
        ..Beginning::PATIENT
    };
    type Port = Cluster<Messaging>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how many nodes are brokers, from node 1 on; node 0 is the controller, which decides who of them leads; one that has said nothing for a `session` is replaced";
        let mut brokers = args.field("brokers", whole(1..=MANY).or(1), doc);
        let doc = "how many nodes are consumers, behind the brokers; all others are producers";
        let mut consumers = args.field("consumers", whole(1..=MANY).or(1), doc);
        let serve = u64::from(brokers) + u64::from(consumers);
        if !args.has_nodes_beside("the controller", "brokers", brokers.into())
            || !args.has_nodes_beside("the controller and the brokers", "consumers", serve)
        {
            (brokers, consumers) = (1, 1);
        }
        let doc = "who has to have a record before it is accepted: nobody, the leader, or all brokers in sync";
        let acks = one_of([Acks::None, Acks::Leader, Acks::All]).or(Acks::All);
        let acks = args.field("acks", acks, doc);
        let doc = "who has to have the offset up to which the group has read before it reads on: the leader, or all brokers in sync; what only \
                   the leader knew is read again when another leads";
        let offset_acks = one_of([Acks::Leader, Acks::All]).or(Acks::All);
        let offset_acks = args.field("offset_acks", offset_acks, doc);
        let doc = "the leader takes no records while fewer brokers are in sync, itself included; only with `acks: All`";
        let min_in_sync = args.field("min_in_sync", whole(1..=MANY).or(1), doc);
        let doc =
            "if no broker in sync is left, another may lead: records are lost, and not only late";
        let unclean = args.field("unclean", flag().or(false), doc);
        let doc =
            "a broker that has not caught up with the leader for so long is in sync no longer";
        let lag = time_above_zero().or(Span::from_secs(30));
        let lag_max = args.field("lag_max", lag.vary(&[r#""1s""#, r#""3s""#]), doc);
        let doc = "how long a broker collects what it has to write, and answers before it is on the disk; without it, it writes each record \
                   before it answers";
        let flush = args.optional("flush", time_above_zero(), doc);
        let Log {
            broker,
            member,
            producer,
        } = Log::read(args, true, brokers + 1..brokers + 1 + consumers);
        InSyncReplicas {
            consumers,
            server: ServerSettings {
                controller: CONTROLLER,
                brokers,
                acks,
                offset_acks,
                min_in_sync,
                unclean,
                lag_max,
                flush,
                broker,
            },
            member,
            producer: ProducerSettings {
                waits: acks != Acks::None,
                ..producer
            },
        }
    }

    fn check(&self, operation: &Fields<'_>, request: &Req<Self::Port>) {
        check_record(operation, request, self.server.broker.groups.count);
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        let (brokers, needed) = (self.server.brokers, self.server.min_in_sync);
        if self.server.acks != Acks::All || needed < 2 {
            return Some(ALL_COME_BACK);
        }
        Some(Resilience {
            faulty: (needed - 1).min(brokers.saturating_sub(needed)),
            rule: "`min_in_sync` are left, and one of them has all",
            among: (1, brokers),
        })
    }

    /// Producers do.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 > self.server.brokers + self.consumers
    }

    fn role(&self, node: NodeId) -> &'static str {
        match node {
            CONTROLLER => "controller",
            NodeId(node) if node <= self.server.brokers => "broker",
            node if self.takes_requests(node) => "producer",
            _ => "consumer",
        }
    }

    fn excludes(&self, family: FaultFamily) -> Option<&'static str> {
        (family == FaultFamily::Crashes && !self.server.unclean)
            .then_some("no leader can be elected until the last in-sync replica restarts")
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, FairLoss>> {
        if self.takes_requests(node) {
            Either::Left(Client::new(Producer::new(self.producer), 1))
        } else if node.0 <= self.server.brokers {
            Either::Right(Either::Left(Server::new(self.server)))
        } else {
            let member = Member::new(self.member);
            Either::Right(Either::Right(Client::new(member, 1)))
        }
    }
}
