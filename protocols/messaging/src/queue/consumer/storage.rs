//! The durable state of a consumer: its inbox and its outbox, which one write can update together.

use core::fmt;

use kernel::prelude::*;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Inbox, InboxEntry};
use crate::{MessageId, Outbox, OutboxWrite};

/// The durable state of a consumer or of the idempotency store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ConsumerStorage {
    pub(super) inbox: Inbox,
    pub(super) outbox: Outbox,
}

/// An atomic disk write of a consumer or of the idempotency store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConsumerWrite {
    /// A message was processed.
    Inbox(InboxEntry),
    /// The outbox changed. If the write commits a state change, the entry identifies the message
    /// that caused it.
    Outbox(Option<InboxEntry>, OutboxWrite),
}

impl Disk for ConsumerStorage {
    type Write = ConsumerWrite;

    fn apply(&mut self, write: ConsumerWrite) {
        match write {
            ConsumerWrite::Inbox(entry) => self.inbox.insert(entry),
            ConsumerWrite::Outbox(entry, write) => {
                if let Some(entry) = entry {
                    self.inbox.insert(entry);
                }
                self.outbox.apply(write);
            }
        }
    }
}

impl fmt::Display for ConsumerWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConsumerWrite::Inbox(entry) => entry.fmt(f),
            ConsumerWrite::Outbox(None, write) => write.fmt(f),
            ConsumerWrite::Outbox(Some(entry), write) => write!(f, "{entry}, {write}"),
        }
    }
}

/// Reserved message ID that starts the encoding of `ConsumerWrite::Outbox`. Most consumers write
/// only inbox entries, which start with a real ID and need no tag.
const OUTBOX_TAG: MessageId = MessageId::in_first_incarnation(NodeId::ALL, u32::MAX);

impl Serialize for ConsumerWrite {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            ConsumerWrite::Inbox(entry) => entry.serialize(serializer),
            ConsumerWrite::Outbox(entry, write) => {
                (OUTBOX_TAG, (entry, write)).serialize(serializer)
            }
        }
    }
}

impl<'de> Deserialize<'de> for ConsumerWrite {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct WriteVisitor;

        impl<'de> Visitor<'de> for WriteVisitor {
            type Value = ConsumerWrite;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a disk write of a consumer")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Self::Value, A::Error> {
                let truncated = || A::Error::custom("truncated disk write");
                let id = fields.next_element()?.ok_or_else(truncated)?;
                if id == OUTBOX_TAG {
                    let (entry, write) = fields.next_element()?.ok_or_else(truncated)?;
                    return Ok(ConsumerWrite::Outbox(entry, write));
                }
                let (key, attempt, offset) = fields.next_element()?.ok_or_else(truncated)?;
                Ok(ConsumerWrite::Inbox(InboxEntry { id, key, attempt, offset }))
            }
        }

        deserializer.deserialize_tuple(2, WriteVisitor)
    }
}

#[cfg(test)]
mod tests {
    use kernel::wire::{decode, encode};

    use super::*;
    use crate::Publish;

    #[test]
    fn writes_round_trip() {
        let id = MessageId::in_first_incarnation(NodeId(3), 7);
        let entry = InboxEntry { id: id.in_queue(2), key: "order".into(), attempt: 2, offset: 9 };
        let event = Some(Publish::with_key("paid"));
        for write in [
            ConsumerWrite::Inbox(entry.clone()),
            ConsumerWrite::Outbox(Some(entry), OutboxWrite::Changed { id, event }),
            ConsumerWrite::Outbox(None, OutboxWrite::Sent(id)),
        ] {
            assert_eq!(decode(&encode(&write)), Some(write));
        }
    }
}
