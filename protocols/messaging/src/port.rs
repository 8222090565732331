//! The messaging port, shared by message queues and partitioned logs.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use super::body::MessageBody;
use super::id::{MAX_QUEUES, MessageId};
use super::position::PartitionOffset;
use super::properties::MessageProperties;

/// A request to a producer.
#[payload]
pub enum MessagingRequest {
    /// Publishes a message for a consumer to process.
    #[display("Publish{_0}")]
    Publish(Publish),
    /// Changes the producer's local state and publishes a message that announces the change.
    #[display("Change{_0}")]
    Change(Publish),
    /// Asks the broker to redeliver stored messages.
    #[display("Replay {_0}")]
    Replay(Replay),
}

/// The ID of a write that commits offsets together with their processing results.
#[payload(Copy)]
#[derive(Default)]
#[display("transaction {epoch}.{seq}")]
pub struct TransactionId {
    /// The epoch of the broker that made the write.
    pub epoch: u32,
    /// The number of the write in that epoch, starting at 1.
    pub seq: u64,
}

/// A selection of stored messages to redeliver.
#[payload(Copy)]
pub struct Replay {
    /// The offset at which the replay starts. It refers to the dead-letter queue, or to each
    /// partition of a log.
    pub start_offset: u64,
    /// The consumer group that receives the replay, starting at 1. The value 0 means all groups.
    pub group: u8,
}

impl Replay {
    /// Creates a replay for all consumer groups that starts at `start_offset`.
    #[must_use]
    pub const fn for_all_groups(start_offset: u64) -> Self {
        Replay { start_offset, group: 0 }
    }

    /// Returns whether the replay applies to `group`. If there is only one group, its number is 0.
    #[must_use]
    pub const fn applies_to(self, group: u8) -> bool {
        self.group == 0 || self.group == group
    }
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from {}", self.start_offset)?;
        match self.group {
            0 => Ok(()),
            group => write!(f, " for group {group}"),
        }
    }
}

/// A message to publish.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Publish {
    /// The message key. Some brokers preserve the order of messages with the same key.
    pub key: Text,
    /// The priority. Messages with a higher priority are delivered first.
    pub priority: u8,
    /// Whether this is a poison message, which no consumer can process.
    pub poison: bool,
    /// The optional properties, or `None` for the defaults.
    pub properties: Option<Arc<MessageProperties>>,
}

impl Publish {
    /// Returns the message body, which is empty by default.
    #[must_use]
    pub fn body(&self) -> MessageBody {
        self.properties.as_ref().map_or(MessageBody(0), |properties| properties.body)
    }

    /// Returns the reply queue if the message is a request.
    #[must_use]
    pub fn reply_to(&self) -> Option<&Text> {
        let reply_to = &self.properties.as_ref()?.reply_to;
        (!reply_to.as_str().is_empty()).then_some(reply_to)
    }

    /// Creates a message with this key and default values for all other fields.
    #[must_use]
    pub fn with_key(key: &str) -> Self {
        Publish { key: Text::from(key), priority: 0, poison: false, properties: None }
    }
}

/// Formats the fields that are set, each preceded by a space.
impl fmt::Display for Publish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.key.as_str().is_empty() {
            write!(f, " {}", self.key)?;
        }
        if self.priority > 0 {
            write!(f, " priority {}", self.priority)?;
        }
        if self.poison {
            f.write_str(" poison")?;
        }
        if let Some(properties) = &self.properties {
            properties.fmt(f)?;
        }
        Ok(())
    }
}

/// An event in the lifecycle of a message, indicated by a producer, the broker or a consumer.
#[payload]
pub enum MessageEvent {
    /// A producer assigned an ID to a message and is sending it.
    Published(MessageId),
    /// A producer received the broker's confirmation. The broker is now responsible for the
    /// message.
    Accepted(MessageId),
    /// A producer received the broker's rejection of the message.
    Rejected(MessageId),
    /// The message was processed. This event represents the side effect of processing.
    Processed {
        /// The message ID.
        id: MessageId,
        /// The message key.
        key: Text,
        /// The attempt number, starting at 1.
        attempt: u32,
        /// The message's position in its queue. Messages closer to the head have lower positions.
        queue_position: u64,
        /// Whether a restarted consumer found the effect in its inbox. It may have reported the
        /// effect before the crash.
        is_recovered: bool,
        /// The number of effects that the node has written to its inbox, which identifies a
        /// recovered effect.
        inbox_position: u64,
    },
    /// The broker removed the message. For a queue, this means that no consumer processed it. A log
    /// removes both processed and unprocessed records.
    Removed {
        /// The message ID.
        id: MessageId,
        /// The reason for the removal.
        reason: RemovalReason,
        /// The number of failed attempts.
        failures: u32,
    },
    /// The broker started a replay.
    Replayed {
        /// The ID of the replay request.
        id: MessageId,
        /// The messages to redeliver.
        replay: Replay,
        /// The partition in which the replay started, or `None` if the broker stores all messages.
        partition: Option<u32>,
    },
    /// A producer is about to change its state. The message with this ID will announce the change.
    Announced(MessageId),
    /// A producer committed the state change that this message announces. After a restart, the
    /// producer repeats its last `Committed` event.
    Committed(MessageId),
    /// The broker routed the message to these queues. Each queue holds a copy with a [separate
    /// ID](MessageId::in_queue).
    ///
    /// * If `id` identifies a copy, that copy has left its previous queue.
    /// * Otherwise, the message has entered these queues. Only the first such event counts.
    ///
    /// A log with several consumer groups uses this event to list the groups that must read a
    /// record.
    Routed {
        /// The ID of the message or of one of its copies.
        id: MessageId,
        /// The numbers of the destination queues.
        queues: Vec<u8>,
    },
    /// A producer is waiting for the reply to this message.
    Requested(MessageId),
    /// A producer received a reply and correlated it with this message. The event can be repeated
    /// after a crash.
    Replied(MessageId),
    /// The number of records with a given key, as counted by the node that indicates the event.
    Counted {
        /// The record key.
        key: Text,
        /// The number of records counted so far.
        count: u64,
        /// The consumer group, or 0 if there is only one group.
        group: u8,
        /// The partition whose leader stores the count, or `None` if the count covers several
        /// partitions.
        partition: Option<u32>,
    },
    /// A log record was processed. This event represents the side effect of processing.
    Read {
        /// The message ID.
        id: MessageId,
        /// The record key.
        key: Text,
        /// The partition and offset of the record.
        position: PartitionOffset,
        /// The transaction that stored the result in the log, if any. A broker may report a stored
        /// result any number of times.
        transaction: Option<TransactionId>,
    },
    /// The broker that indicates this event is now responsible for the processing results that are
    /// stored in a log.
    ///

    /// Its `Counted` events replace all earlier counts of the same partition.
    TookOver {
        /// The broker's epoch, which is higher than the epoch of every predecessor.
        epoch: u32,
        /// The partition that the broker leads, or `None` if it stores all partitions.
        partition: Option<u32>,
    },
    /// A consumer with restricted access received a message and can read its fields.
    Disclosed {
        /// The message ID.
        id: MessageId,
        /// The first field in the message that this consumer is not authorized to read, if any.
        forbidden_field: Option<Text>,
    },
    /// A producer chose the partition for a record that it is about to publish. Only logs with one
    /// leader per partition indicate this event.
    Partitioned {
        /// The message ID.
        id: MessageId,
        /// The index of the partition.
        partition: u32,
    },
    /// A log broker is about to write a replay. The replay may take effect even if this broker
    /// fails before it indicates `Replayed`.
    ReplayReceived {
        /// The ID of the replay request.
        id: MessageId,
        /// The records to redeliver.
        replay: Replay,
        /// The index of the partition, if it has its own leader.
        partition: Option<u32>,
    },
}

/// The reason why a broker removed a message.
#[payload(Copy)]
pub enum RemovalReason {
    /// The message's time to live (TTL) expired.
    Expired,
    /// The queue overflowed, and this was its oldest message.
    Dropped,
    /// The message reached the maximum number of attempts and moved to the dead-letter queue.
    DeadLettered,
    /// The log's retention period expired, regardless of whether the record had been read.
    Deleted,
    /// The record had been read, and log compaction replaced it with a later record with the same
    /// key.
    Compacted,
}

impl fmt::Display for MessageEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write_partition = |f: &mut fmt::Formatter<'_>, partition: Option<u32>| {
            partition.map_or(Ok(()), |partition| write!(f, " in p{partition}"))
        };
        match self {
            MessageEvent::Published(id) => write!(f, "{id} created"),
            MessageEvent::Accepted(id) => write!(f, "{id} accepted"),
            MessageEvent::Rejected(id) => write!(f, "{id} rejected"),
            MessageEvent::Processed { id, key, attempt, .. } => {
                write!(f, "{id}")?;
                if !key.as_str().is_empty() {
                    write!(f, " {key}")?;
                }
                f.write_str(" processed")?;
                if *attempt > 1 {
                    write!(f, ", attempt {attempt}")?;
                }
                Ok(())
            }
            MessageEvent::Removed { id, reason, failures } => match reason {
                RemovalReason::Expired => write!(f, "{id} expired"),
                RemovalReason::Dropped => write!(f, "{id} dropped"),
                RemovalReason::Deleted => write!(f, "{id} deleted"),
                RemovalReason::Compacted => write!(f, "{id} removed by compaction"),
                RemovalReason::DeadLettered => {
                    write!(f, "{id} dead-lettered, {failures} failures")
                }
            },
            MessageEvent::Replayed { replay, partition, .. } => {
                write!(f, "replayed {replay}")?;
                write_partition(f, *partition)
            }
            MessageEvent::Announced(id) => write!(f, "{id} announces a change"),
            MessageEvent::Committed(id) => write!(f, "change {id} committed"),
            MessageEvent::Requested(id) => write!(f, "{id} awaits a reply"),
            MessageEvent::Replied(id) => write!(f, "{id} reply received"),
            MessageEvent::Counted { key, count, group, partition } => {
                write!(f, "counted {count} of {key}")?;
                write_partition(f, *partition)?;
                match group {
                    0 => Ok(()),
                    group => write!(f, " for group {group}"),
                }
            }
            MessageEvent::Read { id, key, position, .. } => {
                write!(f, "{id}")?;
                if !key.as_str().is_empty() {
                    write!(f, " {key}")?;
                }
                write!(f, " processed, {position}")
            }
            MessageEvent::TookOver { partition, .. } => {
                f.write_str("took over the results")?;
                write_partition(f, *partition)
            }
            MessageEvent::ReplayReceived { replay, partition, .. } => {
                write!(f, "received a replay {replay}")?;
                write_partition(f, *partition)
            }
            MessageEvent::Partitioned { id, partition } => {
                write!(f, "{id} assigned to p{partition}")
            }
            MessageEvent::Disclosed { id, forbidden_field } => match forbidden_field {
                None => write!(f, "{id} leaks nothing"),
                Some(field) => write!(f, "{id} leaks {field}"),
            },
            MessageEvent::Routed { id, queues } => {
                let s = if queues.len() == 1 { "" } else { "s" };
                let groups = queues.iter().filter_map(|it| it.checked_sub(MAX_QUEUES));
                let (noun, number_offset) = match groups.min() {
                    None | Some(0) => ("queue", 0),
                    Some(_) => ("group", MAX_QUEUES),
                };
                write!(f, "{id} routed to {noun}{s}")?;
                for (queue, index) in queues.iter().zip(0..) {
                    let separator = if index == 0 { "" } else { "," };
                    write!(f, "{separator} {}", queue - number_offset)?;
                }
                Ok(())
            }
        }
    }
}

/// The port of a producer. The broker and the consumers use the same indications through
/// [`IndicationOnly`](super::IndicationOnly).
///
/// # Examples
///
/// ```
/// use stormglass::messaging::{MessagingRequest, Messaging, Publish};
/// use stormglass::prelude::*;
///
/// // Publish a message with the key "orders" and a raised priority.
/// let message = Publish { priority: 5, ..Publish::with_key("orders") };
/// let request: Req<Messaging> = MessagingRequest::Publish(message);
/// assert_eq!(request.to_string(), r#"Publish "orders" priority 5"#);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Messaging;

impl Port for Messaging {
    type Request = MessagingRequest;
    type Indication = MessageEvent;
}

/// The durability of a message that the broker has accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Durability {
    /// The broker has persisted the message to disk.
    OnDisk,
    /// The broker keeps the message in memory and never persists it.
    InMemory,
}
