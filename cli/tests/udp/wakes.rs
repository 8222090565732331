//! Checks that a process resumes from a pause in the same way over UDP as in a simulation.

use crate::stage::Stage;

/// A scenario that pauses node 0 for longer than its heartbeat timeout.
const SLEEPER: &str = r#"Scenario(
    name: "sleeper",
    nodes: 3,
    network: (latency: Fixed("1ms")),
    protocol: HeartbeatDetector(every: "100ms", timeout: "600ms"),
    faults: [Pause(node: 0, at: "500ms", for: "1s")],
    expect: ["for nodes [0]: always strong_accuracy"],
    stop: (at: "2s", when: Never),
    variants: {
        "timers-first": (faults: [Pause(node: 0, at: "500ms", for: "1s", wakes: TimersFirst)]),
    },
)"#;

/// In arrival order, the queued heartbeats are handled before the timeout. With timers first, the node falsely suspects
/// the others.
#[test]
fn resumed_process_handles_queued_inputs() {
    let variants: [(&[&str], i32); 2] = [(&[], 0), (&["--variant", "timers-first"], 1)];
    for apart in [&[][..], &["--processes"]] {
        for (variant, code) in variants {
            let stage = Stage::new();
            stage.write("sleeper.ron", SLEEPER);
            let words = [&["udp", "run", "sleeper.ron"][..], apart, variant].concat();
            let came = stage.run(&words);
            assert_eq!(
                came.code,
                Some(code),
                "{words:?}\n{}\n{}",
                came.out,
                came.err
            );
        }
    }
}
