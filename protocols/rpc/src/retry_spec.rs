//! `RetryRpc`: remote procedure calls between clients and tiers of servers.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use kernel::prelude::*;
use kernel::property::Metric;

use super::server_state::Idempotency;
use super::{
    Backends, CallPolicy, Capacity, Client, ExampleServices, FanOut, Rpc, Server, Storage,
};

/// The settings of `RetryRpc`.
#[derive(Clone, Debug, macros::Settings)]
#[marks(
    timed_out = "an attempt timed out",
    retry_succeeded = "a call succeeded after a retry",
    deadline_passed = "a caller abandoned a call at its deadline",
    hedged = "a caller sent a hedged request to another server",
    retry_budget_empty = "a caller did not retry because its retry budget was exhausted",
    too_many_calls = "a call failed immediately because too many calls were in flight",
    breaker_opened = "a circuit breaker opened after too many failures",
    breaker_rejected = "a call failed immediately because a circuit breaker was open",
    breaker_closed = "a circuit breaker closed after successful probes",
    conflict = "a conditional update conflicted with another client and was restarted",
    duplicate_suppressed = "a server recognized a duplicate call and did not execute it again",
    key_expired = "a server rejected a call whose idempotency key had expired",
    load_shed = "an overloaded server rejected a call",
    expired_call_dropped = "a server dropped a call whose deadline had passed",
    call_canceled = "a server dropped a call that the caller had canceled",
    rpc_message_rejected = "a node received an unexpected message"
)]
#[settings(expect_duplicates = Self::allow_duplicates)]
pub struct RetryRpcSettings {
    /// Number of servers in each tier, starting at node 0. Clients call the first tier, each tier
    /// calls the next, and the last tier executes the calls. The remaining nodes are clients.
    #[setting(default = [1], range = 1..=u32::MAX, map = fit_tiers(tiers, reader))]
    tiers: Vec<u32>,
    /// The total number of servers in all tiers.
    #[setting(value = tiers.iter().sum())]
    servers: u32,
    #[setting(flatten)]
    policy: CallPolicy,
    /// Retry policy for calls between tiers. Default: the clients' policy.
    #[setting(name = "between", fields = CallPolicy::read_with(reader, (&policy, true)))]
    #[setting(from = Option<CallPolicy>, map = inter_tier_policy.unwrap_or_else(|| policy.clone()))]
    inter_tier_policy: CallPolicy,
    /// Fan-out to the next tier: one server, all in parallel, or all sequentially.
    #[setting(default = One)]
    fan_out: FanOut,
    /// Deduplication of calls at servers: none, or by idempotency key.
    #[setting(default = Keys())]
    idempotency: Idempotency,
    /// Server data that survives a crash: the state and the reply table (written atomically), only
    /// the state, or nothing.
    #[setting(default = Durable)]
    storage: Storage,
    /// Capacity of the servers in the last tier.
    #[setting(name = "server")]
    backend_capacity: Capacity,
    /// Capacity of the servers in the other tiers. Default: the same as `server`.
    #[setting(name = "front", from = Option<Capacity>)]
    #[setting(map = frontend_capacity.unwrap_or_else(|| backend_capacity.clone()))]
    frontend_capacity: Capacity,
}

impl RetryRpcSettings {
    fn allow_duplicates(&mut self) {
        self.policy.links_duplicate = true;
        self.inter_tier_policy.links_duplicate = true;
    }
}

impl ProtocolSpec for RetryRpcSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "RetryRpc",
        description: "RPC with timeouts, retries and idempotency keys",
        main_settings: &["timeout", "retries", "backoff", "deadline", "idempotency", "storage"],
        messages: MessageComplexity::Approximate("2 per call"),
        source: "Birrell, Nelson 1984; RIFL 2015",
        layers: &["Client or Server"],
        fault_model: FaultModel::CrashRecovery,
        // A paused client cannot end a call at its deadline.
        fault_free_only: &["deadline_respected"],
        metrics: &[Metric::gauge("queue", "calls that wait for a thread or a core at a server")],
        // A lost message is retried only after a timeout, so the template needs a long deadline. A
        // call takes effect only if its retries and its key outlast every delay.
        template: Template {
            parameters: r#"retries: 1000, idempotency: Keys(ttl: "24h")"#,
            ..Template::LONG_DEADLINE
        },
        disk_settings: &["tiers"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Rpc<ExampleServices>;
    type Links = FairLoss;

    /// Tolerates permanent crashes of clients, but not of servers. If a server crashes permanently,
    /// its pending calls and its part of the state are lost.
    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance { max_faulty: nodes.saturating_sub(self.servers), rule: "only clients" }
            .into()
    }

    fn roles(&self) -> Vec<Role> {
        vec![
            Role::exactly(self.servers, "server").numbered().faulty(0),
            Role::at_least(0, "client").numbered().takes_requests(),
        ]
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        let mut first = 0;
        let tiers = self.tiers.iter().map(|count| {
            first += count;
            first - count..first
        });
        let tiers: Vec<Range<u32>> = tiers.collect();
        let Some(tier_index) = tiers.iter().position(|tier| tier.contains(&node.0)) else {
            return Either::Left(Client::<ExampleServices, _>::new(&self.policy, tiers[0].clone()))
                .offering();
        };
        let server = match tiers.get(tier_index + 1).cloned() {
            None => Server::<ExampleServices, _>::new(
                self.backend_capacity,
                self.idempotency.retention(),
                self.storage,
            ),
            Some(servers) => {
                let proxy = Server::<ExampleServices, _>::new(
                    self.frontend_capacity,
                    self.idempotency.retention(),
                    Storage::Volatile,
                );
                proxy.with_backends(Backends {
                    servers,
                    fan_out: self.fan_out,
                    policy: self.inter_tier_policy,
                })
            }
        };
        let frontends = tier_index.checked_sub(1).map(|tier_index| tiers[tier_index].clone());
        Either::Right(server.with_frontends(frontends.unwrap_or_default())).offering()
    }
}

/// Returns `tiers`, or reports an error and returns a placeholder if the cluster is too small for
/// them.
fn fit_tiers(tiers: Vec<u32>, reader: &dyn Reader) -> Vec<u32> {
    let servers = tiers.iter().copied().map(u64::from).sum();
    if reader.has_nodes("tiers", servers) { tiers } else { vec![1] }
}
