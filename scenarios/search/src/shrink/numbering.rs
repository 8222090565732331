//! Numbers the payloads of a minimized run in the order of their requests.
//!
//! A walk reorders the requests. A reader would then take "m 4" before "m 2" for a part of the bug.

use std::collections::BTreeMap;

use engine::sim::{InterleavingStep, StepAction, recorded_steps};
use engine::trace::{RequestOrigin, Trace};
use format::{NodeSet, RequestSchedule, Scenario, WorkloadEntry};
use kernel::time::{SimDuration, SimTime};

use super::Shrinker;
use super::requests::requests;
use super::steps::{Test, is_timed};
use crate::steps::record;

/// Maximum number of requests that get an entry of their own only for this purpose.
const LISTED_MAX: usize = 16;

impl Shrinker<'_> {
    /// Returns the scenario with one entry for each request, if its payloads are out of order and it
    /// still fails in the same way. Equal payloads get their numbers in the order of their entries.
    pub(super) fn with_ordered_payloads(&mut self, current: &Scenario) -> Option<Scenario> {
        let has_payloads = current.workload.iter().any(is_numbered);
        if !has_payloads || self.constraints.policy.has_processes || self.failure.is_metric() {
            return None;
        }
        let run = self.run_with(current, record)?;
        let trace = run.trace.as_ref()?;
        let origins = Vec::from_iter(requests(trace, u64::MAX).map(|(_, origin)| origin));
        if are_in_order(current, &origins) || origins.len() > LISTED_MAX.max(current.workload.len())
        {
            return None;
        }
        let mut environment = current.environment.clone();
        let listed = environment.interleaving.take();
        environment.workload = Vec::from_iter(requests(trace, u64::MAX).map(|(event, origin)| {
            let at =
                if listed.is_some() { SimDuration::ZERO } else { event.at.since(SimTime::ZERO) };
            WorkloadEntry {
                schedule: RequestSchedule::Once { at },
                node: NodeSet::One(event.node.0),
                repetition: 0,
                stream: None,
                ..current.workload[origin.job as usize].clone()
            }
        }));
        let Some(listed) = listed else { return self.test(current, environment) };
        let scenario = current.with(environment).ok()?;
        let stays = |fault: engine::trace::FaultNumber| fault.index() < current.faults.len();
        let mut steps = recorded_steps(trace, self.last_relevant_event(&run)?, &stays);
        if !is_timed(&listed.steps) {
            steps.iter_mut().for_each(|step| step.at = None);
        }
        rename_requests(&mut steps, &self.trace(&scenario)?)?;
        let renumbered = self.replay(scenario, steps, Test::SameNeeds)?;
        self.write(renumbered)
    }
}

fn is_numbered(entry: &WorkloadEntry) -> bool {
    entry.operation.payload.is_some() && !entry.repeats_payload()
}

/// Returns whether the requests with each written payload have ascending numbers.
fn are_in_order(scenario: &Scenario, origins: &[RequestOrigin]) -> bool {
    let mut latest = BTreeMap::new();
    origins.iter().all(|origin| {
        let entry = &scenario.workload[origin.job as usize];
        let start = match entry.schedule {
            RequestSchedule::Once { at } => at,
            RequestSchedule::Repeated { from, .. } => from,
        };
        let number = (entry.repetition + origin.repetition, start, origin.job);
        let previous = latest.insert(&entry.operation.payload, number);
        !is_numbered(entry) || previous.is_none_or(|previous| previous <= number)
    })
}

/// Gives each step that issues a request the text that its entry has in `trace`. The other steps
/// find their values by their origins.
fn rename_requests(steps: &mut [InterleavingStep], trace: &Trace) -> Option<()> {
    let texts =
        requests(trace, u64::MAX).map(|(event, origin)| (origin.job, event.kind.fields().text));
    let texts = BTreeMap::from_iter(texts);
    let issued = steps.iter_mut().filter(|step| step.action == StepAction::Request);
    for (job, step) in (0..).zip(issued) {
        trace.string((*texts.get(&job)?)?).clone_into(&mut step.text);
    }
    Some(())
}
