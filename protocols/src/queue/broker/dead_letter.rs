//! Dead-lettering of messages that expire, are dropped on overflow, or reach the maximum number of attempts.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;

use super::super::store::QueueChange;
use super::{Broker, queue_index, queue_number};
use crate::messaging::{MessageEvent, RemovalReason};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Dead-letters the undelivered messages whose TTL has elapsed.
    pub(super) fn expire(&mut self, fx: &mut impl Effects<Self>) {
        while let Some((expires_at, offset)) = self.next_expiry()
            && expires_at <= fx.now()
        {
            self.discard(offset, RemovalReason::Expired, fx);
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

    /// Dead-letters a message that no consumer holds.
    pub(super) fn discard(
        &mut self,
        offset: u64,
        reason: RemovalReason,
        fx: &mut impl Effects<Self>,
    ) {
        let failures = self.store.messages[&offset].failures;
        self.dead_letter(offset, reason, failures, fx);
    }

    /// Moves an unprocessed message to its queue's dead-letter target, or removes it if no target queue can take it.
    ///
    /// The broker reports the outcome before the write, so a crash can duplicate the indication but cannot lose it.
    pub(super) fn dead_letter(
        &mut self,
        offset: u64,
        reason: RemovalReason,
        failures: u32,
        fx: &mut impl Effects<Self>,
    ) {
        let id = self.store.messages[&offset].id;
        let next = self.dead_letter_queues(offset, reason);
        let queues = &self.settings.queues;
        if next.iter().all(|queue| queues[*queue].is_terminal()) {
            fx.indicate(MessageEvent::Ended {
                id,
                reason,
                failures,
            });
        } else {
            let queues = next.iter().copied().map(queue_number).collect();
            fx.indicate(MessageEvent::Routed { id, queues });
        }
        if next.is_empty() {
            let change = match reason {
                RemovalReason::DeadLettered => QueueChange::DeadLettered(offset),
                _ => QueueChange::Removed(offset),
            };
            return self.remove(offset, change, fx);
        }
        self.move_to_queues(offset, &next, fx);
    }

    /// Moves a message to the queues `next` in one atomic write.
    pub(super) fn move_to_queues(
        &mut self,
        offset: u64,
        next: &[usize],
        fx: &mut impl Effects<Self>,
    ) {
        let queues = next
            .iter()
            .map(|queue| (queue_number(*queue), self.expiry_time(*queue, fx)));
        let (queues, first) = (queues.collect(), self.store.next_offset());
        self.remove(offset, QueueChange::PassedOn { offset, queues }, fx);
        for offset in first..self.store.next_offset() {
            self.add_to_queue(offset, fx);
        }
    }

    /// Returns the dead-letter queues that a message is routed to and that have capacity for it.
    fn dead_letter_queues(&self, offset: u64, reason: RemovalReason) -> Vec<usize> {
        let stored = &self.store.messages[&offset];
        let source_queue = queue_index(stored.id);
        let dead_letters = &self.settings.queues[source_queue].dead_letter_target;
        let (Some(routes), Some(to)) = (&self.settings.routes, dead_letters) else {
            return vec![];
        };
        let queues = routes.route_to(to, &stored.publish).into_iter();
        let load = self.usage_of(&stored.publish);
        // A message that was dropped on overflow must not return to the same queue.
        let is_next = |queue: &usize| (reason, *queue) != (RemovalReason::Dropped, source_queue);
        let queues = queues.filter(|queue| is_next(queue) && self.has_capacity(*queue, load));
        queues.collect()
    }

    /// Removes a message from its queue and writes `change`, which records the removal.
    pub(super) fn remove(&mut self, offset: u64, change: QueueChange, fx: &mut impl Effects<Self>) {
        let stored = &self.store.messages[&offset];
        let load = self.usage_of(&stored.publish);
        let is_held = self.unacked.contains_key(&offset);
        self.queues[queue_index(stored.id)].remove(offset, load.bytes, &stored.publish, is_held);
        let id = stored.id;
        let is_final = !matches!(change, QueueChange::PassedOn { .. });
        let was_received = self.received.remove(&offset);
        self.write(change, fx);
        if is_final && !was_received {
            self.on_progress(id, fx);
        }
    }
}
