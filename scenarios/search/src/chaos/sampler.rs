//! The random parts of faults that all kinds of timed run use: triggers, targets and durations.

use format::{
    Delay, DelayedMessage, DiskAfterCrash, FaultDefinition, FaultKind, LostReceivers,
    MessageSelector, NodeSet, ResumeOrder, TriggerEvent, TriggerSpec,
};
use kernel::time::SimDuration;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::perturbation::Perturbation;
use super::profile::Profile;
use super::scope::Scope;
use crate::sampling::{event_count, log_uniform, one_of};

/// How often a partition has more than two groups.
const MANY_GROUPS_ONE_IN: u32 = 4;
/// How often all copies of a message except one are late.
const ONE_EARLY_COPY_ONE_IN: u32 = 3;
/// How often a fault selects a message kind that no profiled run has sent.
const UNSEEN_KIND_ONE_IN: u32 = 8;
/// How often a random time is zero.
const AT_START_ONE_IN: u32 = 6;

/// Everything that the faults of one run are drawn from.
#[derive(Clone, Copy)]
pub(super) struct FaultSampler<'c> {
    pub(super) scope: &'c Scope,
    pub(super) profile: &'c Profile,
    /// The time by which all faults except crashes start.
    pub(super) horizon: SimDuration,
}

impl FaultSampler<'_> {
    /// Selects the receivers that get none of a crashed node's undelivered messages: none, all or a
    /// random subset.
    pub(super) fn lost_receivers(&self, rng: &mut ChaCha8Rng) -> LostReceivers {
        LostReceivers(match rng.random_range(0..3) {
            0 => None,
            1 => Some(NodeSet::All),
            _ => {
                let nodes: Vec<u32> =
                    (0..self.scope.nodes).filter(|_| rng.random_ratio(1, 2)).collect();
                (!nodes.is_empty()).then_some(NodeSet::List(nodes))
            }
        })
    }

    /// Splits at least three nodes into two random groups or, less often, into any number of
    /// groups.
    pub(super) fn random_groups(&self, rng: &mut ChaCha8Rng) -> Vec<NodeSet> {
        let mut nodes: Vec<u32> = (0..self.scope.nodes).collect();
        let count = if rng.random_ratio(1, MANY_GROUPS_ONE_IN) {
            log_uniform(rng, 3, self.scope.nodes.into())
        } else {
            2
        };
        let mut groups: Vec<Vec<u32>> =
            (0..count).map(|_| vec![nodes.swap_remove(rng.random_range(0..nodes.len()))]).collect();
        for node in nodes {
            let group = rng.random_range(0..groups.len());
            groups[group].push(node);
        }
        groups.iter_mut().for_each(|group| group.sort());
        groups.into_iter().map(NodeSet::List).collect()
    }

    /// Delays one copy of a message, or all copies except one. In the second case, a single node
    /// receives the message before the others.
    pub(super) fn delay_message(&self, rng: &mut ChaCha8Rng, perturbation: &mut Perturbation) {
        let from = rng.random_range(0..self.scope.nodes);
        let to = self.other_node(from, rng);
        let (kind, _) = self.random_kind(rng).unwrap_or_default();
        // Favor the first messages of a kind, which tend to matter more than later ones.
        let doublings = rng.random_range(0..5);
        let number = rng.random_range(1..=1 << doublings);
        let extra_delay = self.random_duration(rng);
        let delays_one_copy = self.scope.nodes < 3 || !rng.random_ratio(1, ONE_EARLY_COPY_ONE_IN);
        let late = (0..self.scope.nodes)
            .filter(|other| *other != from && (*other == to) == delays_one_copy)
            .map(|to| DelayedMessage {
                message: MessageSelector { from, to, kind: kind.to_owned(), number },
                extra_delay,
            });
        perturbation.late.extend(late);
    }

    /// Generates a trigger: a time, or an action of the target node.
    ///
    /// Most bugs appear when a fault interrupts an operation, often right after a disk write.
    pub(super) fn node_trigger(&self, rng: &mut ChaCha8Rng) -> TriggerSpec {
        TriggerSpec::When(match rng.random_range(0..7) {
            0 => TriggerEvent::AfterSends(event_count(rng, 6, self.profile.sends_max)),
            1 if self.profile.writes > 0 => TriggerEvent::AfterWrites(event_count(
                rng,
                8,
                self.profile.writes / u64::from(self.scope.nodes),
            )),
            2 => TriggerEvent::AfterEffects(event_count(rng, 20, self.profile.effects_max)),
            _ => return self.global_trigger(rng),
        })
    }

    /// Selects a random node other than `node`.
    pub(super) fn other_node(&self, node: u32, rng: &mut ChaCha8Rng) -> u32 {
        (node + 1 + rng.random_range(0..(self.scope.nodes - 1).max(1))) % self.scope.nodes
    }

    /// Selects the target of a fault: a random node, or whichever node emits the triggering mark,
    /// such as a new leader.
    pub(super) fn random_target(&self, trigger: &TriggerSpec, rng: &mut ChaCha8Rng) -> NodeSet {
        match trigger {
            TriggerSpec::When(TriggerEvent::Mark { .. }) if rng.random_ratio(1, 2) => NodeSet::All,
            _ => NodeSet::One(rng.random_range(0..self.scope.nodes)),
        }
    }

    /// Generates a trigger that is not tied to one node: a time, a received message or a mark.
    pub(super) fn global_trigger(&self, rng: &mut ChaCha8Rng) -> TriggerSpec {
        let per_node = |total: u64| total / u64::from(self.scope.nodes);
        let event = match rng.random_range(0..4) {
            0 | 1 => self.random_kind(rng).map(|(kind, total)| TriggerEvent::AfterRecv {
                kind: kind.to_owned(),
                count: event_count(rng, 4, per_node(total)),
            }),
            2 => self.profile.marks.choose(rng).map(|(name, total)| TriggerEvent::Mark {
                name: (*name).to_owned(),
                count: event_count(rng, 1, per_node(*total)),
            }),
            _ => None,
        };
        event.map_or_else(|| TriggerSpec::At(self.random_time(rng)), TriggerSpec::When)
    }

    /// Returns a message kind and its count in a run. A few of the kinds are those that no profiled
    /// run has sent.
    fn random_kind(&self, rng: &mut ChaCha8Rng) -> Option<(&'static str, u64)> {
        if !self.profile.unseen_kinds.is_empty() && rng.random_ratio(1, UNSEEN_KIND_ONE_IN) {
            return Some((*one_of(rng, &self.profile.unseen_kinds), 0));
        }
        self.profile.kinds.choose(rng).copied()
    }

    /// Samples a time within the horizon, with a bias toward time zero, when the system is still
    /// starting.
    fn random_time(&self, rng: &mut ChaCha8Rng) -> SimDuration {
        self.percent_of_horizon(
            rng.random_range(0..90) * u64::from(!rng.random_ratio(1, AT_START_ONE_IN)),
        )
    }

    /// Samples the duration of a fault.
    ///
    /// Half of the samples are close to a timer duration, because most bugs appear when a fault
    /// lasts about as long as a timeout. The others are roughly log-uniform between the message
    /// latency and half the horizon.
    pub(super) fn random_duration(&self, rng: &mut ChaCha8Rng) -> SimDuration {
        if !self.profile.timers.is_empty() && rng.random_ratio(1, 2) {
            let half = one_of(rng, &self.profile.timers).as_nanos() / 2;
            let max = self.horizon.as_nanos();
            return round_duration((half * rng.random_range(1..=8)).clamp(1, max));
        }
        let max = (self.horizon.as_nanos() / 2).max(1);
        let doublings = (max / self.profile.latency_bound.as_nanos().clamp(1, max)).ilog2();
        let upper = max >> rng.random_range(0..=doublings);
        round_duration(rng.random_range(upper / 2..=upper).max(1))
    }

    /// Returns a percentage of the horizon, rounded down to two significant digits.
    pub(super) fn percent_of_horizon(&self, percent: u64) -> SimDuration {
        round_duration(self.horizon.as_nanos() / 100 * percent)
    }
}

/// Returns a crash that keeps the disk.
pub(super) const fn crash(node: NodeSet) -> FaultDefinition {
    FaultDefinition::new(FaultKind::Crash {
        node,
        disk: DiskAfterCrash::Durable,
        loses: LostReceivers(None),
    })
}

pub(super) const fn pause(node: NodeSet) -> FaultDefinition {
    FaultDefinition::new(FaultKind::Pause { node, resume_order: ResumeOrder::InOrder })
}

pub(super) const fn isolate(node: NodeSet) -> FaultDefinition {
    FaultDefinition::new(FaultKind::Isolate { node })
}

/// Returns the uniform distribution from zero to `max`.
pub(super) const fn up_to(max: SimDuration) -> Delay {
    Delay::Uniform { min: SimDuration::ZERO, max }
}

/// Rounds a duration down to two significant digits.
pub(crate) fn round_duration(nanos: u64) -> SimDuration {
    let digits = nanos.checked_ilog10().unwrap_or(0);
    let unit = 10_u64.pow(digits.saturating_sub(1));
    SimDuration::from_nanos(nanos / unit * unit)
}
