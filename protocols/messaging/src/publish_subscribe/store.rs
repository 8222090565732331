//! The durable state of a publish/subscribe broker.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::message::Published;
use crate::publish_subscribe::{Topic, TopicFilter, Watch};
use crate::{MessageId, ProducerId};

/// The subscriptions, retained events and pending notifications of a broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SessionStore {
    subscriptions: BTreeMap<NodeId, BTreeSet<TopicFilter>>,
    watches: BTreeMap<NodeId, BTreeSet<Watch>>,
    /// Latest retained event of each topic.
    retained: BTreeMap<Text, Published>,
    /// Unacknowledged notifications, by client and sequence number.
    pending: BTreeMap<NodeId, BTreeMap<u64, Published>>,
    /// Total number of entries in `pending`.
    depth: u64,
    /// Sequence number of the next notification.
    next_sequence: u64,
    /// IDs of the published events, for deduplication.
    published_ids: SeenSet<ProducerId>,
    /// ID of each client's latest subscription request.
    last_request: BTreeMap<NodeId, MessageId>,
}

/// A change to the store. The `MessageId` in a variant is the ID of the request, and it identifies
/// the client that made the request.
#[payload]
pub enum SessionChange {
    /// A client subscribed to a topic filter.
    #[display("{_0} subscribed to {_1}")]
    Subscribed(MessageId, TopicFilter),
    /// A client unsubscribed from a topic filter.
    #[display("{_0} unsubscribed from {_1}")]
    Unsubscribed(MessageId, TopicFilter),
    /// An event was published, and a notification was queued for each subscriber.
    #[display("{} published", _0.id)]
    Published(Published),
    /// An event was retained for future subscribers.
    #[display("{} retained", _0.id)]
    Retained(Published),
    /// A notification was queued for one client.
    #[display("{} queued for {_0}", _1.id)]
    Queued(NodeId, Published),
    /// A client's notification with the given sequence number was acknowledged or dropped.
    #[display("notification {_1} dequeued for {_0}")]
    Dequeued(NodeId, u64),
    /// A client reconnected with a clean session, which discards its subscriptions and pending
    /// notifications.
    #[display("{_0} cleared the session")]
    SessionCleared(MessageId),
    /// A client registered a watch, which notifies it only after several matching events.
    #[display("{_0} watches {_1}")]
    WatchAdded(MessageId, Watch),
    /// An event was published, and a notification was queued for each subscriber except those
    /// listed.
    #[display("{} published, except to full backlogs", _0.id)]
    PublishedExcept(Published, Vec<NodeId>),
}

impl SessionStore {
    /// Returns `true` if the event `id` was already published. The broker uses this check to detect
    /// retransmissions.
    #[must_use]
    pub fn has_published(&self, id: MessageId) -> bool {
        self.published_ids.contains_from(id.producer, id.seq)
    }

    /// Returns `true` if the subscription request `id` is a duplicate or has been superseded. A
    /// client makes such requests one at a time, so a request is stale if the broker has already
    /// handled one with the same or a higher ID. Requests from earlier incarnations are stale too.
    #[must_use]
    pub fn is_stale(&self, id: MessageId) -> bool {
        let last = self.last_request.get(&id.producer.node);
        last.is_some_and(|last| id <= *last)
    }

    /// Returns the clients with a subscription that matches `topic`, in ascending order.
    #[must_use]
    pub fn subscribers(&self, topic: &Topic) -> Vec<NodeId> {
        let is_match = |patterns: &BTreeSet<TopicFilter>| patterns.iter().any(|p| p.matches(topic));
        let subscribers = self.subscriptions.iter();
        let subscribers = subscribers.filter(|(_, patterns)| is_match(patterns));
        subscribers.map(|(node, _)| *node).collect()
    }

    /// Returns the watches that match `topic`, with their clients. Omits clients that also
    /// subscribe to the topic, because they receive every event.
    #[must_use]
    pub fn watches(&self, topic: &Topic) -> Vec<(NodeId, Watch)> {
        let subscribers = self.subscribers(topic);
        let watches = self.watches.iter();
        let watches = watches.filter(|(node, _)| subscribers.binary_search(node).is_err());
        let watches =
            watches.flat_map(|(node, entries)| entries.iter().map(|watch| (*node, watch)));
        let watches = watches.filter(|(_, watch)| watch.pattern.matches(topic));
        watches.map(|(node, watch)| (node, watch.clone())).collect()
    }

    /// Returns the retained events whose topics match `pattern`.
    #[must_use]
    pub fn retained(&self, pattern: &TopicFilter) -> Vec<Published> {
        let retained = self.retained.values();
        let matching = retained.filter(|event| pattern.matches(&event.topic));
        matching.cloned().collect()
    }

    /// Returns the clients that have pending notifications.
    #[must_use]
    pub fn clients_with_backlog(&self) -> Vec<NodeId> {
        self.pending.keys().copied().collect()
    }

    /// Returns the number of pending notifications of a client.
    #[must_use]
    pub fn backlog(&self, node: NodeId) -> usize {
        self.pending.get(&node).map_or(0, BTreeMap::len)
    }

    /// Returns the total number of pending notifications.
    #[must_use]
    pub const fn depth(&self) -> u64 {
        self.depth
    }

    /// Returns a client's pending notifications with sequence numbers of at least `from`.
    #[must_use]
    pub fn pending(&self, node: NodeId, from: u64) -> Vec<(u64, Published)> {
        let entries = self.pending.get(&node).into_iter();
        let entries = entries.flat_map(|entries| entries.range(from..));
        entries.map(|(sequence, event)| (*sequence, event.clone())).collect()
    }

    /// Returns `true` if the client has a pending notification with the given sequence number.
    #[must_use]
    pub fn is_pending(&self, node: NodeId, sequence: u64) -> bool {
        let entries = self.pending.get(&node);
        entries.is_some_and(|entries| entries.contains_key(&sequence))
    }

    /// Returns the sequence number that the next notification will get.
    #[must_use]
    pub const fn next_sequence(&self) -> u64 {
        self.next_sequence
    }

    /// Queues a notification of `event` for each subscriber that is not in `skipped`.
    fn publish(&mut self, event: &Published, skipped: &[NodeId]) {
        self.published_ids.insert_from(event.id.producer, event.id.seq);
        for node in self.subscribers(&event.topic) {
            if !skipped.contains(&node) {
                self.apply(SessionChange::Queued(node, event.clone()));
            }
        }
    }

    /// Records `id` as the latest subscription request of its client, and returns that client.
    fn record_request(&mut self, id: MessageId) -> NodeId {
        self.last_request.insert(id.producer.node, id);
        id.producer.node
    }
}

impl Disk for SessionStore {
    type Write = SessionChange;

    fn apply(&mut self, change: SessionChange) {
        match change {
            SessionChange::Subscribed(id, pattern) => {
                let node = self.record_request(id);
                self.subscriptions.entry(node).or_default().insert(pattern);
            }
            SessionChange::WatchAdded(id, watch) => {
                let node = self.record_request(id);
                self.watches.entry(node).or_default().insert(watch);
            }
            SessionChange::Unsubscribed(id, pattern) => {
                let node = self.record_request(id);
                if let Some(patterns) = self.subscriptions.get_mut(&node) {
                    patterns.remove(&pattern);
                }
            }
            SessionChange::Published(event) => self.publish(&event, &[]),
            SessionChange::PublishedExcept(event, skipped) => self.publish(&event, &skipped),
            SessionChange::Retained(event) => {
                let retained_id =
                    self.retained.get(&event.topic.name).map(|retained_id| retained_id.id);
                // A late duplicate must not replace a newer event from the same publisher.
                let is_newest = retained_id.is_none_or(|retained_id| {
                    retained_id.producer.node != event.id.producer.node || retained_id <= event.id
                });
                if is_newest {
                    self.retained.insert(event.topic.name.clone(), event);
                }
            }
            SessionChange::Queued(node, event) => {
                let entries = self.pending.entry(node).or_default();
                entries.insert(self.next_sequence, event);
                self.next_sequence += 1;
                self.depth += 1;
            }
            SessionChange::Dequeued(node, sequence) => {
                if let Some(entries) = self.pending.get_mut(&node) {
                    self.depth -= u64::from(entries.remove(&sequence).is_some());
                    if entries.is_empty() {
                        self.pending.remove(&node);
                    }
                }
            }
            SessionChange::SessionCleared(id) => {
                let node = self.record_request(id);
                self.subscriptions.remove(&node);
                self.watches.remove(&node);
                self.depth -= self.backlog(node) as u64;
                self.pending.remove(&node);
            }
        }
    }
}
