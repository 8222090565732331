//! The send path of a producer: batching, the in-flight limit and publisher confirms.
//!
//! Source: Kafka's `max.in.flight.requests`, `batch.size` and `linger.ms`.

use alloc::vec::Vec;

use kernel::canonical::nominal_size;
use kernel::prelude::*;
use kernel::wire;

use super::message::{ConfirmStatus, ProducerMessage};
use super::outbox::{OutboxWrite, PublishStrategy};
use super::producer::{Producer, SendTimer};
use crate::{MessageEvent, MessageId, MessagingRequest};

impl<M: Payload, Q: AtLeast<FairLoss>> Producer<M, Q> {
    /// Adds a request to the send queue. With batching, the first request in the queue starts the
    /// linger timer.
    pub(super) fn enqueue(
        &mut self,
        id: MessageId,
        request: MessagingRequest,
        fx: &mut impl Effects<Self>,
    ) {
        if let Some(batching) = self.settings.batching
            && self.unsent.is_empty()
        {
            fx.arm(SendTimer(id), batching.linger);
        }
        self.unsent.push_back((id, request));
    }

    /// Handles a publisher confirm from the broker, or the outcome of a transaction.
    pub(super) fn on_confirm(
        &mut self,
        id: MessageId,
        status: ConfirmStatus,
        fx: &mut impl Effects<Self>,
    ) {
        if self.unconfirmed.contains_key(&id) {
            self.complete_batch(id, status, fx);
            self.send_pending(fx);
        }
    }

    /// Completes the batch `id` after the broker has accepted or rejected it.
    fn complete_batch(
        &mut self,
        id: MessageId,
        status: ConfirmStatus,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(mut batch) = self.unconfirmed.remove(&id) else {
            return;
        };
        if (self.settings.strategy, status) == (PublishStrategy::Outbox, ConfirmStatus::Rejected) {
            // These state changes are already committed, so their events must be retried.
            let is_change =
                |request: &MessagingRequest| matches!(request, MessagingRequest::Change(_));
            let was_batch = batch.len() > 1;
            let (changes, other_requests) =
                batch.into_iter().partition(|(_, request)| is_change(request));
            batch = other_requests;
            self.retry_individually(changes, was_batch, fx);
        }
        for (id, request) in &batch {
            match (self.settings.strategy, request) {
                (
                    PublishStrategy::Outbox | PublishStrategy::TwoPhaseCommit,
                    MessagingRequest::Change(_),
                ) => {
                    fx.persist(OutboxWrite::Sent(*id));
                }
                (PublishStrategy::EventFirst, MessagingRequest::Change(_))
                    if status == ConfirmStatus::Accepted =>
                {
                    Self::commit_change(*id, None, fx);
                }
                _ => (),
            }
        }
        if !self.unconfirmed.contains_key(&id) {
            fx.disarm(SendTimer(id));
        }
        for (id, request) in batch {
            if !matches!(request, MessagingRequest::Replay(_)) {
                fx.indicate(match status {
                    ConfirmStatus::Accepted => MessageEvent::Accepted(id),
                    ConfirmStatus::Rejected => MessageEvent::Rejected(id),
                });
            }
            // A rejected request gets no reply. Remove the request from disk last, so that a crash
            // cannot lose the rejection.
            if status == ConfirmStatus::Rejected
                && self.awaiting_reply.remove(&id)
                && self.settings.persist_requests
            {
                fx.persist(OutboxWrite::Replied(id));
            }
        }
    }

    /// Retries the events of a rejected batch individually, because a single event may have caused
    /// the rejection. Events that exceed `max_in_flight` return to the send queue in their original
    /// order.
    fn retry_individually(
        &mut self,
        mut changes: Vec<(MessageId, MessagingRequest)>,
        was_batch: bool,
        fx: &mut impl Effects<Self>,
    ) {
        let deferred_changes = changes.split_off(self.available_slots().min(changes.len()));
        for (id, change) in deferred_changes {
            let index = self.unsent.partition_point(|(queued_id, _)| *queued_id < id);
            self.unsent.insert(index, (id, change));
            self.linger_elapsed = true;
        }
        for (id, change) in changes {
            self.unconfirmed.insert(id, Vec::from([(id, change)]));
            if was_batch {
                fx.arm(SendTimer(id), self.settings.retry_interval);
            }
        }
    }

    /// Returns the number of additional batches that `max_in_flight` allows.
    fn available_slots(&self) -> usize {
        let limit = self.settings.max_in_flight.map_or(usize::MAX, |n| n as usize);
        limit.saturating_sub(self.unconfirmed.len())
    }

    /// Sends the batches that are ready, up to the in-flight limit.
    pub(super) fn send_pending(&mut self, fx: &mut impl Effects<Self>) {
        while self.available_slots() > 0
            && let Some((id, _)) = self.unsent.front()
        {
            let id = *id;
            let count = self.next_batch_len();
            if count == 0 {
                return;
            }
            self.unconfirmed.insert(id, self.unsent.drain(..count).collect());
            self.send(id, fx);
            if !self.settings.await_confirms && !self.has_change(id) {
                self.complete_batch(id, ConfirmStatus::Accepted, fx);
            }
            self.linger_elapsed = false;
            if let (Some(batching), Some((next, _))) = (self.settings.batching, self.unsent.front())
            {
                fx.arm(SendTimer(*next), batching.linger);
            }
        }
    }

    /// Returns the number of queued requests in the next batch, or 0 if the batch is not full and
    /// the linger time has not elapsed.
    fn next_batch_len(&self) -> usize {
        let Some(batching) = self.settings.batching else {
            return 1;
        };
        let mut bytes = 0;
        let mut nominal_bytes = 0;
        let fits = |(id, request): &&(MessageId, MessagingRequest)| match request {
            // A confirm identifies a batch only by its first message. Messages recovered after a
            // crash are therefore sent individually. If they were batched, a late confirm for a
            // batch sent before the crash could be mistaken for the confirm of a larger batch.
            _ if id.producer.incarnation != self.incarnation => false,
            MessagingRequest::Publish(publish) | MessagingRequest::Change(publish) => {
                bytes += wire::size(publish) as u64;
                nominal_bytes += u64::from(nominal_size(&(id, publish)));
                batching.holds(bytes, nominal_bytes)
            }
            MessagingRequest::Replay(_) => false,
        };
        let limit = batching.max_messages as usize;
        let count = self.unsent.iter().take(limit).take_while(fits).count();
        let is_full = count == limit || count < self.unsent.len();
        if self.linger_elapsed || is_full { count.max(1) } else { 0 }
    }

    fn has_change(&self, id: MessageId) -> bool {
        let mut batch = self.unconfirmed.get(&id).into_iter().flatten();
        batch.any(|(_, request)| matches!(request, MessagingRequest::Change(_)))
    }

    pub(super) fn send(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        if self.settings.strategy == PublishStrategy::TwoPhaseCommit && self.has_change(id) {
            self.send_current_phase(id, fx);
            fx.arm(SendTimer(id), self.settings.retry_interval);
        } else if let Some(msg) = self.build_message(id) {
            fx.send(self.settings.broker, Either::Left(msg));
            fx.arm(SendTimer(id), self.settings.retry_interval);
        }
    }

    /// Builds the message that carries the batch `id` to a broker. Returns `None` if the batch is
    /// no longer in flight.
    pub(super) fn build_message(&self, id: MessageId) -> Option<ProducerMessage> {
        Some(match &self.unconfirmed.get(&id)?[..] {
            [(_, MessagingRequest::Replay(replay))] => {
                let replay = *replay;
                ProducerMessage::Replay { id, replay }
            }
            [(_, MessagingRequest::Publish(publish) | MessagingRequest::Change(publish))]
                if self.settings.batching.is_none() =>
            {
                let publish = publish.clone();
                ProducerMessage::Publish { id, publish }
            }
            batch => {
                let message = |(id, request): &(MessageId, MessagingRequest)| match request {
                    MessagingRequest::Publish(publish) | MessagingRequest::Change(publish) => {
                        Some((*id, publish.clone()))
                    }
                    MessagingRequest::Replay(_) => None,
                };
                let messages = batch.iter().filter_map(message).collect();
                ProducerMessage::Batch { id, messages }
            }
        })
    }
}
