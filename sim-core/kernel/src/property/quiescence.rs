//! The `quiescent` property.

use super::{
    CheckResult, Ignored, Moment, Observation, Property, PropertyInfo, PropertyKind, RunEnd,
    Violation,
};
use crate::port::Port;
use crate::time::SimTime;

/// The checker for `quiescent`: the system becomes idle after the last request and the last fault.
/// Available on every port.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Quiescence {
    /// The most recent request or fault.
    last_disturbance: Ignored<Option<Moment>>,
}

impl Quiescence {
    /// The name and description of the property.
    pub const INFO: PropertyInfo = PropertyInfo::new(
        "quiescent",
        PropertyKind::Liveness,
        "Eventually no message is in flight and no timer is armed.",
    );
}

impl<P: Port> Property<P> for Quiescence {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if !matches!(observation, Observation::Indicated(..)) {
            *self.last_disturbance = Some(moment);
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let since = self.last_disturbance.unwrap_or(Moment { at: SimTime::ZERO, event: 0 });
        let violated = |message| CheckResult::Violated(Violation::new(since, &[], message));
        let deadline = end.deadline(since.at);
        let end_time = end.at.rounded();
        match end.idle_since {
            Some(idle) if idle <= deadline => {
                CheckResult::Held(format!("idle at {}", idle.rounded()))
            }
            Some(idle) => CheckResult::Violated(Violation {
                is_late: true,
                ..Violation::new(since, &[], format!("went idle too late (at {})", idle.rounded()))
            }),
            None if end.has_passed(deadline) => violated(format!("still active at {end_time}")),
            None => CheckResult::Pending(format!("still active when the run ended at {end_time}")),
        }
    }
}
