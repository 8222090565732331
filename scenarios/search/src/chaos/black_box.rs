//! Generates the random faults of a [black box](kernel::protocol_spec::ProtocolInfo::is_black_box).
//!
//! Its messages reveal nothing about its state, so most faults start at random times, as with a
//! Jepsen nemesis. The others aim at the startup, at a sync or at a mark of the scenario.

use std::ops::Range;

use format::{
    Drift, FaultDefinition, FaultFamily, FaultKind, NodeSet, Offset, Scenario, Skew, TriggerEvent,
    TriggerSpec,
};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use run::Run;

use super::network::Degradation;
use super::perturbation::Perturbation;
use super::sampler::{crash, isolate, pause, round_duration, up_to};
use super::window::fault_window;
use crate::sampling::{fault_probability, one_of};

const MILLISECOND: u64 = 1_000_000;
/// Maximum number of faults of one family in a short run. A longer run can have one in each
/// `SLOT_MIN`.
const SERIES_MAX: u64 = 3;
const SLOT_MIN: u64 = 2_000 * MILLISECOND;

/// The generator of those faults.
#[derive(Clone, Debug)]
pub(super) struct BlackBoxFaults {
    /// The period of the faults, in nanoseconds.
    window: Range<u64>,
    /// Whether faults can aim at the startup and at marks, which can come before the window.
    may_start_early: bool,
    nodes: u32,
    /// The nodes that are not clients, or all nodes if each one accepts requests.
    servers: Vec<u32>,
    clients: Vec<u32>,
    /// The marks that faults aim at, each with its count in a run without random faults.
    marks: Vec<(&'static str, u64)>,
    sync_mark: Option<&'static str>,
}

impl BlackBoxFaults {
    pub(super) fn new(scenario: &Scenario, baseline: &Run, after: SimDuration) -> BlackBoxFaults {
        let window = fault_window(scenario);
        let (clients, servers): (Vec<_>, Vec<_>) = (0..scenario.nodes)
            .partition(|it| scenario.protocol.roles.accepts_requests(NodeId(*it)));
        let sync_mark = scenario.protocol.entry.info.sync_mark;
        let is_target = |name: &str| {
            Some(name) == sync_mark || scenario.protocol.entry.scenario_marks().any(|it| it == name)
        };
        BlackBoxFaults {
            window: window.start.max(after).as_nanos()..window.end.as_nanos(),
            may_start_early: after == SimDuration::ZERO,
            nodes: scenario.nodes,
            sync_mark,
            servers: if servers.is_empty() { clients.clone() } else { servers },
            clients,
            marks: baseline
                .marks
                .iter()
                .filter(|it| is_target(it.0))
                .map(|(name, it)| (*name, it.count))
                .collect(),
        }
    }

    /// Generates a series of faults from each of one or two families.
    pub(super) fn generate(&self, families: &[FaultFamily], rng: &mut ChaCha8Rng) -> Perturbation {
        // Most published bugs need a restart or a partition.
        let weighted: Vec<FaultFamily> = families
            .iter()
            .flat_map(|family| match family {
                FaultFamily::Restarts => vec![*family; 6],
                FaultFamily::Partitions => vec![*family; 4],
                FaultFamily::Pauses => vec![*family; 2],
                _ => vec![*family],
            })
            .collect();
        let mut perturbation = Perturbation::default();
        for _ in 0..=rng.random_range(0..3) / 2 {
            let Some(&family) = weighted.choose(rng) else { break };
            let is_aimed = self.may_start_early && rng.random_ratio(1, 2);
            let aimed = is_aimed.then(|| self.aimed(family, rng)).flatten();
            if aimed.is_none() || rng.random_ratio(1, 2) {
                perturbation.faults.extend(self.series(family, rng));
            }
            perturbation.faults.extend(aimed);
        }
        perturbation
    }

    /// Divides the window into slots, and generates one fault in each.
    fn series(&self, family: FaultFamily, rng: &mut ChaCha8Rng) -> Vec<FaultDefinition> {
        let count = if family == FaultFamily::Crashes {
            1
        } else {
            rng.random_range(1..=SERIES_MAX.max((self.window.end - self.window.start) / SLOT_MIN))
        };
        let slot = (self.window.end - self.window.start) / count;
        let faults = (0..count).filter_map(|index| {
            let offset = rng.random_range(0..=slot * 3 / 4) / MILLISECOND * MILLISECOND;
            let halvings = rng.random_range(0..if family == FaultFamily::Restarts { 7 } else { 2 });
            let longest = (slot - offset) >> halvings;
            let duration = round_duration(rng.random_range(longest / 2..=longest).max(1));
            let start = self.window.start + index * slot / MILLISECOND * MILLISECOND + offset;
            // The node that last logged a line such as "became leader" is a better target than a
            // random one.
            let roles = Vec::from_iter(self.marks.iter().filter(|it| Some(it.0) != self.sync_mark));
            let mark = match roles.choose(rng) {
                Some(role) if rng.random_ratio(1, 2) => Some(role.0),
                _ => None,
            };
            Some(
                self.fault(family, mark, duration, rng)?
                    .starting(TriggerSpec::At(SimDuration::from_nanos(start))),
            )
        });
        faults.collect()
    }

    /// Generates a short fault during the startup, or at the node that emits a mark.
    fn aimed(&self, family: FaultFamily, rng: &mut ChaCha8Rng) -> Option<FaultDefinition> {
        if !matches!(family, FaultFamily::Restarts | FaultFamily::Pauses | FaultFamily::Partitions)
        {
            return None;
        }
        let longest = (self.window.end - self.window.start) / 4;
        let duration = round_duration(
            (longest >> rng.random_range(0..if family == FaultFamily::Restarts { 7 } else { 2 }))
                .max(1),
        );
        let mut mark = self.marks.choose(rng);
        if mark.is_some() && rng.random_ratio(1, 4) {
            mark = None;
        }
        let Some(&(name, total)) = mark else {
            let bound = self.window.start >> rng.random_range(0..4);
            let start = rng.random_range(0..bound.max(1)) / MILLISECOND * MILLISECOND;
            return Some(
                self.fault(family, None, duration, rng)?
                    .starting(TriggerSpec::At(SimDuration::from_nanos(start.max(MILLISECOND)))),
            );
        };
        // The first syncs create the files, and are few among all syncs.
        let bound =
            if rng.random_ratio(1, 2) { total } else { total.min(2 << rng.random_range(0..6)) };
        let event =
            TriggerEvent::Mark { name: name.to_owned(), count: rng.random_range(1..=bound.max(1)) };
        Some(self.fault(family, Some(name), duration, rng)?.starting(TriggerSpec::When(event)))
    }

    /// Generates a fault. With a `mark`, its target is the node that last emitted it.
    fn fault(
        &self,
        family: FaultFamily,
        mark: Option<&str>,
        duration: SimDuration,
        rng: &mut ChaCha8Rng,
    ) -> Option<FaultDefinition> {
        let first = *self.servers.choose(rng)?;
        // The targets are one server, about half of them, or all of them.
        let share = *one_of(rng, &[0, 0, 1, 2]);
        let targets: Vec<u32> = self
            .servers
            .iter()
            .copied()
            .filter(|it| *it == first || rng.random_ratio(share, 2))
            .collect();
        let node = if targets.len() == 1 { NodeSet::One(first) } else { NodeSet::List(targets) };
        let marked = mark.map(|it| NodeSet::Marked(it.to_owned()));
        let node = marked.clone().unwrap_or(node);
        let one = marked.unwrap_or(NodeSet::One(first));
        let sign = *one_of(rng, &[1, -1]);
        let other = (first + 1 + rng.random_range(0..(self.nodes - 1).max(1))) % self.nodes;
        let kind = match (family, rng.random_range(0..4)) {
            (FaultFamily::Crashes, _) => return Some(crash(one)),
            (FaultFamily::Restarts, 0) => FaultKind::Kill { node },
            (FaultFamily::Restarts, _) => crash(node).kind,
            // A client that pauses while it holds a lease or a lock is a classic cause of lost
            // updates.
            (FaultFamily::Pauses, 0 | 1) if mark.is_none() => {
                pause(NodeSet::One(*self.clients.choose(rng)?)).kind
            }
            (FaultFamily::Pauses, _) => pause(node).kind,
            (FaultFamily::Partitions, choice) if choice == 0 || mark.is_some() => isolate(one).kind,
            (FaultFamily::Partitions, 1) => {
                FaultKind::OneWay { from: one, to: NodeSet::One(other) }
            }
            (FaultFamily::Partitions, _) => {
                let (near, far) = (0..self.nodes)
                    .partition(|it| *it == first || *it != other && rng.random_ratio(1, 2));
                FaultKind::Partition { groups: vec![NodeSet::List(near), NodeSet::List(far)] }
            }
            (FaultFamily::Losses, _) => {
                Degradation::Loss(fault_probability(rng)).between(node, NodeSet::All)
            }
            (FaultFamily::Delays, choice) => {
                let from = if choice == 0 { node } else { NodeSet::All };
                let delay = up_to(round_duration(MILLISECOND << rng.random_range(0..8)));
                Degradation::Delay(delay).between(from, NodeSet::All)
            }
            (FaultFamily::Disks, _) => FaultKind::SlowDisk {
                node,
                latency: up_to(round_duration(duration.as_nanos() / 4 + 1)),
            },
            (FaultFamily::Clocks, 0) => {
                FaultKind::Drift { node: one, rate: Drift::Ppm(sign * 100_000) }
            }
            (FaultFamily::Clocks, _) => {
                let by = Offset::from_nanos(
                    i64::from(sign)
                        * ((100 * MILLISECOND) << rng.random_range(0..10)).cast_signed(),
                );
                FaultKind::Skew { node: NodeSet::One(first), offset: Skew::By(by) }
            }
            (FaultFamily::TargetedDelays | FaultFamily::Byzantine | FaultFamily::Workloads, _) => {
                return None;
            }
        };
        Some(FaultDefinition::new(kind).lasting(duration))
    }
}
