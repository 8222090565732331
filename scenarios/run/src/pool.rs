//! A thread pool that returns results in task order.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::channel;
use std::thread;

/// Runs the tasks `0..task_count` on up to `jobs` workers, each of which may keep state between
/// tasks. `consume` receives the results in task order, not completion order. If `consume` returns
/// `Break`, no new tasks start. Tasks that are already in progress finish, and their results are
/// discarded.
pub fn run_in_order<T: Send, W: FnMut(u64) -> T>(
    task_count: u64,
    jobs: usize,
    new_worker: impl Fn() -> W + Sync,
    mut consume: impl FnMut(T) -> ControlFlow<()>,
) {
    // WebAssembly has no threads, and a single worker would only add the cost of waking one.
    if cfg!(target_family = "wasm") || jobs <= 1 {
        let _ = (0..task_count).map(new_worker()).try_for_each(consume);
        return;
    }
    let next = AtomicU64::new(0);
    let stop = AtomicBool::new(false);
    let (sender, receiver) = channel();
    let workers_max = usize::try_from(task_count).unwrap_or(usize::MAX).max(1);
    thread::scope(|scope| {
        for _ in 0..jobs.clamp(1, workers_max) {
            let sender = sender.clone();
            let next = &next;
            let stop = &stop;
            let new_worker = &new_worker;
            scope.spawn(move || {
                let mut work = new_worker();
                while !stop.load(Ordering::Relaxed) {
                    let count = batch_size(next.load(Ordering::Relaxed));
                    let first = next.fetch_add(count, Ordering::Relaxed);
                    let tasks = first..first.saturating_add(count).min(task_count);
                    if tasks.is_empty() {
                        break;
                    }
                    // Skip the rest of the batch once `consume` has returned `Break`.
                    let tasks = tasks.take_while(|_| !stop.load(Ordering::Relaxed));
                    if sender.send((first, tasks.map(&mut work).collect())).is_err() {
                        break;
                    }
                }
            });
        }
        drop(sender);
        let mut out_of_order: BTreeMap<u64, Vec<T>> = BTreeMap::new();
        let mut next_expected = 0;
        for (first, results) in receiver {
            out_of_order.insert(first, results);
            while let Some(results) = out_of_order.remove(&next_expected) {
                for result in results {
                    next_expected += 1;
                    if consume(result).is_break() {
                        return stop.store(true, Ordering::Relaxed);
                    }
                }
            }
        }
    });
}

/// Returns the number of tasks that a worker claims at once, given that `started` tasks have
/// already started. Batches grow with `started`: if there are thousands of tasks, each is usually
/// short, so batching amortizes the cost of passing results between threads.
fn batch_size(started: u64) -> u64 {
    (started / 64).clamp(1, 64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_task_runs_once_and_results_arrive_in_order() {
        let mut consumed = Vec::new();
        run_in_order(
            5_000,
            3,
            || |task| task,
            |task| {
                consumed.push(task);
                ControlFlow::Continue(())
            },
        );
        assert!(consumed.into_iter().eq(0..5_000));
    }

    #[test]
    fn no_results_arrive_after_break() {
        let mut consumed = 0;
        run_in_order(
            u64::MAX,
            3,
            || |task| task,
            |task| {
                consumed += 1;
                if task == 1_000 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            },
        );
        assert_eq!(consumed, 1_001);
    }
}
