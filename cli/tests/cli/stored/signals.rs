//! Each signal stops each long command in order.

use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;

use super::specimens::{Project, entries};
use crate::udp::workspace::{
    COMMAND_TIMEOUT, CommandOutput, TestWorkspace, parallel_map, pause, wait_until,
};

/// The signals that a command receives, and its exit code.
const STOPS: [(&[Signal], i32); 3] =
    [(&[Signal::INT], 130), (&[Signal::TERM], 143), (&[Signal::TERM, Signal::TERM], 143)];

/// A run that takes minutes.
const LONG: &str = r#"Scenario(name: "long", nodes: 50, protocol: EagerMulticast,
    workload: [(every: "1ms", until: "1h", node: 0, do: Multicast("a"))],
    expect: ["always no_creation"], stop: (at: "1h", events: 1000000000))"#;
/// A search finds this failure in its first run, and then continues.
const FAILING: &str = r#"Scenario(name: "failing", nodes: 3, protocol: BestEffortMulticast,
    workload: [(at: "1ms", node: 0, do: Multicast("a"))], faults: [Crash(node: 0, when: AfterSends(1))],
    expect: ["eventually agreement within 1s"])"#;

/// Returns the names of all entries below `directory`, while a command may be changing them.
fn names_below(directory: &Path) -> Vec<String> {
    let paths = frontend::files::sorted_entries(directory).unwrap_or_default();
    let below = |path: &std::path::PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let inner = if path.is_symlink() { Vec::new() } else { names_below(path) };
        inner.into_iter().chain([name])
    };
    paths.iter().flat_map(below).collect()
}

/// Runs a command, and signals it once a file whose name starts with `sign` exists.
fn interrupt(
    workspace: &TestWorkspace,
    line: &str,
    sign: &str,
    signals: &[Signal],
) -> CommandOutput {
    workspace.write("long.ron", LONG);
    workspace.write("failing.ron", FAILING);
    let mut command = workspace.start(&Vec::from_iter(line.split(' ')));
    let has_sign = || names_below(&workspace.path("")).iter().any(|name| name.starts_with(sign));
    assert!(wait_until(COMMAND_TIMEOUT, || has_sign() || command.has_exited()));
    for signal in signals {
        command.signal(*signal);
        pause(Duration::from_millis(2));
    }
    let output = command.wait(COMMAND_TIMEOUT);
    let names = names_below(&workspace.path(""));
    let is_temporary = |name: &&String| name.ends_with(".new") || name.ends_with(".part");
    assert_eq!(names.iter().find(is_temporary), None, "{line}");
    output
}

#[test]
fn long_commands_keep_their_results() {
    let commands = [
        ("run long.ron --junit out.xml", "trace.part", &["out.xml", "trace.bin"][..]),
        (
            "check failing.ron -j1 --for 1h --shard 1/2 --junit out.xml",
            "failing.failures",
            &["out.xml", "check-1-of-2.json"],
        ),
        ("sweep failing.ron -j1 --seeds 100000", "part-", &["part-1-of-1.jsonl"]),
        ("sweep long.ron -j1 --seeds 2", "part-", &["part-1-of-1.jsonl"]),
        (
            "check failing.ron long.ron -j1 --shard 1/2 --seeds 1 --junit out.xml",
            "agreement.ron",
            &["out.xml", "check-1-of-2.json"],
        ),
        ("trace long.ron", "trace.part", &[]),
    ];
    parallel_map(&commands, |(line, sign, results)| {
        for (signals, code) in STOPS {
            let workspace = TestWorkspace::new();
            let output = interrupt(&workspace, line, sign, signals);
            assert_eq!(output.code, Some(code), "{line}: {signals:?}: {output:?}");
            let names = names_below(&workspace.path(""));
            assert!(
                results.iter().all(|it| names.contains(&(*it).to_owned())),
                "{line}: {names:?}"
            );
        }
    });
}

#[test]
fn interrupted_run_is_saved_whole_in_one_directory() {
    let workspace = TestWorkspace::new();
    interrupt(&workspace, "run long.ron", "trace.part", &[Signal::TERM]);
    assert_eq!(entries(&workspace.path("runs/long")).len(), 1);
    Project(workspace.path("")).run(0, "trace latest");
}

#[test]
fn interrupted_keygen_leaves_nothing() {
    let workspace = TestWorkspace::new();
    let output = interrupt(&workspace, "udp keygen keys -n 1000", "node-", &[Signal::TERM]);
    // A fast disk can finish before the signal arrives.
    let files = names_below(&workspace.path("keys")).len();
    assert!(files == 1001 || output.code == Some(143) && !workspace.path("keys").exists());
}
