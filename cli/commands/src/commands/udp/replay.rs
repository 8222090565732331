//! `stormglass udp replay`: feeds the recorded inputs of a UDP run to the same protocol in the
//! simulator.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use cluster::read_recordings;
use format::{Sources, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::plan::require_program;
use registry::Registry;
use run::RunOptions;
use run::storage::StoredReport;
use run::storage::bundle::{has_recordings, is_bundle, unpack};
use run::storage::run_directory::{REPORT, RESOLVED, RESULT};

use super::recordings::{check, scenario_error};
use crate::build_id::note_if_other_build;
use crate::saved::bundle::{report_fingerprint_match, rerun_fingerprint};
use crate::saved::directory::load_scenario;
use crate::saved::report::saved_result_difference;

/// Arguments of `stormglass udp replay`.
#[derive(Clone, Debug, Args)]
pub struct ReplayArgs {
    /// Directories of `udp run`, `udp node` or `udp collect`, recordings, bundles, or `latest`
    #[arg(default_value = "latest")]
    pub runs: Vec<String>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// Re-executes a simulated run from a bundle.
fn replay_simulated(
    out: Console,
    registry: &Registry,
    received: Trust,
    dir: &Path,
) -> Result<Exit, Error> {
    if !report_fingerprint_match(out, dir, &rerun_fingerprint(registry, received, dir)?) {
        let change = StoredReport::read(dir).map_err(Error::read)?.model_change();
        let other_build = "the run may have been made by another build".to_owned();
        let cause = change.map_or(other_build, |change| change.to_string());
        out.print(format_args!("DIFFERENT   {cause}\n"));
        return Ok(Exit::Nondeterminism);
    }
    let (_, scenario) = load_scenario(registry, received, &dir.join(RESOLVED))?;
    let run = run::evaluate(&scenario, RunOptions::default());
    Ok(conclude(
        out,
        saved_result_difference(dir, &run, true),
        "the simulation matches the bundled run",
    ))
}

/// Prints the verdict of a replay whose events matched.
fn conclude(out: Console, difference: Option<String>, summary: &str) -> Exit {
    match difference {
        Some(difference) => {
            out.print(format_args!("DIFFERENT   the events match, but {difference}\n"));
            Exit::Nondeterminism
        }
        None => {
            out.print(format_args!("SAME   {summary}\n"));
            Exit::Success
        }
    }
}

/// Replays each run and compares every output.
pub fn replay(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ReplayArgs,
) -> Result<Exit, Error> {
    let replay = |run: &String| replay_run(out, registry, received, args, run);
    args.runs.iter().try_fold(Exit::Success, |exit, run| Ok(exit.worst(replay(run)?)))
}

fn replay_run(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ReplayArgs,
    run: &str,
) -> Result<Exit, Error> {
    let mut path = if run == "latest" {
        run::storage::run_directory::latest(&args.runs_dir)
    } else {
        PathBuf::from(run)
    };
    if is_bundle(&path) {
        // Other commands replace the results in an unpacked bundle, so unpack it again.
        unpack(&args.runs_dir, &path).and_then(|dir| dir.remove_dir()).map_err(Error::io)?;
        path = unpack(&args.runs_dir, &path).map_err(Error::io)?.to_path_buf();
        // A simulated run needs no recording.
        if !has_recordings(&path) {
            return replay_simulated(out, registry, received, &path);
        }
    }
    let (recordings, notes) = read_recordings(&path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => {
            Error::usage(format!("{error}\nuse `stormglass udp run FILE` to record a run"))
        }
        _ => Error::io(error),
    })?;
    for note in notes {
        out.note(format_args!("note: {note}"));
    }
    let mut inputs = 0;
    let mut outputs = 0;
    for recording in &recordings {
        let mut sources = Sources::new();
        let scenario =
            recording.scenario(&mut sources, registry, received).map_err(scenario_error)?;
        require_program(&scenario)?;
        let part = &recording.header.instance;
        if let Some(node) = part.local_nodes.iter().find(|node| node.0 >= scenario.nodes) {
            let message = format!("the recorded scenario has no {node}");
            return Err(Error::file(&recording.path, message));
        }
        let replay_result = recording.replay(&scenario, 0).map_err(Error::io)?;
        if let Some(divergence) = replay_result.divergence {
            note_if_other_build(out, &recording.path);
            out.print(format_args!("{}: {divergence}\n", recording.path.display()));
            let label = match divergence.model_change {
                Some(_) => "DIFFERENT",
                None => "NONDETERMINISM",
            };
            out.print(format_args!("{label}   the replay differs from the recording\n"));
            return Ok(Exit::Nondeterminism);
        }
        inputs += replay_result.inputs;
        outputs += replay_result.outputs;
        if recording.is_truncated {
            out.note(format_args!(
                "note: {} ends with a partial entry, because its process was killed",
                recording.path.display()
            ));
        }
    }
    let noun = if recordings.len() == 1 { "recording" } else { "recordings" };
    let mut summary = format!(
        "{} {noun}: {inputs} inputs gave the same {outputs} effects, byte for byte",
        recordings.len()
    );
    // A killed node is part of a run, but a recording of all nodes must be complete to determine
    // the verdict.
    let is_partial = matches!(&recordings[..], [all] if all.is_truncated);
    if is_partial {
        summary += "; the saved report is unverified, because the recording is incomplete";
    }
    let difference = if !is_partial && [RESULT, REPORT].iter().any(|name| path.join(name).exists())
    {
        out.note(
            "note: of the saved results, only the verdicts are verified; the metrics, \
             explanations and trace are not",
        );
        let run = check(out, registry, received, &recordings)?.checked.run;
        saved_result_difference(&path, &run, false)
    } else {
        None
    };
    Ok(conclude(out, difference, &summary))
}
