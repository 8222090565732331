//! What can be measured at a replicated log: how long it has no leader, and how long a command takes.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    Course, End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::replicated_log::port::{Demand, Notice, ReplicatedLog};

/// The observer.
#[derive(Clone, Debug, Hash)]
pub struct Measures<C> {
    leader: Option<NodeId>,
    /// Since when nobody leads.
    alone: Option<SimTime>,
    elections: Distribution,
    last_term: u64,
    asked: BTreeMap<C, SimTime>,
    commits: Distribution,
}

impl<C> Default for Measures<C> {
    fn default() -> Self {
        Measures::new()
    }
}

impl<C> Measures<C> {
    /// What it finds.
    pub const METRICS: &'static [Metric] = &[
        Metric::times(
            "election_time",
            "time from the start, or from the crash of a leader, until the next one is elected",
        ),
        Metric::times(
            "commit_latency",
            "time from asking for a command until somebody says it",
        ),
        Metric::number("terms", "the last term in which somebody led").with_course(Course::State),
    ];

    /// For any number of processes.
    #[must_use]
    pub fn new() -> Self {
        Measures {
            leader: None,
            alone: Some(SimTime::ZERO),
            elections: Distribution::default(),
            last_term: 0,
            asked: BTreeMap::new(),
            commits: Distribution::default(),
        }
    }
}

impl<C: Payload> Property<ReplicatedLog<C>> for Measures<C> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, ReplicatedLog<C>>) -> Result<(), Violation> {
        match fact {
            Fact::Indicated(node, Notice::Leader { term, leader }) if *leader == Some(*node) => {
                if let Some(since) = self.alone.take() {
                    self.elections.add(since, moment);
                }
                self.leader = *leader;
                self.last_term = self.last_term.max(*term);
            }
            Fact::Crashed(node) if self.leader == Some(*node) => {
                self.alone.get_or_insert(moment.at);
            }
            Fact::Requested(_, Demand::Append(command)) => {
                self.asked.entry(command.clone()).or_insert(moment.at);
            }
            Fact::Indicated(_, Notice::Committed { command, .. }) => {
                if let Some(asked) = self.asked.remove(command) {
                    self.commits.add(asked, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        let times = |name, times: &Distribution| Measure {
            name,
            quantity: Quantity::Times(times.clone()),
        };
        let mut found: Vec<Measure> = vec![
            times("election_time", &self.elections),
            times("commit_latency", &self.commits),
        ];
        found.push(Measure {
            name: "terms",
            quantity: Quantity::Count(self.last_term),
        });
        Finding::Measured(found)
    }
}
