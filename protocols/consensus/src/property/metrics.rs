//! Consensus metrics.

use alloc::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::port::{Payload, Port};
use kernel::property::FailurePattern;
use kernel::property::{CheckResult, Metric, Moment, Observation, Property, RunEnd, Violation};
use kernel::property::{Column, Operations, Sample};
use kernel::time::SimTime;

use crate::port::{Decide, Propose};

/// An observer that measures the time from the first proposal in the run to the first decision of
/// each process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ConsensusMetrics {
    first_proposal: Option<SimTime>,
    failures: FailurePattern,
    proposers: BTreeSet<NodeId>,
    decided: BTreeSet<NodeId>,
    decision_times: Operations<()>,
}

impl ConsensusMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] =
        &[Metric::durations("decision_time", "time from the first proposal until a node decides")];
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P>
    for ConsensusMetrics
{
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        self.decision_times.observe(moment, observation);
        match observation {
            Observation::Requested(node, _) => {
                self.proposers.insert(*node);
                self.first_proposal.get_or_insert(moment.at);
            }
            Observation::Indicated(node, _) if self.decided.insert(*node) => {
                let first = self.first_proposal.unwrap_or(moment.at);
                self.decision_times.record(first, moment, [Sample::Elapsed]);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let undecided = self
            .proposers
            .difference(&self.decided)
            .filter(|node| self.failures.will_be_correct(**node));
        let starts = undecided.filter_map(|_| self.first_proposal);
        CheckResult::Measured(self.decision_times.measure(
            [("decision_time", Column::Latency)],
            starts,
            end,
        ))
    }
}
