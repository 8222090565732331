//! Test helpers: a temporary directory per run, and commands with timeouts.

use std::fs;
#[cfg(unix)]
use std::io::Write;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

#[cfg(unix)]
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use udp::recording::{Entry, Header, RecordingReader};

use crate::common::{add_library, stormglass, temp_dir, to_text};

/// Timeout that only a hung command reaches.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(300);

/// A temporary directory with the scenario library in `scenarios/` and run directories in `runs/`.
pub struct TestWorkspace {
    directory: TempDir,
    is_portable: bool,
}

/// The exit code and output of a command.
#[derive(Debug)]
pub struct CommandOutput {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

/// A running command that never outlives its test.
pub struct RunningCommand {
    child: Child,
    stdout: Option<thread::JoinHandle<String>>,
    stderr: Option<thread::JoinHandle<String>>,
}

impl TestWorkspace {
    pub fn new() -> TestWorkspace {
        let directory = temp_dir();
        add_library(directory.path());
        TestWorkspace { directory, is_portable: false }
    }

    /// Returns a workspace whose commands use the code paths for macOS and Windows.
    pub fn portable() -> TestWorkspace {
        TestWorkspace { is_portable: true, ..TestWorkspace::new() }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).expect("writing the file should succeed");
    }

    /// Starts the command.
    pub fn start<S: AsRef<str>>(&self, arguments: &[S]) -> RunningCommand {
        let mut command = stormglass();
        command.args(arguments.iter().map(AsRef::as_ref));
        command.current_dir(self.directory.path());
        if self.is_portable {
            command.env("STORMGLASS_PORTABLE", "1");
        }

        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the command should start");
        let out = read_in_background(child.stdout.take().expect("stdout should be piped"));
        let err = read_in_background(child.stderr.take().expect("stderr should be piped"));
        RunningCommand { child, stdout: Some(out), stderr: Some(err) }
    }

    /// Runs the command to completion.
    pub fn run<S: AsRef<str>>(&self, arguments: &[S]) -> CommandOutput {
        self.start(arguments).wait(COMMAND_TIMEOUT)
    }

    /// Runs `udp run --json` with additional arguments. Returns the exit code and the JSON object
    /// of the only run.
    pub fn run_udp_json<S: AsRef<str>>(&self, arguments: &[S]) -> (Option<i32>, Value) {
        let arguments = arguments.iter().map(AsRef::as_ref);
        let items: Vec<&str> = ["udp", "run", "--json"].into_iter().chain(arguments).collect();
        let output = self.run(&items);
        (output.code, output.first_run())
    }

    /// Returns a path in the run directory of the scenario's latest UDP run.
    pub fn latest_path(&self, name: &str) -> PathBuf {
        run::storage::run_directory::latest(&self.path("runs")).join(name)
    }
}

impl CommandOutput {
    /// Returns the first run in the output of a command with `--json`.
    #[track_caller]
    pub fn first_run(&self) -> Value {
        let document: Value =
            serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:?}"));
        document["runs"][0].clone()
    }
}

impl RunningCommand {
    #[cfg(unix)]
    pub fn signal(&self, signal: Signal) {
        let id = i32::try_from(self.child.id()).expect("the process ID should fit in an i32");
        // Signaling fails if the process has just exited.
        let _ = kill_process(Pid::from_raw(id).expect("the process ID should be nonzero"), signal);
    }

    /// Writes to the command's standard input.
    #[cfg(unix)]
    pub fn type_in(&mut self, text: &[u8]) {
        let input = self.child.stdin.as_mut().expect("stdin should be open");
        input.write_all(text).expect("the command should read its input");
    }

    pub fn has_exited(&mut self) -> bool {
        self.child.try_wait().expect("polling the process should succeed").is_some()
    }

    /// Waits for the command to exit.
    pub fn wait(mut self, limit: Duration) -> CommandOutput {
        drop(self.child.stdin.take());
        let has_finished = wait_until(limit, || self.has_exited());
        let output = self.kill_and_wait();
        assert!(has_finished, "still running after {limit:?}: {output:?}");
        output
    }

    /// Kills the command if it is still running.
    pub fn kill_and_wait(&mut self) -> CommandOutput {
        let _ = self.child.kill();
        let code = self.child.wait().expect("waiting for the process should succeed").code();
        let join_reader = |thread: Option<thread::JoinHandle<String>>| {
            let text =
                thread.map(|thread| thread.join().expect("the reader thread should not panic"));
            text.unwrap_or_default()
        };
        let stdout = join_reader(self.stdout.take());
        let stderr = join_reader(self.stderr.take());
        CommandOutput { code, stdout, stderr }
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Reads to the end of the stream so that the command never blocks on a full pipe.
fn read_in_background(mut reader: impl Read + Send + 'static) -> thread::JoinHandle<String> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let _ = reader.read_to_end(&mut bytes);
        to_text(&bytes)
    })
}

/// Waits at most `limit` for a condition. Returns whether the condition holds.
pub fn wait_until(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start_time = Instant::now();
    while !condition() {
        if start_time.elapsed() > limit {
            return false;
        }
        pause(Duration::from_millis(20));
    }
    true
}

#[expect(clippy::disallowed_methods, reason = "the tests poll real processes")]
pub fn pause(time: Duration) {
    thread::sleep(time);
}

/// Applies `work` to the items on several threads, because real runs mostly wait. Returns the
/// results in input order.
pub fn parallel_map<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = Mutex::new(0..items.len());
    let results = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..6 {
            scope.spawn(|| {
                loop {
                    let index = next.lock().expect("the mutex should not be poisoned").next();
                    let Some(index) = index else { return };
                    let result = work(&items[index]);
                    results.lock().expect("the mutex should not be poisoned").push((index, result));
                }
            });
        }
    });
    let mut results = results.into_inner().expect("the mutex should not be poisoned");
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Returns a peers file for `nodes` nodes. No other test uses its local addresses, so no other
/// process can take a node's port while the node is down.
pub fn loopback_peers(cluster: &str, nodes: u32) -> String {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    let number = std::process::id() % 60_000 * 250 + NEXT.fetch_add(1, Ordering::Relaxed);
    let [_, a, b, c] = number.to_be_bytes();
    // macOS has only one loopback address, so clusters get separate ports below the ephemeral
    // range.
    let (host, first_port) = if cfg!(target_os = "macos") {
        ("127.0.0.1".to_owned(), 10_000 + number % 2_000 * 10)
    } else {
        (format!("127.{a}.{b}.{c}"), 4_000)
    };
    let mut text = format!("(\n    cluster: {cluster:?},\n    peers: [\n");
    for node in 0..nodes {
        let port = first_port + node;
        text += &format!("        (id: {node}, address: \"{host}:{port}\"),\n");
    }
    text + "    ],\n)\n"
}

/// A whole recording in memory.
pub struct Recording {
    pub header: Header,
    pub entries: Vec<Entry>,
}

pub fn read_recording(path: &Path) -> io::Result<Recording> {
    let (header, entries) = RecordingReader::open(path)?;
    Ok(Recording { header, entries: entries.collect::<io::Result<_>>()? })
}
