//! Metrics for accepted messages: confirmation latency, throughput and retention time.

use crate::ProducerId;
use alloc::collections::BTreeMap;
use base::seen::SeenSet;
use kernel::property::{
    CheckResult, FailurePattern, Metric, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::property::{Column, Operations, Rate, Sample};
use kernel::time::SimTime;

use crate::MessageId;
use crate::port::{MessageEvent, Messaging, RemovalReason};

/// An observer that measures how quickly a broker accepts messages and how long it retains them. It
/// stores the publish time of each message until the message is rejected or removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AcceptanceMetrics {
    failures: FailurePattern,
    unconfirmed: Operations<MessageId>,
    /// The publish time of each stored message. It is no open operation, because a broker may
    /// retain it forever.
    stored: BTreeMap<MessageId, SimTime>,
    retention_times: Operations<()>,
    confirmed: SeenSet<ProducerId>,
    accepted: u64,
    rate: Rate,
}

impl AcceptanceMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::durations(
            "accept_latency",
            "time from publishing a message until its producer receives the confirmation",
        )
        .of_results()
        .with_operation("message"),
        Metric::per_second("accepted_per_second", "confirmed messages per second"),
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
        self.unconfirmed.observe(moment, observation);
        self.retention_times.observe(moment, observation);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_byzantine(node) => (),
            Observation::Indicated(node, &MessageEvent::Published(id)) => {
                self.stored.entry(id).or_insert(moment.at);
                self.unconfirmed.start(id, node, moment.at);
                self.rate.request(moment.at);
            }
            Observation::Indicated(_, MessageEvent::Rejected(id)) => {
                self.stored.remove(id);
                self.unconfirmed.end(id, moment, [Sample::Failed]);
            }
            Observation::Indicated(_, MessageEvent::Accepted(id)) => {
                if self.confirmed.insert_from(id.producer, id.seq) {
                    self.accepted += 1;
                    self.rate.count(moment.at);
                    self.rate.end_operation(moment.at);
                }
                self.unconfirmed.end(id, moment, [Sample::Elapsed]);
            }
            Observation::Indicated(_, MessageEvent::Removed { id, reason, .. }) => {
                if let (Some(published), RemovalReason::Deleted) = (self.stored.remove(id), reason)
                {
                    let age = Sample::Duration(moment.at.since(published));
                    self.retention_times.record(moment.at, moment, [age]);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut measurements =
            self.unconfirmed.measure([("accept_latency", Column::Latency)], [], end);
        measurements.extend(self.retention_times.measure(
            [("retention_time", Column::Durations)],
            [],
            end,
        ));
        let is_open = self.unconfirmed.open_count() > 0;
        measurements.extend(self.rate.per_second(
            "accepted_per_second",
            self.accepted,
            is_open,
            end,
        ));
        CheckResult::Measured(measurements)
    }
}
