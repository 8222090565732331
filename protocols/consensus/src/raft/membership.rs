//! Single-server membership changes (thesis §4.1 to §4.3). Adding or removing one server at a time
//! guarantees that any majority of the old configuration overlaps any majority of the new one.
//!
//! The algorithm in the thesis has a bug: two leaders can each start a change that the other does
//! not know about. As a fix, a leader starts no change until it has committed an entry from its
//! current term (Ongaro 2015, "Bug in single-server membership changes").

use kernel::prelude::*;

use super::bug::Bug;
use super::log::EntryPayload;
use super::message::ClientRequest;
use super::progress::FollowerProgress;
use super::state::{Raft, Role};

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Adds `node` to the configuration or removes it. Only the leader acts on the request.
    pub(super) fn change_membership(
        &mut self,
        node: NodeId,
        is_addition: bool,
        fx: &mut impl Effects<Self>,
    ) {
        let may_change = self.may_change_membership();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        // An addition promotes a learner, and a removal cancels its catch-up.
        leader.learners.remove(&node);
        let mut members = self.persistent.log.members().to_vec();
        let is_redundant = members.contains(&node) == is_addition;
        if is_redundant && self.persistent.log.last_config_index() > self.commit_index {
            return;
        }
        if !may_change {
            return fx.mark("change_postponed");
        }
        if !is_addition {
            members.retain(|member| *member != node);
        } else if !is_redundant {
            members.push(node);
        }
        // A redundant request appends the configuration again unchanged, because the requester
        // retries until it sees a configuration entry commit.
        if !members.is_empty() {
            if !is_redundant {
                fx.mark("membership_changed");
            }
            self.append_entry(EntryPayload::Configuration(members), fx);
        }
    }

    /// Returns whether this server is a leader that has committed both its latest configuration and
    /// an entry from its current term.
    pub(super) fn may_change_membership(&self) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };
        let is_ready = self.commit_index >= leader.first_index_of_term
            || self.settings.has_bug(Bug::ChangesMembersTooSoon);
        is_ready && self.persistent.log.last_config_index() <= self.commit_index
    }

    /// Updates the leader's set of followers to match its learners and the latest configuration. A
    /// configuration takes effect as soon as it is in the log.
    pub(super) fn update_peers(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let log = &self.persistent.log;
        if let Role::Leader(leader) = &mut self.role {
            let members = log.members();
            let peers = &mut leader.peers;
            let learners = &leader.learners;
            peers.retain(|peer, _| members.contains(peer) || learners.contains_key(peer));
            let voters = members.iter().filter(|member| **member != me);
            for peer in voters.chain(learners.keys()) {
                let new_progress = || FollowerProgress::new(log.last().index);
                peers.entry(*peer).or_insert_with(new_progress);
            }
        }
    }

    /// Handles a committed configuration entry, and completes the pending requests that the
    /// configuration satisfies. A leader that is no longer a member steps down (thesis §4.2.2).
    pub(super) fn on_configuration_committed(
        &mut self,
        members: &[NodeId],
        fx: &mut impl Effects<Self>,
    ) {
        self.pending_requests.retain(|request| match request {
            ClientRequest::Command(_) | ClientRequest::TransferLeadership(_) => true,
            ClientRequest::Add(node) => !members.contains(node),
            ClientRequest::Remove(node) => members.contains(node),
        });
        let is_latest = self.persistent.log.last_config_index() <= self.commit_index;
        if self.is_leader() && is_latest && !members.contains(&fx.me()) {
            self.become_follower(self.persistent.current_term, None, fx);
        }
    }
}
