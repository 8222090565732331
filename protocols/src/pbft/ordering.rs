//! The normal case: pre-prepare, prepare, commit (§4.2); and checkpoints (§4.3).

use alloc::vec::Vec;

use sim_core::kernel::prelude::*;

use super::layer::{Pbft, Stage};
use super::message::{
    Certificate, Checkpoint, Item, Message, Patience, Proposal, StableCheckpoint,
};
use crate::multicast::Signed;
use crate::replicated_log::Notice;
use crate::signature::Signature;

/// What a signature is for, so that no other use of a key makes the same.
pub(super) const AGREED: &str = "pbft proposal";
const REACHED: &str = "pbft checkpoint";

/// Who is further ahead of the last stable checkpoint has sent nonsense.
const WINDOW: u64 = 1 << 16;

fn is_command<C: PartialEq>(item: &Item<C>, command: &C) -> bool {
    matches!(item, Item::Command(known) if known == command)
}

/// The primary.
impl<C: Payload> Pbft<C> {
    /// Was this carried out a little while ago? What is decided behind a gap is not: only another primary may fill that (§4.4).
    pub(super) fn has_done(&self, command: &C) -> bool {
        let executed = self.slots.range(..=self.executed);
        let decided = executed.filter_map(|(_, it)| it.decided.as_ref());
        let last = self.stable.iter().flat_map(|it| &it.checkpoint.items);
        let mut done = decided.chain(&self.since).chain(last);
        done.any(|item| is_command(item, command))
    }

    /// Has it a place in the log already?
    fn has_place(&self, command: &C) -> bool {
        let accepted = self.slots.values().filter_map(|it| it.accepted.as_ref());
        let accepted = accepted
            .filter(|it| it.view == self.view)
            .map(|it| &it.item);
        let decided = self.slots.values().filter_map(|it| it.decided.as_ref());
        accepted
            .chain(decided)
            .any(|item| is_command(item, command))
            || self.has_done(command)
    }

    /// Gives a command its place, unless the others are too far behind: then it waits for the next checkpoint.
    pub(super) fn order(&mut self, command: C, fx: &mut impl Effects<Self>) {
        let window = self.settings.checkpoint_every.saturating_mul(2);
        if self.has_place(&command) || self.proposed >= self.base().saturating_add(window) {
            return;
        }
        self.proposed += 1;
        self.propose(self.proposed, Item::Command(command), fx);
    }

    pub(super) fn propose(&mut self, place: u64, item: Item<C>, fx: &mut impl Effects<Self>) {
        let view = self.view;
        let proposal = Proposal { view, place, item };
        let signature = self.sign(&proposal, fx);
        fx.send(Group::Others, Message::PrePrepare(proposal, signature));
        self.look_at(place, fx);
    }

    /// Agrees to a proposal, and to no other in this view at this place.
    fn sign(&mut self, proposal: &Proposal<C>, fx: &mut impl Effects<Self>) -> Signature {
        let me = fx.me();
        let signature = self.signatures.sign(me, &(AGREED, proposal));
        let slot = self.slots.entry(proposal.place).or_default();
        slot.accepted = Some(proposal.clone());
        let signed = (proposal.clone(), signature.clone());
        slot.prepares.insert(me, signed);
        signature
    }
}

/// Every replica.
impl<C: Payload> Pbft<C> {
    pub(super) fn on_pre_prepare(
        &mut self,
        from: NodeId,
        proposal: Proposal<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) {
        let Proposal { view, place, .. } = proposal;
        if from != self.primary(view, fx) || !self.is_within(place) {
            return fx.mark("pbft_message_refused");
        }
        if view > self.view || view == self.view && self.stage == Stage::Changing {
            if (self.early.len() as u64) < WINDOW {
                self.early.insert((view, place), (proposal, signature));
            }
            return;
        }
        let slot = self.slots.get(&place);
        let accepted = slot.and_then(|slot| slot.accepted.as_ref());
        let is_late = view < self.view || accepted.is_some_and(|known| known.view >= view);
        if is_late || place <= self.base() {
            return;
        }
        let is_due = match self.left.get(&place) {
            Some(item) => *item == proposal.item,
            None => proposal.item != Item::Nothing,
        };
        if !is_due {
            return fx.mark("pbft_message_refused");
        }
        if !self.note(from, &proposal, signature, fx) {
            return;
        }
        let own = self.sign(&proposal, fx);
        fx.send(Group::Others, Message::Prepare(proposal, own));
        self.look_at(place, fx);
    }

    pub(super) fn on_prepare(
        &mut self,
        from: NodeId,
        proposal: Proposal<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) {
        let place = proposal.place;
        if place > self.base() && self.is_within(place) && self.note(from, &proposal, signature, fx)
        {
            self.look_at(place, fx);
        }
    }

    /// Notes what another replica has signed; false if that is no signature, or it has signed something later already.
    fn note(
        &mut self,
        from: NodeId,
        proposal: &Proposal<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let statement = (AGREED, proposal);
        if !self.signatures.verify(from, &statement, &signature) {
            fx.mark("signature_refused");
            return false;
        }
        let slot = self.slots.entry(proposal.place).or_default();
        let known = slot.prepares.get(&from);
        let is_news = known.is_none_or(|(known, _)| known.view < proposal.view);
        if is_news {
            let signed = (proposal.clone(), signature);
            slot.prepares.insert(from, signed);
        }
        is_news
    }

    pub(super) fn on_commit(
        &mut self,
        from: NodeId,
        proposal: Proposal<C>,
        fx: &mut impl Effects<Self>,
    ) {
        let place = proposal.place;
        if place <= self.base() || !self.is_within(place) {
            return;
        }
        let slot = self.slots.entry(place).or_default();
        let known = slot.commits.get(&from);
        if known.is_none_or(|known| known.view < proposal.view) {
            slot.commits.insert(from, proposal);
            self.look_at(place, fx);
        }
    }

    fn is_within(&self, place: u64) -> bool {
        (1..=self.base().saturating_add(WINDOW)).contains(&place)
    }

    /// Takes the steps for which enough is known of a place.
    fn look_at(&mut self, place: u64, fx: &mut impl Effects<Self>) {
        let (quorum, me) = (self.quorum(fx), fx.me());
        let is_open = self.stage == Stage::Normal;
        let Some(slot) = self.slots.get_mut(&place) else {
            return;
        };
        let accepted = slot.accepted.clone().filter(|it| it.view == self.view);
        if let Some(proposal) = accepted.filter(|_| is_open) {
            let prepared = slot.certificate.as_ref().map(|known| &known.proposal);
            let agrees = slot
                .prepares
                .iter()
                .filter(|(_, (its, _))| *its == proposal);
            if prepared != Some(&proposal) && agrees.clone().count() >= quorum {
                let signed = agrees.map(|(by, (_, signature))| Signed {
                    by: *by,
                    signature: signature.clone(),
                });
                slot.certificate = Some(Certificate {
                    signed: signed.collect(),
                    proposal: proposal.clone(),
                });
                slot.commits.insert(me, proposal.clone());
                fx.send(Group::Others, Message::Commit(proposal));
            }
        }
        if slot.decided.is_none() {
            let count = |its: &&Proposal<C>| slot.commits.values().filter(|it| it == its).count();
            let decided = slot.commits.values().find(|its| count(its) >= quorum);
            slot.decided = decided.map(|proposal| proposal.item.clone());
            if slot.decided.is_some() {
                self.execute(fx);
            }
        }
    }

    /// Carries out what comes next, as far as it is decided.
    fn execute(&mut self, fx: &mut impl Effects<Self>) {
        let before = self.executed;
        while let Some(item) = self
            .slots
            .get(&(self.executed + 1))
            .and_then(|slot| slot.decided.clone())
        {
            self.executed += 1;
            self.since.push(item.clone());
            if let Item::Command(command) = item {
                self.wanted.retain(|wanted| *wanted != command);
                let index = self.executed;
                fx.indicate(Notice::Committed { index, command });
            }
            if self.executed % self.settings.checkpoint_every == 0 {
                self.reach(fx);
            }
        }
        if self.executed > before {
            self.changed = 0;
            self.has_told = false;
            if self.wanted.is_empty() {
                fx.disarm(Patience);
            } else {
                fx.arm(Patience, self.patience());
            }
            self.look_at_checkpoints(fx);
        }
    }
}

/// Checkpoints.
impl<C: Payload> Pbft<C> {
    fn reach(&mut self, fx: &mut impl Effects<Self>) {
        let (me, upto) = (fx.me(), self.executed);
        let items = core::mem::take(&mut self.since);
        let checkpoint = Checkpoint { upto, items };
        let signature = self.signatures.sign(me, &(REACHED, &checkpoint));
        let signed = (checkpoint.clone(), signature.clone());
        self.checkpoints.entry(upto).or_default().insert(me, signed);
        fx.send(Group::Others, Message::Checkpoint(checkpoint, signature));
    }

    pub(super) fn on_checkpoint(
        &mut self,
        from: NodeId,
        checkpoint: Checkpoint<C>,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) {
        let every = self.settings.checkpoint_every;
        let is_whole = checkpoint.upto % every == 0 && checkpoint.items.len() as u64 == every;
        if checkpoint.upto <= self.base() {
            return;
        }
        if !is_whole || !self.is_within(checkpoint.upto) {
            return fx.mark("pbft_message_refused");
        }
        let statement = (REACHED, &checkpoint);
        if !self.signatures.verify(from, &statement, &signature) {
            return fx.mark("signature_refused");
        }
        let known = self.checkpoints.entry(checkpoint.upto).or_default();
        known.entry(from).or_insert((checkpoint, signature));
        self.look_at_checkpoints(fx);
    }

    /// Learns from the checkpoints of others what it has missed, and forgets what nobody needs.
    fn look_at_checkpoints(&mut self, fx: &mut impl Effects<Self>) {
        let every = self.settings.checkpoint_every;
        let one_correct = self.settings.quorums.one_correct(fx.nodes()) as usize;
        let quorum = self.quorum(fx);
        let next = (self.executed / every + 1).saturating_mul(every);
        if let Some(missed) = self.agreed_by(next, one_correct) {
            let places = next - every + 1..=next;
            for (place, item) in places.zip(missed.checkpoint.items) {
                let slot = self.slots.entry(place).or_default();
                slot.decided.get_or_insert(item);
            }
            // It looks at the rest when that is carried out.
            return self.execute(fx);
        }
        let reached = self.checkpoints.range(..=self.executed).rev();
        let reached: Vec<u64> = reached.map(|(place, _)| *place).collect();
        let stable = reached
            .into_iter()
            .find_map(|place| self.agreed_by(place, quorum));
        if let Some(stable) = stable {
            self.settle(stable, fx);
        }
    }

    /// The checkpoint at a place that so many have signed.
    fn agreed_by(&self, place: u64, count: usize) -> Option<StableCheckpoint<C>> {
        let known = self.checkpoints.get(&place)?;
        known.values().find_map(|(checkpoint, _)| {
            let same = known.iter().filter(|(_, (its, _))| its == checkpoint);
            let signed = same.map(|(by, (_, signature))| Signed {
                by: *by,
                signature: signature.clone(),
            });
            let signed: Vec<Signed> = signed.collect();
            let checkpoint = checkpoint.clone();
            (signed.len() >= count).then_some(StableCheckpoint { checkpoint, signed })
        })
    }

    fn settle(&mut self, stable: StableCheckpoint<C>, fx: &mut impl Effects<Self>) {
        let upto = stable.checkpoint.upto;
        fx.mark("checkpoint_stable");
        self.stable = Some(stable);
        self.slots = self.slots.split_off(&(upto + 1));
        self.checkpoints = self.checkpoints.split_off(&(upto + 1));
        self.left = self.left.split_off(&(upto + 1));
        if self.leads(fx) {
            for command in self.wanted.clone() {
                self.order(command, fx);
            }
        }
    }

    /// Takes over a checkpoint that another one has shown.
    pub(super) fn learn(&mut self, stable: &StableCheckpoint<C>, fx: &mut impl Effects<Self>) {
        let upto = stable.checkpoint.upto;
        if upto > self.base() {
            let known = self.checkpoints.entry(upto).or_default();
            for Signed { by, signature } in &stable.signed {
                let signed = (stable.checkpoint.clone(), signature.clone());
                known.entry(*by).or_insert(signed);
            }
            self.look_at_checkpoints(fx);
        }
    }

    /// Has a quorum signed this checkpoint?
    pub(super) fn is_stable(
        &self,
        stable: &StableCheckpoint<C>,
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let statement = (REACHED, &stable.checkpoint);
        let (items, every) = (
            stable.checkpoint.items.len(),
            self.settings.checkpoint_every,
        );
        let is_whole = items as u64 == every && stable.checkpoint.upto % every == 0;
        is_whole && self.is_signed(&statement, &stable.signed, fx)
    }
}
