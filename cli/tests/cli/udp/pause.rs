//! Checks that a process resumes from a pause in the same way over UDP as in a simulation.

use super::workspace::{TestWorkspace, parallel_map};

/// A scenario that pauses node 0 for longer than its heartbeat timeout.
const PAUSE_SCENARIO: &str = r#"Scenario(
    name: "sleeper",
    nodes: 3,
    network: (latency: Fixed("1ms")),
    protocol: HeartbeatDetector(every: "100ms", timeout: "600ms"),
    faults: [Pause(node: 0, at: "500ms", for: "1s")],
    expect: ["for nodes [0]: always strong_accuracy"],
    stop: (at: "2s", when: Never),
    variants: {
        "timers-first": (faults: [Pause(node: 0, at: "500ms", for: "1s", resume_order: TimersFirst)]),
    },
)"#;

/// By default, a resumed node handles its inputs in arrival order, so the queued heartbeats precede
/// the timeout. With `TimersFirst`, the timeout comes first and the node falsely suspects the
/// others.
///
/// The default order needs a single process, whose clock skips a stall of the host. Otherwise, a
/// stalled peer would also be suspected.
#[test]
fn resumed_process_handles_queued_inputs() {
    let cases: [(&[&str], &str); 3] = [
        (&[], "held"),
        (&["--variant", "timers-first"], "violated"),
        (&["--variant", "timers-first", "--processes"], "violated"),
    ];
    parallel_map(&cases, |(options, verdict)| {
        let workspace = TestWorkspace::new();
        workspace.write("sleeper.ron", PAUSE_SCENARIO);
        let (_, run) = workspace.run_udp_json(&[&["sleeper.ron"], *options].concat());
        assert_eq!(run["properties"][0]["verdict"], *verdict, "{options:?}: {run}");
    });
}
