//! Dead-lettering of messages that expire, are dropped on overflow, or reach the maximum number of
//! attempts.

use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;

use super::super::queue_state::Usage;
use super::super::store::QueueChange;
use super::{Broker, queue_index, queue_number};
use crate::{MessageEvent, RemovalReason};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Dead-letters the undelivered messages whose TTL has elapsed.
    pub(super) fn expire(&mut self, fx: &mut impl Effects<Self>) {
        while let Some((expires_at, offset)) = self.next_expiry()
            && expires_at <= fx.now()
        {
            let targets = self.discard(offset, RemovalReason::Expired, fx);
            self.drop_excess(targets, fx);
        }
    }

    /// Returns the expiry time and the offset of the next message to expire.
    pub(super) fn next_expiry(&self) -> Option<(LocalTime, u64)> {
        let queues = (0..self.queues.len()).filter(|q| self.settings.queues[*q].ttl.is_some());
        let oldest = queues.filter_map(|queue| self.oldest_undelivered(queue));
        let expires_at =
            oldest.filter_map(|offset| Some((self.store.messages[&offset].expires_at?, offset)));
        expires_at.min()
    }

    /// Dead-letters a message that no consumer holds. Returns the queues that received it.
    pub(super) fn discard(
        &mut self,
        offset: u64,
        reason: RemovalReason,
        fx: &mut impl Effects<Self>,
    ) -> Vec<usize> {
        let failures = self.store.messages[&offset].failures;
        self.dead_letter(offset, reason, failures, fx)
    }

    /// Moves an unprocessed message to its queue's dead-letter target, or removes it if no target
    /// queue can take it. Returns the target queues, which the caller must pass to `drop_excess`.
    ///
    /// The broker reports the outcome before the write, so a crash can duplicate the indication but
    /// cannot lose it.
    pub(super) fn dead_letter(
        &mut self,
        offset: u64,
        reason: RemovalReason,
        failures: u32,
        fx: &mut impl Effects<Self>,
    ) -> Vec<usize> {
        let id = self.store.messages[&offset].id;
        let mut deaths = Vec::new();
        if reason != RemovalReason::DeadLettered {
            deaths.extend(self.store.deaths.get(&offset).into_iter().flatten());
            deaths.push(id.producer.queue);
        }
        let targets = self.dead_letter_queues(offset, &deaths, fx);
        let queues = &self.settings.queues;
        if targets.iter().all(|queue| queues[*queue].is_terminal()) {
            fx.indicate(MessageEvent::Removed { id, reason, failures });
        } else {
            let queues = targets.iter().copied().map(queue_number).collect();
            fx.indicate(MessageEvent::Routed { id, queues });
        }
        if targets.is_empty() {
            let change = match reason {
                RemovalReason::DeadLettered => QueueChange::DeadLettered(offset),
                _ => QueueChange::Removed(offset),
            };
            self.remove(offset, change, fx);
        } else {
            self.move_to_queues(offset, &targets, deaths, fx);
        }
        for queue in &targets {
            self.deliver_from(*queue, fx);
        }
        targets
    }

    /// Moves a message to the given queues in one atomic write. `deaths` is its new entry in
    /// `QueueStore::deaths`.
    pub(super) fn move_to_queues(
        &mut self,
        offset: u64,
        targets: &[usize],
        deaths: Vec<u8>,
        fx: &mut impl Effects<Self>,
    ) {
        let queues =
            targets.iter().map(|queue| (queue_number(*queue), self.expiry_time(*queue, fx)));
        let queues = queues.collect();
        let first_offset = self.store.next_offset();
        self.remove(offset, QueueChange::Moved { offset, queues, deaths }, fx);
        for offset in first_offset..self.store.next_offset() {
            self.add_to_queue(offset, fx);
        }
    }

    /// Returns the dead-letter queues for a message, excluding those that reject it.
    ///
    /// Like RabbitMQ, the broker breaks a cycle in which no consumer rejected the message: the
    /// message does not return to a queue in `deaths`.
    fn dead_letter_queues(
        &self,
        offset: u64,
        deaths: &[u8],
        fx: &mut impl Effects<Self>,
    ) -> Vec<usize> {
        let stored = &self.store.messages[&offset];
        let source_queue = queue_index(stored.id);
        let dead_letter_target = &self.settings.queues[source_queue].dead_letter_target;
        let (Some(routes), Some(target)) = (&self.settings.routes, dead_letter_target) else {
            return vec![];
        };
        let mut queues = Vec::new();
        for queue in routes.route_to(target, &stored.publish) {
            if deaths.contains(&queue_number(queue)) {
                fx.mark("dead_letter_cycle");
            } else if self.accepts(queue, Usage::of(&stored.publish)) {
                queues.push(queue);
            }
        }
        queues
    }

    /// Removes a message from its queue and writes `change`, which records the removal.
    pub(super) fn remove(&mut self, offset: u64, change: QueueChange, fx: &mut impl Effects<Self>) {
        let stored = &self.store.messages[&offset];
        let is_unacked = self.unacked.contains_key(&offset);
        self.queues[queue_index(stored.id)].remove(offset, &stored.publish, is_unacked);
        let id = stored.id;
        let is_final = !matches!(change, QueueChange::Moved { .. });
        let was_received = self.received_offsets.remove(&offset);
        self.write(change, fx);
        if is_final && !was_received {
            self.confirm_if_due(id, fx);
        }
    }
}
