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
pub enum Missing {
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
pub struct ChangeAndEvent {
    missing: Missing,
    failures: FailurePattern,
    /// The events that announce a state change.
    telling: SeenSet<ProducerId>,
    committed: SeenSet<ProducerId>,
    /// The events that have been processed.
    heard: SeenSet<ProducerId>,
    owed: Obligations<MessageId>,
    pairs: u64,
}

impl ChangeAndEvent {
    /// Creates a checker that requires the given part to occur once the other part has occurred.
    #[must_use]
    pub const fn new(missing: Missing) -> Self {
        ChangeAndEvent {
            missing,
            failures: FailurePattern::new(),
            telling: SeenSet::new(),
            committed: SeenSet::new(),
            heard: SeenSet::new(),
            owed: Obligations::new(),
            pairs: 0,
        }
    }

    /// Records one part of a dual write. Discharges the obligation if the other part has already occurred. Otherwise,
    /// adds an obligation if the other part is the required one.
    fn on_half(&mut self, half: Missing, id: MessageId, moment: Moment) {
        let MessageId { producer, seq } = id;
        let (own, other) = match half {
            Missing::Change => (&mut self.committed, &self.heard),
            Missing::Event => (&mut self.heard, &self.committed),
        };
        if !own.insert_from(producer, seq) {
            return;
        }
        if other.contains_from(producer, seq) {
            self.pairs += 1;
            self.owed.discharge(&id, moment);
        } else if half != self.missing && !self.failures.is_untrusted(producer.node) {
            self.owed.add(id, moment, producer.node, ());
        }
    }
}

impl Property<Messaging> for ChangeAndEvent {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(_, MessageEvent::Announced(id)) => {
                self.telling.insert_from(id.producer, id.seq);
            }
            Observation::Indicated(_, MessageEvent::Committed(id)) => {
                self.on_half(Missing::Change, *id, moment);
            }
            Observation::Indicated(
                _,
                MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. },
            ) => {
                if self.telling.contains_from(id.in_queue(0).producer, id.seq) {
                    self.on_half(Missing::Event, id.in_queue(0), moment);
                }
            }
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.owed.cancel_for_node(node)
            }
            Observation::Disrupted(until) => self.owed.suspend(moment, until),
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Omitted(_)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Away(_)
            | Observation::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.pairs, "change");
        self.owed
            .finish(end, "change", held, |id, _, fate| match self.missing {
                Missing::Event => {
                    let fate = fate.describe("was processed", "was not processed");
                    format!("the change {id} was committed, and its event {fate}")
                }
                Missing::Change => {
                    let fate = fate.describe("was committed", "was not committed");
                    format!("{id} was processed, but its state change {fate}")
                }
            })
    }
}
