//! The state of a Raft server (paper, Figure 2).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::marker::PhantomData;

use kernel::prelude::*;

use super::log::Snapshot;
use super::message::ClientRequest;
use super::persistent_state::PersistentState;
use super::progress::FollowerProgress;
use super::settings::Settings;
use crate::pending::PendingRequests;
use kernel::property::Ignored;

/// A Raft server that replicates a log of commands `C` over links `Q`.
///
/// Marks:
/// * `election`: the server became a candidate.
/// * `leader_elected`: the server won an election.
/// * `quorum_lost`: the leader stepped down because it could not reach a majority.
/// * `log_conflict`: a follower overwrote uncommitted entries.
/// * `snapshot_installed`: a follower installed a snapshot from the leader.
/// * `membership_changed`: the leader appended a configuration change.
/// * `change_postponed`: the leader postponed a configuration change.
/// * `learner_added`: the leader started to catch up a new server.
/// * `transfer_started`, `transfer_aborted`: the leader started or aborted a leadership transfer.
/// * `raft_message_rejected`: the server dropped an invalid message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Raft<C, Q> {
    pub(super) settings: Settings,
    /// In-memory copy of the persistent state: `current_term`, `voted_for` and `log`.
    pub(super) persistent: PersistentState<C>,
    pub(super) role: Role,
    /// The leader of the current term, if known.
    pub(super) leader_id: Option<NodeId>,
    /// Index of the highest entry known to be committed (Figure 2, volatile state on all servers).
    ///
    /// Entries are applied as soon as they are committed, so this is also the paper's
    /// `last_applied`.
    pub(super) commit_index: u64,
    /// Time of the last message from a leader.
    pub(super) last_leader_contact: Option<LocalTime>,
    /// A partially received snapshot: the term of the sending leader, and the chunks received so
    /// far.
    pub(super) partial_snapshot: Option<(u64, Snapshot)>,
    /// Local requests that are not committed yet.
    pub(super) pending_requests: PendingRequests<ClientRequest<C>>,
    /// For a leader, the last index of each command that is not committed. The log determines it.
    pub(super) uncommitted: Ignored<BTreeMap<C, u64>>,
    /// Whether this server starts an election when it first boots.
    pub(super) campaigns_at_start: bool,
    link: PhantomData<fn() -> Q>,
}

/// The server state: follower, candidate or leader (paper, Figure 4).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Role {
    Follower,
    Candidate {
        /// `true` once the candidate has incremented its term, and `false` during the pre-vote.
        started_election: bool,
        votes: Vec<NodeId>,
    },
    Leader(LeaderState),
}

/// Volatile state on leaders (Figure 2). It is reinitialized after each election.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct LeaderState {
    /// Index of the no-op entry that the leader appended at the start of its term.
    pub(super) first_index_of_term: u64,
    /// `next_index` and `match_index` for each follower, including learners.
    pub(super) peers: BTreeMap<NodeId, FollowerProgress>,
    /// Sequence number of the latest heartbeat round in this term.
    pub(super) round: u64,
    pub(super) reads: PendingReads,
    /// The current catch-up round of each learner. Learners are not in the configuration.
    pub(super) learners: BTreeMap<NodeId, CatchUpRound>,
    /// The target of the leadership transfer in progress, if any.
    pub(super) transfer_target: Option<NodeId>,
}

/// One round of replication to a learner (thesis, Figure 4.5).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct CatchUpRound {
    /// The leader's last log index at `start_time`. The round ends when the learner has this entry.
    pub(super) last_index: u64,
    pub(super) start_time: LocalTime,
}

/// The reads that are waiting for leadership confirmation, and the state of the leader's lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct PendingReads {
    /// The ID of each pending read, and the heartbeat round that a majority must acknowledge before
    /// the read completes.
    pub(super) waiting: VecDeque<(u32, u64)>,
    /// Start times of the rounds that a majority has not acknowledged yet.
    pub(super) unconfirmed_rounds: VecDeque<(u64, LocalTime)>,
    /// Start time of the last round that a majority acknowledged.
    pub(super) lease_start: Option<LocalTime>,
    /// Whether the leader has sent `TimeoutNow` in this term.
    pub(super) is_lease_revoked: bool,
}

impl<C, Q> Raft<C, Q> {
    /// Sets whether this server starts an election when it first boots, without waiting for its
    /// election timeout. If only one server does so, it normally becomes the first leader.
    #[must_use]
    pub const fn campaign_at_start(mut self, campaigns: bool) -> Self {
        self.campaigns_at_start = campaigns;
        self
    }

    /// Creates a server. It does not have to be in the initial configuration.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Raft {
            settings,
            campaigns_at_start: false,
            persistent: PersistentState::default(),
            role: Role::Follower,
            leader_id: None,
            commit_index: 0,
            last_leader_contact: None,
            partial_snapshot: None,
            pending_requests: PendingRequests::new(),
            uncommitted: Ignored(BTreeMap::new()),
            link: PhantomData,
        }
    }

    /// Returns the latest term that this server has seen.
    #[must_use]
    pub const fn current_term(&self) -> u64 {
        self.persistent.current_term
    }

    /// Returns whether this server considers itself the leader.
    #[must_use]
    pub const fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }
}
