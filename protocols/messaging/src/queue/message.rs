//! Messages between a queue broker and its consumers.

use alloc::boxed::Box;
use core::fmt;

use kernel::either::Either;
use kernel::text::Text;
use macros::payload;

use super::mirror::MirrorMessage;
use crate::{MessageId, ProducerMessage, Publish};

/// Any message in a queue cluster.
pub type Message = Either<ProducerMessage, ConsumerMessage>;

/// A message between a broker and a consumer, a broker and its mirror, or a consumer and the
/// idempotency store.
#[payload]
pub enum ConsumerMessage {
    /// Broker to consumer: delivers a message.
    Deliver(Delivery),
    /// Consumer to broker: acknowledges a message.
    Ack {
        /// Offset of the message in the broker's store.
        offset: u64,
        /// Message ID.
        id: MessageId,
    },
    /// Consumer to broker: processing failed.
    Nack {
        /// Offset of the message in the broker's store.
        offset: u64,
        /// Message ID.
        id: MessageId,
    },
    /// Consumer to broker: a delivery receipt. Sent only if producers wait for delivery.
    Received {
        /// Offset of the message in the broker's store.
        offset: u64,
        /// Message ID.
        id: MessageId,
    },
    /// Broker to consumer: a heartbeat request.
    Heartbeat,
    /// Consumer to broker: a heartbeat response with the consumer's incarnation. Also sent after a
    /// restart.
    HeartbeatAck(u32),
    /// A message between the primary and its mirror.
    Mirror(MirrorMessage),
    /// Consumer to broker: polls for a message.
    Poll {
        /// The consumer's incarnation.
        incarnation: u32,
        /// Sequence number of the poll within the incarnation.
        number: u32,
    },
    /// Broker to consumer: no message is available.
    Empty,
    /// Broker to consumer: the consumer may not read this queue.
    Forbidden,
    /// Consumer to store: queries whether a message has been processed.
    Lookup {
        /// Message ID.
        id: MessageId,
        /// The consumer's incarnation, and the sequence number of the lookup within the
        /// incarnation.
        request: (u32, u32),
    },
    /// Store to consumer: the result of a lookup.
    LookupResponse {
        /// The `request` of the lookup.
        request: (u32, u32),
        /// Whether the store contains the message ID.
        found: bool,
    },
    /// Consumer to store: records a message as processed. A transactional store also applies the
    /// message's effect.
    Record {
        /// The processed message.
        entry: InboxEntry,
        /// Event that a transactional store writes to its outbox in the same transaction.
        event: Option<Box<Publish>>,
    },
    /// Store to consumer: the record of this message is durable.
    Recorded(MessageId),
}

/// One delivery of a message to a consumer.
#[payload]
pub struct Delivery {
    /// The broker's incarnation.
    pub incarnation: u32,
    /// Delivery tag, which lets the consumer detect network duplicates. Tags start at 0 for each
    /// consumer and broker incarnation.
    pub delivery_tag: u32,
    /// Offset of the message in the broker's store.
    pub offset: u64,
    /// Message ID.
    pub id: MessageId,
    /// Processing attempt number, starting at 1.
    pub attempt: u32,
    /// Message content.
    pub publish: Publish,
}

/// An inbox entry, written atomically with the effect of a message.
#[payload]
#[display("{id} processed")]
pub struct InboxEntry {
    /// Message ID.
    pub id: MessageId,
    /// Message key.
    pub key: Text,
    /// Attempt number, starting at 1.
    pub attempt: u32,
    /// Offset of the message in the broker's store.
    pub offset: u64,
}

impl From<&Delivery> for InboxEntry {
    fn from(delivery: &Delivery) -> Self {
        InboxEntry {
            id: delivery.id,
            key: delivery.publish.key.clone(),
            attempt: delivery.attempt,
            offset: delivery.offset,
        }
    }
}

impl fmt::Display for ConsumerMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConsumerMessage::Deliver(delivery) => {
                let Delivery { id, attempt, .. } = delivery;
                write!(f, "Deliver{{{id}")?;
                if *attempt > 1 {
                    write!(f, ", attempt {attempt}")?;
                }
                f.write_str("}")
            }
            ConsumerMessage::Ack { id, .. } => write!(f, "Ack{{{id}}}"),
            ConsumerMessage::Nack { id, .. } => write!(f, "Nack{{{id}}}"),
            ConsumerMessage::Received { id, .. } => write!(f, "Received{{{id}}}"),
            ConsumerMessage::Heartbeat => f.write_str("Heartbeat"),
            ConsumerMessage::HeartbeatAck(_) => f.write_str("HeartbeatAck"),
            ConsumerMessage::Mirror(msg) => msg.fmt(f),
            ConsumerMessage::Poll { .. } => f.write_str("Poll"),
            ConsumerMessage::Empty => f.write_str("Empty"),
            ConsumerMessage::Forbidden => f.write_str("Forbidden"),
            ConsumerMessage::Lookup { id, .. } => write!(f, "Lookup{{{id}}}"),
            ConsumerMessage::LookupResponse { found, .. } => {
                write!(f, "LookupResponse{{found: {found}}}")
            }
            ConsumerMessage::Record { entry, .. } => write!(f, "Record{{{}}}", entry.id),
            ConsumerMessage::Recorded(id) => write!(f, "Recorded{{{id}}}"),
        }
    }
}
