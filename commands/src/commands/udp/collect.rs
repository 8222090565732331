//! `stormglass udp collect`: merges the recordings of separate nodes and checks them as one run.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cluster::{
    RecordingFile, clock_uncertainty, consistency_error, create_run_directory, first_interruption,
    last_activity, read_recordings, replay_recordings,
};
use engine::sim::StopReason;
use format::{Scenario, Sources, StopWhen, Trust};
use kernel::property::Moment;
use kernel::time::{SimDuration, SimTime};
use registry::Registry;
use run::report::{Document, Note};
use run::storage::OutputPath;
use run::{ProtocolPanic, Run, evaluate_outcome};

use super::report::{FinishedRun, simulate};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::output::run_report::{self, RunName, render_footer};
use crate::plan::require_program;
use crate::runner::report_saving;
use crate::shell::{program_name, shell_quote};

/// Arguments of `stormglass udp collect`.
#[derive(Clone, Debug, Args)]
pub struct CollectArgs {
    /// Recording files or directories
    #[arg(required = true, value_name = "RECORDING|DIR")]
    pub recordings: Vec<PathBuf>,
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

/// The recordings of separate nodes, checked as one run.
pub(super) struct Collected {
    sources: Sources,
    scenario: Scenario,
    pub(super) run: Run,
    simulated: Run,
    /// The bound on the difference between the nodes' clocks, if they were synchronized.
    uncertainty: Option<SimDuration>,
    /// The time at which the nodes were stopped, if the scenario had not ended by then.
    ended_early_at: Option<SimTime>,
}

/// Merges the recordings of one run and checks its assertions.
pub(super) fn check(
    registry: &Registry,
    received: Trust,
    recordings: &[RecordingFile],
) -> Result<Collected, Error> {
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
    let mut scenario = first.scenario(&mut sources, registry, received).map_err(Error::io)?;
    require_program(&scenario)?;
    if let Some(message) = consistency_error(&scenario, recordings) {
        return Err(Error::usage(message));
    }
    let mut parts = replay_recordings(&scenario, recordings)
        .map_err(|divergence| Error::new(Exit::Nondeterminism, divergence))?;
    let contents: Vec<_> = recordings.iter().map(|it| &it.contents).collect();
    let stop = scenario.stop;
    let stopped_at = last_activity(&contents);
    let limit = SimTime::ZERO.after(stop.at);
    let is_stopped_early = parts.idle_since.is_none() && stopped_at < limit;
    if is_stopped_early {
        // The simulation must cover the same period to be comparable, and counts could still have
        // grown.
        scenario.environment.stop.at = stopped_at.since(SimTime::ZERO);
        scenario.environment.stop.when = StopWhen::Quiescent;
        for part in &mut parts.parts {
            part.outcome.end_time = part.outcome.end_time.min(stopped_at);
        }
    }
    let outcome = parts.merge(&scenario);
    let simulated = simulate(&scenario);
    let end = Moment { at: outcome.end_time, event: outcome.events };
    let panicked = (outcome.stop_reason == StopReason::Panicked)
        .then(|| ProtocolPanic::new(end, "from a recording".to_owned()));
    let mut run = evaluate_outcome(&scenario, outcome, panicked, simulated.metrics.steps);
    scenario.environment.stop = stop;
    let uncertainty = clock_uncertainty(&contents);
    parts.apply_clock_uncertainty(&scenario, uncertainty, &mut run);
    // The time limit also interrupts an idle node, if the clock of a peer is behind.
    if let Some(at) = first_interruption(&contents).or(parts.idle_since.map(|_| limit)) {
        // Use the earliest time that another clock may have shown.
        let earliest = uncertainty.map_or(0, |it| at.as_nanos().saturating_sub(it.as_nanos()));
        parts.apply_interruption(&scenario, SimTime::from_nanos(earliest), &mut run);
    }
    let ended_early_at =
        (is_stopped_early && simulated.stop_reason == StopReason::Time).then_some(stopped_at);
    Ok(Collected { sources, scenario, run, simulated, uncertainty, ended_early_at })
}

/// Merges and checks the recordings, and saves them with the result.
pub fn collect(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &CollectArgs,
) -> Result<Exit, Error> {
    let recordings = read_all(out, &args.recordings)?;
    let Collected { sources, scenario, run, simulated, uncertainty, ended_early_at } =
        check(registry, received, &recordings)?;
    let clocks = match uncertainty {
        Some(it) => format!("their clocks agree within {}", it.rounded()),
        None => "their clocks are not synchronized".to_owned(),
    };
    let lifecycle = recordings.iter().flat_map(|it| it.lifecycle(&scenario));
    let mut notes = Vec::from_iter(lifecycle.map(|description| Note::Lifecycle { description }));
    notes.extend(ended_early_at.map(|at| Note::StoppedEarly { at_ns: at.as_nanos() }));
    let [issued, planned] = [&run, &simulated].map(|it| it.metrics.counters.requests);
    if issued < planned {
        notes.push(Note::MissingRequests { issued, planned });
    }
    let summary = format!("{} recordings merged; {clocks}", recordings.len());
    let path = |path: &PathBuf| shell_quote(&path.to_string_lossy());
    let arguments: Vec<String> = args.recordings.iter().map(path).collect();
    let (id, dir) = create_run_directory(&args.runs_dir, &scenario.name).map_err(Error::io)?;
    for (index, recording) in recordings.iter().enumerate() {
        let bytes =
            std::fs::read(&recording.path).map_err(|error| Error::file(&recording.path, error))?;
        OutputPath::named(&dir)
            .join(format!("{index}.recording"))
            .write_private(&bytes)
            .map_err(Error::io)?;
    }
    let finished_run = FinishedRun {
        sources: &sources,
        scenario: &scenario,
        run: &run,
        simulated: &simulated,
        loop_stats: &[],
        deployment: summary,
        separate_processes: true,
        reproduce: format!("{} udp collect {}", program_name(), arguments.join(" ")),
    };
    let mut report = finished_run.report();
    report.notes.extend(notes);
    if let Some(udp) = &mut report.udp {
        udp.is_collected = true;
        udp.clock_uncertainty_ns = uncertainty.map(SimDuration::as_nanos);
    }
    let saved = finished_run.save(out, &report, (&args.runs_dir, &id), Duration::ZERO);
    if args.json {
        out.print(Document::new(std::slice::from_ref(&report)).to_json());
    } else {
        out.print(run_report::render(out, &report, Some(&RunName::latest(&args.runs_dir)), None));
        out.print(render_footer(&[("saved", dir.display().to_string())]));
    }
    Ok(report_saving(out, &saved, &report, u64::MAX).worst(run.verdict.into()))
}
