//! Queue length limits, in messages and in bytes.

use alloc::vec::Vec;

use kernel::prelude::*;

use super::super::queue_state::Usage;
use super::super::settings::{Overflow, QueueLimit};
use super::{Broker, queue_index};
use crate::RemovalReason;

impl QueueLimit {
    fn allows(self, usage: Usage) -> bool {
        self.messages.is_none_or(|max| usage.messages <= max.into())
            && self.bytes.is_none_or(|max| usage.bytes <= max)
    }
}

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Returns `true` if any queue has a byte limit.
    pub(super) fn has_byte_limit(&self) -> bool {
        let mut queues = 0..self.queues.len();
        queues.any(|queue| self.limit(queue).bytes.is_some())
    }

    fn limit(&self, queue: usize) -> QueueLimit {
        let per_queue = self.settings.queues[queue].limit;
        per_queue.unwrap_or(self.settings.limit)
    }

    /// Returns `true` if `added` fits in the queue without evictions. Prepared transactions have
    /// reserved capacity.
    pub(super) fn has_capacity(&self, queue: usize, added: Usage) -> bool {
        let mut usage = self.queues[queue].usage();
        usage += added;
        for (copies, event) in self.store.prepared.values() {
            for _ in copies.iter().filter(|copy| queue_index(**copy) == queue) {
                usage += Usage::of(event);
            }
        }
        self.limit(queue).allows(usage)
    }

    /// Returns `true` if the queue accepts `added`, possibly by dropping messages afterward.
    pub(super) fn accepts(&self, queue: usize, added: Usage) -> bool {
        self.settings.overflow == Overflow::DropOldest || self.has_capacity(queue, added)
    }

    /// Returns the offset of the message that the queue must drop next, if any.
    fn next_eviction(&self, queue: usize) -> Option<u64> {
        let state = &self.queues[queue];
        let must_drop = self.settings.overflow == Overflow::DropOldest
            && !self.limit(queue).allows(state.usage());
        if must_drop { state.head() } else { None }
    }

    /// Enforces the limit of a queue after a publish. A message that a consumer can take
    /// immediately is not dropped.
    pub(super) fn enforce_limit(&mut self, queue: usize, fx: &mut impl Effects<Self>) {
        if self.next_eviction(queue).is_some() {
            self.deliver_from(queue, fx);
            self.drop_excess(Vec::from([queue]), fx);
        }
    }

    /// Drops messages until `queues` and the queues that receive their dead letters are within
    /// their limits. This terminates because a dropped message never returns to a queue that
    /// dropped it.
    pub(super) fn drop_excess(&mut self, mut queues: Vec<usize>, fx: &mut impl Effects<Self>) {
        while let Some(queue) = queues.pop() {
            if let Some(offset) = self.next_eviction(queue) {
                queues.push(queue);
                queues.extend(self.discard(offset, RemovalReason::Dropped, fx));
            }
        }
    }
}
