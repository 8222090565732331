//! Loads the recordings of a real run and replays them in the simulator.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use engine::sim::{Output, StopReason};
use engine::trace::MODEL_VERSION;
use format::{Overrides, Scenario, Sources, Trust, read};
use kernel::id::NodeId;
use kernel::property::{CrashKind, Moment};
use kernel::protocol_spec::FaultModel;
use kernel::time::SimTime;
use registry::Registry;
use run::storage::run_directory;
use run::{DistributedRun, EncodedObservation, PartRun, RecordedObservation, SharedHistory};
use udp::recording::{self, Entry, ParsedRecording, ReplayResult};

use crate::timeline::end_of;

/// File extension of recordings.
const EXTENSION: &str = "recording";

/// Returns `path` if it is a file, or the recordings in that run directory, sorted by name.
fn find_recordings(path: &Path) -> io::Result<Vec<PathBuf>> {
    let with_path = |error| run_directory::error_with_path(path, &error);
    if !path.exists() {
        let text = format!("{}: no such run directory or recording", path.display());
        return Err(io::Error::new(io::ErrorKind::NotFound, text));
    }
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    #[expect(clippy::disallowed_methods, reason = "the entries are sorted below")]
    let entries: io::Result<Vec<_>> = fs::read_dir(path).map_err(with_path)?.collect();
    let paths = entries.map_err(with_path)?.into_iter().map(|entry| entry.path());
    let mut recording_paths: Vec<PathBuf> = paths
        .filter(|path| path.extension().is_some_and(|extension| extension == EXTENSION))
        .collect();
    recording_paths.sort();
    if recording_paths.is_empty() {
        let text = format!("{}: no recording of a real run found", path.display());
        return Err(io::Error::new(io::ErrorKind::NotFound, text));
    }
    Ok(recording_paths)
}

/// Reads the recording at `path`, or all recordings in that directory. Also returns a note for each
/// empty recording that was skipped.
///
/// # Errors
/// Returns [`io::ErrorKind::NotFound`] if there is no recording. Also fails if a recording is
/// unreadable or comes from another version of Stormglass.
pub fn read_recordings(path: &Path) -> io::Result<(Vec<RecordingFile>, Vec<String>)> {
    let mut recordings = Vec::new();
    let mut notes = Vec::new();
    for file in find_recordings(path)? {
        match RecordingFile::read(file) {
            Ok(recording) => recordings.push(recording),
            // The process was killed before it did anything.
            Err(error) if path.is_dir() && error.kind() == io::ErrorKind::UnexpectedEof => {
                notes.push(format!("{error}; skipping it"));
            }
            Err(error) => return Err(error),
        }
    }
    if recordings.is_empty() {
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, notes.join("\n")));
    }
    Ok((recordings, notes))
}

/// A parsed recording and its path.
pub struct RecordingFile {
    /// Path of the file.
    pub path: PathBuf,
    /// The parsed contents.
    pub contents: ParsedRecording,
}

impl RecordingFile {
    fn read(path: PathBuf) -> io::Result<RecordingFile> {
        let contents = recording::read(&path)?;
        let version = contents.header.model_version;
        if version != MODEL_VERSION {
            let text = format!(
                "{}: recorded by another version of Stormglass (model version {version}; this is \
                 {MODEL_VERSION})",
                path.display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(RecordingFile { path, contents })
    }

    /// Parses the recorded scenario.
    ///
    /// # Errors
    /// Fails if `registry` does not contain the scenario's protocol.
    pub fn scenario(
        &self,
        sources: &mut Sources,
        registry: &Registry,
        trust: Trust,
    ) -> io::Result<Scenario> {
        let header = &self.contents.header;
        // A recording from a bundle is untrusted, so the scenario's data files are looked up in the
        // bundle, not at the recorded path.
        let is_bundled = self.path.with_file_name(run::storage::bundle::MANIFEST_FILE).exists();
        let base_path = if is_bundled { &self.path } else { Path::new(&header.file) };
        let scenario_path = base_path.with_file_name("recorded.ron");
        let source =
            sources.add_with_trust(scenario_path.display().to_string(), &header.scenario, trust);
        let read_result = read(sources, source, &Overrides::default(), registry.entries());
        read_result.scenario.ok_or_else(|| {
            let problem = match read_result.unloaded_files.is_empty() {
                true => {
                    "cannot load the recorded scenario (was it recorded by a different program?)"
                }
                false => {
                    "the recorded scenario would start a program; if you trust it, pass \
                     `--allow-programs`"
                }
            };
            let text = format!("{}: {problem}", self.path.display());
            io::Error::new(io::ErrorKind::InvalidData, text)
        })
    }

    /// Replays the recording against the same protocol. If `history` is given, the observations for
    /// the checkers are collected in it.
    pub fn replay(&self, scenario: &Scenario, history: Option<SharedHistory>) -> ReplayResult {
        let instance = self.contents.header.instance.clone();
        let mut engine = run::real_time_engine(scenario, instance, history);
        recording::replay(&self.contents, engine.as_mut())
    }

    /// Returns a sentence for each restart, crash and interruption of the process.
    #[must_use]
    pub fn lifecycle(&self, scenario: &Scenario) -> Vec<String> {
        let instance = &self.contents.header.instance;
        let entries = &self.contents.entries;
        let nodes: Vec<String> = instance.local_nodes.iter().map(NodeId::to_string).collect();
        let nodes = nodes.join(", ");
        let time = |at: SimTime| at.since(SimTime::ZERO).rounded();
        let mut events = Vec::new();
        for entry in entries {
            match entry {
                Entry::Started(states) if states.iter().any(|it| it.incarnation > 0) => {
                    let model = match scenario.fault_model() {
                        FaultModel::CrashRecovery => "",
                        _ => "; a restart is outside the protocol's fault model",
                    };
                    let at = time(instance.start_time);
                    events.push(format!(
                        "{nodes} restarted at {at}, and skipped the requests that were due while \
                         it was down{model}"
                    ));
                }
                Entry::Interrupted(at) => {
                    events.push(format!("{nodes} was stopped at {}", time(*at)))
                }
                _ => (),
            }
        }
        if self.end().is_none() {
            let at = time(end_of(&self.contents).max(instance.start_time));
            events.push(format!("{nodes} crashed or was killed after its last event at {at}"));
        }
        events
    }

    /// Returns the recorded end of the run, if any.
    fn end(&self) -> Option<RecordedEnd> {
        match self.contents.entries.last() {
            Some(Entry::Ended(stop_reason, idle_since)) => Some((*stop_reason, *idle_since)),
            _ => None,
        }
    }

    /// Returns the number of recorded indications.
    fn indication_count(&self) -> usize {
        let outputs = self.contents.entries.iter().map(|entry| match entry {
            Entry::Outputs(outputs) => outputs.as_slice(),
            _ => &[],
        });
        let indications =
            outputs.flatten().filter(|output| matches!(output, Output::Indicated(..)));
        indications.count()
    }

    /// Returns the nodes that are recorded as crashed and not restarted.
    fn crashed_nodes(&self) -> BTreeSet<NodeId> {
        let mut down = BTreeSet::new();
        for entry in &self.contents.entries {
            let Entry::Outputs(outputs) = entry else {
                continue;
            };
            for output in outputs {
                match output {
                    Output::Crashed(node, _) => down.insert(*node),
                    Output::Restarted(node, _) => down.remove(node),
                    _ => false,
                };
            }
        }
        down
    }
}

/// The stop reason of a run and the time at which it became idle, if it did.
type RecordedEnd = (StopReason, Option<SimTime>);

/// Returns an error message unless the recordings form exactly one complete run.
#[must_use]
pub fn consistency_error(scenario: &Scenario, recordings: &[RecordingFile]) -> Option<String> {
    let mut runs = recordings
        .iter()
        .filter_map(|it| Some((it.contents.header.alignment?.run, it.path.display())));
    if let Some((run, path)) = runs.next()
        && let Some((_, other)) = runs.find(|(other, _)| *other != run)
    {
        return Some(format!(
            "{path} and {other} belong to different runs; instead of the directory, pass the \
             recordings of one run"
        ));
    }
    let mut incarnations: BTreeMap<(&BTreeSet<NodeId>, u64), &Path> = BTreeMap::new();
    let mut missing: BTreeSet<NodeId> = (0..scenario.nodes).map(NodeId).collect();
    for recording in recordings {
        let instance = &recording.contents.header.instance;
        if let Some(node) = instance.local_nodes.iter().find(|node| node.0 >= scenario.nodes) {
            return Some(format!("{}: the scenario has no {node}", recording.path.display()));
        }
        if let Some(other) =
            incarnations.insert((&instance.local_nodes, instance.number_offset), &recording.path)
        {
            return Some(format!(
                "{} and {} record the same incarnation of the same node: only one run can be \
                 checked at a time",
                other.display(),
                recording.path.display()
            ));
        }
        missing.retain(|node| !instance.local_nodes.contains(node));
    }
    let first = missing.first()?;
    Some(format!(
        "the recording of {first} is missing ({} of {} nodes have none): checking a run requires \
         the recordings of all nodes",
        missing.len(),
        scenario.nodes
    ))
}

/// Replays all recordings of a run.
///
/// # Errors
/// Returns the first divergence, with the path of its recording.
pub fn replay_recordings(
    scenario: &Scenario,
    recordings: &[RecordingFile],
) -> Result<DistributedRun, String> {
    let mut parts = Vec::new();
    // If a process was restarted, its last incarnation determines how it ended.
    let mut ends: BTreeMap<&BTreeSet<NodeId>, (SimTime, Option<RecordedEnd>)> = BTreeMap::new();
    for recording in recordings {
        let history = SharedHistory::default();
        let replayed = recording.replay(scenario, Some(history.clone()));
        if let Some(divergence) = replayed.divergence {
            return Err(format!("{}: {divergence}", recording.path.display()));
        }
        let mut observations = history.take();
        let instance = &recording.contents.header.instance;
        if recording.end().is_none() {
            // The process may have been killed during its last loop iteration. Drop the indications
            // that the replay produced but the original process never recorded.
            truncate_unrecorded(&mut observations, recording.indication_count());
            // The process was killed, by an injected fault or externally, so all of its nodes
            // crashed.
            let moment = Moment {
                at: replayed.outcome.end_time,
                event: instance.number_offset + replayed.outcome.events,
            };
            let known = recording.crashed_nodes();
            let crashed = instance.local_nodes.iter().filter(|node| !known.contains(node));
            observations.extend(crashed.map(|node| RecordedObservation {
                moment,
                observation: EncodedObservation::Crashed(*node, CrashKind::Permanent),
            }));
        }
        let end = ends.entry(&instance.local_nodes).or_insert((instance.start_time, None));
        if end.0 <= instance.start_time {
            *end = (instance.start_time, recording.end());
        }
        parts.push(PartRun { outcome: replayed.outcome, observations });
    }
    let ends: Vec<Option<RecordedEnd>> = ends.into_values().map(|(_, end)| end).collect();
    let (stop_reason, idle_since) = combine_ends(&ends);
    Ok(DistributedRun { parts, stop_reason, idle_since })
}

/// Truncates the observations at the first indication that was not recorded.
fn truncate_unrecorded(observations: &mut Vec<RecordedObservation>, indications: usize) {
    let mut indicated = observations.iter().enumerate().filter(|(_, observations)| {
        matches!(observations.observation, EncodedObservation::Indicated(..))
    });
    if let Some((first, _)) = indicated.nth(indications) {
        observations.truncate(first);
    }
}

/// Combines the stop reasons and idle times of all processes into those of the whole run. Ignores
/// processes that stayed down.
fn combine_ends(ends: &[Option<RecordedEnd>]) -> RecordedEnd {
    let known: Vec<RecordedEnd> = ends.iter().flatten().copied().collect();
    let has_reason =
        |reason: StopReason| known.iter().any(|(stop_reason, _)| *stop_reason == reason);
    for worst in
        [StopReason::Panicked, StopReason::Memory, StopReason::Events, StopReason::Violation]
    {
        if has_reason(worst) {
            return (worst, None);
        }
    }
    let idle_since = known.iter().map(|(_, idle_since)| *idle_since).collect::<Option<Vec<_>>>();
    let idle_since = idle_since.and_then(|idle_since| idle_since.into_iter().max());
    let stop_reason = if !known.is_empty()
        && known.iter().all(|(stop_reason, _)| *stop_reason == StopReason::Quiescent)
    {
        StopReason::Quiescent
    } else {
        StopReason::Time
    };
    (stop_reason, idle_since)
}
