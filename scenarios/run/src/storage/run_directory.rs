//! The run directory, which holds the output files of a run.
//!
//! ```text
//! runs/eager-sender-crash/s42-5d1e0c/   id = seed + hash(resolved scenario, referenced files, model version)
//!   scenario.resolved.ron   settings filled in, parameters substituted; running this file reproduces the run
//!   report.txt              the printed report
//!   result.json             verdict, assertion results, metrics, fault counts, fingerprint, command to reproduce
//!   trace.bin               the trace (see `trace`); named `trace.part` during the run, or `trace.<pid>.part` if another
//!                           process is executing the same run
//!   metrics.csv             one row per metric
//!   inputs.json             hashes of the data files in the scenario's directory, if any; a bundle includes these
//!   host.json               wall-clock time and build identifier; the only nondeterministic file
//! runs/eager-sender-crash/udp-1/        a run over UDP
//! runs/eager-sender-crash/real-time-1/  a run of programs in real time
//! runs/latest -> …          runs/index.jsonl   one line per run
//! ```
//!
//! Files are written under a temporary name and then renamed, so readers never see a partial file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::path::{MAIN_SEPARATOR, Path, PathBuf};
use std::process;
use std::time::Duration;

use engine::trace::{MODEL_VERSION, Trace, TraceSink};
use format::Scenario;
use kernel::canonical::StableHasher;
use same_file::Handle;

use crate::Run;
use crate::report::RunReport;
use crate::storage::files::{INPUTS, TRACE};
use crate::storage::trace::{LoadedTrace, TraceError, TraceHeader, TraceReader, TraceWriter};
use crate::storage::{OutputPath, StoredReport, Unfinished, bundle};

pub use crate::storage::files::{REPORT, RESOLVED, RESULT, error_with_path};

/// File name of the index in the root directory, which has one line per run.
pub const INDEX: &str = "index.jsonl";
/// File name of the trace in progress.
const TRACE_PART: &str = "trace.part";
/// File name for data that depends on the host and the build rather than on the scenario.
const HOST: &str = "host.json";

/// Name of the link to the most recent run.
const LATEST: &str = "latest";
/// Prefix of the pointer file that is used for `latest` where symbolic links are unavailable.
const POINTER_PREFIX: &str = "stormglass run: ";

/// The directory of a run.
#[derive(Clone, Debug, derive_more::Deref)]
pub struct RunDirectory {
    root: PathBuf,
    /// The path relative to the root. It has forward slashes on every platform, because it appears
    /// in the index.
    id: String,
    #[deref]
    path: OutputPath,
}

impl RunDirectory {
    /// Returns the directory for a simulation, such as `eager-sender-crash/no-relay/s42-5d1e0c`.
    ///
    /// A run in real time cannot be repeated, so its files are the only record. It gets a new
    /// directory, which is created.
    ///
    /// # Errors
    /// Fails if that directory cannot be created.
    pub fn for_simulation(root: &Path, scenario: &Scenario) -> io::Result<RunDirectory> {
        if !scenario.protocol.nodes.is_reproducible() {
            return RunDirectory::create_numbered(root, scenario, "real-time", |path| path);
        }
        let mut hasher = StableHasher::default();
        hasher.write_bytes(scenario.identity().as_bytes());
        hasher.write_word(u64::from(MODEL_VERSION));
        let hash = format!("{:016x}", hasher.finish());
        let id = format!("{}/s{}-{}", scenario.name, scenario.seed, &hash[..6]);
        let path = OutputPath::named(root).join(&id);
        super::result_file::check_replaceable(&path)?;
        Ok(RunDirectory { root: root.to_owned(), path, id })
    }

    /// Creates the directory for a run over UDP. It is private, because it holds decrypted
    /// payloads.
    ///
    /// # Errors
    /// Fails if the directory cannot be created.
    pub fn for_udp(root: &Path, scenario: &Scenario) -> io::Result<RunDirectory> {
        RunDirectory::create_numbered(root, scenario, "udp", OutputPath::private)
    }

    /// Creates the first of `KIND-1`, `KIND-2` and so on that does not exist.
    fn create_numbered(
        root: &Path,
        scenario: &Scenario,
        kind: &str,
        restrict: fn(OutputPath) -> OutputPath,
    ) -> io::Result<RunDirectory> {
        let mut number = 1_u64;
        loop {
            let id = format!("{}/{kind}-{number}", scenario.name);
            let path = restrict(OutputPath::named(root).join(&id));
            match path.create_new_dir() {
                Ok(()) => return Ok(RunDirectory { root: root.to_owned(), id, path }),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
                Err(error) => return Err(error),
            }
        }
    }
}

/// The files of a run, ready to be written.
#[derive(Clone, Debug)]
pub struct RunFiles<'a> {
    /// The scenario that was run.
    pub scenario: &'a Scenario,
    /// The report.
    pub report: &'a RunReport,
    /// The run, for its metrics.
    pub run: &'a Run,
    /// Wall-clock duration of the run.
    pub wall_time: Duration,
    /// The build identifier of the executable.
    pub build: &'a str,
}

/// The result of writing a run directory.
#[derive(Debug)]
pub struct SavedRun {
    /// The run directory.
    pub path: OutputPath,
    /// Whether the directory has a trace.
    pub has_trace: bool,
    /// The error that prevented a recorded trace from being written completely.
    pub trace_error: Option<io::Error>,
    /// The last event in the trace, if the size limit truncated it.
    pub trace_full_at: Option<u64>,
    /// The last event in the trace, if it was truncated for any reason.
    pub trace_ends_at: Option<u64>,
}

/// Writes a run directory, including the trace if one was recorded. The other files
/// are written even if writing the trace fails.
///
/// # Errors
/// Fails on an I/O error. The message includes the path.
pub fn write(
    directory: &RunDirectory,
    files: &RunFiles<'_>,
    trace: io::Result<Option<TraceFile>>,
) -> io::Result<SavedRun> {
    directory.create_dir()?;
    let resolved = files.scenario.resolved_text_in(directory);
    directory.join(RESOLVED).write(resolved)?;
    let data_files = files.scenario.data_files().into_iter().filter(|it| it.is_own);
    let inputs: BTreeMap<_, _> =
        data_files.map(|it| (it.path_from(directory), it.content_hash())).collect();
    if inputs.is_empty() {
        directory.join(INPUTS).remove_file()?;
    } else {
        directory.join(INPUTS).write(serde_json::to_vec(&inputs)?)?;
    }
    let saved = write_results(directory, files, trace)?;
    append_to_index(directory, files.report)?;
    update_latest(&directory.root, directory)?;
    Ok(saved)
}

/// Writes a run's report, result, metrics and trace into an existing directory.
///
/// # Errors
/// Fails on an I/O error. The message includes the path.
pub fn write_results(
    directory: &OutputPath,
    files: &RunFiles<'_>,
    trace: io::Result<Option<TraceFile>>,
) -> io::Result<SavedRun> {
    write_report(directory, files.report)?;
    let mut metrics = String::from("metric,value\n");
    for (name, value) in files.run.metrics.columns() {
        let value = value.map(|value| value.to_string()).unwrap_or_default();
        metrics.push_str(&format!("{name},{value}\n"));
    }
    directory.join("metrics.csv").write(metrics)?;
    let full = |trace: &Option<TraceFile>| trace.as_ref()?.writer.size_limit_reached_at();
    let trace_full_at = trace.as_ref().ok().and_then(full);
    let end = |trace: &Option<TraceFile>| trace.as_ref()?.writer.truncated_at();
    let trace_ends_at = trace.as_ref().ok().and_then(end);
    let was_recorded = matches!(trace, Ok(Some(_)));
    let trace_error = match trace {
        Ok(Some(trace)) => trace.finish(directory, files.run.fingerprint).err(),
        // An earlier run may have left a trace.
        Ok(None) => {
            [TRACE, TRACE_PART].iter().find_map(|name| directory.join(name).remove_file().err())
        }
        Err(error) => Some(error),
    };
    let host = serde_json::json!({ "build": files.build, "wall_ms": files.wall_time.as_millis() });
    directory.join(HOST).write(format!("{host}\n"))?;
    Ok(SavedRun {
        path: directory.clone(),
        has_trace: was_recorded && trace_error.is_none(),
        trace_error,
        trace_full_at,
        trace_ends_at,
    })
}

/// Writes or replaces the report in a run's directory.
///
/// # Errors
/// Fails on an I/O error. The message includes the path.
pub fn write_report(directory: &OutputPath, report: &RunReport) -> io::Result<()> {
    directory.join(RESULT).write(StoredReport::new(report.clone()).to_json())?;
    directory.join(REPORT).write(report.to_string())
}

/// Reads the report of the run `name`, and also returns the path of its file.
///
/// # Errors
/// Fails if there is no such run, or if its result is unreadable.
pub fn read_report(root: &Path, name: &str) -> io::Result<(StoredReport, PathBuf)> {
    let (_, path) = read(root, name, RESULT)?;
    Ok((StoredReport::read(path.parent().unwrap_or(root))?, path))
}

/// Returns the build that wrote `file`, if its run directory records it.
#[must_use]
pub fn read_build_id(file: &Path) -> Option<String> {
    // A `.part` file comes from an interrupted run, so the `host.json` next to it may be from an
    // earlier run.
    if file.extension().is_some_and(|extension| extension == "part") {
        return None;
    }
    let host = fs::read(file.with_file_name(HOST)).ok()?;
    let host: serde_json::Value = serde_json::from_slice(&host).ok()?;
    Some(host.get("build")?.as_str()?.to_owned())
}

/// Appends the run to the index.
fn append_to_index(directory: &RunDirectory, report: &RunReport) -> io::Result<()> {
    let path = OutputPath::named(&directory.root).join(INDEX);
    let line = serde_json::json!({
        "run": directory.id,
        "scenario": report.scenario,
        "variant": report.variant,
        "seed": report.seed,
        "verdict": report.verdict,
        "fingerprint": report.fingerprint,
    });
    let mut file = path.append()?;
    // Use a single write, because other processes may append concurrently.
    file.write_all(format!("{line}\n").as_bytes()).map_err(|error| error_with_path(&path, &error))
}

/// Points `latest` at `directory`.
///
/// `latest` is a symbolic link where possible. On Windows, and on file systems without links, it is
/// a small file that holds the path. Use [`latest`] to follow either.
///
/// # Errors
/// Fails on an I/O error, or if `latest` is a file that Stormglass did not create.
pub fn update_latest(root: &Path, directory: &Path) -> io::Result<()> {
    let latest = OutputPath::named(root).join(LATEST);
    let target = directory.strip_prefix(root).unwrap_or(directory);
    // Query the entry only once, because a concurrent run may create the link at any time.
    let is_other_entry = fs::symlink_metadata(&latest).is_ok_and(|it| !it.is_symlink());
    if is_other_entry && read_pointer(&latest).is_none() {
        let error = io::Error::other("not a link created by Stormglass; refusing to replace it");
        return Err(error_with_path(&latest, &error));
    }
    #[cfg(unix)]
    if latest.link_to(target).is_ok() {
        return Ok(());
    }
    write_pointer(&latest, target)
}

/// Returns the path of the most recent run below `root`. The path need not exist.
#[must_use]
pub fn latest(root: &Path) -> PathBuf {
    let latest = root.join(LATEST);
    read_pointer(&latest).map_or(latest, |target| root.join(target))
}

/// Returns the directory of the most recent run below `root`, for writing. Its name is untrusted
/// input.
#[must_use]
pub fn latest_output(root: &Path) -> OutputPath {
    let latest = root.join(LATEST);
    let target = fs::read_link(&latest).ok().or_else(|| read_pointer(&latest));
    OutputPath::named(root).join(target.unwrap_or_else(|| LATEST.into()))
}

/// Replaces a link `latest` in a path with its target, so that later runs do not change its meaning.
#[must_use]
pub fn resolve_latest(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in path.components() {
        let entry = resolved.join(component);
        let is_link = component.as_os_str() == LATEST && entry.is_symlink();
        match is_link.then(|| fs::read_link(&entry)) {
            Some(Ok(target)) => resolved.push(target),
            _ => resolved = entry,
        }
    }
    // Joining the components changes the spelling of other paths.
    if resolved == path { path.to_owned() } else { resolved }
}

fn write_pointer(path: &OutputPath, target: &Path) -> io::Result<()> {
    let target = target.to_string_lossy().replace(MAIN_SEPARATOR, "/");
    path.write(format!("{POINTER_PREFIX}{target}\n"))
}

fn read_pointer(path: &Path) -> Option<PathBuf> {
    let text = fs::read_to_string(path).ok()?;
    Some(text.strip_prefix(POINTER_PREFIX)?.trim_end().into())
}

/// A trace file that is written during the run. It has a temporary name until it is complete.
pub struct TraceFile {
    writer: TraceWriter<File>,
    partial_path: OutputPath,
    /// A second handle that keeps the file locked until it is renamed.
    lock: File,
    /// Only a process that is killed leaves the partial file.
    unfinished: Unfinished,
}

impl TraceFile {
    /// Creates the trace file in the directory of a run.
    ///
    /// # Errors
    /// Fails on an I/O error. The message includes the path.
    pub fn create(directory: &OutputPath, header: &TraceHeader) -> io::Result<TraceFile> {
        let mut partial_path = directory.join(TRACE_PART);
        let mut file = partial_path.open_in_place()?;
        if !(file.try_lock().is_ok() && is_same_file(&file, &partial_path)) {
            // Another process is executing the same run. Use a separate file so that the writes do
            // not interleave.
            partial_path = partial_path.with_file_name(format!("trace.{}.part", process::id()));
            file = partial_path.open_in_place()?;
        }
        let unfinished = Unfinished::adopt(&partial_path);
        file.set_len(0).map_err(|error| error_with_path(&partial_path, &error))?;
        let lock = file.try_clone().map_err(|error| error_with_path(&partial_path, &error))?;
        let writer = TraceWriter::new(file, header)
            .map_err(|error| error_with_path(&partial_path, &error))?;
        Ok(TraceFile { writer, partial_path, lock, unfinished })
    }

    /// Sets the size in bytes at which recording stops.
    pub const fn set_size_limit(&mut self, bytes: u64) {
        self.writer.set_size_limit(bytes);
    }

    /// Returns the sink for the run's events.
    pub const fn sink(&mut self) -> &mut dyn TraceSink {
        &mut self.writer
    }

    /// Writes all events of an in-memory trace.
    pub fn write_trace(&mut self, trace: &Trace) {
        self.writer.write_trace(trace);
    }

    /// Finishes the file, and moves it to `directory`. An interrupted run is saved in another
    /// directory than the one in which it started.
    fn finish(self, directory: &OutputPath, fingerprint: u64) -> io::Result<()> {
        let TraceFile { writer, partial_path, lock, unfinished } = self;
        if let Err(error) = writer.finish(fingerprint) {
            // The complete chunks remain readable.
            unfinished.keep();
            return Err(error_with_path(&partial_path, &error));
        }
        let renamed = directory.join(TRACE).replace_with(unfinished);
        drop(lock);
        partial_path.with_file_name("").remove_empty_dir();
        renamed
    }
}

/// Reads a text file from a run directory and returns its content and path. `run` is a directory or
/// the word `latest`, which is resolved under `root`.
///
/// # Errors
/// Fails if the run or the file does not exist.
pub fn read(root: &Path, run: &str, name: &str) -> io::Result<(String, PathBuf)> {
    let directory = resolve_run(root, run)?;
    let path = directory.join(name);
    match fs::read_to_string(&path) {
        Ok(text) => Ok((text, path)),
        Err(error) if error.kind() == io::ErrorKind::NotFound || directory.is_file() => {
            let text = match (directory.is_dir(), run) {
                (false, "latest") => no_runs_message(root),
                (false, _) => format!("{run}: no such run directory"),
                (true, _) => format!(
                    "{}: `{name}` not found; expected the directory of a single run",
                    directory.display()
                ),
            };
            Err(io::Error::new(io::ErrorKind::NotFound, text))
        }
        Err(error) => Err(error_with_path(&path, &error)),
    }
}

/// Resolves `run` to a path. `run` is a directory, a file or the word `latest`, which is resolved
/// under `root`. If the file is a bundle, it is unpacked first.
fn resolve_run(root: &Path, run: &str) -> io::Result<PathBuf> {
    match Path::new(run) {
        _ if run == "latest" => Ok(latest(root)),
        path if bundle::is_bundle(path) => Ok(bundle::unpack(root, path)?.to_path_buf()),
        path => Ok(path.to_owned()),
    }
}

fn no_runs_message(root: &Path) -> String {
    format!("no runs in {} (create one with `stormglass run FILE`)", root.display())
}

/// Returns whether `path` still refers to `file`. Another process may have renamed the file after
/// finishing its trace.
fn is_same_file(file: &File, path: &Path) -> bool {
    let open = file.try_clone().and_then(Handle::from_file);
    matches!((open, Handle::from_path(path)), (Ok(open), Ok(at_path)) if open == at_path)
}

/// An open trace and its path.
pub struct OpenTrace {
    /// The trace reader.
    pub reader: TraceReader<BufReader<File>>,
    /// The path of the trace file.
    pub path: PathBuf,
}

/// Opens the trace of `run`, which is a run directory, a trace file or the word `latest`. The trace
/// of a killed run may be partial.
///
/// # Errors
/// Fails if there is no trace, or if the file is not a trace of this version. The message suggests
/// a fix.
pub fn open_trace(root: &Path, run: &str) -> io::Result<OpenTrace> {
    let mut path = resolve_run(root, run)?;
    let not_found = |text: String| io::Error::new(io::ErrorKind::NotFound, text);
    let display_path = path.display().to_string();
    if path.is_dir() {
        let complete = path.join(TRACE);
        let part = path.join(TRACE_PART);
        path = if complete.exists() { complete } else { part };
        if !path.exists() {
            let text = "this run has no trace (`--trace messages` or `--trace full` records one)";
            return Err(not_found(format!("{display_path}: {text}")));
        }
    }
    let file = File::open(&path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound if run == "latest" => not_found(no_runs_message(root)),
        io::ErrorKind::NotFound => {
            not_found(format!("{display_path}: no such run directory or trace file"))
        }
        _ => error_with_path(&path, &error),
    })?;
    // Windows enforces the writer's lock on readers too.
    if cfg!(windows) {
        if matches!(file.try_lock_shared(), Err(fs::TryLockError::WouldBlock)) {
            let text =
                "the run is in progress; on Windows, its trace can be read only after it ends";
            return Err(not_found(format!("{display_path}: {text}")));
        }
        let _ = file.unlock();
    }
    match TraceReader::new(BufReader::new(file)) {
        Ok(reader) => Ok(OpenTrace { reader, path }),
        Err(error) => Err(trace_io_error(&path, error)),
    }
}

/// Like [`open_trace`], but reads the whole trace into memory.
///
/// # Errors
/// Returns the errors of [`open_trace`] and [`TraceReader::read_all`].
pub fn read_trace(root: &Path, run: &str) -> io::Result<(LoadedTrace, PathBuf)> {
    let OpenTrace { reader, path } = open_trace(root, run)?;
    match reader.read_all() {
        Ok(loaded) => Ok((loaded, path)),
        Err(error) => Err(trace_io_error(&path, error)),
    }
}

/// Converts a trace read error to an I/O error that includes the path.
#[must_use]
pub fn trace_io_error(path: &Path, error: TraceError) -> io::Error {
    match error {
        TraceError::Io(error) => error_with_path(path, &error),
        error => io::Error::new(io::ErrorKind::InvalidData, format!("{}: {error}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_can_be_a_pointer_file() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        write_pointer(&OutputPath::named(root).join(LATEST), &Path::new("a").join("s1")).unwrap();
        assert_eq!(latest(root), root.join("a/s1"));

        OutputPath::named(root).join("b").create_dir().unwrap();
        update_latest(root, &root.join("b")).unwrap();
        assert!(same_file::is_same_file(latest(root), root.join("b")).unwrap());
    }

    #[test]
    #[cfg(unix)]
    fn concurrent_runs_can_create_latest() {
        let directory = tempfile::tempdir().unwrap();
        let roots = (0..300).map(|it| OutputPath::named(directory.path()).join(it.to_string()));
        let roots: Vec<OutputPath> = roots.collect();
        roots.iter().for_each(|root| root.join("run").create_dir().unwrap());
        let update = || roots.iter().try_for_each(|root| update_latest(root, &root.join("run")));
        std::thread::scope(|scope| {
            for thread in [(); 4].map(|()| scope.spawn(update)) {
                thread.join().unwrap().unwrap();
            }
        });
    }

    #[test]
    fn unrelated_file_named_latest_is_preserved() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join(LATEST);
        OutputPath::named(&path).write("notes").unwrap();
        assert!(update_latest(root.path(), Path::new("a")).is_err());
        assert_eq!(fs::read_to_string(path).unwrap(), "notes");
    }
}
