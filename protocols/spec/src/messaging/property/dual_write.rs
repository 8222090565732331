//! The `no_lost_event` and `no_ghost_event` properties.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};

use crate::messaging::port::{MessageEvent, Messaging};
use crate::messaging::{MessageId, ProducerId};
use crate::seen::SeenSet;

/// One of the two parts of a dual write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DualWritePart {
    /// The processing of the event that announces a state change.
    Event,
    /// The commit of the state change that an event announces.
    Change,
}

/// Checks that a state change and the event that announces it either both take effect or neither does.
///
/// * `no_lost_event`: if a producer commits a state change, its event is eventually processed.
/// * `no_ghost_event`: if an event is processed, its state change is eventually committed.
///
/// Both properties must hold even if the producer crashes. Neither applies to a Byzantine producer.
#[derive(Clone, Debug, Hash)]
pub struct DualWrite {
    required: DualWritePart,
    failures: FailurePattern,
    /// The events that announce a state change.
    announced: SeenSet<ProducerId>,
    committed: SeenSet<ProducerId>,
    /// The events that have been processed.
    processed: SeenSet<ProducerId>,
    obligations: Obligations<MessageId>,
    pairs: u64,
}

impl DualWrite {
    /// Creates a checker that requires the part `required` to occur once the other part has occurred.
    #[must_use]
    pub const fn new(required: DualWritePart) -> Self {
        DualWrite {
            required,
            failures: FailurePattern::new(),
            announced: SeenSet::new(),
            committed: SeenSet::new(),
            processed: SeenSet::new(),
            obligations: Obligations::new(),
            pairs: 0,
        }
    }

    /// Records one part of a dual write. Discharges the obligation if the other part has already occurred. Otherwise,
    /// adds an obligation if the other part is the required one.
    fn on_part(&mut self, part: DualWritePart, id: MessageId, moment: Moment) {
        let MessageId { producer, seq } = id;
        let (own, other) = match part {
            DualWritePart::Change => (&mut self.committed, &self.processed),
            DualWritePart::Event => (&mut self.processed, &self.committed),
        };
        if !own.insert_from(producer, seq) {
            return;
        }
        if other.contains_from(producer, seq) {
            self.pairs += 1;
            self.obligations.discharge(&id, moment);
        } else if part != self.required && !self.failures.is_untrusted(producer.node) {
            self.obligations.add(id, moment, producer.node, ());
        }
    }
}

impl Property<Messaging> for DualWrite {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(_, MessageEvent::Announced(id)) => {
                self.announced.insert_from(id.producer, id.seq);
            }
            Observation::Indicated(_, MessageEvent::Committed(id)) => {
                self.on_part(DualWritePart::Change, *id, moment);
            }
            Observation::Indicated(
                _,
                MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. },
            ) => {
                if self
                    .announced
                    .contains_from(id.in_queue(0).producer, id.seq)
                {
                    self.on_part(DualWritePart::Event, id.in_queue(0), moment);
                }
            }
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.obligations.cancel_for_node(node)
            }
            Observation::Disrupted(until) => self.obligations.suspend(moment, until),
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Omitted(_)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Absent(_)
            | Observation::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.pairs, "change");
        self.obligations
            .finish(end, "change", held, |id, _, status| match self.required {
                DualWritePart::Event => {
                    let status = status.describe("was processed", "was not processed");
                    format!("the change {id} was committed, and its event {status}")
                }
                DualWritePart::Change => {
                    let status = status.describe("was committed", "was not committed");
                    format!("{id} was processed, but its state change {status}")
                }
            })
    }
}
