//! The metrics of whole multicasts: `completion_latency` and `incomplete_ratio`.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use kernel::histogram::Histogram;
use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{
    CheckResult, Column, MeasuredValue, Metric, Moment, Observation, Operations, Property, RunEnd,
    Sample, Violation, Windowing,
};

use super::message_table::{Message, MessageRecord, MessageTable};
use crate::port::{Deliver, MulticastPort};

const COMPLETION_LATENCY: &str = "completion_latency";
const INCOMPLETE_RATIO: &str = "incomplete_ratio";

/// An observer that measures when each multicast has reached every correct process.
///
/// Those are the processes that are correct at the end of the run, and have been members since the
/// multicast. A later crash can thus change which delivery is the last one, so the observer stores
/// every delivery.
///
/// A faulty sender's multicast that no correct process delivered is omitted, because even a reliable
/// multicast may lose it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Completion<P> {
    table: MessageTable<P>,
    /// The deliveries in their order, by sender, payload and index among the identical messages.
    deliveries: BTreeMap<(NodeId, P, u32), Vec<(NodeId, Moment)>>,
    /// The time windows. They stay empty until the correct processes are known.
    windows: Operations<(), 2>,
}

/// The state of a multicast.
enum Progress {
    /// The last correct process delivered it at this moment.
    Complete(Moment),
    Incomplete,
    /// No correct process has sent or delivered it.
    Orphaned,
}

impl<P: Payload> Completion<P> {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::durations(
            COMPLETION_LATENCY,
            "time from a multicast until every correct node has delivered it",
        )
        .of_results()
        .with_operation("multicast"),
        Metric::fraction(
            INCOMPLETE_RATIO,
            "fraction of the multicasts that some correct node never delivered, omitting those of \
             faulty senders that no correct node delivered",
        )
        .of_results()
        // A chart over time shows the share of the multicasts so far that are still incomplete.
        .with_windowing(Windowing::LastValue)
        .with_operation("multicast"),
    ];

    /// Creates an observer for a group of `nodes` processes.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        Completion {
            table: MessageTable::new(nodes),
            deliveries: BTreeMap::new(),
            windows: Operations::default(),
        }
    }

    fn progress(&self, key: &(NodeId, P, u32), record: &MessageRecord, start: Moment) -> Progress {
        let (origin, _, index) = key;
        let failures = &self.table.failures;
        let is_expected = |node: NodeId| failures.is_correct_member_since(node, start);
        let deliveries = self.deliveries.get(key).map_or(&[][..], Vec::as_slice);
        let mut expected = failures.correct_members_since(self.table.nodes, start);
        match deliveries.iter().rev().find(|(node, _)| is_expected(*node)) {
            None if !is_expected(*origin) => Progress::Orphaned,
            Some((_, last)) if expected.all(|node| record.has_delivered(node, *index)) => {
                Progress::Complete(*last)
            }
            _ => Progress::Incomplete,
        }
    }
}

impl<P: Payload, G: Guarantee> Property<MulticastPort<P, G>> for Completion<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MulticastPort<P, G>>,
    ) -> Result<(), Violation> {
        self.windows.observe(moment, observation);
        if let (Some((record, delivery)), Observation::Indicated(node, Deliver { origin, payload })) =
            (self.table.observe(moment, observation), observation)
            && delivery.times <= record.max_deliveries()
        {
            let key = (*origin, payload.clone(), delivery.index);
            self.deliveries.entry(key).or_default().push((*node, moment));
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut multicasts = self.windows.clone();
        let mut open = Vec::new();
        for (Message { origin, payload, .. }, record) in &self.table.records {
            for (index, start) in (0..).map_while(|index| Some((index, record.multicast(index)?))) {
                match self.progress(&(*origin, payload.clone(), index), record, start) {
                    Progress::Complete(last) => {
                        multicasts.record(start.at, last, [Sample::Elapsed, Sample::of(false)]);
                    }
                    Progress::Incomplete => open.push(start.at),
                    Progress::Orphaned => multicasts.record(start.at, start, [Sample::Orphaned; 2]),
                }
            }
        }
        let columns =
            [(COMPLETION_LATENCY, Column::Latency), (INCOMPLETE_RATIO, Column::Provisional(true))];
        let mut measurements = multicasts.measure(columns, open, end);
        // An orphan is no missing result. It only keeps the metrics from being final, because a
        // message in flight could still deliver it.
        for measurement in &mut measurements {
            if let MeasuredValue::Windows(windows) = &mut measurement.value {
                for (_, totals) in windows {
                    totals.abandoned = Histogram::new();
                }
            }
        }
        CheckResult::Measured(measurements)
    }
}
