//! Fault storms: the same fault repeated many times in one run, to trigger bugs that need several
//! events in a specific order.

use format::FaultFamily::{Partitions, Pauses, Restarts};
use format::{FaultFamily, NodeSet, TriggerEvent, TriggerSpec};
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use registry::marks;

use super::network::Degradation;
use super::perturbation::Perturbation;
use super::sampler::{FaultSampler, crash, isolate, pause};
use crate::sampling::{fault_probability, one_of};

/// Maximum length of a series that the link's own events trigger. Each lost retransmission doubles
/// the link's timeout, so a longer series would only find that the backoff can exceed any deadline.
const LINK_REPETITIONS_MAX: u64 = 4;

/// How often a storm has a second series.
const TWO_SERIES_ONE_IN: u32 = 4;
/// How often a storm keeps the latencies.
const NO_DELAYS_ONE_IN: u32 = 8;
/// How often a storm duplicates messages.
const DUPLICATES_ONE_IN: u32 = 4;
/// How often a storm delays one message.
const LATE_MESSAGE_ONE_IN: u32 = 6;
/// How often a series has a fault after every event.
const EVERY_EVENT_ONE_IN: u32 = 4;
/// How often the restarts of a series interrupt steps.
const WITHIN_STEPS_ONE_IN: u32 = 3;

/// The generator of storms.
#[derive(derive_more::Deref)]
pub(super) struct Storm<'c>(pub(super) FaultSampler<'c>);

impl Storm<'_> {
    /// Generates a storm: a fault that fires again after every few events of one kind. Most storms
    /// also raise message latencies to about the length of the protocol's timers.
    ///
    /// Returns `None` if no repeatable fault family is enabled or no event can serve as a trigger.
    pub(super) fn generate(&self, rng: &mut ChaCha8Rng) -> Option<Perturbation> {
        let mut faults = vec![Restarts, Pauses, Partitions];
        faults.retain(|family| self.scope.has(*family));
        if faults.is_empty() || self.profile.marks.len() + self.profile.kinds.len() == 0 {
            return None;
        }
        let mut perturbation = Perturbation::default();
        self.add_fault_series(&faults, rng, &mut perturbation);
        // Some bugs need two kinds of fault, such as one node losing state while another misses a
        // message.
        if rng.random_ratio(1, TWO_SERIES_ONE_IN) {
            self.add_fault_series(&faults, rng, &mut perturbation);
        }
        if self.scope.has(FaultFamily::Delays) && !rng.random_ratio(1, NO_DELAYS_ONE_IN) {
            perturbation.faults.push(self.delay_all(rng));
        }
        if self.scope.is_fair_loss
            && self.scope.has(FaultFamily::Losses)
            && rng.random_ratio(1, DUPLICATES_ONE_IN)
        {
            let duplication = Degradation::Duplication(fault_probability(rng));
            perturbation.faults.push(self.degrade_all(duplication));
        }
        if self.scope.has(FaultFamily::TargetedDelays) && rng.random_ratio(1, LATE_MESSAGE_ONE_IN) {
            self.delay_message(rng, &mut perturbation);
        }
        Some(perturbation)
    }

    /// Adds a series of identical faults, triggered at evenly spaced counts of one kind of event,
    /// or by random sends.
    fn add_fault_series(
        &self,
        faults: &[FaultFamily],
        rng: &mut ChaCha8Rng,
        perturbation: &mut Perturbation,
    ) {
        let fault = *one_of(rng, faults);
        let event = rng.random_range(0..self.profile.marks.len() + self.profile.kinds.len());
        let first = rng.random_range(1..=4);
        let repetitions = rng.random_range(4..14);
        let is_link_mark = |(mark, _): &(&str, _)| marks::LINKS.iter().any(|it| it.name == *mark);
        let repetitions = if self.profile.marks.get(event).is_some_and(is_link_mark) {
            repetitions.min(LINK_REPETITIONS_MAX)
        } else {
            repetitions
        };
        // Fire after every event, or after every few events.
        let step =
            if rng.random_ratio(1, EVERY_EVENT_ONE_IN) { 1 } else { rng.random_range(1..=6) };
        // A short crash tests the loss of volatile state. A long one tests the absence of the node.
        let duration = if fault == Restarts && rng.random_ratio(1, 2) {
            self.profile.latency_bound
        } else {
            self.random_duration(rng)
        };
        // Isolate either the node that last emitted a mark, such as the leader, or a random node.
        let target_mark = if fault == Partitions && rng.random_ratio(1, 2) {
            self.profile.marks.choose(rng)
        } else {
            None
        };
        // Only a crash between two effects of one step shows whether they are in the right order.
        let interrupts_steps = fault == Restarts && rng.random_ratio(1, WITHIN_STEPS_ONE_IN);
        for repetition in 0..repetitions {
            let count = first + repetition * step;
            let trigger = TriggerSpec::When(match self.profile.marks.get(event) {
                _ if interrupts_steps => {
                    TriggerEvent::AfterSends(rng.random_range(1..=self.profile.sends_max))
                }
                Some((mark, _)) => TriggerEvent::Mark { name: (*mark).to_owned(), count },
                None => TriggerEvent::AfterRecv {
                    kind: self.profile.kinds[event - self.profile.marks.len()].0.to_owned(),
                    count,
                },
            });
            // An event on any node can trigger an isolation. A crash or pause targets the node
            // where the event occurs.
            let fault = match (fault, target_mark) {
                (Restarts, _) => crash(NodeSet::All),
                (Pauses, _) => pause(NodeSet::All),
                (_, Some((mark, _))) => isolate(NodeSet::Marked((*mark).to_owned())),
                (_, None) => isolate(NodeSet::One(rng.random_range(0..self.scope.nodes))),
            };
            perturbation.faults.push(fault.starting(trigger).lasting(duration));
        }
    }
}
