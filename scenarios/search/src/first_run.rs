//! The first execution of run 1 of a search of programs.
//!
//! Such a run is expensive, so this execution shows where to inject faults, predicts the cost of a
//! run, and is compared with the one that counts.

use format::Scenario;
use kernel::time::SimDuration;
use run::Run;

use super::policy::Policy;

/// The facts about a run without random faults.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FirstRun {
    pub(crate) seed: u64,
    /// The fingerprint, if the run was simulated to its end.
    pub(crate) fingerprint: Option<u64>,
    /// The estimated cost, in the unit of [`Costs`](super::budget::Costs).
    pub(crate) cost: u64,
}

impl FirstRun {
    /// Measures the run of `scenario` that `execute` returns.
    pub(crate) fn measure(scenario: &Scenario, execute: impl FnOnce() -> Run) -> (FirstRun, Run) {
        let system_calls = || scenario.protocol.hosting.system_calls.map_or(0, |count| count());
        let earlier_calls = system_calls();
        let run = execute();
        let costs = Policy::of(scenario).costs;
        let events = run.continuation.map_or(run.metrics.events, |it| it.events);
        let duration = SimDuration::from_nanos(run.metrics.virtual_time_ns);
        let cost = costs
            .of_run(scenario, events, duration)
            .saturating_add(costs.system_call.saturating_mul(system_calls() - earlier_calls));
        let is_complete = run.hosting_error().is_none()
            && run.stop_reason != engine::sim::StopReason::Interrupted;
        let fingerprint = is_complete.then_some(run.fingerprint);
        (FirstRun { seed: scenario.seed, fingerprint, cost }, run)
    }
}
