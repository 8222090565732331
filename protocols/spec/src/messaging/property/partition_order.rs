//! The `partition_order` property.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::messaging::port::{MessageEvent, Messaging};
use crate::messaging::{MessageId, ProducerId};
use crate::seen::SeenSet;

/// Checks that the records of a partition, or the messages of a queue, are processed in order of increasing offset.
/// Each consumer group is checked separately.
///
/// Only the first processing of a record counts. A new record at an already processed offset is not a violation: it
/// means that the log lost the earlier record, not that the records were reordered.
#[derive(Clone, Debug, Default, Hash)]
pub struct PartitionOrder {
    failures: FailurePattern,
    processed: SeenSet<ProducerId>,
    /// The offsets that each group has processed in each partition.
    offsets: SeenSet<(u8, u32)>,
    /// The offset, ID and moment of the last record that each group processed in each partition.
    last: BTreeMap<(u8, u32), (u64, MessageId, Moment)>,
    count: u64,
}

impl Property<Messaging> for PartitionOrder {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let (node, id, partition, queue_position) = match observation {
            Observation::Indicated(node, MessageEvent::Read { id, position, .. }) => {
                (node, id, position.partition, position.offset)
            }
            Observation::Indicated(
                node,
                MessageEvent::Processed {
                    id, queue_position, ..
                },
            ) => (node, id, 0, *queue_position),
            _ => return Ok(()),
        };
        if self.failures.is_untrusted(*node) || !self.processed.insert_from(id.producer, id.seq) {
            return Ok(());
        }
        self.count += 1;
        let reader = (id.producer.queue, partition);
        let offset = u32::try_from(queue_position).unwrap_or(u32::MAX);
        let is_new = self.offsets.insert_from(reader, offset);
        let last = self.last.insert(reader, (queue_position, *id, moment));
        let Some((last_offset, last, since)) =
            last.filter(|last| is_new && last.0 > queue_position)
        else {
            return Ok(());
        };
        let description = format!(
            "node {} processed {id} (offset {queue_position}) after {last} (offset {last_offset})",
            node.0
        );
        Err(Violation {
            conflicts_with: Some(since),
            ..Violation::new(moment, &[*node], description)
        })
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        match self.count {
            0 => CheckResult::NotExercised,
            count => CheckResult::held(count, "record"),
        }
    }
}
