//! Executes runs in parallel and reports their results in plan order.

use std::ops::ControlFlow;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use format::{Scenario, Sources};
use registry::RegistryEntry;
use run::pool::run_in_order;
use run::{Replications, Run, current_interrupt, interruptible};

use super::plan::{Plan, PlannedRun};
use super::row::RunRow;

/// Executes the runs at the given plan indices, at most `jobs` at a time. `on_row` receives the
/// rows in the order of `indices`, regardless of completion order. If `on_row` returns `Break`,
/// runs in progress finish and their results are discarded.
///
/// The jobs share one memory budget, which is `stop.memory`. A run that exceeds its share is
/// repeated with a larger one, while fewer other runs execute. The rows therefore do not depend on
/// `jobs`.
///
/// # Errors
/// Returns the rendered diagnostics if the scenario of a run is invalid.
pub fn execute(
    sources: &Sources,
    plan: &Plan,
    registry: &[RegistryEntry],
    indices: &[usize],
    jobs: usize,
    on_row: &mut dyn FnMut(RunRow) -> ControlFlow<()>,
) -> Result<(), String> {
    let mut outcome = Ok(());
    let budget = Budget::new(jobs.clamp(1, indices.len().max(1)) as u64);
    if budget.total > 1 {
        allocator::limit_retained_memory(plan.smallest_memory_limit / budget.total);
    }
    let budget = &budget;
    let scenarios = &ScenarioCache::default();
    let is_interrupted = current_interrupt().unwrap_or(|| false);
    let worker = || {
        // The runs of a point differ only in their seed, so reuse the resolved scenario and the
        // engine.
        let mut previous = None;
        let mut cached = None::<Replications>;
        let mut names = Arc::default();
        let mut shares = 1;
        move |job_index: u64| {
            let index =
                usize::try_from(job_index).ok().and_then(|job_index| indices.get(job_index));
            let planned = &plan.runs[*index.expect("the job index should be in range")];
            let point_and_variant = (planned.point, planned.variant);
            if previous.replace(point_and_variant) != Some(point_and_variant) {
                cached = None;
                shares = budget.total.div_ceil(plan.concurrency_max(planned));
            }
            loop {
                // The reservation also covers the scenario, whose overlay can be larger than the
                // nodes.
                let _reservation = budget.reserve(shares);
                let mut replications = match cached.take().and_then(|it| it.with_seed(planned.seed))
                {
                    Some(replications) => replications,
                    None => Replications::new(
                        scenarios.get(planned, || plan.scenario(sources, planned, registry))?,
                    ),
                };
                let run = || budget.run_within(shares, &mut replications);
                let row = interruptible(is_interrupted, run).map(|run| {
                    RunRow::from_run(planned, replications.scenario(), &run, plan.theory(planned))
                });
                // A job without a reservation keeps at most one share.
                if shares == 1 && row.is_some() {
                    cached = Some(replications);
                } else {
                    drop(replications);
                    allocator::release_free_memory();
                }
                match row {
                    Some(row) => return Ok(row.share_names(&mut names)),
                    None => shares = budget.total.min(2 * shares),
                }
            }
        }
    };
    run_in_order(indices.len() as u64, jobs, worker, |result| match result {
        Ok(row) => on_row(row),
        Err(error) => {
            outcome = Err(error);
            ControlFlow::Break(())
        }
    });
    outcome
}

/// The most recently resolved scenario, with its point and variant. A job drops its own copy after
/// a large run, and parsing a topology file again can cost more than the run.
#[derive(Default)]
struct ScenarioCache(Mutex<Option<((usize, usize), Scenario)>>);

impl ScenarioCache {
    fn get(
        &self,
        run: &PlannedRun,
        resolve: impl FnOnce() -> Result<Scenario, String>,
    ) -> Result<Scenario, String> {
        let key = (run.point, run.variant);
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = lock().as_ref().filter(|it| it.0 == key).map(|it| it.1.clone());
        if let Some(mut scenario) = cached
            && scenario.reseed(run.seed)
        {
            return Ok(scenario);
        }
        let scenario = resolve()?;
        if !scenario.topology.is_random() {
            *lock() = Some((key, scenario.clone()));
        }
        Ok(scenario)
    }
}

/// The memory of a sweep, divided into one share per job.
struct Budget {
    total: u64,
    free: Mutex<u64>,
    released: Condvar,
    /// A lock that the longest-waiting job holds, so that small runs cannot starve a large one.
    queue: Mutex<()>,
}

/// Shares that return to the budget on drop, even after a panic.
struct Reservation<'a>(&'a Budget, u64);

impl Budget {
    const fn new(total: u64) -> Budget {
        Budget { total, free: Mutex::new(total), released: Condvar::new(), queue: Mutex::new(()) }
    }

    fn reserve(&self, shares: u64) -> Reservation<'_> {
        let _first = self.queue.lock();
        let free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        *self
            .released
            .wait_while(free, |free| *free < shares)
            .unwrap_or_else(PoisonError::into_inner) -= shares;
        Reservation(self, shares)
    }

    /// Executes a run within `shares`. Returns `None` if it needs more, unless it has the whole
    /// budget.
    fn run_within(&self, shares: u64, replications: &mut Replications) -> Option<Run> {
        if shares == self.total {
            return Some(replications.run());
        }
        let limit = replications.scenario().stop.memory;
        replications.scenario_mut().environment.stop.memory = limit / self.total * shares;
        let run = replications.run();
        replications.scenario_mut().environment.stop.memory = limit;
        (!run.metrics.is_memory_limited).then_some(run)
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        *self.0.free.lock().unwrap_or_else(PoisonError::into_inner) += self.1;
        self.0.released.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn reservations_never_exceed_the_budget() {
        let budget = Budget::new(4);
        let used = AtomicU64::new(0);
        let reserve = |task: u64| {
            let _reservation = budget.reserve(1 + task % 4);
            let total = used.fetch_add(1 + task % 4, Ordering::SeqCst) + 1 + task % 4;
            std::thread::yield_now();
            used.fetch_sub(1 + task % 4, Ordering::SeqCst);
            total
        };
        run_in_order(
            2_000,
            4,
            || reserve,
            |total| {
                assert!(total <= 4);
                ControlFlow::Continue(())
            },
        );
    }
}
