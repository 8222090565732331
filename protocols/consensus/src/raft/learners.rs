//! Learners: non-voting servers that catch up with the leader before they join the configuration
//! (thesis §4.2.1).
//!
//! A new voter raises the quorum size immediately, but cannot acknowledge new entries until it has
//! started and received the log. The leader therefore first replicates to it in rounds. Each round
//! covers the entries that the leader had when the round started. If a round takes less than an
//! election timeout, the leader promotes the learner to a voter.
//!
//! As in the thesis, learners are volatile leader state and appear in no configuration entry or
//! snapshot. After a leader change, the server that requested the addition resubmits it. Because of
//! these retries, the leader does not abort a slow catch-up, as it does in the thesis. `Remove`
//! cancels the catch-up instead.

use kernel::prelude::*;

use super::state::{CatchUpRound, Raft, Role};

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Starts replicating the log to `node`, unless it is already a learner.
    pub(super) fn add_learner(&mut self, node: NodeId, fx: &mut impl Effects<Self>) {
        if let Role::Leader(leader) = &mut self.role
            && !leader.learners.contains_key(&node)
        {
            fx.mark("learner_added");
            let round = CatchUpRound {
                last_index: self.persistent.log.last().index,
                start_time: fx.monotonic(),
            };
            leader.learners.insert(node, round);
            self.update_peers(fx);
        }
    }

    /// Starts the next round if `node` is a learner that has completed its round, and promotes the
    /// learner if it has caught up. Call this only on a response from `node`, so that a learner
    /// that has since crashed is not promoted.
    pub(super) fn advance_catch_up(&mut self, node: NodeId, fx: &mut impl Effects<Self>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let (Some(round), Some(peer)) = (leader.learners.get_mut(&node), leader.peers.get(&node))
        else {
            return;
        };
        if peer.match_index < round.last_index {
            return;
        }
        let now = fx.monotonic();
        let last_index = self.persistent.log.last().index;
        let has_caught_up = peer.match_index == last_index
            || now.since(round.start_time) < self.settings.election_timeout_min;
        round.last_index = last_index;
        round.start_time = now;
        if has_caught_up && !self.is_transferring() && self.may_change_membership() {
            self.change_membership(node, true, fx);
        }
    }
}
