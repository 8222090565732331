//! `stormglass run`: loads scenarios, runs them and reports the verdicts.

mod seeds;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use format::{TraceLevel, Trust};
use registry::Registry;
use run::storage::run_directory;

use crate::args::OverrideArgs;
use crate::build_id::build_id;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::output::terminal::StandardStreams;
use crate::plan::{plan_runs, plan_runs_in_ci};
use crate::runner::{RunnerArgs, run_all, run_options};
use crate::shell::{program_name, shell_quote};
use crate::{files, interrupt};
use seeds::{SeedSearchResult, Seeds, find_failing_seed};

/// Arguments of `stormglass run`.
#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    /// Scenario files, directories, bundles, or `-` for standard input
    #[arg(required = true, value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Try these seeds in order, and stop at the first failure: `--seeds 1..=100`, `--seeds 1,5,9`,
    /// `--seeds 100`
    #[arg(long, value_name = "SEEDS", conflicts_with_all = ["seed", "json", "junit", "snapshot", "update_snapshots"])]
    pub seeds: Option<Seeds>,
    /// Print a metric without asserting anything: `--measure 'p99(call_latency)'`. Can be repeated
    #[arg(long, value_name = "METRIC", conflicts_with = "seeds")]
    pub measure: Vec<String>,
    /// Runner options
    #[command(flatten)]
    pub runner: RunnerArgs,
    /// Succeed if there is nothing to run
    #[arg(long)]
    pub allow_empty: bool,
}

/// Runs scenarios.
pub fn run(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &RunArgs,
) -> Result<Exit, Error> {
    let found =
        files::find_scenario_files(registry, received, Some(&args.runner.runs_dir), &args.files)?;
    let (mut sources, mut planned) =
        plan_runs_in_ci(out, registry, &found, &args.overrides, &args.runner.ci)?;
    if args.overrides == OverrideArgs::default() {
        for file in &found {
            let Some(bundle) = &file.bundle else { continue };
            let command =
                format!("{} run {}", program_name(), shell_quote(&bundle.to_string_lossy()));
            let name = file.path.display().to_string();
            for planned_run in planned.iter_mut().filter(|planned_run| planned_run.file == name) {
                planned_run.reproduce_command = Some(command.clone());
                planned_run.bundle_dir = file.path.parent().map(Path::to_owned);
            }
        }
    }
    if planned.is_empty() {
        let message = format!("nothing to run: {}", files::no_scenarios_message(&args.files));
        if !args.allow_empty {
            let message = format!("{message} (use --allow-empty to treat this as success)");
            return Err(Error::new(Exit::NothingToRun, message));
        }
        out.note(format_args!("note: {message}"));
        return Ok(Exit::Success);
    }
    for text in &args.measure {
        let mut checks = Vec::new();
        for scenario in planned.iter_mut().map(|it| &mut it.scenario) {
            let (expr, _) = scenario.parse_metric(text).map_err(Error::usage)?;
            checks.push(scenario.check_message_kind(&expr));
            scenario.measure.push(expr.metric);
        }
        // Variants can have different protocols, and only one of them needs to send the message
        // kind.
        if let Some(Err(message)) = checks.into_iter().reduce(Result::or) {
            return Err(Error::usage(message));
        }
    }
    let runner = RunnerArgs {
        printed_metrics: args.measure.clone(),
        terminal: Some(Arc::new(StandardStreams)),
        ..args.runner.clone()
    };
    // Hash the executable now, because it may be replaced during the runs.
    build_id(out);
    interrupt::install_handler(!out.is_terminal());
    if let Some(seeds) = &args.seeds {
        if planned.iter().any(|planned_run| planned_run.scenario.chaos().is_some()) {
            out.note("note: only `stormglass check` injects faults for `Chaos`");
        }
        let options = run_options(&args.runner);
        match find_failing_seed(out, registry, &mut sources, &planned, seeds, &options)? {
            SeedSearchResult::Found(failed_run) => planned = vec![*failed_run],
            SeedSearchResult::Finished(exit) => return Ok(exit),
        }
    }
    Ok(run_all(out, &runner, &args.overrides, &sources, &planned))
}

/// Runs a scenario with a trace, prints only its verdict to standard error, and returns the
/// directory of the run.
pub fn run_for_inspection(
    out: Console,
    registry: &Registry,
    received: Trust,
    runs_dir: &Path,
    file: &Path,
) -> Result<PathBuf, Error> {
    let file = files::ScenarioFile::named(registry, received, Some(runs_dir), file)?;
    let overrides = OverrideArgs::default();
    let (sources, mut planned) = plan_runs(out, registry, &[file], &overrides)?;
    let scenario = &mut planned[0].scenario;
    if matches!(scenario.trace, TraceLevel::Off | TraceLevel::Summary) {
        scenario.trace = TraceLevel::Messages;
    }
    let name = scenario.name.clone();
    let dir = runs_dir.join(run_directory::id(scenario));
    let (exit, _) = out.record(true, |out| {
        run_all(out, &RunnerArgs::with_runs_dir(runs_dir), &overrides, &sources, &planned)
    });
    let outcome = match exit {
        Exit::Success => "no assertion failed",
        Exit::Inconclusive => "it is inconclusive",
        _ => "it FAILED",
    };
    out.note(format_args!(
        "ran {name}, and {outcome}; `{} explain {}` prints the report",
        program_name(),
        shell_quote(&dir.to_string_lossy())
    ));
    Ok(dir)
}
