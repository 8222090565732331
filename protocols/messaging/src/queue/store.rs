//! The message store of a queue broker, in memory and on disk.
//!
//! The store gives each enqueued message an offset. Offsets increase in arrival order across all
//! queues of the broker.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;

use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::summary::pluralize;
use macros::payload;
use serde::{Deserialize, Serialize};

use crate::{MessageId, ProducerId, Publish};

/// A message in a queue.
#[payload]
pub struct StoredMessage {
    /// Message ID.
    pub id: MessageId,
    /// Message content.
    pub publish: Publish,
    /// Expiry time, on the broker's wall clock.
    pub expires_at: Option<LocalTime>,
    /// Number of failed processing attempts.
    pub failures: u32,
}

/// The messages and dead letters of a broker's queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct QueueStore {
    /// Messages that are waiting for delivery or for an acknowledgment, by offset.
    pub messages: BTreeMap<u64, StoredMessage>,
    /// The built-in dead-letter queue, by original offset.
    pub dead_letters: BTreeMap<u64, StoredMessage>,
    /// Earliest delivery time of each delayed message, on the broker's wall clock.
    pub deliver_at: BTreeMap<u64, LocalTime>,
    /// The source queue number of each moved message, by offset.
    pub source_queues: BTreeMap<u64, u8>,
    /// The queues that have expired or dropped each message since it last exhausted its attempts,
    /// by offset.
    pub deaths: BTreeMap<u64, Vec<u8>>,
    /// Events of prepared transactions, with the IDs of their copies in the destination queues.
    pub prepared: BTreeMap<MessageId, (Vec<MessageId>, Publish)>,
    /// Whether this broker is a mirror that has taken over from the primary.
    pub has_taken_over: bool,
    change_count: u64,
    next_offset: u64,
    accepted_ids: SeenSet<ProducerId>,
}

/// A change to the store. Changes identify existing messages by offset.
///
/// A change travels to the mirror in one message, so its size must not grow with the store. It is
/// also persisted, so a new variant goes last.
#[payload]
pub enum QueueChange {
    /// A message was enqueued.
    Accepted(StoredMessage),
    /// A message was processed or dropped.
    Removed(u64),
    /// A processing attempt failed.
    Failed(u64),
    /// The last allowed attempt failed, and the message moved to the built-in dead-letter queue.
    DeadLettered(u64),
    /// Dead letters were requeued at the tail. Only the logs of earlier releases have this change.
    Replayed {
        /// ID of the replay request.
        id: MessageId,
        /// Offsets of the dead letters.
        offsets: Vec<u64>,
        /// New expiry time.
        expires_at: Option<LocalTime>,
    },
    /// A message moved from its queue to other queues.
    Moved {
        /// Offset of the message.
        offset: u64,
        /// One entry per destination queue: the queue number and the message's expiry time in that
        /// queue.
        queues: Vec<(u8, Option<LocalTime>)>,
        /// The message's new entry in [`QueueStore::deaths`].
        deaths: Vec<u8>,
    },
    /// A message was enqueued and becomes deliverable at the given time.
    Delayed(StoredMessage, LocalTime),
    /// Several changes in one atomic write.
    Batch(Vec<QueueChange>),
    /// The mirror took over the queues.
    TakenOver,
    /// The broker voted to commit a transaction.
    Prepared {
        /// Event ID, which also identifies the transaction.
        id: MessageId,
        /// IDs of the event's copies in the destination queues.
        copies: Vec<MessageId>,
        /// Event content.
        event: Publish,
    },
    /// A transaction finished. If it committed, its event has been enqueued.
    TransactionEnded(MessageId),
    /// The dead letters of one queue in a range of offsets were requeued at the tail.
    RangeReplayed {
        /// ID of the replay request.
        id: MessageId,
        /// Number of the queue.
        queue: u8,
        /// First offset of the range.
        from: u64,
        /// End offset of the range (exclusive).
        end: u64,
        /// New expiry time.
        expires_at: Option<LocalTime>,
    },
}

impl fmt::Display for QueueChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QueueChange::Accepted(stored) => write!(f, "{} accepted", stored.id),
            QueueChange::Removed(offset) => write!(f, "message {offset} removed"),
            QueueChange::Failed(offset) => write!(f, "message {offset} failed"),
            QueueChange::DeadLettered(offset) => write!(f, "message {offset} dead-lettered"),
            QueueChange::Replayed { offsets, .. } => {
                write!(f, "{} replayed", pluralize(offsets.len() as u64, "dead letter"))
            }
            QueueChange::RangeReplayed { from, end, .. } => {
                write!(f, "dead letters {from} to {end} replayed")
            }
            QueueChange::Moved { offset, .. } => write!(f, "message {offset} moved"),
            QueueChange::Delayed(stored, _) => write!(f, "{} accepted with delay", stored.id),
            QueueChange::Batch(changes) => f.write_str(&pluralize(changes.len() as u64, "change")),
            QueueChange::TakenOver => f.write_str("taken over"),
            QueueChange::Prepared { id, .. } => write!(f, "{id} prepared"),
            QueueChange::TransactionEnded(id) => write!(f, "transaction {id} ended"),
        }
    }
}

impl QueueStore {
    /// Returns `true` if the message `id` was ever accepted. The broker uses this check to detect
    /// retransmissions.
    #[must_use]
    pub fn has_accepted(&self, id: MessageId) -> bool {
        self.accepted_ids.contains_from(id.producer, id.seq)
    }

    /// Returns the offsets of a queue's dead letters at or after `from`.
    pub fn dead_letters_from(&self, queue: u8, from: u64) -> impl Iterator<Item = u64> + '_ {
        let dead_letters = self.dead_letters.range(from..);
        // The messages of a broker without named queues have the queue number 0.
        let own = dead_letters.filter(move |(_, stored)| stored.id.producer.queue.max(1) == queue);
        own.map(|(offset, _)| *offset)
    }

    /// Returns the number of changes applied so far.
    #[must_use]
    pub const fn change_count(&self) -> u64 {
        self.change_count
    }

    /// Returns the offset that the next message will get.
    #[must_use]
    pub const fn next_offset(&self) -> u64 {
        self.next_offset
    }
}

impl QueueStore {
    fn accept(&mut self, stored: StoredMessage) {
        let id = stored.id;
        self.accepted_ids.insert_from(id.producer, id.seq);
        self.messages.insert(self.next_offset, stored);
        self.next_offset += 1;
    }

    /// Moves dead letters to the tail of their queue, for the replay request `id`.
    fn requeue(&mut self, id: MessageId, offsets: Vec<u64>, expires_at: Option<LocalTime>) {
        self.accepted_ids.insert_from(id.producer, id.seq);
        for offset in offsets {
            if let Some(dead_letter) = self.dead_letters.remove(&offset) {
                let requeued = StoredMessage { expires_at, failures: 0, ..dead_letter };
                self.messages.insert(self.next_offset, requeued);
                self.next_offset += 1;
            }
        }
    }
}

impl Disk for QueueStore {
    type Write = QueueChange;

    fn apply(&mut self, change: QueueChange) {
        self.change_count += 1;
        if let QueueChange::Removed(offset)
        | QueueChange::DeadLettered(offset)
        | QueueChange::Moved { offset, .. } = &change
        {
            self.deliver_at.remove(offset);
            self.source_queues.remove(offset);
            self.deaths.remove(offset);
        }
        match change {
            QueueChange::Delayed(stored, due) => {
                self.deliver_at.insert(self.next_offset, due);
                self.accept(stored);
            }
            QueueChange::Batch(changes) => {
                self.change_count -= 1;
                changes.into_iter().for_each(|change| self.apply(change));
            }
            QueueChange::TakenOver => self.has_taken_over = true,
            QueueChange::Prepared { id, copies, event } => {
                self.prepared.insert(id, (copies, event));
            }
            QueueChange::TransactionEnded(id) => {
                self.prepared.remove(&id);
                self.accepted_ids.insert_from(id.producer, id.seq);
            }
            QueueChange::Accepted(stored) => self.accept(stored),
            QueueChange::Removed(offset) => {
                self.messages.remove(&offset);
            }
            QueueChange::Failed(offset) => {
                if let Some(stored) = self.messages.get_mut(&offset) {
                    stored.failures += 1;
                }
            }
            QueueChange::DeadLettered(offset) => {
                if let Some(mut stored) = self.messages.remove(&offset) {
                    stored.failures += 1;
                    self.dead_letters.insert(offset, stored);
                }
            }
            QueueChange::Replayed { id, offsets, expires_at } => {
                self.requeue(id, offsets, expires_at);
            }
            QueueChange::RangeReplayed { id, queue, from, end, expires_at } => {
                let offsets =
                    self.dead_letters_from(queue, from).take_while(|offset| *offset < end);
                self.requeue(id, offsets.collect(), expires_at);
            }
            QueueChange::Moved { offset, queues, deaths } => {
                let Some(stored) = self.messages.remove(&offset) else {
                    return;
                };
                for (queue, expires_at) in queues {
                    self.source_queues.insert(self.next_offset, stored.id.producer.queue);
                    if !deaths.is_empty() {
                        self.deaths.insert(self.next_offset, deaths.clone());
                    }
                    let copy = StoredMessage {
                        id: stored.id.in_queue(queue),
                        expires_at,
                        failures: 0,
                        publish: stored.publish.clone(),
                    };
                    self.messages.insert(self.next_offset, copy);
                    self.next_offset += 1;
                }
            }
        }
    }
}
