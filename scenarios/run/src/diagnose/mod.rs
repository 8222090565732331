//! The third stage of a run: simulates variations of the scenario to find the causes of a result.

mod causes;
mod explain;
mod rewording;
mod trials;

pub use explain::most_varied_field;

use engine::sim::StopReason;
use engine::trace::{Trace, TraceEvent, text};
use format::Scenario;

use super::execute::cluster::RecordingOptions;
use super::execute::{FULL_RECORDING, Probes, Variation, execute};
use super::judge::{Run, RunDivergence};
use crate::policy::Policy;

pub(super) use explain::explain;
pub use trials::Trials;
pub(super) use trials::trial;

/// Explains the panic or the first violation of a run. This may show that the scenario is
/// nondeterministic.
pub fn diagnose(scenario: &Scenario, run: &mut Run) {
    let is_interrupted = run.stop_reason == StopReason::Interrupted;
    if run.divergence.is_none() && run.hosting_error().is_none() && !is_interrupted {
        rewording::reword_violations(scenario, run);
        explain(scenario, run, Policy::of(scenario).can_repeat);
    }
    if run.divergence.as_ref().is_some_and(|it| it.lines == [None, None]) {
        run.divergence = locate_divergence(scenario).or(run.divergence.take());
    }
}

/// Returns whether [`diagnose()`] may take more than a few seconds. The result is the same on every
/// machine.
#[must_use]
pub const fn is_slow_to_diagnose(scenario: &Scenario, run: &Run) -> bool {
    run.metrics.events >= Policy::of(scenario).slow_rerun_events
}

/// Executes a scenario twice with a full trace, and returns the first divergence, if any.
#[must_use]
pub fn locate_divergence(scenario: &Scenario) -> Option<RunDivergence> {
    let recording = RecordingOptions { is_typed: false, ..FULL_RECORDING };
    let first = trial(scenario, &Variation::default(), Probes::recording(recording));
    find_divergence(scenario, Some(recording), &first)
}

/// Repeats a run that was recorded with the options `recording`, and returns the first divergence,
/// if any.
pub(super) fn find_divergence(
    scenario: &Scenario,
    recording: Option<RecordingOptions>,
    first: &Run,
) -> Option<RunDivergence> {
    let mut probes = recording.map(Probes::recording).unwrap_or_default();
    probes.calls_every_handler = true;
    let second = execute(scenario, &first.repetition(), probes).outcome;
    if (second.fingerprint, second.events) == (first.fingerprint, first.metrics.events) {
        return None;
    }
    let fingerprints = [first.fingerprint, second.fingerprint];
    let (Some(a), Some(b)) = (&first.trace, &second.trace) else {
        return Some(RunDivergence { lines: [None, None], fingerprints });
    };
    let _names = scenario.names.enter();
    let line = |trace: &Trace, event: Option<&TraceEvent>| {
        let event = event?;
        let line = text::line(trace, event);
        // The line has only the number of the node.
        Some(if scenario.protocol.roles.named().next().is_none() {
            line.to_string()
        } else {
            format!("{line} (on {})", event.node.named())
        })
    };
    let is_same_event =
        |(x, y): &(&TraceEvent, &TraceEvent)| x == y && line(a, Some(x)) == line(b, Some(y));
    let index = a.events.iter().zip(&b.events).take_while(is_same_event).count();
    Some(RunDivergence {
        lines: [line(a, a.events.get(index)), line(b, b.events.get(index))],
        fingerprints,
    })
}
