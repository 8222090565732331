//! Finds out whether a sweep needs several seeds.

use format::Sources;
use registry::RegistryEntry;
use registry::metrics::{LINK_OVERHEAD, WORKLOAD_SENDS};
use run::{RunOptions, evaluate};

use super::plan::{NOISY_SEEDS, Plan, PlannedRun};
use super::points::SweepPoint;
use super::row::RunRow;
use super::series::Series;

/// The number of events of all runs of a pilot. It is no time, so that all shards agree.
const EVENTS_MAX: u64 = 500_000;
/// The number of events that take as long as reading the scenario of a run.
const SETUP_EVENTS: u64 = 1_000;

/// Returns whether a sweep that states no seeds needs [`NOISY_SEEDS`].
///
/// A pilot repeats the points with these seeds, from the smallest cluster upward, until a cost or a
/// requested metric differs. If its budget does not cover the smallest cluster, the sweep is noisy.
#[must_use]
pub fn is_noisy(sources: &Sources, plan: &Plan, registry: &[RegistryEntry]) -> bool {
    if !plan.has_automatic_seeds {
        return false;
    }
    let mut cases = Vec::from_iter(&plan.runs);
    cases.sort_by_key(|it| plan.sizes[it.point]);
    let description = &plan.description;
    let mut budget = EVENTS_MAX;
    for &first in &cases {
        let mut rows = Vec::new();
        for offset in 0..NOISY_SEEDS {
            let planned = PlannedRun { seed: first.seed.wrapping_add(offset), ..first.clone() };
            // The sweep itself reports an invalid scenario.
            let Ok(mut scenario) = plan.scenario(sources, &planned, registry) else { return false };
            if !scenario.protocol.nodes.is_reproducible() {
                return true;
            }
            scenario.environment.stop.events = scenario.stop.events.min(budget);
            let run = evaluate(&scenario, RunOptions::default());
            budget = budget.saturating_sub(run.metrics.events + SETUP_EVENTS);
            if budget == 0 {
                return plan.sizes[first.point] == plan.sizes[cases[0].point];
            }
            rows.push(RunRow::from_run(&planned, &scenario, &run, &[]));
            let point = SweepPoint { rows: rows.iter().collect() };
            let series = Series { name: String::new(), points: vec![&point] };
            let requested = description.requested.iter().map(String::as_str);
            let costs = [series.costs(description)[0], WORKLOAD_SENDS, LINK_OVERHEAD];
            let differs = |column| rows[0].json(column) != rows[rows.len() - 1].json(column);
            if requested.chain(costs).any(differs) {
                return true;
            }
        }
    }
    false
}
