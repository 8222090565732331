//! `stormglass udp collect`: merges the recordings of separate nodes and checks them as one run.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use cluster::RecordingFile;
use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::plan::consent_flag;
use frontend::run_report::{self, RunName, render_footer};
use frontend::shell::{program_name, shell_quote};
use registry::Registry;
use run::report::{Document, Parts};
use run::storage::Unfinished;
use run::storage::run_directory::RunDirectory;
use udp::recording::Mode;

use super::hosted;
use super::recordings::{Collected, check, read_all};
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
    let (Collected { sources, scenario, checked, cut }, dir, unfinished) = match &args.scenario {
        Some(file) => hosted::check(out, registry, received, &recordings, file, &args.runs_dir)?,
        None => check_and_copy(out, registry, received, &recordings, &args.runs_dir)?,
    };
    let uncertainty = checked.clock_uncertainty;
    let clocks = match uncertainty {
        Some(it) => format!("their clocks agree within {}", it.rounded()),
        None => "their clocks are not synchronized".to_owned(),
    };
    let until = cut.map(|(at, node)| {
        format!(", only until {}, because the later ones of {node} are missing", at.rounded())
    });
    let summary =
        format!("{} recordings merged{}; {clocks}", recordings.len(), until.unwrap_or_default());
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
