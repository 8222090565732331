//! Nodes that are started by hand: start order, clock uncertainty and reused keys.

use std::fs;
use std::net::UdpSocket;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;
use udp::peers::Peers;

use super::workspace::{
    COMMAND_TIMEOUT, RunningCommand, TestWorkspace, loopback_peers, pause, wait_until,
};

/// Returns a workspace with a scenario in which node 0 multicasts `text` to node 1.
fn workspace(text: &str, fields: &str) -> TestWorkspace {
    let workspace = TestWorkspace::new();
    write_scenario(&workspace, text, fields);
    workspace.write("peers.ron", &loopback_peers("two", 2));
    workspace
}

fn write_scenario(workspace: &TestWorkspace, text: &str, fields: &str) {
    let scenario = format!(
        r#"Scenario(name: "two", nodes: 2, protocol: EagerMulticast, stop: (at: "1h"), {fields},
            workload: [(at: "1ms", node: 0, do: Multicast("{text}"))])"#
    );
    workspace.write("two.ron", &scenario);
}

fn start(workspace: &TestWorkspace, id: usize, options: &str) -> RunningCommand {
    let command = format!("udp node two.ron --fresh --drain 0s --id {id} {options}");
    workspace.start(&command.split_whitespace().collect::<Vec<_>>())
}

/// Returns the latest metrics of a node, or null.
fn metrics(workspace: &TestWorkspace, directory: &str, id: usize) -> Value {
    let path = workspace.path(&format!("{directory}/n{id}.metrics.jsonl"));
    let text = fs::read_to_string(path).unwrap_or_default();
    let mut lines = text.lines().rev();
    lines.find_map(|line| serde_json::from_str(line).ok()).unwrap_or_default()
}

/// Stops a node and returns its standard output.
fn stop(node: RunningCommand) -> String {
    node.signal(Signal::TERM);
    node.wait(COMMAND_TIMEOUT).stdout
}

/// Starts the nodes `delay` apart, and returns the collected result.
fn run_staggered(workspace: &TestWorkspace, first: usize, delay: Duration, options: &str) -> Value {
    let options = format!("--peers peers.ron -o out {options}");
    let early = start(workspace, first, &options);
    let has_started = || workspace.path(&format!("out/n{first}.redb")).exists();
    assert!(wait_until(COMMAND_TIMEOUT, has_started));
    pause(delay);
    let late = start(workspace, 1 - first, &options);
    // Node 0 receives the relayed copy, so there are messages in both directions.
    let is_done = || {
        [0, 1]
            .map(|id| metrics(workspace, "out", id))
            .iter()
            .all(|it| it["indications"] == 1 && it["received"].as_u64() > Some(0))
    };
    assert!(wait_until(COMMAND_TIMEOUT, is_done));
    for output in [early, late].map(stop) {
        assert!(output.contains(r#"output  "x" from n0"#), "{output}");
    }
    workspace.run(&["udp", "collect", "out", "--json"]).first_run()
}

fn verdicts(run: &Value) -> Vec<&str> {
    let properties = run["properties"].as_array().into_iter().flatten();
    properties.filter_map(|it| it["verdict"].as_str()).collect()
}

/// The simulated latency of two seconds lies between the two deadlines.
#[test]
fn verdicts_do_not_depend_on_the_start_order() {
    let fields = r#"network: (latency: Fixed("2s")), links: Assumed(Reliable),
        expect: ["eventually agreement within 1ms", "eventually agreement within 200s"]"#;
    std::thread::scope(|scope| {
        for first in [0, 1] {
            scope.spawn(move || {
                let run = run_staggered(&workspace("x", fields), first, Duration::from_secs(3), "");
                assert_eq!(verdicts(&run), ["violated", "held"], "{run}");
            });
        }
    });
}

/// Without synchronization, node 1 seems to deliver at least two seconds late.
#[test]
fn a_deadline_within_the_clock_uncertainty_is_inconclusive() {
    let fields = r#"expect: ["eventually agreement within 1s", "max(delivery_latency) < 1s", "always no_duplication"]"#;
    let run = run_staggered(&workspace("x", fields), 1, Duration::from_secs(3), "--start-time 0s");
    assert!(run["udp"]["clock_uncertainty_ns"].as_u64() > Some(1_000_000_000), "{run}");
    assert_eq!(verdicts(&run), ["pending", "pending", "held"], "{run}");
    assert_eq!(run["verdict"], "inconclusive");
}

/// Node 1 starts 3 s before node 0. By the nodes' own clocks, its read misses a write that
/// completed a second earlier.
#[test]
fn different_clocks_do_not_violate_linearizability() {
    let workspace = workspace("", "");
    let scenario = r#"Scenario(name: "two", nodes: 2, protocol: QuorumRegister, stop: (at: "1h"), expect: ["always linearizability"],
        workload: [(at: "3s", node: 0, do: Write("a")), (at: "4s", node: 1, do: Read)])"#;
    workspace.write("two.ron", scenario);
    let options = "--peers peers.ron -o out --start-time 0s";
    let early = start(&workspace, 1, options);
    let has_started = || workspace.path("out/n1.redb").exists();
    assert!(wait_until(COMMAND_TIMEOUT, has_started));
    pause(Duration::from_secs(3));
    let late = start(&workspace, 0, options);
    let is_done = |id| metrics(&workspace, "out", id)["indications"].as_u64() > Some(0);
    assert!(wait_until(COMMAND_TIMEOUT, || is_done(0) && is_done(1)));
    let _ = [early, late].map(stop);
    let run = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
    assert!(matches!(verdicts(&run)[..], ["held" | "pending"]), "{run}");
}

/// Node 1 is idle when it is stopped, but node 0 has not multicast yet.
#[test]
fn stopping_a_node_early_is_inconclusive() {
    let workspace = workspace("", "");
    let scenario = r#"Scenario(name: "two", nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable), stop: (at: "1h"),
        workload: [(at: "2s", node: 0, do: Multicast("x"))], expect: ["eventually validity within 100s"])"#;
    workspace.write("two.ron", scenario);
    let options = "--peers peers.ron -o out --start-time 0s";
    let early = start(&workspace, 1, options);
    assert!(wait_until(COMMAND_TIMEOUT, || workspace.path("out/n1-0.recording").exists()));
    stop(early);
    let late = start(&workspace, 0, options);
    assert!(wait_until(COMMAND_TIMEOUT, || metrics(&workspace, "out", 0)["indications"] == 1));
    stop(late);
    let run = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
    assert_eq!(verdicts(&run), ["pending"], "{run}");
}

/// Nodes that are started by hand cannot detect quiescence, so they wait until `stop.at`.
#[test]
#[ignore = "slow: waits until the time limit"]
fn waiting_for_the_time_limit_is_not_activity() {
    let fields = r#"expect: ["eventually quiescent within 20s", "deliveries == 2"]"#;
    let workspace = workspace("x", fields);
    let options = r#"--peers peers.ron -o out --set stop.at="25s""#;
    for node in [0, 1].map(|id| start(&workspace, id, options)) {
        node.wait(COMMAND_TIMEOUT);
    }
    let run = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
    assert_eq!(verdicts(&run), ["held", "held"], "{run}");
}

/// Node 1 is idle when it is stopped, but node 0 has a second request.
#[test]
fn a_count_is_undecided_if_the_nodes_stop_early() {
    let workspace = workspace("", "");
    let scenario = r#"Scenario(name: "two", nodes: 2, protocol: EagerMulticast, links: Assumed(Reliable),
        workload: [(every: "50min", count: 2, node: 0, do: Multicast("x"))],
        stop: (at: "1h", when: Never), expect: ["messages <= 2"])"#;
    workspace.write("two.ron", scenario);
    let run = run_staggered(&workspace, 0, Duration::ZERO, "");
    assert_eq!(verdicts(&run), ["pending"], "{run}");
}

#[test]
fn an_interrupted_wait_leaves_no_database() {
    let workspace = workspace("x", r#"expect: ["always no_creation"]"#);
    let node = start(&workspace, 1, "--peers peers.ron -o out");
    assert!(wait_until(COMMAND_TIMEOUT, || workspace.path("out/n1.redb").exists()));
    assert_eq!(stop(node), "");
    assert!(!workspace.path("out/n1.redb").exists());
}

/// A relay records all datagrams to node 1. In the second run, it sends them again before each
/// genuine datagram.
#[test]
fn datagrams_of_an_earlier_run_are_rejected() {
    let fields = r#"links: Authenticated, expect: ["always no_creation", "eventually agreement within 200s"]"#;
    let workspace = workspace("", fields);
    workspace.run(&["udp", "keygen", "keys", "-n", "2"]);
    let addresses =
        Peers::read(&workspace.path("peers.ron")).expect("the list should be valid").addresses();
    let relay = UdpSocket::bind((addresses[0].ip(), 0)).expect("a port should be free");
    relay.set_read_timeout(Some(Duration::from_millis(10))).expect("the timeout should be valid");
    let keys =
        fs::read_to_string(workspace.path("keys/peers.ron")).expect("keygen should write the list");
    for (id, peer) in
        [relay.local_addr().expect("the relay is bound"), addresses[1]].iter().enumerate()
    {
        let list = keys.replace("127.0.0.1:41000", &addresses[0].to_string());
        workspace
            .write(&format!("peers-{id}.ron"), &list.replace("127.0.0.1:41001", &peer.to_string()));
    }
    let mut earlier: Vec<Vec<u8>> = Vec::new();
    for text in ["old", "new"] {
        write_scenario(&workspace, text, fields);
        let options = |id| format!("--peers peers-{id}.ron --key keys/node-{id}.key -o {text}");
        let nodes = [0, 1].map(|id| start(&workspace, id, &options(id)));
        let mut captured = Vec::new();
        let mut buffer = [0; 2_048];
        assert!(wait_until(COMMAND_TIMEOUT, || {
            while let Ok(length) = relay.recv(&mut buffer) {
                captured.push(buffer[..length].to_vec());
                for datagram in earlier.iter().rev().take(20).chain(captured.last()) {
                    let _ = relay.send_to(datagram, addresses[1]);
                }
            }
            metrics(&workspace, text, 1)["indications"] == 1
        }));
        let [_, output] = nodes.map(stop);
        assert!(output.contains(&format!(r#"output  "{text}" from n0"#)), "{output}");
        let rejected = &metrics(&workspace, text, 1)["counts"]["encryption"]["unknown_session"];
        assert!(earlier.is_empty() || rejected.as_u64() > Some(0));
        // Collecting needs no keys.
        let run = workspace.run(&["udp", "collect", text, "--json"]).first_run();
        assert_eq!(run["verdict"], "pass", "{run}");
        earlier = captured;
    }
}

#[test]
fn a_waiting_node_adopts_a_manual_time_and_the_report_lists_a_kill() {
    let workspace = workspace("x", r#"expect: ["always no_creation"]"#);
    let first = start(&workspace, 0, "--peers peers.ron -o out --start-time 0s");
    let second = start(&workspace, 1, "--peers peers.ron -o out");
    assert!(wait_until(COMMAND_TIMEOUT, || metrics(&workspace, "out", 1)["indications"] == 1));
    first.signal(Signal::KILL);
    first.wait(COMMAND_TIMEOUT);
    stop(second);
    let run = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
    let notes = run["notes"].to_string();
    assert!(
        notes.contains("n0 crashed or was killed") && notes.contains("n1 was stopped"),
        "{run}"
    );
    let again = start(&workspace, 0, "--peers peers.ron -o out").wait(COMMAND_TIMEOUT);
    assert!(again.stderr.contains("holds an earlier run"), "{}", again.stderr);
}
