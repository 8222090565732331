//! The `no_duplicate_effect` property.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};

use super::repeats::Repeats;
use crate::messaging::port::{MessageEvent, Messaging, MessagingRequest};
use crate::messaging::{MessageId, Replay};

/// Checks that each message is processed at most once per queue or consumer group.
///
/// Each replay allows one more effect of the messages that were published before it. A node may also repeat an earlier
/// result at the instant at which it recovers or takes over, and at any time after it has been replaced.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoDuplicateEffect {
    repeats: Repeats,
    /// The last moment at which each message was processed, and its number of effects.
    processed: BTreeMap<MessageId, (Moment, usize)>,
    /// The replays that have started.
    replays: Vec<Replay>,
    /// Replays that were requested but not reported as started. They also allow another effect, because a leader can
    /// crash after it persists a replay and before it reports it.
    asked: Vec<Replay>,
    /// The number of replays that had started when each message was published. Absent if the number is 0.
    replays_before: BTreeMap<MessageId, usize>,
}

impl Property<Messaging> for NoDuplicateEffect {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.repeats.see(moment, fact);
        if let Observation::Requested(_, MessagingRequest::Replay(replay)) = fact {
            self.asked.push(*replay);
        }
        let Observation::Indicated(node, said) = *fact else {
            return Ok(());
        };
        match said {
            _ if self.repeats.has_failed(node) => Ok(()),
            MessageEvent::Replayed(replay) => {
                if let Some(place) = self.asked.iter().position(|asked| asked == replay) {
                    self.asked.remove(place);
                }
                self.replays.push(*replay);
                Ok(())
            }
            MessageEvent::Published(id) => {
                if !self.replays.is_empty() {
                    self.replays_before.insert(*id, self.replays.len());
                }
                Ok(())
            }
            MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. } => {
                let known = self.processed.get(id).copied();
                if known.is_some() && self.repeats.may_repeat(node, moment) {
                    return Ok(());
                }
                let times = known.map_or(0, |(_, times)| times) + 1;
                self.processed.insert(*id, (moment, times));
                let before = self.replays_before.get(&id.in_queue(0));
                let since = self.replays.iter().skip(before.copied().unwrap_or(0));
                let since = since.chain(&self.asked);
                if times
                    <= 1 + since
                        .filter(|it| it.applies_to(id.producer.group()))
                        .count()
                {
                    return Ok(());
                }
                let what = format!(
                    "node {} processed {id}, which had already been processed",
                    node.0
                );
                Err(Violation {
                    conflicts_with: known.map(|(before, _)| before),
                    ..Violation::new(moment, &[node], what)
                })
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.processed.len() as u64, "message")
    }
}
