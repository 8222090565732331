//! Delivery to consumers: prefetch, acknowledgments, visibility timeouts and heartbeats.

use alloc::vec::Vec;

use kernel::prelude::*;

use super::super::message::{ConsumerMessage, Delivery};
use super::super::queue_state::ConsumerState;
use super::super::settings::ConfirmMode;
use super::super::store::QueueChange;
use super::{Broker, BrokerTimer, queue_index};
use crate::{MessageId, ProducerMessage, RemovalReason};

/// Number of heartbeats that a consumer can miss before it is presumed dead, as in RabbitMQ.
const MAX_MISSED_HEARTBEATS: u32 = 2;

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    pub(super) fn deliver(&mut self, fx: &mut impl Effects<Self>) {
        for queue in 0..self.queues.len() {
            self.deliver_from(queue, fx);
        }
    }

    /// Delivers the ready messages of one queue while its consumers have credit.
    pub(super) fn deliver_from(&mut self, queue: usize, fx: &mut impl Effects<Self>) {
        let (queue, settings) = (&mut self.queues[queue], &self.settings.queues[queue]);
        // Without heartbeats, the broker probes an unresponsive consumer by sending it one message
        // at a time.
        let has_heartbeats =
            self.settings.heartbeat_interval.is_some() && settings.requester.is_none();
        let max_probes = u32::from(!has_heartbeats);
        let is_polled = self.settings.poll_wait.is_some() && settings.requester.is_none();
        let has_credit = |state: &ConsumerState| match (is_polled, state.is_unresponsive) {
            (true, _) => state.poll_pending,
            (false, true) => state.in_flight < max_probes,
            (false, false) => state.in_flight < self.settings.prefetch.unwrap_or(u32::MAX),
        };
        let now = fx.now();
        let has_expired =
            |offset| self.store.messages[&offset].expires_at.is_some_and(|at| at <= now);
        while let Some((offset, state)) = queue.deliver(has_credit, has_expired) {
            let stored = &self.store.messages[&offset];
            if stored.failures > 0 {
                fx.mark("redelivered");
            }
            let id = stored.id;
            self.unacked.insert(offset, state.node);
            let msg = match settings.requester {
                Some(_) => Either::Left(ProducerMessage::Reply { offset, id }),
                None => Either::Right(ConsumerMessage::Deliver(Delivery {
                    incarnation: self.incarnation,
                    delivery_tag: state.next_delivery_tag - 1,
                    offset,
                    id,
                    attempt: stored.failures + 1,
                    publish: stored.publish.clone(),
                })),
            };
            fx.send(state.node, msg);
            let visibility =
                settings.visibility_timeout.unwrap_or(self.settings.visibility_timeout);
            fx.arm(BrokerTimer::VisibilityTimeout(offset), visibility);
            if core::mem::take(&mut state.poll_pending) {
                fx.disarm(BrokerTimer::PollTimeout(state.node));
            }
        }
    }

    /// Marks a consumer as responsive and frees the prefetch slot of the message at `offset`.
    /// Returns `false` and frees nothing if the consumer no longer holds the message.
    pub(super) fn release(&mut self, consumer: NodeId, offset: u64) -> bool {
        let is_holder = self.unacked.get(&offset) == Some(&consumer);
        if let Some(state) = self.consumer(consumer) {
            state.is_unresponsive = false;
            state.missed_heartbeats = 0;
            state.in_flight -= u32::from(is_holder);
        }
        is_holder
    }

    pub(super) fn consumer(&mut self, node: NodeId) -> Option<&mut ConsumerState> {
        self.queues.iter_mut().find_map(|queue| queue.consumer(node))
    }

    /// Returns `true` if `offset` now holds a message other than `id`.
    pub(super) fn is_stale_offset(&self, offset: u64, id: MessageId) -> bool {
        let stored = self.store.messages.get(&offset);
        stored.is_some_and(|stored| stored.id != id)
    }

    /// Handles an acknowledgment. The message is removed even if its visibility timeout has
    /// elapsed. A message that was redelivered in the meantime may be processed twice.
    pub(super) fn on_ack(&mut self, from: NodeId, offset: u64, fx: &mut impl Effects<Self>) {
        let is_holder = self.release(from, offset);
        if self.store.messages.contains_key(&offset) {
            match self.reply_queue(offset) {
                None => self.remove(offset, QueueChange::Removed(offset), fx),
                Some(queue) => self.move_to_queues(offset, &[queue], Vec::new(), fx),
            }
        }
        if is_holder {
            self.unacked.remove(&offset);
            fx.disarm(BrokerTimer::VisibilityTimeout(offset));
        }
    }

    /// Returns the reply queue of the request at `offset`, if any. The reply is enqueued in the
    /// same write that removes the request, so every processed request has a reply.
    fn reply_queue(&self, offset: u64) -> Option<usize> {
        let stored = &self.store.messages[&offset];
        let reply_to = stored.publish.reply_to()?;
        let queue = self.settings.routes.as_ref()?.queue(reply_to)?;
        (queue != queue_index(stored.id)).then_some(queue)
    }

    pub(super) fn on_nack(&mut self, from: NodeId, offset: u64, fx: &mut impl Effects<Self>) {
        if self.release(from, offset) {
            fx.disarm(BrokerTimer::VisibilityTimeout(offset));
            self.on_failure(&[offset], fx);
        }
    }

    /// Handles the visibility timeout of a message that its consumer has not acknowledged.
    pub(super) fn on_visibility_timeout(&mut self, offset: u64, fx: &mut impl Effects<Self>) {
        if self.unacked.contains_key(&offset) {
            fx.mark("visibility_timeout");
            self.revoke_delivery(offset, fx);
        }
    }

    /// Marks the consumer that holds the message at `offset` as unresponsive, and counts the
    /// delivery as a failed attempt.
    fn revoke_delivery(&mut self, offset: u64, fx: &mut impl Effects<Self>) {
        let Some(holder) = self.unacked.get(&offset).copied() else {
            return;
        };
        self.release(holder, offset);
        self.set_unresponsive(holder, true);
        self.on_failure(&[offset], fx);
    }

    fn set_unresponsive(&mut self, consumer: NodeId, is_unresponsive: bool) {
        for queue in &mut self.queues {
            queue.set_unresponsive(consumer, is_unresponsive);
        }
    }

    /// Marks a consumer as unresponsive and requeues its unacknowledged messages. Each counts as a
    /// failed attempt.
    fn requeue_unacked(&mut self, consumer: NodeId, fx: &mut impl Effects<Self>) {
        let unacked_offsets = self.unacked.iter();
        let unacked_offsets = unacked_offsets.filter(|(_, holder)| **holder == consumer);
        let unacked_offsets: Vec<u64> = unacked_offsets.map(|(offset, _)| *offset).collect();
        for offset in &unacked_offsets {
            fx.disarm(BrokerTimer::VisibilityTimeout(*offset));
            self.release(consumer, *offset);
        }
        self.set_unresponsive(consumer, true);
        self.on_failure(&unacked_offsets, fx);
    }

    /// Records a delivery receipt. With `ConfirmMode::UntilDelivered`, the receipt can trigger the
    /// publisher confirm.
    pub(super) fn on_received(&mut self, offset: u64, id: MessageId, fx: &mut impl Effects<Self>) {
        if self.settings.confirm_mode == ConfirmMode::UntilDelivered
            && self.store.messages.contains_key(&offset)
            && self.received_offsets.insert(offset)
        {
            self.confirm_if_due(id, fx);
        }
    }

    /// Handles a heartbeat response or a reconnect. A consumer that has restarted has lost its
    /// messages. Its old connection closed before the new one opened, so the broker first offers
    /// those messages to the other consumers.
    pub(super) fn on_heartbeat_ack(
        &mut self,
        from: NodeId,
        incarnation: u32,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(state) = self.consumer(from) else {
            return;
        };
        state.missed_heartbeats = 0;
        state.is_unresponsive = false;
        if state.incarnation < incarnation {
            state.incarnation = incarnation;
            self.requeue_unacked(from, fx);
            self.dispatch(fx);
            self.set_unresponsive(from, false);
        }
    }

    /// Sends heartbeats to the consumers that hold messages or are unresponsive. If a consumer has
    /// missed too many heartbeats, the broker requeues that consumer's messages and delivers no
    /// more until the consumer responds.
    pub(super) fn send_heartbeats(&mut self, fx: &mut impl Effects<Self>) {
        self.heartbeat_armed = false;
        let mut unresponsive = Vec::new();
        let queues = self.queues.iter_mut().zip(&self.settings.queues);
        let queues = queues.filter(|(_, settings)| settings.requester.is_none());
        for state in queues.flat_map(|(queue, _)| queue.consumers()) {
            if state.in_flight > 0 && state.missed_heartbeats >= MAX_MISSED_HEARTBEATS {
                unresponsive.push(state.node);
            } else if state.in_flight > 0 || state.is_unresponsive {
                state.missed_heartbeats += 1;
                fx.send(state.node, Either::Right(ConsumerMessage::Heartbeat));
            }
        }
        for node in unresponsive {
            fx.mark("heartbeat_missed");
            self.requeue_unacked(node, fx);
        }
    }

    /// Handles failed delivery attempts. Requeues each message at its original position, or
    /// dead-letters it after the maximum number of attempts. A message that another consumer has
    /// already acknowledged is not requeued.
    ///
    /// As in RabbitMQ, a requeued message can overflow its queue before it is redelivered. A dead
    /// letter reaches its target only after the source queue has used the consumer's free prefetch
    /// slot.
    pub(super) fn on_failure(&mut self, offsets: &[u64], fx: &mut impl Effects<Self>) {
        let mut grown_queues = Vec::new();
        for &offset in offsets {
            if let Some(stored) = self.store.messages.get(&offset) {
                let queue = queue_index(stored.id);
                let failures = stored.failures + 1;
                let settings = &self.settings.queues[queue];
                let max_attempts = settings.max_attempts.or(self.settings.max_attempts);
                if max_attempts.is_some_and(|max| failures >= max) {
                    if settings.dead_letter_target.is_some() {
                        self.deliver_from(queue, fx);
                    }
                    grown_queues.extend(self.dead_letter(
                        offset,
                        RemovalReason::DeadLettered,
                        failures,
                        fx,
                    ));
                } else {
                    self.queues[queue].requeue(offset, &stored.publish);
                    self.write(QueueChange::Failed(offset), fx);
                    grown_queues.push(queue);
                }
            }
            self.unacked.remove(&offset);
        }
        self.drop_excess(grown_queues, fx);
    }
}
