//! The in-memory state of one queue: delivery order, message groups and round-robin dispatch to consumers.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::cmp::Reverse;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::text::Text;

use super::settings::QueueOrdering;
use crate::messaging::Publish;

/// The sort key for delivery: highest priority first, then lowest offset.
type DeliveryOrder = (Reverse<u8>, u64);

/// The message offsets and consumers of one queue. The broker rebuilds this state from its store after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct QueueState {
    order: QueueOrdering,
    /// Offsets of all messages in the queue, including unacknowledged ones.
    offsets: BTreeSet<u64>,
    /// Total size of the messages, or 0 if no queue has a byte limit.
    bytes: u64,
    /// Messages that are ready for delivery, in delivery order.
    ready: BTreeSet<DeliveryOrder>,
    /// Active message groups, each with the messages that are blocked behind its first message.
    groups: BTreeMap<Text, VecDeque<DeliveryOrder>>,
    consumers: Vec<ConsumerState>,
    /// Index of the next consumer in round-robin order.
    next_consumer: usize,
}

/// The broker's state for one consumer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ConsumerState {
    pub(super) node: NodeId,
    /// Number of unacknowledged messages.
    pub(super) in_flight: u32,
    /// Next delivery tag, which equals the number of deliveries to this consumer in the broker's current incarnation.
    pub(super) next_delivery_tag: u32,
    /// Whether the consumer has exceeded a visibility timeout or missed too many heartbeats, and has not responded
    /// since.
    pub(super) is_unresponsive: bool,
    /// Number of consecutive unanswered heartbeats.
    pub(super) missed_heartbeats: u32,
    /// Latest incarnation that the consumer has reported in a heartbeat response.
    pub(super) incarnation: u32,
    /// Whether the consumer has a poll that is waiting for a response.
    pub(super) poll_pending: bool,
    /// Incarnation and sequence number of the latest poll.
    pub(super) last_poll: Option<(u32, u32)>,
}

impl QueueState {
    pub(super) fn new(order: QueueOrdering, consumers: &[NodeId]) -> Self {
        let state = |node: &NodeId| ConsumerState {
            node: *node,
            in_flight: 0,
            next_delivery_tag: 0,
            is_unresponsive: false,
            missed_heartbeats: 0,
            incarnation: 0,
            poll_pending: false,
            last_poll: None,
        };
        QueueState {
            order,
            offsets: BTreeSet::new(),
            bytes: 0,
            ready: BTreeSet::new(),
            groups: BTreeMap::new(),
            consumers: consumers.iter().map(state).collect(),
            next_consumer: 0,
        }
    }

    /// Returns the offsets of all messages, oldest first.
    pub(super) const fn offsets(&self) -> &BTreeSet<u64> {
        &self.offsets
    }

    /// Returns the total size of the messages, or 0 if no queue has a byte limit.
    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds a message of size `bytes`. The message is not delivered until `make_ready` is called.
    pub(super) fn insert(&mut self, offset: u64, bytes: u64) {
        self.offsets.insert(offset);
        self.bytes += bytes;
    }

    /// Marks a message as ready for delivery, or blocks it behind the earlier messages of its group.
    pub(super) fn make_ready(&mut self, offset: u64, publish: &Publish) {
        let order_key = (Reverse(publish.priority), offset);
        if let Some(group) = self.group_of(publish) {
            if let Some(blocked) = self.groups.get_mut(&group) {
                return blocked.push_back(order_key);
            }
            self.groups.insert(group, VecDeque::new());
        }
        self.ready.insert(order_key);
    }

    /// Makes a delivered message ready for redelivery.
    pub(super) fn requeue(&mut self, offset: u64, publish: &Publish) {
        self.ready.insert((Reverse(publish.priority), offset));
    }

    /// Removes a message. If it was the first in its group, the next message of the group becomes ready.
    pub(super) fn remove(&mut self, offset: u64, bytes: u64, publish: &Publish, is_unacked: bool) {
        self.offsets.remove(&offset);
        self.bytes -= bytes;
        let was_ready = self.ready.remove(&(Reverse(publish.priority), offset));
        let was_first = was_ready || is_unacked;
        let Some(group) = self.group_of(publish).filter(|_| was_first) else {
            return;
        };
        let blocked = self.groups.get_mut(&group);
        let next = blocked.and_then(|blocked| {
            // Skip blocked messages that have expired or been dropped.
            while let Some(next) = blocked.pop_front() {
                if self.offsets.contains(&next.1) {
                    return Some(next);
                }
            }
            None
        });
        match next {
            Some(next) => {
                self.ready.insert(next);
            }
            None => {
                self.groups.remove(&group);
            }
        }
    }

    /// Returns the message's group, or `None` if the queue is unordered.
    fn group_of(&self, publish: &Publish) -> Option<Text> {
        match self.order {
            QueueOrdering::Off => None,
            QueueOrdering::ByKey => Some(publish.key.clone()),
            QueueOrdering::Total => Some(Text::from("")),
        }
    }

    /// Assigns the next ready message to a consumer. Picks the next consumer in round-robin order for which
    /// `has_credit` is true. Returns the offset and the consumer, or `None` if no message or consumer is available.
    pub(super) fn deliver(
        &mut self,
        has_credit: impl Fn(&ConsumerState) -> bool,
    ) -> Option<(u64, &mut ConsumerState)> {
        let order_key = self.ready.first().copied()?;
        let count = self.consumers.len();
        let mut round_robin = (0..count).map(|offset| (self.next_consumer + offset) % count);
        let consumer = round_robin.find(|index| has_credit(&self.consumers[*index]))?;
        self.ready.remove(&order_key);
        self.next_consumer = consumer + 1;
        let state = &mut self.consumers[consumer];
        state.next_delivery_tag += 1;
        state.in_flight += 1;
        Some((order_key.1, state))
    }

    /// Returns the next consumer in round-robin order, regardless of its unacknowledged messages.
    pub(super) fn next_round_robin(&mut self) -> Option<&mut ConsumerState> {
        let count = self.consumers.len();
        let consumer = self.next_consumer.checked_rem(count)?;
        self.next_consumer = consumer + 1;
        self.consumers.get_mut(consumer)
    }

    /// Returns the states of all consumers of this queue.
    pub(super) fn consumers(&mut self) -> &mut [ConsumerState] {
        &mut self.consumers
    }

    /// Returns the state of `node`, or `None` if it is not a consumer of this queue.
    pub(super) fn consumer(&mut self, node: NodeId) -> Option<&mut ConsumerState> {
        let mut consumers = self.consumers.iter_mut();
        consumers.find(|state| state.node == node)
    }
}
