//! Generates runs that are faulty from start to end: a latency tail, loss, and rounds of directed
//! cuts, short restarts and clock steps without gaps between them.
//!
//! Such runs expose bugs that need several view changes, or a message that is several rounds late.

use format::{
    FaultDefinition, FaultFamily, FaultKind, NodeSet, Offset, Probability, TriggerEvent,
    TriggerSpec,
};
use kernel::time::SimDuration;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::network::Degradation;
use super::perturbation::Perturbation;
use super::sampler::{FaultSampler, crash, isolate, round_duration};
use crate::sampling::{Stream, log_uniform, one_of};

/// Maximum number of rounds in a run.
const ROUNDS_MAX: u64 = 32;
/// Maximum number of nodes whose outgoing links are cut in one round.
const SENDERS_MAX: u32 = 7;

/// A part of a run. Each run enables a random subset, as in swarm testing (Groce et al. 2012).
#[derive(Clone, Copy, PartialEq)]
enum Component {
    LatencyTail,
    Loss,
    Duplication,
    Cuts,
    Restarts,
    ClockSteps,
}

impl Component {
    /// Returns the share of the runs that enable this component, in quarters. Heavy loss prevents
    /// the progress that most bugs need.
    fn quarters(self) -> u32 {
        match self {
            Component::Cuts => 3,
            Component::LatencyTail
            | Component::Duplication
            | Component::Restarts
            | Component::ClockSteps => 2,
            Component::Loss => 1,
        }
    }
}

/// How often all restarts of a run affect the same node.
const ONE_RESTARTED_NODE_ONE_IN: u32 = 3;

/// The generator of such runs.
#[derive(derive_more::Deref)]
pub(super) struct Rounds<'c>(pub(super) FaultSampler<'c>);

impl Rounds<'_> {
    /// Generates the rounds of a run. Returns `None` if none of their fault families is enabled.
    pub(super) fn generate(&self, rng: &mut ChaCha8Rng) -> Option<Perturbation> {
        let all = self.components();
        let mut enabled = Vec::new();
        while enabled.is_empty() && !all.is_empty() {
            enabled.extend(all.iter().filter(|it| rng.random_ratio(it.quarters(), 4)));
        }
        (!enabled.is_empty()).then(|| self.rounds(&enabled, self.round_length(rng), rng))
    }

    /// Generates the faults of a run from which the search learns how the protocol reacts to
    /// faults. Its rounds outlast the timers if the horizon is the extended one.
    pub(super) fn generate_profiled_run(&self, number: u64) -> Perturbation {
        let mut components = self.components();
        components.retain(|it| {
            *it == Component::Cuts || (*it == Component::Restarts) == number.is_multiple_of(2)
        });
        self.rounds(&components, self.horizon.as_nanos() / 6, &mut Stream::Profile.rng(number))
    }

    fn components(&self) -> Vec<Component> {
        let all = [
            (Component::LatencyTail, FaultFamily::Delays, true),
            (Component::Loss, FaultFamily::Losses, self.scope.is_fair_loss),
            (Component::Duplication, FaultFamily::Losses, self.scope.is_fair_loss),
            (Component::Cuts, FaultFamily::Partitions, true),
            (Component::Restarts, FaultFamily::Restarts, true),
            (Component::ClockSteps, FaultFamily::Clocks, true),
        ];
        all.into_iter()
            .filter(|(_, family, applies)| *applies && self.scope.has(*family))
            .map(|it| it.0)
            .collect()
    }

    /// Samples the mean length of a round, in nanoseconds.
    fn round_length(&self, rng: &mut ChaCha8Rng) -> u64 {
        if !self.profile.timers.is_empty() && rng.random_ratio(1, 2) {
            return one_of(rng, &self.profile.timers).as_nanos() / 2 * rng.random_range(1..=4);
        }
        log_uniform(
            rng,
            self.profile.latency_bound.as_nanos().saturating_mul(4),
            self.horizon.as_nanos() / 4,
        )
    }

    fn rounds(&self, enabled: &[Component], round: u64, rng: &mut ChaCha8Rng) -> Perturbation {
        let horizon = self.horizon.as_nanos();
        let latency = self.profile.latency_bound.as_nanos();
        let round = round.max(2);
        let mut perturbation = Perturbation::default();
        let rate = |rng: &mut ChaCha8Rng| {
            Probability::ratio(*one_of(rng, &[5, 15, 30, 50]), 100)
                .expect("the ratio should be below 1")
        };
        let faults = &mut perturbation.faults;
        if enabled.contains(&Component::LatencyTail) {
            faults.push(self.delay_some(rng));
        }
        if enabled.contains(&Component::Duplication) {
            faults.push(self.degrade_all(Degradation::Duplication(rate(rng))));
        }
        if enabled.contains(&Component::Loss) {
            faults.push(self.degrade_all(Degradation::Loss(rate(rng))));
        }
        let restarts_per_8_rounds = *one_of(rng, &[2, 4, 8, 24]);
        let restarts_within_steps = rng.random_ratio(1, 2);
        // Restarts of a single node leave the others able to make progress.
        let restarted = rng
            .random_ratio(1, ONE_RESTARTED_NODE_ONE_IN)
            .then(|| rng.random_range(0..self.scope.nodes));

        let mut start =
            rng.random_range(0..round + horizon.saturating_sub(round.saturating_mul(ROUNDS_MAX)));
        for _ in 0..ROUNDS_MAX {
            let length = round_duration(
                (round / 2 + rng.random_range(0..round)).min(horizon.saturating_sub(start)),
            );
            if length == SimDuration::ZERO {
                break;
            }
            let at = TriggerSpec::At(SimDuration::from_nanos(start));
            let victim = rng.random_range(0..self.scope.nodes);
            if enabled.contains(&Component::Cuts) {
                faults.extend(
                    self.cuts(victim, rng)
                        .into_iter()
                        .map(|it| it.starting(at.clone()).lasting(length)),
                );
            }
            let restarts = if enabled.contains(&Component::Restarts) {
                (restarts_per_8_rounds + rng.random_range(0..8)) / 8
            } else {
                0
            };
            for _ in 0..restarts {
                let trigger = if restarts_within_steps {
                    TriggerSpec::When(TriggerEvent::AfterSends(
                        rng.random_range(1..=self.profile.sends_max),
                    ))
                } else if rng.random_ratio(1, 2) {
                    at.clone()
                } else {
                    TriggerSpec::At(
                        SimDuration::from_nanos(start)
                            .saturating_add(round_duration(rng.random_range(0..length.as_nanos()))),
                    )
                };
                let downtime =
                    round_duration(log_uniform(rng, latency / 5, latency.saturating_mul(2)));
                faults.push(
                    crash(NodeSet::One(
                        restarted.unwrap_or_else(|| rng.random_range(0..self.scope.nodes)),
                    ))
                    .starting(trigger)
                    .lasting(downtime),
                );
            }
            // While the victim is isolated, no message reveals or corrects its clock.
            if enabled.contains(&Component::ClockSteps) && rng.random_ratio(1, 2) {
                let size = round_duration(log_uniform(rng, round / 2, horizon)).as_nanos();
                let by = Offset::from_nanos(
                    i64::try_from(size).unwrap_or(i64::MAX) * one_of(rng, &[1, -1]),
                );
                faults.push(
                    FaultDefinition::new(FaultKind::Step { node: NodeSet::One(victim), by })
                        .starting(at),
                );
            }
            start += length.as_nanos();
        }
        perturbation
    }

    /// Returns the cuts of one round: none, the isolation of the victim, random groups, or random
    /// directed links.
    fn cuts(&self, victim: u32, rng: &mut ChaCha8Rng) -> Vec<FaultDefinition> {
        match rng.random_range(0..4) {
            0 => Vec::new(),
            1 if self.scope.nodes > 3 => {
                vec![FaultDefinition::new(FaultKind::Partition { groups: self.random_groups(rng) })]
            }
            1 | 2 => vec![isolate(NodeSet::One(victim))],
            _ => {
                let cut = |from| {
                    let to = Vec::from_iter(
                        (0..self.scope.nodes).filter(|to| *to != from && rng.random_ratio(1, 2)),
                    );
                    (!to.is_empty()).then(|| {
                        FaultDefinition::new(FaultKind::OneWay {
                            from: NodeSet::One(from),
                            to: NodeSet::List(to),
                        })
                    })
                };
                (0..self.scope.nodes.min(SENDERS_MAX))
                    .map(|offset| (victim + offset) % self.scope.nodes)
                    .filter_map(cut)
                    .collect()
            }
        }
    }
}
