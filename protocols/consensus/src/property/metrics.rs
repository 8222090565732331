//! Consensus metrics.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::{Payload, Port};
use kernel::property::FailurePattern;
use kernel::property::{CheckResult, Metric, Moment, Observation, Property, RunEnd, Violation};
use kernel::property::{Column, Operations, Sample};
use kernel::time::SimTime;

use crate::port::{Decide, Propose};

/// An observer that measures the time from the first proposal in the run to the first decision of
/// each process.
///
/// A missing decision is an unfinished operation. It is abandoned when its process stops being
/// correct, or when all proposals are lost before any process has decided. By default, only the
/// proposers must decide.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ConsensusMetrics {
    first_proposal: Option<SimTime>,
    failures: FailurePattern,
    /// The processes that must decide if they are correct.
    owners: BTreeSet<NodeId>,
    /// The processes that have proposed, and have had no fault since.
    proposers: BTreeSet<NodeId>,
    /// The latest fault of a proposer.
    proposal_lost: Option<Moment>,
    decided: BTreeSet<NodeId>,
    /// The moment at which each process left, if it joined again after the first proposal.
    departures: BTreeMap<NodeId, Moment>,
    decision_times: Operations<()>,
}

impl ConsensusMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] =
        &[Metric::durations("decision_time", "time from the first proposal until a node decides")
            .of_results()
            .with_operation("decision")];

    /// Creates an observer for `nodes` processes, which must all decide.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        ConsensusMetrics { owners: (0..nodes).map(NodeId).collect(), ..Self::default() }
    }

    /// Returns the moment at which an undecided process no longer had to decide, if there was one.
    fn abandoned_at(&self, node: NodeId) -> Option<Moment> {
        let faulty = self.departures.get(&node).copied().or(self.failures.faulty_since(node));
        let is_orphaned = self.proposers.is_empty() && self.decided.is_empty();
        let orphaned = if is_orphaned { self.proposal_lost } else { None };
        faulty.into_iter().chain(orphaned).min()
    }
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P>
    for ConsensusMetrics
{
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if let Observation::Recovered(node) = *observation
            && self.first_proposal.is_some()
            && self.failures.is_absent(node)
            && let Some(left) = self.failures.faulty_since(node)
        {
            self.departures.entry(node).or_insert(left);
        }
        self.failures.observe(moment, observation);
        self.decision_times.observe(moment, observation);
        match observation {
            Observation::Requested(node, _) => {
                self.owners.insert(*node);
                self.proposers.insert(*node);
                self.first_proposal.get_or_insert(moment.at);
            }
            Observation::Indicated(node, _) if self.decided.insert(*node) => {
                let first = self.first_proposal.unwrap_or(moment.at);
                self.decision_times.record(first, moment, [Sample::Elapsed]);
            }
            Observation::Crashed(node, _)
            | Observation::Byzantine(node)
            | Observation::Omitted(node)
                if self.proposers.remove(node) =>
            {
                self.proposal_lost = Some(moment);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut times = self.decision_times.clone();
        let mut open = Vec::new();
        if let Some(start) = self.first_proposal {
            for node in self.owners.difference(&self.decided) {
                match self.abandoned_at(*node) {
                    Some(moment) if moment.at <= start => (),
                    Some(moment) if self.failures.faulty_since(*node).is_none() => {
                        times.record(start, moment, [Sample::Orphaned]);
                    }
                    Some(moment) => times.record(start, moment, [Sample::Abandoned]),
                    None => open.push(start),
                }
            }
        }
        CheckResult::Measured(times.measure([("decision_time", Column::Latency)], open, end))
    }
}
