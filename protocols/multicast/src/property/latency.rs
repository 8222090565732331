//! The `delivery_latency` metric.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{CheckResult, Metric, Moment, Observation, Property, RunEnd, Violation};
use kernel::property::{Column, Operations, Sample};

use super::message_table::{Message, MessageRecord, MessageTable};
use crate::port::{Deliver, MulticastPort};

/// An observer that measures the time from each multicast to its delivery at each other process.
///
/// Only the first delivery of a message at a process counts, and only if neither that process nor
/// the sender is Byzantine at that time. Later faults do not matter. Identical messages are
/// matched to their multicasts in order.
///
/// A missing delivery is an unfinished operation. It is abandoned when its receiver stops being
/// correct, or when the sender and all processes that delivered the message have done so.
///
/// The observer stores one bit per message and process, and discards a message once every process
/// has delivered it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DeliveryLatency<P> {
    table: MessageTable<P>,
    latencies: Operations<()>,
    /// The start and the end of each past period in which a process was not a member.
    absences: BTreeMap<NodeId, Vec<[Moment; 2]>>,
}

impl<P: Payload> DeliveryLatency<P> {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "delivery_latency",
        "time from a multicast to its delivery at each other correct node",
    )
    .of_results()
    .with_operation("delivery")];

    /// Creates an observer for a group of `nodes` processes.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        DeliveryLatency {
            table: MessageTable::new(nodes),
            latencies: Operations::default(),
            absences: BTreeMap::new(),
        }
    }

    /// Returns the moment at which a process stopped being correct, for a multicast at `start`. A
    /// later join does not undo that.
    fn faulty_since(&self, node: NodeId, start: Moment) -> Option<Moment> {
        let mut absences = self.absences.get(&node).into_iter().flatten();
        match absences.find(|[_, join]| *join > start) {
            Some([left, _]) => Some(*left),
            None => self.table.failures.faulty_since(node),
        }
    }

    /// Returns the moment since which no correct process has had the multicast with this index.
    fn orphaned_since(&self, origin: NodeId, record: &MessageRecord, index: u32) -> Option<Moment> {
        let start = record.multicast(index)?;
        let mut last = self.faulty_since(origin, start)?;
        for node in (0..self.table.nodes).map(NodeId) {
            if record.has_delivered(node, index) {
                last = last.max(self.faulty_since(node, start)?);
            }
        }
        Some(last)
    }

    /// Returns the receiver and the start of each missing delivery of a message, and the moment at
    /// which it was abandoned, if it was.
    fn missing_deliveries(
        &self,
        origin: NodeId,
        record: &MessageRecord,
    ) -> impl Iterator<Item = (NodeId, Moment, Option<Moment>)> {
        let failures = &self.table.failures;
        let multicasts = (0..).map_while(|index| Some((index, record.multicast(index)?)));
        multicasts.flat_map(move |(index, start)| {
            let orphaned = if failures.is_byzantine(origin) {
                failures.faulty_since(origin)
            } else {
                self.orphaned_since(origin, record, index)
            };
            let is_waiting =
                move |node: &NodeId| *node != origin && !record.has_delivered(*node, index);
            let receivers = (0..self.table.nodes).map(NodeId).filter(is_waiting);
            receivers.filter_map(move |node| {
                let end = self.faulty_since(node, start).into_iter().chain(orphaned).min();
                end.is_none_or(|end| end > start).then_some((node, start, end))
            })
        })
    }
}

impl<P: Payload, G: Guarantee> Property<MulticastPort<P, G>> for DeliveryLatency<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MulticastPort<P, G>>,
    ) -> Result<(), Violation> {
        self.latencies.observe(moment, observation);
        if let Observation::Recovered(node) = *observation
            && self.table.failures.is_absent(node)
            && let Some(left) = self.table.failures.faulty_since(node)
        {
            self.absences.entry(node).or_default().push([left, moment]);
        }
        let (Some((record, delivery)), Observation::Indicated(node, Deliver { origin, payload })) =
            (self.table.observe(moment, observation), observation)
        else {
            return Ok(());
        };
        let multicast = record.multicast(delivery.index);
        let count = record.multicast_count;
        let delivered = record.delivered;
        if let Some(multicast) = multicast
            && node != origin
        {
            let failures = &self.table.failures;
            let disowned =
                if failures.is_byzantine(*origin) { failures.faulty_since(*origin) } else { None };
            match self.faulty_since(*node, multicast).into_iter().chain(disowned).min() {
                None => self.latencies.record(multicast.at, moment, [Sample::Elapsed]),
                Some(end) if end > multicast => {
                    self.latencies.record(multicast.at, end, [Sample::Abandoned]);
                }
                Some(_) => (),
            }
        }
        // Discard the record if every process has delivered the message. Records of late duplicates
        // and of messages that were never multicast have a `multicast_count` of 0, so they are
        // discarded immediately.
        if delivered >= u64::from(count) * u64::from(self.table.nodes) {
            self.table.records.remove(&Message::new(*origin, payload));
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut latencies = self.latencies.clone();
        let mut open = Vec::new();
        for (Message { origin, .. }, record) in &self.table.records {
            for (node, start, abandoned) in self.missing_deliveries(*origin, record) {
                let can_count = self.faulty_since(node, start).is_none()
                    && !self.table.failures.is_byzantine(*origin);
                let sample = if can_count { Sample::Orphaned } else { Sample::Abandoned };
                match abandoned {
                    Some(moment) => latencies.record(start.at, moment, [sample]),
                    None => open.push(start.at),
                }
            }
        }
        CheckResult::Measured(latencies.measure([("delivery_latency", Column::Latency)], open, end))
    }
}

#[cfg(test)]
mod tests {
    use kernel::property::CrashKind;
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
        observe(harness.at(1), Observation::Crashed(NodeId(2), CrashKind::Permanent));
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
