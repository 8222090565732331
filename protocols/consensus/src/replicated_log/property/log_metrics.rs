//! Metrics for a replicated log: election time, commit latency and the number of terms.

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Violation, Windowing,
};
use kernel::property::{Column, Operations, Sample};
use kernel::time::SimTime;

use crate::replicated_log::port::{LogIndication, LogRequest, ReplicatedLog};

/// An observer that measures leader elections and commits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LogMetrics<C> {
    leader: Option<NodeId>,
    /// The periods without a leader.
    elections: Operations<()>,
    last_term: u64,
    submitted: Operations<C>,
    /// The highest committed index. An entry is identified by its index, because commands can be
    /// equal.
    commit_index: u64,
}

impl<C> Default for LogMetrics<C> {
    fn default() -> Self {
        LogMetrics::new()
    }
}

impl<C> LogMetrics<C> {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::durations(
            "election_time",
            "time from the start, or from the crash of a leader, until the next one is elected",
        )
        .with_operation("election"),
        Metric::durations(
            "commit_latency",
            "time from submitting a command until a node commits it",
        )
        .of_results()
        .with_operation("command"),
        Metric::number("terms", "the last term that had a leader")
            .with_windowing(Windowing::LastValue),
    ];

    /// Creates an observer for any number of replicas.
    #[must_use]
    pub fn new() -> Self {
        let mut elections = Operations::default();
        elections.start((), None, SimTime::ZERO);
        LogMetrics {
            leader: None,
            elections,
            last_term: 0,
            submitted: Operations::default(),
            commit_index: 0,
        }
    }
}

impl<C: Payload> Property<ReplicatedLog<C>> for LogMetrics<C> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, ReplicatedLog<C>>,
    ) -> Result<(), Violation> {
        self.elections.observe(moment, observation);
        self.submitted.observe(moment, observation);
        match observation {
            Observation::Indicated(node, LogIndication::Leader { term, leader })
                if *leader == Some(*node) && *term >= self.last_term =>
            {
                self.elections.end(&(), moment, [Sample::Elapsed]);
                self.leader = *leader;
                self.last_term = self.last_term.max(*term);
            }
            Observation::Crashed(node, _) if self.leader == Some(*node) => {
                self.elections.start((), None, moment.at)
            }
            Observation::Requested(node, LogRequest::Append(command)) => {
                self.submitted.start_another(command.clone(), *node, moment.at);
            }
            Observation::Indicated(_, LogIndication::Committed { index, command })
                if *index > self.commit_index =>
            {
                self.commit_index = *index;
                self.submitted.end(command, moment, [Sample::Elapsed]);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut measurements =
            self.elections.measure([("election_time", Column::Latency)], [], end);
        measurements.extend(self.submitted.measure([("commit_latency", Column::Latency)], [], end));
        measurements.push(Measurement::count("terms", self.last_term));
        CheckResult::Measured(measurements)
    }
}
