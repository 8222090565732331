//! The `delivery_latency` metric.

use kernel::port::{Guarantee, Payload};
use kernel::property::{CheckResult, Metric, Moment, Observation, Property, RunEnd, Violation};
use kernel::property::{Column, Operations, Sample};

use super::message_table::MessageTable;
use crate::port::{Deliver, MulticastPort};

/// An observer that measures the time from each multicast to its delivery at each other process.
///
/// Only the first delivery of a message at a process counts, and only if neither that process nor
/// the sender is Byzantine at that time. Later faults do not matter. Undelivered messages have no
/// latency and lower `delivery_ratio` instead. For identical messages, the k-th delivery at a
/// process is matched to the k-th multicast.
///
/// The observer stores one bit per message and process, and discards a message once every process
/// has delivered it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DeliveryLatency<P> {
    table: MessageTable<P>,
    latencies: Operations<()>,
}

impl<P: Payload> DeliveryLatency<P> {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "delivery_latency",
        "time from a multicast to its delivery at each other correct node",
    )];

    /// Creates an observer for a group of `nodes` processes.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        DeliveryLatency { table: MessageTable::new(nodes), latencies: Operations::default() }
    }
}

impl<P: Payload, G: Guarantee> Property<MulticastPort<P, G>> for DeliveryLatency<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MulticastPort<P, G>>,
    ) -> Result<(), Violation> {
        self.latencies.observe(moment, observation);
        let (Some((record, times)), Observation::Indicated(node, Deliver { origin, payload })) =
            (self.table.observe(moment, observation), observation)
        else {
            return Ok(());
        };
        let multicast = record.multicast(times - 1);
        let count = record.multicast_count;
        let delivered = record.delivered;
        if let Some(multicast) = multicast
            && node != origin
            && !self.table.failures.is_untrusted(*origin)
        {
            self.latencies.record(multicast.at, moment, [Sample::Elapsed]);
        }
        // Discard the record if every process has delivered the message. Records of late duplicates
        // and of messages that were never multicast have a `multicast_count` of 0, so they are
        // discarded immediately.
        if delivered >= u64::from(count) * u64::from(self.table.nodes) {
            self.table.records.remove(&(*origin, payload.clone()));
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        // In an idle system, the missing deliveries never happen.
        let records =
            if end.idle_since.is_none() { self.table.records.iter() } else { Default::default() };
        let records = records.filter(|((origin, _), _)| !self.table.failures.is_untrusted(*origin));
        let missing = records.flat_map(|((origin, _), record)| {
            let expected = self.table.expected_deliveries(record);
            expected
                .filter_map(move |(at, node, is_done)| (node != *origin && !is_done).then_some(at))
        });
        CheckResult::Measured(self.latencies.measure(
            [("delivery_latency", Column::Latency)],
            missing,
            end,
        ))
    }
}

#[cfg(test)]
mod tests {
    use kernel::id::NodeId;
    use kernel::time::{SimDuration, SimTime};

    use super::super::harness::Harness;
    use super::*;
    use crate::port::Reliable;

    type Port = MulticastPort<u32, Reliable>;

    fn harness(nodes: u32) -> Harness<DeliveryLatency<u32>> {
        Harness::new(DeliveryLatency::new(nodes))
    }

    impl Harness<DeliveryLatency<u32>> {
        fn at(&mut self, ms: u64) -> &mut Self {
            self.at = SimTime::ZERO.after(SimDuration::from_millis(ms));
            self
        }

        /// Returns the sample count, the minimum and maximum latency in milliseconds, and the
        /// number of stored entries.
        fn measured(&self) -> (u64, u64, u64, usize) {
            let [times] = self.checker.latencies.totals().map(|it| it.durations);
            let ms = |time: Option<SimDuration>| time.map_or(0, |time| time.as_nanos() / 1_000_000);
            let stored = self.checker.table.records.len();
            (times.count(), ms(times.min()), ms(times.max()), stored)
        }
    }

    #[test]
    fn measures_first_delivery_at_other_nodes() {
        let mut harness = harness(3);
        harness.at(5).multicast(0, 7);
        harness.at(5).deliver_all(0, &[(0, 7)]);
        harness.at(8).deliver_all(1, &[(0, 7)]);
        harness.at(9).deliver_all(1, &[(0, 7)]);
        assert_eq!(harness.measured(), (1, 3, 3, 1));
        harness.at(15).deliver_all(2, &[(0, 7)]);
        // Deliver a duplicate after all nodes have the message, and a message that was never
        // multicast.
        harness.at(20).deliver_all(2, &[(0, 7), (1, 9)]);
        assert_eq!(harness.measured(), (2, 3, 10, 0));
    }

    #[test]
    fn identical_messages_are_matched_in_order() {
        let mut harness = harness(2);
        harness.at(10).multicast(0, 7);
        harness.at(20).multicast(0, 7);
        harness.at(30).multicast(0, 7);
        harness.at(31).deliver_all(1, &[(0, 7)]);
        harness.at(32).deliver_all(1, &[(0, 7)]);
        assert_eq!(harness.measured(), (2, 12, 21, 1));
        harness.at(33).deliver_all(1, &[(0, 7)]);
        harness.at(34).deliver_all(0, &[(0, 7), (0, 7), (0, 7)]);
        assert_eq!(harness.measured(), (3, 3, 21, 0));
    }

    #[test]
    fn ignores_byzantine_nodes_and_measures_recovered_nodes() {
        let mut harness = harness(4);
        harness.at(0).multicast(0, 7);
        harness.at(0).multicast(1, 8);
        let observe = |harness: &mut Harness<_>, observation: Observation<'_, Port>| {
            assert_eq!(harness.observe(&observation), Ok(()))
        };
        observe(harness.at(1), Observation::Byzantine(NodeId(1)));
        observe(harness.at(1), Observation::Crashed(NodeId(2)));
        harness.at(2).deliver_all(1, &[(0, 7)]);
        harness.at(2).deliver_all(3, &[(1, 8)]);
        assert_eq!(harness.measured().0, 0);
        observe(harness.at(50), Observation::Recovered(NodeId(2)));
        harness.at(60).deliver_all(2, &[(0, 7)]);
        // A delivery that is replayed from the log at recovery is not a new delivery.
        observe(harness.at(70), Observation::Recovered(NodeId(2)));
        harness.at(70).deliver_all(2, &[(0, 7)]);
        assert_eq!(harness.measured(), (1, 60, 60, 2));
    }
}
