//! Message and producer IDs.

use core::fmt;

use kernel::id::NodeId;
use macros::payload;

/// The unique ID of a message. It stays the same across retries and redeliveries.
#[payload(Copy)]
pub struct MessageId {
    /// The producer incarnation that created the message.
    pub producer: ProducerId,
    /// The message's sequence number within that incarnation, starting at 0.
    pub seq: u32,
}

/// One incarnation of a producer. Sequence numbers restart at 0 in each incarnation.
#[payload(Copy)]
#[serde(from = "(NodeId, u64)", into = "(NodeId, u64)")]
pub struct ProducerId {
    /// The producer's node.
    pub node: NodeId,
    /// The number of times that the producer has restarted.
    pub incarnation: u32,
    /// The queue that holds this copy of the message, starting at 1. An exchange can route a
    /// message to several queues.
    ///
    /// The value is 0 if there is only one queue, or if the message has not reached a broker yet.
    /// Values above [`MAX_QUEUES`] identify the consumer groups of a log.
    pub queue: u8,
}

/// The maximum number of queues per broker.
pub const MAX_QUEUES: u8 = 200;

/// Decodes the wire format, which packs the queue into the lowest byte of one integer and the
/// incarnation into the higher bytes. For most IDs, the packed integer takes no more bytes than
/// either field would alone. The format keeps all 32 bits of the incarnation, because it can be any
/// `u32` on real sockets.
impl From<(NodeId, u64)> for ProducerId {
    fn from((node, packed): (NodeId, u64)) -> Self {
        let [queue, a, b, c, d, ..] = packed.to_le_bytes();
        ProducerId { node, incarnation: u32::from_le_bytes([a, b, c, d]), queue }
    }
}

impl From<ProducerId> for (NodeId, u64) {
    fn from(producer: ProducerId) -> Self {
        let incarnation_bits = u64::from(producer.incarnation) << 8;
        (producer.node, incarnation_bits | u64::from(producer.queue))
    }
}

impl MessageId {
    /// Returns the ID of the message with this sequence number in the first incarnation of `node`.
    #[must_use]
    pub const fn in_first_incarnation(node: NodeId, seq: u32) -> Self {
        let producer = ProducerId { node, incarnation: 0, queue: 0 };
        MessageId { producer, seq }
    }

    /// Returns the ID of this message's copy in `queue`.
    #[must_use]
    pub const fn in_queue(mut self, queue: u8) -> Self {
        self.producer.queue = queue;
        self
    }

    /// Returns the ID of this record as read by one consumer group. Groups are numbered from 1.
    /// Pass 0 if there is only one group.
    #[must_use]
    pub const fn for_group(self, group: u8) -> Self {
        self.in_queue(match group {
            0 => 0,
            group => group.saturating_add(MAX_QUEUES),
        })
    }
}

impl ProducerId {
    /// Returns the number of the consumer group that this copy of a record belongs to. Groups are
    /// numbered from 1. Returns 0 if there is only one group.
    #[must_use]
    pub const fn group(self) -> u8 {
        self.queue.saturating_sub(MAX_QUEUES)
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ProducerId { node, incarnation, queue } = self.producer;
        write!(f, "#{}.{}", node.0, self.seq)?;
        if incarnation > 0 {
            write!(f, "@{incarnation}")?;
        }
        match queue.checked_sub(MAX_QUEUES) {
            _ if queue == 0 => Ok(()),
            None | Some(0) => write!(f, " in queue {queue}"),
            Some(group) => write!(f, " for group {group}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::wire;

    #[test]
    fn message_id_round_trips() {
        for (incarnation, queue) in [(0, 0), (1, 0), (0, 255), (123_079_228, 7), (u32::MAX, 255)] {
            let id =
                MessageId { producer: ProducerId { node: NodeId(3), incarnation, queue }, seq: 9 };
            assert_eq!(wire::decode(&wire::encode(&id)), Some(id));
        }
    }
}
