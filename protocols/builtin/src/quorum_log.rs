//! `QuorumLog`: a partitioned log that is replicated with Raft.

use protocols::consensus::raft::{Message as LogMessage, Raft, Settings};
use protocols::link::{IdentityLink, SharedLink};
use protocols::messaging::partitioned_log::in_sync::{LeaderRouter, Message};
use protocols::messaging::partitioned_log::{LogConsumer, QuorumBroker, QuorumCommand};
use protocols::messaging::{Messaging, MessagingCluster, Producer};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;

use super::partitioned_log::{LogSettings, PartitionedLog, check_record};
use super::queue::MAX_COUNT;
use super::raft::{MARKS as OF_RAFT, settings};
use super::underlying_broadcast::majority;
use scenarios::format::{
    FaultTolerance, Fields, MarkInfo, MessageComplexity, ProtocolInfo, Template, integer, structure,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `QuorumLog`.
#[derive(Clone, Debug)]
pub struct QuorumLog {
    brokers: u32,
    consumers: u32,
    log: LogSettings,
    raft: Settings,
}

impl ProtocolSpec for QuorumLog {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "QuorumLog",
        description: "partitioned log replicated with Raft (Redpanda)",
        messages: MessageComplexity::Approximate("6 per record, plus 2*(brokers-1) per write"),
        source: "Ongaro 2014; Redpanda",
        layers: &["Client or Broker", "Raft beside", "IdentityLink"],
    };
    const WARNING_MARKS: &'static [&'static str] =
        &["poll_overdue", "offset_reset_to_latest", "offset_missing"];
    const MARKS: &'static [MarkInfo] = &[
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
        MarkInfo {
            name: "link_wrong_role",
            description: "a client received a message meant for a broker",
        },
    ];
    const GAUGES: &'static [Metric] = PartitionedLog::GAUGES;
    const TEMPLATE: Template = Template {
        parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
        ..Template::LONG_DEADLINE
    };
    type Port = MessagingCluster<Messaging>;
    type Message = Either<LogMessage<QuorumCommand>, Message>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Number of brokers, starting at node 0";
        let mut brokers = args.field("brokers", integer(1..=MAX_COUNT).or(3), doc);
        let doc = "Number of consumers, after the brokers; the remaining nodes are producers";
        let mut consumers = args.field("consumers", integer(1..=MAX_COUNT).or(1), doc);
        let brokers_and_consumers = u64::from(brokers) + u64::from(consumers);
        if !args.has_nodes("brokers", brokers.into())
            || !args.has_nodes("consumers", brokers_and_consumers)
        {
            (brokers, consumers) = (1, 1);
        }
        let log = LogSettings::read(args, true, brokers..brokers + consumers);
        let doc = "Raft settings of the brokers";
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

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(FaultTolerance {
            faultable_nodes: (0, self.brokers - 1),
            ..majority(self.brokers)
        })
    }

    /// Returns whether `node` is a producer.
    fn accepts_requests(&self, node: NodeId) -> bool {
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
        if self.accepts_requests(node) {
            let producer = Producer::new(self.log.producer);
            Either::Left(LeaderRouter::new(producer, self.brokers).over(SharedLink::new()))
        } else if node.0 < self.brokers {
            let raft = Raft::new(self.raft).beside(IdentityLink::new());
            Either::Right(Either::Left(QuorumBroker::new(self.log.broker).over(raft)))
        } else {
            let member = LogConsumer::new(self.log.consumer);
            let client = LeaderRouter::new(member, self.brokers).over(SharedLink::new());
            Either::Right(Either::Right(client))
        }
    }
}
