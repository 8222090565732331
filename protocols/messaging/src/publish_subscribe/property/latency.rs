//! Metrics for notifications: their latency and their number.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use base::seen::SeenSet;
use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::property::{Column, Operations, Sample};
use kernel::time::SimTime;

use super::every_subscriber_notified::EverySubscriberNotified;
use crate::publish_subscribe::port::{Indication, PubSub};
use crate::{MessageId, ProducerId};

/// An observer that measures the time from publishing an event until each subscriber receives it.
/// Only the first notification at each client counts. Later ones are duplicates or are replayed
/// from the client's journal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct NotificationLatency {
    published: BTreeMap<MessageId, SimTime>,
    latencies: Operations<()>,
    /// The events that each subscriber has received from each publisher.
    received: SeenSet<(NodeId, ProducerId)>,
    notifications: u64,
    required: EverySubscriberNotified,
}

impl NotificationLatency {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::durations(
            "notification_latency",
            "time from publishing an event until a subscriber receives it",
        ),
        Metric::number(
            "notifications",
            "number of events that subscribers received, excluding duplicates",
        ),
    ];
}

impl Property<PubSub> for NotificationLatency {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, PubSub>,
    ) -> Result<(), Violation> {
        self.required.observe(moment, observation)?;
        self.latencies.observe(moment, observation);
        match observation {
            Observation::Indicated(_, Indication::Published { id, .. }) => {
                self.published.entry(*id).or_insert(moment.at);
            }
            Observation::Indicated(node, Indication::Notified { id, .. })
                if self.received.insert_from((*node, id.producer), id.seq) =>
            {
                self.notifications += 1;
                if let Some(start) = self.published.get(id) {
                    self.latencies.record(*start, moment, [Sample::Elapsed]);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        // In an idle system, the missing notifications never arrive.
        let starts = if end.idle_since.is_none() {
            Vec::from_iter(self.required.pending_since())
        } else {
            Vec::new()
        };
        let mut measurements =
            self.latencies.measure([("notification_latency", Column::Latency)], starts, end);
        measurements.push(Measurement::count("notifications", self.notifications));
        CheckResult::Measured(measurements)
    }
}
