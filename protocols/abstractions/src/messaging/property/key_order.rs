//! Order by key: what is said of one thing is processed in the order in which it was said.
//!
//! The order spans all incarnations of a producer, and applies to each queue or consumer group separately.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::text::Text;

use crate::messaging::port::{Messaging, Progress};
use crate::messaging::{MessageId, Producing};
use crate::seen::Seen;

/// The checker. A message that is processed once more is none that is late.
#[derive(Clone, Debug, Default, Hash)]
pub struct KeyOrder {
    failures: FailurePattern,
    /// When each message was published.
    published: BTreeMap<MessageId, Moment>,
    processed: Seen<Producing>,
    /// The last message of each producer and key that was processed, in each queue: its names grow from one life to the next.
    last: BTreeMap<(NodeId, u8, Text), (MessageId, Moment)>,
    count: u64,
}

impl Property<Messaging> for KeyOrder {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let (node, id, key) = match fact {
            Fact::Indicated(
                node,
                Progress::Processed { id, key, .. } | Progress::Read { id, key, .. },
            ) => (node, id, key),
            Fact::Indicated(_, Progress::Published(id)) => {
                self.published.insert(*id, moment);
                return Ok(());
            }
            _ => return Ok(()),
        };
        if self.failures.has_failed(*node) || !self.processed.insert_from(id.producer, id.number) {
            return Ok(());
        }
        self.count += 1;
        let last = self
            .last
            .entry((id.producer.node, id.producer.queue, key.clone()));
        let (last, since) = last.or_insert((*id, moment));
        if *last > *id {
            let (node, last) = (*node, *last);
            let what = format!(
                "node {} processed {id} after {last}, a later one of the same producer and key",
                node.0
            );
            return Err(Violation {
                before: Some(*since),
                begun: self.published.get(&id.in_queue(0)).copied(),
                ..Violation::new(moment, &[node], what)
            });
        }
        (*last, *since) = (*id, moment);
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.count, "message")
    }
}
