//! Operations on the standard input of `udp node`.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use super::workspace::{COMMAND_TIMEOUT, TestWorkspace, loopback_peers, wait_until};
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
        let mut payloads = Vec::from_iter(lines.map(|it| it["value"]["payload"].to_string()));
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
