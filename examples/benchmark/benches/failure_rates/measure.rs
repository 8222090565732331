//! Measures how often the runs of a default search fail.

use std::fmt;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use search::{Activity, Observer, SearchPlan, SearchSeeds, Stop, search};

/// The result of searching one case on one core, without shrinking.
pub struct Rate {
    runs: u64,
    failures: u64,
    time: Duration,
    /// The number of runs of a default search, and the first run that failed.
    default_runs: u64,
    first_failure: Option<u64>,
}

struct Deadline(Instant);

impl Observer for Deadline {
    fn poll(&self, _: Activity) -> ControlFlow<Stop> {
        if Instant::now() < self.0 {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(Stop::OutOfTime)
        }
    }
}

impl Rate {
    /// Continues a search for `time`, past its failures and its budget.
    pub fn measure(mut plan: SearchPlan<'_>, time: Duration) -> Rate {
        let default_runs = plan.seeds.count();
        plan.seeds = SearchSeeds::unsharded(1, u32::MAX.into());
        plan.keeps_going = true;
        let start = Instant::now();
        let report = search(&plan, &Deadline(start + time)).report;
        Rate {
            runs: report.runs,
            failures: report.failed_runs,
            time: start.elapsed(),
            default_runs,
            first_failure: report.first_failing_run,
        }
    }

    /// The titles of the columns that `Display` writes.
    pub const COLUMNS: &str =
        "Failures | Runs per failure | Seconds per failure | First failing run | Default runs";
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rate { runs, failures, time, default_runs, first_failure } = *self;
        let seconds = time.as_secs_f64();
        match first_failure {
            Some(first) => {
                let mean = seconds / failures as f64;
                write!(f, "{failures} | {} | {mean:.3} | {first}", runs / failures)?;
            }
            None => write!(f, "0 | over {runs} | over {seconds:.0} | none")?,
        }
        write!(f, " | {default_runs}")
    }
}
