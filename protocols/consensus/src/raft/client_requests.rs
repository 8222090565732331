//! Client requests. A server forwards each local request to the leader, and retries until the
//! request is committed.

use kernel::prelude::*;

use super::bug::Bug;
use super::log::EntryPayload;
use super::message::{ClientRequest, Message, Timer};
use super::state::{Raft, Role};

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Handles a request from the layer above.
    pub(super) fn on_client_request(
        &mut self,
        request: ClientRequest<C>,
        fx: &mut impl Effects<Self>,
    ) {
        // A learner that never starts would keep its `Add` pending forever, and the retries would
        // undo the removal.
        if self.settings.learners
            && let ClientRequest::Remove(node) = request
        {
            self.pending_requests.remove(&ClientRequest::Add(node));
        }
        if self.pending_requests.is_empty() {
            fx.arm(Timer::Submit, self.settings.election_timeout_max);
        }
        self.pending_requests.push(request.clone());
        self.forward_to_leader(request, fx);
    }

    /// Resubmits all pending requests, after a leader change or a timeout.
    pub(super) fn resubmit_pending(&mut self, fx: &mut impl Effects<Self>) {
        if self.pending_requests.is_empty() {
            return;
        }
        // During an outage, the requests pile up and there is no server to send them to.
        let can_forward =
            self.leader_id.is_some() || self.settings.has_bug(Bug::AppendsBeforeElected);
        for request in
            if can_forward { self.pending_requests.to_vec() } else { alloc::vec::Vec::new() }
        {
            if !self.is_in_flight(&request) {
                self.forward_to_leader(request, fx);
            }
        }
        fx.arm(Timer::Submit, self.settings.election_timeout_max);
    }

    /// Handles a forwarded request. Only the leader acts on it. Other servers can safely drop the
    /// request, because the forwarding server retries.
    pub(super) fn on_submit(&mut self, request: ClientRequest<C>, fx: &mut impl Effects<Self>) {
        if self.is_leader() && !self.is_in_flight(&request) {
            self.propose(request, fx);
        }
    }

    /// Removes a committed command from the pending requests.
    pub(super) fn on_command_committed(&mut self, command: &C) {
        if !self.pending_requests.is_empty() {
            self.pending_requests.remove(&ClientRequest::Command(command.clone()));
        }
        if self.uncommitted.get(command) == Some(&self.commit_index) {
            self.uncommitted.0.remove(command);
        }
    }

    /// Sends a request to the leader once, or executes it if this server is the leader.
    pub(super) fn forward_to_leader(
        &mut self,
        request: ClientRequest<C>,
        fx: &mut impl Effects<Self>,
    ) {
        let is_candidate = matches!(self.role, Role::Candidate { started_election: true, .. });
        if self.is_leader() || (is_candidate && self.settings.has_bug(Bug::AppendsBeforeElected)) {
            self.propose(request, fx);
        } else if let Some(leader) = self.leader_id {
            fx.send(leader, Message::Submit(request));
        }
    }

    fn propose(&mut self, request: ClientRequest<C>, fx: &mut impl Effects<Self>) {
        // New entries would keep the target of a transfer from catching up. The requester retries
        // (thesis §3.10).
        if self.is_transferring() {
            return;
        }
        let me = fx.me();
        let members = self.persistent.log.members();
        match request {
            ClientRequest::Command(command) => {
                self.append_entry(EntryPayload::Command(command), fx)
            }
            ClientRequest::Add(node)
                if self.settings.learners && node != me && !members.contains(&node) =>
            {
                self.add_learner(node, fx)
            }
            ClientRequest::Add(node) => self.change_membership(node, true, fx),
            ClientRequest::Remove(node) => self.change_membership(node, false, fx),
            ClientRequest::TransferLeadership(node) => self.start_transfer(node, fx),
        }
    }

    /// Returns whether this server is the leader and has the command in its log as an uncommitted
    /// entry.
    fn is_in_flight(&self, request: &ClientRequest<C>) -> bool {
        let ClientRequest::Command(command) = request else {
            return false;
        };
        self.is_leader()
            && self.uncommitted.get(command).is_some_and(|index| *index > self.commit_index)
    }
}
