//! Metrics for a replicated log: election time, commit latency and the number of terms.

use alloc::vec;

use kernel::histogram::Histogram;
use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Stopwatch, Violation,
    Windowing,
};
use kernel::time::SimTime;

use crate::replicated_log::port::{LogIndication, LogRequest, ReplicatedLog};

/// An observer that measures leader elections and commits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LogMetrics<C> {
    leader: Option<NodeId>,
    /// The start of the current period without a leader, if any.
    leaderless_since: Option<SimTime>,
    elections: Histogram,
    last_term: u64,
    commits: Stopwatch<C>,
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
        ),
        Metric::durations(
            "commit_latency",
            "time from submitting a command until a node commits it",
        ),
        Metric::number("terms", "the last term that had a leader")
            .with_windowing(Windowing::LastValue),
    ];

    /// Creates an observer for any number of replicas.
    #[must_use]
    pub fn new() -> Self {
        LogMetrics {
            leader: None,
            leaderless_since: Some(SimTime::ZERO),
            elections: Histogram::default(),
            last_term: 0,
            commits: Stopwatch::default(),
        }
    }
}

impl<C: Payload> Property<ReplicatedLog<C>> for LogMetrics<C> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, ReplicatedLog<C>>,
    ) -> Result<(), Violation> {
        match observation {
            Observation::Indicated(node, LogIndication::Leader { term, leader })
                if *leader == Some(*node) =>
            {
                if let Some(since) = self.leaderless_since.take() {
                    self.elections.add(since, moment);
                }
                self.leader = *leader;
                self.last_term = self.last_term.max(*term);
            }
            Observation::Crashed(node) if self.leader == Some(*node) => {
                self.leaderless_since.get_or_insert(moment.at);
            }
            Observation::Requested(_, LogRequest::Append(command)) => {
                self.commits.start(command.clone(), moment.at);
            }
            Observation::Indicated(_, LogIndication::Committed { command, .. }) => {
                self.commits.stop(command, moment);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(vec![
            Measurement::durations("election_time", &self.elections),
            Measurement::durations("commit_latency", &self.commits.durations),
            Measurement::count("terms", self.last_term),
        ])
    }
}
