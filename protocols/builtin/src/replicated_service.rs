//! `ReplicatedService`: an RPC service that is replicated with Raft.

use protocols::consensus::raft::{Message as LogMessage, Raft, ReadMode, Settings};
use protocols::link::{IdentityLink, SharedLink};
use protocols::rpc::{
    CallPolicy, Client, CommitRecord, DedupRetention, LoadBalancing, Message, ReplicatedServer,
    Rpc, Service,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use super::raft::{MARKS as OF_RAFT, settings};
use super::rpc_fields::{idempotency, retry_policy};
use super::underlying_broadcast::majority;
use scenarios::Services;
use scenarios::format::{
    Code, Diagnostic, FaultFamily, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity,
    ProtocolInfo, Template, integer, one_of, structure, time,
};
use scenarios::protocol_spec::ProtocolSpec;

type Request = <Services as Service>::Request;

/// Parameters of `ReplicatedService`.
#[derive(Clone, Debug)]
pub struct ReplicatedService {
    servers: u32,
    policy: CallPolicy,
    retention: Option<DedupRetention>,
    compact_every: u64,
    raft_settings: Settings,
}

impl ProtocolSpec for ReplicatedService {
    const CRASH_RECOVERY: bool = true;
    // A paused client cannot end a call at its deadline.
    const FAULT_FREE_ONLY: &'static [&'static str] = &["deadline_respected"];
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ReplicatedService",
        description: "linearizable RPC service replicated with Raft",
        messages: MessageComplexity::Approximate("2 per call, plus 2*(servers-1) for the log"),
        source: "Ongaro 2014; RIFL 2015",
        layers: &["Client or Replica", "Raft beside", "IdentityLink"],
    };
    const MARKS: &'static [MarkInfo] = &[
        OF_RAFT[0],
        OF_RAFT[1],
        OF_RAFT[2],
        OF_RAFT[3],
        OF_RAFT[4],
        OF_RAFT[5],
        OF_RAFT[6],
        MarkInfo {
            name: "timed_out",
            description: "an attempt timed out",
        },
        MarkInfo {
            name: "retry_succeeded",
            description: "a call succeeded after a retry",
        },
        MarkInfo {
            name: "deadline_passed",
            description: "a client abandoned a call at its deadline",
        },
        MarkInfo {
            name: "conflict",
            description: "a conditional update conflicted with another client and was restarted",
        },
        MarkInfo {
            name: "duplicate_suppressed",
            description: "a server recognized a duplicate call and did not execute it again",
        },
        MarkInfo {
            name: "key_expired",
            description: "the leader rejected a call whose idempotency key had expired",
        },
        MarkInfo {
            name: "load_shed",
            description: "a server rejected a call because the client's reply table was full",
        },
        MarkInfo {
            name: "call_redirected",
            description: "a server redirected a call to the leader",
        },
        MarkInfo {
            name: "link_wrong_role",
            description: "a client received a message meant for a server",
        },
        MarkInfo {
            name: "rpc_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    // `no_lost_call` holds only while the client keeps retrying.
    const TEMPLATE: Template = Template {
        parameters: "retries: 1000",
        ..Template::LONG_DEADLINE
    };
    type Port = Rpc<Services>;
    type Message =
        Either<LogMessage<CommitRecord<Request>>, Message<Request, <Services as Service>::Reply>>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Number of servers, starting at node 0; the remaining nodes are clients";
        let mut servers = args.field("servers", integer(1..=u32::MAX).or(3), doc);
        if !args.has_nodes("servers", u64::from(servers)) {
            servers = 1;
        }
        let defaults = CallPolicy {
            load_balancing: LoadBalancing::Leader,
            ..CallPolicy::retrying(SimDuration::from_millis(500), 30)
        };
        let policy = retry_policy(args, &defaults);
        let retention = idempotency(args);
        let doc = "Number of log entries between snapshots";
        let compact_every = args.field(
            "compact_every",
            integer(1..=u64::MAX).or(1000).vary(&["1", "2", "5"]),
            doc,
        );
        let doc = "Raft settings of the servers";
        let log = args.field("raft", structure(settings), doc);
        let doc = "Method for linearizable reads: ReadIndex confirms leadership with a majority, and Lease relies on clocks";
        let read_mode = one_of([ReadMode::ReadIndex, ReadMode::Lease]).or(ReadMode::ReadIndex);
        let read_mode = args.field("reads", read_mode.vary(&["Lease"]), doc);
        let doc =
            "Margin for clock drift: a leader lease ends this much before the election timeout";
        let lease_margin = time().or(SimDuration::from_millis(10));
        let lease_margin = args.field("lease_margin", lease_margin, doc);
        if !args.is_describing() && read_mode == ReadMode::Lease && !log.check_quorum {
            let span = args.span_of("reads");
            let diagnostic =
                Diagnostic::error(Code::S105, span, "lease reads require `check_quorum`");
            args.report(diagnostic.label("otherwise a new leader can be elected during the lease"));
        }
        ReplicatedService {
            servers,
            policy,
            retention,
            compact_every,
            raft_settings: Settings {
                members: Some(servers),
                read_mode,
                lease_margin,
                ..log
            },
        }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(majority(self.servers))
    }

    /// Returns whether `node` is a client.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node.0 >= self.servers
    }

    fn expect_duplicates(&mut self) {
        self.policy.links_duplicate = true;
    }

    fn exclusion_reason(&self, family: FaultFamily) -> Option<&'static str> {
        (family == FaultFamily::Clocks && self.raft_settings.read_mode == ReadMode::Lease)
            .then_some("lease reads assume that clock drift stays below `lease_margin`")
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, FairLoss>> {
        if node.0 >= self.servers {
            let servers = (0..self.servers).map(NodeId).collect();
            return Either::Left(Client::new(self.policy, servers).over(SharedLink::new()));
        }
        let log = Raft::new(self.raft_settings).beside(IdentityLink::new());
        Either::Right(ReplicatedServer::new(self.retention, self.compact_every).over(log))
    }
}
