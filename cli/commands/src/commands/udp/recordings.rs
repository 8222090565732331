//! Reads the recordings of a real run, and checks them as one run.

use std::cmp::Reverse;
use std::io;
use std::path::PathBuf;

use cluster::{
    CheckOptions, CheckedRun, RecordingFile, ReplayError, check_recordings, consistency_error,
    read_recordings,
};
use format::{Scenario, Sources, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::plan::require_program;
use frontend::progress::Progress;
use kernel::id::NodeId;
use kernel::time::SimTime;
use registry::Registry;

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
    pub(super) sources: Sources,
    pub(super) scenario: Scenario,
    pub(super) checked: CheckedRun,
    /// See [`RecordingFile::cut`].
    pub(super) cut: Option<(SimTime, NodeId)>,
}

/// Returns the scenario that all recordings share, as the latest release among them resolved it.
fn common_scenario(
    sources: &mut Sources,
    registry: &Registry,
    received: Trust,
    recordings: &[RecordingFile],
) -> Result<Scenario, Error> {
    let newest = recordings.iter().min_by_key(|it| Reverse(it.header.model_version));
    let newest = newest.expect("a run should have a recording");
    let mut scenario = newest.scenario(sources, registry, received).map_err(scenario_error)?;
    scenario.skip_for_real_time();
    for other in recordings.iter().filter(|it| it.header.scenario != newest.header.scenario) {
        // Each release chooses its own `stop.at` for a file that states none.
        if other.header.model_version < newest.header.model_version {
            let earlier = other.scenario(&mut Sources::new(), registry, received);
            let mut earlier = earlier.map_err(scenario_error)?;
            earlier.environment.stop.at = scenario.stop.at;
            if earlier.text() == scenario.text() {
                continue;
            }
        }
        return Err(Error::usage(format!(
            "{} and {} belong to different scenarios; collect one run at a time",
            newest.path.display(),
            other.path.display()
        )));
    }
    Ok(scenario)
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
    let mut sources = Sources::new();
    let scenario = common_scenario(&mut sources, registry, received, recordings)?;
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
    let cut = recordings.iter().find_map(RecordingFile::cut);
    Ok(Collected { sources, scenario, checked: checked.map_err(describe)?, cut })
}
