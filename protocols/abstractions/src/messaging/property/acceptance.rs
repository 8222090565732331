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
use crate::messaging::port::{MessageEvent, Messaging, RemovalReason as Ending};

/// An observer that measures how quickly a broker accepts messages and how long it retains them. It stores the publish
/// time of each message until the message is rejected or removed.
#[derive(Clone, Debug, Default, Hash)]
pub struct Acceptance {
    failures: FailurePattern,
    published: BTreeMap<MessageId, SimTime>,
    latency: Histogram,
    kept: Histogram,
    accepted: u64,
}

impl Acceptance {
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
            "kept",
            "time from publishing a record until retention deletes it",
        ),
    ];
}

impl Property<Messaging> for Acceptance {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match fact {
            Observation::Indicated(node, _) if self.failures.is_untrusted(*node) => (),
            Observation::Indicated(_, MessageEvent::Published(id)) => {
                self.published.insert(*id, moment.at);
            }
            Observation::Indicated(_, MessageEvent::Refused(id)) => {
                self.published.remove(id);
            }
            Observation::Indicated(_, MessageEvent::Accepted(id)) => {
                self.accepted += 1;
                if let Some(published) = self.published.get(id) {
                    self.latency.add(*published, moment);
                }
            }
            Observation::Indicated(_, MessageEvent::Ended { id, reason, .. }) => {
                if let (Some(published), Ending::Deleted) = (self.published.remove(id), reason) {
                    self.kept.add(published, moment);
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
        let mut measures = vec![
            times("accept_latency", &self.latency),
            times("kept", &self.kept),
        ];
        measures.extend(Measurement::per_second(
            "accepted_per_second",
            self.accepted,
            end,
        ));
        CheckResult::Measured(measures)
    }
}
