//! The `half_done` metric.

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::property::{
    CheckResult, MeasuredValue, Measurement, Metric, Moment, Observation, Property, RunEnd,
    Violation,
};
use sim_core::kernel::time::SimTime;

use crate::saga::port::{SagaEvent, SagaId, Sagas};

/// An observer that measures how long the intermediate state of each saga is visible, from its first step to its end.
#[derive(Clone, Debug, Default, Hash)]
pub struct Measures {
    /// The sagas that have begun and not ended, each with the time of its first executed step.
    open: BTreeMap<SagaId, Option<SimTime>>,
    times: Histogram,
}

impl Measures {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "half_done",
        "time from the first step of a saga until it ends, during which others can observe its intermediate state",
    )];
}

impl Property<Sagas> for Measures {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Sagas>) -> Result<(), Violation> {
        match *fact {
            Observation::Indicated(_, SagaEvent::Begun { saga, .. }) => {
                self.open.entry(*saga).or_default();
            }
            // A recovering service may repeat a step of a saga that has already ended.
            Observation::Indicated(_, SagaEvent::Done(saga)) => {
                if let Some(since) = self.open.get_mut(saga) {
                    since.get_or_insert(moment.at);
                }
            }
            Observation::Indicated(_, SagaEvent::Ended(saga, _)) => {
                if let Some(Some(since)) = self.open.remove(saga) {
                    self.times.add(since, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(vec![Measurement {
            name: "half_done",
            value: MeasuredValue::Durations(self.times.clone()),
        }])
    }
}
