//! The real time of a search of programs.
//!
//! Its default number of runs follows from counted work, which omits a computation without system
//! calls. If a program computes a lot, the clock therefore ends the search.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use registry::NodeKind;
use search::{PROGRAM_RUNS_MIN, SearchPlan};

/// The time after which a default search ends once it has its minimum of runs, summed over its jobs.
const PROGRAM_TIME_MAX: Duration = Duration::from_secs(120);
const SERVER_TIME_MAX: Duration = Duration::from_secs(240);
/// The shortest search whose duration is predicted.
const FORECAST_MIN: Duration = Duration::from_secs(10);

pub(crate) struct Pace {
    start: Instant,
    runs: u64,
    jobs: u32,
    /// The time of one job after which no further run is needed.
    limit: Option<Duration>,
    done: AtomicU64,
}

impl Pace {
    /// Starts the clock, if the nodes of `plan` are programs in virtual time.
    pub(crate) fn of(plan: &SearchPlan<'_>, is_default: bool) -> Option<Pace> {
        let limit = match plan.runs().scenario.protocol.nodes {
            NodeKind::Program => PROGRAM_TIME_MAX,
            NodeKind::BlackBox => SERVER_TIME_MAX,
            _ => return None,
        };
        let jobs = u32::try_from(plan.jobs).ok()?.max(1);
        Some(Pace {
            start: Instant::now(),
            runs: plan.seeds.count(),
            jobs,
            limit: is_default.then_some(limit / jobs),
            done: AtomicU64::new(0),
        })
    }

    pub(crate) fn set_done(&self, runs: u64) {
        self.done.store(runs, Ordering::Relaxed);
    }

    pub(crate) fn is_too_slow(&self) -> bool {
        self.done.load(Ordering::Relaxed) >= PROGRAM_RUNS_MIN
            && self.limit.is_some_and(|it| self.start.elapsed() >= it)
    }

    /// Predicts the duration of a long search, from the time of its first run.
    pub(crate) fn forecast(&self) -> Option<String> {
        let first = self.start.elapsed().as_secs_f64();
        let time_of = |runs: u64| first * runs as f64 / f64::from(self.jobs);
        let limit = self.limit.map_or(f64::INFINITY, |it| it.as_secs_f64());
        let seconds = time_of(self.runs).min(limit.max(time_of(PROGRAM_RUNS_MIN)));
        let total = if seconds < 100.0 {
            format!("{seconds:.0} s")
        } else {
            format!("{:.0} min", seconds / 60.0)
        };
        (self.runs > 1 && seconds >= FORECAST_MIN.as_secs_f64())
            .then(|| format!("run 1 took {first:.1} s, so the search takes about {total}"))
    }
}
