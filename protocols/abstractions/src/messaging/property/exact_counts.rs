//! Exact counts: who groups a stream by key and counts has counted each record once.
//!
//! The count of a key is exact if it is at least the number of accepted records and at most the number of published ones. Whenever it is
//! not exact, it must become so within the time limit, which restarts with each accepted record of that key. A takeover discards all
//! earlier counts.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    End, Fact, Fate, Finding, Moment, Obligations, Property, Violation,
};
use sim_core::kernel::text::Text;

use super::repeats::Repeats;
use crate::messaging::port::{Demand, Messaging, Progress};
use crate::messaging::{MessageId, QUEUES_MAX};

/// The checker. It has nothing to judge where nobody counts.
#[derive(Clone, Debug, Default, Hash)]
pub struct ExactCounts {
    repeats: Repeats,
    /// The key that each producer was asked to publish last.
    asked: BTreeMap<NodeId, Text>,
    /// Published, and not answered.
    published: BTreeMap<MessageId, Text>,
    keys: BTreeMap<Text, Counts>,
    /// The groups that read the log, each of which counts all of it. None if there is but one.
    groups: BTreeSet<u8>,
    /// Keys whose counts are wrong, and for which group.
    wrong: Obligations<(Text, u8)>,
    counted: bool,
}

#[derive(Clone, Debug, Default, Hash)]
struct Counts {
    accepted: u64,
    /// Published, and not accepted: the log may have them or not, for a copy of what was refused may have been taken.
    open: u64,
    /// What each process has counted for a group.
    counted: BTreeMap<(u8, NodeId), u64>,
}

impl Counts {
    fn sum(&self, group: u8) -> u64 {
        let of_group = self
            .counted
            .range((group, NodeId(0))..=(group, NodeId(u32::MAX)));
        of_group.map(|(_, count)| count).sum()
    }

    fn are_exact(&self, group: u8) -> bool {
        (self.accepted..=self.accepted + self.open).contains(&self.sum(group))
    }
}

impl ExactCounts {
    /// Something of a key has changed at this process.
    fn compare(&mut self, key: &Text, node: NodeId, moment: Moment) {
        let alone = self.groups.is_empty().then_some(0);
        for group in self.groups.iter().copied().chain(alone) {
            let (counts, name) = (self.keys.get(key), (key.clone(), group));
            if counts.is_none_or(|counts| counts.are_exact(group)) {
                self.wrong.discharge(&name, moment);
            } else {
                self.wrong.owe(name, moment, node, ());
            }
        }
    }

    fn on_accepted(&mut self, id: MessageId, node: NodeId, moment: Moment) {
        if let Some(key) = self.published.remove(&id) {
            let counts = self.keys.entry(key.clone()).or_default();
            (counts.open, counts.accepted) = (counts.open - 1, counts.accepted + 1);
            // The time that there is to count begins with the last record.
            self.wrong.retain(|(wrong, _), _| *wrong != key);
            self.compare(&key, node, moment);
        }
    }
}

impl Property<Messaging> for ExactCounts {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.repeats.see(moment, fact);
        match *fact {
            Fact::Requested(node, Demand::Publish(publish) | Demand::Change(publish)) => {
                self.asked.insert(node, publish.key.clone());
            }
            Fact::Indicated(node, _) if self.repeats.has_failed(node) => (),
            Fact::Indicated(node, said) => match said {
                Progress::Published(id) => {
                    if let Some(key) = self.asked.remove(&node) {
                        self.keys.entry(key.clone()).or_default().open += 1;
                        self.compare(&key, node, moment);
                        self.published.insert(*id, key);
                    }
                }
                Progress::Accepted(id) => self.on_accepted(*id, node, moment),
                Progress::Counted { .. } if self.repeats.is_replaced(node) => (),
                Progress::Counted { key, count, group } => {
                    self.counted = true;
                    let counts = self.keys.entry(key.clone()).or_default();
                    counts.counted.insert((*group, node), *count);
                    self.compare(key, node, moment);
                }
                Progress::Routed { queues, .. } => {
                    let groups = queues.iter().filter_map(|it| it.checked_sub(QUEUES_MAX));
                    self.groups.extend(groups.filter(|group| *group > 0));
                }
                Progress::TookOver(_) if !self.repeats.is_replaced(node) => {
                    for counts in self.keys.values_mut() {
                        counts.counted.clear();
                    }
                    for key in self.keys.keys().cloned().collect::<alloc::vec::Vec<_>>() {
                        self.compare(&key, node, moment);
                    }
                }
                _ => (),
            },
            Fact::Disrupted(until) => self.wrong.suspend(moment, until),
            Fact::Failed(node) | Fact::Excused(node) => self.wrong.forgive(node),
            Fact::Requested(..)
            | Fact::Omitted(_)
            | Fact::Recovered(_)
            | Fact::Healed
            | Fact::Away(_)
            | Fact::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        if !self.counted {
            return Finding::NotExercised;
        }
        let counts = self
            .keys
            .values()
            .flat_map(|counts| counts.counted.values());
        let held = Finding::held(counts.sum(), "record");
        self.wrong
            .settle(end, "key", held, |(key, group), _, fate| {
                let (sum, accepted) = self
                    .keys
                    .get(key)
                    .map_or((0, 0), |counts| (counts.sum(*group), counts.accepted));
                let whose = match group {
                    0 => format!("of {key}"),
                    group => format!("of {key} for group {group}"),
                };
                match fate {
                    Fate::Late(at) => format!("the count {whose} was right only at {at}ms"),
                    _ => format!("the count {whose} is {sum}, and there were {accepted} records"),
                }
            })
    }
}
