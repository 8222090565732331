//! `stormglass run`: loads scenarios, runs them and reports the verdicts.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use format::{TraceLevel, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files;
use frontend::overrides::OverrideArgs;
use frontend::plan::{PlannedRun, plan_runs};
use frontend::shell::{program_name, shell_quote};
use registry::Registry;

use crate::build_id::build_id;
use crate::output::terminal::StandardStreams;
use crate::runner::{RunnerArgs, run_all, run_and_save};
use crate::signals;

/// Arguments of `stormglass run`.
#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    /// Scenario files, directories, bundles, or `-` for standard input
    #[arg(required = true, value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Print a metric without asserting anything: `--measure 'p99(call_latency)'`. Can be repeated
    #[arg(long, value_name = "METRIC")]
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
    let (sources, mut planned) =
        args.runner.ci.plan_runs(out, registry, &found, &args.overrides)?;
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
        measure(&mut planned, text)?;
    }
    if !args.measure.is_empty() || args.runner.snapshot || args.runner.update_snapshots {
        planned.iter_mut().for_each(|it| it.scenario.environment.stop.keep_running());
    }
    let runner = RunnerArgs {
        is_typed_run: matches!(&planned[..], [only] if only.file != "-"),
        terminal: Some(Arc::new(StandardStreams)),
        ..args.runner.clone()
    };
    // Hash the executable now, because it may be replaced during the runs.
    build_id(out);
    let _orderly = signals::finish_work();
    Ok(run_all(out, &runner, &args.overrides, &sources, &planned))
}

/// Makes each run measure a metric. Variants can have different protocols, and only one of them
/// needs to have the metric.
fn measure(planned: &mut [PlannedRun], text: &str) -> Result<(), Error> {
    let mut checks = Vec::new();
    for scenario in planned.iter_mut().map(|it| &mut it.scenario) {
        let result = scenario.parse_metric(text);
        checks.push(result.as_ref().map(drop).map_err(Error::usage));
        scenario.measure.extend(result.map_or_else(|it| it.zero_count.map(|it| *it), Some));
    }
    checks.into_iter().reduce(Result::or).unwrap_or(Ok(()))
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
    let (verdict, dir) =
        run_and_save(out, &RunnerArgs::with_runs_dir(runs_dir), &sources, &planned[0])?;
    let outcome = match verdict.into() {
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
