//! Runs a scenario, and records the steps that it takes.

use engine::sim::{Interleaving, InterleavingStep, recorded_steps};
use engine::trace::FaultNumber;
use format::Scenario;
use kernel::time::SimDuration;
use run::{Run, RunOptions, evaluate};

/// The stop time of a run that ends with its last step.
pub(super) const UNLIMITED: SimDuration = SimDuration::from_secs(1_000_000_000);

/// Runs a scenario without explaining its violations.
pub(super) fn run_without_explanations(scenario: &Scenario, record: bool) -> Run {
    let options = RunOptions { record, record_types: record, ..RunOptions::default() };
    evaluate(scenario, options)
}

/// Runs a scenario with the trace from which its steps can be recorded.
pub(super) fn record(scenario: &Scenario) -> Run {
    evaluate(scenario, RunOptions { record_all: true, record_types: true, ..RunOptions::default() })
}

/// Returns the steps as a scenario file can state them.
pub(super) fn written(
    mut steps: Vec<InterleavingStep>,
    keeps_times: bool,
) -> Vec<InterleavingStep> {
    for step in &mut steps {
        step.origin = None;
        step.at = step.at.take_if(|_| keeps_times);
    }
    steps
}

/// Returns the scenario with the steps that its walk takes, or `None` if it has no walk.
pub(super) fn with_listed_steps(scenario: &Scenario) -> Option<Scenario> {
    scenario.interleaving.as_ref()?.walk?;
    let run = record(scenario);
    let is_listed = |fault: FaultNumber| fault.index() < scenario.faults.len();
    let steps = written(recorded_steps(run.trace.as_ref()?, u64::MAX, &is_listed), false);
    let mut listed = scenario.clone();
    listed.environment.interleaving = Some(Interleaving { steps, ..Interleaving::default() });
    listed.environment.stop.at = SimDuration::from_nanos(run.metrics.virtual_time_ns.max(1));
    Some(listed)
}
