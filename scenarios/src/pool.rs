//! A thread pool that returns results in task order.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::channel;
use std::thread;

/// Runs the tasks `0..pieces` on up to `jobs` workers, each of which may keep state between tasks. `take` receives the
/// results in task order, not completion order, and can stop early. Tasks already in progress then finish, and their
/// results are discarded.
pub(crate) fn in_order<T: Send, W: FnMut(u64) -> T>(
    pieces: u64,
    jobs: usize,
    worker: impl Fn() -> W + Sync,
    mut take: impl FnMut(T) -> ControlFlow<()>,
) {
    let (next, stop) = (AtomicU64::new(0), AtomicBool::new(false));
    let (send, receive) = channel();
    let most = usize::try_from(pieces).unwrap_or(usize::MAX).max(1);
    thread::scope(|scope| {
        for _ in 0..jobs.clamp(1, most) {
            let (send, next, stop, worker) = (send.clone(), &next, &stop, &worker);
            scope.spawn(move || {
                let mut work = worker();
                while !stop.load(Ordering::Relaxed) {
                    let count = at_a_time(next.load(Ordering::Relaxed));
                    let first = next.fetch_add(count, Ordering::Relaxed);
                    let turns = first..first.saturating_add(count).min(pieces);
                    if turns.is_empty() {
                        break;
                    }
                    // Skip the rest of the batch once the caller has stopped.
                    let turns = turns.take_while(|_| !stop.load(Ordering::Relaxed));
                    if send.send((first, turns.map(&mut work).collect())).is_err() {
                        break;
                    }
                }
            });
        }
        drop(send);
        let mut waiting: BTreeMap<u64, Vec<T>> = BTreeMap::new();
        let mut due = 0;
        for (first, done) in receive {
            waiting.insert(first, done);
            while let Some(done) = waiting.remove(&due) {
                for one in done {
                    due += 1;
                    if take(one).is_break() {
                        return stop.store(true, Ordering::Relaxed);
                    }
                }
            }
        }
    });
}

/// Returns the batch size for a worker after `begun` tasks have started. Workloads with thousands of tasks have short
/// ones, so batching amortizes the cost of passing results between threads.
fn at_a_time(begun: u64) -> u64 {
    (begun / 64).clamp(1, 64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_piece_is_done_once_and_taken_in_its_turn() {
        let mut taken = Vec::new();
        in_order(
            5_000,
            3,
            || |turn| turn,
            |turn| {
                taken.push(turn);
                ControlFlow::Continue(())
            },
        );
        assert!(taken.into_iter().eq(0..5_000));
    }

    #[test]
    fn nothing_is_taken_after_the_end() {
        let mut taken = 0;
        in_order(
            u64::MAX,
            3,
            || |turn| turn,
            |turn| {
                taken += 1;
                if turn == 1_000 {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            },
        );
        assert_eq!(taken, 1_001);
    }
}
