//! Decides which assertions and scenarios allow another timing or workload.
//!
//! A deadline is meant for the scenario's own timing and workload, so walks and runs with another
//! workload are *relaxed*: their deadlines are longer, they skip timed safety properties, and they
//! are never inconclusive.

use engine::sim::RandomWalk;
use format::{Assertion, AssertionKind, FaultDuration, FaultFamily, FaultKind, Scenario};
use kernel::time::SimDuration;

use crate::failed_run::operations;
use crate::policy::Policy;

/// Returns whether an assertion must hold with any timing, and with any number of requests.
pub(crate) fn is_safety(scenario: &Scenario, assertion: &Assertion) -> bool {
    let AssertionKind::Always { property } = &assertion.kind else { return false };
    let entry = &scenario.protocol.entry;
    assertion.is_enabled()
        && !entry.info.fault_free_only.contains(&property.as_str())
        && !entry.property(property).is_some_and(|it| it.is_timed)
}

/// Returns whether an assertion is enabled and has a deadline.
pub(crate) fn is_liveness(assertion: &Assertion) -> bool {
    assertion.is_enabled() && assertion.deadline().is_some()
}

/// Returns whether progress may need all requests in their order, as a flush must follow the writes.
pub(super) fn progress_needs_workload(scenario: &Scenario) -> bool {
    scenario.expect.iter().any(is_liveness) && operations(scenario).len() > 1
}

/// Returns whether a search of the scenario can have relaxed runs.
pub(crate) fn has_relaxed_runs(scenario: &Scenario) -> bool {
    !Policy::of(scenario).has_processes
        && scenario.expect_violation.is_empty()
        && scenario.interleaving.is_none()
        && scenario.expect.iter().any(|it| is_safety(scenario, it) || is_liveness(it))
}

/// Returns whether a walk stays within the protocol's model and the selected fault families.
pub(crate) fn allows_walks(scenario: &Scenario, families: &[FaultFamily]) -> bool {
    // A walk has no time scale, so it cannot follow a schedule of faults.
    let has_schedule = scenario.faults.iter().any(|fault| {
        let is_static = matches!(fault.kind, FaultKind::Byzantine { .. } | FaultKind::Skew { .. })
            && fault.trigger.is_none()
            && fault.end == FaultDuration::Forever;
        !is_static && !fault.is_initial_upgrade()
    });
    has_relaxed_runs(scenario)
        && !has_schedule
        && scenario.chaos.after == SimDuration::ZERO
        && scenario.nodes <= RandomWalk::NODES_MAX
        && scenario.timing_assumption().is_none()
        // A connection gives up after a few timeouts, and then loses messages.
        && !scenario.links.is_tcp()
        && [FaultFamily::Delays, FaultFamily::Pauses].iter().all(|it| families.contains(it))
}
