//! `stormglass replay`: the recorded inputs of a real run, fed to the same protocol in the simulator.

use std::path::{Path, PathBuf};

use clap::Args;
use cluster::read_all;
use scenarios::bundle::{has_recordings, is_bundle, unpack};
use scenarios::format::Sources;
use scenarios::registry::Registry;

use super::keyed::Keyed;
use super::unread;
use crate::build::tell_other;
use crate::bundle::{done_again, tell};
use crate::exit::Exit;
use crate::out::Out;

/// `stormglass replay`
#[derive(Clone, Debug, Args)]
pub struct ReplayArgs {
    /// The folder of a real run, a recording, a bundle, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    /// The keys that were used, if any, and who was where
    #[command(flatten)]
    pub keyed: Keyed,
    /// Where run folders are
    #[arg(short, long, value_name = "DIR", default_value = "runs")]
    pub out: PathBuf,
}

/// Does a simulated run again that was handed over.
fn simulated(out: Out, registry: &Registry, folder: &Path) -> Exit {
    let here = done_again(registry, folder);
    if tell(out, folder, here.as_deref()) {
        out.answer("SAME   a simulated run, event by event\n");
        return Exit::Held;
    }
    out.answer("DIFFERENT   another build of this program may do another run\n");
    Exit::Nondeterminism
}

/// Replays a run and compares every output.
pub fn replay(out: Out, registry: &Registry, args: &ReplayArgs) -> Exit {
    let mut path = if args.run == "latest" {
        scenarios::folder::latest(&args.out)
    } else {
        PathBuf::from(&args.run)
    };
    if is_bundle(&path) {
        path = match unpack(&args.out, &path) {
            Ok(folder) => folder,
            Err(error) => {
                out.complain(format_args!("error: {error}"));
                return Exit::Io;
            }
        };
        // What was simulated has no recording, and needs none.
        if !has_recordings(&path) {
            return simulated(out, registry, &path);
        }
    }
    let (recordings, notes) = match read_all(&path) {
        Ok(read) => read,
        Err(error) => {
            out.complain(format_args!("error: {error}"));
            if error.kind() == std::io::ErrorKind::NotFound {
                out.complain("`stormglass udp run FILE` records one");
            }
            return unread(&error);
        }
    };
    for note in notes {
        out.note(format_args!("note: {note}"));
    }
    let (mut inputs, mut outputs) = (0, 0);
    for recording in &recordings {
        let mut sources = Sources::new();
        let scenario = match recording.scenario(&mut sources, registry) {
            Ok(scenario) => scenario,
            Err(error) => {
                out.complain(format_args!("error: {error}"));
                return Exit::Io;
            }
        };
        let part = &recording.recorded.header.part;
        if let Some(node) = part.here.iter().find(|node| node.0 >= scenario.nodes) {
            let path = recording.path.display();
            out.complain(format_args!(
                "error: {path}: the scenario in it has no {node}"
            ));
            return Exit::Io;
        }
        let keys = match args
            .keyed
            .of_recording(&scenario, &recording.recorded.header)
        {
            Ok(keys) => keys,
            Err(error) => {
                out.complain(format_args!("error: {error}"));
                return Exit::Usage;
            }
        };
        let replayed = recording.replay(&scenario, keys, None);
        if let Some(different) = replayed.different {
            tell_other(out, &recording.path);
            out.answer(format_args!("{}: {different}\n", recording.path.display()));
            out.answer("NONDETERMINISM   the protocol did not do again what it did\n");
            return Exit::Nondeterminism;
        }
        inputs += replayed.inputs;
        outputs += replayed.outputs;
        if recording.recorded.torn {
            out.note(format_args!(
                "note: {} ends in the middle of an entry: its process was killed there",
                recording.path.display()
            ));
        }
    }
    let plural = if recordings.len() == 1 {
        "recording"
    } else {
        "recordings"
    };
    out.answer(format_args!(
        "SAME   {} {plural}: {inputs} inputs gave the same {outputs} outputs, byte for byte\n",
        recordings.len()
    ));
    Exit::Held
}
