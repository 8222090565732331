//! Varies the times of a scenario's upgrades, and the order of their targets.
//!
//! The upgrades keep their own order, because that is the user's plan: a rollback follows its
//! upgrade, and a server is deployed before its clients. Those that overlap move together.

use format::{FaultDefinition, FaultKind, NodeSet, Scenario, TriggerSpec};
use kernel::time::SimDuration;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;

/// How often a run keeps the declared times.
const DECLARED_TIMES_ONE_IN: u32 = 4;
/// Maximum number of targets that are shuffled. A file must be able to list them.
const SHUFFLED_MAX: u64 = 100;

/// The upgrades that a search can move, in the order of their starts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upgrades {
    periods: Vec<Period>,
    /// The total time by which the gaps between the periods can vary, in nanoseconds.
    slack: u64,
    /// The number of nodes that faults can affect.
    nodes: u32,
}

/// Upgrades that overlap in time. Times are in nanoseconds.
#[derive(Clone, Debug)]
struct Period {
    start: u64,
    end: u64,
    /// Each upgrade with its position among the faults.
    upgrades: Vec<(usize, FaultDefinition)>,
}

impl Upgrades {
    /// Finds the upgrades of a scenario. They can end as late as `horizon`, or as declared.
    pub(super) fn new(scenario: &Scenario, horizon: SimDuration) -> Upgrades {
        let mut periods = Vec::new();
        for (position, fault) in scenario.faults.iter().enumerate() {
            let FaultKind::Upgrade { node, downtime, drain, .. } = &fault.kind else { continue };
            let latest = match fault.trigger {
                _ if fault.is_initial_upgrade() => continue,
                Some(TriggerSpec::At(at) | TriggerSpec::Between(_, at)) => at,
                // Its place among the other upgrades is unknown.
                _ => return Upgrades::default(),
            };
            let length = drain.saturating_add(downtime.0).saturating_mul(node.size(scenario.nodes));
            periods.push(Period {
                start: fault.earliest_start().as_nanos(),
                end: latest.saturating_add(length).as_nanos(),
                upgrades: vec![(position, fault.definition.clone())],
            });
        }
        // Such a request is valid only with the declared schedule.
        if scenario.protocol.has_version_specific_requests {
            return Upgrades::default();
        }
        periods.sort_by_key(|it| it.start);
        periods.dedup_by(|next, previous| {
            let overlaps = next.start < previous.end;
            if overlaps {
                previous.end = previous.end.max(next.end);
                previous.upgrades.append(&mut next.upgrades);
            }
            overlaps
        });
        let declared_end = periods.last().map_or(0, |it| it.end);
        let end = declared_end.max(horizon.min(scenario.stop.at).as_nanos());
        let slack = end - periods.iter().map(|it| it.end - it.start).sum::<u64>();
        Upgrades { periods, slack, nodes: scenario.faultable_nodes() }
    }

    /// Returns whether there is nothing to vary.
    pub(super) const fn is_empty(&self) -> bool {
        self.periods.is_empty()
    }

    /// Returns the upgrades of one run with their positions. `others` has its random faults.
    pub(super) fn generate(
        &self,
        others: &[FaultDefinition],
        rng: &mut ChaCha8Rng,
    ) -> Vec<(usize, FaultDefinition)> {
        let keeps_times = self.slack == 0 || rng.random_ratio(1, DECLARED_TIMES_ONE_IN);
        let starts = match keeps_times {
            true => self.periods.iter().map(|it| it.start).collect(),
            false => self.random_starts(others, rng),
        };
        let mut all = Vec::new();
        for (period, start) in self.periods.iter().zip(starts) {
            let shift = |at: &mut SimDuration| {
                *at = SimDuration::from_nanos(at.as_nanos() - period.start + start);
            };
            for (position, mut upgrade) in period.upgrades.iter().cloned() {
                match &mut upgrade.trigger {
                    Some(TriggerSpec::At(at)) => shift(at),
                    Some(TriggerSpec::Between(first, last)) => {
                        [first, last].into_iter().for_each(shift)
                    }
                    _ => (),
                }
                // Otherwise, one upgrade could overtake another at some node.
                if period.upgrades.len() == 1 {
                    self.shuffle_targets(&mut upgrade, rng);
                }
                all.push((position, upgrade));
            }
        }
        all
    }

    /// Returns a start for each period. In half of the runs, one period contains the start of
    /// another fault.
    fn random_starts(&self, others: &[FaultDefinition], rng: &mut ChaCha8Rng) -> Vec<u64> {
        // The idle time before each period. It is positive, because time zero has its own meaning.
        // Three digits keep the times readable, and still vary their phase against the timers.
        let unit = 10_u64.pow(self.slack.ilog10().saturating_sub(2));
        let random_time = |_| unit * rng.random_range(1..=self.slack / unit);
        let mut idle = Vec::from_iter(self.periods.iter().map(random_time));
        idle.sort();
        let lengths = || self.periods.iter().map(|it| it.end - it.start);
        let timed =
            Vec::from_iter(others.iter().filter(|it| it.earliest_start() > SimDuration::ZERO));
        if let Some(other) = timed.choose(rng)
            && rng.random_ratio(1, 2)
        {
            let index = rng.random_range(0..idle.len());
            let period = &self.periods[index];
            let busy = lengths().take(index).sum::<u64>()
                + rng.random_range(0..=period.end - period.start);
            let aimed = other.earliest_start().as_nanos().saturating_sub(busy).clamp(1, self.slack);
            idle[..index].iter_mut().for_each(|it| *it = aimed.min(*it));
            idle[index..].iter_mut().for_each(|it| *it = aimed.max(*it));
            idle[index] = aimed;
        }
        // A node must boot between two upgrades.
        for index in 1..idle.len() {
            idle[index] = idle[index].max(idle[index - 1] + unit);
        }
        let mut busy = 0;
        let start = |(idle, length): (u64, u64)| {
            busy += length;
            idle + busy - length
        };
        idle.into_iter().zip(lengths()).map(start).collect()
    }

    fn shuffle_targets(&self, upgrade: &mut FaultDefinition, rng: &mut ChaCha8Rng) {
        let FaultKind::Upgrade { node: rollout, .. } = &mut upgrade.kind else { return };
        let ranges: Option<Vec<_>> =
            rollout.0.iter().map(|it| it.static_ranges(self.nodes)).collect();
        let Some(ranges) = ranges else { return };
        if !(2..=SHUFFLED_MAX).contains(&rollout.size(self.nodes)) {
            return;
        }
        let nodes = ranges.into_iter().flatten().flat_map(|(first, last)| first..=last);
        rollout.0 = nodes.map(NodeSet::One).collect();
        rollout.0.shuffle(rng);
    }
}
