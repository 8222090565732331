//! Terms and votes (paper §5.2, §5.4.1), and what keeps a member that is cut off from disturbing the others: `PreVote` (thesis §9.6)
//! and `CheckQuorum` (thesis §4.2.3, §6.2).

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::prelude::*;

use super::bug::Bug;
use super::layer::{Leadership, Raft, Role};
use super::log::{Item, Position};
use super::message::{Message, Timer};
use super::progress::Progress;
use super::reads::PendingReads;
use super::stable::Write;

/// Who wants to lead.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Waits for a leader, for a time that is drawn anew each time: so few become candidates at once.
    pub(super) fn await_leader(&mut self, fx: &mut impl Effects<Self>) {
        let (min, max) = (self.settings.election_min, self.settings.election_max);
        let range = max.as_nanos().saturating_sub(min.as_nanos()) / 1000;
        let range = u32::try_from(range).unwrap_or(u32::MAX - 1);
        let more = fx.pick("election timeout", range + 1);
        let more = Span::from_micros(u64::from(more));
        fx.arm(Timer::Election, min.saturating_add(more));
    }

    /// No leader has been heard of for too long.
    pub(super) fn on_silence(&mut self, fx: &mut impl Effects<Self>) {
        if self.leads() {
            return self.check_quorum(fx);
        }
        let me = fx.me();
        self.know(None, fx);
        if !self.settings.pre_vote && self.may_campaign(me) {
            return self.stand(fx);
        }
        self.await_leader(fx);
        if !self.may_campaign(me) {
            return;
        }
        if self.settings.has(Bug::ForgetsVote) {
            self.enter(self.stable.term, None, fx);
        }
        self.role = Role::Candidate {
            stands: false,
            votes: vec![me],
        };
        let msg = Message::PreVote {
            term: self.stable.term + 1,
            last: self.stable.log.last(),
        };
        self.send_to_peers(&msg, fx);
        self.tally(fx);
    }

    /// Returns whether this server may start an election.
    ///
    /// A server whose removal is not known to be committed may be the only one with that entry, so it
    /// must still campaign. Its own vote does not count (thesis §4.2.2).
    fn may_campaign(&self, me: NodeId) -> bool {
        let log = &self.stable.log;
        let change = log.last_change();
        log.members().contains(&me)
            || change > self.commit && log.members_at(change - 1).contains(&me)
    }

    /// Becomes a candidate.
    fn stand(&mut self, fx: &mut impl Effects<Self>) {
        fx.mark("election");
        let (me, term) = (fx.me(), self.stable.term + 1);
        let last = self.stable.log.last();
        // Its own vote is written while the others write theirs: no answer is handled before that is done.
        self.send_to_peers(&Message::RequestVote { term, last }, fx);
        self.enter(term, Some(me), fx);
        self.await_leader(fx);
        self.role = Role::Candidate {
            stands: true,
            votes: vec![me],
        };
        self.tally(fx);
    }

    /// Counts votes.
    fn tally(&mut self, fx: &mut impl Effects<Self>) {
        let Role::Candidate { stands, votes } = &self.role else {
            return;
        };
        let members = self.stable.log.members();
        let votes = votes.iter().filter(|vote| members.contains(vote)).count();
        match (2 * votes > members.len(), stands) {
            (false, _) => (),
            (true, false) => self.stand(fx),
            (true, true) => self.lead(fx),
        }
    }

    fn lead(&mut self, fx: &mut impl Effects<Self>) {
        fx.mark("leader_elected");
        let (me, last) = (fx.me(), self.stable.log.last().index);
        let members = self.stable.log.members().iter();
        let peers = members.filter(|member| **member != me);
        let peers: BTreeMap<_, _> = peers.map(|peer| (*peer, Progress::new(last))).collect();
        self.role = Role::Leader(Leadership {
            first: last + 1,
            peers,
            round: 0,
            reads: PendingReads::default(),
        });
        fx.disarm(Timer::Election);
        if self.settings.check_quorum {
            fx.arm(Timer::Election, self.settings.election_min);
        }
        let write = self.remember(Item::Nothing, fx);
        self.beat(fx);
        fx.persist(write);
        self.know(Some(me), fx);
        self.advance(fx);
    }

    /// A leader from which a majority has not heard for an election timeout steps down: others may have elected another.
    fn check_quorum(&mut self, fx: &mut impl Effects<Self>) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let there = leadership.peers.values_mut();
        let there = there.filter_map(|peer| core::mem::take(&mut peer.is_there).then_some(()));
        let members = self.stable.log.members();
        // A leader that is removing itself is not part of the quorum.
        if 2 * (there.count() + usize::from(members.contains(&fx.me()))) > members.len() {
            return fx.arm(Timer::Election, self.settings.election_min);
        }
        fx.mark("quorum_lost");
        self.follow(self.stable.term, None, fx);
        self.await_leader(fx);
    }
}

/// Who elects whom.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    pub(super) fn on_pre_vote(
        &mut self,
        from: NodeId,
        term: u64,
        last: Position,
        fx: &mut impl Effects<Self>,
    ) {
        let granted =
            term > self.stable.term && last >= self.stable.log.last() && !self.has_leader(fx);
        let term = if granted { term } else { self.stable.term };
        fx.send(from, Message::PreVoted { term, granted });
    }

    pub(super) fn on_pre_voted(
        &mut self,
        from: NodeId,
        term: u64,
        granted: bool,
        fx: &mut impl Effects<Self>,
    ) {
        if !granted && term > self.stable.term {
            return self.follow(term, None, fx);
        }
        let asks = matches!(self.role, Role::Candidate { stands: false, .. });
        if granted && asks && term == self.stable.term + 1 {
            self.count(from, fx);
        }
    }

    pub(super) fn on_request_vote(
        &mut self,
        from: NodeId,
        term: u64,
        last: Position,
        fx: &mut impl Effects<Self>,
    ) {
        let is_new = term > self.stable.term;
        if is_new && self.settings.check_quorum && self.has_leader(fx) {
            return;
        }
        let vote = if is_new { None } else { self.stable.vote };
        let granted = term >= self.stable.term
            && vote.is_none_or(|vote| vote == from)
            && last >= self.stable.log.last();
        if granted {
            // Whoever votes gives the candidate time.
            self.await_leader(fx);
        }
        if is_new || granted {
            self.enter(term, if granted { Some(from) } else { vote }, fx);
        }
        let term = self.stable.term;
        fx.send(from, Message::Voted { term, granted });
    }

    pub(super) fn on_voted(
        &mut self,
        from: NodeId,
        term: u64,
        granted: bool,
        fx: &mut impl Effects<Self>,
    ) {
        if term > self.stable.term {
            return self.follow(term, None, fx);
        }
        let is_old = term < self.stable.term && !self.settings.has(Bug::CountsOldVotes);
        if granted && !is_old && matches!(self.role, Role::Candidate { stands: true, .. }) {
            self.count(from, fx);
        }
    }

    fn count(&mut self, from: NodeId, fx: &mut impl Effects<Self>) {
        if let Role::Candidate { votes, .. } = &mut self.role
            && (!votes.contains(&from) || self.settings.has(Bug::CountsVoterTwice))
        {
            votes.push(from);
            self.tally(fx);
        }
    }

    /// Has it heard from a leader so lately that it elects no other?
    fn has_leader(&self, fx: &mut impl Effects<Self>) -> bool {
        let patience = self.settings.election_min;
        let hears = self
            .heard
            .is_some_and(|at| fx.monotonic() < at.after(patience));
        hears || self.leads()
    }
}

/// Who follows whom.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// A leader of this term speaks; false if its term is over.
    pub(super) fn hear(&mut self, from: NodeId, term: u64, fx: &mut impl Effects<Self>) -> bool {
        if term < self.stable.term {
            return false;
        }
        self.follow(term, Some(from), fx);
        self.heard = Some(fx.monotonic());
        self.await_leader(fx);
        true
    }

    /// Becomes a follower in this term, which is no earlier than its own.
    pub(super) fn follow(
        &mut self,
        term: u64,
        leader: Option<NodeId>,
        fx: &mut impl Effects<Self>,
    ) {
        let steps_down = !matches!(self.role, Role::Follower);
        if term > self.stable.term {
            self.enter(term, None, fx);
        }
        if steps_down {
            self.step_down(fx);
        }
        self.know(leader, fx);
    }

    /// Writes down the term and the vote in it. With a new term everybody begins as a follower.
    fn enter(&mut self, term: u64, vote: Option<NodeId>, fx: &mut impl Effects<Self>) {
        let is_new = term != self.stable.term;
        if is_new || vote != self.stable.vote {
            (self.stable.term, self.stable.vote) = (term, vote);
            let vote = vote.filter(|_| !self.settings.has(Bug::KeepsVoteInMemory));
            fx.persist(Write::Term { term, vote });
        }
        if is_new {
            self.step_down(fx);
            self.know(None, fx);
        }
    }

    fn step_down(&mut self, fx: &mut impl Effects<Self>) {
        if self.leads() {
            fx.disarm(Timer::Heartbeat);
            self.await_leader(fx);
        }
        self.role = Role::Follower;
    }
}
