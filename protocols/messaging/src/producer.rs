//! A producer, which retransmits each message until the broker confirms it.
//!
//! Source: RabbitMQ's publisher confirms; Kafka's `acks`, `max.in.flight.requests`, `batch.size`
//! and `linger.ms`. Requires fair-loss links.
//!
//! Cost without failures: 2 messages and two message delays per message or batch.
//!
//! Fault model: crash-recovery.
//!
//! Limitations: a crash loses all unconfirmed messages that are not in the producer's [`Outbox`].
//! The broker may or may not have received those messages. If several messages are in flight and
//! one is lost, its retransmission arrives out of order.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::marker::PhantomData;

use consensus::atomic_commit::Coordinator;
use kernel::prelude::*;
use kernel::text::Text;
use links::BatchConfig;
use macros::payload;

use super::message::ProducerMessage;
use super::outbox::{LockTable, Outbox, OutboxWrite, PublishStrategy};
use crate::{
    MessageBody, MessageEvent, MessageId, Messaging, MessagingRequest, ProducerId, Publish,
};

/// The settings of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ProducerSettings {
    /// Broker to publish to.
    pub broker: NodeId,
    /// Mirror of the broker. Retransmissions go to both the broker and the mirror.
    pub mirror: Option<NodeId>,
    /// Whether to wait for publisher confirms. If `false`, the producer sends each message once and
    /// treats it as accepted. Events that describe state changes always wait for a confirm.
    pub await_confirms: bool,
    /// Time to wait for a confirm before retransmitting.
    pub retry_interval: SimDuration,
    /// Maximum number of unconfirmed messages or batches. `None` means unlimited.
    pub max_in_flight: Option<u32>,
    /// Batching settings. If `None`, each message is sent immediately.
    pub batching: Option<BatchConfig>,
    /// Strategy for publishing the events that describe state changes.
    pub strategy: PublishStrategy,
    /// Database that holds the producer's state, for two-phase commit.
    pub database: Option<NodeId>,
    /// Whether to persist pending requests, so that the producer can match their replies after a
    /// crash.
    pub persist_requests: bool,
    /// Size of the `DetailsResponse` that a consumer receives for a thin event.
    pub details_size: MessageBody,
}

impl ProducerSettings {
    /// Returns the participants of a transaction: the database, if it is a separate node, and the
    /// broker.
    pub(super) fn participants(&self) -> impl ExactSizeIterator<Item = NodeId> + use<> {
        let database = self.database.unwrap_or(self.broker);
        let duplicates = usize::from(database == self.broker);
        [database, self.broker].into_iter().skip(duplicates)
    }
}

/// The send timer of a message. It fires when the linger time or the retransmission timeout has
/// elapsed.
#[payload(Copy)]
#[display("send timeout {_0}")]
pub struct SendTimer(pub MessageId);

/// A producer, over links with the guarantee `Q`. `M` is the type of the other messages that the
/// links carry.
///
/// Marks `reply_unknown` for a reply to an unknown request, and `broker_message_rejected` for an
/// unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Producer<M, Q> {
    pub(super) settings: ProducerSettings,
    pub(super) incarnation: u32,
    /// Sequence number of the next request.
    pub(super) next_sequence: u32,
    /// Batches in flight, keyed by the ID of their first message.
    pub(super) unconfirmed: BTreeMap<MessageId, Vec<(MessageId, MessagingRequest)>>,
    /// Requests that have not been sent yet.
    pub(super) unsent: VecDeque<(MessageId, MessagingRequest)>,
    /// Whether the linger time of the first unsent request has elapsed.
    pub(super) linger_elapsed: bool,
    /// Requests that are waiting for a reply.
    pub(super) awaiting_reply: BTreeSet<MessageId>,
    /// Transactions that this producer coordinates.
    pub(super) transactions: BTreeMap<MessageId, Coordinator>,
    /// Locked keys, if this node is the database. Changes that wait for a lock are in `blocked`.
    pub(super) locks: LockTable,
    pub(super) blocked: VecDeque<(MessageId, Text)>,
    link: PhantomData<fn() -> (M, Q)>,
}

impl<M, Q> Producer<M, Q> {
    /// Creates a producer with no pending messages.
    #[must_use]
    pub fn new(settings: ProducerSettings) -> Self {
        Producer {
            settings,
            incarnation: 0,
            next_sequence: 0,
            unconfirmed: BTreeMap::new(),
            unsent: VecDeque::new(),
            linger_elapsed: false,
            awaiting_reply: BTreeSet::new(),
            transactions: BTreeMap::new(),
            locks: LockTable::default(),
            blocked: VecDeque::new(),
            link: PhantomData,
        }
    }
}

impl<M, Q> Protocol for Producer<M, Q>
where
    M: Payload,
    Q: AtLeast<FairLoss>,
{
    type Offers = Messaging;
    type Needs = Link<Either<ProducerMessage, M>, Q>;
    type Timer = SendTimer;
    type Disk = Outbox;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(request) => self.on_request(request, fx),
            Event::Indication(Arrival {
                from,
                msg: Either::Left(ProducerMessage::Confirm { id, status }),
            }) if self.is_broker(from) => {
                if from != self.settings.broker {
                    self.settings.mirror = Some(self.settings.broker);
                    self.settings.broker = from;
                }
                self.on_confirm(id, status, fx);
            }
            Event::Indication(Arrival {
                from,
                msg: Either::Left(ProducerMessage::Reply { offset, id }),
            }) if self.is_broker(from) => {
                self.on_reply(id.in_queue(0), fx);
                fx.send(from, Either::Left(ProducerMessage::ReplyAck { offset, id }));
            }
            Event::Indication(Arrival {
                from,
                msg: Either::Left(ProducerMessage::DetailsRequest(id)),
            }) => fx.send(
                from,
                Either::Left(ProducerMessage::DetailsResponse(id, self.settings.details_size)),
            ),
            Event::Indication(Arrival {
                from,
                msg: Either::Left(ProducerMessage::Transaction { id, step }),
            }) => {
                if self.settings.database == Some(fx.me()) && id.producer.node == from {
                    self.on_coordinator_message(id, step, fx);
                } else if self.settings.participants().any(|node| node == from) {
                    self.on_participant_response(from, id, &step, fx);
                }
            }
            Event::Indication(_) => fx.mark("broker_message_rejected"),
            Event::Timer(SendTimer(id)) if self.unconfirmed.contains_key(&id) => {
                self.send(id, fx);
                if let (Some(mirror), Some(msg)) = (self.settings.mirror, self.build_message(id)) {
                    fx.send(mirror, Either::Left(msg));
                }
            }
            Event::Timer(SendTimer(_)) => {
                self.linger_elapsed = true;
                self.send_pending(fx);
            }
        }
    }
}

impl<M: Payload, Q: AtLeast<FairLoss>> Producer<M, Q> {
    fn is_broker(&self, node: NodeId) -> bool {
        node == self.settings.broker || Some(node) == self.settings.mirror
    }

    /// Restores the persisted state and resends the unconfirmed events and pending requests in the
    /// outbox.
    fn on_boot(&mut self, boot: Boot<Outbox>, fx: &mut impl Effects<Self>) {
        self.incarnation = boot.incarnation;
        // The producer may have crashed after it persisted the change but before it reported the
        // commit.
        if let Some(last_change) = boot.disk.last_change {
            fx.indicate(MessageEvent::Committed(last_change));
        }
        self.locks = boot.disk.locks;
        if self.settings.strategy == PublishStrategy::TwoPhaseCommit {
            self.recover_transactions(&boot.disk.events, &boot.disk.decisions, fx);
        }
        if self.settings.database == Some(fx.me()) {
            self.report_in_doubt(fx);
        }
        self.awaiting_reply = boot.disk.requests.keys().copied().collect();
        let events = boot.disk.events.into_iter();
        let events = events.map(|(id, event)| (id, MessagingRequest::Change(event)));
        let requests = boot.disk.requests.into_iter();
        let requests = requests.map(|(id, request)| (id, MessagingRequest::Publish(request)));
        let recovered_requests: BTreeMap<MessageId, MessagingRequest> =
            events.chain(requests).collect();
        for (id, request) in recovered_requests {
            self.enqueue(id, request, fx);
        }
        self.send_pending(fx);
    }

    fn on_request(&mut self, request: MessagingRequest, fx: &mut impl Effects<Self>) {
        let producer = ProducerId { node: fx.me(), incarnation: self.incarnation, queue: 0 };
        let seq = self.next_sequence;
        self.next_sequence += 1;
        let id = MessageId { producer, seq };
        // Report the ID before the write. If the producer crashes after the write, its next
        // incarnation publishes the event with this ID.
        if !matches!(request, MessagingRequest::Replay(_)) {
            fx.indicate(MessageEvent::Published(id));
        }
        if let MessagingRequest::Change(event) = &request {
            fx.indicate(MessageEvent::Announced(id));
            match self.settings.strategy {
                PublishStrategy::Outbox => Self::commit_change(id, Some(event.clone()), fx),
                PublishStrategy::StateFirst => Self::commit_change(id, None, fx),
                PublishStrategy::EventFirst => (),
                PublishStrategy::TwoPhaseCommit => {
                    let event = event.clone();
                    fx.persist(OutboxWrite::Started { id, event });
                }
            }
        }
        if let MessagingRequest::Publish(publish) = &request
            && publish.reply_to().is_some()
        {
            self.awaiting_reply.insert(id);
            if self.settings.persist_requests {
                let request = publish.clone();
                fx.persist(OutboxWrite::Requested { id, request });
            }
            fx.indicate(MessageEvent::Requested(id));
        }
        self.enqueue(id, request, fx);
        self.send_pending(fx);
    }

    /// Handles a reply. Ignores duplicates and replies to requests that were lost in a crash.
    fn on_reply(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        if !self.awaiting_reply.remove(&id) {
            return fx.mark("reply_unknown");
        }
        fx.indicate(MessageEvent::Replied(id));
        if self.settings.persist_requests {
            fx.persist(OutboxWrite::Replied(id));
        }
    }

    /// Persists a state change, atomically with its outbox event if there is one, and reports the
    /// commit.
    pub(super) fn commit_change(
        id: MessageId,
        event: Option<Publish>,
        fx: &mut impl Effects<Self>,
    ) {
        fx.persist(OutboxWrite::Changed { id, event });
        fx.indicate(MessageEvent::Committed(id));
    }
}
