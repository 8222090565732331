//! The `every_record_replayed` property.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};

use crate::messaging::port::{MessageEvent, Messaging};
use crate::messaging::{MessageId, ProducerId, Replay};
use crate::seen::SeenSet;

/// Checks that a replay from offset 0 eventually processes every record that was accepted before the replay started.
///
/// Each consumer group to which the replay applies must process the record. Records that the log reports as removed are
/// exempt, even if they are removed during the replay. Replays from other offsets are not checked.
#[derive(Clone, Debug, Default, Hash)]
pub struct EveryRecordReplayed {
    failures: FailurePattern,
    /// The records that have been accepted and not removed.
    kept: BTreeSet<MessageId>,
    /// The removed records. A record can be removed before its producer receives the confirmation.
    ended: SeenSet<ProducerId>,
    /// The consumer groups that read the log, if there are several.
    groups: Vec<u8>,
    /// The records that must be processed again, with one copy per consumer group.
    owed: Obligations<MessageId>,
    replayed: u64,
}

impl EveryRecordReplayed {
    fn on_replay(&mut self, replay: Replay, broker: NodeId, moment: Moment) {
        let groups = if self.groups.is_empty() {
            &[0][..]
        } else {
            &self.groups
        };
        for id in &self.kept {
            let copies = groups.iter().map(|group| id.in_queue(*group));
            for copy in copies.filter(|copy| replay.applies_to(copy.producer.group())) {
                self.owed.add(copy, moment, broker, ());
            }
        }
    }
}

impl Property<Messaging> for EveryRecordReplayed {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, said) => match said {
                MessageEvent::Accepted(id) if !self.ended.contains_from(id.producer, id.seq) => {
                    self.kept.insert(*id);
                }
                MessageEvent::Routed { queues, .. } => self.groups.clone_from(queues),
                MessageEvent::Replayed(replay) if replay.from == 0 => {
                    self.on_replay(*replay, node, moment);
                }
                MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. } => {
                    self.replayed += u64::from(self.owed.discharge(id, moment));
                }
                MessageEvent::Ended { id, .. } => {
                    self.ended.insert_from(id.producer, id.seq);
                    self.kept.remove(id);
                    for group in self.groups.iter().copied().chain([0]) {
                        self.owed.discharge(&id.in_queue(group), moment);
                    }
                }
                _ => (),
            },
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.owed.cancel_for_node(node)
            }
            Observation::Disrupted(until) => self.owed.suspend(moment, until),
            Observation::Omitted(_)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Away(_)
            | Observation::Crashed(_)
            | Observation::Requested(..) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.replayed, "record");
        self.owed.finish(end, "record", held, |id, _, fate| {
            let fate = fate.describe("was processed again", "was not processed again");
            format!("{id} was still in the log at the replay and {fate}")
        })
    }
}
