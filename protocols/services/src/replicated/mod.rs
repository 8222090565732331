//! `ReplicatedService`: an RPC service that is replicated with Raft.

mod server;

use alloc::vec;
use alloc::vec::Vec;

use consensus::raft::{Raft, ReadMode, Settings as RaftConfig};
use kernel::prelude::*;
use links::{IdentityLink, SharedLink};
use rpc::{CallPolicy, Client, ExampleServices, Idempotency, LoadBalancing, Rpc};

pub use server::ReplicatedServer;

/// The policy of a client in a scenario that sets no parameters.
const DEFAULT_POLICY: CallPolicy = CallPolicy {
    load_balancing: LoadBalancing::Leader,
    ..CallPolicy::retrying(SimDuration::from_millis(500), 30)
};

/// The settings of `ReplicatedService`.
#[derive(Clone, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    ..RaftConfig::MARKS,
    timed_out = "an attempt timed out",
    retry_succeeded = "a call succeeded after a retry",
    deadline_passed = "a client abandoned a call at its deadline",
    conflict = "a conditional update conflicted with another client and was restarted",
    duplicate_suppressed = "a server recognized a duplicate call and did not execute it again",
    key_expired = "the leader rejected a call whose idempotency key had expired",
    load_shed = "a server rejected a call because the client's reply table was full",
    call_redirected = "a server redirected a call to the leader",
    link_wrong_role = "a client received a message meant for a server",
    rpc_message_rejected = "a node received an unexpected message",
)]
#[settings(expect_duplicates = Self::allow_duplicates)]
pub struct ReplicatedServiceSettings {
    /// Number of servers, starting at node 0; the remaining nodes are clients.
    #[setting(default = 3, range = 1..=u32::MAX)]
    servers: u32,
    #[setting(value = CallPolicy::read_with(reader, (&DEFAULT_POLICY, false)))]
    policy: CallPolicy,
    /// Deduplication of calls at servers: none, or by idempotency key.
    #[setting(default = Keys())]
    idempotency: Idempotency,
    /// Number of log entries between snapshots.
    #[setting(default = 1000, range = 1..=u64::MAX, vary = [1, 2, 5])]
    compact_every: u64,
    /// Raft settings of the servers.
    raft: RaftConfig,
    /// Method for linearizable reads: ReadIndex confirms leadership with a majority, and Lease
    /// relies on clocks.
    #[setting(name = "reads", default = ReadIndex, vary = [Lease])]
    read_mode: ReadMode,
    /// Margin for clock drift: a leader lease ends this much before the election timeout.
    #[setting(default = "10ms")]
    lease_margin: SimDuration,
}

impl ReplicatedServiceSettings {
    fn allow_duplicates(&mut self) {
        self.policy.links_duplicate = true;
    }
}

impl ProtocolSpec for ReplicatedServiceSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ReplicatedService",
        description: "linearizable RPC service replicated with Raft",
        main_settings: &["servers", "timeout", "retries", "idempotency", "reads"],
        messages: MessageComplexity::Approximate("2 per call, plus 2*(servers-1) for the log"),
        source: "Ongaro 2014; RIFL 2015",
        layers: &["Client or Replica", "Raft beside IdentityLink"],
        fault_model: FaultModel::CrashRecovery,
        // A restarted server applies its log again, and must reject the same calls.
        disk_settings: &["servers", "table"],
        // A paused client cannot end a call at its deadline.
        fault_free_only: &["deadline_respected"],
        // `no_lost_call` holds only while the client keeps retrying.
        template: Template {
            parameters: "retries: 1000",
            // An earlier call would be retried until the first election ends.
            workload: &[r#"(at: "1s", node: "n-1", do: Call(Add))"#],
            ..Template::LONG_DEADLINE
        },
        ..ProtocolInfo::DEFAULT
    };
    type Port = Rpc<ExampleServices>;
    type Links = FairLoss;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultAssumptions::from(FaultTolerance::majority(self.servers)).exclude_if(
            self.read_mode == ReadMode::Lease,
            FaultFamily::Clocks,
            "lease reads assume that clock drift stays below `lease_margin`",
        )
    }

    fn roles(&self) -> Vec<Role> {
        vec![
            Role::exactly(self.servers, "server").numbered(),
            Role::at_least(0, "client").numbered().takes_requests(),
        ]
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        if node.0 >= self.servers {
            return Either::Left(
                Client::<ExampleServices, _>::new(&self.policy, 0..self.servers)
                    .over(SharedLink::new()),
            )
            .offering();
        }
        let settings = RaftConfig {
            members: Some(self.servers),
            read_mode: self.read_mode,
            lease_margin: self.lease_margin,
            ..self.raft
        };
        let log = Raft::new(settings).beside(IdentityLink::new());
        Either::Right(
            ReplicatedServer::<ExampleServices, _>::new(
                self.idempotency.retention(),
                self.compact_every,
            )
            .over(log),
        )
        .offering()
    }
}

impl ReplicatedServiceSettings {
    fn validate(&mut self, reader: &dyn Reader) {
        if !reader.has_nodes("servers", self.servers.into()) {
            self.servers = 1;
        }
        if self.read_mode == ReadMode::Lease && !self.raft.check_quorum {
            let title = "lease reads require `check_quorum`";
            let label = "otherwise a new leader can be elected during the lease";
            reader.error(ErrorKind::OutOfRange, "reads", title, label);
        }
    }
}
