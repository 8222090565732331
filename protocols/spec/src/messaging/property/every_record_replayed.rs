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
    retained: BTreeSet<MessageId>,
    /// The removed records. A record can be removed before its producer receives the confirmation.
    removed: SeenSet<ProducerId>,
    /// The consumer groups that read the log. Empty if there is only one group.
    groups: Vec<u8>,
    /// The records that must be processed again, with one copy per consumer group.
    obligations: Obligations<MessageId>,
    replayed: u64,
}

impl EveryRecordReplayed {
    fn on_replay(&mut self, replay: Replay, broker: NodeId, moment: Moment) {
        let groups = if self.groups.is_empty() {
            &[0][..]
        } else {
            &self.groups
        };
        for id in &self.retained {
            let copies = groups.iter().map(|group| id.in_queue(*group));
            for copy in copies.filter(|copy| replay.applies_to(copy.producer.group())) {
                self.obligations.add(copy, moment, broker, ());
            }
        }
    }
}

impl Property<Messaging> for EveryRecordReplayed {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, event) => match event {
                MessageEvent::Accepted(id) if !self.removed.contains_from(id.producer, id.seq) => {
                    self.retained.insert(*id);
                }
                MessageEvent::Routed { queues, .. } => self.groups.clone_from(queues),
                MessageEvent::Replayed(replay) if replay.start_offset == 0 => {
                    self.on_replay(*replay, node, moment);
                }
                MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. } => {
                    self.replayed += u64::from(self.obligations.discharge(id, moment));
                }
                MessageEvent::Removed { id, .. } => {
                    self.removed.insert_from(id.producer, id.seq);
                    self.retained.remove(id);
                    for group in self.groups.iter().copied().chain([0]) {
                        self.obligations.discharge(&id.in_queue(group), moment);
                    }
                }
                _ => (),
            },
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.obligations.cancel_for_node(node)
            }
            Observation::Disrupted(until) => self.obligations.suspend(moment, until),
            Observation::Omitted(_)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Absent(_)
            | Observation::Crashed(_)
            | Observation::Requested(..) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.replayed, "record");
        self.obligations
            .finish(end, "record", held, |id, _, status| {
                let status = status.describe("was processed again", "was not processed again");
                format!("{id} was still in the log at the replay and {status}")
            })
    }
}
