//! What can be measured of messages: how long messages take, and how often they are delivered.

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::property::{
    End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use super::repeats::Repeats;
use crate::messaging::MessageId;
use crate::messaging::port::{End as Ending, Messaging, Progress};

/// The observer. It remembers messages that are under way.
#[derive(Clone, Debug, Default, Hash)]
pub struct Measures {
    repeats: Repeats,
    published: BTreeMap<MessageId, SimTime>,
    latency: Distribution,
    effects: u64,
    processed: u64,
    dead_letters: u64,
    deliveries: u64,
}

impl Measures {
    /// What it finds.
    pub const METRICS: &'static [Metric] = &[
        Metric::times(
            "end_to_end_latency",
            "time from the publishing of a message until it is processed",
        ),
        Metric::number(
            "effects",
            "how often a message was processed, replays and duplicates included",
        ),
        Metric::number(
            "processed_per_second",
            "messages that were processed, a second of virtual time",
        ),
        Metric::number(
            "deliveries_per_message",
            "how often a message was tried that was processed or became a dead letter, on average",
        ),
        Metric::number(
            "dead_letter_ratio",
            "share of the dead letters among messages that were processed or became one",
        ),
    ];
}

impl Property<Messaging> for Measures {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.repeats.see(moment, fact);
        match fact {
            Fact::Indicated(node, _) if self.repeats.has_failed(*node) => (),
            Fact::Indicated(_, Progress::Published(id)) => {
                self.published.insert(*id, moment.at);
            }
            Fact::Indicated(_, Progress::Refused(id)) => {
                self.published.remove(id);
            }
            Fact::Indicated(_, Progress::Routed { id, queues }) => {
                if let Some(published) = self.published.remove(id) {
                    let copies = queues.iter().map(|queue| id.in_queue(*queue));
                    self.published.extend(copies.map(|copy| (copy, published)));
                }
            }
            Fact::Indicated(
                node,
                said @ (Progress::Processed { id, .. } | Progress::Read { id, .. }),
            ) => {
                let is_news = !self.repeats.may_repeat(*node, moment);
                self.effects += u64::from(is_news || self.published.contains_key(id));
                // Once: the second time it is a duplicate, or a replay.
                if let Some(published) = self.published.remove(id) {
                    self.latency.add(published, moment);
                    self.processed += 1;
                    self.deliveries += match said {
                        Progress::Processed { attempt, .. } => u64::from(*attempt),
                        _ => 1,
                    };
                }
            }
            Fact::Indicated(_, Progress::Ended { id, why, failures }) => {
                let is_known = self.published.remove(id).is_some();
                if is_known && *why == Ending::DeadLettered {
                    self.dead_letters += 1;
                    self.deliveries += u64::from(*failures);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let ratio = |name, part, whole| Measure {
            name,
            quantity: Quantity::Ratio { part, whole },
        };
        let mut measures = vec![Measure {
            name: "end_to_end_latency",
            quantity: Quantity::Times(self.latency.clone()),
        }];
        measures.push(Measure {
            name: "effects",
            quantity: Quantity::Count(self.effects),
        });
        measures.extend(Measure::per_second(
            "processed_per_second",
            self.processed,
            end,
        ));
        let tried = self.processed + self.dead_letters;
        if tried > 0 {
            measures.push(ratio("deliveries_per_message", self.deliveries, tried));
            measures.push(ratio("dead_letter_ratio", self.dead_letters, tried));
        }
        Finding::Measured(measures)
    }
}
