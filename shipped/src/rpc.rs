//! `RetryRpc`: remote procedure calls between clients and tiers of servers.

use std::ops::Range;

use protocols::rpc::{
    Backends, CallPolicy, Capacity, Client, DedupRetention, FanOut, Message, Rpc, Server, Service,
    Storage,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use super::rpc_fields::{idempotency, policy, server, storage};
use scenarios::Services;
use scenarios::format::{
    FaultTolerance, Fields, MarkInfo, MessageComplexity, ProtocolInfo, Template, list, one_of,
    structure, whole,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `RetryRpc`.
#[derive(Clone, Debug)]
pub struct RetryRpc {
    tiers: Vec<u32>,
    /// The total number of servers in all tiers.
    servers: u32,
    policy: CallPolicy,
    between: CallPolicy,
    fan: FanOut,
    retention: Option<DedupRetention>,
    storage: Storage,
    server: Capacity,
    front: Capacity,
}

impl ProtocolSpec for RetryRpc {
    const CRASH_RECOVERY: bool = true;
    // A paused client cannot end a call at its deadline.
    const FAULT_FREE_ONLY: &'static [&'static str] = &["deadline_respected"];
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "RetryRpc",
        description: "RPC with timeouts, retries and idempotency keys",
        messages: MessageComplexity::Approximate("2 per call"),
        source: "Birrell, Nelson 1984; RIFL 2015",
        layers: &["Client or Server"],
    };
    const MARKS: &'static [MarkInfo] = &[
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
            description: "a caller abandoned a call at its deadline",
        },
        MarkInfo {
            name: "hedged",
            description: "a caller sent a hedged request to another server",
        },
        MarkInfo {
            name: "retry_budget_empty",
            description: "a caller did not retry because its retry budget was exhausted",
        },
        MarkInfo {
            name: "too_many_calls",
            description: "a call failed immediately because too many calls were in flight",
        },
        MarkInfo {
            name: "breaker_opened",
            description: "a circuit breaker opened after too many failures",
        },
        MarkInfo {
            name: "breaker_refused",
            description: "a call failed immediately because a circuit breaker was open",
        },
        MarkInfo {
            name: "breaker_closed",
            description: "a circuit breaker closed after successful probes",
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
            description: "a server rejected a call whose idempotency key had expired",
        },
        MarkInfo {
            name: "load_shed",
            description: "an overloaded server rejected a call",
        },
        MarkInfo {
            name: "work_too_late",
            description: "a server dropped a call whose deadline had passed",
        },
        MarkInfo {
            name: "call_cancelled",
            description: "a server dropped a call that the caller had canceled",
        },
        MarkInfo {
            name: "rpc_message_refused",
            description: "a node received an unexpected message",
        },
    ];
    const GAUGES: &'static [Metric] = &[Metric::gauge(
        "queue",
        "calls that wait for a thread or a core at a server",
    )];
    // A lost message is retried only after a timeout.
    const TEMPLATE: Template = Template {
        parameters: "retries: 20",
        ..Template::LONG_DEADLINE
    };
    type Port = Rpc<Services>;
    type Message = Message<<Services as Service>::Request, <Services as Service>::Reply>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use FanOut::{One, Parallel, Sequential};
        let doc = "Number of servers in each tier, starting at node 0. Clients call the first tier, each tier calls the \
            next, and the last executes the calls. The remaining nodes are clients.";
        let mut tiers = args.field("tiers", list(whole(1..=u32::MAX)).or(&[1]), doc);
        let servers = tiers.iter().copied().map(u64::from).sum();
        if !args.has_nodes("tiers", servers) {
            tiers = vec![1];
        }
        let usual = CallPolicy::retrying(SimDuration::from_secs(1), 3);
        let clients = policy(args, &usual);
        let doc = "Retry policy for calls between tiers. Default: that of the clients.";
        let tiers_between = structure(|f| policy(f, &clients));
        let between = args.optional("between", tiers_between, doc);
        let doc = "Fan-out to the next tier: one server, all in parallel, or all sequentially";
        let fan = args.field("fan", one_of([One, Parallel, Sequential]).or(One), doc);
        let retention = idempotency(args);
        let storage = storage(args);
        let doc = "Capacity of the servers in the last tier";
        let capacity = args.field("server", structure(server), doc);
        let doc = "Capacity of the servers in the other tiers. Default: the same as `server`.";
        let front = args.optional("front", structure(server), doc);
        RetryRpc {
            between: between.unwrap_or_else(|| clients.clone()),
            front: front.unwrap_or_else(|| capacity.clone()),
            servers: tiers.iter().sum(),
            tiers,
            policy: clients,
            fan,
            retention,
            storage,
            server: capacity,
        }
    }

    /// Tolerates permanent crashes of clients only. A server's permanent crash loses its pending calls and its part of
    /// the state.
    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        Some(FaultTolerance {
            max_faulty: nodes.saturating_sub(self.servers),
            rule: "only clients",
            among: (self.servers, u32::MAX),
        })
    }

    /// Returns whether `node` is a client.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 >= self.servers
    }

    fn expect_duplicates(&mut self) {
        self.policy.links_duplicate = true;
        self.between.links_duplicate = true;
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, FairLoss>> {
        let mut first = 0;
        let tiers = self.tiers.iter().map(|count| {
            first += count;
            first - count..first
        });
        let tiers: Vec<Range<u32>> = tiers.collect();
        let servers = |tier: &Range<u32>| -> Vec<NodeId> { tier.clone().map(NodeId).collect() };
        let Some(place) = tiers.iter().position(|tier| tier.contains(&node.0)) else {
            return Either::Left(Client::new(self.policy, servers(&tiers[0])));
        };
        let server = match tiers.get(place + 1).map(servers) {
            None => Server::new(self.server, self.retention, self.storage),
            Some(servers) => {
                let proxy = Server::new(self.front, self.retention, Storage::Volatile);
                proxy.with_backends(Backends {
                    servers,
                    fan_out: self.fan,
                    policy: self.between,
                })
            }
        };
        let in_front = place.checked_sub(1).map(|place| servers(&tiers[place]));
        Either::Right(server.with_frontends(in_front.unwrap_or_default()))
    }
}
