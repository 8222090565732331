//! SIGTERM and Ctrl-C: the first signal shuts a run down gracefully, and only another Ctrl-C stops
//! it immediately.

use std::fs;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;

use super::workspace::{
    COMMAND_TIMEOUT, RunningCommand, TestWorkspace, parallel_map, pause, wait_until,
};
use crate::common::{assert_success, to_text};

/// A scenario that retransmits forever and never becomes quiescent.
const ENDLESS: &str = r#"Scenario(
    name: "endless",
    nodes: 3,
    protocol: StubbornLink,
    links: Stubborn(every: "50ms"),
    workload: [(at: "1ms", node: 0, do: SendToAll("tick"))],
    expect: ["always no_creation"],
    stop: (at: "60s", when: Never),
)"#;

/// A similar scenario whose links become quiescent when the requests stop.
const QUIESCING: &str = r#"Scenario(
    name: "calm",
    nodes: 3,
    protocol: ReliableLink,
    workload: [(every: "50ms", at: "1ms", until: "60s", node: 0, do: SendToAll("tick"))],
    expect: ["always no_creation", "always no_duplication", "eventually reliable_delivery within 1h"],
    stop: (at: "60s", when: Never),
)"#;

/// A signal, the exit code that it causes, and additional arguments.
const SIGNALS_AND_MODES: [(Signal, i32, &[&str]); 4] = [
    (Signal::TERM, 143, &[]),
    (Signal::INT, 130, &[]),
    (Signal::TERM, 143, &["--processes"]),
    (Signal::INT, 130, &["--processes"]),
];

/// Starts a run and waits until it is running.
fn start_and_wait(
    workspace: &TestWorkspace,
    name: &str,
    text: &str,
    extra_args: &[&str],
) -> RunningCommand {
    let file = format!("{name}.ron");
    workspace.write(&file, text);
    let runs = workspace.path("runs").display().to_string();
    let arguments = [&["udp", "run", &file, "--json", "--runs-dir", &runs], extra_args].concat();
    let mut process = workspace.start(&arguments);
    let directory = workspace.path("runs").join(name).join("udp-1");
    let made_progress = wait_until(COMMAND_TIMEOUT, || {
        let recordings = ["all-0.recording", "n0-0.recording"];
        let mut sizes = recordings.map(|name| fs::metadata(directory.join(name)));
        sizes.iter_mut().any(|size| size.as_ref().is_ok_and(|size| size.len() > 4_000))
            || process.has_exited()
    });
    if !made_progress || process.has_exited() {
        panic!("the run did not make progress: {:?}", process.kill_and_wait());
    }
    process
}

/// Interrupting a run loses no data.
#[test]
fn interrupted_run_shuts_down_gracefully() {
    parallel_map(&SIGNALS_AND_MODES, |&(signal, code, mode)| {
        let workspace = TestWorkspace::new();
        let process = start_and_wait(&workspace, "calm", QUIESCING, mode);
        process.signal(signal);
        let output = process.wait(COMMAND_TIMEOUT);
        assert_eq!(output.code, Some(code), "{mode:?}: {output:?}");
        let run = output.first_run();
        assert_eq!(run["verdict"], "inconclusive", "{run}");
        for safety in [0, 1] {
            assert_eq!(run["properties"][safety]["verdict"], "held", "{run}");
        }
        for name in ["result.json", "trace.bin", "scenario.resolved.ron"] {
            let size = fs::metadata(workspace.latest_path(name)).map(|file| file.len());
            assert!(size.is_ok_and(|size| size > 100), "{mode:?}: {name}");
        }
        // A process that was killed would leave a partial recording, which causes a warning.
        let replay = workspace.run(&["udp", "replay", "latest"]);
        assert_eq!(replay.code, Some(0), "{mode:?}");
        assert!(
            replay.stderr.lines().all(|it| it.contains("only the verdicts are verified")),
            "{mode:?}: {}",
            replay.stderr
        );
    });
}

/// Draining has a time limit, so a run that never becomes quiescent still ends.
#[test]
fn drain_times_out_without_quiescence() {
    for extra_args in [&["--drain", "300ms"][..], &["--drain", "300ms", "--processes"]] {
        let workspace = TestWorkspace::new();
        let process = start_and_wait(&workspace, "endless", ENDLESS, extra_args);
        process.signal(Signal::TERM);
        let output = process.wait(COMMAND_TIMEOUT);
        assert_eq!(output.code, Some(143), "{extra_args:?}: {output:?}");
        let replay = workspace.run(&["udp", "replay", "latest"]);
        assert_eq!(replay.code, Some(0), "{extra_args:?}: {replay:?}");
    }
}

/// A second signal stops the run immediately and leaves no child processes behind.
#[test]
fn only_ctrl_c_aborts_a_shutdown() {
    parallel_map(&SIGNALS_AND_MODES, |&(signal, code, mode)| {
        let workspace = TestWorkspace::new();
        let arguments = [&["--drain", "1h"], mode].concat();
        let mut process = start_and_wait(&workspace, "endless", ENDLESS, &arguments);
        let runs = workspace.path("runs").display().to_string();
        let expected = if mode.is_empty() { 1 } else { 4 };
        assert_eq!(count_processes(&runs), expected, "{mode:?}");
        process.signal(signal);
        if signal == Signal::TERM {
            pause(Duration::from_millis(300));
            process.signal(signal);
        }
        pause(Duration::from_millis(300));
        assert!(!process.has_exited(), "{mode:?}: the run should be draining");
        // Repeat the signal, because signals that arrive before the process is scheduled are
        // coalesced.
        wait_until(COMMAND_TIMEOUT, || {
            process.signal(Signal::INT);
            pause(Duration::from_millis(100));
            process.has_exited()
        });
        let output = process.wait(COMMAND_TIMEOUT);
        assert_eq!((output.code, &*output.stdout), (Some(code), ""), "{mode:?}");
        let all_exited = wait_until(Duration::from_secs(30), || count_processes(&runs) == 0);
        assert!(all_exited, "{mode:?}: a child process is still running");
    });
}

/// Returns the number of processes that have `pattern` in their command line.
fn count_processes(pattern: &str) -> usize {
    let commands: Vec<String> = if cfg!(target_os = "linux") {
        let processes = fs::read_dir("/proc").expect("/proc should be mounted");
        let read = |entry: fs::DirEntry| fs::read(entry.path().join("cmdline")).ok();
        let commands = processes.flatten().filter_map(read);
        commands.map(|bytes| to_text(&bytes)).collect()
    } else {
        let listing = assert_success(Command::new("ps").args(["-Aww", "-o", "args"]));
        let listing = to_text(&listing.stdout);
        listing.lines().map(str::to_owned).collect()
    };
    commands.iter().filter(|it| it.contains(pattern)).count()
}
