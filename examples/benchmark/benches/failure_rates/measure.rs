//! Measures how often the runs of a default search fail.

use std::fmt;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use format::{Overrides, Scenario, Sources, Trust, read};
use search::{
    Activity, Observer, RandomFaults, ScenarioLoader, SearchPlan, SearchSeeds, Stop, search,
};
use stormglass::Registry;

/// A scenario with one bug.
pub struct Case {
    pub name: String,
    pub file: String,
    pub variant: Option<String>,
    /// The arguments of `--set`.
    pub settings: Vec<String>,
}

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

impl Case {
    /// Searches the runs that `seed` selects for `time`.
    pub fn measure(&self, registry: &Registry, seed: u64, time: Duration) -> Rate {
        let mut sources = Sources::new();
        let scenario = self.read(&mut sources, registry);
        let loader = ScenarioLoader {
            sources: &sources,
            path: &self.file,
            trust: Trust::Received,
            registry: registry.entries(),
        };
        let mut plan = SearchPlan::new(loader, &scenario);
        plan.seed = Some(seed);
        plan = plan.with_faults(&RandomFaults::default()).expect("the search should be possible");
        let default_runs = plan.default_seeds().count();
        plan.seeds = SearchSeeds::unsharded(1, u32::MAX.into());
        plan.keeps_going = true;
        plan.shrink_runs_max = None;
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

    fn read(&self, sources: &mut Sources, registry: &Registry) -> Scenario {
        let text = std::fs::read_to_string(&self.file).expect("the scenario should be readable");
        let file = sources.add(self.file.clone(), text);
        let overrides = Overrides {
            variant: self.variant.clone().map(|it| sources.add("--variant", it)),
            sets: self.settings.iter().map(|it| sources.add("--set", it.clone())).collect(),
            ..Overrides::default()
        };
        let parsed = read(sources, file, &overrides, registry.entries());
        parsed.scenario.expect("the scenario should be valid")
    }
}

impl Rate {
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
