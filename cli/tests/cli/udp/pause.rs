//! Checks that a process resumes from a pause in the same way over UDP as in a simulation.

use super::workspace::TestWorkspace;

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

/// By default, a resumed node handles its inputs in arrival order, so the queued heartbeats precede the timeout. With
/// `TimersFirst`, the timeout comes first and the node falsely suspects the others.
#[test]
fn resumed_process_handles_queued_inputs() {
    let variants: [(&[&str], i32); 2] = [(&[], 0), (&["--variant", "timers-first"], 1)];
    for process_mode in [&[][..], &["--processes"]] {
        for (variant, code) in variants {
            let workspace = TestWorkspace::new();
            workspace.write("sleeper.ron", PAUSE_SCENARIO);
            let arguments = [&["udp", "run", "sleeper.ron"][..], process_mode, variant].concat();
            let output = workspace.run(&arguments);
            assert_eq!(
                output.code,
                Some(code),
                "{arguments:?}\n{}\n{}",
                output.stdout,
                output.stderr
            );
        }
    }
}
