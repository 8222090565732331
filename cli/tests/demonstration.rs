//! Runs the guide's UDP examples exactly as written.

// The demonstration ends with Ctrl-C, which a test can send only on Unix.
#![cfg(unix)]

mod common;

use std::fs;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn page() -> String {
    let page = fs::read_to_string(root().join("docs/real-sockets.md"));
    page.expect("it is there").replace("\r\n", "\n")
}

/// Returns a temporary directory with the scenario library in `scenarios/`.
fn folder() -> TempDir {
    let folder = TempDir::new().expect("a folder");
    common::add_library(folder.path());
    folder
}

/// Converts a line of the documentation to a command.
fn dispatch(folder: &Path, line: &str) -> Command {
    let mut words = line.split_whitespace();
    assert_eq!(words.next(), Some("stormglass"), "{line}");
    let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
    command.args(words).current_dir(folder);
    command
}

fn run(folder: &Path, line: &str) -> Output {
    dispatch(folder, line).output().expect("it can be run")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Removes the numbers from command output, because they differ between real runs.
fn shape(screen: &str) -> Vec<String> {
    let figure = |word: &str| {
        let mut shape = String::new();
        for c in word.chars() {
            match c {
                '0'..='9' | '.' if shape.ends_with('#') => (),
                '0'..='9' => shape.push('#'),
                c => shape.push(c),
            }
        }
        shape
    };
    let line = |line: &str| {
        if line.starts_with("PASS") {
            return "PASS".to_owned();
        }
        line.split_whitespace()
            .map(figure)
            .collect::<Vec<_>>()
            .join(" ")
    };
    screen.trim_end().lines().map(line).collect()
}

/// The output of `udp run` matches the guide except for the numbers, and the run replays.
#[test]
fn a_scenario_runs_on_real_sockets() {
    let page = page();
    let shown = page
        .split("```text\n$ ")
        .nth(1)
        .and_then(|rest| rest.split("```").next())
        .expect("the page shows a real run");
    let (line, screen) = shown.split_once('\n').expect("a command and a screen");
    let folder = folder();
    let output = run(folder.path(), line);
    assert_eq!(shape(&text(&output.stdout)), shape(screen));
    let replayed = run(folder.path(), "stormglass replay latest");
    assert_eq!(
        replayed.status.code(),
        Some(0),
        "{}",
        text(&replayed.stdout)
    );
}

/// Returns the commands of the two-terminal demo: key generation, the nodes and the follow-up commands.
fn demonstration() -> Vec<String> {
    let page = page();
    let section = page.split("## Two terminals").nth(1).expect("a section");
    let section = section.split("\n## ").next().expect("its text");
    let lines = section
        .lines()
        .filter(|line| line.starts_with("stormglass "));
    lines.map(str::to_owned).collect()
}

/// Replaces the ports that `keygen` wrote to a peers file with free ports.
fn with_free_ports(peers: &Path) {
    let mut list = fs::read_to_string(peers).expect("keygen made it");
    let sockets: Vec<UdpSocket> = (0..2)
        .map(|_| UdpSocket::bind("127.0.0.1:0").expect("a port"))
        .collect();
    for (usual, socket) in ["127.0.0.1:41000", "127.0.0.1:41001"].iter().zip(&sockets) {
        let free = socket.local_addr().expect("an address").to_string();
        assert!(list.contains(usual), "{list}");
        list = list.replace(usual, &free);
    }
    fs::write(peers, list).expect("it can be written");
}

/// Returns a counter from the last line of a node's metrics.
fn counter(metrics: &Path, name: &str) -> u64 {
    let text = fs::read_to_string(metrics).unwrap_or_default();
    let last = text.lines().last().unwrap_or_default();
    let line: Value = serde_json::from_str(last).unwrap_or_default();
    line[name].as_u64().unwrap_or_default()
}

fn interrupt(node: &Child) {
    let pid = Pid::from_child(node);
    kill_process(pid, Signal::INT).expect("it lives");
}

/// Starts two authenticated nodes as separate processes at different times, interrupts them, and checks and replays the
/// run.
#[test]
fn the_demonstration_in_two_terminals_works() {
    let lines = demonstration();
    let [keygen, first, second, collect, replay] = &lines[..] else {
        panic!("the demonstration has five commands: {lines:?}");
    };
    let folder = folder();
    let here = folder.path();
    assert!(run(here, keygen).status.success());
    with_free_ports(&here.join("keys/peers.ron"));
    let begin = |line: &str| -> Child {
        let mut command = dispatch(here, line);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().expect("it can be run")
    };
    let zero = begin(first);
    let since = Instant::now();
    // Start the second node later.
    while !here.join("runs/node/n0-0.recording").exists() && since.elapsed().as_secs() < 20 {
        std::thread::yield_now();
    }
    let one = begin(second);
    let metrics = here.join("runs/node/n1.metrics.jsonl");
    while counter(&metrics, "indications") < 40 && since.elapsed().as_secs() < 60 {
        std::thread::park_timeout(Duration::from_millis(50));
    }
    // Acks are lost too, so wait until the sender has stopped retransmitting.
    let timers = || counter(&here.join("runs/node/n0.metrics.jsonl"), "timers");
    let mut before = None;
    while before != Some(timers()) && since.elapsed().as_secs() < 60 {
        before = Some(timers());
        std::thread::park_timeout(Duration::from_secs(3));
    }
    for node in [&zero, &one] {
        interrupt(node);
    }
    for node in [zero, one] {
        let output = node.wait_with_output().expect("it ends");
        assert_eq!(output.status.code(), Some(130), "{}", text(&output.stderr));
    }
    let collected = run(here, collect);
    let said = text(&collected.stdout);
    assert_eq!(
        collected.status.code(),
        Some(0),
        "{said}{}",
        text(&collected.stderr)
    );
    assert!(said.contains("deliveries == 40"), "{said}");
    let replayed = run(here, replay);
    let said = text(&replayed.stdout);
    assert_eq!(replayed.status.code(), Some(0), "{said}");
    // Replay fails without the original keys.
    let without = run(here, "stormglass replay runs/node");
    assert_eq!(without.status.code(), Some(2), "{}", text(&without.stdout));
}

/// A key file that other users can read is rejected, and the error explains the fix.
#[test]
fn key_readable_by_others_is_rejected() {
    let folder = folder();
    let (here, lines) = (folder.path(), demonstration());
    assert!(run(here, &lines[0]).status.success());
    let key = here.join("keys/node-0.key");
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).expect("it is ours");
    let refused = run(here, &lines[1]);
    let said = text(&refused.stderr);
    assert_eq!(refused.status.code(), Some(2), "{said}");
    assert!(said.contains("chmod 600"), "{said}");
}
