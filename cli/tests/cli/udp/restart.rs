//! Node processes that crash and restart, with both the native and the portable event loop.

use super::library::UntimedScenario;
use super::workspace::TestWorkspace;

/// Nodes 1 and 2 restart on new ports, and relay node 0's message to each other. The links
/// retransmit until every message is acknowledged, so the run becomes quiescent only if all nodes
/// know the new ports.
const RESTARTS: &str = r#"Scenario(
    name: "restarts",
    nodes: 3,
    protocol: EagerMulticast,
    links: Reliable,
    network: (latency: Fixed("1ms")),
    faults: [
        Crash(node: 1, at: "20ms", until: "40ms"),
        Crash(node: 2, at: "20ms", until: "40ms"),
    ],
    workload: [(at: "100ms", node: 0, do: Multicast("hello"))],
    expect: ["deliveries == 3", "always no_duplication"],
    stop: (at: "100s"),
)"#;

#[test]
fn restarted_nodes_are_reachable_on_their_new_ports() {
    for workspace in [TestWorkspace::new(), TestWorkspace::portable()] {
        workspace.write("restarts.ron", RESTARTS);
        let (code, run) = workspace.run_udp_json(&["--processes", "restarts.ron"]);
        assert_eq!(code, Some(0), "{run}");
        assert_eq!(run["stop_reason"], "quiescent", "{run}");
        let replay = workspace.run(&["udp", "replay", "latest"]);
        assert_eq!(replay.code, Some(0), "{replay:?}");
    }
}

#[test]
fn ip_multicast_works_with_the_portable_event_loop() {
    let scenario = UntimedScenario::named("overlays/bus.ron");
    for mode in [&[][..], &["--processes"]] {
        scenario.assert_passes(&TestWorkspace::portable(), mode);
    }
}
