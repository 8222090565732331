//! Expands the workload of a run into one job per request, so that requests can be removed
//! individually.

use engine::trace::{RequestOrigin, Trace, TraceEvent, TraceEventKind};
use format::{Environment, NodeSet, RequestSchedule, Scenario};
use kernel::summary::MAX_SUMMARY_CHARS;
use kernel::time::SimDuration;

use super::Shrinker;

/// Maximum number of requests of a program that are listed individually.
const LISTED_MAX: usize = 1_000;

impl Shrinker<'_> {
    /// Lists the requests of a program individually. Its failure often needs only one of them, and
    /// an interleaving, which would also show that, rarely includes the final operations.
    pub(super) fn with_listed_requests(&mut self, current: &Scenario) -> Option<Scenario> {
        let trace = self.trace(current)?;
        let listed = expand_workload(current, &trace, u64::MAX)?;
        (listed.workload.len() <= LISTED_MAX).then(|| self.test(current, listed))?
    }
}

/// Like [`expand_workload`] for a whole run, but a single request keeps its stated time.
pub(super) fn issued_requests(scenario: &Scenario, trace: &Trace) -> Option<Environment> {
    let mut environment = expand_workload(scenario, trace, u64::MAX)?;
    let origins = requests(trace, u64::MAX).map(|(_, origin)| origin);
    for (entry, origin) in environment.workload.iter_mut().zip(origins) {
        if let stated @ RequestSchedule::Once { .. } =
            &scenario.workload[origin.job as usize].schedule
        {
            entry.schedule = stated.clone();
        }
    }
    Some(environment)
}

/// Returns the requests that the workload has issued up to the event `until`, in order.
pub(super) fn requests(
    trace: &Trace,
    until: u64,
) -> impl Iterator<Item = (&TraceEvent, RequestOrigin)> {
    let events = trace.events.iter().take_while(move |event| event.id <= until);
    let requests = events.filter(|event| matches!(event.kind, TraceEventKind::Request(_)));
    requests.filter_map(|event| Some((event, *trace.requests.get(&event.id)?)))
}

/// Returns the environment with one workload entry for each request up to the event `until`.
/// Returns `None` if no entry issued one of the requests, unless it is a final operation.
pub(super) fn expand_workload(
    scenario: &Scenario,
    trace: &Trace,
    until: u64,
) -> Option<Environment> {
    let mut workload = Vec::new();
    for event in trace.events.iter().take_while(|event| event.id <= until) {
        let TraceEventKind::Request(text) = event.kind else { continue };
        let at = SimDuration::from_nanos(event.at.as_nanos());
        let summary = trace.string(text);
        let RequestOrigin { job, repetition } = match trace.requests.get(&event.id) {
            None if scenario.has_final_phase() => continue,
            origin => *origin?,
        };
        let mut entry = scenario.workload[job as usize].clone();
        if scenario.protocol.entry.displays_operations
            && summary.chars().count() < MAX_SUMMARY_CHARS
        {
            let displayed = scenario.with_only_request(at, event.node, summary).ok()?;
            entry.operation.clone_from(&displayed.workload.first()?.operation);
            entry.repetition = 0;
        } else if entry.is_numbered() {
            entry.repetition += repetition;
        }
        entry.schedule = RequestSchedule::Once { at };
        entry.node = NodeSet::One(event.node.0);
        entry.stream = None;
        workload.push(entry);
    }
    Some(Environment { workload, ..scenario.environment.clone() })
}
