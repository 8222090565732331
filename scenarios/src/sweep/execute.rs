//! Executes runs in parallel and reports their results in plan order.

use std::ops::ControlFlow;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use super::plan::{Plan, PlannedRun};
use super::row::RunRow;
use crate::format::{RegistryEntry, Sources};
use crate::pool::run_in_order;
use crate::run::{Replications, Run};

/// Executes the runs at the given plan indices, at most `jobs` at a time. `on_row` receives the rows in the order of
/// `indices`, regardless of completion order. If `on_row` returns `Break`, runs in progress finish and their results
/// are discarded.
///
/// The jobs share one memory budget, which is `stop.memory`. A run that exceeds its share is repeated with a larger one, while
/// fewer other runs execute. The rows therefore do not depend on `jobs`.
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
    let budget = &budget;
    let worker = || {
        // The runs of a point differ only in their seed, so reuse the resolved scenario.
        let mut last: Option<(&PlannedRun, Replications)> = None;
        let mut previous = None;
        let (mut names, mut shares) = (Arc::default(), 1);
        move |job_index: u64| {
            let index =
                usize::try_from(job_index).ok().and_then(|job_index| indices.get(job_index));
            let planned = &plan.runs[*index.expect("the job index should be in range")];
            let same_point_and_variant = |other: &PlannedRun| {
                (other.point, other.variant) == (planned.point, planned.variant)
            };
            if previous.replace(planned).is_some_and(|other| !same_point_and_variant(other)) {
                shares = 1;
            }
            let cached = last.take().filter(|(other, _)| same_point_and_variant(other));
            let mut replications = match cached.and_then(|(_, last)| last.with_seed(planned.seed)) {
                Some(replications) => replications,
                None => Replications::new(plan.scenario(sources, planned, registry)?),
            };
            let run = budget.run(&mut replications, &mut shares);
            let row =
                RunRow::from_run(planned, replications.scenario(), &run, plan.theory(planned));
            // An idle engine keeps its memory.
            last = (shares == 1).then_some((planned, replications));
            Ok(row.share_names(&mut names))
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

    /// Executes a run within `shares`, and doubles them until the run fits or has the whole budget.
    fn run(&self, replications: &mut Replications, shares: &mut u64) -> Run {
        let limit = replications.scenario().stop.memory;
        loop {
            let _reservation = self.reserve(*shares);
            let is_whole = *shares == self.total;
            replications.scenario_mut().stop.memory =
                if is_whole { limit } else { limit / self.total * *shares };
            let run = replications.run();
            replications.scenario_mut().stop.memory = limit;
            if is_whole || !run.metrics.is_memory_limited {
                return run;
            }
            *replications = Replications::new(replications.scenario().clone());
            *shares = self.total.min(2 * *shares);
        }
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
        let (budget, used) = (Budget::new(4), AtomicU64::new(0));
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
