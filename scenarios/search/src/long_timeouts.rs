//! Keeps the search from blaming a protocol for the timeouts of its links.
//!
//! A link cannot tell a delay that has just ended from a slow path, so it keeps its long timeout for
//! a while. If the scenario's own network is fast, that wait belongs to the random fault.

use format::{Assertion, Scenario};
use registry::marks::{LONG_TIMEOUT, TIMEOUT_MAX};
use run::{AssertionStatus, CheckSelection, Replications, Run, RunOptions};

use crate::failure::Failure;

/// Returns whether slow round trips raised the timeout of a link.
pub(super) fn has_long_timeouts(run: &Run) -> bool {
    run.marks.contains_key(LONG_TIMEOUT)
}

/// Returns whether `failure` is a missed deadline that is met once the links have had the time to
/// forget a delay. `event_limit` bounds that longer run.
pub(super) fn is_due_to_long_timeouts(
    scenario: &Scenario,
    failure: &Failure,
    event_limit: u64,
) -> bool {
    if !failure.is_liveness() {
        return false;
    }
    let mut patient = scenario.clone();
    patient.environment.stop.events = event_limit;
    patient.environment.stop.at = scenario.stop.at.saturating_add(TIMEOUT_MAX);
    patient.environment.expect.iter_mut().for_each(extend_deadline);
    let selection = CheckSelection::only([failure.property.as_str()]);
    let run = Replications::checking(patient, selection).run_with(&RunOptions::default());
    let mut results = run.assertions.iter().filter(|it| it.subject == failure.property);
    results.all(|it| it.status == AssertionStatus::Held)
}

fn extend_deadline(assertion: &mut Assertion) {
    if let Some(deadline) = assertion.deadline() {
        assertion.extend_deadline(deadline.saturating_add(TIMEOUT_MAX));
    }
}
