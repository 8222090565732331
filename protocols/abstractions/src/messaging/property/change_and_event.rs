//! A change and the event that tells of it: neither without the other.

use alloc::format;

use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};

use crate::messaging::port::{Messaging, Progress};
use crate::messaging::{MessageId, Producing};
use crate::seen::Seen;

/// What is not to be missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Missing {
    /// The event of a change that was committed.
    Event,
    /// The change that an event tells of.
    Change,
}

/// The checker. A crash releases nobody: it is what this is about.
#[derive(Clone, Debug, Hash)]
pub struct ChangeAndEvent {
    missing: Missing,
    failures: FailurePattern,
    /// Events that tell of a change.
    telling: Seen<Producing>,
    committed: Seen<Producing>,
    /// Events that were processed.
    heard: Seen<Producing>,
    owed: Obligations<MessageId>,
    pairs: u64,
}

impl ChangeAndEvent {
    /// Looks for what is missing.
    #[must_use]
    pub const fn new(missing: Missing) -> Self {
        ChangeAndEvent {
            missing,
            failures: FailurePattern::new(),
            telling: Seen::new(),
            committed: Seen::new(),
            heard: Seen::new(),
            owed: Obligations::new(),
            pairs: 0,
        }
    }

    /// One half is there: the `other` is owed, if it is not there yet.
    fn on_half(&mut self, half: Missing, id: MessageId, moment: Moment) {
        let MessageId { producer, number } = id;
        let (own, other) = match half {
            Missing::Change => (&mut self.committed, &self.heard),
            Missing::Event => (&mut self.heard, &self.committed),
        };
        if !own.insert_from(producer, number) {
            return;
        }
        if other.contains_from(producer, number) {
            self.pairs += 1;
            self.owed.discharge(&id, moment);
        } else if half != self.missing && !self.failures.has_failed(producer.node) {
            self.owed.owe(id, moment, producer.node, ());
        }
    }
}

impl Property<Messaging> for ChangeAndEvent {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(_, Progress::Announced(id)) => {
                self.telling.insert_from(id.producer, id.number);
            }
            Fact::Indicated(_, Progress::Committed(id)) => {
                self.on_half(Missing::Change, *id, moment);
            }
            Fact::Indicated(_, Progress::Processed { id, .. } | Progress::Read { id, .. }) => {
                if self
                    .telling
                    .contains_from(id.in_queue(0).producer, id.number)
                {
                    self.on_half(Missing::Event, id.in_queue(0), moment);
                }
            }
            Fact::Failed(node) | Fact::Excused(node) => self.owed.forgive(node),
            Fact::Disrupted(until) => self.owed.suspend(moment, until),
            Fact::Requested(..)
            | Fact::Indicated(..)
            | Fact::Omitted(_)
            | Fact::Recovered(_)
            | Fact::Healed
            | Fact::Away(_)
            | Fact::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.pairs, "change");
        self.owed
            .settle(end, "change", held, |id, _, fate| match self.missing {
                Missing::Event => {
                    let fate = fate.told("was processed", "nobody has processed");
                    format!("the change {id} was committed, and its event {fate}")
                }
                Missing::Change => {
                    let fate = fate.told("was committed", "was not committed");
                    format!("{id} was processed, and the change that it tells of {fate}")
                }
            })
    }
}
