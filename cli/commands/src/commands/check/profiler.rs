//! Finds the checker that takes most of a search's time.

use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use format::Scenario;
use run::CheckerProfile;

const SAMPLING_PERIOD: Duration = Duration::from_millis(5);
/// The time below which a search is fast enough, and has too few samples.
const DURATION_MIN: Duration = Duration::from_secs(2);

/// The samples of one search.
#[derive(Default)]
pub(super) struct Profiler {
    profile: Arc<CheckerProfile>,
    elapsed: Duration,
}

impl Profiler {
    /// Samples the runs that `work` executes with the profile.
    pub(super) fn observe<T>(&mut self, work: impl FnOnce(Arc<CheckerProfile>) -> T) -> T {
        let start = Instant::now();
        let profile = &self.profile;
        let (running, finished) = channel::<()>();
        let result = thread::scope(|scope| {
            let _running = running;
            scope.spawn(move || {
                while finished.recv_timeout(SAMPLING_PERIOD) == Err(RecvTimeoutError::Timeout) {
                    profile.sample();
                }
            });
            work(Arc::clone(profile))
        });
        self.elapsed += start.elapsed();
        result
    }

    /// Returns the property whose checker took most of the time of a long search, and its
    /// percentage.
    pub(super) fn dominant_checker<'s>(&self, scenario: &'s Scenario) -> Option<(&'s str, u64)> {
        if self.elapsed >= DURATION_MIN { self.profile.dominant_checker(scenario) } else { None }
    }
}
