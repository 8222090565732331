//! The `every_subscriber_notified` and `every_miss_told` properties.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};

use crate::messaging::MessageId;
use crate::publish_subscribe::port::{Indication, PubSub, Request};
use crate::publish_subscribe::{Topic, TopicFilter};

/// Checks that a correct client that is subscribed to a topic when an event is published on it eventually receives the
/// event.
///
/// A subscription starts with `Subscribed` and survives crashes of its client. It ends with the request to unsubscribe,
/// which also waives the notifications in flight. An event requires no notification if the broker rejects it, or if its
/// publisher crashes before it is accepted. A Byzantine publisher counts as crashed, and a Byzantine subscriber as
/// unsubscribed.
#[derive(Clone, Debug, Default, Hash)]
pub struct EverySubscriberNotified {
    /// Whether reporting a missed notification to the publisher also discharges the obligation.
    or_told: bool,
    failures: FailurePattern,
    subscriptions: BTreeMap<NodeId, BTreeSet<TopicFilter>>,
    /// The number of pending unsubscribe requests per client and filter. While one is pending, a `Subscribed`
    /// indication is stale.
    leaving: BTreeMap<(NodeId, TopicFilter), u32>,
    /// The pending notifications by event and subscriber, each with its topic.
    owed: Obligations<(MessageId, NodeId), Topic>,
    /// The events whose publishers have not received a confirmation or rejection yet.
    unanswered: BTreeSet<MessageId>,
    notified: u64,
}

impl EverySubscriberNotified {
    /// Creates the checker for `every_miss_told`: either the subscriber eventually receives the event, or the publisher
    /// is notified of the miss. The property applies only to the events of correct publishers, but it includes
    /// subscribers that crash permanently.
    #[must_use]
    pub fn or_publisher_told() -> Self {
        EverySubscriberNotified {
            or_told: true,
            ..Self::default()
        }
    }

    fn on_notice(&mut self, node: NodeId, said: &Indication, moment: Moment) {
        match said {
            Indication::Subscribed(pattern) => {
                if !self.leaving.contains_key(&(node, pattern.clone())) {
                    let own = self.subscriptions.entry(node).or_default();
                    own.insert(pattern.clone());
                }
            }
            Indication::Unsubscribed(pattern) => {
                let name = (node, pattern.clone());
                if let Some(open) = self.leaving.remove(&name).filter(|open| *open > 1) {
                    self.leaving.insert(name, open - 1);
                }
            }
            Indication::Published { id, topic } => {
                self.unanswered.insert(*id);
                for (subscriber, patterns) in &self.subscriptions {
                    if patterns.iter().any(|pattern| pattern.matches(topic)) {
                        let name = (*id, *subscriber);
                        self.owed.add(name, moment, *subscriber, topic.clone());
                    }
                }
            }
            Indication::Accepted(id) => {
                self.unanswered.remove(id);
            }
            Indication::Notified { id, .. } => {
                self.notified += u64::from(self.owed.discharge(&(*id, node), moment));
            }
            Indication::Missed { id, node } => {
                if self.or_told {
                    self.notified += u64::from(self.owed.discharge(&(*id, *node), moment));
                }
            }
            Indication::Refused(refused) => {
                self.unanswered.remove(refused);
                self.owed.retain(|(id, _), _| id != refused);
            }
            Indication::Watching(_) => (),
        }
    }

    /// Ends a subscription and cancels its pending notifications, unless another subscription of the client also
    /// matches them.
    fn on_leave(&mut self, node: NodeId, pattern: &TopicFilter) {
        *self.leaving.entry((node, pattern.clone())).or_default() += 1;
        if let Some(own) = self.subscriptions.get_mut(&node) {
            own.remove(pattern);
            self.owed.retain(|_, owed| {
                owed.node != node || own.iter().any(|pattern| pattern.matches(&owed.data))
            });
        }
    }

    /// Discards the pending unsubscribe requests and the unconfirmed events of a client that has lost its state.
    fn forget(&mut self, client: NodeId) {
        self.leaving.retain(|(node, _), _| *node != client);
        let unanswered = &self.unanswered;
        self.owed
            .retain(|(id, _), _| id.producer.node != client || !unanswered.contains(id));
        self.unanswered.retain(|id| id.producer.node != client);
    }
}

impl Property<PubSub> for EverySubscriberNotified {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, PubSub>) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, said) => self.on_notice(node, said, moment),
            Observation::Requested(node, Request::Unsubscribe(pattern)) => {
                self.on_leave(node, pattern)
            }
            Observation::Crashed(node) => self.forget(node),
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.forget(node);
                self.owed.cancel_for_node(node);
                self.subscriptions.remove(&node);
            }
            Observation::Disrupted(until) => self.owed.suspend(moment, until),
            Observation::Requested(..)
            | Observation::Omitted(_)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let failures = &self.failures;
        self.owed.retain(|(id, _), owed| match self.or_told {
            true => failures.is_correct(id.producer.node),
            false => failures.is_correct(owed.node),
        });
        let held = CheckResult::held(self.notified, "notice");
        self.owed
            .finish(end, "notice", held, |(id, node), _, fate| {
                let fate = fate.describe("received it", "did not receive it");
                format!("{id} was published, and node {} {fate}", node.0)
            })
    }
}
