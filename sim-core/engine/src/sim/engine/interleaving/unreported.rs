//! Reports the consecutive steps of a walk to the checkers as one period that is not calm. Most
//! steps show a checker nothing else.

use kernel::property::{Delayer, Moment};
use kernel::time::SimTime;

use crate::sim::cluster::ErasedObservation;
use crate::sim::engine::AnyEngine;
use crate::trace::FaultNumber;

/// The period of the steps since the last observation.
#[derive(Clone, Copy)]
pub(in crate::sim::engine) struct UnreportedSteps {
    start: Moment,
    until: SimTime,
    fault: FaultNumber,
}

impl AnyEngine<'_> {
    /// Suspends deadlines until the next step of a walk, which is due at `until`.
    pub(super) fn suspend_deadlines_lazily(&mut self, until: SimTime, fault: FaultNumber) {
        let steps = UnreportedSteps { start: self.position(), until, fault };
        let period = self.unreported_steps.get_or_insert(steps);
        period.until = period.until.max(until);
        self.last_progress = self.last_progress.max(until);
    }

    /// Reports the period. This must precede any other use of the checkers.
    #[inline]
    pub(in crate::sim::engine) fn report_steps(&mut self) {
        if let Some(UnreportedSteps { start, until, fault }) = self.unreported_steps {
            self.unreported_steps = None;
            self.observe_at(start, ErasedObservation::Disrupted(until, Delayer::Fault(fault.0)));
        }
    }
}
