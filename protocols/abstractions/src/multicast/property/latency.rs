//! The `delivery_latency` metric.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    CheckResult, MeasuredValue, Measurement, Metric, Moment, Observation, Property, RunEnd,
    Violation,
};
use sim_core::kernel::time::SimTime;

use super::message_table::MessageTable;
use crate::multicast::port::{Broadcast, Deliver, Multicast};

/// An observer that measures the time from each broadcast to its delivery at each other process.
///
/// Only the first delivery of a message at a process counts, and only if neither that process nor the sender is
/// Byzantine at that time. Later faults do not matter. Undelivered messages have no latency and lower `delivery_ratio`
/// instead. For identical messages, the k-th delivery at a process is matched to the k-th broadcast.
///
/// A message takes one bit per process, and is discarded once every process has delivered it.
#[derive(Clone, Debug, Hash)]
pub struct Latency<P> {
    table: MessageTable<P>,
    /// For identical messages, the times of all broadcasts except the last.
    earlier: BTreeMap<(NodeId, P), Vec<SimTime>>,
    times: Histogram,
}

impl<P: Payload> Latency<P> {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "delivery_latency",
        "time from a broadcast to its delivery at each other correct node",
    )];

    /// Creates an observer for a group of `nodes` processes.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        Latency {
            table: MessageTable::new(nodes),
            earlier: BTreeMap::new(),
            times: Histogram::default(),
        }
    }

    /// Saves the time of the previous identical broadcast, if any, before a new broadcast overwrites it.
    fn keep_earlier(&mut self, node: NodeId, payload: &P) {
        let key = (node, payload.clone());
        let last = self.table.records.get(&key).and_then(|record| record.cast);
        if let Some(last) = last {
            self.earlier.entry(key).or_default().push(last.at);
        }
    }
}

impl<P: Payload, G: Guarantee> Property<Multicast<P, G>> for Latency<P> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Multicast<P, G>>,
    ) -> Result<(), Violation> {
        if let Observation::Requested(node, Broadcast(payload)) = fact {
            self.keep_earlier(*node, payload);
        }
        let Some((record, times)) = self.table.see(moment, fact) else {
            return Ok(());
        };
        let (casts, last, delivered) = (record.casts, record.cast, record.delivered);
        let Observation::Indicated(node, Deliver { origin, payload }) = fact else {
            return Ok(());
        };
        let key = (*origin, payload.clone());
        let cast = if times == casts {
            last.map(|last| last.at)
        } else {
            let earlier = self.earlier.get(&key);
            earlier.and_then(|earlier| earlier.get(times as usize - 1).copied())
        };
        if let Some(cast) = cast
            && node != origin
            && !self.table.failures.is_untrusted(*origin)
        {
            self.times.add(cast, moment);
        }
        // Discard the record if every process has delivered the message. This includes late duplicates and messages
        // that were never broadcast.
        if delivered >= u64::from(casts) * u64::from(self.table.nodes) {
            self.table.records.remove(&key);
            self.earlier.remove(&key);
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(vec![Measurement {
            name: "delivery_latency",
            value: MeasuredValue::Durations(self.times.clone()),
        }])
    }
}

#[cfg(test)]
mod tests {
    use sim_core::kernel::time::SimDuration;

    use super::super::harness::Harness;
    use super::*;
    use crate::multicast::port::Reliable;

    type Port = Multicast<u32, Reliable>;

    fn harness(nodes: u32) -> Harness<Latency<u32>> {
        Harness::new(Latency::new(nodes))
    }

    impl Harness<Latency<u32>> {
        fn at(&mut self, ms: u64) -> &mut Self {
            self.at = SimTime::ZERO.after(SimDuration::from_millis(ms));
            self
        }

        /// Returns the sample count, the minimum and maximum latency in milliseconds, and the number of stored entries.
        fn measured(&self) -> (u64, u64, u64, usize) {
            let times = &self.checker.times;
            let ms = |time: Option<SimDuration>| time.map_or(0, |time| time.as_nanos() / 1_000_000);
            let held = self.checker.table.records.len() + self.checker.earlier.len();
            (times.count(), ms(times.min()), ms(times.max()), held)
        }
    }

    #[test]
    fn first_deliveries_at_others_are_measured() {
        let mut harness = harness(3);
        harness.at(5).cast(0, 7);
        harness.at(5).delivers(0, &[(0, 7)]);
        harness.at(8).delivers(1, &[(0, 7)]);
        harness.at(9).delivers(1, &[(0, 7)]);
        assert_eq!(harness.measured(), (1, 3, 3, 1));
        harness.at(15).delivers(2, &[(0, 7)]);
        // Deliver a duplicate after all nodes have the message, and a message that was never broadcast.
        harness.at(20).delivers(2, &[(0, 7), (1, 9)]);
        assert_eq!(harness.measured(), (2, 3, 10, 0));
    }

    #[test]
    fn messages_that_look_alike_follow_each_other() {
        let mut harness = harness(2);
        harness.at(10).cast(0, 7);
        harness.at(20).cast(0, 7);
        harness.at(30).cast(0, 7);
        harness.at(31).delivers(1, &[(0, 7)]);
        harness.at(32).delivers(1, &[(0, 7)]);
        assert_eq!(harness.measured(), (2, 12, 21, 2));
        harness.at(33).delivers(1, &[(0, 7)]);
        harness.at(34).delivers(0, &[(0, 7), (0, 7), (0, 7)]);
        assert_eq!(harness.measured(), (3, 3, 21, 0));
    }

    #[test]
    fn who_failed_is_not_measured_and_who_recovers_is() {
        let mut harness = harness(4);
        harness.at(0).cast(0, 7);
        harness.at(0).cast(1, 8);
        let fact = |harness: &mut Harness<_>, fact: Observation<'_, Port>| {
            assert_eq!(harness.fact(&fact), Ok(()))
        };
        fact(harness.at(1), Observation::Byzantine(NodeId(1)));
        fact(harness.at(1), Observation::Crashed(NodeId(2)));
        harness.at(2).delivers(1, &[(0, 7)]);
        harness.at(2).delivers(3, &[(1, 8)]);
        assert_eq!(harness.measured().0, 0);
        fact(harness.at(50), Observation::Recovered(NodeId(2)));
        harness.at(60).delivers(2, &[(0, 7)]);
        // A delivery that is replayed from the log at recovery is not a new delivery.
        fact(harness.at(70), Observation::Recovered(NodeId(2)));
        harness.at(70).delivers(2, &[(0, 7)]);
        assert_eq!(harness.measured(), (1, 60, 60, 2));
    }
}
