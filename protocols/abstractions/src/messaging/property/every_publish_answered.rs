//! Every publish is answered: a producer hears whether its message is in the queue.

use alloc::format;

use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};

use crate::messaging::MessageId;
use crate::messaging::port::{Messaging, Progress};

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct EveryPublishAnswered {
    failures: FailurePattern,
    published: Obligations<MessageId>,
    answered: u64,
}

impl Property<Messaging> for EveryPublishAnswered {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(node, Progress::Published(id)) => {
                self.published.owe(*id, moment, node, ());
            }
            Fact::Indicated(_, Progress::Accepted(id) | Progress::Refused(id)) => {
                self.answered += u64::from(self.published.discharge(id, moment));
            }
            Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => {
                self.published.forgive(node);
            }
            Fact::Omitted(node) => self.published.exempt(node),
            Fact::Disrupted(until) => self.published.suspend(moment, until),
            Fact::Requested(..)
            | Fact::Indicated(..)
            | Fact::Recovered(_)
            | Fact::Healed
            | Fact::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.answered, "message");
        self.published.settle(end, "message", held, |id, _, fate| {
            let fate = fate.told("was answered", "the broker has not answered");
            format!("{id} was published, and {fate}")
        })
    }
}
