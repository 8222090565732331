//! Recordings, read and replayed: what a real run did, step by step, in the simulator.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use scenarios::folder;
use scenarios::format::{Overrides, Scenario, Sources, read};
use scenarios::registry::Registry;
use scenarios::run::{Keys, PartRun, Seen, SeenFact, Witnessed};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::Moment;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Ended, Outcome, Output};
use sim_core::trace::MODEL_VERSION;
use udp::recording::{self, Entry, Recorded, Replayed};

/// How the files of recordings end.
const ENDING: &str = "recording";

/// The recordings that `path` names: itself, or those of a run folder, in the order of their names.
fn find(path: &Path) -> io::Result<Vec<PathBuf>> {
    let at = |error| folder::at(path, &error);
    if !path.exists() {
        let text = format!(
            "{}: there is no such run folder or recording",
            path.display()
        );
        return Err(io::Error::new(io::ErrorKind::NotFound, text));
    }
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    #[expect(clippy::disallowed_methods, reason = "what is found is sorted below")]
    let entries: io::Result<Vec<_>> = fs::read_dir(path).map_err(at)?.collect();
    let paths = entries.map_err(at)?.into_iter().map(|entry| entry.path());
    let mut found: Vec<PathBuf> = paths
        .filter(|path| path.extension().is_some_and(|ending| ending == ENDING))
        .collect();
    found.sort();
    if found.is_empty() {
        let text = format!(
            "{}: there is no recording of a real run in it (what `udp collect` makes has none: the nodes' folders do)",
            path.display()
        );
        return Err(io::Error::new(io::ErrorKind::NotFound, text));
    }
    Ok(found)
}

/// The recordings that `path` names, read, and notes about those of a folder in which nothing is.
///
/// # Errors
/// [`io::ErrorKind::NotFound`] if there is none; else if one cannot be read, or is of another version of Stormglass.
pub fn read_all(path: &Path) -> io::Result<(Vec<RecordingFile>, Vec<String>)> {
    let (mut recordings, mut notes) = (Vec::new(), Vec::new());
    for file in find(path)? {
        match RecordingFile::read(file) {
            Ok(recording) => recordings.push(recording),
            // Its process was killed before it did anything.
            Err(error) if path.is_dir() && error.kind() == io::ErrorKind::UnexpectedEof => {
                notes.push(format!("{error}; it is left out"));
            }
            Err(error) => return Err(error),
        }
    }
    if recordings.is_empty() {
        return Err(io::Error::new(
            io::ErrorKind::UnexpectedEof,
            notes.join("\n"),
        ));
    }
    Ok((recordings, notes))
}

/// A recording and where it was.
pub struct RecordingFile {
    /// Where it was.
    pub path: PathBuf,
    /// What it says.
    pub recorded: Recorded,
}

impl RecordingFile {
    fn read(path: PathBuf) -> io::Result<RecordingFile> {
        let recorded = recording::read(&path)?;
        let version = recorded.header.model_version;
        if version != MODEL_VERSION {
            let text = format!(
                "{}: recorded by another version of Stormglass (model version {version}; this is {MODEL_VERSION})",
                path.display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(RecordingFile { path, recorded })
    }

    /// The scenario that was run.
    ///
    /// # Errors
    /// If `registry` lacks its protocol.
    pub fn scenario(&self, sources: &mut Sources, registry: &Registry) -> io::Result<Scenario> {
        let header = &self.recorded.header;
        // A recording from a bundle is untrusted, so its files are looked up in the bundle.
        let is_bundled = self
            .path
            .with_file_name(scenarios::bundle::VERSIONS)
            .exists();
        let beside = if is_bundled {
            &self.path
        } else {
            Path::new(&header.file)
        };
        let place = beside.with_file_name("recorded.ron");
        let source = sources.add(place.display().to_string(), header.scenario.as_str());
        let reading = read(sources, source, &Overrides::default(), registry.entries());
        reading.scenario.ok_or_else(|| {
            let text = format!(
                "{}: the scenario in it cannot be read here (was it made by another program?)",
                self.path.display()
            );
            io::Error::new(io::ErrorKind::InvalidData, text)
        })
    }

    /// Feeds it to the same protocol. A witness is shown what properties see.
    pub fn replay(&self, scenario: &Scenario, keys: Keys, witness: Option<Witnessed>) -> Replayed {
        let part = self.recorded.header.part.clone();
        let mut engine = scenarios::run::live(scenario, part, keys, witness);
        recording::replay(&self.recorded, engine.as_mut())
    }

    /// How the run ended here, as far as it is recorded.
    fn end(&self) -> Option<End> {
        match self.recorded.entries.last() {
            Some(Entry::Ended(ended, quiet)) => Some((*ended, *quiet)),
            _ => None,
        }
    }

    /// How often something was said in it.
    fn said(&self) -> usize {
        let outputs = self.recorded.entries.iter().map(|entry| match entry {
            Entry::Did(outputs) => outputs.as_slice(),
            _ => &[],
        });
        let said = outputs
            .flatten()
            .filter(|output| matches!(output, Output::Said(..)));
        said.count()
    }

    /// Who is known to have crashed in it.
    fn crashed(&self) -> BTreeSet<NodeId> {
        let mut down = BTreeSet::new();
        for entry in &self.recorded.entries {
            let Entry::Did(outputs) = entry else { continue };
            for output in outputs {
                match output {
                    Output::Crashed(node, _) => down.insert(*node),
                    Output::Life(node, _) => down.remove(node),
                    _ => false,
                };
            }
        }
        down
    }
}

/// How a run ended: why, and since when all was quiet, if it was.
type End = (Ended, Option<SimTime>);

/// What is wrong with these recordings as those of one run, if something is.
#[must_use]
pub fn mixed(scenario: &Scenario, recordings: &[RecordingFile]) -> Option<String> {
    let mut lives: BTreeMap<(&BTreeSet<NodeId>, u64), &Path> = BTreeMap::new();
    let mut missing: BTreeSet<NodeId> = (0..scenario.nodes).map(NodeId).collect();
    for recording in recordings {
        let part = &recording.recorded.header.part;
        if let Some(node) = part.here.iter().find(|node| node.0 >= scenario.nodes) {
            return Some(format!(
                "{}: the scenario has no {node}",
                recording.path.display()
            ));
        }
        if let Some(other) = lives.insert((&part.here, part.base), &recording.path) {
            return Some(format!(
                "{} and {} are of the same life of the same node: one run is judged at a time",
                other.display(),
                recording.path.display()
            ));
        }
        missing.retain(|node| !part.here.contains(node));
    }
    let first = missing.first()?;
    Some(format!(
        "the recording of {first} is missing ({} of {} nodes are): a run is judged whole",
        missing.len(),
        scenario.nodes
    ))
}

/// Replays all recordings of a run and puts them together. `keys` are those with which the nodes lived.
///
/// # Errors
/// The first output that was different this time, with its file.
pub fn gather(
    scenario: &Scenario,
    recordings: &[RecordingFile],
    keys: &Keys,
) -> Result<Outcome, String> {
    let mut parts = Vec::new();
    // Of a process that was killed the last life says how it ended.
    let mut ends: BTreeMap<&BTreeSet<NodeId>, (SimTime, Option<End>)> = BTreeMap::new();
    for recording in recordings {
        let witness = Witnessed::default();
        let replayed = recording.replay(scenario, keys.clone(), Some(witness.clone()));
        if let Some(different) = replayed.different {
            return Err(format!("{}: {different}", recording.path.display()));
        }
        let mut seen = witness.take();
        let part = &recording.recorded.header.part;
        if recording.end().is_none() {
            // The last turn may have been cut short: what it would have said nobody has heard.
            forget_unsaid(&mut seen, recording.said());
            // It was killed: whoever lived here crashed, whether a fault of the scenario did it or somebody else.
            let moment = Moment {
                at: replayed.outcome.at,
                event: part.base + replayed.outcome.events,
            };
            let known = recording.crashed();
            let crashed = part.here.iter().filter(|node| !known.contains(node));
            seen.extend(crashed.map(|node| Seen {
                moment,
                fact: SeenFact::Crashed(*node),
            }));
        }
        let end = ends.entry(&part.here).or_insert((part.since, None));
        if end.0 <= part.since {
            *end = (part.since, recording.end());
        }
        parts.push(PartRun {
            outcome: replayed.outcome,
            seen,
        });
    }
    let ends: Vec<Option<End>> = ends.into_values().map(|(_, end)| end).collect();
    let (ended, quiet_since) = together(&ends);
    let whole = scenario.nodes as usize == recordings[0].recorded.header.part.here.len();
    Ok(match <[PartRun; 1]>::try_from(parts) {
        Ok([only]) if whole => only.outcome,
        Ok([only]) => scenarios::run::join(scenario, vec![only], ended, quiet_since),
        Err(parts) => scenarios::run::join(scenario, parts, ended, quiet_since),
    })
}

/// Leaves as much of what was seen as comes before anything that was not said.
fn forget_unsaid(seen: &mut Vec<Seen>, said: usize) {
    let mut indicated = seen
        .iter()
        .enumerate()
        .filter(|(_, seen)| matches!(seen.fact, SeenFact::Indicated(..)));
    if let Some((first, _)) = indicated.nth(said) {
        seen.truncate(first);
    }
}

/// How a run ended as a whole. A process that stays down has nothing more to say.
fn together(ends: &[Option<End>]) -> End {
    let known: Vec<End> = ends.iter().flatten().copied().collect();
    let any = |wanted: Ended| known.iter().any(|(ended, _)| *ended == wanted);
    for worst in [Ended::Panicked, Ended::Memory, Ended::Events] {
        if any(worst) {
            return (worst, None);
        }
    }
    let quiet = known
        .iter()
        .map(|(_, quiet)| *quiet)
        .collect::<Option<Vec<_>>>();
    let quiet = quiet.and_then(|quiet| quiet.into_iter().max());
    let ended = if !known.is_empty() && known.iter().all(|(ended, _)| *ended == Ended::Quiescent) {
        Ended::Quiescent
    } else {
        Ended::Time
    };
    (ended, quiet)
}
