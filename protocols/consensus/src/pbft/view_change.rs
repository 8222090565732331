//! View changes, which replace a faulty primary (§4.4).
//!
//! If a request has committed at any replica, a quorum has prepared it. At least one `ViewChange`
//! message therefore carries the request into the new view.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use base::signature::SignedVote;
use kernel::prelude::*;

use super::layer::{Bug, Pbft, Status};
use super::message::{Message, OrderedRequest, SignedViewChange, ViewChange, ViewChangeTimer};
use super::ordering::PROPOSAL_TAG;

/// Domain separation tag for signed view changes.
const VIEW_CHANGE_TAG: &str = "pbft view change";

impl<C: Payload> Pbft<C> {
    /// Moves to `view` and broadcasts `ViewChange`.
    pub(super) fn start_view_change(&mut self, view: u64, fx: &mut impl Effects<Self>) {
        fx.mark("view_change");
        self.view = view;
        self.status = Status::ViewChanging;
        self.consecutive_view_changes += 1;
        self.indicate_primary(fx);
        let slots = self.slots.values();
        let prepared = match self.settings.bug {
            Some(Bug::ForgetsPrepared) => Vec::new(),
            None => slots.filter_map(|slot| slot.certificate.clone()).collect(),
        };
        let view_change =
            ViewChange { view, stable_checkpoint: self.stable_checkpoint.clone(), prepared };
        let signer = fx.me();
        let signature = self.signatures.sign(signer, &(VIEW_CHANGE_TAG, &view_change));
        let sender_signature = SignedVote { signer, signature };
        let view_change = SignedViewChange { view_change, sender_signature };
        self.view_changes.insert(signer, view_change.clone());
        fx.send(Group::Others, Message::ViewChange(view_change));
        fx.arm(ViewChangeTimer, self.current_timeout());
        self.try_send_new_view(fx);
    }

    pub(super) fn on_view_change(
        &mut self,
        from: NodeId,
        view_change: SignedViewChange<C>,
        fx: &mut impl Effects<Self>,
    ) {
        let existing = self.view_changes.get(&from);
        if existing
            .is_some_and(|existing| existing.view_change.view >= view_change.view_change.view)
        {
            return;
        }
        if view_change.sender_signature.signer != from || !self.verify_view_change(&view_change, fx)
        {
            return fx.mark("signature_rejected");
        }
        self.view_changes.insert(from, view_change);
        // If f + 1 replicas have moved to later views, at least one of them is correct. Join the
        // lowest of those views (§4.5.2).
        let weak_quorum = self.settings.quorums.amplification_threshold(fx.nodes()) as usize;
        let later_views = self.view_changes.values().map(|existing| existing.view_change.view);
        let later_views: Vec<u64> = later_views.filter(|view| *view > self.view).collect();
        match later_views.iter().min() {
            Some(next_view) if later_views.len() >= weak_quorum => {
                self.start_view_change(*next_view, fx)
            }
            _ => self.try_send_new_view(fx),
        }
    }

    /// Returns whether a quorum has sent `ViewChange` for the current view or a later one.
    pub(super) fn has_view_change_quorum(&self, fx: &mut impl Effects<Self>) -> bool {
        let view_changes = self.view_changes.values();
        let matching = view_changes.filter(|change| change.view_change.view >= self.view);
        matching.count() >= self.quorum(fx)
    }

    /// Broadcasts `NewView` and enters the view, if this replica is the new primary and has a
    /// quorum of `ViewChange` messages.
    fn try_send_new_view(&mut self, fx: &mut impl Effects<Self>) {
        if self.status != Status::ViewChanging || self.primary(self.view, fx) != fx.me() {
            return;
        }
        let view = self.view;
        let view_changes =
            self.view_changes.values().filter(|change| change.view_change.view == view);
        let view_changes: Vec<SignedViewChange<C>> = view_changes.cloned().collect();
        if view_changes.len() >= self.quorum(fx) {
            fx.send(Group::Others, Message::NewView(view, view_changes.clone()));
            self.enter_view(view, &view_changes, fx);
        }
    }

    pub(super) fn on_new_view(
        &mut self,
        from: NodeId,
        view: u64,
        view_changes: &[SignedViewChange<C>],
        fx: &mut impl Effects<Self>,
    ) {
        let is_stale = view < self.view || view == self.view && self.status == Status::Normal;
        if is_stale || from != self.primary(view, fx) {
            return;
        }
        let senders: BTreeSet<NodeId> =
            view_changes.iter().map(|view_change| view_change.sender_signature.signer).collect();
        let mut remaining_changes = view_changes.iter();
        let is_valid = senders.len() >= self.quorum(fx)
            && remaining_changes.all(|view_change| {
                view_change.view_change.view == view && self.verify_view_change(view_change, fx)
            });
        if !is_valid {
            return fx.mark("signature_rejected");
        }
        self.enter_view(view, view_changes, fx);
    }

    /// Verifies the signature, the checkpoint proof and the prepared certificates of a
    /// `ViewChange`.
    fn verify_view_change(
        &self,
        sender_signature: &SignedViewChange<C>,
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let SignedViewChange { view_change, sender_signature } = sender_signature;
        let min_s = view_change
            .stable_checkpoint
            .as_ref()
            .map_or(0, |stable| stable.checkpoint.sequence_number);
        let statement = (VIEW_CHANGE_TAG, view_change);
        sender_signature.signer.0 < fx.nodes()
            && self.signatures.verify(
                sender_signature.signer,
                &statement,
                &sender_signature.signature,
            )
            && view_change
                .stable_checkpoint
                .as_ref()
                .is_none_or(|stable| self.verify_stable_checkpoint(stable, fx))
            && view_change.prepared.iter().all(|certificate| {
                let proposal = &certificate.proposal;
                proposal.sequence_number > min_s
                    && proposal.view < view_change.view
                    && self.is_signed_by_quorum(
                        &(PROPOSAL_TAG, proposal),
                        &certificate.signatures,
                        fx,
                    )
            })
    }

    /// Enters `view`. From the `ViewChange` messages, computes the requests that the primary must
    /// propose again (O in §4.4).
    fn enter_view(
        &mut self,
        view: u64,
        view_changes: &[SignedViewChange<C>],
        fx: &mut impl Effects<Self>,
    ) {
        fx.mark("view_entered");
        self.view = view;
        self.status = Status::Normal;
        let stable =
            view_changes.iter().filter_map(|change| change.view_change.stable_checkpoint.as_ref());
        let stable = stable.max_by_key(|stable| stable.checkpoint.sequence_number);
        // The paper's min-s is the latest stable checkpoint, and max-s is the highest prepared
        // sequence number.
        let min_s = stable.map_or(0, |stable| stable.checkpoint.sequence_number);
        let mut prepared: BTreeMap<u64, (u64, OrderedRequest<C>)> = BTreeMap::new();
        for certificate in view_changes.iter().flat_map(|change| &change.view_change.prepared) {
            let proposal = &certificate.proposal;
            let existing = prepared.get(&proposal.sequence_number);
            let is_later = existing.is_none_or(|(view, _)| *view < proposal.view);
            if proposal.sequence_number > min_s && is_later {
                prepared
                    .insert(proposal.sequence_number, (proposal.view, proposal.request.clone()));
            }
        }
        let max_s =
            prepared.last_key_value().map_or(min_s, |(sequence_number, _)| *sequence_number);
        let request = |sequence_number| {
            prepared
                .get(&sequence_number)
                .map_or(OrderedRequest::Null, |(_, request)| request.clone())
        };
        let sequence_numbers = min_s.max(self.low_watermark()) + 1..=max_s;
        self.reproposals = sequence_numbers
            .map(|sequence_number| (sequence_number, request(sequence_number)))
            .collect();
        self.last_assigned = max_s.max(self.low_watermark());
        self.has_broadcast_pending = false;
        self.indicate_primary(fx);
        if self.pending_requests.is_empty() {
            fx.disarm(ViewChangeTimer)
        } else {
            fx.arm(ViewChangeTimer, self.current_timeout())
        }
        if let Some(stable) = stable {
            self.adopt_stable_checkpoint(stable, fx);
        }
        if self.is_primary(fx) {
            for (sequence_number, request) in self.reproposals.clone() {
                self.send_pre_prepare(sequence_number, request, fx);
            }
        }
        for command in self.pending_requests.to_vec() {
            self.forward_to_primary(command, fx);
        }
        let future_pre_prepares = self.buffered_pre_prepares.split_off(&(view + 1, 0));
        for (_, (proposal, signature)) in
            core::mem::replace(&mut self.buffered_pre_prepares, future_pre_prepares)
        {
            let from = self.primary(proposal.view, fx);
            self.on_pre_prepare(from, proposal, signature, fx);
        }
    }
}
