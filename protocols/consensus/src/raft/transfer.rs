//! Leadership transfer (thesis §3.10), which avoids an election timeout when the leader is shut
//! down on purpose.
//!
//! The leader stops accepting requests, brings the target's log up to date, and sends it
//! `TimeoutNow`. The target starts an election immediately. It skips the pre-vote, and voters
//! handle its request even though they have an active leader (thesis §4.2.3). If the transfer takes
//! longer than an election timeout, the leader aborts it.
//!
//! A lease relies on voters ignoring candidates, so `TimeoutNow` revokes it (thesis §6.4.1). The
//! message can arrive long after an abort. The leader therefore serves reads with `ReadIndex` for
//! the rest of its term.
//!
//! A transfer is not retried, because repeated transfers to an unreachable target would block all
//! commands.

use kernel::prelude::*;

use super::election::ElectionCause;
use super::message::{Message, Timer};
use super::state::{Raft, Role};

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Starts a transfer to `target`. Does nothing unless this server is the leader and `target` is
    /// another voter.
    pub(super) fn start_transfer(&mut self, target: NodeId, fx: &mut impl Effects<Self>) {
        if let Role::Leader(leader) = &mut self.role
            && target != fx.me()
            && self.persistent.log.members().contains(&target)
        {
            fx.mark("transfer_started");
            leader.transfer_target = Some(target);
            fx.arm(Timer::Transfer, self.settings.election_timeout_min);
            self.advance_transfer(target, fx);
        }
    }

    /// Sends `TimeoutNow` if `node` is the target of a transfer and has the entire log. Each
    /// response from the target repeats this step, which retransmits a lost `TimeoutNow`.
    pub(super) fn advance_transfer(&mut self, node: NodeId, fx: &mut impl Effects<Self>) {
        if let Role::Leader(leader) = &mut self.role
            && leader.transfer_target == Some(node)
            && let Some(peer) = leader.peers.get(&node)
            && peer.match_index == self.persistent.log.last().index
        {
            leader.reads.is_lease_revoked = true;
            let term = self.persistent.current_term;
            fx.send(node, Message::TimeoutNow { term });
        }
    }

    /// Aborts the transfer in progress, if any, and resumes accepting requests.
    pub(super) fn abort_transfer(&mut self, fx: &mut impl Effects<Self>) {
        if let Role::Leader(leader) = &mut self.role
            && leader.transfer_target.take().is_some()
        {
            fx.mark("transfer_aborted");
            self.resubmit_pending(fx);
        }
    }

    /// Returns whether this server is a leader with a transfer in progress.
    pub(super) const fn is_transferring(&self) -> bool {
        matches!(&self.role, Role::Leader(leader) if leader.transfer_target.is_some())
    }

    /// Starts an election, unless the message is from another term. Only the leader of `term` has
    /// revoked its lease.
    pub(super) fn on_timeout_now(&mut self, term: u64, fx: &mut impl Effects<Self>) {
        if term == self.persistent.current_term && self.may_campaign(fx.me()) {
            self.become_candidate(ElectionCause::Transfer, fx);
        }
    }
}
