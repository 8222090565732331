//! `ReplicatedService`: remote calls to a server that is replicated by Raft.

use protocols::link::{Itself, Sharing};
use protocols::raft::{Message as LogMessage, Raft, Reads, Settings};
use protocols::rpc::{Balance, Client, Commit, Message, Policy, Replica, Retention, Rpc, Service};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use super::over::majority;
use super::raft::{MARKS as OF_RAFT, settings};
use super::rpc_fields::{idempotency, patience};
use scenarios::Services;
use scenarios::format::{
    About, Beginning, Code, FaultFamily, Fields, Form, Mark, Messages, Problem, Resilience, one_of,
    structure, time, whole,
};
use scenarios::recipe::Recipe;

type Request = <Services as Service>::Request;

/// Parameters of `ReplicatedService`, as scenarios write them.
#[derive(Clone, Debug)]
pub struct ReplicatedService {
    servers: u32,
    policy: Policy,
    retention: Option<Retention>,
    compact_every: u64,
    log: Settings,
}

impl Recipe for ReplicatedService {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "ReplicatedService",
        what: "remote calls to replicas that are one server, by Raft",
        messages: Messages::About("2 a call, and 2*(servers-1) for the log"),
        source: "Ongaro 2014; RIFL 2015",
        layers: &["Client or Replica", "Raft beside", "Itself"],
    };
    const MARKS: &'static [Mark] = &[
        OF_RAFT[0],
        OF_RAFT[1],
        OF_RAFT[2],
        OF_RAFT[3],
        OF_RAFT[4],
        OF_RAFT[5],
        OF_RAFT[6],
        Mark {
            name: "timed_out",
            what: "a client had no answer to an attempt in time",
        },
        Mark {
            name: "retry_succeeded",
            what: "a call was answered after it had been tried again",
        },
        Mark {
            name: "deadline_passed",
            what: "a client gave a call up, because its deadline had come",
        },
        Mark {
            name: "conflict",
            what: "another client was faster, so a client begins anew",
        },
        Mark {
            name: "duplicate_suppressed",
            what: "a call was known already, and not carried out again",
        },
        Mark {
            name: "key_expired",
            what: "a call was no longer known, and the leader said so",
        },
        Mark {
            name: "load_shed",
            what: "as many replies are kept for a client as may be, so its call was refused",
        },
        Mark {
            name: "call_sent_on",
            what: "a server said that another one leads",
        },
        Mark {
            name: "link_message_not_mine",
            what: "a client received what servers say to each other",
        },
        Mark {
            name: "rpc_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    // `no_lost_call` holds only while the client keeps retrying.
    const BEGINNING: Beginning = Beginning {
        parameters: "retries: 1000",
        ..Beginning::PATIENT
    };
    type Port = Rpc<Services>;
    type Message =
        Either<LogMessage<Commit<Request>>, Message<Request, <Services as Service>::Reply>>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how many servers there are, from node 0 on; all other nodes are clients";
        let mut servers = args.field("servers", whole(1..=u32::MAX).or(3), doc);
        if !args.has_nodes("servers", u64::from(servers)) {
            servers = 1;
        }
        let usual = Policy {
            balance: Balance::Leader,
            ..Policy::retrying(Span::from_millis(500), 30)
        };
        let policy = patience(args, &usual);
        let retention = idempotency(args);
        let doc = "after how many entries the log is replaced by the state that follows from it";
        let compact_every = args.field(
            "compact_every",
            whole(1..=u64::MAX).or(1000).vary(&["1", "2", "5"]),
            doc,
        );
        let doc = "how the servers keep one log, as for `Raft`";
        let log = args.field("raft", structure(settings), doc);
        let doc = "how the leader knows that it may answer a read: it asks a majority, or has its promise for a while";
        let reads = one_of([Reads::ReadIndex, Reads::Lease]).or(Reads::ReadIndex);
        let reads = args.field("reads", reads.vary(&["Lease"]), doc);
        let doc = "how much earlier than the timeout a lease ends, for clocks that differ";
        let lease_margin = time().or(Span::from_millis(10));
        let lease_margin = args.field("lease_margin", lease_margin, doc);
        if !args.describing() && reads == Reads::Lease && !log.check_quorum {
            let place = args.place_of("reads");
            let problem = Problem::error(Code::S105, place, "a lease needs `check_quorum`");
            args.report(
                problem.label("without it others elect a new leader while the lease lasts"),
            );
        }
        ReplicatedService {
            servers,
            policy,
            retention,
            compact_every,
            log: Settings {
                members: Some(servers),
                reads,
                lease_margin,
                ..log
            },
        }
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(majority(self.servers))
    }

    /// Clients do.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 >= self.servers
    }

    fn expect_duplicates(&mut self) {
        self.policy.links_duplicate = true;
    }

    fn excludes(&self, family: FaultFamily) -> Option<&'static str> {
        (family == FaultFamily::Clocks && self.log.reads == Reads::Lease)
            .then_some("lease reads assume that clock drift stays below `lease_margin`")
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, FairLoss>> {
        if node.0 >= self.servers {
            let servers = (0..self.servers).map(NodeId).collect();
            return Either::Left(Client::new(self.policy, servers).over(Sharing::new()));
        }
        let log = Raft::new(self.log).beside(Itself::new());
        Either::Right(Replica::new(self.retention, self.compact_every).over(log))
    }
}
