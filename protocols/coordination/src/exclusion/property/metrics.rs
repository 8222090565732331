//! Mutual exclusion metrics.

use alloc::vec;

use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::property::{Column, Operations, Sample};

use crate::exclusion::port::{Exclusion, ExclusionIndication, ExclusionRequest};

/// An observer that counts entries into the critical section and measures the waiting time and the
/// synchronization delay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ExclusionMetrics {
    waiting: Operations<NodeId>,
    inside: Option<NodeId>,
    /// The periods from an exit to the next entry, if other processes were waiting.
    handoffs: Operations<()>,
    entries: u64,
}

impl ExclusionMetrics {
    /// The metrics of mutual exclusion.
    pub const METRICS: &'static [Metric] = &[
        Metric::number("entries", "number of entries into the critical section"),
        Metric::durations("waiting_time", "time from a request until the entry").of_results(),
        Metric::durations(
            "synchronization_delay",
            "time from an exit until the next entry, if a node was waiting",
        ),
    ];
}

impl Property<Exclusion> for ExclusionMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Exclusion>,
    ) -> Result<(), Violation> {
        self.waiting.observe(moment, observation);
        self.handoffs.observe(moment, observation);
        match *observation {
            Observation::Requested(node, ExclusionRequest::Enter) if self.inside != Some(node) => {
                self.waiting.start(node, node, moment.at);
            }
            Observation::Indicated(node, ExclusionIndication::Entered) => {
                self.entries += u64::from(self.inside.replace(node) != Some(node));
                self.waiting.end(&node, moment, [Sample::Elapsed]);
                self.handoffs.end(&(), moment, [Sample::Elapsed]);
            }
            Observation::Indicated(_, ExclusionIndication::Exited) => {
                self.inside = None;
                if self.waiting.open_count() > 0 {
                    self.handoffs.start((), None, moment.at);
                }
            }
            Observation::Crashed(node, _) => _ = self.inside.take_if(|inside| *inside == node),
            _ => (),
        }
        if self.waiting.open_count() == 0 {
            self.handoffs.end(&(), moment, [Sample::Abandoned]);
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut measurements = vec![Measurement::count("entries", self.entries)];
        measurements.extend(self.waiting.measure([("waiting_time", Column::Latency)], [], end));
        measurements.extend(self.handoffs.measure(
            [("synchronization_delay", Column::Latency)],
            [],
            end,
        ));
        CheckResult::Measured(measurements)
    }
}
