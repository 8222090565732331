//! Varies the times of a scenario's upgrades, the order of their targets, and the pauses between
//! those. To give each target its own time, a run has one `Upgrade` for each.
//!
//! The upgrades keep their own order, because that is the user's plan: a rollback follows its
//! upgrade, and a server is deployed before its clients. Those that overlap move together.

use std::collections::BTreeSet;

use format::{FaultDefinition, FaultKind, NodeSet, Scenario, TriggerSpec};
use kernel::random::{DrawKey, Purpose};
use kernel::time::SimDuration;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;

/// How often a run keeps the declared times.
const DECLARED_TIMES_ONE_IN: u32 = 4;
/// Maximum number of targets that are shuffled and moved separately. A file must be able to list
/// them.
const SHUFFLED_MAX: u64 = 100;

/// The upgrades that a search can move, in the order of their starts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upgrades {
    periods: Vec<Period>,
    /// The latest end, in nanoseconds.
    end: u64,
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
        let nodes = scenario.faultable_nodes();
        let mut periods = Vec::new();
        for (position, fault) in scenario.faults.iter().enumerate() {
            if !fault.kind.is_upgrade() || fault.is_initial_upgrade() {
                continue;
            }
            // The place of a triggered upgrade among the others is unknown.
            let Some(period) = Period::new(position, fault.definition.clone(), nodes) else {
                return Upgrades::default();
            };
            periods.push(period);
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
        Upgrades { periods, end, nodes }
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
        let mut periods = self.periods.clone();
        for period in &mut periods {
            // Otherwise, one upgrade could overtake another at some node.
            if let [(_, upgrade)] = &mut period.upgrades[..] {
                self.shuffle_targets(upgrade, rng);
            }
        }
        if !rng.random_ratio(1, DECLARED_TIMES_ONE_IN) {
            periods = periods.into_iter().flat_map(|it| self.split(it, rng)).collect();
            let starts = self.random_starts(&periods, others, rng);
            periods.iter_mut().zip(starts).for_each(|(period, start)| period.move_to(start));
        }
        periods.into_iter().flat_map(|it| it.upgrades).collect()
    }

    /// Returns one period for each target, if the period is a single rollout that lists them.
    fn split(&self, period: Period, rng: &mut ChaCha8Rng) -> Vec<Period> {
        let [(position, upgrade)] = &period.upgrades[..] else { return vec![period] };
        let Some(targets) = self.targets(upgrade, rng) else { return vec![period] };
        let part = |target| {
            let mut part = upgrade.clone();
            part.trigger = Some(TriggerSpec::At(SimDuration::from_nanos(period.start.max(1))));
            if let FaultKind::Upgrade { node, .. } = &mut part.kind {
                node.0 = vec![target];
            }
            Period::new(*position, part, self.nodes)
        };
        targets.into_iter().filter_map(part).collect()
    }

    /// Returns a start for each period. In half of the runs, one period contains the start of
    /// another fault.
    fn random_starts(
        &self,
        periods: &[Period],
        others: &[FaultDefinition],
        rng: &mut ChaCha8Rng,
    ) -> Vec<u64> {
        let lengths = || periods.iter().map(|it| it.end - it.start);
        let slack = self.end.saturating_sub(lengths().sum()).max(1);
        // The idle time before each period. It is positive, because time zero has its own meaning.
        // Three digits keep the times readable, and still vary their phase against the timers.
        let unit = 10_u64.pow(slack.ilog10().saturating_sub(2));
        let random_time = |_| unit * rng.random_range(1..=slack / unit);
        let mut idle = Vec::from_iter(periods.iter().map(random_time));
        idle.sort();
        let timed =
            Vec::from_iter(others.iter().filter(|it| it.earliest_start() > SimDuration::ZERO));
        if let Some(other) = timed.choose(rng)
            && rng.random_ratio(1, 2)
        {
            let index = rng.random_range(0..idle.len());
            let period = &periods[index];
            let busy = lengths().take(index).sum::<u64>()
                + rng.random_range(0..=period.end - period.start);
            let aimed = other.earliest_start().as_nanos().saturating_sub(busy).clamp(1, slack);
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
        if let Some(mut targets) = self.targets(upgrade, rng)
            && let FaultKind::Upgrade { node, .. } = &mut upgrade.kind
        {
            targets.shuffle(rng);
            node.0 = targets;
        }
    }

    /// Returns the distinct targets of an upgrade in their order, if it has several and a file can
    /// list them. Samples each random set.
    fn targets(&self, upgrade: &FaultDefinition, rng: &mut ChaCha8Rng) -> Option<Vec<NodeSet>> {
        let FaultKind::Upgrade { node: rollout, .. } = &upgrade.kind else { return None };
        if !(2..=SHUFFLED_MAX).contains(&rollout.size(self.nodes)) {
            return None;
        }
        let mut draws = || DrawKey::new(rng.random(), Purpose::Selection).at(0, 0);
        let nodes = rollout.0.iter().flat_map(|it| it.resolve(self.nodes, &mut draws));
        let mut listed = BTreeSet::new();
        Some(nodes.filter(|it| listed.insert(*it)).map(|it| NodeSet::One(it.0)).collect())
    }
}

impl Period {
    /// Returns the period of one upgrade, unless an event triggers it.
    fn new(position: usize, upgrade: FaultDefinition, nodes: u32) -> Option<Period> {
        let (start, end) = upgrade.upgrade_times(nodes)?;
        let upgrades = vec![(position, upgrade)];
        Some(Period { start: start.as_nanos(), end: end.as_nanos(), upgrades })
    }

    /// Shifts the upgrades, so that the first one starts at `start`.
    fn move_to(&mut self, start: u64) {
        let shift = |at: &mut SimDuration| {
            *at = SimDuration::from_nanos(at.as_nanos() - self.start + start);
        };
        for (_, upgrade) in &mut self.upgrades {
            match &mut upgrade.trigger {
                Some(TriggerSpec::At(at)) => shift(at),
                Some(TriggerSpec::Between(first, last)) => {
                    [first, last].into_iter().for_each(shift)
                }
                _ => (),
            }
        }
    }
}
