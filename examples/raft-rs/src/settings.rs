//! The options that scenarios can set, and their translation into the configuration of raft-rs.

use raft::prelude::*;
use stormglass::adapter::host;
use stormglass::consensus::replicated_log::{LogRequest, ReplicatedLog};
use stormglass::determinism::LibcInterposer;
use stormglass::prelude::*;

use crate::{Node, raft_id};

#[derive(Clone, Debug, Settings)]
#[marks(
    elected = "a node became the leader",
    snapshot_installed = "a follower installed a snapshot",
    members_changed = "a node applied a configuration change",
    leader_removed = "the leader applied its own removal, but did not step down",
    gap_in_append = "the leader sent an append whose entries are not contiguous"
)]
pub struct RaftRs {
    /// Number of initial voters, which are the nodes with the lowest IDs. Default: all nodes.
    #[setting(range = 1..=99, map = voters.filter(|it| reader.has_nodes("voters", (*it).into())))]
    pub(crate) voters: Option<u32>,
    /// Time for which inputs are collected before a `Ready` is processed.
    #[setting(default = "0ms", vary = ["3ms"])]
    pub(crate) ready_delay: SimDuration,
    /// Sync the log in the background, as TiKV does.
    #[setting(default = false, vary = [true])]
    pub(crate) async_writes: bool,
    /// Transfer leadership at random times.
    #[setting(default = false, vary = [true])]
    pub(crate) transfers: bool,
    /// Use joint consensus for configuration changes.
    #[setting(default = false, vary = [true])]
    joint: bool,
    /// Hold a pre-vote before each election.
    #[setting(default = false, vary = [true])]
    pre_vote: bool,
    /// Make a leader step down if it cannot reach a quorum.
    #[setting(default = false, vary = [true])]
    check_quorum: bool,
    /// Merge pending appends to the same follower.
    #[setting(default = false, vary = [true])]
    batch_append: bool,
    /// Maximum size of the entries in an append, in bytes. 0 allows one entry.
    #[setting(default = 0, range = 0..=1_000_000, vary = [40, 1000000])]
    max_size_per_msg: u64,
    /// Maximum number of unacknowledged appends per follower.
    #[setting(default = 256, range = 1..=1024, vary = [1, 3])]
    max_inflight_msgs: u32,
    /// Make a leader step down when it is removed, which raft-rs does not do.
    #[setting(default = false)]
    pub(crate) step_down: bool,
    /// A planted integration bug.
    pub(crate) bug: Option<Bug>,
}

#[derive(Clone, Copy, Debug, PartialEq, Settings)]
pub enum Bug {
    /// Votes and acknowledgments are sent before the log is synced.
    SendsBeforeSync,
}

impl RaftRs {
    pub(crate) fn config(&self, id: u64, applied: u64) -> Config {
        Config {
            applied,
            election_tick: 10,
            heartbeat_tick: 3,
            pre_vote: self.pre_vote,
            check_quorum: self.check_quorum,
            batch_append: self.batch_append,
            max_size_per_msg: self.max_size_per_msg,
            max_inflight_msgs: self.max_inflight_msgs as usize,
            ..Config::new(id)
        }
    }

    /// Returns the configuration change for a request. It is empty unless the request adds or
    /// removes a node.
    pub(crate) fn conf_change(&self, request: &LogRequest<Text>) -> ConfChangeV2 {
        let mut change = ConfChangeV2::default();
        let (kind, node) = match request {
            LogRequest::Add(node) => (ConfChangeType::AddNode, node),
            LogRequest::Remove(node) => (ConfChangeType::RemoveNode, node),
            _ => return change,
        };
        let single = change.changes.push_default();
        single.change_type = kind;
        single.node_id = raft_id(*node);
        if self.joint {
            change.transition = ConfChangeTransition::Implicit;
        }
        change
    }
}

impl ProtocolSpec for RaftRs {
    const INFO: ProtocolInfo = ProtocolInfo {
        fault_model: FaultModel::CrashRecovery,
        warning_marks: &["leader_removed", "gap_in_append"],
        ..ProtocolInfo::new("RaftRs", "Raft from raft-rs 0.7")
    };
    type Port = ReplicatedLog<Text>;
    type Links = FairLoss;

    /// Adds no random requests if some nodes are not voters, because their proposals are dropped.
    fn sample_operations(&self, _: &[LogRequest<Text>]) -> Option<&'static [Variation]> {
        self.voters.map(|_| &[][..])
    }

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(self.voters.unwrap_or(nodes)).into()
    }

    fn hosting(&self) -> Hosting {
        Hosting::interposed(&LibcInterposer)
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Node>(self)
    }
}
