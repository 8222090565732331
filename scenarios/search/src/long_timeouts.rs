//! Keeps the search from blaming a protocol for the timeouts of its links.
//!
//! A link cannot distinguish a delay that has just ended from a slow path, so it keeps its long timeout for
//! a while. If the scenario's own network is fast, that wait belongs to the random fault.

use format::{FaultKind, Scenario};
use kernel::time::{SimDuration, SimTime};
use registry::marks::{LONG_TIMEOUT, SHORT_TIMEOUT_MAX, TIMEOUT_MAX};
use run::{AssertionResult, AssertionStatus, CheckSelection, Replications, Run, RunOptions};

use crate::failure::Failure;

/// Returns whether slow round trips raised the timeout of a link.
pub(super) fn has_long_timeouts(run: &Run) -> bool {
    run.marks.contains_key(LONG_TIMEOUT)
}

/// Returns the longest wait that the random faults of a run can have added to a retransmission, if
/// they can have added any. `original` is the scenario without them.
pub(super) fn added_wait(
    original: &Scenario,
    scenario: &Scenario,
    run: &Run,
) -> Option<SimDuration> {
    let delays = |scenario: &Scenario| {
        let kinds = scenario.faults.iter().map(|it| &it.kind);
        kinds.filter(|it| matches!(it, FaultKind::Degrade { .. } | FaultKind::Pause { .. })).count()
    };
    if has_long_timeouts(run) {
        Some(TIMEOUT_MAX)
    } else if run.marks.contains_key("link_retransmitted") && delays(scenario) > delays(original) {
        Some(SHORT_TIMEOUT_MAX)
    } else {
        added_backoff(original, scenario.seed, run)
    }
}

/// Returns the longest timeout of an assumed TCP connection, if the run with the same seed and no
/// random faults has none that is as long. Its backoff outlasts a partition by up to two minutes.
fn added_backoff(original: &Scenario, seed: u64, run: &Run) -> Option<SimDuration> {
    let timeout = run.longest_resend_timeout;
    if timeout == SimDuration::ZERO {
        return None;
    }
    let undisturbed = Replications::checking(original.with_seed(seed)?, CheckSelection::NONE).run();
    (undisturbed.longest_resend_timeout < timeout).then_some(timeout)
}

/// Returns whether `failure` is a missed deadline of the `failed` run that is met after a further
/// `wait`. `event_limit` bounds that longer run.
pub(super) fn is_due_to_long_timeouts(
    (scenario, failed): (&Scenario, &Run),
    failure: &Failure,
    wait: SimDuration,
    event_limit: u64,
) -> bool {
    if !failure.is_liveness() {
        return false;
    }
    let mut patient = scenario.clone();
    patient.environment.stop.events = event_limit;
    // The longest timeout can come only in the continuation.
    let end = match failed.continuation {
        Some(extent) if failed.longest_resend_timeout > SimDuration::ZERO => {
            extent.at.since(SimTime::ZERO)
        }
        _ => scenario.stop.at,
    };
    patient.environment.stop.at = end.max(scenario.stop.at).saturating_add(wait);
    for assertion in &mut patient.environment.expect {
        if let Some(deadline) = assertion.deadline() {
            assertion.extend_deadline(deadline.saturating_add(wait));
        }
    }
    let selection = CheckSelection::only([failure.property.as_str()]);
    let run = Replications::checking(patient, selection).run_with(&RunOptions::default());
    let mut results = run.assertions.iter().filter(|result| result.subject == failure.property);
    if run.longest_resend_timeout == SimDuration::ZERO || run.stop_reason.is_cut_short() {
        return results.all(|result| result.status == AssertionStatus::Held);
    }
    // A retransmission can trigger the next fault, and so on beyond any end of the run.
    !results.any(AssertionResult::is_violation)
        || run.longest_resend_timeout > wait
            && is_due_to_long_timeouts(
                (scenario, &run),
                failure,
                run.longest_resend_timeout,
                event_limit,
            )
}
