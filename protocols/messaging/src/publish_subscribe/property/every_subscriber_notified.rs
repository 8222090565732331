//! The `every_subscriber_notified` and `every_miss_reported` properties.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Description, Exempt, FailurePattern, Moment, Obligations, Observation, Property,
    RunEnd, Violation,
};
use kernel::time::SimTime;

use crate::MessageId;
use crate::publish_subscribe::port::{Indication, PubSub, Request};
use crate::publish_subscribe::{Topic, TopicFilter};

/// Checks that a correct client that is subscribed to a topic when an event is published on it
/// eventually receives the event.
///
/// A subscription starts with `Subscribed` and survives crashes of its client. It ends with the
/// request to unsubscribe. Notifications that are still in flight at that time need not arrive. An
/// event requires no notification if the broker rejects it, or if its publisher crashes before the
/// event is accepted. A Byzantine publisher counts as crashed, and a Byzantine subscriber as
/// unsubscribed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct EverySubscriberNotified {
    /// Whether reporting a missed notification to the publisher also discharges the obligation.
    allows_reported_miss: bool,
    failures: FailurePattern,
    subscriptions: BTreeMap<NodeId, BTreeSet<TopicFilter>>,
    /// The number of pending unsubscribe requests per client and filter. While one is pending, a
    /// `Subscribed` indication is stale.
    pending_unsubscribes: BTreeMap<(NodeId, TopicFilter), u32>,
    /// The pending notifications by event and subscriber, each with its topic.
    obligations: Obligations<(MessageId, NodeId), Topic>,
    /// The events whose publishers have not received a confirmation or rejection yet.
    unconfirmed: BTreeSet<MessageId>,
    notified: u64,
}

impl EverySubscriberNotified {
    /// Creates the checker for `every_miss_reported`: either the subscriber eventually receives the
    /// event, or the publisher is notified of the miss. The property applies only to the events of
    /// correct publishers, but it includes subscribers that crash permanently.
    #[must_use]
    pub fn allowing_reported_misses() -> Self {
        EverySubscriberNotified { allows_reported_miss: true, ..Self::default() }
    }

    /// Returns the publication time of each notification that a correct subscriber has not
    /// received.
    pub(super) fn pending_since(&self) -> impl Iterator<Item = SimTime> {
        self.obligations
            .iter()
            .filter(|it| self.failures.will_be_correct(it.node))
            .map(|it| it.since.at)
    }

    fn on_indication(&mut self, node: NodeId, indication: &Indication, moment: Moment) {
        match indication {
            Indication::Subscribed(filter) => {
                if !self.pending_unsubscribes.contains_key(&(node, filter.clone())) {
                    let own = self.subscriptions.entry(node).or_default();
                    own.insert(filter.clone());
                }
            }
            Indication::Unsubscribed(filter) => {
                let key = (node, filter.clone());
                if let Some(pending) =
                    self.pending_unsubscribes.remove(&key).filter(|pending| *pending > 1)
                {
                    self.pending_unsubscribes.insert(key, pending - 1);
                }
            }
            Indication::Published { id, topic } => {
                self.unconfirmed.insert(*id);
                for (subscriber, filters) in &self.subscriptions {
                    if filters.iter().any(|filter| filter.matches(topic)) {
                        let key = (*id, *subscriber);
                        self.obligations.add(key, moment, *subscriber, topic.clone());
                    }
                }
            }
            Indication::Accepted(id) => {
                self.unconfirmed.remove(id);
            }
            Indication::Notified { id, .. } => {
                self.notified += u64::from(self.obligations.discharge(&(*id, node), moment));
            }
            Indication::Missed { id, node } => {
                if self.allows_reported_miss {
                    self.notified += u64::from(self.obligations.discharge(&(*id, *node), moment));
                }
            }
            Indication::Rejected(refused) => {
                self.unconfirmed.remove(refused);
                self.obligations.retain(|(id, _), _| id != refused);
            }
            Indication::Watching(_) => (),
        }
    }

    /// Ends a subscription and cancels its pending notifications, unless another subscription of
    /// the client also matches them.
    fn on_unsubscribe(&mut self, node: NodeId, filter: &TopicFilter) {
        *self.pending_unsubscribes.entry((node, filter.clone())).or_default() += 1;
        if let Some(own) = self.subscriptions.get_mut(&node) {
            own.remove(filter);
            self.obligations.retain(|_, obligation| {
                obligation.node != node || own.iter().any(|filter| filter.matches(&obligation.data))
            });
        }
    }

    /// Discards the pending unsubscribe requests and the unconfirmed events of a client that has
    /// lost its state.
    fn discard_pending(&mut self, client: NodeId) {
        self.pending_unsubscribes.retain(|(node, _), _| *node != client);
        let unconfirmed = &self.unconfirmed;
        self.obligations
            .retain(|(id, _), _| id.producer.node != client || !unconfirmed.contains(id));
        self.unconfirmed.retain(|id| id.producer.node != client);
    }
}

impl Property<PubSub> for EverySubscriberNotified {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, PubSub>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        self.obligations.observe(moment, observation, Exempt::Untrusted);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, indication) => {
                self.on_indication(node, indication, moment)
            }
            Observation::Requested(node, Request::Unsubscribe(filter)) => {
                self.on_unsubscribe(node, filter)
            }
            Observation::Crashed(node) => self.discard_pending(node),
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.discard_pending(node);
                self.subscriptions.remove(&node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let failures = &self.failures;
        self.obligations.retain(|(id, _), obligation| match self.allows_reported_miss {
            true => failures.is_correct(id.producer.node),
            false => failures.is_correct(obligation.node),
        });
        let held = CheckResult::held(self.notified, "notification");
        self.obligations.finish(end, "notification", held, |(id, node), _, status| {
            let status = status.describe("received it", "did not receive it");
            Description::about(id, format!("{id} was published, and {} {status}", node.named()))
        })
    }
}
