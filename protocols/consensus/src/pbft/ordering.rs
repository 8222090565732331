//! Normal-case operation with the pre-prepare, prepare and commit phases (§4.2), and checkpoints
//! (§4.3).

use alloc::vec::Vec;

use base::signature::Signature;
use base::signature::SignedVote;
use kernel::prelude::*;

use super::layer::{Pbft, Status};
use super::message::{
    Checkpoint, Message, OrderedRequest, PreparedCertificate, Proposal, StableCheckpoint,
    ViewChangeTimer,
};
use crate::replicated_log::LogIndication;

/// Domain separation tag for signed proposals. It prevents the reuse of a signature in another
/// context.
pub(super) const PROPOSAL_TAG: &str = "pbft proposal";
const CHECKPOINT_TAG: &str = "pbft checkpoint";

/// Distance from the low watermark to the high watermark (k in §4.3). Replicas reject messages
/// whose sequence number is above the high watermark.
const WATERMARK_WINDOW: u64 = 1 << 16;

fn is_command<C: PartialEq>(request: &OrderedRequest<C>, command: &C) -> bool {
    matches!(request, OrderedRequest::Command(existing) if existing == command)
}

/// Primary side.
impl<C: Payload> Pbft<C> {
    /// Returns whether `command` was executed recently.
    ///
    /// A command that is committed after a gap in the log does not count as executed. It cannot
    /// execute until the gap is filled, which may require a view change (§4.4).
    pub(super) fn was_executed(&self, command: &C) -> bool {
        let executed = self.slots.range(..=self.last_executed);
        let committed = executed.filter_map(|(_, slot)| slot.committed.as_ref());
        let checkpoint_requests =
            self.stable_checkpoint.iter().flat_map(|stable| &stable.checkpoint.requests);
        let mut executed_requests =
            committed.chain(&self.executed_since_checkpoint).chain(checkpoint_requests);
        executed_requests.any(|request| is_command(request, command))
    }

    /// Returns whether `command` already has a sequence number.
    fn has_sequence_number(&self, command: &C) -> bool {
        let accepted = self.slots.values().filter_map(|slot| slot.accepted.as_ref());
        let accepted = accepted
            .filter(|proposal| proposal.view == self.view)
            .map(|proposal| &proposal.request);
        let committed = self.slots.values().filter_map(|slot| slot.committed.as_ref());
        accepted.chain(committed).any(|request| is_command(request, command))
            || self.was_executed(command)
    }

    /// Assigns the next sequence number to `command` and starts the pre-prepare phase.
    ///
    /// If the primary is two checkpoint intervals ahead of the low watermark, the command waits for
    /// the next stable checkpoint.
    pub(super) fn order_request(&mut self, command: C, fx: &mut impl Effects<Self>) {
        let window = self.settings.checkpoint_interval.saturating_mul(2);
        if self.has_sequence_number(&command)
            || self.last_assigned >= self.low_watermark().saturating_add(window)
        {
            return;
        }
        self.last_assigned += 1;
        self.send_pre_prepare(self.last_assigned, OrderedRequest::Command(command), fx);
    }

    pub(super) fn send_pre_prepare(
        &mut self,
        sequence_number: u64,
        request: OrderedRequest<C>,
        fx: &mut impl Effects<Self>,
    ) {
        let view = self.view;
        let proposal = Proposal { view, sequence_number, request };
        let signature = self.accept_proposal(&proposal, fx);
        fx.send(Group::Others, Message::PrePrepare(proposal, signature));
        self.advance_slot(sequence_number, fx);
    }

    /// Accepts and signs a proposal. A replica accepts only one proposal per view and sequence
    /// number.
    fn accept_proposal(
        &mut self,
        proposal: &Proposal<C>,
        fx: &mut impl Effects<Self>,
    ) -> Signature {
        let me = fx.me();
        let signature = self.signatures.sign(me, &(PROPOSAL_TAG, proposal));
        let slot = self.slots.entry(proposal.sequence_number).or_default();
        slot.accepted = Some(proposal.clone());
        let signed = (proposal.clone(), signature.clone());
        slot.prepares.insert(me, signed);
        signature
    }
}

/// The three phases, as run by every replica.
impl<C: Payload> Pbft<C> {
    pub(super) fn on_pre_prepare(
        &mut self,
        from: NodeId,
        proposal: Proposal<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) {
        let Proposal { view, sequence_number, .. } = proposal;
        if from != self.primary(view, fx) || !self.is_below_high_watermark(sequence_number) {
            return fx.mark("pbft_message_rejected");
        }
        if view > self.view || view == self.view && self.status == Status::ViewChanging {
            if (self.buffered_pre_prepares.len() as u64) < WATERMARK_WINDOW {
                self.buffered_pre_prepares.insert((view, sequence_number), (proposal, signature));
            }
            return;
        }
        let slot = self.slots.get(&sequence_number);
        let accepted = slot.and_then(|slot| slot.accepted.as_ref());
        let is_stale = view < self.view || accepted.is_some_and(|existing| existing.view >= view);
        if is_stale || sequence_number <= self.low_watermark() {
            return;
        }
        let is_expected = match self.reproposals.get(&sequence_number) {
            Some(request) => *request == proposal.request,
            None => proposal.request != OrderedRequest::Null,
        };
        if !is_expected {
            return fx.mark("pbft_message_rejected");
        }
        if !self.log_prepare(from, &proposal, signature, fx) {
            return;
        }
        let own_signature = self.accept_proposal(&proposal, fx);
        fx.send(Group::Others, Message::Prepare(proposal, own_signature));
        self.advance_slot(sequence_number, fx);
    }

    pub(super) fn on_prepare(
        &mut self,
        from: NodeId,
        proposal: Proposal<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) {
        let sequence_number = proposal.sequence_number;
        if sequence_number > self.low_watermark()
            && self.is_below_high_watermark(sequence_number)
            && self.log_prepare(from, &proposal, signature, fx)
        {
            self.advance_slot(sequence_number, fx);
        }
    }

    /// Logs another replica's signature on a proposal. Returns `false` if the signature is invalid,
    /// or if that replica has already signed for this sequence number in the same or a later view.
    fn log_prepare(
        &mut self,
        from: NodeId,
        proposal: &Proposal<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let statement = (PROPOSAL_TAG, proposal);
        if !self.signatures.verify(from, &statement, &signature) {
            fx.mark("signature_rejected");
            return false;
        }
        let slot = self.slots.entry(proposal.sequence_number).or_default();
        let existing = slot.prepares.get(&from);
        let is_newer = existing.is_none_or(|(existing, _)| existing.view < proposal.view);
        if is_newer {
            let signed = (proposal.clone(), signature);
            slot.prepares.insert(from, signed);
        }
        is_newer
    }

    pub(super) fn on_commit(
        &mut self,
        from: NodeId,
        proposal: Proposal<C>,
        fx: &mut impl Effects<Self>,
    ) {
        let sequence_number = proposal.sequence_number;
        if sequence_number <= self.low_watermark() || !self.is_below_high_watermark(sequence_number)
        {
            return;
        }
        let slot = self.slots.entry(sequence_number).or_default();
        let existing = slot.commits.get(&from);
        if existing.is_none_or(|existing| existing.view < proposal.view) {
            slot.commits.insert(from, proposal);
            self.advance_slot(sequence_number, fx);
        }
    }

    /// Returns whether a sequence number is positive and does not exceed the high watermark (H in
    /// §4.3).
    fn is_below_high_watermark(&self, sequence_number: u64) -> bool {
        (1..=self.low_watermark().saturating_add(WATERMARK_WINDOW)).contains(&sequence_number)
    }

    /// Evaluates the paper's *prepared* and *committed-local* predicates for one sequence number.
    ///
    /// Once the request is prepared, the replica broadcasts `Commit`. Once a quorum has sent
    /// `Commit`, the request is ready to execute.
    fn advance_slot(&mut self, sequence_number: u64, fx: &mut impl Effects<Self>) {
        let quorum = self.quorum(fx);
        let me = fx.me();
        let is_normal = self.status == Status::Normal;
        let Some(slot) = self.slots.get_mut(&sequence_number) else {
            return;
        };
        let accepted = slot.accepted.clone().filter(|proposal| proposal.view == self.view);
        if let Some(proposal) = accepted
            && is_normal
        {
            let prepared = slot.certificate.as_ref().map(|existing| &existing.proposal);
            let matching =
                slot.prepares.iter().filter(|(_, (candidate, _))| *candidate == proposal);
            if prepared != Some(&proposal) && matching.clone().count() >= quorum {
                let signed = matching.map(|(signer, (_, signature))| SignedVote {
                    signer: *signer,
                    signature: signature.clone(),
                });
                slot.certificate = Some(PreparedCertificate {
                    signatures: signed.collect(),
                    proposal: proposal.clone(),
                });
                slot.commits.insert(me, proposal.clone());
                fx.send(Group::Others, Message::Commit(proposal));
            }
        }
        if slot.committed.is_none() {
            let count = |candidate: &&Proposal<C>| {
                slot.commits.values().filter(|commit| commit == candidate).count()
            };
            let committed = slot.commits.values().find(|candidate| count(candidate) >= quorum);
            slot.committed = committed.map(|proposal| proposal.request.clone());
            if slot.committed.is_some() {
                self.execute(fx);
            }
        }
    }

    /// Executes committed requests in sequence number order, up to the first gap.
    fn execute(&mut self, fx: &mut impl Effects<Self>) {
        let previously_executed = self.last_executed;
        while let Some(request) =
            self.slots.get(&(self.last_executed + 1)).and_then(|slot| slot.committed.clone())
        {
            self.last_executed += 1;
            self.executed_since_checkpoint.push(request.clone());
            if let OrderedRequest::Command(command) = request {
                self.pending_requests.remove(&command);
                let index = self.last_executed;
                fx.indicate(LogIndication::Committed { index, command });
            }
            if self.last_executed.is_multiple_of(self.settings.checkpoint_interval) {
                self.take_checkpoint(fx);
            }
        }
        if self.last_executed > previously_executed {
            self.consecutive_view_changes = 0;
            self.has_broadcast_pending = false;
            if self.pending_requests.is_empty() {
                fx.disarm(ViewChangeTimer);
            } else {
                fx.arm(ViewChangeTimer, self.current_timeout());
            }
            self.process_checkpoints(fx);
        }
    }
}

/// Checkpoints and garbage collection (§4.3).
impl<C: Payload> Pbft<C> {
    fn take_checkpoint(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let sequence_number = self.last_executed;
        let requests = core::mem::take(&mut self.executed_since_checkpoint);
        let checkpoint = Checkpoint { sequence_number, requests };
        let signature = self.signatures.sign(me, &(CHECKPOINT_TAG, &checkpoint));
        let signed = (checkpoint.clone(), signature.clone());
        self.checkpoints.entry(sequence_number).or_default().insert(me, signed);
        fx.send(Group::Others, Message::Checkpoint(checkpoint, signature));
    }

    pub(super) fn on_checkpoint(
        &mut self,
        from: NodeId,
        checkpoint: Checkpoint<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) {
        let interval = self.settings.checkpoint_interval;
        let is_well_formed = checkpoint.sequence_number.is_multiple_of(interval)
            && checkpoint.requests.len() as u64 == interval;
        if checkpoint.sequence_number <= self.low_watermark() {
            return;
        }
        if !is_well_formed || !self.is_below_high_watermark(checkpoint.sequence_number) {
            return fx.mark("pbft_message_rejected");
        }
        let statement = (CHECKPOINT_TAG, &checkpoint);
        if !self.signatures.verify(from, &statement, &signature) {
            return fx.mark("signature_rejected");
        }
        let existing = self.checkpoints.entry(checkpoint.sequence_number).or_default();
        existing.entry(from).or_insert((checkpoint, signature));
        self.process_checkpoints(fx);
    }

    /// Catches up from a checkpoint that f + 1 replicas have signed. Then garbage-collects the log
    /// if a checkpoint has become stable.
    fn process_checkpoints(&mut self, fx: &mut impl Effects<Self>) {
        let interval = self.settings.checkpoint_interval;
        let weak_quorum = self.settings.quorums.amplification_threshold(fx.nodes()) as usize;
        let quorum = self.quorum(fx);
        let next_checkpoint = (self.last_executed / interval + 1).saturating_mul(interval);
        if let Some(missed_checkpoint) = self.checkpoint_signed_by(next_checkpoint, weak_quorum) {
            let sequence_numbers = next_checkpoint - interval + 1..=next_checkpoint;
            for (sequence_number, request) in
                sequence_numbers.zip(missed_checkpoint.checkpoint.requests)
            {
                let slot = self.slots.entry(sequence_number).or_default();
                slot.committed.get_or_insert(request);
            }
            // `execute` calls this function again, which handles the remaining checkpoints.
            return self.execute(fx);
        }
        let executed_checkpoints = self.checkpoints.range(..=self.last_executed).rev();
        let executed_checkpoints: Vec<u64> =
            executed_checkpoints.map(|(sequence_number, _)| *sequence_number).collect();
        let stable = executed_checkpoints
            .into_iter()
            .find_map(|sequence_number| self.checkpoint_signed_by(sequence_number, quorum));
        if let Some(stable) = stable {
            self.make_checkpoint_stable(stable, fx);
        }
    }

    /// Returns the checkpoint at `sequence_number` if at least `count` replicas have signed the
    /// same contents.
    fn checkpoint_signed_by(
        &self,
        sequence_number: u64,
        count: usize,
    ) -> Option<StableCheckpoint<C>> {
        let existing = self.checkpoints.get(&sequence_number)?;
        existing.values().find_map(|(checkpoint, _)| {
            let matching = existing.iter().filter(|(_, (candidate, _))| candidate == checkpoint);
            let proof = matching.map(|(signer, (_, signature))| SignedVote {
                signer: *signer,
                signature: signature.clone(),
            });
            let proof: Vec<SignedVote> = proof.collect();
            let checkpoint = checkpoint.clone();
            (proof.len() >= count).then_some(StableCheckpoint { checkpoint, proof })
        })
    }

    fn make_checkpoint_stable(&mut self, stable: StableCheckpoint<C>, fx: &mut impl Effects<Self>) {
        let sequence_number = stable.checkpoint.sequence_number;
        fx.mark("checkpoint_stable");
        self.stable_checkpoint = Some(stable);
        self.slots = self.slots.split_off(&(sequence_number + 1));
        self.checkpoints = self.checkpoints.split_off(&(sequence_number + 1));
        self.reproposals = self.reproposals.split_off(&(sequence_number + 1));
        if self.is_primary(fx) {
            for command in self.pending_requests.to_vec() {
                self.order_request(command, fx);
            }
        }
    }

    /// Logs the signatures of a stable checkpoint that a `ViewChange` message carried, and catches
    /// up to that checkpoint if possible.
    pub(super) fn adopt_stable_checkpoint(
        &mut self,
        stable: &StableCheckpoint<C>,
        fx: &mut impl Effects<Self>,
    ) {
        let sequence_number = stable.checkpoint.sequence_number;
        if sequence_number > self.low_watermark() {
            let existing = self.checkpoints.entry(sequence_number).or_default();
            for SignedVote { signer, signature } in &stable.proof {
                let signed = (stable.checkpoint.clone(), signature.clone());
                existing.entry(*signer).or_insert(signed);
            }
            self.process_checkpoints(fx);
        }
    }

    /// Returns whether the checkpoint is well formed and signed by a quorum.
    pub(super) fn verify_stable_checkpoint(
        &self,
        stable: &StableCheckpoint<C>,
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let statement = (CHECKPOINT_TAG, &stable.checkpoint);
        let request_count = stable.checkpoint.requests.len();
        let interval = self.settings.checkpoint_interval;
        let is_well_formed = request_count as u64 == interval
            && stable.checkpoint.sequence_number.is_multiple_of(interval);
        is_well_formed && self.is_signed_by_quorum(&statement, &stable.proof, fx)
    }
}
