//! The options that scenarios can set, and their translation into the configuration of OmniPaxos.

use omnipaxos::util::FlexibleQuorum;
use omnipaxos::{ClusterConfig, ServerConfig};
use stormglass::adapter::host;
use stormglass::consensus::replicated_log::ReplicatedLog;
use stormglass::prelude::*;

use crate::{Instance, Node, Store, paxos_id};

#[derive(Clone, Debug, Settings)]
#[marks(
    elected = "a leader completed the prepare phase",
    session_reset = "a node reset a session because a message was missing",
    delta_snapshot = "a node received a delta snapshot",
    sync_after_stop_sign = "a node received a log suffix that starts after its stop sign",
    promise_above_leader = "a node with a pending request has promised a higher ballot than that \
        of the leader",
    stop_sign_decided = "a node learned that its configuration has ended",
    handover_installed = "a node received a later configuration from a peer"
)]
pub struct OmniPaxos {
    /// Number of initial members, which are the nodes with the lowest IDs. Default: all nodes.
    #[setting(range = 2..=99, map = members.filter(|it| reader.has_nodes("members", (*it).into())))]
    members: Option<u32>,
    /// Enable snapshots, which `Compact` requires.
    #[setting(default = true, vary = [false])]
    pub(crate) snapshots: bool,
    /// Compact only the log of the node that receives the request.
    #[setting(default = true, vary = [false])]
    pub(crate) local_snapshots: bool,
    /// Collect outgoing messages once per tick, which lets the library merge them.
    #[setting(default = false, vary = [true])]
    pub(crate) send_on_tick: bool,
    /// Number of entries per write.
    #[setting(default = 1, range = 1..=1000, vary = [2, 5])]
    batch_size: u32,
    /// Length of a heartbeat round, in ticks of 10 ms.
    #[setting(default = 5, range = 1..=1000, vary = [3, 8])]
    election_ticks: u64,
    /// Interval between retransmissions, in ticks.
    #[setting(default = 10, range = 1..=1000, vary = [1, 3])]
    resend_ticks: u64,
    /// Interval between flushes of an incomplete batch, in ticks.
    #[setting(default = 2, range = 1..=1000, vary = [10])]
    flush_ticks: u64,
    /// Prefer nodes with low IDs as leaders. Otherwise, the highest ID wins a tie.
    #[setting(default = false, vary = [true])]
    priorities: bool,
    /// Use a write quorum of two nodes, and a read quorum of all nodes but one.
    #[setting(default = false, vary = [true])]
    flexible_quorum: bool,
    /// Work around the known bugs of the library.
    #[setting(default = false)]
    pub(crate) workarounds: bool,
    /// A planted integration bug.
    pub(crate) bug: Option<Bug>,
}

#[derive(Clone, Copy, Debug, PartialEq, Settings)]
pub enum Bug {
    /// The storage acknowledges writes without syncing them.
    SkipsSync,
}

impl OmniPaxos {
    pub(crate) fn initial_members(&self, nodes: u32) -> u32 {
        self.members.unwrap_or(nodes)
    }

    pub(crate) fn cluster_config(&self, configuration_id: u32, nodes: Vec<u64>) -> ClusterConfig {
        let flexible_quorum = self.flexible_quorum.then(|| FlexibleQuorum {
            read_quorum_size: (nodes.len() - 1).max(2),
            write_quorum_size: 2,
        });
        ClusterConfig { configuration_id, nodes, flexible_quorum }
    }

    /// Returns the instance for the configuration in `store`, if `node` is a member.
    pub(crate) fn build(&self, node: NodeId, store: Store) -> Option<Instance> {
        let server = ServerConfig {
            pid: paxos_id(node),
            election_tick_timeout: self.election_ticks,
            resend_message_tick_timeout: self.resend_ticks,
            flush_batch_tick_timeout: self.flush_ticks,
            batch_size: self.batch_size as usize,
            buffer_size: 16,
            leader_priority: if self.priorities { u32::MAX - node.0 } else { 0 },
        };
        let cluster = store.epoch().config.clone();
        let is_member = cluster.nodes.contains(&server.pid);
        is_member.then(|| cluster.build_for_server(server, store).unwrap())
    }
}

impl ProtocolSpec for OmniPaxos {
    const INFO: ProtocolInfo = ProtocolInfo {
        fault_model: FaultModel::CrashRecovery,
        warning_marks: &["delta_snapshot", "sync_after_stop_sign", "promise_above_leader"],
        ..ProtocolInfo::new("OmniPaxos", "Omni-Paxos from omnipaxos 0.2")
    };
    type Port = ReplicatedLog<Text>;
    type Links = FairLoss;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        let mut tolerance = FaultTolerance::majority(self.initial_members(nodes));
        if self.flexible_quorum && tolerance.max_faulty > 1 {
            tolerance.max_faulty = 1;
            tolerance.rule = "a read quorum of n - 1";
        }
        tolerance.into()
    }

    /// Excludes the nodes that scenarios add or remove, because only members can propose commands.
    fn roles(&self) -> Vec<Role> {
        let Some(count) = self.members else { return Vec::new() };
        vec![
            Role::exactly(1, "server").numbered(),
            Role::exactly(count.saturating_sub(1), "client").numbered().takes_requests(),
            Role::at_least(0, "server").numbered(),
        ]
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Node>(self)
    }
}
