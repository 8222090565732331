//! The `saga_duration` metric.

use alloc::collections::BTreeMap;

use kernel::property::{CheckResult, Metric, Moment, Observation, Property, RunEnd, Violation};
use kernel::property::{Column, Operations, Sample};
use kernel::time::SimTime;

use crate::saga::port::{SagaEvent, SagaId, Sagas};

/// An observer that measures how long the intermediate state of each saga is visible, from its
/// first step to its end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SagaMetrics {
    /// The sagas that have begun and not ended, each with the time of its first executed step.
    active: BTreeMap<SagaId, Option<SimTime>>,
    durations: Operations<()>,
}

impl SagaMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "saga_duration",
        "time from the first step of a saga until it ends, during which others can observe its \
         intermediate state",
    )];
}

impl Property<Sagas> for SagaMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Sagas>,
    ) -> Result<(), Violation> {
        self.durations.observe(moment, observation);
        match *observation {
            Observation::Indicated(_, SagaEvent::Started { saga, .. }) => {
                self.active.entry(*saga).or_default();
            }
            // A recovering service may repeat a step of a saga that has already ended.
            Observation::Indicated(_, SagaEvent::Executed(saga)) => {
                if let Some(since) = self.active.get_mut(saga) {
                    since.get_or_insert(moment.at);
                }
            }
            Observation::Indicated(_, SagaEvent::Finished(saga, _)) => {
                if let Some(Some(since)) = self.active.remove(saga) {
                    self.durations.record(since, moment, [Sample::Elapsed]);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let active = self.active.values().flatten().copied();
        CheckResult::Measured(self.durations.measure(
            [("saga_duration", Column::Latency)],
            active,
            end,
        ))
    }
}
