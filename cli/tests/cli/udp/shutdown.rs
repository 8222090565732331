//! SIGTERM and Ctrl-C: the first signal shuts a run down gracefully, and the second one stops it immediately.

use std::fs;
use std::time::{Duration, Instant};

use rustix::process::Signal;

use super::workspace::{COMMAND_TIMEOUT, RunningCommand, TestWorkspace, pause, wait_until};
use crate::common::to_text;

/// A scenario that retransmits forever and never becomes quiescent.
const ENDLESS: &str = r#"Scenario(
    name: "endless",
    nodes: 3,
    protocol: StubbornLink,
    links: Stubborn(every: "5ms"),
    workload: [(at: "1ms", node: 0, do: SendToAll("tick"))],
    expect: ["always no_creation"],
    stop: (at: "60s", when: Never),
)"#;

/// A similar scenario whose links become quiescent when the requests stop.
const QUIESCING: &str = r#"Scenario(
    name: "calm",
    nodes: 3,
    protocol: PerfectLink,
    workload: [(every: "20ms", from: "1ms", until: "60s", node: 0, do: SendToAll("tick"))],
    expect: ["always no_creation", "always no_duplication", "eventually reliable_delivery within 30s"],
    stop: (at: "60s", when: Never),
)"#;

/// Starts a run and waits until it is running.
fn start_and_wait(
    workspace: &TestWorkspace,
    name: &str,
    text: &str,
    extra_args: &[&str],
) -> RunningCommand {
    let file = format!("{name}.ron");
    workspace.write(&file, text);
    let arguments = [&["udp", "run", &file], extra_args].concat();
    let mut process = workspace.start(&arguments);
    let directory = workspace.path("runs").join(name).join("udp-1");
    let made_progress = wait_until(COMMAND_TIMEOUT, || {
        let recordings = ["all-0.recording", "n0-0.recording"];
        let mut sizes = recordings.map(|name| fs::metadata(directory.join(name)));
        sizes
            .iter_mut()
            .any(|size| size.as_ref().is_ok_and(|size| size.len() > 10_000))
            || process.has_exited()
    });
    if !made_progress || process.has_exited() {
        panic!(
            "the run did not make progress: {:?}",
            process.kill_and_wait()
        );
    }
    process
}

/// Interrupting a run loses no data.
#[test]
fn interrupted_run_shuts_down_gracefully() {
    for (signal, code) in [(Signal::TERM, 143), (Signal::INT, 130)] {
        for extra_args in [&[][..], &["--processes"]] {
            let workspace = TestWorkspace::new();
            let process = start_and_wait(&workspace, "calm", QUIESCING, extra_args);
            process.signal(signal);
            let output = process.wait(COMMAND_TIMEOUT);
            assert_eq!(output.code, Some(code), "{extra_args:?}: {output:?}");
            assert!(
                output.stderr.contains("interrupted"),
                "{extra_args:?}: {output:?}"
            );
            for expected_line in ["✔ always no_creation", "✔ always no_duplication"] {
                assert!(
                    output.stdout.contains(expected_line),
                    "{extra_args:?}: {output:?}"
                );
            }
            for name in ["result.json", "trace.bin", "scenario.resolved.ron"] {
                let size = fs::metadata(workspace.latest_path(name)).map(|file| file.len());
                assert!(size.is_ok_and(|size| size > 100), "{extra_args:?}: {name}");
            }
            let replay = workspace.run(&["replay", "latest"]);
            assert_eq!(replay.code, Some(0), "{extra_args:?}: {replay:?}");
            assert!(
                replay.stdout.starts_with("SAME "),
                "{extra_args:?}: {replay:?}"
            );
            assert!(
                !replay.stderr.contains("killed"),
                "{extra_args:?}: {replay:?}"
            );
        }
    }
}

/// Draining has a time limit, so a run that never becomes quiescent still ends.
#[test]
fn drain_times_out_without_quiescence() {
    for extra_args in [
        &["--drain", "300ms"][..],
        &["--drain", "300ms", "--processes"],
    ] {
        let workspace = TestWorkspace::new();
        let process = start_and_wait(&workspace, "endless", ENDLESS, extra_args);
        process.signal(Signal::TERM);
        let output = process.wait(COMMAND_TIMEOUT);
        assert_eq!(output.code, Some(143), "{extra_args:?}: {output:?}");
        let replay = workspace.run(&["replay", "latest"]);
        assert_eq!(replay.code, Some(0), "{extra_args:?}: {replay:?}");
    }
}

/// A second signal stops the run immediately and leaves no child processes behind.
#[test]
fn second_signal_stops_run_immediately() {
    for extra_args in [&["--drain", "1h"][..], &["--drain", "1h", "--processes"]] {
        for (signal, code) in [(Signal::TERM, 143), (Signal::INT, 130)] {
            let workspace = TestWorkspace::new();
            let mut process = start_and_wait(&workspace, "endless", ENDLESS, extra_args);
            process.signal(signal);
            // Wait before the second signal, because signals that arrive too close together are coalesced.
            pause(Duration::from_millis(300));
            if extra_args.len() == 2 {
                assert!(
                    !process.has_exited(),
                    "{extra_args:?}: the run should still be draining"
                );
            }
            process.signal(signal);
            let start_time = Instant::now();
            let output = process.wait(COMMAND_TIMEOUT);
            assert_eq!(output.code, Some(code), "{extra_args:?}: {output:?}");
            assert!(
                start_time.elapsed() < Duration::from_secs(30),
                "{extra_args:?}"
            );
            let directory = workspace.path("runs").display().to_string();
            let all_exited = wait_until(Duration::from_secs(30), || !is_running(&directory));
            assert!(
                all_exited,
                "{extra_args:?}: a child process is still running"
            );
        }
    }
}

/// Returns whether any process has `pattern` in its command line.
fn is_running(pattern: &str) -> bool {
    let Ok(processes) = fs::read_dir("/proc") else {
        return false;
    };
    let commands = processes.flatten().map(|entry| {
        let command = fs::read(entry.path().join("cmdline")).unwrap_or_default();
        to_text(&command)
    });
    commands
        .into_iter()
        .any(|command| command.contains(pattern))
}
