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
    FaultTolerance, Fields, MarkInfo, MessageComplexity, ProtocolInfo, Template, integer, list,
    one_of, structure,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `RetryRpc`.
#[derive(Clone, Debug)]
pub struct RetryRpc {
    tiers: Vec<u32>,
    /// The total number of servers in all tiers.
    servers: u32,
    policy: CallPolicy,
    inter_tier_policy: CallPolicy,
    fan_out: FanOut,
    retention: Option<DedupRetention>,
    storage: Storage,
    backend_capacity: Capacity,
    frontend_capacity: Capacity,
}

impl ProtocolSpec for RetryRpc {
    const CRASH_RECOVERY: bool = true;
    // A paused client cannot end a call at its deadline.
    const FAULT_FREE_ONLY: &'static [&'static str] = &["deadline_respected"];
    const INFO: ProtocolInfo = ProtocolInfo {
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
            name: "breaker_rejected",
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
            name: "expired_call_dropped",
            description: "a server dropped a call whose deadline had passed",
        },
        MarkInfo {
            name: "call_canceled",
            description: "a server dropped a call that the caller had canceled",
        },
        MarkInfo {
            name: "rpc_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    const GAUGES: &'static [Metric] = &[Metric::gauge(
        "queue",
        "calls that wait for a thread or a core at a server",
    )];
    // A lost message is retried only after a timeout, so the template needs a long deadline.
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
            next, and the last tier executes the calls. The remaining nodes are clients.";
        let mut tiers = args.field("tiers", list(integer(1..=u32::MAX)).or(&[1]), doc);
        let servers = tiers.iter().copied().map(u64::from).sum();
        if !args.has_nodes("tiers", servers) {
            tiers = vec![1];
        }
        let defaults = CallPolicy::retrying(SimDuration::from_secs(1), 3);
        let clients = policy(args, &defaults);
        let doc = "Retry policy for calls between tiers. Default: the clients' policy.";
        let policy_parser = structure(|f| policy(f, &clients));
        let between = args.optional("between", policy_parser, doc);
        let doc = "Fan-out to the next tier: one server, all in parallel, or all sequentially";
        let fan_out = args.field("fan_out", one_of([One, Parallel, Sequential]).or(One), doc);
        let retention = idempotency(args);
        let storage = storage(args);
        let doc = "Capacity of the servers in the last tier";
        let capacity = args.field("server", structure(server), doc);
        let doc = "Capacity of the servers in the other tiers. Default: the same as `server`.";
        let front = args.optional("front", structure(server), doc);
        RetryRpc {
            inter_tier_policy: between.unwrap_or_else(|| clients.clone()),
            frontend_capacity: front.unwrap_or_else(|| capacity.clone()),
            servers: tiers.iter().sum(),
            tiers,
            policy: clients,
            fan_out,
            retention,
            storage,
            backend_capacity: capacity,
        }
    }

    /// Tolerates permanent crashes of clients, but not of servers. If a server crashes permanently, its pending calls
    /// and its part of the state are lost.
    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        Some(FaultTolerance {
            max_faulty: nodes.saturating_sub(self.servers),
            rule: "only clients",
            faultable_nodes: (self.servers, u32::MAX),
        })
    }

    /// Returns whether `node` is a client.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node.0 >= self.servers
    }

    fn expect_duplicates(&mut self) {
        self.policy.links_duplicate = true;
        self.inter_tier_policy.links_duplicate = true;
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
        let Some(tier_index) = tiers.iter().position(|tier| tier.contains(&node.0)) else {
            return Either::Left(Client::new(self.policy, servers(&tiers[0])));
        };
        let server = match tiers.get(tier_index + 1).map(servers) {
            None => Server::new(self.backend_capacity, self.retention, self.storage),
            Some(servers) => {
                let proxy = Server::new(self.frontend_capacity, self.retention, Storage::Volatile);
                proxy.with_backends(Backends {
                    servers,
                    fan_out: self.fan_out,
                    policy: self.inter_tier_policy,
                })
            }
        };
        let frontends = tier_index
            .checked_sub(1)
            .map(|tier_index| servers(&tiers[tier_index]));
        Either::Right(server.with_frontends(frontends.unwrap_or_default()))
    }
}
