//! Dissemination metrics. Epidemic protocols occasionally miss some processes, and these metrics
//! measure how many.

use alloc::vec;
use alloc::vec::Vec;

use kernel::port::{Guarantee, Payload};
use kernel::property::{
    CheckResult, MeasuredValue, Measurement, Metric, Moment, Observation, Property, RunEnd,
    Violation, Windowing,
};
use kernel::property::{Column, Operations, Rate, Sample};
use kernel::time::{SimDuration, SimTime};

use super::message_table::MessageTable;
use crate::port::MulticastPort;

/// An observer that measures how far multicasts spread. It stores one bit per message and process.
///
/// A delivery is *expected* at every process that is correct at the end of the run and was a member
/// at the time of the multicast.
///
/// * `delivery_ratio` is the fraction of the expected deliveries that happened.
/// * `residue` is the remaining fraction. For a single multicast, it is the fraction of processes
///   that are still susceptible.
/// * `atomicity` is 1 if all expected deliveries happened, and 0 otherwise. Its mean over many runs
///   is the probability that a multicast reaches every process.
/// * `rounds` is the number of rounds that began after the first multicast, up to the round of the
///   last delivery.
/// * `throughput` is the number of expected deliveries that happened, per second.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Dissemination<P> {
    table: MessageTable<P>,
    period: Option<SimDuration>,
    first_multicast: Option<SimTime>,
    last_delivery: Option<SimTime>,
    /// The time windows. They stay empty, because a later crash changes which deliveries are
    /// expected.
    windows: Operations<(), 2>,
    /// The running totals for charts over time, based on the processes that were correct at each
    /// multicast.
    expected: u64,
    delivered: u64,
    throughput: Rate,
}

impl<P: Payload> Dissemination<P> {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::fraction(
            "delivery_ratio",
            "fraction of the expected deliveries (each message at each correct node) that happened",
        )
        .with_windowing(Windowing::LastValue)
        .of_results(),
        Metric::fraction(
            "residue",
            "fraction of the expected deliveries that never happened: the nodes that are still \
             susceptible",
        )
        .with_windowing(Windowing::LastValue)
        .of_results(),
        Metric::fraction(
            "atomicity",
            "1 if every correct node delivered every message, otherwise 0; its mean over runs is \
             the probability of atomic delivery",
        )
        .with_windowing(Windowing::WholeRun),
        Metric::number(
            "rounds",
            "rounds from the first multicast to the last delivery, or communication steps if the \
             protocol has no rounds",
        )
        .with_windowing(Windowing::WholeRun),
        Metric::per_second("throughput", "expected deliveries that happened, per second"),
    ];

    /// Creates an observer for a group of `nodes` processes. `period` is the duration of a round,
    /// if the protocol has rounds.
    #[must_use]
    pub fn new(nodes: u32, period: Option<SimDuration>) -> Self {
        Dissemination {
            table: MessageTable::new(nodes),
            period: period.filter(|period| *period > SimDuration::ZERO),
            first_multicast: None,
            last_delivery: None,
            windows: Operations::default(),
            expected: 0,
            delivered: 0,
            throughput: Rate::default(),
        }
    }

    fn rounds(&self) -> Option<Measurement> {
        let round = |at: SimTime| Some(at.as_nanos() / self.period?.as_nanos());
        let rounds = round(self.last_delivery?)?.saturating_sub(round(self.first_multicast?)?);
        Some(Measurement::count("rounds", rounds))
    }
}

impl<P: Payload, G: Guarantee> Property<MulticastPort<P, G>> for Dissemination<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MulticastPort<P, G>>,
    ) -> Result<(), Violation> {
        self.windows.observe(moment, observation);
        if let Observation::Requested(..) = observation {
            self.first_multicast.get_or_insert(moment.at);
            self.throughput.request(moment.at);
            self.expected += self.table.correct().count() as u64;
        }
        if let Some((record, delivery)) = self.table.observe(moment, observation)
            && delivery.times <= record.multicast_count
        {
            self.last_delivery = Some(moment.at);
            self.delivered += 1;
            self.throughput.count(moment.at);
            self.throughput.end_operation(moment.at);
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut deliveries = self.windows.clone();
        let mut missing = Vec::new();
        let mut delivered = 0;
        let now = Moment { at: end.at, event: 0 };
        for record in self.table.records.values() {
            for (start, _, is_done) in self.table.expected_deliveries(record) {
                if is_done {
                    deliveries.record(start, now, [Sample::of(true), Sample::of(false)])
                } else {
                    missing.push(start)
                }
                delivered += u64::from(is_done);
            }
        }
        if delivered == 0 && missing.is_empty() {
            return CheckResult::Measured(Vec::new());
        }
        let is_open = !missing.is_empty();
        let mut measurements = vec![Measurement::count("atomicity", u64::from(!is_open))];
        let undelivered = self.expected.saturating_sub(self.delivered);
        measurements.extend(Measurement::ratio("delivery_ratio", self.delivered, self.expected));
        measurements.extend(Measurement::ratio("residue", undelivered, self.expected));
        let columns = [
            ("delivery_ratio", Column::Provisional(false)),
            ("residue", Column::Provisional(true)),
        ];
        let windows = deliveries.measure(columns, missing, end).into_iter();
        measurements.extend(windows.filter(|it| matches!(it.value, MeasuredValue::Windows(_))));
        measurements.extend(self.rounds());
        measurements.extend(self.throughput.per_second("throughput", delivered, is_open, end));
        CheckResult::Measured(measurements)
    }
}
