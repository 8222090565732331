//! The settings of a broker and its queues.

use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::text::Text;
use kernel::time::SimDuration;

use super::exchange::RoutingTable;
use super::mirror::MirrorSettings;
use crate::Durability;

/// The ordering guarantee of a queue. With `ByKey` and `Total`, a message is delivered only after
/// its predecessor has left the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum QueueOrdering {
    /// No ordering. All consumers can process messages concurrently.
    Off,
    /// Messages with the same key are ordered.
    ByKey,
    /// All messages are ordered.
    Total,
    /// One consumer receives all messages until it fails (`x-single-active-consumer`). A requeued
    /// message follows the messages that the consumer has prefetched.
    SingleActive,
}

/// The behavior of a full queue when a new message arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Overflow {
    /// The broker rejects the new message (`reject-publish`).
    Reject,
    /// The broker drops the undelivered messages at the head of the queue (`drop-head`).
    DropOldest,
}

/// The capacity of a queue. As in RabbitMQ, unacknowledged messages do not count toward it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct QueueLimit {
    /// Maximum number of messages. `None` means unlimited.
    pub messages: Option<u32>,
    /// Maximum total size of the message bodies, in bytes. `None` means unlimited.
    pub bytes: Option<u64>,
}

/// The point at which a publish counts as complete for the producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum ConfirmMode {
    /// Immediately. The producer sends each message once (asynchronous communication).
    No,
    /// After the broker has taken responsibility for the message.
    UntilAccepted,
    /// After a consumer has received the message.
    UntilDelivered,
    /// After a consumer has processed the message.
    UntilProcessed,
}

/// The settings of a broker. Most of them apply to each of its queues.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BrokerSettings {
    /// Per-queue settings.
    pub queues: Vec<QueueConfig>,
    /// Routing table, which lists the queues in the same order as `queues`. If `None`, a single
    /// queue receives all messages.
    pub routes: Option<RoutingTable>,
    /// Durability of an accepted message.
    pub durability: Durability,
    /// Time for which changes are buffered before they are written together (group commit). If
    /// `None`, durable queues write each change immediately, and in-memory queues write nothing.
    pub flush_interval: Option<SimDuration>,
    /// Mirroring settings, if the broker is one of a mirrored pair.
    pub mirror: Option<MirrorSettings>,
    /// Whether to forward messages without storing them.
    pub transient: bool,
    /// Point at which the broker confirms a message.
    pub confirm_mode: ConfirmMode,
    /// Interval between heartbeats to consumers that hold messages. `None` disables heartbeats.
    pub heartbeat_interval: Option<SimDuration>,
    /// Time after which an unacknowledged message is redelivered. Measured on the broker's
    /// monotonic clock.
    pub visibility_timeout: SimDuration,
    /// Number of failed attempts after which a message is dead-lettered. `None` means unlimited.
    pub max_attempts: Option<u32>,
    /// Whether to deduplicate messages that a producer retransmits.
    pub idempotent: bool,
    /// Maximum message size, in bytes. Larger messages are rejected. `None` means unlimited.
    pub max_message_size: Option<u64>,
    /// Maximum number of unacknowledged messages per consumer. `None` means unlimited.
    pub prefetch: Option<u32>,
    /// Maximum time that a poll waits for a message before the broker returns an empty response. If
    /// `None`, consumers do not poll and the broker pushes messages.
    pub poll_wait: Option<SimDuration>,
    /// Default capacity of each queue.
    pub limit: QueueLimit,
    /// Behavior of a full queue.
    pub overflow: Overflow,
    /// Ordering guarantee.
    pub order: QueueOrdering,
}

/// The settings of one queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct QueueConfig {
    /// Consumers of the queue.
    pub consumers: Vec<NodeId>,
    /// Consumers that try to read the queue but lack permission.
    pub denied_consumers: Vec<NodeId>,
    /// Time to live of a message, on the broker's wall clock. If `None`, messages never expire.
    pub ttl: Option<SimDuration>,
    /// The producer that is this queue's only consumer, if this is a reply queue.
    pub requester: Option<NodeId>,
    /// Queue or exchange that receives this queue's dead letters.
    pub dead_letter_target: Option<Text>,
    /// Producers that may publish to this queue through the default exchange. If empty, all may
    /// publish.
    pub publishers: Vec<NodeId>,
    /// Capacity. Overrides the broker's default.
    pub limit: Option<QueueLimit>,
    /// Maximum number of attempts per message. Overrides the broker's default.
    pub max_attempts: Option<u32>,
    /// Visibility timeout. Overrides the broker's default.
    pub visibility_timeout: Option<SimDuration>,
}

impl QueueConfig {
    /// Returns `true` if messages never leave this queue for another one: the queue has no
    /// consumers and does not dead-letter expired messages.
    #[must_use]
    pub fn is_terminal(&self) -> bool {
        self.consumers.is_empty() && (self.ttl.is_none() || self.dead_letter_target.is_none())
    }
}
