//! The run folder: what a run leaves on disk.
//!
//! ```text
//! runs/eager-sender-crash/s42-5d1e0c/   id = seed + hash(resolved scenario, files that it names, model version): no clock
//!   scenario.resolved.ron   defaults filled in, parameters substituted; running this file gives the same run
//!   report.txt              what was printed
//!   result.json             verdict, findings, metrics, fault counts, fingerprint, how to run it again
//!   trace.bin               the trace (see `trace`); `trace.part` while the run goes on (of a second process that does the
//!                           same run at the same time: `trace.4711.part`)
//!   metrics.csv             one row per metric
//!   host.json               wall time, and which build of the program this was: the only file outside the determinism
//!                           contract
//! runs/latest -> …          runs/index.jsonl   one line per run
//! ```
//!
//! Files are written under a temporary name and renamed, so that none is ever seen half-written.

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::path::{MAIN_SEPARATOR, Path, PathBuf};
use std::process;

use same_file::Handle;
use sim_core::kernel::canonical::Fold;
use sim_core::trace::{MODEL_VERSION, Sink, Trace};

use crate::bundle;
use crate::format::Scenario;
use crate::metrics::Figure;
use crate::trace::{Header, Reader, TraceError, Whole, Writer};

/// The name of the resolved scenario in a run folder.
pub const RESOLVED: &str = "scenario.resolved.ron";
/// The name of the report in a run folder.
pub const REPORT: &str = "report.txt";
/// The list of all runs in a folder of runs, a line each.
pub const INDEX: &str = "index.jsonl";
/// The name of the run as JSON in a run folder.
pub const RESULT: &str = "result.json";
/// The name of the trace in a run folder, and its name until the run is over.
const TRACE: &str = "trace.bin";
const TRACE_PART: &str = "trace.part";
/// What follows from the machine and the program, and not from the scenario.
const HOST: &str = "host.json";

/// Name of the link to the most recent run.
const LATEST: &str = "latest";
/// Start of a `latest` file that stands in for a symbolic link.
const POINTER_PREFIX: &str = "stormglass run: ";

/// The place of a run below the folder of all runs: `eager-sender-crash/no-relay/s42-5d1e0c`.
#[must_use]
pub fn id(scenario: &Scenario) -> PathBuf {
    let mut fold = Fold::default();
    fold.bytes(scenario.identity().as_bytes());
    fold.word(u64::from(MODEL_VERSION));
    let hash = format!("{:016x}", fold.digest());
    // Forward slashes on every platform, because the id appears in result files.
    format!("{}/s{}-{}", scenario.name, scenario.seed, &hash[..6]).into()
}

/// The files of a run, ready to be written.
#[derive(Clone, Debug)]
pub struct Files<'a> {
    /// The scenario that was run.
    pub scenario: &'a Scenario,
    /// The place of the run below the folder of all runs; see [`id`].
    pub id: PathBuf,
    /// The run as JSON.
    pub result: &'a serde_json::Value,
    /// What people read of it, without colours.
    pub report: &'a str,
    /// The fingerprint of the run.
    pub fingerprint: u64,
    /// Names and values of metrics.
    pub metrics: &'a [(String, Option<Figure>)],
    /// How long the run took on this machine, in milliseconds.
    pub wall_ms: u64,
    /// The build of the program that ran it.
    pub build: &'a str,
}

/// What has been written of a run.
#[derive(Debug)]
pub struct Saved {
    /// The folder.
    pub path: PathBuf,
    /// Why there is no trace, or not all of it, though one was recorded.
    pub no_trace: Option<io::Error>,
    /// The last event of the trace, if its limit left no room for more.
    pub trace_full_at: Option<u64>,
    /// The last event of the trace, if there were more, for whatever reason.
    pub trace_ends_at: Option<u64>,
}

/// Writes the folder of a run below `root`, with its trace if one was recorded. A trace that cannot be written is no reason
/// to leave out the rest.
///
/// # Errors
/// Those of the file system; the path is in the text.
pub fn write(
    root: &Path,
    files: &Files<'_>,
    trace: io::Result<Option<TraceFile>>,
) -> io::Result<Saved> {
    let folder = root.join(&files.id);
    fs::create_dir_all(&folder).map_err(|error| at(&folder, &error))?;
    let resolved = files.scenario.resolved_in(&folder);
    put(&folder.join(RESOLVED), resolved.as_bytes())?;
    let saved = write_results(&folder, files, trace)?;
    index(root, files)?;
    point_latest(root, &folder)?;
    Ok(saved)
}

/// Writes a run's report, result, metrics and trace into an existing directory.
///
/// # Errors
/// If the file system fails. The message includes the path.
pub fn write_results(
    folder: &Path,
    files: &Files<'_>,
    trace: io::Result<Option<TraceFile>>,
) -> io::Result<Saved> {
    let mut result = serde_json::to_string_pretty(files.result).map_err(io::Error::other)?;
    result.push('\n');
    put(&folder.join(RESULT), result.as_bytes())?;
    put(&folder.join(REPORT), files.report.as_bytes())?;
    let mut metrics = String::from("metric,value\n");
    for (name, value) in files.metrics {
        let value = value.map(|value| value.to_string()).unwrap_or_default();
        metrics.push_str(&format!("{name},{value}\n"));
    }
    put(&folder.join("metrics.csv"), metrics.as_bytes())?;
    let full = |trace: &Option<TraceFile>| trace.as_ref()?.writer.full_at();
    let trace_full_at = trace.as_ref().ok().and_then(full);
    let end = |trace: &Option<TraceFile>| trace.as_ref()?.writer.ends_at();
    let trace_ends_at = trace.as_ref().ok().and_then(end);
    let no_trace = match trace {
        Ok(Some(trace)) => trace.finish(files.fingerprint).err(),
        Ok(None) => absent(folder).err(),
        Err(error) => Some(error),
    };
    let host = serde_json::json!({ "build": files.build, "wall_ms": files.wall_ms });
    put(&folder.join(HOST), format!("{host}\n").as_bytes())?;
    Ok(Saved {
        path: folder.to_owned(),
        no_trace,
        trace_full_at,
        trace_ends_at,
    })
}

/// The build of the program that left `file` in a run folder, if that is said there.
#[must_use]
pub fn build_of(file: &Path) -> Option<String> {
    // Where a run was cut off, the rest of the folder may be of an earlier one.
    if file.extension().is_some_and(|ending| ending == "part") {
        return None;
    }
    let host = fs::read(file.with_file_name(HOST)).ok()?;
    let host: serde_json::Value = serde_json::from_slice(&host).ok()?;
    Some(host.get("build")?.as_str()?.to_owned())
}

/// Removes a trace of an earlier run, which would be taken for this one's.
fn absent(folder: &Path) -> io::Result<()> {
    for name in [TRACE, TRACE_PART] {
        let path = folder.join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(at(&path, &error)),
            _ => (),
        }
    }
    Ok(())
}

/// Appends the run to the list of all runs.
fn index(root: &Path, files: &Files<'_>) -> io::Result<()> {
    let path = root.join(INDEX);
    let field = |name: &str| files.result.get(name).cloned().unwrap_or_default();
    let line = serde_json::json!({
        "run": files.id.to_string_lossy(),
        "scenario": field("scenario"),
        "variant": field("variant"),
        "seed": field("seed"),
        "verdict": field("verdict"),
        "fingerprint": field("fingerprint"),
    });
    let mut file = fs::OpenOptions::new()
        .create(true)
        .append(true)
        .open(&path)
        .map_err(|error| at(&path, &error))?;
    // At once, for others may append, too.
    file.write_all(format!("{line}\n").as_bytes())
        .map_err(|error| at(&path, &error))
}

/// Points `latest` at `folder`.
///
/// `latest` is a symbolic link where possible. On Windows, and on file systems without links, it is a
/// small file that holds the path. Use [`latest`] to follow either.
///
/// # Errors
/// If the file system fails, or if `latest` is a file that Stormglass did not create.
pub fn point_latest(root: &Path, folder: &Path) -> io::Result<()> {
    let latest = root.join(LATEST);
    let target = folder.strip_prefix(root).unwrap_or(folder);
    if !latest.is_symlink() && latest.exists() && read_pointer(&latest).is_none() {
        let error = io::Error::other("this is no link of Stormglass, and stays as it is");
        return Err(at(&latest, &error));
    }
    #[cfg(unix)]
    {
        let temporary = temporary(&latest);
        let _ = fs::remove_file(&temporary);
        if std::os::unix::fs::symlink(target, &temporary).is_ok() {
            return fs::rename(&temporary, &latest).map_err(|error| at(&latest, &error));
        }
    }
    write_pointer(&latest, target)
}

/// Returns the path of the most recent run below `root`. The path need not exist.
#[must_use]
pub fn latest(root: &Path) -> PathBuf {
    let latest = root.join(LATEST);
    read_pointer(&latest).map_or(latest, |target| root.join(target))
}

fn write_pointer(path: &Path, target: &Path) -> io::Result<()> {
    let target = target.to_string_lossy().replace(MAIN_SEPARATOR, "/");
    put(path, format!("{POINTER_PREFIX}{target}\n").as_bytes())
}

fn read_pointer(path: &Path) -> Option<PathBuf> {
    let text = fs::read_to_string(path).ok()?;
    Some(text.strip_prefix(POINTER_PREFIX)?.trim_end().into())
}

/// Returns whether `name` can name a file on Linux, macOS and Windows.
///
/// Windows rejects some characters, drops a trailing dot or space, and treats names such as `nul`
/// and `com1.txt` as devices.
#[must_use]
pub fn is_portable_file_name(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name).trim_end();
    let is_device = matches!(
        stem.to_ascii_lowercase().as_bytes(),
        b"con"
            | b"prn"
            | b"aux"
            | b"nul"
            | [b'c', b'o', b'm', b'1'..=b'9']
            | [b'l', b'p', b't', b'1'..=b'9']
    );
    !is_device
        && !name.is_empty()
        && !name.ends_with(['.', ' '])
        && !name.contains(|c: char| c.is_control() || r#"<>:"/\|?*"#.contains(c))
}

/// The name of a file until it is whole. Another process may write the same file at the same time.
fn temporary(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.{}.new", process::id()))
}

/// Writes a file atomically. A failure, such as a full disk, leaves no partial file behind.
///
/// # Errors
/// If the file system fails. The message includes the path.
pub fn put(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = temporary(path);
    let written = fs::write(&temporary, bytes).and_then(|()| fs::rename(&temporary, path));
    written.map_err(|error| {
        let _ = fs::remove_file(&temporary);
        at(path, &error)
    })
}

/// The trace of a run, written while it goes on: under a temporary name, which becomes the right one when all is there.
pub struct TraceFile {
    writer: Writer<File>,
    part: PathBuf,
    /// The same file once more: it stays locked until it has its right name.
    lock: File,
}

impl TraceFile {
    /// Begins the trace of the run that has this place below the folder of all runs; see [`id`].
    ///
    /// # Errors
    /// Those of the file system; the path is in the text.
    pub fn create(root: &Path, id: &Path, header: &Header) -> io::Result<TraceFile> {
        let folder = root.join(id);
        fs::create_dir_all(&folder).map_err(|error| at(&folder, &error))?;
        let mut part = folder.join(TRACE_PART);
        let options = || {
            File::options()
                .write(true)
                .create(true)
                .truncate(false)
                .open(&part)
        };
        let mut file = options().map_err(|error| at(&part, &error))?;
        if file.try_lock().is_ok() && is_at(&file, &part) {
            file.set_len(0).map_err(|error| at(&part, &error))?;
        } else {
            // Another process does the same run. It will write the same, but not at the same time.
            part = folder.join(format!("trace.{}.part", process::id()));
            file = File::create(&part).map_err(|error| at(&part, &error))?;
        }
        let lock = file.try_clone().map_err(|error| at(&part, &error))?;
        let writer = Writer::new(file, header).map_err(|error| at(&part, &error))?;
        Ok(TraceFile { writer, part, lock })
    }

    /// With so many bytes it takes no more events.
    pub const fn limit(&mut self, bytes: u64) {
        self.writer.limit(bytes);
    }

    /// What takes the events of the run.
    pub const fn sink(&mut self) -> &mut dyn Sink {
        &mut self.writer
    }

    /// Writes all events of a trace that is in memory.
    pub fn keep(&mut self, trace: &Trace) {
        self.writer.keep(trace);
    }

    /// Ends it. If it could not be written to its end it keeps its temporary name.
    fn finish(self, fingerprint: u64) -> io::Result<()> {
        let TraceFile { writer, part, lock } = self;
        writer
            .finish(fingerprint)
            .map_err(|error| at(&part, &error))?;
        let whole = part.with_file_name(TRACE);
        let renamed = fs::rename(&part, &whole).map_err(|error| at(&whole, &error));
        drop(lock);
        renamed
    }
}

/// Reads a text file of the run folder that `run` names: a folder, or `latest` below `root`. The path of the file comes with it.
///
/// # Errors
/// If there is no such run or file; the text says so.
pub fn read(root: &Path, run: &str, name: &str) -> io::Result<(String, PathBuf)> {
    let folder = named(root, run)?;
    let path = folder.join(name);
    match fs::read_to_string(&path) {
        Ok(text) => Ok((text, path)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let text = match (folder.is_dir(), run) {
                (false, "latest") => no_run(root),
                (false, _) => format!("{run}: there is no such run folder"),
                (true, _) => format!(
                    "{}: there is no `{name}`, as a single run leaves one",
                    folder.display()
                ),
            };
            Err(io::Error::new(io::ErrorKind::NotFound, text))
        }
        Err(error) => Err(at(&path, &error)),
    }
}

/// What `run` names: `latest` below `root`, a path, or a bundle, which is unpacked.
fn named(root: &Path, run: &str) -> io::Result<PathBuf> {
    match Path::new(run) {
        _ if run == "latest" => Ok(latest(root)),
        path if bundle::is_bundle(path) => bundle::unpack(root, path),
        path => Ok(path.to_owned()),
    }
}

fn no_run(root: &Path) -> String {
    format!(
        "there is no run in {} (`stormglass run FILE` makes one)",
        root.display()
    )
}

/// Is this open file still the one of this name? Another process may have renamed it, as its trace was whole.
fn is_at(file: &File, path: &Path) -> bool {
    let open = file.try_clone().and_then(Handle::from_file);
    matches!((open, Handle::from_path(path)), (Ok(open), Ok(named)) if open == named)
}

/// A trace that can be read, and its path.
pub struct OpenTrace {
    /// Reads it.
    pub reader: Reader<BufReader<File>>,
    /// Where it is.
    pub path: PathBuf,
}

/// Finds the trace that `run` names (a run folder, a trace file, or `latest` below `root`) and begins to read it. A run that
/// was killed may have left a part of one.
///
/// # Errors
/// If there is none, or what is there is not a trace of this version; the text says which and what to do.
pub fn open_trace(root: &Path, run: &str) -> io::Result<OpenTrace> {
    let mut path = named(root, run)?;
    let absent = |text: String| io::Error::new(io::ErrorKind::NotFound, text);
    let shown = path.display().to_string();
    if path.is_dir() {
        let whole = path.join(TRACE);
        let part = path.join(TRACE_PART);
        path = if whole.exists() { whole } else { part };
        if !path.exists() {
            let text = "this run has no trace (`--trace messages` or `--trace full` records one)";
            return Err(absent(format!("{shown}: {text}")));
        }
    }
    let file = File::open(&path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound if run == "latest" => absent(no_run(root)),
        io::ErrorKind::NotFound => absent(format!(
            "{shown}: there is no such run folder or trace file"
        )),
        _ => at(&path, &error),
    })?;
    // Windows enforces the writer's lock on readers too.
    if cfg!(windows) {
        if matches!(file.try_lock_shared(), Err(fs::TryLockError::WouldBlock)) {
            let text =
                "the run is in progress; on Windows, its trace can be read only after it ends";
            return Err(absent(format!("{shown}: {text}")));
        }
        let _ = file.unlock();
    }
    match Reader::new(BufReader::new(file)) {
        Ok(reader) => Ok(OpenTrace { reader, path }),
        Err(error) => Err(unreadable(&path, error)),
    }
}

/// The same, read into memory.
///
/// # Errors
/// The same, and those of [`Reader::whole`].
pub fn read_trace(root: &Path, run: &str) -> io::Result<(Whole, PathBuf)> {
    let OpenTrace { reader, path } = open_trace(root, run)?;
    match reader.whole() {
        Ok(whole) => Ok((whole, path)),
        Err(error) => Err(unreadable(&path, error)),
    }
}

/// Why a trace could not be read on, with its path.
#[must_use]
pub fn unreadable(path: &Path, error: TraceError) -> io::Error {
    match error {
        TraceError::Io(error) => at(path, &error),
        error => io::Error::new(
            io::ErrorKind::InvalidData,
            format!("{}: {error}", path.display()),
        ),
    }
}

/// The same error, with the path in its text.
#[must_use]
pub fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_can_be_a_pointer_file() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        write_pointer(&root.join(LATEST), &Path::new("a").join("s1")).unwrap();
        assert_eq!(latest(root), root.join("a/s1"));

        fs::create_dir(root.join("b")).unwrap();
        point_latest(root, &root.join("b")).unwrap();
        assert!(same_file::is_same_file(latest(root), root.join("b")).unwrap());
    }

    #[test]
    fn a_foreign_file_named_latest_is_preserved() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join(LATEST);
        fs::write(&path, "notes").unwrap();
        assert!(point_latest(root.path(), Path::new("a")).is_err());
        assert_eq!(fs::read_to_string(path).unwrap(), "notes");
    }

    #[test]
    fn names_that_windows_rejects_are_not_portable() {
        for name in [
            "", "nul", "AUX", "con.ron", "Com1", "lpt9.a.b", "a.", "a ", "a:b", "a?",
        ] {
            assert!(!is_portable_file_name(name), "{name:?}");
        }
        for name in [
            "null",
            "com",
            "com10",
            "con-1",
            "a.con",
            "v1.2",
            "two words",
        ] {
            assert!(is_portable_file_name(name), "{name:?}");
        }
    }
}
