//! The `no_early_event` property.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::messaging::port::{MessageEvent, Messaging};
use crate::messaging::{MessageId, ProducerId};
use crate::seen::SeenSet;

/// Checks that an event is processed only after its producer has committed the state change that it announces. A
/// consumer that receives the event can therefore read the change.
///
/// Events from Byzantine producers are ignored.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoEarlyEvent {
    failures: FailurePattern,
    /// The events that announce a state change.
    telling: SeenSet<ProducerId>,
    committed: SeenSet<ProducerId>,
    heard: u64,
}

impl Property<Messaging> for NoEarlyEvent {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        let Observation::Indicated(node, said) = *fact else {
            return Ok(());
        };
        // Copies in different queues belong to the same event.
        let name = |id: &MessageId| (id.in_queue(0).producer, id.seq);
        match said {
            _ if self.failures.is_untrusted(node) => (),
            MessageEvent::Announced(id) => {
                let (producer, number) = name(id);
                self.telling.insert_from(producer, number);
            }
            MessageEvent::Committed(id) => {
                let (producer, number) = name(id);
                self.committed.insert_from(producer, number);
            }
            MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. }
                if self.telling.contains_from(name(id).0, id.seq)
                    && !self.failures.is_untrusted(id.producer.node) =>
            {
                self.heard += 1;
                if !self.committed.contains_from(name(id).0, id.seq) {
                    let producer = id.producer.node;
                    let what = format!(
                        "node {} processed {id} before node {} had committed its state change",
                        node.0, producer.0
                    );
                    return Err(Violation::new(moment, &[node, producer], what));
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.heard, "event")
    }
}
