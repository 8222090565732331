//! Two-phase commit of a state change and its event: the database and the broker either both commit
//! or both abort.
//!
//! Source: two-phase commit as in [`TwoPhaseCommit`](consensus::atomic_commit::TwoPhaseCommit),
//! with participants as in X/Open XA 1991. The producer is the coordinator. Requires fair-loss
//! links.
//!
//! Cost without failures: 8 messages and 8 disk writes per change.
//!
//! Fault model: crash-recovery with stable storage.
//!
//! Limitations: a participant that has voted to commit is in doubt until it receives the decision.
//! While the coordinator is down, the database keeps the key locked and the broker withholds the
//! event. No change can commit while either participant is down.

use alloc::collections::{BTreeMap, VecDeque};

use consensus::atomic_commit::{Coordinator, TransactionOutcome};
use kernel::prelude::*;
use kernel::text::Text;

use super::message::{ConfirmStatus, ProducerMessage, TransactionMessage};
use super::outbox::OutboxWrite;
use super::producer::Producer;
use crate::{MessageEvent, MessageId, MessagingRequest, Publish};

/// The coordinator role.
impl<M: Payload, Q: AtLeast<FairLoss>> Producer<M, Q> {
    /// Restores unfinished transactions after a restart and aborts the undecided ones. Every
    /// decision must be resent, because the participants may not have received it.
    pub(super) fn recover_transactions(
        &mut self,
        started_transactions: &BTreeMap<MessageId, Publish>,
        decided: &BTreeMap<MessageId, TransactionOutcome>,
        fx: &mut impl Effects<Self>,
    ) {
        for id in started_transactions.keys() {
            let logged_decision = decided.get(id).copied();
            if logged_decision.is_none() {
                fx.persist(OutboxWrite::Decided(*id, TransactionOutcome::Abort));
            }
            let decision = logged_decision.unwrap_or(TransactionOutcome::Abort);
            self.transactions.insert(*id, Coordinator::decided(decision));
        }
    }

    /// Sends `Prepare` or the decision, depending on the phase, to the participants that have not
    /// responded.
    pub(super) fn send_current_phase(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        let Some([(_, MessagingRequest::Change(event))]) =
            self.unconfirmed.get(&id).map(|batch| &batch[..])
        else {
            return;
        };
        let transaction = self.transactions.entry(id).or_default();
        let step = match transaction.decision() {
            Some(decision) => TransactionMessage::Decision(decision),
            None => TransactionMessage::Prepare(event.clone()),
        };
        for node in self.settings.participants() {
            if transaction.awaits(node) {
                let step = step.clone();
                fx.send(node, Either::Left(ProducerMessage::Transaction { id, step }));
            }
        }
    }

    /// Handles a vote or an acknowledgment from a participant.
    pub(super) fn on_participant_response(
        &mut self,
        from: NodeId,
        id: MessageId,
        step: &TransactionMessage,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(transaction) = self.transactions.get_mut(&id) else {
            return;
        };
        let participants = self.settings.participants();
        if let TransactionMessage::Vote(vote) = step {
            if let Some(decision) = transaction.on_vote(from, *vote, participants) {
                fx.persist(OutboxWrite::Decided(id, decision));
                *transaction = Coordinator::decided(decision);
                self.send(id, fx);
            }
        } else if *step == TransactionMessage::Ack && transaction.on_ack(from, participants) {
            let status = match transaction.decision() {
                Some(TransactionOutcome::Commit) => ConfirmStatus::Accepted,
                _ => ConfirmStatus::Rejected,
            };
            self.transactions.remove(&id);
            self.on_confirm(id, status, fx);
        }
    }
}

/// The database role.
impl<M: Payload, Q: AtLeast<FairLoss>> Producer<M, Q> {
    /// Handles a `Prepare` or `Decision` message from the coordinator.
    pub(super) fn on_coordinator_message(
        &mut self,
        id: MessageId,
        step: TransactionMessage,
        fx: &mut impl Effects<Self>,
    ) {
        match step {
            TransactionMessage::Prepare(event) => self.prepare(id, event.key, fx),
            TransactionMessage::Decision(decision) => {
                if !self.locks.is_finished(id) {
                    self.apply_decision(id, decision, fx);
                }
                Self::reply(id, TransactionMessage::Ack, fx);
            }
            TransactionMessage::Vote(_) | TransactionMessage::Ack => {
                fx.mark("broker_message_rejected")
            }
        }
    }

    /// Locks `key` and votes to commit. If another transaction holds the lock, the vote is deferred
    /// until the lock is released.
    fn prepare(&mut self, id: MessageId, key: Text, fx: &mut impl Effects<Self>) {
        if self.locks.is_finished(id) {
            return;
        }
        match self.locks.holders.get(&key) {
            Some(holder) if *holder != id => {
                let change = (id, key);
                if !self.blocked.contains(&change) {
                    self.blocked.push_back(change);
                }
                return;
            }
            Some(_) => (),
            None => {
                self.locks.lock(key.clone(), id);
                fx.persist(OutboxWrite::Prepared { id, key });
                self.report_in_doubt(fx);
            }
        }
        Self::reply(id, TransactionMessage::Vote(TransactionOutcome::Commit), fx);
    }

    fn apply_decision(
        &mut self,
        id: MessageId,
        decision: TransactionOutcome,
        fx: &mut impl Effects<Self>,
    ) {
        self.locks.unlock(id);
        fx.persist(OutboxWrite::Finished(id, decision));
        if decision == TransactionOutcome::Commit {
            fx.indicate(MessageEvent::Committed(id));
        }
        self.report_in_doubt(fx);
        let blocked: VecDeque<_> = core::mem::take(&mut self.blocked);
        for (blocked_id, key) in blocked {
            self.prepare(blocked_id, key, fx);
        }
    }

    fn reply(id: MessageId, step: TransactionMessage, fx: &mut impl Effects<Self>) {
        let msg = ProducerMessage::Transaction { id, step };
        fx.send(id.producer.node, Either::Left(msg));
    }

    pub(super) fn report_in_doubt(&self, fx: &mut impl Effects<Self>) {
        fx.gauge("in_doubt", self.locks.holders.len() as u64);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use kernel::test_harness::TestHarness;

    use super::*;
    use crate::test_support::{Receive, sent};
    use crate::tests::SETTINGS;
    use crate::{Outbox, ProducerSettings, PublishStrategy};
    use TransactionOutcome::{Abort, Commit};

    type P = Producer<u8, FairLoss>;

    const PRODUCER: NodeId = NodeId(0);
    const BROKER: NodeId = NodeId(1);
    const DATABASE: NodeId = NodeId(2);

    /// Boots node `me` of a three-node cluster from `disk`. Returns the harness and the effects of
    /// the boot.
    fn boot_node(me: NodeId, disk: Outbox) -> (TestHarness<P>, Vec<Effect<P>>) {
        let mut harness = TestHarness::new(P::new(ProducerSettings {
            broker: BROKER,
            strategy: PublishStrategy::TwoPhaseCommit,
            database: Some(DATABASE),
            ..SETTINGS
        }));
        let incarnation = u32::from(disk != Outbox::default());
        harness.as_node(me, 3);
        let effects = harness.boot_with(Boot { disk, incarnation }).effects();
        (harness, effects)
    }

    const fn id(seq: u32) -> MessageId {
        MessageId::in_first_incarnation(PRODUCER, seq)
    }

    fn receive(
        harness: &mut TestHarness<P>,
        from: NodeId,
        seq: u32,
        step: TransactionMessage,
    ) -> Vec<Effect<P>> {
        let id = id(seq);
        harness.receive(from, Either::Left(ProducerMessage::Transaction { id, step }))
    }

    /// Returns the two-phase commit messages in `effects`, with their receivers.
    fn sent_steps(effects: &[Effect<P>]) -> Vec<(NodeId, TransactionMessage)> {
        let as_step = |(to, msg)| match msg {
            Either::Left(ProducerMessage::Transaction { step, .. }) => Some((to, step)),
            _ => None,
        };
        sent(effects).filter_map(as_step).collect()
    }

    fn to_both_participants(step: &TransactionMessage) -> [(NodeId, TransactionMessage); 2] {
        [DATABASE, BROKER].map(|node| (node, step.clone()))
    }

    #[test]
    fn commits_on_unanimous_vote_and_finishes_after_both_acks() {
        let event = Publish::with_key("ann");
        for (vote, status) in
            [(Commit, MessageEvent::Accepted(id(0))), (Abort, MessageEvent::Rejected(id(0)))]
        {
            let (mut harness, _) = boot_node(PRODUCER, Outbox::default());
            let requested = harness.request(MessagingRequest::Change(event.clone())).effects();
            assert_eq!(
                sent_steps(&requested),
                to_both_participants(&TransactionMessage::Prepare(event.clone()))
            );
            assert_eq!(receive(&mut harness, DATABASE, 0, TransactionMessage::Vote(Commit)), []);
            let decided = receive(&mut harness, BROKER, 0, TransactionMessage::Vote(vote));
            assert_eq!(decided[0], Effect::Persist(OutboxWrite::Decided(id(0), vote)));
            assert_eq!(
                sent_steps(&decided),
                to_both_participants(&TransactionMessage::Decision(vote))
            );
            assert_eq!(receive(&mut harness, BROKER, 0, TransactionMessage::Ack), []);
            let final_effects = receive(&mut harness, DATABASE, 0, TransactionMessage::Ack);
            assert!(final_effects.contains(&Effect::Indicate(status)));
        }
    }

    #[test]
    fn undecided_transaction_aborts_after_restart() {
        for decided in [None, Some(Commit)] {
            let mut disk = Outbox::default();
            let event = Publish::with_key("ann");
            disk.apply(OutboxWrite::Started { id: id(0), event });
            if let Some(decision) = decided {
                disk.apply(OutboxWrite::Decided(id(0), decision));
            }
            let (_, effects) = boot_node(PRODUCER, disk);
            let decision = decided.unwrap_or(Abort);
            assert_eq!(
                sent_steps(&effects),
                to_both_participants(&TransactionMessage::Decision(decision))
            );
        }
    }

    /// A second change to a key blocks until the first transaction is decided, even if the database
    /// restarts in between.
    #[test]
    fn database_locks_key_of_in_doubt_transaction() {
        let prepare = || TransactionMessage::Prepare(Publish::with_key("ann"));
        let (mut harness, _) = boot_node(DATABASE, Outbox::default());
        let commit_vote = [(PRODUCER, TransactionMessage::Vote(Commit))];
        assert_eq!(sent_steps(&receive(&mut harness, PRODUCER, 0, prepare())), commit_vote);
        assert_eq!(receive(&mut harness, PRODUCER, 1, prepare()), []);
        let decided = receive(&mut harness, PRODUCER, 0, TransactionMessage::Decision(Commit));
        assert!(decided.contains(&Effect::Indicate(MessageEvent::Committed(id(0)))));
        assert_eq!(
            sent_steps(&decided),
            [commit_vote[0].clone(), (PRODUCER, TransactionMessage::Ack)]
        );
        assert_eq!(receive(&mut harness, PRODUCER, 0, prepare()), [], "a stale Prepare is ignored");
        let mut disk = Outbox::default();
        let id = id(0);
        let key = Text::from("ann");
        disk.apply(OutboxWrite::Prepared { id, key });
        let (mut harness, _) = boot_node(DATABASE, disk);
        assert_eq!(receive(&mut harness, PRODUCER, 1, prepare()), []);
    }
}
