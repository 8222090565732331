//! Order by partition, or by queue: what stands there is processed in this order.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::messaging::port::{Messaging, Progress};
use crate::messaging::{MessageId, Producing};
use crate::seen::Seen;

/// The checker. A record that is processed once more is none that is late, nor is one that stands where another was: the log has lost that.
#[derive(Clone, Debug, Default, Hash)]
pub struct PartitionOrder {
    failures: FailurePattern,
    processed: Seen<Producing>,
    /// The offsets that each group has processed in each partition.
    offsets: Seen<(u8, u32)>,
    /// The last record that each group has processed of each partition: its offset, its name, and when.
    last: BTreeMap<(u8, u32), (u64, MessageId, Moment)>,
    count: u64,
}

impl Property<Messaging> for PartitionOrder {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let (node, id, partition, place) = match fact {
            Fact::Indicated(node, Progress::Read { id, at, .. }) => {
                (node, id, at.partition, at.offset)
            }
            Fact::Indicated(node, Progress::Processed { id, place, .. }) => (node, id, 0, *place),
            _ => return Ok(()),
        };
        if self.failures.has_failed(*node) || !self.processed.insert_from(id.producer, id.number) {
            return Ok(());
        }
        self.count += 1;
        let reader = (id.producer.queue, partition);
        let offset = u32::try_from(place).unwrap_or(u32::MAX);
        let is_new = self.offsets.insert_from(reader, offset);
        let last = self.last.insert(reader, (place, *id, moment));
        let Some((behind, last, since)) = last.filter(|last| is_new && last.0 > place) else {
            return Ok(());
        };
        let what = format!(
            "node {} processed {id}, which stands at {place}, after {last}, which stands behind it at {behind}",
            node.0
        );
        Err(Violation {
            before: Some(since),
            ..Violation::new(moment, &[*node], what)
        })
    }

    fn finish(&mut self, _: &End) -> Finding {
        match self.count {
            0 => Finding::NotExercised,
            count => Finding::held(count, "record"),
        }
    }
}
