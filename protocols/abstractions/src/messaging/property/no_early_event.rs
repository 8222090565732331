//! No early event: whoever hears of a change can look at it.

use alloc::format;

use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::messaging::port::{Messaging, Progress};
use crate::messaging::{MessageId, Producing};
use crate::seen::Seen;

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoEarlyEvent {
    failures: FailurePattern,
    /// Events that tell of a change.
    telling: Seen<Producing>,
    committed: Seen<Producing>,
    heard: u64,
}

impl Property<Messaging> for NoEarlyEvent {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let Fact::Indicated(node, said) = *fact else {
            return Ok(());
        };
        // Copies in several queues are of one event.
        let name = |id: &MessageId| (id.in_queue(0).producer, id.number);
        match said {
            _ if self.failures.has_failed(node) => (),
            Progress::Announced(id) => {
                let (producer, number) = name(id);
                self.telling.insert_from(producer, number);
            }
            Progress::Committed(id) => {
                let (producer, number) = name(id);
                self.committed.insert_from(producer, number);
            }
            Progress::Processed { id, .. } | Progress::Read { id, .. }
                if self.telling.contains_from(name(id).0, id.number)
                    && !self.failures.has_failed(id.producer.node) =>
            {
                self.heard += 1;
                if !self.committed.contains_from(name(id).0, id.number) {
                    let producer = id.producer.node;
                    let what = format!(
                        "node {} processed {id}, and node {} had not made the change that it tells of",
                        node.0, producer.0
                    );
                    return Err(Violation::new(moment, &[node, producer], what));
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.heard, "event")
    }
}
