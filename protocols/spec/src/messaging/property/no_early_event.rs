//! The `no_early_event` property.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::messaging::port::{MessageEvent, Messaging};
use crate::messaging::{MessageId, ProducerId};
use crate::seen::SeenSet;

/// Checks that an event is processed only after the state change that the event announces has been committed. A
/// consumer that receives the event can therefore read the change.
///
/// Events from Byzantine producers are ignored.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoEarlyEvent {
    failures: FailurePattern,
    /// The events that announce a state change.
    announced: SeenSet<ProducerId>,
    committed: SeenSet<ProducerId>,
    processed: u64,
}

impl Property<Messaging> for NoEarlyEvent {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let Observation::Indicated(node, event) = *observation else {
            return Ok(());
        };
        // Copies in different queues belong to the same event.
        let event_key = |id: &MessageId| (id.in_queue(0).producer, id.seq);
        match event {
            _ if self.failures.is_untrusted(node) => (),
            MessageEvent::Announced(id) => {
                let (producer, seq) = event_key(id);
                self.announced.insert_from(producer, seq);
            }
            MessageEvent::Committed(id) => {
                let (producer, seq) = event_key(id);
                self.committed.insert_from(producer, seq);
            }
            MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. }
                if self.announced.contains_from(event_key(id).0, id.seq)
                    && !self.failures.is_untrusted(id.producer.node) =>
            {
                self.processed += 1;
                if !self.committed.contains_from(event_key(id).0, id.seq) {
                    let producer = id.producer.node;
                    let description = format!(
                        "node {} processed {id} before node {} had committed its state change",
                        node.0, producer.0
                    );
                    return Err(Violation::new(moment, &[node, producer], description));
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.processed, "event")
    }
}
