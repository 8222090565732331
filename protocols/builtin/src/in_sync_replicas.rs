//! `InSyncReplicas`: a partitioned log with leader-follower replication, as in Kafka.

use protocols::messaging::partitioned_log::in_sync::{
    Acks, IsrServer, LeaderRouter, Message, ServerSettings,
};
use protocols::messaging::partitioned_log::{LogConsumer, LogConsumerSettings};
use protocols::messaging::{Messaging, MessagingCluster, Producer, ProducerSettings};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Req};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use super::partitioned_log::{LogSettings, PartitionedLog, check_record};
use super::queue::{ALL_RESTART, MAX_COUNT};
use scenarios::format::{
    FaultFamily, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo, Template,
    flag, integer, one_of, positive_time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// The controller node, which elects the leader.
const CONTROLLER: NodeId = NodeId(0);

/// Parameters of `InSyncReplicas`.
#[derive(Clone, Debug)]
pub struct InSyncReplicas {
    consumers: u32,
    server: ServerSettings,
    consumer: LogConsumerSettings,
    producer: ProducerSettings,
}

impl ProtocolSpec for InSyncReplicas {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "InSyncReplicas",
        description: "Kafka-style partitioned log with in-sync replicas (ISR)",
        messages: MessageComplexity::Approximate("6 per record, plus 2 per write and follower"),
        source: "Wang et al. 2015; Apache Kafka",
        layers: &["Client, Broker or Controller"],
    };
    const WARNING_MARKS: &'static [&'static str] = &[
        "poll_overdue",
        "offset_reset_to_latest",
        "offset_missing",
        "unclean_election",
        "truncated",
    ];
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "elected",
            description: "a broker became the leader",
        },
        MarkInfo {
            name: "unclean_election",
            description: "an out-of-sync broker was elected, so records that it lacks are lost",
        },
        MarkInfo {
            name: "truncated",
            description: "a broker truncated records that the new leader lacks",
        },
        MarkInfo {
            name: "not_enough_replicas",
            description: "the leader rejected a record because fewer than `min_in_sync` replicas are in sync",
        },
        MarkInfo {
            name: "rebalanced",
            description: "a consumer group rebalanced its partitions",
        },
        MarkInfo {
            name: "commit_rejected",
            description: "an offset commit was rejected because the partition has been reassigned",
        },
        PartitionedLog::MARKS[2],
        PartitionedLog::MARKS[3],
        PartitionedLog::MARKS[5],
        PartitionedLog::MARKS[6],
        MarkInfo {
            name: "broker_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    const GAUGES: &'static [Metric] = &[
        PartitionedLog::GAUGES[0],
        PartitionedLog::GAUGES[1],
        Metric::gauge("in_sync", "number of in-sync replicas"),
    ];
    const TEMPLATE: Template = Template {
        parameters: "commit: WithResult, in_flight: 1, session: \"3s\"",
        ..Template::LONG_DEADLINE
    };
    type Port = MessagingCluster<Messaging>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Number of brokers, starting at node 1. Node 0 is the controller. It replaces a leader that has been \
            silent for the `session` timeout.";
        let mut brokers = args.field("brokers", integer(1..=MAX_COUNT).or(1), doc);
        let doc = "Number of consumers, after the brokers; the remaining nodes are producers";
        let mut consumers = args.field("consumers", integer(1..=MAX_COUNT).or(1), doc);
        let brokers_and_consumers = u64::from(brokers) + u64::from(consumers);
        if !args.has_nodes_excluding("the controller", "brokers", brokers.into())
            || !args.has_nodes_excluding(
                "the controller and the brokers",
                "consumers",
                brokers_and_consumers,
            )
        {
            (brokers, consumers) = (1, 1);
        }
        let doc = "Replicas that must have a record before it is acknowledged: none, the leader, or all in-sync replicas";
        let acks = one_of([Acks::None, Acks::Leader, Acks::All]).or(Acks::All);
        let acks = args.field("acks", acks, doc);
        let doc = "Replicas that must have a committed offset before the group continues: the leader, or all in-sync \
            replicas. With `Leader`, a failover can repeat records.";
        let offset_acks = one_of([Acks::Leader, Acks::All]).or(Acks::All);
        let offset_acks = args.field("offset_acks", offset_acks, doc);
        let doc = "Minimum number of in-sync replicas, including the leader, to accept a record; applies only to `acks: All`";
        let min_insync_replicas = args.field("min_in_sync", integer(1..=MAX_COUNT).or(1), doc);
        let doc = "Whether an out-of-sync broker may become the leader (unclean leader election), which can lose records";
        let unclean_leader_election = args.field("unclean", flag().or(false), doc);
        let doc = "Time after which a lagging follower is removed from the in-sync replicas";
        let lag = positive_time().or(SimDuration::from_secs(30));
        let max_replica_lag = args.field("lag_max", lag.vary(&[r#""1s""#, r#""3s""#]), doc);
        let doc = "Flush interval; records are acknowledged before they are on disk. Default: write each record before acknowledging it.";
        let flush_interval = args.optional("flush", positive_time(), doc);
        let LogSettings {
            broker,
            consumer,
            producer,
        } = LogSettings::read(args, true, brokers + 1..brokers + 1 + consumers);
        InSyncReplicas {
            consumers,
            server: ServerSettings {
                controller: CONTROLLER,
                brokers,
                acks,
                offset_acks,
                min_insync_replicas,
                unclean_leader_election,
                max_replica_lag,
                flush_interval,
                broker,
            },
            consumer,
            producer: ProducerSettings {
                await_confirms: acks != Acks::None,
                ..producer
            },
        }
    }

    fn check(&self, operation: &Fields<'_>, request: &Req<Self::Port>) {
        check_record(operation, request, self.server.broker.groups.count);
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        let (brokers, needed) = (self.server.brokers, self.server.min_insync_replicas);
        if self.server.acks != Acks::All || needed < 2 {
            return Some(ALL_RESTART);
        }
        Some(FaultTolerance {
            max_faulty: (needed - 1).min(brokers.saturating_sub(needed)),
            rule: "`min_in_sync` replicas remain, one of them with all records",
            faultable_nodes: (1, brokers),
        })
    }

    /// Returns whether `node` is a producer.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node.0 > self.server.brokers + self.consumers
    }

    fn role(&self, node: NodeId) -> &'static str {
        match node {
            CONTROLLER => "controller",
            NodeId(node) if node <= self.server.brokers => "broker",
            node if self.accepts_requests(node) => "producer",
            _ => "consumer",
        }
    }

    fn exclusion_reason(&self, family: FaultFamily) -> Option<&'static str> {
        (family == FaultFamily::Crashes && !self.server.unclean_leader_election)
            .then_some("no leader can be elected until the last in-sync replica restarts")
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, FairLoss>> {
        if self.accepts_requests(node) {
            Either::Left(LeaderRouter::new(Producer::new(self.producer), 1))
        } else if node.0 <= self.server.brokers {
            Either::Right(Either::Left(IsrServer::new(self.server)))
        } else {
            let member = LogConsumer::new(self.consumer);
            Either::Right(Either::Right(LeaderRouter::new(member, 1)))
        }
    }
}
