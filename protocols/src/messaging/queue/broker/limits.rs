//! Queue length limits, in messages and in bytes.

use alloc::vec::Vec;
use core::ops::AddAssign;

use sim_core::kernel::prelude::*;
use sim_core::kernel::wire;

use super::super::settings::{Overflow, QueueLimit};
use super::{Broker, queue_index};
use crate::messaging::Publish;

/// The queue capacity that a set of messages uses.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    pub(super) messages: u64,
    /// Total size in bytes, or 0 if no queue has a byte limit.
    pub(super) bytes: u64,
}

impl AddAssign for Usage {
    fn add_assign(&mut self, other: Usage) {
        self.messages += other.messages;
        self.bytes += other.bytes;
    }
}

impl QueueLimit {
    fn allows(self, usage: Usage) -> bool {
        self.messages.is_none_or(|max| usage.messages <= max.into())
            && self.bytes.is_none_or(|max| usage.bytes <= max)
    }
}

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Returns the capacity that one message uses.
    pub(super) fn usage_of(&self, publish: &Publish) -> Usage {
        Usage {
            messages: 1,
            bytes: match self.has_byte_limit() {
                true => wire::size(publish) as u64,
                false => 0,
            },
        }
    }

    /// Returns `true` if any queue has a byte limit.
    pub(super) fn has_byte_limit(&self) -> bool {
        let mut queues = 0..self.queues.len();
        queues.any(|queue| self.limit(queue).bytes.is_some())
    }

    fn limit(&self, queue: usize) -> QueueLimit {
        let per_queue = self.settings.queues[queue].limit;
        per_queue.unwrap_or(self.settings.limit)
    }

    /// Returns the capacity in use in a queue, including reservations for prepared transactions.
    fn usage(&self, queue: usize) -> Usage {
        let queue_state = &self.queues[queue];
        let mut usage = Usage {
            messages: queue_state.offsets().len() as u64,
            bytes: queue_state.bytes(),
        };
        for (copies, event) in self.store.prepared.values() {
            for _ in copies.iter().filter(|copy| queue_index(**copy) == queue) {
                usage += self.usage_of(event);
            }
        }
        usage
    }

    /// Returns `true` if `added` fits in the queue without evictions.
    pub(super) fn has_capacity(&self, queue: usize, added: Usage) -> bool {
        let mut usage = self.usage(queue);
        usage += added;
        self.limit(queue).allows(usage)
    }

    /// Returns the offsets of the messages to drop so that `added` fits, oldest first. The list is empty if no eviction
    /// is needed. Returns `None` if the overflow policy cannot free enough capacity.
    pub(super) fn plan_evictions(&self, queue: usize, added: Usage) -> Option<Vec<u64>> {
        let mut usage = self.usage(queue);
        usage += added;
        let (mut oldest, mut evictions) = (self.undelivered(queue), Vec::new());
        while !self.limit(queue).allows(usage) {
            if self.settings.overflow == Overflow::Reject {
                return None;
            }
            let offset = oldest.next()?;
            let freed = self.usage_of(&self.store.messages[&offset].publish);
            usage.messages -= freed.messages;
            usage.bytes -= freed.bytes;
            evictions.push(offset);
        }
        Some(evictions)
    }
}
