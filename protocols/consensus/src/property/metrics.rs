//! Consensus metrics.

use alloc::collections::BTreeSet;
use alloc::vec;

use kernel::histogram::Histogram;
use kernel::id::NodeId;
use kernel::port::{Payload, Port};
use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::time::SimTime;

use crate::port::{Decide, Propose};

/// An observer that measures the time from the first proposal in the run to the first decision of each process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ConsensusMetrics {
    first_proposal: Option<SimTime>,
    decided: BTreeSet<NodeId>,
    decision_times: Histogram,
}

impl ConsensusMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "decision_time",
        "time from the first proposal until a node decides",
    )];
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P>
    for ConsensusMetrics
{
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        match observation {
            Observation::Requested(..) => {
                self.first_proposal.get_or_insert(moment.at);
            }
            Observation::Indicated(node, _) if self.decided.insert(*node) => {
                let first = self.first_proposal.unwrap_or(moment.at);
                self.decision_times.add(first, moment);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(vec![Measurement::durations(
            "decision_time",
            &self.decision_times,
        )])
    }
}
