//! `stormglass udp collect`: merges the recordings of separate nodes and checks them as one run.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use cluster::{
    CheckOptions, CheckedRun, RecordingFile, ReplayError, check_recordings, consistency_error,
    read_recordings,
};
use format::{Scenario, Sources, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::plan::consent_flag;
use frontend::plan::require_program;
use frontend::progress::Progress;
use frontend::run_report::{self, RunName, render_footer};
use frontend::shell::{program_name, shell_quote};
use kernel::time::SimTime;
use registry::Registry;
use run::report::{Document, Parts};
use run::storage::Unfinished;
use run::storage::run_directory::RunDirectory;
use udp::recording::Mode;

use super::hosted;
use super::report::{FinishedRun, saved_run_footer};
use crate::runner::report_saving;
use crate::signals;

/// Arguments of `stormglass udp collect`.
#[derive(Clone, Debug, Args)]
pub struct CollectArgs {
    /// Recording files or directories
    #[arg(required = true, value_name = "RECORDING|DIR")]
    pub recordings: Vec<PathBuf>,
    /// Scenario with the protocol, the links and the assertions, for recordings of hosted nodes
    #[arg(long, value_name = "FILE")]
    pub scenario: Option<PathBuf>,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// Reads the recordings at each path.
pub(super) fn read_all(out: Console, paths: &[PathBuf]) -> Result<Vec<RecordingFile>, Error> {
    let mut recordings = Vec::new();
    for path in paths {
        let (files, notes) = read_recordings(path).map_err(Error::read)?;
        recordings.extend(files);
        for note in notes {
            out.note(format_args!("note: {note}"));
        }
    }
    Ok(recordings)
}

/// Converts the reason why a recording has no usable scenario.
pub(super) fn scenario_error(error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::InvalidInput => Error::usage(error),
        _ => Error::io(error),
    }
}

/// The recordings of separate nodes, checked as one run.
pub(super) struct Collected {
    sources: Sources,
    scenario: Scenario,
    pub(super) checked: CheckedRun,
}

/// Merges the recordings of one run and checks its assertions.
pub(super) fn check(
    out: Console,
    registry: &Registry,
    received: Trust,
    recordings: &[RecordingFile],
) -> Result<Collected, Error> {
    check_with(out, registry, received, recordings, &|error| match error {
        ReplayError::Io(error) => Error::io(error),
        unsent @ ReplayError::UnsentMessage { .. } => Error::usage(unsent),
        divergence @ ReplayError::Divergence(..) => Error::new(Exit::Nondeterminism, divergence),
    })
}

/// Like [`check`], with a function that describes the reason why a replay failed.
pub(super) fn check_with(
    out: Console,
    registry: &Registry,
    received: Trust,
    recordings: &[RecordingFile],
    describe: &dyn Fn(ReplayError) -> Error,
) -> Result<Collected, Error> {
    let first = &recordings[0];
    let mismatch =
        recordings.iter().find(|recording| recording.header.scenario != first.header.scenario);
    if let Some(mismatch) = mismatch {
        let message = format!(
            "{} and {} belong to different scenarios; collect one run at a time",
            first.path.display(),
            mismatch.path.display()
        );
        return Err(Error::usage(message));
    }
    let mut sources = Sources::new();
    let scenario = first.scenario(&mut sources, registry, received).map_err(scenario_error)?;
    require_program(&scenario)?;
    if let Some(message) = consistency_error(&scenario, recordings) {
        return Err(Error::usage(message));
    }
    let end = recordings.iter().map(RecordingFile::last_seen_at).max().unwrap_or(SimTime::ZERO);
    let mut progress = Progress::status(out.is_quiet());
    let mut report_progress = |at: SimTime| {
        progress.update_status(&|| format!("replayed {} of {}", at.rounded(), end.rounded()));
    };
    let options = CheckOptions { progress: Some(&mut report_progress), ..CheckOptions::default() };
    let checked = check_recordings(&scenario, recordings, options);
    progress.finish();
    Ok(Collected { sources, scenario, checked: checked.map_err(describe)? })
}

/// Checks the recordings of `udp node` or `udp run`, and copies them to a new run directory.
fn check_and_copy(
    out: Console,
    registry: &Registry,
    received: Trust,
    recordings: &[RecordingFile],
    runs_dir: &Path,
) -> Result<(Collected, RunDirectory, Unfinished), Error> {
    let collected = check(out, registry, received, recordings)?;
    let dir = RunDirectory::for_udp(runs_dir, &collected.scenario).map_err(Error::io)?;
    let unfinished = Unfinished::adopt(&dir);
    for (index, recording) in recordings.iter().enumerate() {
        let file =
            File::open(&recording.path).map_err(|error| Error::file(&recording.path, error))?;
        dir.join(format!("{index}.recording")).write_new(file).map_err(Error::io)?.keep();
    }
    Ok((collected, dir, unfinished))
}

/// Merges and checks the recordings, and saves them with the result.
pub fn collect(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &CollectArgs,
) -> Result<Exit, Error> {
    let recordings = read_all(out, &args.recordings)?;
    let (Collected { sources, scenario, checked }, dir, unfinished) = match &args.scenario {
        Some(file) => hosted::check(out, registry, received, &recordings, file, &args.runs_dir)?,
        None => check_and_copy(out, registry, received, &recordings, &args.runs_dir)?,
    };
    let uncertainty = checked.clock_uncertainty;
    let clocks = match uncertainty {
        Some(it) => format!("their clocks agree within {}", it.rounded()),
        None => "their clocks are not synchronized".to_owned(),
    };
    let summary = format!("{} recordings merged; {clocks}", recordings.len());
    let path = |path: &PathBuf| shell_quote(&path.to_string_lossy());
    let mut arguments: Vec<String> = args.recordings.iter().map(path).collect();
    arguments.extend(args.scenario.iter().map(|file| format!("--scenario {}", path(file))));
    let _orderly = signals::finish_work();
    unfinished.keep();
    let finished_run = FinishedRun {
        sources: &sources,
        scenario: &scenario,
        checked: &checked,
        is_collected: true,
        deployment: summary,
        separate_processes: recordings[0].header.mode != Mode::WholeCluster,
        reproduce: format!("{} udp collect {}", program_name(), arguments.join(" ")),
    };
    let report = finished_run.report();
    let saved = finished_run.save(out, &report, &dir, Duration::ZERO);
    if args.json {
        out.print(Document::new(std::slice::from_ref(&report)).to_json());
    } else {
        let name = RunName::latest(&args.runs_dir);
        out.print(run_report::render(out, &report, Some(&name), None, Parts::All));
        out.print(render_footer(&saved_run_footer(consent_flag(&scenario, &dir), &name, &dir)));
    }
    Ok(report_saving(out, &saved, &report, u64::MAX).worst(report.verdict.into()))
}
