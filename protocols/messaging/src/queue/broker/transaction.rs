//! The broker as a participant in two-phase commit.
//!
//! A prepared event is invisible to consumers until its transaction commits. Meanwhile, the broker
//! reserves capacity for it in its destination queues.

use alloc::vec::Vec;

use consensus::atomic_commit::TransactionOutcome;
use kernel::prelude::*;

use super::super::queue_state::Usage;
use super::super::store::QueueChange;
use super::{Broker, queue_index};
use crate::{MessageId, ProducerMessage, Publish, TransactionMessage};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Handles a `Prepare` or `Decision` message from the coordinator.
    pub(super) fn on_coordinator_message(
        &mut self,
        id: MessageId,
        step: TransactionMessage,
        fx: &mut impl Effects<Self>,
    ) {
        let response = match step {
            // Ignore a late duplicate for a transaction that has already ended.
            TransactionMessage::Prepare(_) if self.store.has_accepted(id) => return,
            TransactionMessage::Prepare(event) => {
                TransactionMessage::Vote(self.prepare(id, event, fx))
            }
            TransactionMessage::Decision(decision) => {
                // The broker may have crashed after it enqueued the event but before it persisted
                // the end of the transaction.
                if self.store.prepared.contains_key(&id) || !self.store.has_accepted(id) {
                    self.end_transaction(id, decision, fx);
                }
                TransactionMessage::Ack
            }
            TransactionMessage::Vote(_) | TransactionMessage::Ack => {
                return fx.mark("broker_message_rejected");
            }
        };
        self.send_when_durable(ProducerMessage::Transaction { id, step: response }, id, fx);
    }

    fn prepare(
        &mut self,
        id: MessageId,
        event: Publish,
        fx: &mut impl Effects<Self>,
    ) -> TransactionOutcome {
        if self.store.prepared.contains_key(&id) {
            return TransactionOutcome::Commit;
        }
        if let Some(mark) = self.rejection_mark(id.producer.node, &event) {
            fx.mark(mark);
            return TransactionOutcome::Abort;
        }
        let copies = self.route_copies(id, &event);
        if copies.as_ref().is_none_or(Vec::is_empty) {
            fx.mark("unroutable");
        }
        let Some(copies) = copies else {
            return TransactionOutcome::Abort;
        };
        let is_accepted = |copy: &MessageId| self.accepts(queue_index(*copy), Usage::of(&event));
        if !copies.iter().all(is_accepted) {
            return TransactionOutcome::Abort;
        }
        self.write(QueueChange::Prepared { id, copies, event }, fx);
        self.report_in_doubt(fx);
        TransactionOutcome::Commit
    }

    fn end_transaction(
        &mut self,
        id: MessageId,
        decision: TransactionOutcome,
        fx: &mut impl Effects<Self>,
    ) {
        // Release the reservation so that the event can use the capacity. The prepared record stays
        // on disk until the event is enqueued.
        let prepared = self.store.prepared.remove(&id);
        if let (Some((mut copies, event)), TransactionOutcome::Commit) = (prepared, decision) {
            copies.retain(|copy| !self.store.has_accepted(*copy));
            self.enqueue_copies(&copies, &[], &event, fx);
        }
        self.write(QueueChange::TransactionEnded(id), fx);
        self.report_in_doubt(fx);
    }

    pub(super) fn report_in_doubt(&self, fx: &mut impl Effects<Self>) {
        fx.gauge("in_doubt", self.store.prepared.len() as u64);
    }
}
