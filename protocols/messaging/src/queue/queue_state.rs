//! The in-memory state of one queue: delivery order, message groups and round-robin dispatch to
//! consumers.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::AddAssign;

use kernel::id::NodeId;
use kernel::text::Text;

use super::settings::QueueOrdering;
use crate::Publish;

/// The sort key for delivery: highest priority first, then lowest offset.
type DeliveryOrder = (Reverse<u8>, u64);

/// The queue capacity that a set of messages uses.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    pub(super) messages: u64,
    /// Total size of the message bodies, in bytes.
    pub(super) bytes: u64,
}

impl Usage {
    /// Returns the capacity that one message uses.
    pub(super) fn of(publish: &Publish) -> Usage {
        Usage { messages: 1, bytes: publish.body().0.into() }
    }
}

impl AddAssign for Usage {
    fn add_assign(&mut self, other: Usage) {
        self.messages += other.messages;
        self.bytes += other.bytes;
    }
}

/// The message offsets and consumers of one queue. The broker rebuilds this state from its store
/// after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct QueueState {
    order: QueueOrdering,
    /// Offsets of all messages in the queue, including unacknowledged ones.
    offsets: BTreeSet<u64>,
    /// Total size of the message bodies.
    bytes: u64,
    /// Body size of each message that no consumer holds, in delivery order. Includes delayed and
    /// blocked messages.
    undelivered: BTreeMap<DeliveryOrder, u64>,
    /// Sum of the sizes in `undelivered`.
    undelivered_bytes: u64,
    /// Messages that are ready for delivery, in delivery order.
    ready: BTreeSet<DeliveryOrder>,
    /// Active message groups, each with the messages that are blocked behind its first message.
    groups: BTreeMap<Text, VecDeque<DeliveryOrder>>,
    consumers: Vec<ConsumerState>,
    /// Indices of the consumers that are not blocked, in round-robin order. A single active
    /// consumer stays in front.
    rotation: VecDeque<usize>,
}

/// The broker's state for one consumer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ConsumerState {
    pub(super) node: NodeId,
    /// Number of unacknowledged messages.
    pub(super) in_flight: u32,
    /// Whether the consumer has left the rotation because it had no credit at its turn.
    is_blocked: bool,
    /// Next delivery tag, which equals the number of deliveries to this consumer in the broker's
    /// current incarnation.
    pub(super) next_delivery_tag: u32,
    /// Whether the consumer has exceeded a visibility timeout or missed too many heartbeats, and
    /// has not responded since.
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
            is_blocked: false,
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
            undelivered: BTreeMap::new(),
            undelivered_bytes: 0,
            ready: BTreeSet::new(),
            groups: BTreeMap::new(),
            consumers: consumers.iter().map(state).collect(),
            rotation: (0..consumers.len()).collect(),
        }
    }

    /// Returns the offsets of all messages, oldest first.
    pub(super) const fn offsets(&self) -> &BTreeSet<u64> {
        &self.offsets
    }

    /// Returns the total size of the message bodies.
    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the capacity that the undelivered messages use.
    pub(super) fn usage(&self) -> Usage {
        Usage { messages: self.undelivered.len() as u64, bytes: self.undelivered_bytes }
    }

    /// Returns the offset of the first undelivered message in delivery order.
    pub(super) fn head(&self) -> Option<u64> {
        self.undelivered.keys().next().map(|(_, offset)| *offset)
    }

    /// Adds a message. The message is not delivered until `make_ready` is called.
    pub(super) fn insert(&mut self, offset: u64, publish: &Publish) {
        self.offsets.insert(offset);
        self.bytes += Usage::of(publish).bytes;
        self.add_undelivered(offset, publish);
    }

    fn add_undelivered(&mut self, offset: u64, publish: &Publish) {
        let bytes = Usage::of(publish).bytes;
        self.undelivered.insert((Reverse(publish.priority), offset), bytes);
        self.undelivered_bytes += bytes;
    }

    fn remove_undelivered(&mut self, order_key: DeliveryOrder) {
        self.undelivered_bytes -= self.undelivered.remove(&order_key).unwrap_or(0);
    }

    /// Marks a message as ready for delivery, or blocks it behind the earlier messages of its
    /// group.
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
        self.add_undelivered(offset, publish);
    }

    /// Removes a message. If it was the first in its group, the next message of the group becomes
    /// ready.
    pub(super) fn remove(&mut self, offset: u64, publish: &Publish, is_unacked: bool) {
        self.offsets.remove(&offset);
        self.bytes -= Usage::of(publish).bytes;
        self.remove_undelivered((Reverse(publish.priority), offset));
        let was_ready = self.ready.remove(&(Reverse(publish.priority), offset));
        let was_first = was_ready || is_unacked;
        let Some(group) = self.group_of(publish) else {
            return;
        };
        if !was_first {
            return;
        }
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
            QueueOrdering::Off | QueueOrdering::SingleActive => None,
            QueueOrdering::ByKey => Some(publish.key.clone()),
            QueueOrdering::Total => Some(Text::from("")),
        }
    }

    /// Assigns the next ready message to a consumer for which `has_credit` is true. Returns the
    /// offset and the consumer, or `None` if no consumer is available or the next message has
    /// expired.
    pub(super) fn deliver(
        &mut self,
        has_credit: impl Fn(&ConsumerState) -> bool,
        has_expired: impl Fn(u64) -> bool,
    ) -> Option<(u64, &mut ConsumerState)> {
        for (index, state) in self.consumers.iter_mut().enumerate() {
            if state.is_blocked && has_credit(state) {
                state.is_blocked = false;
                self.rotation.push_back(index);
            }
        }
        let order_key = self.ready.first().copied();
        let order_key = order_key.filter(|(_, offset)| !has_expired(*offset))?;
        let consumer = self.next_consumer(has_credit)?;
        self.ready.remove(&order_key);
        self.remove_undelivered(order_key);
        let state = &mut self.consumers[consumer];
        state.next_delivery_tag += 1;
        state.in_flight += 1;
        Some((order_key.1, state))
    }

    /// Returns the index of the consumer that receives the next message. As in RabbitMQ, a consumer
    /// without credit leaves the rotation at its turn, and later rejoins at the end.
    fn next_consumer(&mut self, has_credit: impl Fn(&ConsumerState) -> bool) -> Option<usize> {
        if self.order == QueueOrdering::SingleActive {
            let is_responsive = |index: &usize| !self.consumers[*index].is_unresponsive;
            let active = self.rotation.iter().position(is_responsive);
            self.rotation.rotate_left(active.unwrap_or(0));
            let active = self.rotation.front().copied();
            return active.filter(|index| has_credit(&self.consumers[*index]));
        }
        loop {
            let index = self.rotation.pop_front()?;
            if has_credit(&self.consumers[index]) {
                self.rotation.push_back(index);
                return Some(index);
            }
            self.consumers[index].is_blocked = true;
        }
    }

    /// Returns the next consumer in round-robin order, regardless of its unacknowledged messages.
    pub(super) fn next_round_robin(&mut self) -> Option<&mut ConsumerState> {
        let consumer = self.next_consumer(|_| true)?;
        self.consumers.get_mut(consumer)
    }

    /// Records whether `node` is unresponsive, and moves it to the end of the rotation. Does
    /// nothing if `node` is not a consumer of this queue.
    pub(super) fn set_unresponsive(&mut self, node: NodeId, is_unresponsive: bool) {
        if let Some(index) = self.consumers.iter().position(|state| state.node == node) {
            self.consumers[index].is_unresponsive = is_unresponsive;
            self.consumers[index].is_blocked = false;
            self.rotation.retain(|other| *other != index);
            self.rotation.push_back(index);
        }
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
