//! `stormglass udp collect`: the recordings of nodes that ran apart, put together and judged as one.

use std::path::PathBuf;

use clap::Args;
use cluster::{RecordingFile, fresh_folder, gather, mixed, read_all};
use scenarios::format::Sources;
use scenarios::json;
use scenarios::registry::Registry;
use scenarios::run::{Keys, Panicked, conclude};
use sim_core::kernel::property::Moment;
use sim_core::sim::Ended;

use super::keyed::Keyed;
use super::report::{FinishedRun, simulate};
use super::unread;
use crate::exit::Exit;
use crate::out::Out;
use crate::plan::quoted;

/// `stormglass udp collect`
#[derive(Clone, Debug, Args)]
pub struct CollectArgs {
    /// Recordings, or folders of them
    #[arg(required = true, value_name = "RECORDING|FOLDER")]
    pub recordings: Vec<PathBuf>,
    /// The keys that were used, if any, and who was where
    #[command(flatten)]
    pub keyed: Keyed,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// Where the run folder goes
    #[arg(short, long, value_name = "DIR", default_value = "runs")]
    pub out: PathBuf,
}

/// Puts recordings together.
pub fn collect(out: Out, registry: &Registry, args: &CollectArgs) -> Exit {
    let mut recordings: Vec<RecordingFile> = Vec::new();
    for path in &args.recordings {
        match read_all(path) {
            Ok((read, notes)) => {
                recordings.extend(read);
                for note in notes {
                    out.note(format_args!("note: {note}"));
                }
            }
            Err(error) => {
                out.complain(format_args!("error: {error}"));
                return unread(&error);
            }
        }
    }
    let first = &recordings[0];
    let other = recordings
        .iter()
        .find(|recording| recording.recorded.header.scenario != first.recorded.header.scenario);
    if let Some(other) = other {
        out.complain(format_args!(
            "error: {} and {} are of different scenarios: one run is collected at a time",
            first.path.display(),
            other.path.display()
        ));
        return Exit::Usage;
    }
    let mut sources = Sources::new();
    let scenario = match first.scenario(&mut sources, registry) {
        Ok(scenario) => scenario,
        Err(error) => {
            out.complain(format_args!("error: {error}"));
            return Exit::Io;
        }
    };
    if let Some(why) = mixed(&scenario, &recordings) {
        out.complain(format_args!("error: {why}"));
        return Exit::Usage;
    }
    let headers = recordings
        .iter()
        .map(|recording| &recording.recorded.header);
    let keys = headers.map(|header| args.keyed.of_recording(&scenario, header));
    let keys = match keys.collect::<Result<Vec<Keys>, String>>() {
        Ok(keys) => keys,
        Err(error) => {
            out.complain(format_args!("error: {error}"));
            return Exit::Usage;
        }
    };
    let outcome = match gather(&scenario, &recordings, &keys[0]) {
        Ok(outcome) => outcome,
        Err(different) => {
            out.complain(format_args!("error: {different}"));
            return Exit::Nondeterminism;
        }
    };
    let simulated = simulate(&scenario);
    let at = Moment {
        at: outcome.at,
        event: outcome.events,
    };
    let panicked = (outcome.ended == Ended::Panicked)
        .then(|| Panicked::new(at, "as a recording says".to_owned()));
    let run = conclude(&scenario, outcome, panicked, simulated.metrics.steps);
    let path = |path: &PathBuf| quoted(&path.to_string_lossy());
    let mut words: Vec<String> = args.recordings.iter().map(path).collect();
    if let Some(peers) = &args.keyed.peers {
        words.extend(["--peers".to_owned(), path(peers)]);
    }
    for key in &args.keyed.key {
        words.extend(["--key".to_owned(), path(key)]);
    }
    let (id, folder) = match fresh_folder(&args.out, &scenario.name) {
        Ok(folder) => folder,
        Err(error) => {
            out.complain(format_args!("error: {error}"));
            return Exit::Io;
        }
    };
    let finished = FinishedRun {
        sources: &sources,
        scenario: &scenario,
        run: &run,
        simulated: &simulated,
        counts: &[],
        site: &format!("{} recordings put together", recordings.len()),
        apart: true,
        again: &format!("{} udp collect {}", crate::plan::program(), words.join(" ")),
        id: &id,
        root: &args.out,
    };
    let document = finished.document();
    if let Err(error) = finished.save(out, &document, 0) {
        out.complain(format_args!("error: {error}"));
        return Exit::Io;
    }
    if args.json {
        let text = json::document(vec![document]);
        let text = serde_json::to_string_pretty(&text).unwrap_or_default();
        out.answer(format_args!("{text}\n"));
    } else {
        out.answer(finished.screen(out, None));
        out.answer(format_args!("saved  {}\n", folder.display()));
    }
    run.verdict.into()
}
