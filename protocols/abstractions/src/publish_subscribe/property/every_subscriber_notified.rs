//! Every subscriber is notified: whoever has asked for a topic hears of what is published.
//!
//! A subscription lasts until its client ends it, crashes or not.
//!
//! It starts with `Subscribed` and ends with the request to unsubscribe, which also waives the notifications in flight. An event requires
//! no notification if the broker rejects it, or if its publisher crashes before it is accepted. `every_miss_told` applies only to the
//! events of correct publishers. A Byzantine publisher counts as crashed, and a Byzantine subscriber as unsubscribed.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};

use crate::messaging::MessageId;
use crate::publish_subscribe::port::{Demand, Notice, PubSub};
use crate::publish_subscribe::{Pattern, Topic};

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct EverySubscriberNotified {
    /// It is enough if the publisher is told who has not heard of its event.
    or_told: bool,
    failures: FailurePattern,
    subscriptions: BTreeMap<NodeId, BTreeSet<Pattern>>,
    /// How many demands to end a subscription are not fulfilled: until then, what is said of it is older than the demand.
    leaving: BTreeMap<(NodeId, Pattern), u32>,
    /// Who has yet to hear of which event, and what that is about.
    owed: Obligations<(MessageId, NodeId), Topic>,
    /// Events that the broker has not answered for, as far as their publishers know.
    unanswered: BTreeSet<MessageId>,
    notified: u64,
}

impl EverySubscriberNotified {
    /// Checks that somebody hears of each event: the subscriber, or else the publisher that it does not. That holds of subscribers that
    /// are down for good, too.
    #[must_use]
    pub fn or_publisher_told() -> Self {
        EverySubscriberNotified {
            or_told: true,
            ..Self::default()
        }
    }

    fn on_notice(&mut self, node: NodeId, said: &Notice, moment: Moment) {
        match said {
            Notice::Subscribed(pattern) => {
                if !self.leaving.contains_key(&(node, pattern.clone())) {
                    let own = self.subscriptions.entry(node).or_default();
                    own.insert(pattern.clone());
                }
            }
            Notice::Unsubscribed(pattern) => {
                let name = (node, pattern.clone());
                if let Some(open) = self.leaving.remove(&name).filter(|open| *open > 1) {
                    self.leaving.insert(name, open - 1);
                }
            }
            Notice::Published { id, topic } => {
                self.unanswered.insert(*id);
                for (subscriber, patterns) in &self.subscriptions {
                    if patterns.iter().any(|pattern| pattern.matches(topic)) {
                        let name = (*id, *subscriber);
                        self.owed.owe(name, moment, *subscriber, topic.clone());
                    }
                }
            }
            Notice::Accepted(id) => {
                self.unanswered.remove(id);
            }
            Notice::Notified { id, .. } => {
                self.notified += u64::from(self.owed.discharge(&(*id, node), moment));
            }
            Notice::Missed { id, node } => {
                if self.or_told {
                    self.notified += u64::from(self.owed.discharge(&(*id, *node), moment));
                }
            }
            Notice::Refused(refused) => {
                self.unanswered.remove(refused);
                self.owed.retain(|(id, _), _| id != refused);
            }
            Notice::Watching(_) => (),
        }
    }

    /// A client wants to hear of these topics no longer. Whether it hears of what is under way is all the same from now on, unless
    /// another of its subscriptions is about that, too.
    fn on_leave(&mut self, node: NodeId, pattern: &Pattern) {
        *self.leaving.entry((node, pattern.clone())).or_default() += 1;
        if let Some(own) = self.subscriptions.get_mut(&node) {
            own.remove(pattern);
            self.owed.retain(|_, owed| {
                owed.node != node || own.iter().any(|pattern| pattern.matches(&owed.note))
            });
        }
    }

    /// A client has forgotten what was not answered.
    fn forget(&mut self, client: NodeId) {
        self.leaving.retain(|(node, _), _| *node != client);
        let unanswered = &self.unanswered;
        self.owed
            .retain(|(id, _), _| id.producer.node != client || !unanswered.contains(id));
        self.unanswered.retain(|id| id.producer.node != client);
    }
}

impl Property<PubSub> for EverySubscriberNotified {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, PubSub>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(node, said) => self.on_notice(node, said, moment),
            Fact::Requested(node, Demand::Unsubscribe(pattern)) => self.on_leave(node, pattern),
            Fact::Crashed(node) => self.forget(node),
            Fact::Failed(node) | Fact::Excused(node) => {
                self.forget(node);
                self.owed.forgive(node);
                self.subscriptions.remove(&node);
            }
            Fact::Disrupted(until) => self.owed.suspend(moment, until),
            Fact::Requested(..)
            | Fact::Omitted(_)
            | Fact::Recovered(_)
            | Fact::Healed
            | Fact::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let failures = &self.failures;
        self.owed.retain(|(id, _), owed| match self.or_told {
            true => failures.is_correct(id.producer.node),
            false => failures.is_correct(owed.node),
        });
        let held = Finding::held(self.notified, "notice");
        self.owed
            .settle(end, "notice", held, |(id, node), _, fate| {
                let fate = fate.told("heard of it", "did not hear of it");
                format!("{id} was published, and node {} {fate}", node.0)
            })
    }
}
