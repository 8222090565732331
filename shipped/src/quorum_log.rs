//! `QuorumLog`: a partitioned log on several brokers that agree by Raft.

use protocols::link::{Itself, Sharing};
use protocols::messaging::{Cluster, Messaging, Producer};
use protocols::partitioned_log::in_sync::{Client, Message};
use protocols::partitioned_log::{Command, Member, Quorum};
use protocols::raft::{Message as LogMessage, Raft, Settings};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;

use super::over::majority;
use super::partitioned_log::{Log, PartitionedLog, check_record};
use super::queue::MANY;
use super::raft::{MARKS as OF_RAFT, settings};
use scenarios::format::{About, Beginning, Fields, Mark, Messages, Resilience, structure, whole};
use scenarios::recipe::Recipe;

/// Its parameters.
#[derive(Clone, Debug)]
pub struct QuorumLog {
    brokers: u32,
    consumers: u32,
    log: Log,
    raft: Settings,
}

impl Recipe for QuorumLog {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "QuorumLog",
        what: "a partitioned log on brokers that agree by Raft",
        messages: Messages::About("6 a record, and 2*(brokers-1) a write"),
        source: "Ongaro 2014; Redpanda",
        layers: &["Client or Broker", "Raft beside", "Itself"],
    };
    const WARNINGS: &'static [&'static str] = &["poll_overdue", "begins_at_end", "offset_missing"];
    const MARKS: &'static [Mark] = &[
        OF_RAFT[0],
        OF_RAFT[1],
        OF_RAFT[2],
        OF_RAFT[3],
        OF_RAFT[4],
        OF_RAFT[5],
        OF_RAFT[6],
        PartitionedLog::MARKS[0],
        PartitionedLog::MARKS[1],
        PartitionedLog::MARKS[2],
        PartitionedLog::MARKS[3],
        PartitionedLog::MARKS[4],
        PartitionedLog::MARKS[5],
        PartitionedLog::MARKS[6],
        Mark {
            name: "link_message_not_mine",
            what: "a client received what brokers say to each other",
        },
    ];
    const LEVELS: &'static [Metric] = PartitionedLog::LEVELS;
    const BEGINNING: Beginning = Beginning {
        parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
        ..Beginning::PATIENT
    };
    type Port = Cluster<Messaging>;
    type Message = Either<LogMessage<Command>, Message>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how many nodes are brokers, from node 0 on";
        let mut brokers = args.field("brokers", whole(1..=MANY).or(3), doc);
        let doc = "how many nodes are consumers, behind the brokers; all others are producers";
        let mut consumers = args.field("consumers", whole(1..=MANY).or(1), doc);
        let serve = u64::from(brokers) + u64::from(consumers);
        if !args.has_nodes("brokers", brokers.into()) || !args.has_nodes("consumers", serve) {
            (brokers, consumers) = (1, 1);
        }
        let log = Log::read(args, true, brokers..brokers + consumers);
        let doc = "how the brokers agree, as for `Raft`";
        let raft = args.field("raft", structure(settings), doc);
        QuorumLog {
            brokers,
            consumers,
            log,
            raft: Settings {
                members: Some(brokers),
                ..raft
            },
        }
    }

    fn check(&self, operation: &Fields<'_>, request: &Req<Self::Port>) {
        check_record(operation, request, self.log.broker.groups.count);
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(Resilience {
            among: (0, self.brokers - 1),
            ..majority(self.brokers)
        })
    }

    /// Producers do.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 >= self.brokers + self.consumers
    }

    fn role(&self, node: NodeId) -> &'static str {
        match node.0 {
            node if node < self.brokers => "broker",
            node if node < self.brokers + self.consumers => "consumer",
            _ => "producer",
        }
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, FairLoss>> {
        if self.takes_requests(node) {
            let producer = Producer::new(self.log.producer);
            Either::Left(Client::new(producer, self.brokers).over(Sharing::new()))
        } else if node.0 < self.brokers {
            let agreed = Raft::new(self.raft).beside(Itself::new());
            Either::Right(Either::Left(Quorum::new(self.log.broker).over(agreed)))
        } else {
            let member = Member::new(self.log.member);
            let client = Client::new(member, self.brokers).over(Sharing::new());
            Either::Right(Either::Right(client))
        }
    }
}
