//! The `key_order` property.

use alloc::collections::BTreeMap;
use alloc::format;

use base::seen::SeenSet;
use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Description, FailurePattern, Ignored, Moment, Observation, Property, RunEnd,
    Violation,
};
use kernel::text::Text;

use crate::port::{MessageEvent, Messaging};
use crate::{MessageId, ProducerId};

/// Checks that messages with the same producer and key are processed in the order in which they
/// were published.
///
/// The order spans all incarnations of a producer, and applies to each queue or consumer group
/// separately. Only the first processing of a message counts, so a duplicate is never out of order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct KeyOrder {
    failures: FailurePattern,

    processed: SeenSet<ProducerId>,
    /// The last processed message for each producer, queue and key. Message IDs increase across
    /// incarnations.
    last: BTreeMap<(NodeId, u8, Text), (MessageId, Ignored<Moment>)>,
    count: u64,
}

impl Property<Messaging> for KeyOrder {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let Observation::Indicated(
            node,
            MessageEvent::Processed { id, key, .. } | MessageEvent::Read { id, key, .. },
        ) = observation
        else {
            return Ok(());
        };
        if self.failures.is_byzantine(*node) || !self.processed.insert_from(id.producer, id.seq) {
            return Ok(());
        }
        self.count += 1;
        let last = self.last.entry((id.producer.node, id.producer.queue, key.clone()));
        let (last, since) = last.or_insert((*id, Ignored(moment)));
        if *last > *id {
            let node = *node;
            let last = *last;
            let description = Description::about(
                id,
                format!(
                    "{} processed {id} after {last}, a later message with the same producer and \
                     key",
                    node.named()
                ),
            );
            return Err(Violation {
                conflicts_with: Some(since.0),

                ..Violation::new(moment, &[node], description)
            });
        }
        *last = *id;
        *since = Ignored(moment);
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.count, "message")
    }
}
