//! `stormglass explore`: checks every execution of a small scenario within bounds.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use engine::sim::Bounds;
use format::{Scenario, Sources, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::exploration::explore_and_report;
use frontend::files::{self, ScenarioFile};
use frontend::interrupt;
use frontend::minimize::{failures_dir, scenario_dir};
use frontend::overrides::OverrideArgs;
use frontend::plan::{PlannedRun, plan_runs, print_diagnostics};
use kernel::time::SimDuration;
use registry::Registry;
use run::storage::{OutputPath, run_directory};
use search::{ExploreOptions, default_bounds};

use crate::args::{parse_duration, parse_size};
use crate::runner::RunnerArgs;
use crate::runner::save_and_run;
use crate::saved::report::model_change;
use crate::signals;

/// Arguments of `stormglass explore`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Each bound limits one execution, over all nodes. An omitted bound rises from 0 to its default. The
bounds replace the scenario's faults and all of its times. After an event of a run, the default for
each bound except --timers is 0, and the scenario cannot be changed: pass --set to `run` instead.
`expect_violation` is ignored.")]
pub struct ExploreArgs {
    /// A scenario file, or the event of a saved run after which to start, such as `latest#120`
    #[arg(value_name = "FILE|RUN#EVENT")]
    pub start: PathBuf,
    /// Maximum number of crashes [default: enough for `faults` and a stated `fault_model`]
    #[arg(long, value_name = "N")]
    pub crashes: Option<u8>,
    /// Maximum number of restarts [default: enough for `faults` and a stated `fault_model`]
    #[arg(long, value_name = "N")]
    pub restarts: Option<u8>,
    /// Maximum number of lost messages [default: 1 if the scenario loses messages, otherwise 0]
    #[arg(long, value_name = "N")]
    pub losses: Option<u8>,
    /// Maximum number of duplicated messages [default: 1 if the scenario duplicates messages,
    /// otherwise 0]
    #[arg(long, value_name = "N")]
    pub duplicates: Option<u8>,
    /// Maximum number of timer firings [default: 2]
    #[arg(long, value_name = "N")]
    pub timers: Option<u8>,
    /// Time limit for the whole command: `--for 60s`
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration)]
    pub time_limit: Option<SimDuration>,
    /// Budget of states [default: 2000000 for Python nodes, otherwise unlimited]
    #[arg(long, value_name = "N")]
    pub states: Option<u64>,
    /// Pass only with a proof. Python nodes are then equal only if they had the same inputs
    #[arg(long)]
    pub prove: bool,
    /// Budget of estimated memory [default: the scenario's `stop.memory`]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub memory: Option<u64>,
    /// Overrides
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Directory for counterexamples [default: the directory of the scenario]
    #[arg(short = 'o', long = "output", value_name = "DIR")]
    pub output_dir: Option<PathBuf>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

impl ExploreArgs {
    /// Returns the run and the number of the event, unless the start is a scenario.
    pub(crate) fn event(&self) -> Option<(&str, u64)> {
        let (run, event) = self.start.to_str()?.rsplit_once('#')?;
        Some((run, event.parse().ok()?))
    }

    fn bounds(&self, scenario: &Scenario) -> Result<Bounds, Error> {
        let mut defaults = default_bounds(scenario);
        if self.event().is_some() {
            defaults = Bounds { timers: defaults.timers, ..Bounds::default() };
        }
        let crashes = self.crashes.unwrap_or(defaults.crashes);
        if self.event().is_none() && self.restarts > Some(crashes) {
            return Err(Error::usage(format!(
                "only crashed nodes restart, but `--crashes` is {crashes}; increase it"
            )));
        }
        Ok(Bounds {
            crashes,
            restarts: self.restarts.unwrap_or(defaults.restarts.min(crashes)),
            losses: self.losses.unwrap_or(defaults.losses),
            duplicates: self.duplicates.unwrap_or(defaults.duplicates),
            timers: self.timers.unwrap_or(defaults.timers),
            essential_nodes: if self.crashes.is_some() { 0 } else { defaults.essential_nodes },
        })
    }

    /// Returns the stated bounds, and 0 for the others.
    fn first_bounds(&self) -> Bounds {
        let restarts = self.restarts.unwrap_or(0);
        Bounds {
            crashes: self.crashes.unwrap_or(restarts),
            restarts,
            losses: self.losses.unwrap_or(0),
            duplicates: self.duplicates.unwrap_or(0),
            timers: self.timers.unwrap_or(0),
            essential_nodes: 0,
        }
    }
}

/// Returns whether the overrides can change the events of a run.
fn changes_run(overrides: &OverrideArgs) -> bool {
    let OverrideArgs { params, set, without, seed, variant, all_variants, .. } = overrides;
    let has_edits = [params, set, without].iter().any(|it| !it.is_empty());
    has_edits || seed.is_some() || variant.is_some() || *all_variants
}

/// Explores each selected scenario or variant.
pub fn explore(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ExploreArgs,
) -> Result<Exit, Error> {
    let paths = [args.start.clone()];
    let found = match args.event() {
        Some(_) if changes_run(&args.overrides) => {
            return Err(Error::usage("a saved run cannot be changed; pass the overrides to `run`"));
        }
        Some((run, _)) => {
            let (_, path) = run_directory::read(&args.runs_dir, run, run_directory::RESOLVED)
                .map_err(Error::read)?;
            if let Some(change) = model_change(&args.runs_dir, run) {
                out.eprintln(format_args!("warning: {change}, so the run's events may differ"));
            }
            vec![ScenarioFile { path, trust: received, bundle: None }]
        }
        None => files::find_scenario_files(registry, received, Some(&args.runs_dir), &paths)?,
    };
    let overrides = OverrideArgs { no_expect_violation: true, ..args.overrides.clone() };
    let (sources, planned) = plan_runs(out, registry, &found, &overrides)?;
    if planned.is_empty() {
        return Err(files::nothing_to_check(&paths));
    }
    let _orderly = signals::finish_work();
    let time_limit = args.time_limit.map(|limit| Duration::from_nanos(limit.as_nanos()));
    let deadline = time_limit.and_then(|limit| Instant::now().checked_add(limit));
    let mut exit = Exit::Success;
    for (index, planned) in planned.iter().enumerate() {
        if index > 0 {
            out.print("\n");
        }
        let result = explore_one(out, registry, args, (&sources, planned), deadline);
        exit = exit.worst(result.unwrap_or_else(|error| out.report(error)));
        if interrupt::is_requested() {
            return Ok(Exit::Interrupted);
        }
    }
    Ok(exit)
}

fn explore_one(
    out: Console,
    registry: &Registry,
    args: &ExploreArgs,
    (sources, planned): (&Sources, &PlannedRun),
    deadline: Option<Instant>,
) -> Result<Exit, Error> {
    let PlannedRun { scenario, file, .. } = planned;
    let loader = planned.loader(sources, registry);
    let bounds = args.bounds(scenario)?;
    let from = args.event().map_or(0, |(_, event)| event);
    let defaults = ExploreOptions::new(scenario, bounds);
    let options = ExploreOptions {
        from,
        bounds,
        first_bounds: args.first_bounds(),
        states: args.states.unwrap_or(defaults.states),
        memory: args.memory.unwrap_or(defaults.memory),
        demands_proof: args.prove,
    };
    let (explored, report) = match explore_and_report(out, scenario, options, deadline) {
        Ok(result) => result,
        Err(diagnostic) => {
            print_diagnostics(out, sources, &[*diagnostic]);
            return Ok(Exit::Usage);
        }
    };
    let (before, after) = match explored.counterexample {
        None => (report, String::new()),
        Some(_) if out.is_for_test() => (String::new(), format!("\n{report}")),
        Some(_) => (format!("{report}\n"), String::new()),
    };
    out.print(before);
    let mut exit = Exit::from(explored.verdict);
    if let Some(counterexample) = &explored.counterexample {
        // The counterexample of a saved run belongs in the current directory, not in the run
        // directory.
        let default = scenario_dir(if args.event().is_some() { "" } else { file });
        let dir = failures_dir(
            &args.output_dir.as_ref().map_or(default, OutputPath::named),
            &scenario.name,
        );
        let runner = RunnerArgs::with_runs_dir(&args.runs_dir);
        exit = exit.worst(save_and_run(out, loader, &dir, counterexample, &runner)?.0);
    }
    out.print(after);
    Ok(exit)
}
