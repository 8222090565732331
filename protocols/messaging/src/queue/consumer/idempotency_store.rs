//! An idempotency store: an inbox that all consumers share, on a separate node.
//!
//! Source: Richardson 2018 ("Microservices patterns"), section 3.3.6, on the idempotent consumer.
//!
//! Cost without failures: 2 messages per delivery with [`StoreMode::Transactional`], and 4 with
//! [`StoreMode::CheckThenAct`].
//!
//! Fault model: crash-recovery. Consumers block while the store is down.

use alloc::boxed::Box;

use kernel::prelude::*;

use super::super::message::ConsumerMessage;
use super::{Consumer, ConsumerTimer, ConsumerWrite, Step};

/// The relation between the effect of a message and the record of its ID in the idempotency store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum StoreMode {
    /// The store is the consumers' database. One transaction inserts the ID under a unique
    /// constraint, applies the effect and writes its event to the outbox.
    Transactional,
    /// The effect is outside the store. A consumer looks up the ID, applies the effect and then
    /// records the ID. A crash or a redelivery between these steps duplicates the effect.
    CheckThenAct,
}

/// The settings of the idempotency store and its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StoreSettings {
    /// Node that runs the store.
    pub node: NodeId,
    /// Relation between an effect and its record.
    pub mode: StoreMode,
    /// Time to wait for a response before retransmitting a request.
    pub retry_interval: SimDuration,
}

impl<Q: AtLeast<FairLoss>> Consumer<Q> {
    pub(super) fn store_mode(&self) -> Option<StoreMode> {
        self.settings.store.map(|store| store.mode)
    }

    pub(super) fn is_store(&self, node: NodeId) -> bool {
        self.settings.store.is_some_and(|store| store.node == node)
    }

    /// Handles a consumer's request, if this node is the store.
    pub(super) fn on_store_request(
        &mut self,
        from: NodeId,
        msg: ConsumerMessage,
        fx: &mut impl Effects<Self>,
    ) {
        let response = match msg {
            ConsumerMessage::Lookup { id, request } => {
                let found = self.inbox.contains(id);
                ConsumerMessage::LookupResponse { request, found }
            }
            ConsumerMessage::Record { entry, event } => {
                let id = entry.id;
                match (self.store_mode(), self.inbox.contains(id)) {
                    (Some(StoreMode::Transactional), true) => fx.mark("inbox_duplicate"),
                    (Some(StoreMode::Transactional), false) => {
                        self.commit(entry, event.map(|event| *event), fx);
                    }
                    (_, true) => (),
                    (_, false) => {
                        self.inbox.insert(entry.clone());
                        fx.persist(ConsumerWrite::Inbox(entry));
                    }
                }
                ConsumerMessage::Recorded(id)
            }
            _ => return fx.mark("broker_message_rejected"),
        };
        fx.send(from, Either::Right(response));
    }

    /// Sends or retransmits the request that the current step waits for.
    pub(super) fn call_store(&self, fx: &mut impl Effects<Self>) {
        let (Some(store), Some(job)) = (self.settings.store, self.buffer.front()) else {
            return;
        };
        let msg = match self.step {
            Some(Step::Lookup) => ConsumerMessage::Lookup {
                id: job.delivery.id,
                request: (self.incarnation, self.lookup_count),
            },
            Some(Step::Record) => ConsumerMessage::Record {
                entry: (&job.delivery).into(),
                event: match store.mode {
                    StoreMode::Transactional => self.settings.emits.clone().map(Box::new),
                    StoreMode::CheckThenAct => None,
                },
            },
            _ => return,
        };
        fx.send(store.node, Either::Right(msg));
        fx.arm(ConsumerTimer::StoreTimeout, store.retry_interval);
    }

    /// Handles a response from the store. Ignores responses to earlier requests.
    pub(super) fn on_store_response(&mut self, msg: &ConsumerMessage, fx: &mut impl Effects<Self>) {
        let current = self.buffer.front().map(|job| job.delivery.id);
        match (self.step, msg) {
            (Some(Step::Lookup), &ConsumerMessage::LookupResponse { request, found })
                if request == (self.incarnation, self.lookup_count) =>
            {
                fx.disarm(ConsumerTimer::StoreTimeout);
                if found {
                    fx.mark("inbox_duplicate");
                    self.complete_job(fx);
                } else {
                    self.start_work(fx);
                }
            }
            (Some(Step::Record), &ConsumerMessage::Recorded(id)) if Some(id) == current => {
                fx.disarm(ConsumerTimer::StoreTimeout);
                self.complete_job(fx);
            }
            _ => (),
        }
    }
}
