//! Termination: no saga stays half done.
//!
//! The obligation lapses if the coordinator omits a message or becomes Byzantine, but not if it crashes.

use alloc::format;

use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};

use crate::saga::port::{Progress, SagaId, Sagas};

/// The checker. A crash releases nobody: it is what this is about.
#[derive(Clone, Debug, Default, Hash)]
pub struct Termination {
    failures: FailurePattern,
    open: Obligations<SagaId>,
    ended: u64,
}

impl Property<Sagas> for Termination {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Sagas>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(node, Progress::Begun { saga, .. }) => {
                self.open.owe(*saga, moment, node, ());
            }
            Fact::Indicated(_, Progress::Ended(saga, _)) => {
                self.ended += u64::from(self.open.discharge(saga, moment));
            }
            Fact::Failed(node) | Fact::Excused(node) => self.open.forgive(node),
            Fact::Omitted(node) => self.open.exempt(node),
            Fact::Disrupted(until) => self.open.suspend(moment, until),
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
        let held = Finding::held(self.ended, "saga");
        self.open.settle(end, "saga", held, |saga, _, fate| {
            let fate = fate.told("ended", "has not ended");
            format!("saga {saga} had begun, and {fate}")
        })
    }
}
