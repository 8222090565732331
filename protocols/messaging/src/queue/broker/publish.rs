//! Publishing: routes incoming messages to queues and enqueues them if the queues have capacity.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;

use super::super::queue_state::Usage;
use super::super::store::{QueueChange, StoredMessage};
use super::{Broker, BrokerTimer, queue_index, queue_number};
use crate::{ConfirmStatus, MessageEvent, MessageId, MessageProperties, Publish, Replay};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Routes and enqueues a message or a batch.
    pub(super) fn on_publish(
        &mut self,
        messages: Vec<(MessageId, Publish)>,
        fx: &mut impl Effects<Self>,
    ) -> ConfirmStatus {
        let mut routed = Vec::new();
        for (id, publish) in messages {
            let copies = self.route_copies(id, &publish);
            if copies.as_ref().is_none_or(Vec::is_empty) {
                fx.mark("unroutable");
            }
            match copies {
                None => return ConfirmStatus::Rejected,
                Some(copies) => routed.push((copies, publish)),
            }
        }
        self.enqueue_all(&routed, fx)
    }

    /// Returns the IDs of a message's copies, one per destination queue. Returns `None` if the
    /// exchange does not exist, or if the message is mandatory and unroutable.
    pub(super) fn route_copies(&self, id: MessageId, publish: &Publish) -> Option<Vec<MessageId>> {
        let properties = publish.properties.as_deref();
        let Some(routes) = &self.settings.routes else {
            let is_default =
                |properties: &MessageProperties| properties.exchange.as_str().is_empty();
            return properties.is_none_or(is_default).then(|| vec![id]);
        };
        let queues = routes.route(publish)?.into_iter();
        let copies: Vec<_> = queues.map(|queue| id.in_queue(queue_number(queue))).collect();
        let is_mandatory = properties.is_some_and(|properties| properties.mandatory);
        (!copies.is_empty() || !is_mandatory).then_some(copies)
    }

    /// Enqueues the copies of `messages`, and rejects the messages if any queue is full. As in
    /// RabbitMQ, the other queues keep their copies of a single message. A batch of several
    /// messages is atomic.
    fn enqueue_all(
        &mut self,
        messages: &[(Vec<MessageId>, Publish)],
        fx: &mut impl Effects<Self>,
    ) -> ConfirmStatus {
        let mut added: BTreeMap<usize, Usage> = BTreeMap::new();
        for (copies, publish) in messages {
            for copy in copies.iter().filter(|copy| !self.is_duplicate(**copy)) {
                *added.entry(queue_index(*copy)).or_default() += Usage::of(publish);
            }
        }
        added.retain(|queue, added| !self.accepts(*queue, *added));
        let full_queues: Vec<usize> = added.into_keys().collect();
        if full_queues.is_empty() || messages.len() == 1 {
            for (copies, publish) in messages {
                self.enqueue_copies(copies, &full_queues, publish, fx);
            }
        }
        if full_queues.is_empty() { ConfirmStatus::Accepted } else { ConfirmStatus::Rejected }
    }

    /// Returns `true` if deduplication is enabled and the broker has already accepted `copy`.
    fn is_duplicate(&self, copy: MessageId) -> bool {
        self.settings.idempotent && self.store.has_accepted(copy)
    }

    /// Enqueues the copies of a message, except duplicates and the copies for `full_queues`. Evicts
    /// messages if necessary.
    pub(super) fn enqueue_copies(
        &mut self,
        copies: &[MessageId],
        full_queues: &[usize],
        publish: &Publish,
        fx: &mut impl Effects<Self>,
    ) {
        let is_duplicate_copy = |copy: &MessageId| self.is_duplicate(*copy);
        let (duplicates, new_copies): (Vec<MessageId>, Vec<MessageId>) =
            copies.iter().copied().partition(is_duplicate_copy);
        let fits = |copy: &MessageId| !full_queues.contains(&queue_index(*copy));
        let Some(first) = new_copies.iter().find(|copy| fits(copy)) else {
            return;
        };
        // Report the routing before the write, so that a crash cannot lose the indication. Include
        // the full queues, which must receive the message if a retry is accepted.
        if first.producer.queue > 0 {
            let id = first.in_queue(0);
            let mut queues =
                if duplicates.is_empty() { Vec::new() } else { self.queues_holding(id) };
            queues.extend(new_copies.iter().map(|copy| copy.producer.queue));
            fx.indicate(MessageEvent::Routed { id, queues });
        }
        for copy in new_copies.into_iter().filter(fits) {
            let queue = queue_index(copy);
            let offset = self.store.next_offset();
            let stored = StoredMessage {
                id: copy,
                publish: publish.clone(),
                expires_at: self.expiry_time(queue, fx),
                failures: 0,
            };
            let delay = publish.properties.as_ref().map(|properties| properties.delay);
            let change = match delay.filter(|delay| *delay > SimDuration::ZERO) {
                Some(delay) => QueueChange::Delayed(stored, fx.now().after(delay)),
                None => QueueChange::Accepted(stored),
            };
            self.write(change, fx);
            self.add_to_queue(offset, fx);
            self.enforce_limit(queue, fx);
        }
    }

    /// Returns the queue number of each queue that holds a copy of the message `id`.
    fn queues_holding(&self, id: MessageId) -> Vec<u8> {
        let copies = self.store.messages.values().map(|stored| stored.id);
        let copies = copies.filter(|copy| copy.in_queue(0) == id);
        copies.map(|copy| copy.producer.queue).collect()
    }

    /// Replays dead letters by appending them to their source queues as new messages. Dead letters
    /// that do not fit are not replayed.
    pub(super) fn on_replay(&mut self, id: MessageId, from: u64, fx: &mut impl Effects<Self>) {
        let copy = |queue| match self.settings.routes {
            None => id,
            Some(_) => id.in_queue(queue_number(queue)),
        };
        let copies: Vec<MessageId> = (0..self.queues.len()).map(copy).collect();
        if copies.iter().all(|copy| self.store.has_accepted(*copy)) {
            return;
        }
        fx.indicate(MessageEvent::Replayed {
            id,
            replay: Replay::for_all_groups(from),
            partition: None,
        });
        for (queue, id) in copies.into_iter().enumerate() {
            if self.store.has_accepted(id) {
                continue;
            }
            for offset in self.dead_letter_offsets(queue, from) {
                let stored = &self.store.messages[&offset];
                if self.has_capacity(queue, Usage::of(&stored.publish)) {
                    self.move_to_queues(offset, &[queue], Vec::new(), fx);
                }
            }
            let mut added = Usage::default();
            let dead_letters = self.store.dead_letters_from(queue_number(queue), from);
            let fitting = dead_letters.take_while(|offset| {
                added += Usage::of(&self.store.dead_letters[offset].publish);
                self.has_capacity(queue, added)
            });
            let end = fitting.last().map_or(from, |last| last + 1);
            let expires_at = self.expiry_time(queue, fx);
            let first = self.store.next_offset();
            let queue = queue_number(queue);
            self.write(QueueChange::RangeReplayed { id, queue, from, end, expires_at }, fx);
            for offset in first..self.store.next_offset() {
                self.add_to_queue(offset, fx);
            }
        }
    }

    /// Returns the offsets of the messages that were dead-lettered from `queue` into a terminal
    /// queue (see `QueueConfig::is_terminal`). Skips offsets below `from`.
    fn dead_letter_offsets(&self, queue: usize, from: u64) -> Vec<u64> {
        let from_queue = self.store.source_queues.range(from..);
        let from_queue = from_queue.filter(|(_, source)| **source == queue_number(queue));
        let in_terminal_queue = from_queue.map(|(offset, _)| *offset).filter(|offset| {
            let stored = self.store.messages.get(offset);
            stored.is_some_and(|stored| self.settings.queues[queue_index(stored.id)].is_terminal())
        });
        in_terminal_queue.collect()
    }

    /// Adds a stored message to its in-memory queue. The message becomes ready after its delivery
    /// delay, if it has one.
    pub(super) fn add_to_queue(&mut self, offset: u64, fx: &mut impl Effects<Self>) {
        let stored = &self.store.messages[&offset];
        let queue = &mut self.queues[queue_index(stored.id)];
        queue.insert(offset, &stored.publish);
        match self.store.deliver_at.get(&offset).map(|due| due.since(fx.now())) {
            Some(remaining) if remaining > SimDuration::ZERO => {
                fx.arm(BrokerTimer::DeliveryDelay(offset), remaining)
            }
            _ => queue.make_ready(offset, &stored.publish),
        }
    }

    /// Returns the expiry time of a message that enters `queue` now, or `None` if the queue has no
    /// TTL.
    pub(super) fn expiry_time(
        &self,
        queue: usize,
        fx: &mut impl Effects<Self>,
    ) -> Option<LocalTime> {
        let ttl = self.settings.queues[queue].ttl;
        ttl.map(|ttl| fx.now().after(ttl))
    }

    /// Returns the offset of the oldest message in `queue` that no consumer holds.
    pub(super) fn oldest_undelivered(&self, queue: usize) -> Option<u64> {
        let mut offsets = self.queues[queue].offsets().iter().copied();
        offsets.find(|offset| !self.unacked.contains_key(offset))
    }
}
