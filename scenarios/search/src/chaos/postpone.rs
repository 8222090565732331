//! Moves the random faults of a run behind the scenario's `chaos.after`.

use format::{FaultDefinition, FaultDuration, TriggerSpec};
use kernel::time::SimDuration;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::Chaos;
use super::generate::round_duration;
use super::perturbation::Perturbation;

impl Chaos {
    /// Generates faults for the time between `after` and the horizon.
    pub(super) fn generate_postponed(&self, rng: &mut ChaCha8Rng) -> Perturbation {
        let after = self.settings.after;
        if after == SimDuration::ZERO {
            return self.generate_within_horizon(rng);
        }
        let length = self.horizon.saturating_sub(after).max(SimDuration::from_millis(1));
        let mut perturbation =
            Chaos { horizon: length, ..self.clone() }.generate_within_horizon(rng);
        // The numbers of messages and events do not show whether they come late enough.
        perturbation.late.clear();
        for fault in &mut perturbation.faults {
            let start = match fault.trigger {
                None => SimDuration::ZERO,
                Some(TriggerSpec::At(at) | TriggerSpec::Between(at, _)) => at,
                Some(TriggerSpec::When(_)) => {
                    round_duration(rng.random_range(0..length.as_nanos()))
                }
            };
            fault.trigger = Some(TriggerSpec::At(after.saturating_add(start)));
            postpone_end(fault, after);
        }
        perturbation
    }
}

fn postpone_end(fault: &mut FaultDefinition, delay: SimDuration) {
    if let FaultDuration::Until(end) | FaultDuration::ForUntil(_, end) = &mut fault.end {
        *end = end.saturating_add(delay);
    }
    if let Some(end) = fault.repetition.as_mut().and_then(|it| it.until.as_mut()) {
        *end = end.saturating_add(delay);
    }
}
