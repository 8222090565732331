//! Limits the random faults of programs to the time of their workload, as Jepsen does. Every run
//! then shows whether the system recovers.

use std::ops::Range;

use format::{
    Delay, DelayedMessage, FaultDefinition, FaultDuration, FaultKind, NodeSet, RequestSchedule,
    Scenario, Skew, TriggerEvent, TriggerSpec, WorkloadEntry,
};
use kernel::time::SimDuration;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::network::Degradation;
use super::perturbation::Perturbation;
use super::sampler::{FaultSampler, round_duration};
use super::workloads::last_counted_request;

/// The time that the last request of an entry without `until` is assumed to take.
const REQUEST_DURATION: SimDuration = SimDuration::from_secs(1);

/// Returns the period of the workload. Without one, returns the first half of the run.
pub(super) fn fault_window(scenario: &Scenario) -> Range<SimDuration> {
    let stop = scenario.stop.at;
    let periods = scenario.workload.iter().map(estimate_period).filter(|it| it.start < stop);
    let whole = periods.reduce(|all, it| all.start.min(it.start)..all.end.max(it.end));
    let window = whole.map(|it| it.start..it.end.min(stop)).filter(|it| !it.is_empty());
    window.unwrap_or(SimDuration::ZERO..SimDuration::from_nanos((stop.as_nanos() / 2).max(1)))
}

fn estimate_period(entry: &WorkloadEntry) -> Range<SimDuration> {
    let (from, until) = match entry.schedule {
        RequestSchedule::Once { at } => (at, None),
        RequestSchedule::Repeated { from, until, .. } => (from, until),
    };
    let last_request = last_counted_request(&entry.schedule);
    let by_count = last_request.map(|at| at.saturating_add(REQUEST_DURATION));
    from..until.into_iter().chain(by_count).min().unwrap_or(SimDuration::MAX)
}

/// The period of the faults, which ends at the horizon.
#[derive(derive_more::Deref)]
pub(super) struct Window<'c>(pub(super) FaultSampler<'c>);

impl Window<'_> {
    /// Makes the faults of a run end by the horizon, except for those that stop or isolate a node
    /// permanently.
    pub(super) fn confine(
        &self,
        mut perturbation: Perturbation,
        rng: &mut ChaCha8Rng,
    ) -> Perturbation {
        let delays = perturbation.late.drain(..).map(|it| self.as_degradation(&it));
        perturbation.faults.extend(delays);
        perturbation.faults.retain_mut(|it| self.confine_fault(it, rng));
        perturbation
    }

    /// Returns a delay of the channel of a message, for a moment after one of its sender's sends.
    fn as_degradation(&self, late: &DelayedMessage) -> FaultDefinition {
        let kind = Degradation::Delay(Delay::Fixed(late.extra_delay))
            .between(NodeSet::One(late.message.from), NodeSet::One(late.message.to));
        let trigger = TriggerSpec::When(TriggerEvent::AfterSends(late.message.number - 1));
        FaultDefinition::new(kind).starting(trigger).lasting(self.profile.latency_bound)
    }

    /// Returns whether the fault starts before the horizon.
    fn confine_fault(&self, fault: &mut FaultDefinition, rng: &mut ChaCha8Rng) -> bool {
        let end = self.horizon;
        if let FaultKind::Step { node, by } = &fault.kind {
            fault.kind = FaultKind::Skew { node: node.clone(), offset: Skew::By(*by) };
        }
        let is_triggered = matches!(fault.trigger, Some(TriggerSpec::When(_)));
        let start = fault.earliest_start();
        let is_clock_error = matches!(fault.kind, FaultKind::Skew { .. } | FaultKind::Drift { .. });
        match fault.end {
            FaultDuration::Forever if is_clock_error => fault.end = FaultDuration::Until(end),
            FaultDuration::Forever if is_triggered => {
                let at = round_duration(rng.random_range(0..end.as_nanos()));
                fault.trigger = Some(TriggerSpec::At(at));
            }
            FaultDuration::For(length) if is_triggered => {
                fault.end = FaultDuration::ForUntil(length, end);
            }
            FaultDuration::For(length) if start.saturating_add(length) > end => {
                fault.end = FaultDuration::Until(end);
            }
            _ => (),
        }
        start < end
    }
}
