//! Test helpers: a temporary directory per run, and commands with timeouts.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

#[cfg(unix)]
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

/// Timeout for commands, far above the expected duration.
pub const LIMIT: Duration = Duration::from_secs(120);

/// A temporary directory with the scenario library in `scenarios/` and run directories in `runs/`.
pub struct Stage {
    folder: TempDir,
    is_portable: bool,
}

/// The exit code and output of a command.
#[derive(Debug)]
pub struct CommandOutput {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

/// A running command that never outlives its test.
pub struct Running {
    child: Child,
    out: Option<thread::JoinHandle<String>>,
    err: Option<thread::JoinHandle<String>>,
}

impl Stage {
    pub fn new() -> Stage {
        let folder = TempDir::new().expect("a folder");
        crate::common::add_library(folder.path());
        Stage {
            folder,
            is_portable: false,
        }
    }

    /// Returns a stage whose commands use the code paths for macOS and Windows.
    pub fn portable() -> Stage {
        Stage {
            is_portable: true,
            ..Stage::new()
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).expect("it can be written");
    }

    /// Starts the command.
    pub fn start<S: AsRef<str>>(&self, words: &[S]) -> Running {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
        command.args(words.iter().map(AsRef::as_ref));
        command.current_dir(self.folder.path());
        if self.is_portable {
            command.env("STORMGLASS_PORTABLE", "1");
        }
        command.stdin(Stdio::null());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the command can be run");
        let out = read_in_background(child.stdout.take().expect("it is piped"));
        let err = read_in_background(child.stderr.take().expect("it is piped"));
        Running {
            child,
            out: Some(out),
            err: Some(err),
        }
    }

    /// Runs the command to completion.
    pub fn run<S: AsRef<str>>(&self, words: &[S]) -> CommandOutput {
        self.start(words).end(LIMIT)
    }

    /// Runs `udp run --json` with additional arguments. Returns the exit code and the JSON object of the only run.
    pub fn real<S: AsRef<str>>(&self, words: &[S]) -> (Option<i32>, Value) {
        let words = words.iter().map(AsRef::as_ref);
        let all: Vec<&str> = ["udp", "run", "--json"].into_iter().chain(words).collect();
        let came = self.run(&all);
        let document: Value = serde_json::from_str(&came.out)
            .unwrap_or_else(|error| panic!("{all:?}: {error}\n{came:?}"));
        (came.code, document["runs"][0].clone())
    }

    /// Returns a path in the run directory of the scenario's latest UDP run.
    pub fn latest(&self, name: &str) -> PathBuf {
        scenarios::run_directory::latest(&self.path("runs")).join(name)
    }
}

impl Running {
    #[cfg(unix)]
    pub fn signal(&self, signal: Signal) {
        let id = i32::try_from(self.child.id()).expect("it is a small number");
        // Signaling fails if the process has just exited.
        let _ = kill_process(Pid::from_raw(id).expect("it is not zero"), signal);
    }

    pub fn is_over(&mut self) -> bool {
        self.child.try_wait().expect("it is our child").is_some()
    }

    /// Waits for the command to exit.
    pub fn end(mut self, limit: Duration) -> CommandOutput {
        let over = until(limit, || self.is_over());
        let came = self.end_now();
        assert!(over, "still running after {limit:?}: {came:?}");
        came
    }

    /// Kills the command if it is still running.
    pub fn end_now(&mut self) -> CommandOutput {
        let _ = self.child.kill();
        let code = self.child.wait().expect("it is our child").code();
        let said = |thread: Option<thread::JoinHandle<String>>| {
            let text = thread.map(|thread| thread.join().expect("it only reads"));
            text.unwrap_or_default()
        };
        let (out, err) = (said(self.out.take()), said(self.err.take()));
        CommandOutput { code, out, err }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Reads to the end of the stream so that the command never blocks on a full pipe.
fn read_in_background(mut from: impl Read + Send + 'static) -> thread::JoinHandle<String> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let _ = from.read_to_end(&mut bytes);
        String::from_utf8_lossy(&bytes).into_owned()
    })
}

/// Waits at most `limit` for a condition. Returns whether the condition holds.
pub fn until(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let since = Instant::now();
    while !condition() {
        if since.elapsed() > limit {
            return false;
        }
        pause(Duration::from_millis(5));
    }
    true
}

#[expect(
    clippy::disallowed_methods,
    reason = "real processes take real time, and there is nothing to wait on"
)]
pub fn pause(time: Duration) {
    thread::sleep(time);
}

/// Processes the items a few at a time, since they mostly wait. Returns the results in input order.
pub fn parallel_map<T: Sync, R: Send>(all: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = Mutex::new(0..all.len());
    let done = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                loop {
                    let place = next.lock().expect("nobody panics with it").next();
                    let Some(place) = place else { return };
                    let result = work(&all[place]);
                    done.lock()
                        .expect("nobody panics with it")
                        .push((place, result));
                }
            });
        }
    });
    let mut done = done.into_inner().expect("nobody panics with it");
    done.sort_by_key(|(place, _)| *place);
    done.into_iter().map(|(_, result)| result).collect()
}

/// Returns the directory of the scenario library.
pub fn library() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios")
}

/// Returns a peers file for `nodes` nodes, with local addresses that no other test uses. Otherwise, another process
/// could take a node's port while the node is down.
pub fn loopback(cluster: &str, nodes: u32) -> String {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    let number = std::process::id() % 60_000 * 250 + NEXT.fetch_add(1, Ordering::Relaxed);
    let [_, a, b, c] = number.to_be_bytes();
    // macOS has only one loopback address, so clusters get separate ports below the ephemeral range.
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
