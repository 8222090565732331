//! No duplicate effect: nothing is processed twice.
//!
//! Each replay allows one more effect of the messages published before it. A broker that takes over, or that has been replaced, may
//! repeat results.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};

use super::repeats::Repeats;
use crate::messaging::port::{Demand, Messaging, Progress};
use crate::messaging::{MessageId, Replay};

/// The checker. It remembers when each message was processed.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoDuplicateEffect {
    repeats: Repeats,
    /// When it was last processed, and how often.
    processed: BTreeMap<MessageId, (Moment, usize)>,
    /// What was replayed: each time allows for one effect more of messages that had been published.
    replays: Vec<Replay>,
    /// Replays that were asked for and not announced. They count too: a leader may fall after it has written one and before it says so.
    asked: Vec<Replay>,
    /// How many replays there had been when a message was published, if any.
    replays_before: BTreeMap<MessageId, usize>,
}

impl Property<Messaging> for NoDuplicateEffect {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.repeats.see(moment, fact);
        if let Fact::Requested(_, Demand::Replay(replay)) = fact {
            self.asked.push(*replay);
        }
        let Fact::Indicated(node, said) = *fact else {
            return Ok(());
        };
        match said {
            _ if self.repeats.has_failed(node) => Ok(()),
            Progress::Replayed(replay) => {
                if let Some(place) = self.asked.iter().position(|asked| asked == replay) {
                    self.asked.remove(place);
                }
                self.replays.push(*replay);
                Ok(())
            }
            Progress::Published(id) => {
                if !self.replays.is_empty() {
                    self.replays_before.insert(*id, self.replays.len());
                }
                Ok(())
            }
            Progress::Processed { id, .. } | Progress::Read { id, .. } => {
                let known = self.processed.get(id).copied();
                if known.is_some() && self.repeats.may_repeat(node, moment) {
                    return Ok(());
                }
                let times = known.map_or(0, |(_, times)| times) + 1;
                self.processed.insert(*id, (moment, times));
                let before = self.replays_before.get(&id.in_queue(0));
                let since = self.replays.iter().skip(before.copied().unwrap_or(0));
                let since = since.chain(&self.asked);
                if times <= 1 + since.filter(|it| it.is_for(id.producer.group())).count() {
                    return Ok(());
                }
                let what = format!("node {} processed {id}, which had been processed", node.0);
                Err(Violation {
                    before: known.map(|(before, _)| before),
                    ..Violation::new(moment, &[node], what)
                })
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.processed.len() as u64, "message")
    }
}
