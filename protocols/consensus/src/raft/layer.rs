//! Event dispatch of a Raft server.

use alloc::vec::Vec;

use kernel::invariant::Invariant;
use kernel::prelude::*;
use kernel::protocol::{Hooks, StateSummary};

use super::election::ElectionCause;
use super::invariants::invariants;
use super::message::{ClientRequest, Message, Timer};
use super::persistent_state::{DiskWrite, PersistentState};
use super::state::Raft;
use super::state::Role;
use crate::replicated_log::{LogIndication, LogRequest, ReplicatedLog};

impl<C: Payload, Q: AtLeast<FairLoss>> Protocol for Raft<C, Q> {
    type Offers = ReplicatedLog<C>;
    type Needs = Link<Message<C>, Q>;
    type Timer = Timer;
    type Disk = PersistentState<C>;

    fn hooks() -> Hooks<Self> {
        Hooks::with_disk_settings(|raft: &Self, nodes| {
            [("members", raft.settings.members.unwrap_or(nodes))].into()
        })
    }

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
                LogRequest::TransferLeadership(node) => {
                    self.forward_to_leader(ClientRequest::TransferLeadership(node), fx)
                }
            },
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
            Event::Timer(Timer::Election) => self.on_election_timeout(fx),
            Event::Timer(Timer::Heartbeat) => self.broadcast_heartbeat(fx),
            Event::Timer(Timer::Submit) => self.resubmit_pending(fx),
            Event::Timer(Timer::Transfer) => self.abort_transfer(fx),
        }
    }

    fn invariants() -> Vec<Invariant> {
        invariants::<C, Q>()
    }

    fn state_summary(&self) -> Option<StateSummary> {
        let phase = match self.role {
            Role::Follower => "follower",
            Role::Candidate { .. } => "candidate",
            Role::Leader(_) => "leader",
        };
        // The log is shown as the number of its earlier entries, followed by the terms of its last
        // entries.
        let log = &self.persistent.log;
        let omitted = log.last().index.saturating_sub(8).max(log.last_included().index);
        let terms =
            log.entries_after(omitted, 8).iter().map(|entry| alloc::format!("t{}", entry.term));
        Some(StateSummary {
            phase,
            items: (omitted > 0)
                .then(|| alloc::format!("{omitted} more"))
                .into_iter()
                .chain(terms)
                .collect(),
            detail: alloc::format!(
                "term {}, commit {}",
                self.persistent.current_term,
                self.commit_index
            ),
        })
    }
}

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    fn on_boot(&mut self, boot: Boot<PersistentState<C>>, fx: &mut impl Effects<Self>) {
        if boot.is_recovery() {
            // The server may have acknowledged a leader just before the crash, and that leader's
            // lease may still be valid. Behave as if a message from the leader had just arrived, so
            // that this server does not help elect another one during the lease.
            self.last_leader_contact = Some(fx.monotonic());
        }
        let campaigns = self.campaigns_at_start && !boot.is_recovery();
        self.persistent = boot.disk;
        let members = self.settings.members.unwrap_or(fx.nodes());
        self.persistent.log.set_initial_members((0..members).map(NodeId).collect());
        self.restore_snapshot(fx);
        if campaigns { self.on_election_timeout(fx) } else { self.reset_election_timer(fx) }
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
                self.on_request_vote(from, term, last_log, ElectionCause::Timeout, fx)
            }
            Message::RequestTransferVote { term, last_log } => {
                self.on_request_vote(from, term, last_log, ElectionCause::Transfer, fx)
            }
            Message::TimeoutNow { term } => self.on_timeout_now(term, fx),
            Message::RequestVoteResponse { term, vote_granted } => {
                self.on_request_vote_response(from, term, vote_granted, fx)
            }
            Message::AppendEntries { term, prev_log, entries, leader_commit, round } => {
                let result = self
                    .accept_leader(from, term, fx)
                    .then(|| self.on_append_entries(prev_log, entries, leader_commit, fx));
                self.send_append_entries_response(from, result, round, fx);
            }
            Message::InstallSnapshot { term, snapshot, round } => {
                let result = self
                    .accept_leader(from, term, fx)
                    .then(|| self.on_install_snapshot(snapshot, fx));
                self.send_append_entries_response(from, result, round, fx);
            }
            Message::InstallSnapshotChunk { term, chunk, offset, total_size, round } => {
                let result = self
                    .accept_leader(from, term, fx)
                    .then(|| self.on_install_snapshot_chunk(chunk, offset, total_size, fx));
                self.send_append_entries_response(from, result, round, fx);
            }
            Message::AppendEntriesResponse { term, result, round } => {
                self.on_append_entries_response(from, term, result, round, fx)
            }
            Message::Submit(request) => self.on_submit(request, fx),
        }
    }

    /// Applies a write to the in-memory state and persists it.
    pub(super) fn persist(&mut self, write: DiskWrite<C>, fx: &mut impl Effects<Self>) {
        self.persistent.apply(write.clone());
        fx.persist(write);
    }

    /// Records the leader of the current term. If the leader has changed, notifies the layer above
    /// and resubmits pending requests.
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
