//! Metrics for processed messages: end-to-end latency, throughput, delivery attempts and dead
//! letters.

use alloc::collections::BTreeMap;

use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::property::{Column, Operations, Rate, Sample};

use super::effects::ReportedEffects;
use crate::MessageId;
use crate::port::{MessageEvent, Messaging, RemovalReason};
use kernel::property::FailurePattern;

/// An observer that measures message processing. It stores the publish time of each message in
/// flight.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MessageMetrics {
    failures: FailurePattern,
    reported: ReportedEffects,
    published: Operations<MessageId, 3>,
    /// The moment at which compaction removed each unprocessed message. Such a message has failed,
    /// unless a consumer had already fetched it.
    compacted: BTreeMap<MessageId, Moment>,
    effects: u64,
    processed: u64,
    rate: Rate,
}

impl MessageMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::durations(
            "end_to_end_latency",
            "time from publishing a message until it is processed",
        )
        .of_results()
        .with_operation("message"),
        Metric::number(
            "effects",
            "number of times that messages were processed, including replays and duplicates",
        ),
        Metric::per_second("processed_per_second", "processed messages per second"),
        Metric::number(
            "deliveries_per_message",
            "mean number of attempts per processed or dead-lettered message",
        )
        .of_results(),
        Metric::fraction(
            "dead_letter_ratio",
            "fraction of the processed or dead-lettered messages that were dead-lettered",
        )
        .of_results(),
    ];
}

impl Property<Messaging> for MessageMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        self.published.observe(moment, observation);
        match observation {
            Observation::Indicated(node, _) if self.failures.is_byzantine(*node) => (),
            Observation::Indicated(_, MessageEvent::Published(id)) => {
                self.published.start(*id, None, moment.at);
                self.rate.request(moment.at);
            }
            Observation::Indicated(_, MessageEvent::Rejected(id)) => {
                self.published.end(id, moment, [Sample::Failed, Sample::None, Sample::None]);
            }
            Observation::Indicated(_, MessageEvent::Routed { id, queues }) => {
                if let Some(published) = self.published.cancel(id) {
                    for queue in queues {
                        self.published.start(id.in_queue(*queue), None, published);
                    }
                }
            }
            Observation::Indicated(
                node,
                event @ (MessageEvent::Processed { id, .. } | MessageEvent::Read { id, .. }),
            ) => {
                let attempts = match event {
                    MessageEvent::Processed { attempt, .. } => *attempt,
                    _ => 1,
                };
                // Only the first processing ends the operation. Later ones are duplicates or
                // replays.
                let is_first = self.published.end(
                    id,
                    moment,
                    [Sample::Elapsed, Sample::of(attempts), Sample::of(false)],
                );
                self.compacted.remove(id);
                if is_first {
                    self.processed += 1;
                    self.rate.end_operation(moment.at);
                    self.rate.count(moment.at);
                }
                self.effects += u64::from(self.reported.insert(*node, event));
            }
            Observation::Indicated(_, MessageEvent::Removed { id, reason, failures }) => {
                let samples = match reason {
                    RemovalReason::Compacted => {
                        if self.published.start_of(id).is_some() {
                            self.compacted.entry(*id).or_insert(moment);
                        }
                        return Ok(());
                    }
                    RemovalReason::DeadLettered => {
                        [Sample::Failed, Sample::of(*failures), Sample::of(true)]
                    }
                    _ => [Sample::Failed, Sample::None, Sample::None],
                };
                self.published.end(id, moment, samples);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let columns = [
            ("end_to_end_latency", Column::Latency),
            ("deliveries_per_message", Column::Ratio),
            ("dead_letter_ratio", Column::Ratio),
        ];
        let mut published = self.published.clone();
        for (id, moment) in &self.compacted {
            published.end(id, *moment, [Sample::Failed, Sample::None, Sample::None]);
        }
        let mut measurements = published.measure(columns, [], end);
        measurements.push(Measurement::count("effects", self.effects));
        let is_open = published.open_count() > 0;
        measurements.extend(self.rate.per_second(
            "processed_per_second",
            self.processed,
            is_open,
            end,
        ));
        CheckResult::Measured(measurements)
    }
}
