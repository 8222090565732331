//! Metrics for a replicated log: election time, commit latency and the number of terms.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, MeasuredValue, Measurement, Metric, Moment, Observation, Property, RunEnd,
    Violation, Windowing,
};
use sim_core::kernel::time::SimTime;

use crate::replicated_log::port::{LogIndication, LogRequest, ReplicatedLog};

/// An observer that measures leader elections and commits.
#[derive(Clone, Debug, Hash)]
pub struct LogMetrics<C> {
    leader: Option<NodeId>,
    /// The start of the current period without a leader, if any.
    leaderless_since: Option<SimTime>,
    elections: Histogram,
    last_term: u64,
    submitted: BTreeMap<C, SimTime>,
    commits: Histogram,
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
            submitted: BTreeMap::new(),
            commits: Histogram::default(),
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
                self.submitted.entry(command.clone()).or_insert(moment.at);
            }
            Observation::Indicated(_, LogIndication::Committed { command, .. }) => {
                if let Some(submitted) = self.submitted.remove(command) {
                    self.commits.add(submitted, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let times = |name, times: &Histogram| Measurement {
            name,
            value: MeasuredValue::Durations(times.clone()),
        };
        let mut measurements: Vec<Measurement> = vec![
            times("election_time", &self.elections),
            times("commit_latency", &self.commits),
        ];
        measurements.push(Measurement {
            name: "terms",
            value: MeasuredValue::Count(self.last_term),
        });
        CheckResult::Measured(measurements)
    }
}
