//! Operations on the standard input of `udp node`.

use std::fs;
use std::io::Write;
use std::net::UdpSocket;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use udp::recording::Entry;

use super::workspace::{
    COMMAND_TIMEOUT, TestWorkspace, loopback_peers, read_recording, wait_until,
};
use crate::common::stormglass;
use crate::prerequisites::has_python;

/// Runs a chat between two nodes, in which some lines are invalid.
fn assert_chat_is_checked(workspace: &TestWorkspace, protocol: &str) {
    let scenario = format!(
        r#"Scenario(name: "chat", nodes: 2, protocol: {protocol},
            expect: ["eventually validity within 1h", "always no_creation", "always no_duplication"])"#
    );
    workspace.write("chat.ron", &scenario);
    workspace.write("peers.ron", &loopback_peers("chat", 2));
    let mut nodes = ["0", "1"].map(|id| {
        workspace.start(&[
            "udp",
            "node",
            "chat.ron",
            "--peers",
            "peers.ron",
            "--fresh",
            "--json",
            "-o",
            "out",
            "--id",
            id,
        ])
    });
    nodes[0].type_in(b"Multicast(\"hi\") // a greeting\n\nMultcast(\"x\")\nMulticast(\n\xff\nMulticast(\"hi\")\r\n");
    nodes[1].type_in(
        b"Multicast(\"a\")), (at: 0s, node: 0, do: Multicast(\"b\")\nMulticast(\"bye\")\n",
    );
    let has_delivered = |id: u32| {
        let metrics = fs::read_to_string(workspace.path(&format!("out/n{id}.metrics.jsonl")));
        metrics.is_ok_and(|it| it.contains(r#""indications":3"#))
    };
    assert!(wait_until(COMMAND_TIMEOUT, || has_delivered(0) && has_delivered(1)));
    nodes.iter().for_each(|it| it.signal(Signal::INT));
    for (node, bad_lines) in nodes.into_iter().zip([&[3, 4, 5][..], &[1]]) {
        let output = node.wait(COMMAND_TIMEOUT);
        let lines = output
            .stdout
            .lines()
            .map(|it| serde_json::from_str::<Value>(it).expect("a line should be JSON"));
        let of_kind = |kind: &'static str| lines.clone().filter(move |it| it["kind"] == kind);
        assert_eq!(lines.clone().position(|it| it["kind"] == "ready"), Some(0), "{output:?}");
        let rejected = of_kind("rejected").filter_map(|it| it["value"]["line"].as_u64());
        assert_eq!(Vec::from_iter(rejected), bad_lines, "{output:?}");
        let mut payloads =
            Vec::from_iter(of_kind("Deliver").map(|it| it["value"]["payload"].to_string()));
        payloads.sort();
        assert_eq!(payloads, [r#""bye""#, r#""hi""#, r#""hi""#], "{output:?}");
        assert_eq!(output.stderr.matches("error: ").count(), bad_lines.len(), "{output:?}");
        assert!(
            bad_lines.iter().all(|it| output.stderr.contains(&format!("line {it} of"))),
            "{output:?}"
        );
    }
    let run = workspace.run(&["udp", "collect", "out", "--json", "--allow-programs"]).first_run();
    assert_eq!(
        (&run["verdict"], &run["metrics"]["requests"]),
        (&"pass".into(), &3.into()),
        "{run}"
    );
    assert!(run["notes"].to_string().contains(r#""has_equal_requests":true"#), "{run}");
    assert_eq!(workspace.run(&["udp", "replay", "latest", "--allow-programs"]).code, Some(0));
}

#[test]
fn typed_operations_are_recorded_checked_and_replayed() {
    assert_chat_is_checked(&TestWorkspace::new(), "EagerMulticast");
}

#[test]
fn a_python_node_takes_typed_operations() {
    if has_python() {
        let workspace = TestWorkspace::new();
        let node = "from stormglass import Multicast\n\n\nclass Chat(Multicast):\n    \
            def multicast(self, payload):\n        self.send(self.nodes, 'data', payload=payload)\n\n    \
            def on_data(self, sender, payload):\n        self.deliver(sender, payload)\n";
        workspace.write("chat.py", node);
        assert_chat_is_checked(&workspace, r#"Python("chat.py"), links: Reliable"#);
    }
}

#[test]
fn a_line_cannot_import_code() {
    if !has_python() {
        return;
    }
    let workspace = TestWorkspace::new();
    let node = "from stormglass import Multicast\nclass N(Multicast):\n    \
        def multicast(self, payload): self.deliver(self.id, payload)\n";
    let witness = workspace.path("imported");
    workspace.write("node.py", node);
    workspace.write("other.py", &format!("{node}open({witness:?}, 'w')\n"));
    workspace.write("chat.ron", r#"(name: "chat", nodes: 1, protocol: Python("node.py"))"#);
    workspace.write("peers.ron", &loopback_peers("chat", 1));
    let options = ["--peers", "peers.ron", "--fresh", "-o", "out", "--id", "0"];
    let mut node = workspace.start(&[&["udp", "node", "chat.ron"], &options[..]].concat());
    node.type_in(
        br#"Multicast("a"))], faults: [Upgrade(node: 0, at: 1s, set: {"protocol.node": "other.py"}"#,
    );
    node.type_in(b"\nMulticast(\"b\")\n");
    let metrics = || fs::read_to_string(workspace.path("out/n0.metrics.jsonl")).unwrap_or_default();
    assert!(wait_until(COMMAND_TIMEOUT, || metrics().contains(r#""indications":1"#)));
    node.signal(Signal::INT);
    let output = node.wait(COMMAND_TIMEOUT);
    assert!(output.stderr.contains("line 1 of standard input: invalid syntax"), "{output:?}");
    assert!(!witness.exists());
}

/// Both streams share one pipe, which is never read.
#[test]
fn a_node_with_a_blocked_output_obeys_a_signal() {
    let workspace = TestWorkspace::new();
    let scenario =
        r#"(name: "chat", nodes: 1, protocol: EagerMulticast, expect: ["always no_creation"])"#;
    workspace.write("chat.ron", scenario);
    workspace.write("peers.ron", &loopback_peers("chat", 1));
    let (_reader, writer) = std::io::pipe().expect("a pipe should be available");
    let mut node = stormglass()
        .args("udp node chat.ron --peers peers.ron --fresh -o out --id 0".split(' '))
        .current_dir(workspace.path("."))
        .stdin(Stdio::piped())
        .stdout(writer.try_clone().expect("the pipe should be open"))
        .stderr(writer)
        .spawn()
        .expect("the node should start");
    let line = format!("Multicast(\"{}\")\n", "x".repeat(1_000));
    let mut input = node.stdin.take().expect("stdin should be piped");
    std::thread::spawn(move || while input.write_all(line.as_bytes()).is_ok() {});
    let is_blocked = wait_until(COMMAND_TIMEOUT, || {
        let recording = read_recording(&workspace.path("out/n0-0.recording"));
        recording.is_ok_and(|it| it.entries.iter().any(|it| matches!(it, Entry::Blocked(..))))
    });
    kill_process(Pid::from_child(&node), Signal::TERM).expect("the node should be running");
    wait_until(COMMAND_TIMEOUT, || node.try_wait().is_ok_and(|it| it.is_some()));
    let _ = node.kill();
    assert_eq!(node.wait().expect("the node should exit").code(), Some(143));
    let run = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
    assert!(is_blocked && run["notes"].to_string().contains("blocked_output"), "{run}");
}

/// The peer list has a name for the server. The client listens on all addresses.
#[test]
fn a_program_calls_a_server_by_its_host_name() {
    let workspace = TestWorkspace::new();
    workspace.write(
        "rpc.ron",
        r#"(name: "rpc", nodes: 2, protocol: RetryRpc(timeout: 1s, retries: 1000))"#,
    );
    let sockets = [(); 2].map(|()| UdpSocket::bind("0.0.0.0:0").expect("a port should be free"));
    let [server, client] = sockets.map(|it| it.local_addr().expect("it should be bound").port());
    let named = format!(
        r#"(cluster: "rpc", peers: [(id: 0, address: "localhost:{server}"), (id: 1, address: "127.0.0.1:{client}")])"#
    );
    workspace.write("peers.ron", &named);
    workspace.write("unknown.ron", &named.replace("localhost", "no-such-host.invalid"));
    let start = |options: &str| {
        let command = format!("udp node rpc.ron --fresh --json -o out {options}");
        workspace.start(&Vec::from_iter(command.split(' ')))
    };
    let mut waiting = start("--id 1 --peers unknown.ron --state waiting.redb");
    assert!(wait_until(COMMAND_TIMEOUT, || workspace.path("waiting.redb").exists()));
    super::workspace::pause(std::time::Duration::from_secs(1));
    let notes = waiting.kill_and_wait().stderr;
    assert!(notes.contains("waiting for n0 at no-such-host.invalid:"), "{notes}");

    let _server = start("--id 0 --peers peers.ron");
    let mut client = start("--id 1 --peers peers.ron --bind 0.0.0.0");
    client.type_in(b"Call(Add(7))\n");
    let metrics = || fs::read_to_string(workspace.path("out/n1.metrics.jsonl")).unwrap_or_default();
    assert!(wait_until(COMMAND_TIMEOUT, || metrics().contains(r#""indications":2"#)));
    let output = client.kill_and_wait();
    assert!(output.stderr.contains("at 0.0.0.0:"), "{output:?}");
    assert!(output.stdout.contains(r#""outcome":{"Success":{"Value":7}}"#), "{output:?}");
}
