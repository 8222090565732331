//! Generates the faults that affect all messages of a run. Each one ends at the horizon, so that the
//! scenario's own network applies afterward.

use format::{Delay, FaultDefinition, FaultKind, NodeSet, Probability};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::sampler::{FaultSampler, round_duration, up_to};
use crate::sampling::{log_uniform, one_of};

/// How often a random delay is unrelated to the protocol's timers.
const FREE_DELAY_ONE_IN: u32 = 4;
/// The number of samples of a delay distribution with a tail.
const TAIL_SAMPLES: u64 = 32;

/// One way in which the network degrades.
pub(super) enum Degradation {
    Loss(Probability),
    Duplication(Probability),
    Delay(Delay),
}

impl Degradation {
    /// Returns the fault that degrades the channels between some nodes.
    pub(super) fn between(self, from: NodeSet, to: NodeSet) -> FaultKind {
        let never = Probability::NEVER;
        let (loss, duplicate, delay) = match self {
            Degradation::Loss(loss) => (loss, never, None),
            Degradation::Duplication(duplicate) => (never, duplicate, None),
            Degradation::Delay(delay) => (never, never, Some(delay)),
        };
        FaultKind::Degrade { from, to, loss, duplicate, delay }
    }
}

impl FaultSampler<'_> {
    /// Degrades all channels until the horizon.
    pub(super) fn degrade_all(&self, degradation: Degradation) -> FaultDefinition {
        FaultDefinition::new(degradation.between(NodeSet::All, NodeSet::All)).until(self.horizon)
    }

    /// Gives all messages a uniform delay, whose maximum is usually close to a timer's duration.
    pub(super) fn delay_all(&self, rng: &mut ChaCha8Rng) -> FaultDefinition {
        let max = if self.profile.timers.is_empty() || rng.random_ratio(1, FREE_DELAY_ONE_IN) {
            self.random_duration(rng)
        } else {
            let quarter = one_of(rng, &self.profile.timers).as_nanos() / 4;
            round_duration((quarter * rng.random_range(1..=6)).max(1))
        };
        self.degrade_all(Degradation::Delay(up_to(max)))
    }

    /// Delays most messages by less than a latency, and the others by a log-uniform time.
    pub(super) fn delay_some(&self, rng: &mut ChaCha8Rng) -> FaultDefinition {
        let latency = self.profile.latency_bound.as_nanos();
        let late = *one_of(rng, &[2, 4, 8, 16]);
        let longest = log_uniform(rng, latency.saturating_mul(4), self.horizon.as_nanos());
        let sample = |index| {
            if index < late {
                log_uniform(rng, latency, longest)
            } else {
                rng.random_range(1..=latency)
            }
        };
        let samples = (0..TAIL_SAMPLES).map(sample).map(round_duration).collect();
        self.degrade_all(Degradation::Delay(Delay::Empirical(samples)))
    }
}
