//! A publish/subscribe broker, which stores subscriptions and forwards events to subscribers.
//!
//! Source: MQTT 3.1.1. Requires fair-loss links.
//!
//! Cost without failures: one message per subscriber, plus one to the publisher if events are
//! acknowledged.
//!
//! Fault model: crash-recovery. The broker persists subscriptions and unacknowledged events.
//!
//! Limitations: at QoS 0, an event that the network drops is lost. Without persistent sessions, a
//! client that restarts loses its subscriptions and receives no more events. A broker crash resets
//! the event counts of each [`Watch`](super::Watch).

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use kernel::invariant::{Invariant, InvariantResult, NodeView};
use kernel::prelude::*;
use macros::payload;

use super::message::{Message, Published};
use super::store::{SessionChange, SessionStore};
use crate::MessageId;
use crate::publish_subscribe::{Request, Topic, WatchCounter};

/// An MQTT quality of service (QoS) level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum QoS {
    /// QoS 0: each event is sent once, without acknowledgment.
    AtMostOnce,
    /// QoS 1: each event is retransmitted until it is acknowledged.
    AtLeastOnce,
    /// QoS 2: like QoS 1, but the receiver discards duplicates, even after a crash.
    ExactlyOnce,
}

/// The behavior of the broker when an event arrives for a subscriber whose backlog is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum BacklogOverflow {
    /// The broker accepts the event, and drops it only for that subscriber, as Mosquitto does.
    DropNewest,
    /// The broker drops the subscriber's oldest queued event.
    DropOldest,
    /// The broker rejects the event, so no subscriber receives it.
    Reject,
}

/// The settings of a publish/subscribe broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BrokerSettings {
    /// Quality of service.
    pub qos: QoS,
    /// Whether subscriptions survive a crash of their client.
    pub persistent_sessions: bool,
    /// Time to wait for an acknowledgment before retransmitting.
    pub retry_interval: SimDuration,
    /// Whether to notify the publisher when a subscriber does not acknowledge an event within the
    /// retry interval.
    pub receipts: bool,
    /// Maximum number of unacknowledged notifications in flight per client. `None` means unlimited.
    pub prefetch: Option<u32>,
    /// Maximum number of pending events per client, in addition to the `prefetch` window. `None`
    /// means unlimited.
    pub max_backlog: Option<u32>,
    /// Behavior when a client's backlog is full.
    pub overflow: BacklogOverflow,
}

impl BrokerSettings {
    /// Returns the maximum number of pending events per client, including those in flight.
    fn capacity(&self) -> Option<usize> {
        Some((self.max_backlog? as usize).saturating_add(self.prefetch.unwrap_or(0) as usize))
    }
}

/// The retransmission timer for a client's unacknowledged notifications.
#[payload(Copy)]
#[display("redelivery to {_0}")]
pub struct RedeliveryTimer(pub NodeId);

/// A publish/subscribe broker, over links with the guarantee `Q`.
///
/// Marks `notification_dropped` when it drops a notification because a client's backlog is full,
/// and `broker_message_rejected` for an unexpected message. The `depth` gauge is the total number
/// of pending notifications.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker<Q> {
    settings: BrokerSettings,
    /// In-memory copy of the persisted state.
    store: SessionStore,
    /// Clients whose redelivery timer is running.
    awaiting_ack: BTreeSet<NodeId>,
    /// Event counts for watches, which notify a client only after several matching events.
    counts: WatchCounter,
    /// Last reported value of the `depth` gauge.
    reported_depth: Option<u64>,
    link: PhantomData<fn() -> Q>,
}

impl<Q> Broker<Q> {
    /// Creates a broker with no subscriptions.
    #[must_use]
    pub fn new(settings: BrokerSettings) -> Self {
        Broker {
            settings,
            store: SessionStore::default(),
            awaiting_ack: BTreeSet::new(),
            counts: WatchCounter::default(),
            reported_depth: None,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Broker<Q> {
    type Offers = Silent;
    type Needs = Link<Message, Q>;
    type Timer = RedeliveryTimer;
    type Disk = SessionStore;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.store = boot.disk;
                self.notify_all(0, fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Request { id, request } if id.producer.node == from => {
                    self.on_request(id, request, fx);
                }
                Message::Reconnect(id) if id.producer.node == from => {
                    if !self.settings.persistent_sessions && !self.store.is_stale(id) {
                        self.write(SessionChange::SessionCleared(id), fx);
                    }
                    fx.send(from, Message::Ack(id));
                    self.notify_client(from, 0, fx);
                }
                Message::NotifyAck(sequence) => {
                    if self.store.is_pending(from, sequence) {
                        self.write(SessionChange::Dequeued(from, sequence), fx);
                        self.send_next(from, fx);
                    }
                }
                _ => fx.mark("broker_message_rejected"),
            },
            Event::Timer(RedeliveryTimer(node)) => {
                self.awaiting_ack.remove(&node);
                if self.settings.receipts {
                    for (_, event) in self.store.pending(node, 0) {
                        let id = event.id;
                        fx.send(id.producer.node, Message::Missed { id, node });
                    }
                }
                self.notify_client(node, 0, fx);
            }
        }
        let depth = self.store.depth();
        if self.reported_depth.replace(depth) != Some(depth) {
            fx.gauge("depth", depth);
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::global::<Self>(
            "bounded_buffer",
            "No subscriber's backlog exceeds the limit.",
            check_bounded_buffer,
        )]
    }
}

fn check_bounded_buffer<Q: AtLeast<FairLoss>>(
    brokers: &[NodeView<'_, Broker<Q>>],
) -> InvariantResult {
    for broker in brokers.iter().filter_map(NodeView::state) {
        for node in broker.store.clients_with_backlog() {
            let backlog = broker.store.backlog(node);
            if let Some(limit) = broker.settings.capacity().filter(|limit| backlog > *limit) {
                let node = node.named();
                return Err(format!(
                    "{node} has {backlog} pending events, but the limit is {limit}"
                ));
            }
        }
    }
    Ok(())
}

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    fn on_request(&mut self, id: MessageId, request: Request, fx: &mut impl Effects<Self>) {
        let first_sequence = self.store.next_sequence();
        let is_duplicate = match request {
            Request::Publish { .. } => {
                self.settings.qos != QoS::AtLeastOnce && self.store.has_published(id)
            }
            Request::Subscribe(_) | Request::Unsubscribe(_) | Request::Watch(_) => {
                self.store.is_stale(id)
            }
        };
        if !is_duplicate {
            match request {
                Request::Publish { topic, retain } => {
                    let Some(skipped) = self.reserve_capacity(&topic, fx) else {
                        return fx.send(id.producer.node, Message::Rejected(id));
                    };
                    let event = Published { id, topic };
                    if retain {
                        self.write(SessionChange::Retained(event.clone()), fx);
                    }
                    // A duplicate event does not count toward a watch.
                    let watchers = if self.store.has_published(id) {
                        BTreeSet::new()
                    } else {
                        self.triggered_watchers(&event.topic, fx)
                    };
                    if self.settings.qos == QoS::AtMostOnce {
                        let subscribers = self.store.subscribers(&event.topic).into_iter();
                        for node in subscribers.chain(watchers) {
                            Self::send(node, first_sequence, event.clone(), fx);
                        }
                        return;
                    }
                    let change = if skipped.is_empty() {
                        SessionChange::Published(event.clone())
                    } else {
                        SessionChange::PublishedExcept(event.clone(), skipped)
                    };
                    self.write(change, fx);
                    for node in watchers {
                        self.enqueue_for(node, event.clone(), fx);
                    }
                }
                Request::Watch(watch) => self.write(SessionChange::WatchAdded(id, watch), fx),
                Request::Subscribe(pattern) => {
                    let node = id.producer.node;
                    let retained = self.store.retained(&pattern);
                    for event in retained {
                        match self.settings.qos {
                            QoS::AtMostOnce => Self::send(node, first_sequence, event, fx),
                            _ => self.enqueue_for(node, event, fx),
                        }
                    }
                    self.write(SessionChange::Subscribed(id, pattern), fx);
                }
                Request::Unsubscribe(pattern) => {
                    self.write(SessionChange::Unsubscribed(id, pattern), fx)
                }
            }
        }
        fx.send(id.producer.node, Message::Ack(id));
        if self.store.next_sequence() > first_sequence {
            self.notify_all(first_sequence, fx);
        }
    }

    /// Counts an event on `topic` toward all matching watches. Returns the clients whose watches
    /// reach their threshold.
    fn triggered_watchers(
        &mut self,
        topic: &Topic,
        fx: &mut impl Effects<Self>,
    ) -> BTreeSet<NodeId> {
        let mut triggered = BTreeSet::new();
        for (node, watch) in self.store.watches(topic) {
            if self.counts.record(node, &watch, &topic.name, fx.now()) {
                triggered.insert(node);
            }
        }
        triggered
    }

    /// Applies the overflow policy to the subscribers of `topic` whose backlogs are full. Returns
    /// the subscribers that do not receive the event, or `None` if the event must be rejected.
    fn reserve_capacity(
        &mut self,
        topic: &Topic,
        fx: &mut impl Effects<Self>,
    ) -> Option<Vec<NodeId>> {
        if self.settings.max_backlog.is_none() {
            return Some(Vec::new());
        }
        let mut full_clients = self.store.subscribers(topic);
        full_clients.retain(|node| self.is_full(*node));
        match self.settings.overflow {
            BacklogOverflow::Reject if !full_clients.is_empty() => return None,
            BacklogOverflow::DropOldest => {
                full_clients.drain(..).for_each(|node| self.drop_oldest(node, fx))
            }
            _ => full_clients.iter().for_each(|_| fx.mark("notification_dropped")),
        }
        Some(full_clients)
    }

    /// Returns `true` if the client's backlog has reached its capacity.
    fn is_full(&self, node: NodeId) -> bool {
        let capacity = self.settings.capacity();
        capacity.is_some_and(|capacity| self.store.backlog(node) >= capacity)
    }

    /// Drops the client's oldest notification beyond the prefetch window. Dropping a notification
    /// in flight would not stop it from reaching the client.
    fn drop_oldest(&mut self, node: NodeId, fx: &mut impl Effects<Self>) {
        let pending = self.store.pending(node, 0);
        let in_flight = self.settings.prefetch.map_or(0, |limit| limit as usize);
        let oldest = pending.get(in_flight);
        if let Some((sequence, _)) = oldest {
            fx.mark("notification_dropped");
            self.write(SessionChange::Dequeued(node, *sequence), fx);
        }
    }

    /// Queues a notification for a single client. If the client's backlog is full, the overflow
    /// policy determines whether the new or an old notification is dropped. The request that caused
    /// the notification is never rejected.
    fn enqueue_for(&mut self, node: NodeId, event: Published, fx: &mut impl Effects<Self>) {
        if self.is_full(node) {
            if self.settings.overflow != BacklogOverflow::DropOldest {
                return fx.mark("notification_dropped");
            }
            self.drop_oldest(node, fx);
        }
        self.write(SessionChange::Queued(node, event), fx);
    }

    /// Sends the notification that enters the client's prefetch window after an acknowledgment, if
    /// any.
    fn send_next(&self, node: NodeId, fx: &mut impl Effects<Self>) {
        let last_index = self.settings.prefetch.and_then(|limit| limit.checked_sub(1));
        let next = last_index.and_then(|last_index| {
            self.store.pending(node, 0).into_iter().nth(last_index as usize)
        });
        if let Some((sequence, event)) = next {
            Self::send(node, sequence, event, fx);
        }
    }

    /// Sends all clients their pending notifications, starting at `first_sequence`.
    fn notify_all(&mut self, first_sequence: u64, fx: &mut impl Effects<Self>) {
        for node in self.store.clients_with_backlog() {
            self.notify_client(node, first_sequence, fx);
        }
    }

    /// Sends a client its pending notifications, starting at `first_sequence` and stopping at the
    /// prefetch limit. Starts the client's redelivery timer.
    fn notify_client(&mut self, node: NodeId, first_sequence: u64, fx: &mut impl Effects<Self>) {
        let pending = self.store.pending(node, first_sequence);
        if !pending.is_empty() && self.awaiting_ack.insert(node) {
            fx.arm(RedeliveryTimer(node), self.settings.retry_interval);
        }
        let earlier_pending = self.store.backlog(node) - pending.len();
        let limit = self.settings.prefetch.map_or(usize::MAX, |limit| limit as usize);
        for (sequence, event) in pending.into_iter().take(limit.saturating_sub(earlier_pending)) {
            Self::send(node, sequence, event, fx);
        }
    }

    fn send(node: NodeId, sequence: u64, event: Published, fx: &mut impl Effects<Self>) {
        fx.send(node, Message::Notify { sequence, event });
    }

    /// Persists a change and applies it to the in-memory state.
    fn write(&mut self, change: SessionChange, fx: &mut impl Effects<Self>) {
        fx.persist(change.clone());
        self.store.apply(change);
    }
}
