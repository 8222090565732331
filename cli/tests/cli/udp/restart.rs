//! Node processes that crash and restart, with both the native and the portable event loop.

use super::workspace::TestWorkspace;

/// A scenario without retransmission, so that a message sent to a node's previous port is lost.
const RESTARTS: &str = r#"Scenario(
    name: "restarts",
    nodes: 3,
    protocol: BestEffortMulticast,
    network: (latency: Fixed("1ms")),
    faults: [
        Crash(node: 1, at: "20ms", restart: "40ms"),
        Crash(node: 2, at: "20ms", restart: "40ms"),
    ],
    workload: [(at: "2s", node: All, do: Multicast("hello"))],
    expect: ["deliveries == 9", "always no_duplication"],
    stop: (at: "5s"),
)"#;

#[test]
fn restarted_nodes_are_reachable_on_their_new_ports() {
    for workspace in [TestWorkspace::new(), TestWorkspace::portable()] {
        workspace.write("restarts.ron", RESTARTS);
        let result = workspace.run(&["udp", "run", "--processes", "restarts.ron"]);
        assert_eq!(result.code, Some(0), "{result:?}");
        let replay = workspace.run(&["replay", "latest"]);
        assert_eq!(replay.code, Some(0), "{replay:?}");
    }
}

#[test]
fn ip_multicast_works_with_the_portable_event_loop() {
    for mode in [&[][..], &["--processes"]] {
        let arguments = [&["udp", "run", "scenarios/library/overlays/bus.ron"], mode].concat();
        let result = TestWorkspace::portable().run(&arguments);
        assert_eq!(result.code, Some(0), "{result:?}");
    }
}
