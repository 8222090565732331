//! Links, multicast and ordering (Cachin, Guerraoui and Rodrigues, 2.4, chapter 3 and 6.1).

use std::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::port::{Arrival, Group, Transmit};
use kernel::text::Text;
use multicast::{Deliver, Multicast};

use super::history::{Event, History, Moment};
use super::obligations::{Deadlines, Source, Trigger};
use super::{Evidence, Operation, earliest};
use crate::verdicts::assertion::{Claim, Port};

/// The sender and the payload of a message. Workloads make it unique.
type Message = (NodeId, Text);

struct Sent {
    message: Message,
    receivers: Vec<NodeId>,
    moment: Moment,
}

struct Delivery {
    node: NodeId,
    message: Message,
    moment: Moment,
}

struct Messages<'a> {
    history: &'a History,
    sent: Vec<Sent>,
    deliveries: Vec<Delivery>,
}

pub fn check(port: Port, claim: &Claim, deadlines: &Deadlines<'_>) -> Evidence {
    let history = deadlines.history;
    let messages = Messages::new(port, history);
    let results = Vec::from_iter(history.all_outputs.iter().map(|it| (it.node, it.moment)));
    let is_correct = |node, delivery: &Delivery| history.faults.is_correct(node, delivery.moment);
    match *claim {
        Claim::Always("no_creation") => messages.creation(|it| {
            port == Port::Link || !history.faults.is_byzantine(it.message.0, it.moment)
        }),
        Claim::Always("authenticity") => messages.creation(|it| is_correct(it.message.0, it)),
        Claim::Always("integrity") => {
            messages.creation(|it| is_correct(it.message.0, it) && is_correct(it.node, it))
        }
        Claim::Always("no_duplication") => {
            let is_exempt = |it: &Delivery| {
                port == Port::Link && history.faults.is_byzantine(it.message.0, it.moment)
            };
            let checked = messages.covered().filter(|it| !is_exempt(it));
            Evidence::of_outputs(checked.map(|it| (it.node, !messages.is_duplicate(it))))
        }
        Claim::Always("fifo_delivery" | "fifo_order") => messages.order(false),
        Claim::Always("causal_order") => messages.order(true),
        Claim::Always("total_order") => messages.total_order(deadlines),
        Claim::Always("consistency") => messages.consistency(deadlines),
        Claim::Eventually(name, _) => deadlines.check(&messages.triggers(name), &results),
        Claim::EveryNodeOutputs(payload, _) => {
            let met = |node| messages.first(node, |it| it.1.as_str() == payload);
            let triggers = Trigger::for_correct_nodes(history, [Source::none(Moment::START)], met);
            deadlines.check(&triggers, &results)
        }
        Claim::MaxLatency("delivery_latency", bound) => {
            Evidence::of_latencies(history, &messages.operations(), bound.as_nanos())
        }
        _ => panic!("the reference does not support {claim:?}"),
    }
}

impl Messages<'_> {
    fn new(port: Port, history: &History) -> Messages<'_> {
        let sent = |event: &Event| {
            let (to, payload) = if port == Port::Link {
                let Transmit { to, msg } = event.value();
                (to, msg)
            } else {
                (Group::All, event.value::<Multicast<Text>>().0)
            };
            let receivers = match to {
                Group::One(node) => vec![node],
                Group::All => history.nodes.clone(),
                _ => panic!("no workload sends to {to:?}"),
            };
            Sent { message: (event.node, payload), receivers, moment: event.moment }
        };
        let delivery = |event: &Event| {
            let message = if port == Port::Link {
                let Arrival { from, msg } = event.value();
                (from, msg)
            } else {
                let Deliver { origin, payload } = event.value();
                (origin, payload)
            };
            Delivery { node: event.node, message, moment: event.moment }
        };
        Messages {
            history,
            sent: history.requests.iter().map(sent).collect(),
            deliveries: history.outputs.iter().map(delivery).collect(),
        }
    }

    /// Returns the moment at which a node first delivers a matching message.
    fn first(&self, node: NodeId, matches: impl Fn(&Message) -> bool) -> Moment {
        let deliveries =
            self.deliveries.iter().filter(|it| it.node == node && matches(&it.message));
        earliest(deliveries.map(|it| it.moment))
    }

    fn delivered(&self, node: NodeId, message: &Message) -> Moment {
        self.first(node, |it| it == message)
    }

    fn is_first(&self, delivery: &Delivery) -> bool {
        self.delivered(delivery.node, &delivery.message) == delivery.moment
    }

    /// Returns whether a delivery shows a duplicate. A Byzantine sender may use one payload for
    /// several multicasts, so only the total number of its messages is limited.
    fn is_duplicate(&self, delivery: &Delivery) -> bool {
        let Delivery { node, message: (sender, _), moment } = *delivery;
        if !self.history.faults.is_byzantine(sender, moment) {
            return !self.is_first(delivery);
        }
        let sent = self.sent.iter().filter(|it| it.message.0 == sender && it.moment < moment);
        let delivered = self
            .deliveries
            .iter()
            .filter(|it| (it.node, it.message.0) == (node, sender) && it.moment <= moment);
        delivered.clone().count() > sent.count() && !delivered.clone().all(|it| self.is_first(it))
    }

    /// Returns the deliveries that safety properties cover.
    fn covered(&self) -> impl Iterator<Item = &Delivery> {
        self.deliveries.iter().filter(|it| self.history.covers(it.node, it.moment))
    }

    fn creation(&self, applies: impl Fn(&Delivery) -> bool) -> Evidence {
        let was_sent = |delivery: &Delivery| {
            self.sent.iter().any(|it| {
                it.message == delivery.message
                    && it.receivers.contains(&delivery.node)
                    && it.moment < delivery.moment
            })
        };
        let checked = Vec::from_iter(self.covered().filter(|it| applies(it)));
        let violations = checked.iter().filter(|it| !was_sent(it)).map(|it| vec![it.node]);
        let is_exercised = !checked.is_empty() || self.history.has_blocked_forgery;
        Evidence::of_comparisons(self.history, violations.collect(), is_exercised)
    }

    /// Returns the indexes of the predecessors of each sent message, with or without the messages
    /// that its sender sent before a crash.
    fn predecessors(&self, is_causal: bool, spans_crashes: bool) -> Vec<BTreeSet<usize>> {
        let mut all: Vec<BTreeSet<usize>> = Vec::new();
        for (index, later) in self.sent.iter().enumerate() {
            let sender = later.message.0;
            let mut predecessors = BTreeSet::new();
            for (other, earlier) in self.sent[..index].iter().enumerate() {
                let is_same_incarnation =
                    self.history.faults.next_stop(sender, earlier.moment) > later.moment;
                let was_sent =
                    earlier.message.0 == sender && (spans_crashes || is_same_incarnation);
                let was_delivered =
                    is_causal && self.delivered(sender, &earlier.message) < later.moment;
                if was_sent || was_delivered {
                    predecessors.insert(other);
                    predecessors.extend(&all[other]);
                }
            }
            all.push(predecessors);
        }
        all
    }

    /// Checks FIFO or causal order. The requests of a Byzantine sender have no defined order.
    fn order(&self, is_causal: bool) -> Evidence {
        let faults = &self.history.faults;
        let [required, ordered] = [false, true].map(|it| self.predecessors(is_causal, it));
        let (mut violations, mut has_compared) = (Vec::new(), false);
        for delivery in self.covered().filter(|it| self.is_first(it)) {
            let Delivery { node, ref message, moment } = *delivery;
            let is_relevant = |index: &usize| {
                let sent = &self.sent[*index];
                sent.receivers.contains(&node) && !faults.is_byzantine(sent.message.0, moment)
            };
            let relevant = || (0..self.sent.len()).filter(is_relevant);
            let Some(index) = relevant().find(|it| self.sent[*it].message == *message) else {
                continue;
            };
            for other in relevant() {
                let sent = &self.sent[other];
                let is_delivered = self.delivered(node, &sent.message) < moment;
                let joined_later = faults.joins(node).any(|it| sent.moment < it && it < moment);
                let must_wait = required[index].contains(&other) && !joined_later;
                let is_too_late = is_delivered && ordered[other].contains(&index);
                has_compared |= must_wait && is_delivered && !violations.contains(&vec![node]);
                if must_wait && !is_delivered || is_too_late {
                    violations.push(vec![node]);
                }
            }
        }
        let is_related = |(index, sent): (usize, &Sent)| {
            let is_pair = |other: &Sent| {
                (is_causal || other.message.0 == sent.message.0)
                    && other.receivers.iter().any(|it| sent.receivers.contains(it))
            };
            self.sent[..index].iter().any(is_pair)
        };
        if !self.sent.iter().enumerate().any(is_related) {
            return Evidence::of_outputs([]);
        }
        Evidence::of_comparisons(self.history, violations, has_compared)
    }

    fn total_order(&self, deadlines: &Deadlines<'_>) -> Evidence {
        let was_sent = |delivery: &Delivery| {
            self.sent.iter().any(|it| it.message == delivery.message && it.moment < delivery.moment)
        };
        let firsts =
            Vec::from_iter(self.deliveries.iter().filter(|it| self.is_first(it) && was_sent(it)));
        let has_two = |node: &&NodeId| firsts.iter().filter(|it| it.node == **node).count() >= 2;
        if deadlines.listed.iter().filter(has_two).count() < 2 {
            return Evidence::of_outputs([]);
        }
        Evidence::of_pairs(deadlines, false, |first, second, moment| {
            let sequence = |node| {
                let own = firsts.iter().filter(|it| it.node == node && it.moment <= moment);
                Vec::from_iter(own.map(|it| &it.message))
            };
            let (first, second) = (sequence(first), sequence(second));
            let common = Vec::from_iter(first.iter().filter(|it| second.contains(it)));
            let in_second_order = second.iter().filter(|it| first.contains(it));
            (common.len() >= 2).then(|| in_second_order.eq(common))
        })
    }

    /// Checks that a sender identifies a multicast, as it does in the Byzantine modules.
    fn assert_one_multicast_per_sender(&self) {
        let senders = BTreeSet::from_iter(self.sent.iter().map(|it| it.message.0));
        assert_eq!(senders.len(), self.sent.len());
    }

    fn consistency(&self, deadlines: &Deadlines<'_>) -> Evidence {
        self.assert_one_multicast_per_sender();
        let mut evidence = Evidence::of_pairs(deadlines, false, |first, second, moment| {
            let messages = |node| {
                let own = self.deliveries.iter();
                own.filter(move |it| it.node == node && it.moment <= moment).map(|it| &it.message)
            };
            let pairs = messages(first).flat_map(|a| messages(second).map(move |b| (a, b)));
            pairs.filter(|(a, b)| a.0 == b.0).map(|(a, b)| a == b).min()
        });
        // A node can also disagree with itself.
        for delivery in
            self.covered().filter(|it| self.history.faults.is_correct(it.node, it.moment))
        {
            let Delivery { node, ref message, moment } = *delivery;
            if self.first(node, |it| it.0 == message.0 && it != message) < moment {
                evidence.violations.push(vec![node]);
            }
        }
        evidence
    }

    fn triggers(&self, property: &str) -> Vec<Trigger> {
        let history = self.history;
        let mut triggers = Vec::new();
        match property {
            "reliable_delivery" => {
                for Sent { message, receivers, moment } in &self.sent {
                    let source = Source::volatile(history, message.0, *moment);
                    let trigger =
                        |to: &NodeId| Trigger::single(source, *to, self.delivered(*to, message));
                    triggers.extend(receivers.iter().map(trigger));
                }
            }
            "validity" => {
                for Sent { message, moment, .. } in &self.sent {
                    let crash = history.faults.next_stop(message.0, *moment);
                    let mut deliveries = self.deliveries.iter().filter(|delivery| {
                        !history.faults.is_byzantine(delivery.node, delivery.moment)
                    });
                    let source = if deliveries
                        .any(|delivery| delivery.message == *message && delivery.moment < crash)
                    {
                        Source::correct(history, message.0, *moment)
                    } else {
                        Source::volatile(history, message.0, *moment)
                    };
                    let met = |node| self.delivered(node, message);
                    triggers.extend(Trigger::for_correct_nodes(history, [source], met));
                }
            }
            "agreement" | "uniform_agreement" => {
                let is_uniform = property == "uniform_agreement";
                for message in BTreeSet::from_iter(self.deliveries.iter().map(|it| &it.message)) {
                    let sent = self.sent.iter().find(|it| it.message == *message);
                    let is_owner = |node, since| {
                        let mut joins = history.faults.joins(node);
                        !joins.any(|join| sent.is_some_and(|it| it.moment < join && join < since))
                    };
                    let all = self.agreement(is_uniform, |it| it.message == *message);
                    triggers.extend(all.into_iter().map(|it| {
                        let since = it.since();
                        it.restricted(|node| is_owner(node, since))
                    }));
                }
            }
            "totality" => {
                self.assert_one_multicast_per_sender();
                for sender in &history.nodes {
                    let is_covered =
                        |node, moment| history.faults.joins(node).all(|join| join > moment);
                    let all = self.agreement(false, |it| {
                        it.message.0 == *sender && is_covered(it.node, it.moment)
                    });
                    triggers.extend(all.into_iter().map(|it| {
                        let since = it.since();
                        it.restricted(|node| is_covered(node, since))
                    }));
                }
            }
            _ => panic!("the reference does not support {property}"),
        }
        triggers
    }

    fn agreement(&self, is_uniform: bool, matches: impl Fn(&Delivery) -> bool) -> Vec<Trigger> {
        let history = self.history;
        let deliveries = self.deliveries.iter().filter(|it| matches(it));
        let met =
            |node| earliest(deliveries.clone().filter(|it| it.node == node).map(|it| it.moment));
        let trusted =
            deliveries.clone().filter(|it| !history.faults.is_byzantine(it.node, it.moment));
        let sources = trusted.filter_map(|&Delivery { node, moment, .. }| {
            if is_uniform {
                Some(Source::uniform(history, node, moment))
            } else {
                let is_correct = history.faults.is_correct(node, moment);
                is_correct.then(|| Source::correct(history, node, moment))
            }
        });
        Trigger::for_correct_nodes(history, sources, met)
    }

    /// Returns the delivery of each multicast at each other correct node.
    fn operations(&self) -> Vec<Operation> {
        let faults = &self.history.faults;
        let mut operations = Vec::new();
        for &Sent { ref message, moment, .. } in &self.sent {
            let deliverers = self.deliveries.iter().filter(|it| it.message == *message);
            let holders = deliverers.map(|it| it.node).chain([message.0]);
            let orphaned =
                holders.map(|it| faults.faulty_from(it, moment)).fold(moment, Moment::max);
            for node in self.history.correct_nodes(moment).filter(|it| *it != message.0) {
                let delivered = self.delivered(node, message);
                let disowned = faults.byzantine_from(message.0).max(moment);
                let faulty = faults.faulty_from(node, moment).min(disowned);
                operations.push(Operation {
                    start: moment.at,
                    success: (delivered < faulty).then_some(delivered.at),
                    failure: faulty.min(orphaned).at,
                });
            }
        }
        operations
    }
}
