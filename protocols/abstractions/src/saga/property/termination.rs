//! The saga `termination` property.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};

use crate::saga::port::{SagaEvent, SagaId, Sagas};

/// Checks that every saga that has begun eventually commits or aborts.
///
/// The obligation is canceled if the coordinator omits a message or becomes Byzantine, but not if it crashes.
#[derive(Clone, Debug, Default, Hash)]
pub struct Termination {
    failures: FailurePattern,
    open: Obligations<SagaId>,
    ended: u64,
}

impl Property<Sagas> for Termination {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Sagas>) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, SagaEvent::Begun { saga, .. }) => {
                self.open.add(*saga, moment, node, ());
            }
            Observation::Indicated(_, SagaEvent::Ended(saga, _)) => {
                self.ended += u64::from(self.open.discharge(saga, moment));
            }
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.open.cancel_for_node(node)
            }
            Observation::Omitted(node) => self.open.exempt(node),
            Observation::Disrupted(until) => self.open.suspend(moment, until),
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Away(_)
            | Observation::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.ended, "saga");
        self.open.finish(end, "saga", held, |saga, _, fate| {
            let fate = fate.describe("ended", "has not ended");
            format!("saga {saga} had begun, and {fate}")
        })
    }
}
