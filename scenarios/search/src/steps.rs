//! Runs a scenario, and records the steps that it takes.

use engine::sim::{Interleaving, InterleavingStep, StepAction, recorded_steps};
use engine::trace::FaultNumber;
use format::Scenario;
use kernel::time::{SimDuration, SimTime};
use run::{Run, RunOptions, evaluate};

use crate::failure::Failure;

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
    let walk = scenario.interleaving.as_ref()?.walk?;
    let run = record(scenario);
    let is_listed = |fault: FaultNumber| fault.index() < scenario.faults.len();
    let last = run.interleaving.last_event.unwrap_or(u64::MAX);
    let recorded = recorded_steps(run.trace.as_ref()?, last, &is_listed);
    let mut steps = written(recorded, walk.keeps_deadlines);
    // The times of the other steps follow from those of the timers.
    for step in steps.iter_mut().filter(|step| step.action != StepAction::Fire) {
        step.at = None;
    }
    let mut listed = scenario.clone();
    listed.environment.interleaving = Some(Interleaving { steps, ..Interleaving::default() });
    if let Some(end) = run.interleaving.continued_at {
        listed.environment.stop.at = end.after(scenario.stop.at).since(SimTime::ZERO);
    } else {
        listed.environment.stop.at = SimDuration::from_nanos(run.metrics.virtual_time_ns.max(1));
        listed.environment.expect.retain(|it| it.deadline().is_none());
    }
    Some(listed)
}

/// Returns the scenario with exactly the steps that its run takes, or `None` if it already has them
/// or would lose `failure`.
pub(super) fn with_taken_steps(scenario: &Scenario, failure: &Failure) -> Option<Scenario> {
    let mut interleaving = scenario.interleaving.clone()?;
    let outcome = run_without_explanations(scenario, false).interleaving;
    if outcome.changed.is_empty() && outcome.skipped.is_empty() {
        return None;
    }
    for (position, text) in outcome.changed {
        interleaving.steps[position].text = text;
        interleaving.steps[position].digest = None;
    }
    for position in outcome.skipped.into_iter().rev() {
        interleaving.steps.remove(position);
    }
    let taken = scenario.edited(|it| it.interleaving = Some(interleaving)).ok()?;
    failure.occurs_in(&run_without_explanations(&taken, false)).then_some(taken)
}
