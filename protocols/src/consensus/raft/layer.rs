//! The state of a Raft server (paper, Figure 2) and its event dispatch.

use core::marker::PhantomData;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use sim_core::kernel::invariant::Invariant;
use sim_core::kernel::prelude::*;

use super::invariants::invariants;
use super::log::Snapshot;
use super::message::{ClientRequest, Message, Timer};
use super::persistent_state::{DiskWrite, PersistentState};
use super::progress::FollowerProgress;
use super::reads::PendingReads;
use super::settings::Settings;
use crate::replicated_log::{LogIndication, LogRequest, ReplicatedLog};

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
    /// Entries are applied as soon as they are committed, so this is also the paper's `last_applied`.
    pub(super) commit_index: u64,
    /// Time of the last message from a leader.
    pub(super) last_leader_contact: Option<LocalTime>,
    /// A partially received snapshot: the term of the sending leader, and the chunks received so far.
    pub(super) partial_snapshot: Option<(u64, Snapshot)>,
    /// Local requests that are not committed yet.
    pub(super) pending_requests: Vec<ClientRequest<C>>,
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
    /// `next_index` and `match_index` for each follower.
    pub(super) peers: BTreeMap<NodeId, FollowerProgress>,
    /// Sequence number of the latest heartbeat round in this term.
    pub(super) round: u64,
    pub(super) reads: PendingReads,
}

impl<C, Q> Raft<C, Q> {
    /// Creates a server. It does not have to be in the initial configuration.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Raft {
            settings,
            persistent: PersistentState::default(),
            role: Role::Follower,
            leader_id: None,
            commit_index: 0,
            last_leader_contact: None,
            partial_snapshot: None,
            pending_requests: Vec::new(),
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

impl<C: Payload, Q: AtLeast<FairLoss>> Protocol for Raft<C, Q> {
    type Offers = ReplicatedLog<C>;
    type Needs = Link<Message<C>, Q>;
    type Timer = Timer;
    type Disk = PersistentState<C>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(request) => match request {
                LogRequest::Append(command) => {
                    self.on_client_request(ClientRequest::Command(command), fx)
                }
                LogRequest::Add(node) => self.on_client_request(ClientRequest::Add(node), fx),
                LogRequest::Remove(node) => self.on_client_request(ClientRequest::Remove(node), fx),
                LogRequest::Compact { last_index, state } => self.compact(last_index, state, fx),
                LogRequest::Read(read_id) => self.on_read(read_id, fx),
            },
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
            Event::Timer(Timer::Election) => self.on_election_timeout(fx),
            Event::Timer(Timer::Heartbeat) => self.broadcast_heartbeat(fx),
            Event::Timer(Timer::Submit) => self.resubmit_pending(fx),
        }
    }

    fn invariants() -> Vec<Invariant> {
        invariants::<C, Q>()
    }
}

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    fn on_boot(&mut self, boot: Boot<PersistentState<C>>, fx: &mut impl Effects<Self>) {
        if boot.is_recovery() {
            // The server may have acknowledged a leader just before the crash, and that leader's lease may still be
            // valid. Behave as if a message from the leader had just arrived, so that this server does not help elect
            // another one during the lease.
            self.last_leader_contact = Some(fx.monotonic());
        }
        self.persistent = boot.disk;
        let members = self.settings.members.unwrap_or(fx.nodes());
        self.persistent
            .log
            .set_initial_members((0..members).map(NodeId).collect());
        self.restore_snapshot(fx);
        self.reset_election_timer(fx);
    }

    /// Dispatches a message to its handler.
    fn on_message(&mut self, from: NodeId, msg: Message<C>, fx: &mut impl Effects<Self>) {
        if !msg.is_valid(fx.nodes()) {
            return fx.mark("raft_message_rejected");
        }
        // Figure 2, rules for followers, rule 1: respond to RPCs from candidates and leaders.
        match msg {
            Message::PreVote { term, last_log } => self.on_pre_vote(from, term, last_log, fx),
            Message::PreVoteResponse { term, vote_granted } => {
                self.on_pre_vote_response(from, term, vote_granted, fx)
            }
            Message::RequestVote { term, last_log } => {
                self.on_request_vote(from, term, last_log, fx)
            }
            Message::RequestVoteResponse { term, vote_granted } => {
                self.on_request_vote_response(from, term, vote_granted, fx)
            }
            Message::AppendEntries {
                term,
                prev_log,
                entries,
                leader_commit,
                round,
            } => {
                let result = self
                    .accept_leader(from, term, fx)
                    .then(|| self.on_append_entries(prev_log, entries, leader_commit, fx));
                self.send_append_entries_response(from, result, round, fx);
            }
            Message::InstallSnapshot {
                term,
                snapshot,
                round,
            } => {
                let result = self
                    .accept_leader(from, term, fx)
                    .then(|| self.on_install_snapshot(snapshot, fx));
                self.send_append_entries_response(from, result, round, fx);
            }
            Message::InstallSnapshotChunk {
                term,
                chunk,
                offset,
                total_size,
                round,
            } => {
                let result = self
                    .accept_leader(from, term, fx)
                    .then(|| self.on_install_snapshot_chunk(chunk, offset, total_size, fx));
                self.send_append_entries_response(from, result, round, fx);
            }
            Message::AppendEntriesResponse {
                term,
                result,
                round,
            } => self.on_append_entries_response(from, term, result, round, fx),
            Message::Submit(request) => self.on_submit(request, fx),
        }
    }

    /// Applies a write to the in-memory state and persists it.
    pub(super) fn persist(&mut self, write: DiskWrite<C>, fx: &mut impl Effects<Self>) {
        self.persistent.apply(write.clone());
        fx.persist(write);
    }

    /// Records the leader of the current term. If the leader has changed, notifies the layer above and resubmits
    /// pending requests.
    pub(super) fn set_leader(&mut self, leader: Option<NodeId>, fx: &mut impl Effects<Self>) {
        if self.leader_id == leader {
            return;
        }
        self.leader_id = leader;
        let term = self.persistent.current_term;
        fx.indicate(LogIndication::Leader { term, leader });
        if leader.is_some() {
            self.resubmit_pending(fx);
        }
    }

    /// Sends `msg` to all other servers in the current configuration.
    pub(super) fn send_to_peers(&mut self, msg: &Message<C>, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        for member in self.persistent.log.members() {
            if *member != me {
                fx.send(*member, msg.clone());
            }
        }
    }
}
