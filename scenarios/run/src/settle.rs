//! Predicts the end of the work of a scenario by simulating it, for a search and for the processes
//! of a run over UDP.

use engine::sim::{Limits, StopReason};
use engine::trace::TraceEventKind;
use format::{Assertion, AssertionClass, AssertionKind, Scenario, StopWhen};
use kernel::time::{SimDuration, SimTime};

use crate::{
    AssertionResult, CheckSelection, Replications, Run, RunOptions, Settled, Settling, evaluate,
};

/// The ends of runs are multiples of this duration, because saved scenarios state them.
const RESOLUTION: SimDuration = SimDuration::from_millis(100);

/// Runs a scenario to its end, and records when it has [settled](Run::settled). The results of its
/// metric assertions are meaningless.
#[must_use]
pub fn observe_settling(scenario: Scenario) -> Run {
    let kinds = scenario.expect.iter().map(|assertion| &assertion.kind);
    let checked = kinds.filter(|kind| kind.class() != AssertionClass::Metric);
    let checks = CheckSelection::only(checked.map(AssertionKind::subject));
    Replications::checking(scenario, checks).set_settling(Settling::Observed).shorten_waits().run()
}

/// Simulates a scenario, and returns the time by which it has settled and its deadlines have passed.
///
/// Returns `None` if the scenario states when it stops, if it goes idle or does not settle, or if an
/// assertion has another result at that time.
#[must_use]
pub fn settled_end(scenario: &Scenario) -> Option<SimDuration> {
    if !can_end_early(scenario) || scenario.has_final_phase() {
        return None;
    }
    let observed = observe_settling(scenario.clone());
    let Settled { at, last_progress, .. } = observed.settled;
    let enabled = scenario.expect.iter().filter(|assertion| assertion.is_enabled());
    let deadline = enabled.filter_map(Assertion::deadline).max().unwrap_or_default();
    let end = round_up(at?.max(last_progress.after(deadline)).since(SimTime::ZERO));
    if observed.stop_reason != StopReason::Time
        || end.as_nanos() >= observed.metrics.virtual_time_ns
    {
        return None;
    }
    let full = evaluate(scenario, RunOptions::default());
    let short = evaluate(&scenario.ending_at(end), RunOptions::default());
    has_same_results(&full, &short).then_some(end)
}

/// Returns whether the scenario leaves the end of its runs to the default, and can be repeated.
pub(crate) fn can_end_early(scenario: &Scenario) -> bool {
    scenario.has_default_end()
        && scenario.stop.when == StopWhen::Quiescent
        && scenario.protocol.nodes.is_reproducible()
}

/// Returns the `stop.at` of a run over UDP, whose processes must know it in advance. If the run
/// [awaits its inputs](Scenario::awaits_inputs), a simulation determines it.
#[must_use]
pub fn planned_stop(scenario: &Scenario) -> SimDuration {
    if !scenario.awaits_inputs() || !scenario.protocol.nodes.is_reproducible() {
        return scenario.stop.at;
    }
    let simulated = evaluate(scenario, RunOptions::default());
    let length = SimDuration::from_nanos(simulated.metrics.virtual_time_ns);
    // Real clients can be slower, and a run that has reached its stop time includes a margin.
    let margin = match simulated.stop_reason {
        StopReason::Time => SimDuration::ZERO,
        _ => length.min(Limits::DEFAULT_TIME),
    };
    round_up(length.saturating_add(margin)).max(scenario.stop.at)
}

/// Returns whether an event is a request, an output, or the start or end of a fault.
pub(crate) const fn is_activity(kind: &TraceEventKind) -> bool {
    use TraceEventKind::{
        Absent, Crash, Deliver, Fault, FaultEnd, Join, Recover, Request, Skip, Upgrade,
    };
    matches!(
        kind,
        Request(_)
            | Skip(_)
            | Deliver(_)
            | Crash(_)
            | Recover(_)
            | Fault(_)
            | FaultEnd(_)
            | Absent(_)
            | Join(_)
            | Upgrade { .. }
    )
}

fn round_up(time: SimDuration) -> SimDuration {
    RESOLUTION.saturating_mul(time.as_nanos().div_ceil(RESOLUTION.as_nanos()))
}

fn has_same_results(full: &Run, short: &Run) -> bool {
    // The detail of a metric is its value.
    let is_same = |(a, b): (&AssertionResult, &AssertionResult)| {
        a.status == b.status && (a.class != AssertionClass::Metric || a.detail == b.detail)
    };
    full.verdict == short.verdict && full.assertions.iter().zip(&short.assertions).all(is_same)
}
