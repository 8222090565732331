//! The durable state of a producer, including its transactional outbox.
//!
//! Source: Richardson 2018 ("Microservices patterns"), section 3.3. Changing state and publishing
//! the corresponding event are two writes on two machines. A crash between the writes leaves the
//! state and the published events inconsistent. The outbox pattern avoids this by persisting the
//! event atomically with the state change.

use alloc::collections::BTreeMap;

use base::seen::SeenSet;
use consensus::atomic_commit::TransactionOutcome;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use serde::{Deserialize, Serialize};

use crate::{MessageId, ProducerId, Publish};

/// A strategy for publishing the event that describes a state change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum PublishStrategy {
    /// Transactional outbox: the producer persists the event atomically with the change, and
    /// retransmits the event until the broker accepts it.
    Outbox,
    /// Dual write: the producer changes its state and then publishes the event.
    StateFirst,
    /// Dual write: the producer publishes the event, and changes its state once the broker has
    /// accepted the event.
    EventFirst,
    /// The state lives in a separate database. The database and the broker participate in a
    /// [two-phase commit](super::TransactionMessage).
    TwoPhaseCommit,
}

/// The durable state of a producer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Outbox {
    /// Pending events, by ID. An event is pending until the broker accepts it or its transaction
    /// finishes.
    pub events: BTreeMap<MessageId, Publish>,
    /// Event ID of the most recent state change.
    pub last_change: Option<MessageId>,
    /// Requests that are waiting for a reply, by ID.
    pub requests: BTreeMap<MessageId, Publish>,
    /// Decisions of unfinished transactions.
    pub decisions: BTreeMap<MessageId, TransactionOutcome>,
    /// Lock table, used if this process is the database.
    pub locks: LockTable,
}

/// The durable lock table of a database. Each in-doubt transaction locks the key that it changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LockTable {
    /// Lock holder of each locked key.
    pub(super) holders: BTreeMap<Text, MessageId>,
    /// Transactions whose decision the database has applied.
    finished_transactions: SeenSet<ProducerId>,
}

impl LockTable {
    /// Locks `key` for a transaction that the database votes to commit.
    pub(super) fn lock(&mut self, key: Text, id: MessageId) {
        self.holders.insert(key, id);
    }

    /// Releases the lock of a decided transaction and records that the transaction has ended.
    pub(super) fn unlock(&mut self, id: MessageId) {
        self.holders.retain(|_, holder| *holder != id);
        self.finished_transactions.insert_from(id.producer, id.seq);
    }

    pub(super) fn is_finished(&self, id: MessageId) -> bool {
        self.finished_transactions.contains_from(id.producer, id.seq)
    }
}

/// A disk write of a producer.
#[payload]
pub enum OutboxWrite {
    /// The producer changed its state.
    #[display("change {id}{}", if event.is_some() { " with its event" } else { "" })]
    Changed {
        /// ID of the event that describes the change.
        id: MessageId,
        /// The event, if it is to be published from the outbox.
        event: Option<Publish>,
    },
    /// The broker accepted this event, or its transaction finished.
    #[display("{_0} sent")]
    Sent(MessageId),
    /// The producer sent a request that expects a reply.
    #[display("request {id}")]
    Requested {
        /// ID of the request, which the reply shares.
        id: MessageId,
        /// Request content.
        request: Publish,
    },
    /// The producer received the reply to this request, or the broker rejected the request.
    #[display("{_0} reply received")]
    Replied(MessageId),
    /// The producer started a transaction.
    #[display("transaction {id}")]
    Started {
        /// Event ID.
        id: MessageId,
        /// Event content.
        event: Publish,
    },
    /// The producer, as coordinator, decided a transaction.
    #[display("transaction {_0}: {_1}")]
    Decided(MessageId, TransactionOutcome),
    /// The database voted to commit a transaction.
    #[display("{id} locks {key}")]
    Prepared {
        /// Event ID of the transaction.
        id: MessageId,
        /// Key that the transaction changes. It stays locked until the decision arrives.
        key: Text,
    },
    /// The database learned the decision of a transaction.
    #[display("{_0} finished: {_1}")]
    Finished(MessageId, TransactionOutcome),
}

impl Disk for Outbox {
    type Write = OutboxWrite;

    fn apply(&mut self, write: OutboxWrite) {
        match write {
            OutboxWrite::Changed { id, event } => {
                self.last_change = Some(id);
                self.events.extend(event.map(|event| (id, event)));
            }
            OutboxWrite::Sent(id) => {
                self.events.remove(&id);
                self.decisions.remove(&id);
            }
            OutboxWrite::Requested { id, request } => {
                self.requests.insert(id, request);
            }
            OutboxWrite::Replied(id) => {
                self.requests.remove(&id);
            }
            OutboxWrite::Started { id, event } => {
                self.events.insert(id, event);
            }
            OutboxWrite::Decided(id, outcome) => {
                self.decisions.insert(id, outcome);
            }
            OutboxWrite::Prepared { id, key } => self.locks.lock(key, id),
            OutboxWrite::Finished(id, outcome) => {
                self.locks.unlock(id);
                if outcome == TransactionOutcome::Commit {
                    self.last_change = Some(id);
                }
            }
        }
    }
}
