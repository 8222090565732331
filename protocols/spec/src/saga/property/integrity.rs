//! The saga `integrity` property.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::saga::port::{SagaEvent, SagaId, Sagas};

/// Checks that a service executes its step of a saga at most once, and compensates it at most once and only after
/// executing it.
///
/// A service may repeat the current state of a step at the instant of its recovery. The checker stores every step for
/// the entire run.
#[derive(Clone, Debug, Default, Hash)]
pub struct Integrity {
    failures: FailurePattern,
    /// The moment of each step's last state change, and whether the step is compensated.
    steps: BTreeMap<(NodeId, SagaId), (Moment, bool)>,
}

impl Property<Sagas> for Integrity {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Sagas>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let (node, saga, compensates) = match *observation {
            Observation::Indicated(node, SagaEvent::Executed(saga)) => (node, *saga, false),
            Observation::Indicated(node, SagaEvent::Compensated(saga)) => (node, *saga, true),
            _ => return Ok(()),
        };
        let known = self.steps.get(&(node, saga)).copied();
        let is_repeated = known.is_some_and(|(_, was_compensated)| was_compensated == compensates)
            && self.failures.recovery_at(node, moment).is_some();
        if self.failures.is_untrusted(node) || is_repeated {
            return Ok(());
        }
        let description = match (known, compensates) {
            (None, false) | (Some((_, false)), true) => {
                self.steps.insert((node, saga), (moment, compensates));
                return Ok(());
            }
            (None, true) => {
                format!("compensated its step of saga {saga} without having executed it")
            }
            (Some((_, true)), true) => format!("compensated its step of saga {saga} again"),
            (Some(_), false) => format!("executed its step of saga {saga} again"),
        };
        Err(Violation {
            conflicts_with: known.map(|(since, _)| since),
            ..Violation::new(moment, &[node], format!("node {} {description}", node.0))
        })
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.steps.len() as u64, "step")
    }
}
