//! Checks that the model of TCP runs over UDP, as a link and below the connection pools of
//! services.

use super::workspace::TestWorkspace;

fn assert_passes_over_udp(text: &str) {
    let workspace = TestWorkspace::new();
    workspace.write("connections.ron", text);
    for arguments in [&["connections.ron"][..], &["connections.ron", "--processes"]] {
        let (code, run) = workspace.run_udp_json(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {}", run["properties"]);
    }
}

/// The variable latency reorders segments.
#[test]
fn tcp_link_delivers_in_order() {
    assert_passes_over_udp(
        r#"Scenario(name: "connections", nodes: 2, network: (latency: Uniform(min: "1ms", max: "20ms")), protocol: FifoLink, links: Tcp,
            workload: [(every: "2ms", count: 50, node: 0, do: Send(1, "m"))],
            expect: ["always fifo_delivery", "always no_duplication", "deliveries == 50", "messages(Syn) > 0"],
            stop: (at: "100s"))"#,
    );
}

/// The client's pool has a single connection, so the calls wait for each other.
#[test]
fn services_call_each_other_through_pools() {
    assert_passes_over_udp(
        r#"Scenario(name: "connections", network: (latency: Fixed("2ms")),
            services: {
                "client": (calls: {"api": [Timeout("1h"), Pool(1)]}),
                "api": (on: {"put": [Call("db.write"), Call("db.read")]}, calls: {"db": [Timeout("1h"), Pool(size: 1, mode: Multiplexed)]}),
                "db": (store: Database, on: {"write": [Write], "read": [Read]}),
            },
            workload: [(every: "1ms", count: 10, do: Call("api.put"))],
            expect: ["always at_most_once_effect", "success_ratio == 1", "calls(api->db) == 20", "max(pool_wait(client->api)) > 1ms"],
            stop: (at: "100s"))"#,
    );
}
