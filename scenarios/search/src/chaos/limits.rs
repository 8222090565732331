//! The limits of a run with random faults, which leave its deadlines time to expire.

use engine::sim::{FaultDuration, Limits};
use format::{Assertion, AssertionKind, FaultDefinition, FaultKind, Scenario};
use kernel::time::SimDuration;
use run::Run;

use crate::policy::Policy;

/// The limits that replace those of the scenario.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunLimits {
    /// The event limit that stops runaway executions. It is a large multiple of the number of
    /// events in the baseline run.
    pub(super) events: u64,
    /// A later stop time, if the scenario's stop time leaves too little time to recover after the
    /// last fault.
    extended_stop: Option<SimDuration>,
}

impl RunLimits {
    /// Returns the limits for faults that start before `horizon`.
    pub(super) fn new(scenario: &Scenario, baseline: &Run, horizon: SimDuration) -> RunLimits {
        let needs_time = !Policy::of(scenario).has_processes
            && !has_time_after_default_end(scenario)
            && scenario.stop.at < horizon.saturating_mul(2);
        RunLimits {
            events: (baseline.metrics.events.saturating_mul(30) + 10_000).min(scenario.stop.events),
            extended_stop: needs_time.then(|| recovery_time(scenario).saturating_add(horizon)),
        }
    }

    /// Returns the earliest stop time that the added `faults` allow.
    pub(super) fn earliest_stop(self, base: &Scenario, faults: &[FaultDefinition]) -> SimDuration {
        let Some(stop) = self.extended_stop else { return SimDuration::ZERO };
        let mut kinds = base.expect.iter().map(|assertion| &assertion.kind);
        if !kinds.any(|kind| matches!(kind, AssertionKind::Eventually { .. })) {
            return stop;
        }
        // A fault can start just before the horizon, and deadlines only run after it has ended.
        let durations = faults.iter().filter_map(|fault| match fault.end {
            FaultDuration::For(duration) => Some(duration),
            _ => longest_delay(&fault.kind),
        });
        stop.saturating_add(durations.max().unwrap_or_default())
    }
}

/// Returns the longest delay that a fault adds to a message.
fn longest_delay(fault: &FaultKind) -> Option<SimDuration> {
    match fault {
        FaultKind::Degrade { delay: Some(delay), .. } => Some(delay.sampler().ok()?.upper_bound()),
        _ => None,
    }
}

/// Returns whether the scenario has the default end, which leaves enough time for each deadline to
/// expire after any fault.
fn has_time_after_default_end(scenario: &Scenario) -> bool {
    let enabled = scenario.expect.iter().filter(|assertion| assertion.is_enabled());
    let mut deadlines = enabled.filter_map(Assertion::deadline);
    scenario.has_default_end()
        && deadlines.all(|deadline| deadline.saturating_mul(2) <= Limits::DEFAULT_TIME)
}

/// Returns how long a run continues after the last fault: long enough for every liveness deadline
/// to expire.
fn recovery_time(scenario: &Scenario) -> SimDuration {
    let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
    let deadlines = enabled.filter_map(Assertion::deadline);
    deadlines.fold(scenario.stop.at, SimDuration::max)
}
