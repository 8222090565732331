//! `stormglass udp collect --scenario`: checks the recordings of hosted nodes.

use std::path::Path;

use cluster::{HostedRun, RecordingFile, ReplayError, ScenarioFile, consistency_error};
use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::overrides::OverrideArgs;
use frontend::plan;
use registry::Registry;
use run::storage::Unfinished;
use run::storage::run_directory::RunDirectory;

use super::recordings::{Collected, check_with, scenario_error};

/// Converts the recordings into a new run directory, and checks them against the scenario `file`.
pub(super) fn check(
    out: Console,
    registry: &Registry,
    received: Trust,
    recordings: &[RecordingFile],
    file: &Path,
    runs_dir: &Path,
) -> Result<(Collected, RunDirectory, Unfinished), Error> {
    let (sources, planned) =
        plan::plan_node(out, registry, received, file, &OverrideArgs::default())?;
    let scenario = &planned.scenario;
    let run = HostedRun::new(recordings, scenario.nodes).map_err(scenario_error)?;
    if let Some(message) = consistency_error(scenario, recordings) {
        return Err(Error::usage(message));
    }
    let dir = RunDirectory::for_udp(runs_dir, scenario).map_err(Error::io)?;
    let unfinished = Unfinished::adopt(&dir);
    let file = ScenarioFile { path: &planned.file, sources: &sources };
    let pairs = run.convert(scenario, file, &dir).map_err(scenario_error)?;
    let (converted, originals): (Vec<RecordingFile>, Vec<&RecordingFile>) =
        pairs.into_iter().unzip();
    if converted.is_empty() {
        return Err(Error::usage("no node has booted in these recordings"));
    }
    let original = |path: &Path| {
        let index = converted.iter().position(|it| it.path == path);
        index.map_or(path, |it| &originals[it].path).to_owned()
    };
    let describe = |error: ReplayError| match error {
        ReplayError::Io(error) => Error::io(error),
        ReplayError::UnsentMessage { path, sender, at } => {
            Error::usage(ReplayError::UnsentMessage { path: original(&path), sender, at })
        }
        ReplayError::Divergence(path, divergence) => Error::usage(format!(
            "{}: recorded by another version of the protocol, or with other settings or links than \
             {} over {} in {}; the replay differs at {}",
            original(&path).display(),
            scenario.protocol_name,
            scenario.links.name(),
            planned.file,
            divergence.time.rounded()
        )),
    };
    let collected = check_with(out, registry, received, &converted, &describe)?;
    Ok((collected, dir, unfinished))
}
