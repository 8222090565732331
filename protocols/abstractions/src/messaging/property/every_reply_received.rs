//! Every reply is received: whoever makes a request knows the reply when it comes.
//!
//! A request that the broker rejects needs no reply.

use alloc::format;

use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};

use crate::messaging::MessageId;
use crate::messaging::port::{Messaging, Progress};

/// The checker. A crash releases nobody: it is what this is about.
#[derive(Clone, Debug, Default, Hash)]
pub struct EveryReplyReceived {
    failures: FailurePattern,
    requested: Obligations<MessageId>,
    replied: u64,
}

impl Property<Messaging> for EveryReplyReceived {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(node, Progress::Requested(id)) => {
                self.requested.owe(*id, moment, node, ());
            }
            Fact::Indicated(_, Progress::Replied(id)) => {
                self.replied += u64::from(self.requested.discharge(id, moment));
            }
            Fact::Indicated(_, Progress::Refused(id)) => {
                self.requested.discharge(id, moment);
            }
            Fact::Failed(node) | Fact::Excused(node) => self.requested.forgive(node),
            Fact::Omitted(node) => self.requested.exempt(node),
            Fact::Disrupted(until) => self.requested.suspend(moment, until),
            Fact::Requested(..)
            | Fact::Indicated(..)
            | Fact::Recovered(_)
            | Fact::Healed
            | Fact::Away(_)
            | Fact::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let failures = &self.failures;
        self.requested
            .retain(|_, owed| failures.is_correct(owed.node));
        let held = Finding::held(self.replied, "request");
        self.requested
            .settle(end, "request", held, |id, node, fate| {
                let fate = fate.told("knew the reply", "has not known a reply");
                format!("{id} was a request, and node {} {fate}", node.node.0)
            })
    }
}
