//! Leader election (paper §5.2, §5.4.1).
//!
//! Two extensions keep a partitioned server from disrupting the cluster: `PreVote` (thesis §9.6)
//! and `CheckQuorum` (thesis §4.2.3, §6.2).

use alloc::collections::BTreeMap;
use alloc::vec;

use kernel::prelude::*;

use super::bug::Bug;
use super::log::{EntryPayload, LogPosition};
use super::message::{Message, Timer};
use super::persistent_state::DiskWrite;
use super::progress::FollowerProgress;
use super::state::{LeaderState, PendingReads, Raft, Role};

/// The reason why a candidate started an election.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ElectionCause {
    /// Its election timeout elapsed.
    Timeout,
    /// It received `TimeoutNow` from the leader.
    Transfer,
}

/// Starting and winning elections.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Restarts the election timer. The timeout is randomized each time, which makes split votes
    /// rare.
    pub(super) fn reset_election_timer(&mut self, fx: &mut impl Effects<Self>) {
        let min = self.settings.election_timeout_min;
        let max = self.settings.election_timeout_max;
        let range = max.as_nanos().saturating_sub(min.as_nanos()) / 1000;
        let range = u32::try_from(range).unwrap_or(u32::MAX - 1);
        let jitter = fx.jitter("election timeout", range + 1);
        let jitter = SimDuration::from_micros(u64::from(jitter));
        fx.arm(Timer::Election, min.saturating_add(jitter));
    }

    /// Handles an election timeout. A leader checks its quorum. Any other server starts an election
    /// or a pre-vote.
    pub(super) fn on_election_timeout(&mut self, fx: &mut impl Effects<Self>) {
        if self.is_leader() {
            return self.check_quorum(fx);
        }
        let me = fx.me();
        self.set_leader(None, fx);
        // Figure 2, rules for followers, rule 2: if the election timeout elapses, convert to
        // candidate. Figure 2, rules for candidates, rule 4: if the election timeout elapses, start
        // a new election. With `PreVote`, the server must first win a pre-vote in both cases.
        if !self.settings.pre_vote && self.may_campaign(me) {
            return self.become_candidate(ElectionCause::Timeout, fx);
        }
        self.reset_election_timer(fx);
        if !self.may_campaign(me) {
            return;
        }
        if self.settings.has_bug(Bug::ForgetsVote) {
            self.set_term_and_vote(self.persistent.current_term, None, fx);
        }
        self.role = Role::Candidate { started_election: false, votes: vec![me] };
        let msg = Message::PreVote {
            term: self.persistent.current_term + 1,
            last_log: self.persistent.log.last(),
        };
        self.send_to_peers(&msg, fx);
        self.tally_votes(fx);
    }

    /// Returns whether this server may start an election.
    ///
    /// A removed server must still campaign until it knows that its removal is committed, because
    /// it may be the only server with that configuration entry. Its own vote does not count (thesis
    /// §4.2.2).
    pub(super) fn may_campaign(&self, me: NodeId) -> bool {
        let log = &self.persistent.log;
        let config_index = log.last_config_index();
        log.members().contains(&me)
            || config_index > self.commit_index && log.members_at(config_index - 1).contains(&me)
    }

    /// Starts an election.
    ///
    /// Figure 2, rules for candidates, rule 1: on conversion to candidate, increment
    /// `current_term`, vote for self, reset the election timer, and send `RequestVote` to all other
    /// servers.
    pub(super) fn become_candidate(&mut self, cause: ElectionCause, fx: &mut impl Effects<Self>) {
        fx.mark("election");
        let me = fx.me();
        let term = self.persistent.current_term + 1;
        let last_log = self.persistent.log.last();
        let request = match cause {
            ElectionCause::Timeout => Message::RequestVote { term, last_log },
            ElectionCause::Transfer => Message::RequestTransferVote { term, last_log },
        };
        // Send first, so that the candidate and the voters write to disk in parallel. The candidate
        // handles no response until its own write completes.
        self.send_to_peers(&request, fx);
        self.set_term_and_vote(term, Some(me), fx);
        self.reset_election_timer(fx);
        self.role = Role::Candidate { started_election: true, votes: vec![me] };
        self.tally_votes(fx);
    }

    /// Counts the votes. With a majority, a pre-candidate starts an election and a candidate
    /// becomes leader.
    fn tally_votes(&mut self, fx: &mut impl Effects<Self>) {
        let Role::Candidate { started_election, votes } = &self.role else {
            return;
        };
        let members = self.persistent.log.members();
        let votes = votes.iter().filter(|vote| members.contains(vote)).count();
        match (2 * votes > members.len(), started_election) {
            (false, _) => (),
            (true, false) => self.become_candidate(ElectionCause::Timeout, fx),
            // Figure 2, rules for candidates, rule 2: if votes are received from a majority, become
            // leader.
            (true, true) => self.become_leader(fx),
        }
    }

    /// Converts to leader: initializes `next_index` and `match_index`, and appends a no-op entry.
    fn become_leader(&mut self, fx: &mut impl Effects<Self>) {
        fx.mark("leader_elected");
        let me = fx.me();
        let last_index = self.persistent.log.last().index;
        let members = self.persistent.log.members().iter();
        let peers = members.filter(|member| **member != me);
        let peers: BTreeMap<_, _> =
            peers.map(|peer| (*peer, FollowerProgress::new(last_index))).collect();
        self.role = Role::Leader(LeaderState {
            first_index_of_term: last_index + 1,
            peers,
            round: 0,
            reads: PendingReads::default(),
            learners: BTreeMap::new(),
            transfer_target: None,
        });
        let entries = self.persistent.log.entries_after(self.commit_index, u32::MAX).iter();
        let commands =
            entries.zip(self.commit_index + 1..).filter_map(|(entry, index)| {
                match &entry.payload {
                    EntryPayload::Command(command) => Some((command.clone(), index)),
                    _ => None,
                }
            });
        self.uncommitted.0 = commands.collect();
        fx.disarm(Timer::Election);
        if self.settings.check_quorum {
            fx.arm(Timer::Election, self.settings.election_timeout_min);
        }
        let write = self.append_in_memory(EntryPayload::Noop, fx);
        // Figure 2, rules for leaders, rule 1: upon election, send an initial `AppendEntries` to
        // each server.
        self.broadcast_heartbeat(fx);
        fx.persist(write);
        self.set_leader(Some(me), fx);
        self.advance_commit_index(fx);
    }

    /// Steps down unless a majority has responded within the last election timeout. The other
    /// servers may have elected a new leader.
    fn check_quorum(&mut self, fx: &mut impl Effects<Self>) {
        let Role::Leader(leader_state) = &mut self.role else {
            return;
        };
        let members = self.persistent.log.members();
        // Neither a learner nor a leader that is removing itself is part of the quorum.
        let active = leader_state.peers.iter_mut().filter_map(|(node, peer)| {
            (members.contains(node) && core::mem::take(&mut peer.recently_active)).then_some(())
        });
        if 2 * (active.count() + usize::from(members.contains(&fx.me()))) > members.len() {
            return fx.arm(Timer::Election, self.settings.election_timeout_min);
        }
        fx.mark("quorum_lost");
        self.become_follower(self.persistent.current_term, None, fx);
        self.reset_election_timer(fx);
    }
}

/// Handlers for `PreVote`, `RequestVote` and their responses.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Responds to a `PreVote` with whether this server would grant its vote in `term`. Does not
    /// change `current_term` or `voted_for`.
    pub(super) fn on_pre_vote(
        &mut self,
        from: NodeId,
        term: u64,
        last_log: LogPosition,
        fx: &mut impl Effects<Self>,
    ) {
        let vote_granted = term > self.persistent.current_term
            && last_log >= self.persistent.log.last()
            && !self.has_active_leader(fx);
        let term = if vote_granted { term } else { self.persistent.current_term };
        fx.send(from, Message::PreVoteResponse { term, vote_granted });
    }

    pub(super) fn on_pre_vote_response(
        &mut self,
        from: NodeId,
        term: u64,
        vote_granted: bool,
        fx: &mut impl Effects<Self>,
    ) {
        if !vote_granted && term > self.persistent.current_term {
            return self.become_follower(term, None, fx);
        }
        let is_pre_candidate = matches!(self.role, Role::Candidate { started_election: false, .. });
        if vote_granted && is_pre_candidate && term == self.persistent.current_term + 1 {
            self.record_vote(from, fx);
        }
    }

    pub(super) fn on_request_vote(
        &mut self,
        from: NodeId,
        term: u64,
        last_log: LogPosition,
        cause: ElectionCause,
        fx: &mut impl Effects<Self>,
    ) {
        let is_new_term = term > self.persistent.current_term;
        // Ignore disruptive candidates while the current leader is active (thesis §4.2.3).
        let is_disruptive = is_new_term && cause == ElectionCause::Timeout;
        if is_disruptive && self.settings.check_quorum && self.has_active_leader(fx) {
            return;
        }
        let vote = if is_new_term { None } else { self.persistent.voted_for };
        // Figure 2, RequestVote RPC, receiver rule 1: reply false if `term` < `current_term`.
        // Figure 2, RequestVote RPC, receiver rule 2: grant the vote if `voted_for` is null or
        // `candidate_id`, and the candidate's log (`last_log_term`, `last_log_index`) is at least
        // as up-to-date as the receiver's.
        let vote_granted = term >= self.persistent.current_term
            && vote.is_none_or(|vote| vote == from)
            && last_log >= self.persistent.log.last();
        if vote_granted {
            // Figure 2, rules for followers, rule 2: granting a vote resets the election timer.
            self.reset_election_timer(fx);
        }
        // Figure 2, rules for all servers, rule 2: convert to follower on seeing a higher term.
        if is_new_term || vote_granted {
            self.set_term_and_vote(term, if vote_granted { Some(from) } else { vote }, fx);
        }
        let term = self.persistent.current_term;
        fx.send(from, Message::RequestVoteResponse { term, vote_granted });
    }

    pub(super) fn on_request_vote_response(
        &mut self,
        from: NodeId,
        term: u64,
        vote_granted: bool,
        fx: &mut impl Effects<Self>,
    ) {
        // Figure 2, rules for all servers, rule 2: convert to follower on seeing a higher term.
        if term > self.persistent.current_term {
            return self.become_follower(term, None, fx);
        }
        let is_stale =
            term < self.persistent.current_term && !self.settings.has_bug(Bug::CountsOldVotes);
        if vote_granted
            && !is_stale
            && matches!(self.role, Role::Candidate { started_election: true, .. })
        {
            self.record_vote(from, fx);
        }
    }

    fn record_vote(&mut self, from: NodeId, fx: &mut impl Effects<Self>) {
        if let Role::Candidate { votes, .. } = &mut self.role
            && (!votes.contains(&from) || self.settings.has_bug(Bug::CountsVoterTwice))
        {
            votes.push(from);
            self.tally_votes(fx);
        }
    }

    /// Returns whether this server is the leader, or has received a message from the leader within
    /// the minimum election timeout.
    fn has_active_leader(&self, fx: &mut impl Effects<Self>) -> bool {
        let timeout = self.settings.election_timeout_min;
        let has_recent_contact = self
            .last_leader_contact
            .is_some_and(|contact_time| fx.monotonic() < contact_time.after(timeout));
        has_recent_contact || self.is_leader()
    }
}

/// Term changes and conversion to follower.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Accepts the sender of an `AppendEntries` or `InstallSnapshot` as the leader. Returns `false`
    /// if `term` is stale.
    pub(super) fn accept_leader(
        &mut self,
        from: NodeId,
        term: u64,
        fx: &mut impl Effects<Self>,
    ) -> bool {
        // Figure 2, AppendEntries RPC, receiver rule 1: reply false if `term` < `current_term`.
        // Figure 13 has the same rule for `InstallSnapshot`.
        if term < self.persistent.current_term {
            return false;
        }
        // Figure 2, rules for candidates, rule 3: on `AppendEntries` from a new leader, convert to
        // follower.
        self.become_follower(term, Some(from), fx);
        self.last_leader_contact = Some(fx.monotonic());
        // Figure 2, rules for followers, rule 2: `AppendEntries` from the current leader resets the
        // election timer.
        self.reset_election_timer(fx);
        true
    }

    /// Converts to follower in `term`, which must be at least `current_term`.
    ///
    /// Figure 2, rules for all servers, rule 2: if a request or response contains a term T >
    /// `current_term`, set `current_term` to T and convert to follower.
    pub(super) fn become_follower(
        &mut self,
        term: u64,
        leader: Option<NodeId>,
        fx: &mut impl Effects<Self>,
    ) {
        let must_step_down = !matches!(self.role, Role::Follower);
        if term > self.persistent.current_term {
            self.set_term_and_vote(term, None, fx);
        }
        if must_step_down {
            self.step_down(fx);
        }
        self.set_leader(leader, fx);
    }

    /// Updates and persists `current_term` and `voted_for`. A server starts each new term as a
    /// follower.
    fn set_term_and_vote(
        &mut self,
        term: u64,
        voted_for: Option<NodeId>,
        fx: &mut impl Effects<Self>,
    ) {
        let is_new_term = term != self.persistent.current_term;
        if is_new_term || voted_for != self.persistent.voted_for {
            self.persistent.current_term = term;
            self.persistent.voted_for = voted_for;
            let voted_for =
                if self.settings.has_bug(Bug::KeepsVoteInMemory) { None } else { voted_for };
            fx.persist(DiskWrite::Term { term, voted_for });
        }
        if is_new_term {
            self.step_down(fx);
            self.set_leader(None, fx);
        }
    }

    fn step_down(&mut self, fx: &mut impl Effects<Self>) {
        if self.is_leader() {
            fx.disarm(Timer::Heartbeat);
            self.reset_election_timer(fx);
        }
        self.role = Role::Follower;
    }
}
