//! Finding and reading scenario files.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use format::stored::migrate_file;
use format::{BYTES_MAX, FAILURES_EXTENSION, Trust, closest_match};
use registry::{LibraryFile, Registry};
use run::storage::bundle::{MANIFEST_FILE, is_bundle, unpack};
use run::storage::run_directory::{RESOLVED, resolve_latest};

use crate::error::Error;
use crate::exit::Exit;

/// The kind of a path on the command line.
///
/// The user consents to a program by naming a scenario. The content of a file therefore never
/// affects its kind: a scenario that is named `bug.zip` is a damaged bundle.
#[derive(Clone, Copy, Debug)]
enum Input<'r> {
    /// `-`.
    Stdin,
    /// The name of a built-in scenario, if no file has that name.
    BuiltIn(&'r LibraryFile),
    /// A `.ron` file.
    Scenario,
    /// A directory, which may contain scenarios or results.
    Directory,
    /// A `.zip` file.
    Bundle,
    /// Any other file, such as a trace or a recording.
    Other,
}

impl<'r> Input<'r> {
    fn classify(registry: &'r Registry, path: &Path) -> Input<'r> {
        if path.as_os_str() == "-" {
            Input::Stdin
        } else if is_bundle(path) {
            Input::Bundle
        } else if path.is_dir() {
            Input::Directory
        } else if !path.exists()
            && let Some(file) = find_in_library(registry, path)
        {
            Input::BuiltIn(file)
        } else if path.extension().is_some_and(|it| it == "ron") {
            Input::Scenario
        } else {
            Input::Other
        }
    }
}

/// A scenario that a command is about to read.
#[derive(Clone, Debug)]
pub struct ScenarioFile {
    /// The file, the name of a built-in scenario, or `-` for standard input.
    pub path: PathBuf,
    /// Whether the scenario may start programs.
    pub trust: Trust,
    /// The bundle from which the file was unpacked.
    pub bundle: Option<PathBuf>,
}

impl ScenarioFile {
    /// Resolves a path on the command line. A bundle is unpacked below `runs_dir`. Everything but
    /// the user's own scenarios has the trust `received`.
    ///
    /// # Errors
    /// Fails for a bundle if it is damaged, or if the command has no `runs_dir`.
    pub fn named(
        registry: &Registry,
        received: Trust,
        runs_dir: Option<&Path>,
        path: &Path,
    ) -> Result<ScenarioFile, Error> {
        let (path, trust) = match Input::classify(registry, path) {
            Input::Bundle => return ScenarioFile::unpack(received, runs_dir, path),
            Input::BuiltIn(file) if is_shadowed(file) => (Path::new(file.path), received),
            Input::BuiltIn(file) => (Path::new(file.path), Trust::NamedByUser),
            Input::Other => (path, received),
            Input::Scenario | Input::Directory if is_part_of_results(path) => (path, received),
            Input::Scenario | Input::Directory | Input::Stdin => (path, Trust::NamedByUser),
        };
        Ok(ScenarioFile { path: resolve_latest(path), trust, bundle: None })
    }

    fn unpack(trust: Trust, runs_dir: Option<&Path>, bundle: &Path) -> Result<ScenarioFile, Error> {
        let Some(runs_dir) = runs_dir else {
            return Err(Error::usage(format!(
                "{}: this command does not read bundles; extract the archive, and pass its \
                 {RESOLVED}",
                bundle.display()
            )));
        };
        let path = unpack(runs_dir, bundle).map_err(Error::read)?.join(RESOLVED).to_path_buf();
        Ok(ScenarioFile { path, trust, bundle: Some(bundle.to_owned()) })
    }
}

/// Returns whether a scenario file is part of an unpacked bundle.
pub fn is_in_bundle(path: &Path) -> bool {
    enclosing_bundle(path).is_some()
}

/// Returns the directory of the unpacked bundle that contains a path, if one does.
pub fn enclosing_bundle(path: &Path) -> Option<PathBuf> {
    let path = dunce::canonicalize(path).ok()?;
    path.ancestors().find(|dir| dir.join(MANIFEST_FILE).exists()).map(Path::to_owned)
}

/// Returns whether naming a file on the command line does not consent to its programs.
pub fn needs_consent(path: &Path) -> bool {
    path.is_file() && (path.extension().is_none_or(|it| it != "ron") || is_part_of_results(path))
}

/// Returns whether a different file on disk would be read in place of a built-in scenario.
fn is_shadowed(file: &LibraryFile) -> bool {
    let path = Path::new(file.path);
    path.exists() && !(path.is_file() && read_data(path).is_ok_and(|it| it == file.text))
}

/// Returns whether a path is the scenario of a run, or is inside a sweep or an unpacked bundle.
fn is_part_of_results(path: &Path) -> bool {
    let holds_results =
        |dir: &Path| [MANIFEST_FILE, "sweep.json"].iter().any(|it| dir.join(it).exists());
    path.ends_with(RESOLVED)
        || dunce::canonicalize(path).is_ok_and(|it| it.ancestors().any(holds_results))
}

/// Resolves each of `paths` with [`ScenarioFile::named`], and removes duplicates. Directories are
/// searched recursively in name order. The files that are found among the outputs of Stormglass
/// have the trust `received`.
///
/// # Errors
/// Fails if a directory or a bundle cannot be read.
pub fn find_scenario_files(
    registry: &Registry,
    received: Trust,
    runs_dir: Option<&Path>,
    paths: &[PathBuf],
) -> Result<Vec<ScenarioFile>, Error> {
    let mut files = Vec::new();
    for path in paths {
        let named = ScenarioFile::named(registry, received, runs_dir, path)?;
        if named.path.is_dir() {
            collect_scenario_files(&named.path, named.trust, received, &mut files)?;
        } else {
            files.push(named);
        }
    }
    let mut seen = BTreeSet::new();
    files.retain(|file| seen.insert(file.path.clone()));
    Ok(files)
}

/// Returns the built-in scenario with this name.
pub fn find_in_library<'a>(registry: &'a Registry, path: &Path) -> Option<&'a LibraryFile> {
    let name = path.to_str()?;
    registry.library().iter().find(|file| file.matches_name(name))
}

/// Returns whether an argument names a scenario file or a built-in scenario, and not saved results.
pub fn is_scenario(registry: &Registry, name: &str) -> bool {
    matches!(Input::classify(registry, Path::new(name)), Input::Scenario | Input::BuiltIn(_))
}

/// Returns the message for paths that contain no scenario.
pub fn no_scenarios_message(paths: &[PathBuf]) -> String {
    if let [dir] = paths
        && dir.join(RESOLVED).is_file()
    {
        return format!(
            "{} is a saved run; its scenario is {}",
            dir.display(),
            dir.join(RESOLVED).display()
        );
    }
    let paths: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
    format!("no scenario files (*.ron) found in {}", paths.join(", "))
}

/// Returns the error of `check` and `validate` for paths that contain no scenario.
pub fn nothing_to_check(paths: &[PathBuf]) -> Error {
    let message = format!("nothing to check: {}", no_scenarios_message(paths));
    Error::new(Exit::NothingToRun, message)
}

/// Returns the entries of a directory, sorted by name because directory order depends on the file
/// system.
pub fn sorted_entries(dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let paths: io::Result<Vec<PathBuf>> =
        fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths = paths.map_err(|error| Error::file(dir, error))?;
    paths.sort();
    Ok(paths)
}

fn collect_scenario_files(
    dir: &Path,
    trust: Trust,
    received: Trust,
    files: &mut Vec<ScenarioFile>,
) -> Result<(), Error> {
    // The scenarios in the results of a sweep are outputs, which may come from someone else.
    if dir.join("sweep.json").exists() && dir.join("runs.jsonl").exists() {
        return Ok(());
    }
    let entries = sorted_entries(dir)?;
    let is_output = dir.extension().is_some_and(|it| it == FAILURES_EXTENSION)
        || entries.iter().any(|it| is_result_file(it));
    let trust = if is_output { received } else { trust };
    for path in entries {
        // Skip symbolic links, which can form cycles, and the resolved scenarios in run
        // directories, which are outputs.
        let is_resolved_scenario = path.file_name().is_some_and(|name| name == RESOLVED);
        if path.is_symlink() || is_resolved_scenario {
            continue;
        } else if path.is_dir() {
            // Skip saved failures unless their directory is given explicitly. `check` runs them
            // together with their scenario.
            if path.extension().is_some_and(|extension| extension == FAILURES_EXTENSION) {
                continue;
            }
            collect_scenario_files(&path, trust, received, files)?;
        } else if path.extension().is_some_and(|extension| extension == "ron") {
            files.push(ScenarioFile { path, trust, bundle: None });
        }
    }
    Ok(())
}

/// Returns whether a file marks its directory as the output of a run or a sweep.
fn is_result_file(path: &Path) -> bool {
    [RESOLVED, MANIFEST_FILE, "sweep.json"].iter().any(|name| path.ends_with(name))
        || path.extension().is_some_and(|it| it == "recording")
        || is_sweep_shard(path)
}

/// Returns whether a file has the name of a sweep's shard.
pub fn is_sweep_shard(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with("part-") && name.ends_with(".jsonl")
}

/// Reads a scenario from `path`, or from standard input if `path` is `-`. Falls back to a built-in
/// scenario if the file does not exist.
///
/// # Errors
/// Returns a usage error for a missing or invalid file, and an I/O error if reading fails.
pub fn read_scenario(registry: &Registry, path: &Path) -> Result<String, Error> {
    let limit = BYTES_MAX as u64;
    let text = if path.as_os_str() == "-" {
        input::read(io::stdin().lock(), limit)
    } else {
        input::read_file(path, limit)
    };
    let error = match text {
        Ok(text) => return Ok(migrate_file(path, text)),
        Err(error) => error,
    };
    match (error.kind(), find_in_library(registry, path)) {
        (io::ErrorKind::NotFound, Some(file)) => Ok(file.text.to_owned()),
        (io::ErrorKind::NotFound, None) => Err(Error::usage(not_found_message(registry, path))),
        (io::ErrorKind::InvalidData | io::ErrorKind::FileTooLarge, _) => {
            Err(Error::usage(format!("{}: {error}", path.display())))
        }
        _ => Err(Error::file(path, error)),
    }
}

/// Reads a text file that a user may have edited.
///
/// # Errors
/// Fails if the file is unreadable, too large or no text.
pub fn read_data(path: &Path) -> io::Result<String> {
    input::read_file(path, input::DATA_BYTES_MAX)
}

/// Returns the message for a name that is neither a file nor a built-in scenario.
fn not_found_message(registry: &Registry, path: &Path) -> String {
    let name = path.display().to_string();
    let with_extension = format!("{name}.ron");
    if Path::new(&with_extension).is_file() {
        return format!("{name}: there is no such file (did you mean `{with_extension}`?)");
    }
    let files = registry.library().iter();
    let scenarios: Vec<_> = files.filter_map(LibraryFile::scenario_name).collect();
    if let Some((scenario, variant)) = name.split_once('/')
        && scenarios.contains(&scenario)
        && !variant.contains(['.', '/'])
    {
        return format!(
            "{name}: there is no such file (did you mean `{scenario} --variant {variant}`?)"
        );
    }
    if scenarios.is_empty() || name.contains(['.', '/']) {
        return format!("{name}: there is no such file");
    }
    let suggestion = closest_match(&name, scenarios);
    let suggestion = suggestion
        .map_or_else(String::new, |suggestion| format!(" (did you mean `{suggestion}`?)"));
    format!(
        "{name}: there is no such file or scenario{suggestion}; see `stormglass list scenarios`"
    )
}
