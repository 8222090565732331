//! Metrics for accepted messages: confirmation latency, throughput and retention time.

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, MeasuredValue, Measurement, Metric, Moment, Observation, Property,
    RunEnd, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::messaging::MessageId;
use crate::messaging::port::{MessageEvent, Messaging, RemovalReason};

/// An observer that measures how quickly a broker accepts messages and how long it retains them. It stores the publish
/// time of each message until the message is rejected or removed.
#[derive(Clone, Debug, Default, Hash)]
pub struct AcceptanceMetrics {
    failures: FailurePattern,
    published: BTreeMap<MessageId, SimTime>,
    latency: Histogram,
    retention_time: Histogram,
    accepted: u64,
}

impl AcceptanceMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::durations(
            "accept_latency",
            "time from publishing a message until its producer receives the confirmation",
        ),
        Metric::number(
            "accepted_per_second",
            "confirmed messages per second of virtual time",
        ),
        Metric::durations(
            "retention_time",
            "time from publishing a record until retention deletes it",
        ),
    ];
}

impl Property<Messaging> for AcceptanceMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(*node) => (),
            Observation::Indicated(_, MessageEvent::Published(id)) => {
                self.published.insert(*id, moment.at);
            }
            Observation::Indicated(_, MessageEvent::Rejected(id)) => {
                self.published.remove(id);
            }
            Observation::Indicated(_, MessageEvent::Accepted(id)) => {
                self.accepted += 1;
                if let Some(published) = self.published.get(id) {
                    self.latency.add(*published, moment);
                }
            }
            Observation::Indicated(_, MessageEvent::Removed { id, reason, .. }) => {
                if let (Some(published), RemovalReason::Deleted) =
                    (self.published.remove(id), reason)
                {
                    self.retention_time.add(published, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let times = |name, times: &Histogram| Measurement {
            name,
            value: MeasuredValue::Durations(times.clone()),
        };
        let mut measurements = vec![
            times("accept_latency", &self.latency),
            times("retention_time", &self.retention_time),
        ];
        measurements.extend(Measurement::per_second(
            "accepted_per_second",
            self.accepted,
            end,
        ));
        CheckResult::Measured(measurements)
    }
}
