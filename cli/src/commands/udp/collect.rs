//! `stormglass udp collect`: merges the recordings of separate nodes and checks them as one run.

use std::path::PathBuf;

use clap::Args;
use cluster::{
    RecordingFile, consistency_error, create_run_directory, merge_recordings, read_recordings,
};
use scenarios::format::Sources;
use scenarios::registry::Registry;
use scenarios::run::{Keys, ProtocolPanic, evaluate_outcome};
use scenarios::storage::json;
use sim_core::kernel::property::Moment;
use sim_core::sim::StopReason;

use super::key_args::KeyArgs;
use super::report::{FinishedRun, simulate};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::shell::{program_name, shell_quote};

/// Arguments of `stormglass udp collect`.
#[derive(Clone, Debug, Args)]
pub struct CollectArgs {
    /// Recording files or directories
    #[arg(required = true, value_name = "RECORDING|DIR")]
    pub recordings: Vec<PathBuf>,
    /// Keys and peer list of the run, if it used keys
    #[command(flatten)]
    pub key_args: KeyArgs,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// Merges and checks the recordings.
pub fn collect(out: Console, registry: &Registry, args: &CollectArgs) -> Result<Exit, Error> {
    let mut recordings: Vec<RecordingFile> = Vec::new();
    for path in &args.recordings {
        let (files, notes) = read_recordings(path).map_err(Error::read)?;
        recordings.extend(files);
        for note in notes {
            out.note(format_args!("note: {note}"));
        }
    }
    let first = &recordings[0];
    let mismatch = recordings
        .iter()
        .find(|recording| recording.contents.header.scenario != first.contents.header.scenario);
    if let Some(mismatch) = mismatch {
        let message = format!(
            "{} and {} belong to different scenarios; collect one run at a time",
            first.path.display(),
            mismatch.path.display()
        );
        return Err(Error::usage(message));
    }
    let mut sources = Sources::new();
    let scenario = first.scenario(&mut sources, registry).map_err(Error::io)?;
    if let Some(message) = consistency_error(&scenario, &recordings) {
        return Err(Error::usage(message));
    }
    let headers = recordings
        .iter()
        .map(|recording| &recording.contents.header);
    let keys = headers.map(|header| args.key_args.keys_for(&scenario, header));
    let keys = keys.collect::<Result<Vec<Keys>, Error>>()?;
    let outcome = merge_recordings(&scenario, &recordings, &keys[0])
        .map_err(|divergence| Error::new(Exit::Nondeterminism, divergence))?;
    let simulated = simulate(&scenario);
    let end = Moment {
        at: outcome.end_time,
        event: outcome.events,
    };
    let panicked = (outcome.stop_reason == StopReason::Panicked)
        .then(|| ProtocolPanic::new(end, "from a recording".to_owned()));
    let run = evaluate_outcome(&scenario, outcome, panicked, simulated.metrics.steps);
    let path = |path: &PathBuf| shell_quote(&path.to_string_lossy());
    let mut arguments: Vec<String> = args.recordings.iter().map(path).collect();
    if let Some(peers) = &args.key_args.peers {
        arguments.extend(["--peers".to_owned(), path(peers)]);
    }
    for key in &args.key_args.key {
        arguments.extend(["--key".to_owned(), path(key)]);
    }
    let (id, dir) = create_run_directory(&args.runs_dir, &scenario.name).map_err(Error::io)?;
    let finished_run = FinishedRun {
        sources: &sources,
        scenario: &scenario,
        run: &run,
        simulated: &simulated,
        loop_stats: &[],
        deployment: &format!("{} recordings merged", recordings.len()),
        separate_processes: true,
        reproduce_command: &format!("{} udp collect {}", program_name(), arguments.join(" ")),
        id: &id,
        runs_dir: &args.runs_dir,
    };
    let document = finished_run.to_json();
    finished_run.save(out, &document, 0).map_err(Error::io)?;
    if args.json {
        let text = json::document(vec![document]);
        let text = serde_json::to_string_pretty(&text).unwrap_or_default();
        out.print(format_args!("{text}\n"));
    } else {
        out.print(finished_run.render(out, None));
        out.print(format_args!("saved      {}\n", dir.display()));
    }
    Ok(run.verdict.into())
}
