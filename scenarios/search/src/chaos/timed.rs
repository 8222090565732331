//! Generates the runs that keep the scenario's timing: rounds of faults, a fault storm, or a few
//! faults. They all come after the scenario's `chaos.after`.

use format::{
    FaultDefinition, FaultDuration, FaultFamily, FaultKind, LostReceivers, Scenario, TriggerSpec,
};
use kernel::time::SimDuration;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use registry::LinkGuarantee;

use super::byzantine::{Attackers, TWINS_PERCENT};
use super::few_faults::FewFaults;
use super::perturbation::Perturbation;
use super::rounds::Rounds;
use super::sampler::{FaultSampler, round_duration};
use super::storm::Storm;
use crate::sampling::log_uniform;

/// The percentages of the runs that have rounds of faults, and a fault storm. The rest have a
/// few faults, including the kinds that the others lack (`docs/results.md`).
const ROUNDS_PERCENT: u32 = 35;
const STORMS_PERCENT: u32 = 40;

/// The percentage of the rounds and storms that also crash nodes permanently, if crashes are the
/// only failures of nodes. Neither has any other crashes then.
const CRASHING_PERCENT: u32 = 60;

/// The percentage of the timed runs with short faults that also get a long partition.
const LONG_OUTAGE_PERCENT: u32 = 10;
/// The longest outage that is added to a short run.
const OUTAGE_MAX: SimDuration = SimDuration::from_secs(5);

/// Maximum number of crashes per run that lose messages. Each lists up to all nodes, and up to half
/// of the nodes crash.
const LOSSY_CRASHES_MAX: usize = 32;

/// The time scales of the timed runs.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimedRuns {
    /// The time before which no fault starts.
    after: SimDuration,
    /// The time by which all faults except crashes start. It is the duration of the baseline run, but
    /// at least 1 ms. For programs, it is the end of the workload.
    pub(super) horizon: SimDuration,
    /// A longer horizon that some runs use, so that faults can last until long timers fire and
    /// trigger retries.
    pub(super) extended_horizon: SimDuration,
    /// The maximum length of an outage that outlasts both horizons. It lets the links back off,
    /// which the faults of a run of a few milliseconds never do.
    longest_outage: Option<SimDuration>,
}

impl TimedRuns {
    pub(super) fn new(
        scenario: &Scenario,
        after: SimDuration,
        horizon: SimDuration,
        timers: &[SimDuration],
    ) -> TimedRuns {
        let longest_timer = timers.iter().max().copied().unwrap_or_default();
        let margin = longest_timer.min(scenario.stop.at).saturating_mul(2);
        let extended_horizon =
            if margin > horizon { horizon.saturating_add(margin) } else { horizon };
        let longest_outage = (scenario.stop.at / 2).min(OUTAGE_MAX);
        let has_retransmission =
            !scenario.links.is_assumed() && scenario.links.guarantee() != LinkGuarantee::FairLoss;
        let has_outages =
            has_retransmission && extended_horizon < longest_outage && after == SimDuration::ZERO;
        let longest_outage = has_outages.then_some(longest_outage);
        TimedRuns { after, horizon, extended_horizon, longest_outage }
    }

    /// Generates the faults of a run, within one of the horizons.
    pub(super) fn generate(
        &self,
        mut sampler: FaultSampler<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Perturbation {
        if self.extended_horizon > self.horizon && rng.random_ratio(1, 2) {
            sampler.horizon = self.extended_horizon;
        }
        self.generate_postponed(sampler, rng)
    }

    /// Adds a partition that outlasts both horizons to some of the runs.
    pub(super) fn may_add_outage(
        &self,
        sampler: FaultSampler<'_>,
        rng: &mut ChaCha8Rng,
        perturbation: &mut Perturbation,
    ) {
        if let Some(longest) = self.longest_outage
            && sampler.scope.has(FaultFamily::Partitions)
            && rng.random_ratio(LONG_OUTAGE_PERCENT, 100)
        {
            let nanos = log_uniform(rng, self.extended_horizon.as_nanos(), longest.as_nanos());
            let partition = FewFaults(sampler).partition(&[], rng);
            perturbation.faults.push(partition.lasting(round_duration(nanos)));
        }
    }

    /// Generates faults for the time between `after` and the sampler's horizon.
    pub(super) fn generate_postponed(
        &self,
        sampler: FaultSampler<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Perturbation {
        let after = self.after;
        if after == SimDuration::ZERO {
            return generate_within_horizon(sampler, rng);
        }
        let length = sampler.horizon.saturating_sub(after).max(SimDuration::from_millis(1));
        let mut perturbation =
            generate_within_horizon(FaultSampler { horizon: length, ..sampler }, rng);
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

fn generate_within_horizon(sampler: FaultSampler<'_>, rng: &mut ChaCha8Rng) -> Perturbation {
    let choice = rng.random_range(0..100);
    if choice < ROUNDS_PERCENT
        && let Some(mut perturbation) = Rounds(sampler).generate(rng)
    {
        if !Attackers(sampler).may_add_twins(TWINS_PERCENT, rng, &mut perturbation) {
            Attackers(sampler).may_add_rewriters(rng, &mut perturbation);
        }
        may_add_crashes(sampler, rng, &mut perturbation);
        return perturbation;
    }
    let storm = (ROUNDS_PERCENT..ROUNDS_PERCENT + STORMS_PERCENT)
        .contains(&choice)
        .then(|| Storm(sampler).generate(rng))
        .flatten();
    let mut perturbation = match storm {
        Some(mut storm) => {
            Attackers(sampler).may_add_rewriters(rng, &mut storm);
            may_add_crashes(sampler, rng, &mut storm);
            storm
        }
        None => FewFaults(sampler).generate(rng),
    };
    let crashes = perturbation.faults.iter_mut().filter_map(|fault| match &mut fault.kind {
        FaultKind::Crash { loses: loses @ LostReceivers(None), .. } => Some(loses),
        _ => None,
    });
    for loses in crashes.take(LOSSY_CRASHES_MAX) {
        *loses = sampler.lost_receivers(rng);
    }
    perturbation
}

/// Adds permanent crashes to some of the runs of a crash-stop protocol.
fn may_add_crashes(
    sampler: FaultSampler<'_>,
    rng: &mut ChaCha8Rng,
    perturbation: &mut Perturbation,
) {
    use FaultFamily::{Byzantine, Crashes, Restarts};
    let has = |family| sampler.scope.has(family);
    if has(Crashes) && !has(Restarts) && !has(Byzantine) && rng.random_ratio(CRASHING_PERCENT, 100)
    {
        let nodes = sampler.scope.budget.select_nodes(rng);
        FewFaults(sampler).generate_family(Crashes, &nodes, rng, perturbation);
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
