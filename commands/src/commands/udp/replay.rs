//! `stormglass udp replay`: feeds the recorded inputs of a UDP run to the same protocol in the simulator.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use cluster::read_recordings;
use scenarios::format::Sources;
use scenarios::registry::Registry;
use scenarios::storage::bundle::{has_recordings, is_bundle, unpack};

use crate::build_id::note_if_other_build;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::saved::bundle::{report_fingerprint_match, rerun_fingerprint};

/// Arguments of `stormglass udp replay`.
#[derive(Clone, Debug, Args)]
pub struct ReplayArgs {
    /// The directory of a UDP run, a recording, a bundle, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// Re-executes a simulated run from a bundle.
fn replay_simulated(out: Console, registry: &Registry, dir: &Path) -> Exit {
    let fingerprint = rerun_fingerprint(registry, dir);
    if report_fingerprint_match(out, dir, fingerprint.as_deref()) {
        out.print("SAME   the simulation matches the bundled run\n");
        return Exit::Success;
    }
    out.print("DIFFERENT   the run may have been made by another build\n");
    Exit::Nondeterminism
}

/// Replays a run and compares every output.
pub fn replay(out: Console, registry: &Registry, args: &ReplayArgs) -> Result<Exit, Error> {
    let mut path = if args.run == "latest" {
        scenarios::storage::run_directory::latest(&args.runs_dir)
    } else {
        PathBuf::from(&args.run)
    };
    if is_bundle(&path) {
        path = unpack(&args.runs_dir, &path).map_err(Error::io)?;
        // A simulated run needs no recording.
        if !has_recordings(&path) {
            return Ok(replay_simulated(out, registry, &path));
        }
    }
    let (recordings, notes) = read_recordings(&path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Error::usage(format!(
            "{error}\nuse `stormglass udp run FILE` to record a run"
        )),
        _ => Error::io(error),
    })?;
    for note in notes {
        out.note(format_args!("note: {note}"));
    }
    let (mut inputs, mut outputs) = (0, 0);
    for recording in &recordings {
        let mut sources = Sources::new();
        let scenario = recording
            .scenario(&mut sources, registry)
            .map_err(Error::io)?;
        let part = &recording.contents.header.instance;
        if let Some(node) = part
            .local_nodes
            .iter()
            .find(|node| node.0 >= scenario.nodes)
        {
            let message = format!("the recorded scenario has no {node}");
            return Err(Error::file(&recording.path, message));
        }
        let replay_result = recording.replay(&scenario, None);
        if let Some(divergence) = replay_result.divergence {
            note_if_other_build(out, &recording.path);
            out.print(format_args!("{}: {divergence}\n", recording.path.display()));
            out.print("NONDETERMINISM   the replay differs from the recording\n");
            return Ok(Exit::Nondeterminism);
        }
        inputs += replay_result.inputs;
        outputs += replay_result.outputs;
        if recording.contents.is_truncated {
            out.note(format_args!(
                "note: {} ends with a partial entry, because its process was killed",
                recording.path.display()
            ));
        }
    }
    let noun = if recordings.len() == 1 {
        "recording"
    } else {
        "recordings"
    };
    out.print(format_args!(
        "SAME   {} {noun}: {inputs} inputs gave the same {outputs} outputs, byte for byte\n",
        recordings.len()
    ));
    Ok(Exit::Success)
}
