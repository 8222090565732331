//! Executes planned runs, prints their reports and saves them. Used by `run` and `check`.

mod snapshot;

use std::borrow::Cow;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;
use engine::sim::StopReason;
use format::{Scenario, Sources, TraceLevel as Level, format_size};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::interrupt;
use frontend::minimize::{self, SavedScenario};
use frontend::overrides::OverrideArgs;
use frontend::plan::{self, PlannedRun};
use frontend::progress::Progress;
use frontend::run_report::run_without_saving;
use frontend::run_report::{self, RunName, render_footer};
use frontend::shell::{program_name, shell_join, shell_quote};
use kernel::property::MetricUnit;
use kernel::protocol_spec::Terminal;
use run::report::{Document, Note, Parts, RunReport};
use run::storage::OutputPath;
use run::storage::run_directory::{self, RunDirectory, RunFiles, SavedRun, TraceFile};
use run::storage::trace::TraceHeader;
use run::{Run, RunOptions, Verdict};
use search::{MinimizedScenario, ScenarioLoader};

use crate::args::parse_size;
use crate::build_id::build_id;
use crate::output::ci::{Annotation, CiArgs, TestCase};
use crate::output::sweep_table::format_number;
use crate::saved::bundle::report_fingerprint_match;

/// Options that control how runs are executed, reported and saved.
#[derive(Clone, Debug, Args)]
pub struct RunnerArgs {
    /// Run the scenario twice to detect nondeterminism, and report the first differing event
    #[arg(long = "check-determinism")]
    pub twice: bool,
    /// Treat a run as inconclusive if one of its faults never fired, or if a property does not apply
    #[arg(long)]
    pub strict: bool,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// Reports for CI
    #[command(flatten)]
    pub ci: CiArgs,
    /// Compare the trace with its snapshot in `snapshots`, next to the scenario, and fail if they
    /// differ
    #[arg(long, conflicts_with = "json")]
    pub snapshot: bool,
    /// Store the trace as the new snapshot. Implies `--snapshot`.
    #[arg(long, conflicts_with = "json")]
    pub update_snapshots: bool,
    /// Maximum size of a trace file
    #[arg(long, value_name = "SIZE", default_value = "2GiB", value_parser = parse_size)]
    pub trace_limit: u64,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
    /// Whether more runs follow, in which case `latest` will not refer to this run
    #[arg(skip)]
    pub has_more_runs: bool,
    /// Whether the typed command performs only this run, so that it reproduces the run
    #[arg(skip)]
    pub is_typed_run: bool,
    /// The labels and the files of a counterexample. Its report has no verdict, because that of its
    /// search follows.
    #[arg(skip)]
    pub counterexample_files: Option<Vec<(&'static str, String)>>,
    /// The terminal for the prints and the debugger of third-party code
    #[arg(skip)]
    pub terminal: Option<Arc<dyn Terminal>>,
}

impl RunnerArgs {
    /// Returns the default options, saving runs in `dir`.
    pub fn with_runs_dir(dir: &Path) -> RunnerArgs {
        RunnerArgs {
            twice: false,
            strict: false,
            json: false,
            ci: CiArgs::default(),
            snapshot: false,
            update_snapshots: false,
            trace_limit: 2 << 30,
            runs_dir: dir.to_owned(),
            has_more_runs: false,
            is_typed_run: false,
            counterexample_files: None,
            terminal: None,
        }
    }
}

/// Returns the simulator options that the arguments select.
fn run_options(args: &RunnerArgs) -> RunOptions {
    RunOptions {
        check_determinism: args.twice,
        record_whole_values: true,
        strict: args.strict,
        is_interrupted: Some(interrupt::is_requested),
        ..RunOptions::default()
    }
}

/// Runs the scenarios, prints their reports and saves their run directories. `overrides` appear in
/// the commands that reproduce the runs.
pub fn run_all(
    out: Console,
    args: &RunnerArgs,
    overrides: &OverrideArgs,
    sources: &Sources,
    planned: &[PlannedRun],
) -> Exit {
    let mut exit = Exit::Success;
    let mut reports = Vec::new();
    let mut cases = Vec::new();
    let mut counts = run_report::VerdictCounts::default();
    let titles = planned.iter().map(|planned| planned.scenario.name.chars().count());
    let title_width = if planned.len() > 1 { titles.max() } else { None };
    let compares_snapshots = args.snapshot || args.update_snapshots;
    let has_own_verdicts = args.counterexample_files.is_none();
    // A test shows its message only at its end, and a snapshot can change the report.
    let shows_verdict_early =
        has_own_verdicts && !args.json && !compares_snapshots && !out.is_for_test();
    let mut progress = Progress::new(planned.len(), args.json || out.is_quiet());
    for planned_run in planned {
        progress.set_message(&planned_run.scenario.name);
        let separator = if counts.last_was_one_line() { "\n" } else { "" };
        let mut early_verdict = None;
        let mut finished = run_one(out, args, overrides, sources, planned_run, &mut |report| {
            if shows_verdict_early {
                let text = run_report::render(out, report, None, None, Parts::All);
                progress.suspend(|| out.print(format_args!("{separator}{text}\n")));
                early_verdict = Some(report.verdict);
            }
        });
        let is_interrupted = finished.report.notes.contains(&Note::Interrupted);
        let has_snapshot = compares_snapshots && !is_interrupted;
        let snapshot = has_snapshot.then(|| finished.compare_snapshot(planned_run, args));
        let mut case = TestCase::of_run(&finished.report, &planned_run.file);
        case.has_checks |= has_snapshot;
        progress.suspend(|| {
            let verdict = finished.report.verdict;
            if early_verdict == Some(verdict) {
                out.print(finished.render(out, args, title_width, Parts::Explanation));
            } else if !args.json {
                let parts = if has_own_verdicts { Parts::All } else { Parts::Evidence };
                out.print(if verdict == Verdict::Pass { "" } else { separator });
                out.print(finished.render(out, args, title_width, parts));
            }
            exit =
                exit.worst(report_saving(out, &finished.saved, &finished.report, args.trace_limit));
            if is_interrupted {
                return;
            }
            if let Some(dir) = &planned_run.bundle_dir {
                report_fingerprint_match(out, dir, &finished.report.fingerprint);
            }
            match snapshot {
                Some(Ok(Some(status))) => out.print(format_args!("snapshot   {status}\n")),
                Some(Err(error)) => {
                    let message = error.message.clone();
                    case.annotations.push(Annotation { location: None, message });
                    case.exit = case.exit.worst(out.report(error));
                }
                Some(Ok(None)) | None => (),
            }
        });
        let verdict = finished.report.verdict;
        counts.add(verdict);
        exit = exit.worst(case.exit);
        cases.push(case);
        reports.extend(args.json.then_some(finished.report));
        progress.increment();
        if verdict == Verdict::Nondeterministic {
            break;
        }
        let done = counts.total() - usize::from(is_interrupted);
        if interrupt::is_requested() && done < planned.len() {
            if planned.len() > 1 {
                out.eprintln(format_args!(
                    "interrupted: {done} of {} runs were done",
                    planned.len()
                ));
            }
            break;
        }
    }
    progress.finish();
    if args.json {
        let mut document = Document::new(&reports);
        document.report = Some(cases.iter().map(|it| it.report.as_str()).collect());
        out.print(document.to_json());
    } else if planned.len() > 1 {
        out.print(counts.summary_line(out));
    }
    match args.ci.publish(out, &cases) {
        Ok(()) => exit,
        Err(error) => exit.worst(out.report(error)),
    }
}

/// A run that has been reported and saved.
struct FinishedRun {
    report: RunReport,
    saved: io::Result<SavedRun>,
    /// The values of the metrics that were requested, such as `messages = 18`.
    measured: Vec<String>,
    /// See [`plan::consent_flag`].
    consent: Option<&'static str>,
    wall_time: Duration,
}

/// Runs a scenario, saves it and explains its failure. The explanation can take many reruns, so an
/// interrupt during it must not lose the run. If they are slow, `on_verdict` first receives the
/// report without the explanation.
fn run_one(
    out: Console,
    args: &RunnerArgs,
    overrides: &OverrideArgs,
    sources: &Sources,
    planned: &PlannedRun,
    on_verdict: &mut dyn FnMut(&RunReport),
) -> FinishedRun {
    let scenario = &planned.scenario;
    let start_time = Instant::now();
    let options = RunOptions { terminal: args.terminal.clone(), ..run_options(args) };
    let mut directory = RunDirectory::for_simulation(&args.runs_dir, scenario);
    let (mut run, trace) = run_with_trace(scenario, options, args, directory.as_ref().ok());
    let wall_time = start_time.elapsed();
    let mut scenario = Cow::Borrowed(scenario);
    if run.stop_reason == StopReason::Interrupted {
        // The saved scenario must repeat the saved run.
        scenario.to_mut().environment.stop.events = run.metrics.events;
        if scenario.protocol.nodes.is_reproducible() {
            directory = RunDirectory::for_simulation(&args.runs_dir, &scenario);
        }
    }
    let scenario = &*scenario;
    let command = reproduce_command(planned, overrides, directory.as_ref().ok());
    let describe = |run: &Run| {
        let mut report = RunReport::new(sources, scenario, run);
        report.reproduce.clone_from(&command);
        report.reproduce.extend(args.strict.then_some(" --strict"));
        if args.twice && run.verdict == Verdict::Pass && scenario.protocol.nodes.is_reproducible() {
            report.summary += ", identical in both runs";
        }
        report
    };
    let mut report = describe(&run);
    let files = RunFiles { scenario, report: &report, run: &run, wall_time, build: build_id(out) };
    let mut saved = directory.and_then(|directory| run_directory::write(&directory, &files, trace));
    let has_failed = matches!(run.verdict, Verdict::Fail | Verdict::Panicked);
    if has_failed && run::is_slow_to_diagnose(scenario, &run) {
        on_verdict(&report);
        if let Ok(saved) = &saved {
            out.note(format_args!("saved the run in {}; finding the cause", saved.path.display()));
        }
    }
    run::diagnose(scenario, &mut run);
    if run.explanation.is_some() || run.divergence.is_some() {
        report = describe(&run);
        saved = saved.and_then(|it| run_directory::write_report(&it.path, &report).map(|()| it));
    }
    // The saved trace must have the failure, which the trace up to `stop.at` lacks.
    if let Some(extended) = run.extend_to_failure(scenario)
        && scenario.protocol.nodes.is_reproducible()
        && has_failed
        && !interrupt::is_requested()
    {
        let stop = extended.stop.at;
        out.note(format_args!("note: the saved run stops at {stop}, to include its failure"));
        let mut planned = planned.clone();
        planned.reproduce_command = Some(format!("{command} --set stop.at={stop}"));
        planned.scenario = extended;
        let args = RunnerArgs { terminal: None, ..args.clone() };
        saved = saved.and(run_one(out, &args, overrides, sources, &planned, &mut |_| ()).saved);
    }
    let metrics = if run.panicked.is_none() { scenario.measure.as_slice() } else { &[] };
    let measured = metrics.iter().map(|it| format!("{it} = {}", format_metric(scenario, &run, it)));
    let consent = plan::consent_flag(scenario, Path::new(&planned.file));
    FinishedRun { measured: measured.collect(), consent, report, saved, wall_time }
}

/// Runs and saves a scenario without printing its report. Returns its verdict and its directory.
pub fn run_and_save(
    out: Console,
    args: &RunnerArgs,
    sources: &Sources,
    planned: &PlannedRun,
) -> Result<(Verdict, PathBuf), Error> {
    let FinishedRun { report, saved, .. } =
        run_one(out, args, &OverrideArgs::default(), sources, planned, &mut |_| ());
    let saved = saved.map_err(Error::io)?;
    let directory = saved.path.to_path_buf();
    report_saving(out, &Ok(saved), &report, args.trace_limit);
    Ok((report.verdict, directory))
}

impl FinishedRun {
    /// Compares the run with its snapshot, and returns the status of that file. A mismatch instead
    /// fails the report, also in its saved form.
    fn compare_snapshot(
        &mut self,
        planned: &PlannedRun,
        args: &RunnerArgs,
    ) -> Result<Option<String>, Error> {
        let status = snapshot::compare(planned, args.update_snapshots, &mut self.report)?;
        if let (None, Ok(saved)) = (&status, &self.saved) {
            run_directory::write_report(&saved.path, &self.report).map_err(Error::io)?;
        }
        Ok(status)
    }

    /// Returns the report and the commands that follow from it. `title_width` is set if several
    /// runs are reported. A passing run then has one line.
    fn render(
        &self,
        out: Console,
        args: &RunnerArgs,
        title_width: Option<usize>,
        parts: Parts,
    ) -> String {
        let FinishedRun { report, saved, .. } = self;
        let mut footer = Vec::from_iter(self.measured.iter().map(|it| ("measured", it.clone())));
        if let (Some(width), Verdict::Pass) = (title_width, report.verdict) {
            return run_report::render_line(out, report, width) + &render_footer(&footer);
        }
        let is_reproducible = !report.notes.contains(&Note::NotReproducible);
        if let Some(files) = &args.counterexample_files {
            footer.extend(files.clone());
        } else if report.verdict != Verdict::Pass && is_reproducible && !args.is_typed_run {
            footer.push(("reproduce", report.reproduce.clone()));
        }
        let name = saved.as_ref().ok().map(|saved| {
            if title_width.is_some() || args.has_more_runs {
                RunName::directory(&saved.path)
            } else {
                RunName::latest(&args.runs_dir)
            }
        });
        if let (Ok(saved), Some(name)) = (saved, &name) {
            footer.push(if saved.has_trace {
                ("view", name.repeating_command("view", self.consent))
            } else {
                ("saved", saved.path.display().to_string())
            });
        }
        let wall_time = out.is_terminal().then_some(self.wall_time);
        let text = run_report::render(out, report, name.as_ref(), wall_time, parts);
        let gap = if parts == Parts::All || text.is_empty() { "" } else { "\n" };
        text + gap + &render_footer(&footer) + title_width.map_or("", |_| "\n")
    }
}

/// Reports the parts of a run that could not be saved, and returns the resulting exit status.
pub fn report_saving(
    out: Console,
    saved: &io::Result<SavedRun>,
    report: &RunReport,
    trace_limit: u64,
) -> Exit {
    match saved {
        Err(error) => {
            return out
                .report(Error::io(format!("the run directory could not be written: {error}")));
        }
        Ok(SavedRun { trace_error: Some(error), .. }) => {
            return out.report(Error::io(format!("the trace could not be written: {error}")));
        }
        Ok(SavedRun { trace_full_at: Some(event), .. }) => out.eprintln(format_args!(
            "warning: the trace ends at event {event} because it reached its limit of {} \
             (`--trace-limit {}` raises it)",
            format_size(trace_limit),
            format_size(trace_limit.saturating_mul(8))
        )),
        Ok(SavedRun { trace_ends_at: Some(event), .. }) if report.udp.is_none() => {
            out.note(format_args!(
                "note: the trace ends at event {event} of {} (use `--set trace=Full` to record all \
                 events)",
                report.metrics.events
            ));
        }
        Ok(_) => (),
    }
    Exit::Success
}

/// Formats the value of a metric expression.
fn format_metric(scenario: &Scenario, run: &Run, metric: &format::MetricExpr) -> String {
    let run::Measured { value, omitted } = run.measure(scenario, metric);
    let value = match value.map(|value| (value, metric.metric.unit)) {
        None => "nothing to measure in this run".to_owned(),
        Some((value, MetricUnit::Time)) => {
            format!("{}ms", format_number(Some(value.to_f64()), 1e6))
        }
        Some((value, _)) => format_number(Some(value.to_f64()), 1.0),
    };
    match omitted {
        0 => value,
        _ => format!("{value} (omits {omitted} failed or unfinished)"),
    }
}

/// Saves a minimized scenario, runs it and prints its report without a verdict. The run becomes
/// `latest`. Also returns the file's path.
pub fn save_and_run(
    out: Console,
    loader: ScenarioLoader<'_>,
    dir: &OutputPath,
    minimized: &MinimizedScenario,
    args: &RunnerArgs,
) -> Result<(Exit, String), Error> {
    let SavedScenario { path, files, text, write_result, sources, planned } =
        minimize::save(loader, dir, minimized);
    if !out.is_for_test() {
        out.print(format_args!("{text}\n"));
    }
    let mut exit = Exit::Success;
    match planned {
        // The report of a saved run refers to the file, so the file must exist.
        Some(planned) if write_result.is_err() => {
            let report = run_without_saving(&sources, &planned.scenario);
            out.print(run_report::render(out, &report, None, None, Parts::Evidence));
        }
        Some(mut planned) => {
            planned.reproduce_command =
                Some(format!("{} run {}", program_name(), shell_quote(&path)));
            let args = RunnerArgs { counterexample_files: Some(files), ..args.clone() };
            let run_exit = run_all(out, &args, &OverrideArgs::default(), &sources, &[planned]);
            // A minimized scenario is expected to fail, so only I/O errors and nondeterminism
            // affect the exit status.
            if matches!(run_exit, Exit::Io | Exit::Nondeterminism) {
                exit = run_exit;
            }
        }
        None if write_result.is_ok() => out.print(render_footer(&files)),
        None => (),
    }
    write_result.map_err(Error::io)?;
    Ok((exit, path))
}

/// Runs a scenario without explanations, and streams its trace to a file. With
/// `--check-determinism`, the trace stays in memory for comparison. An I/O error does not abort the
/// run; the caller reports it afterward.
fn run_with_trace(
    scenario: &Scenario,
    options: RunOptions,
    args: &RunnerArgs,
    directory: Option<&RunDirectory>,
) -> (Run, io::Result<Option<TraceFile>>) {
    let has_trace = !matches!(scenario.trace, Level::Off | Level::Summary);
    let (Some(directory), true) = (directory, has_trace) else {
        return (run::evaluate(scenario, options), Ok(None));
    };
    let header = TraceHeader::new(scenario, run_report::format_params(scenario));
    match TraceFile::create(directory, &header) {
        Ok(mut file) => {
            file.set_size_limit(args.trace_limit);
            let run = if options.check_determinism {
                let run = run::evaluate(scenario, options);
                run.trace.iter().for_each(|trace| file.write_trace(trace));
                run
            } else {
                run::evaluate_into(scenario, options, file.sink())
            };
            (run, Ok(Some(file)))
        }
        Err(error) => (run::evaluate(scenario, options), Err(error)),
    }
}

/// Returns the command that reproduces this run.
fn reproduce_command(
    planned: &PlannedRun,
    overrides: &OverrideArgs,
    directory: Option<&RunDirectory>,
) -> String {
    if let Some(command_line) = &planned.reproduce_command {
        return command_line.clone();
    }
    if let ("-", Some(directory)) = (planned.file.as_str(), directory) {
        // Standard input cannot be read again, so use the copy of the scenario in the run
        // directory.
        let resolved = directory.join(run_directory::RESOLVED);
        let mut arguments = vec![resolved.to_string_lossy().into_owned()];
        arguments.extend(plan::consent_flag(&planned.scenario, &resolved).map(str::to_owned));
        return format!("{} run {}", program_name(), shell_join(&arguments));
    }
    let arguments = plan::reproduce_arguments(planned, overrides);
    format!("{} run {}", program_name(), shell_join(&arguments))
}
