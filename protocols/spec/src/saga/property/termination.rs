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
    active: Obligations<SagaId>,
    ended: u64,
}

impl Property<Sagas> for Termination {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Sagas>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, SagaEvent::Started { saga, .. }) => {
                self.active.add(*saga, moment, node, ());
            }
            Observation::Indicated(_, SagaEvent::Finished(saga, _)) => {
                self.ended += u64::from(self.active.discharge(saga, moment));
            }
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.active.cancel_for_node(node)
            }
            Observation::Omitted(node) => self.active.exempt(node),
            Observation::Disrupted(until) => self.active.suspend(moment, until),
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Absent(_)
            | Observation::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.ended, "saga");
        self.active.finish(end, "saga", held, |saga, _, status| {
            let status = status.describe("ended", "has not ended");
            format!("saga {saga} started but {status}")
        })
    }
}
