//! Checks that a node reports an error and does not start if its persistent state, identity or peer
//! list is invalid.

use std::fs;
use std::path::PathBuf;

use super::workspace::{CommandOutput, TestWorkspace, loopback_peers};

/// A short scenario.
const SHORT_SCENARIO: &str = r#"Scenario(
    name: "brief",
    nodes: 3,
    protocol: LoggedLink,
    workload: [(at: "1ms", node: 0, do: Send(0, "to myself"))],
    expect: ["always no_duplication"],
    stop: (at: "50ms", when: Never),
)"#;

struct Node {
    workspace: TestWorkspace,
}

impl Node {
    fn new() -> Node {
        let workspace = TestWorkspace::new();
        workspace.write("brief.ron", SHORT_SCENARIO);
        workspace.write("peers.ron", &loopback_peers("brief", 3));
        Node { workspace }
    }

    /// Returns a node that has run once and has its state in `state.redb`.
    fn with_state() -> Node {
        let node = Node::new();
        let output = node.run(&["--fresh"]);
        assert_eq!(output.code, Some(0), "{output:?}");
        node
    }

    fn state_path(&self) -> PathBuf {
        self.workspace.path("state.redb")
    }

    /// Runs node 0, unless the arguments select another node.
    fn run(&self, extra_args: &[&str]) -> CommandOutput {
        let mut arguments = vec!["udp", "node", "-o", "out"];
        if extra_args.contains(&"--fresh") || extra_args.contains(&"--state-lost") {
            arguments.extend(["--start-time", "0s"]);
        }
        for (flag, value) in [("--peers", "peers.ron"), ("--id", "0"), ("--state", "state.redb")] {
            if !extra_args.contains(&flag) {
                arguments.extend([flag, value]);
            }
        }
        if !extra_args.iter().any(|word| word.ends_with("brief.ron")) {
            arguments.push("brief.ron");
        }
        arguments.extend(extra_args);
        self.workspace.run(&arguments)
    }

    /// Asserts that the node exits with `code` for these arguments and prints the given strings.
    fn assert_fails(&self, extra_args: &[&str], code: i32, expected: &[&str]) {
        let output = self.run(extra_args);
        assert_eq!(output.code, Some(code), "{extra_args:?}: {output:?}");
        for expected in expected {
            assert!(
                output.stderr.contains(expected),
                "{expected:?} is missing for {extra_args:?}: {output:?}"
            );
        }
        assert!(!output.stderr.contains("panicked"), "{extra_args:?}: {output:?}");
        assert_eq!(output.stdout, "", "{extra_args:?}: the node should not have run");
    }
}

/// Refusing to start is safer than running with lost state.
#[test]
fn missing_or_existing_state_is_reported() {
    let node = Node::new();
    node.assert_fails(&[], 74, &["state.redb", "no stable storage", "--fresh"]);
    assert!(!node.state_path().exists(), "no state file should be created");
    let output = node.run(&["--fresh"]);
    assert_eq!(output.code, Some(0), "{output:?}");
    let before = fs::read(node.state_path()).expect("the file should be readable");
    node.assert_fails(&["--fresh"], 2, &["earlier run", "-o DIR"]);
    node.assert_fails(&["--state-lost"], 74, &["state.redb", "already", "rm "]);
    assert_eq!(fs::read(node.state_path()).expect("the file should be readable"), before);
    let output = node.run(&[]);
    assert_eq!(output.code, Some(0), "{output:?}");
}

/// Covers state files that are truncated at various offsets or replaced by other content.
#[test]
fn corrupt_state_is_rejected() {
    let node = Node::with_state();
    let original = fs::read(node.state_path()).expect("the file should be readable");
    let cuts = [0, 1, 100, 4_096, original.len() / 2, original.len() - 1];
    for cut in cuts {
        fs::write(node.state_path(), &original[..cut]).expect("writing the file should succeed");
        node.assert_fails(&[], 74, &["state.redb", "is corrupt", "from a backup"]);
        let content = fs::read(node.state_path()).expect("the file should be readable");
        assert_eq!(content, &original[..cut], "the corrupt file should be left unchanged");
    }
    fs::write(node.state_path(), vec![b'x'; original.len()])
        .expect("writing the file should succeed");
    node.assert_fails(&[], 74, &["state.redb", "is corrupt", "not a database"]);
    fs::write(node.state_path(), original).expect("writing the file should succeed");
    let output = node.run(&[]);
    assert_eq!(output.code, Some(0), "{output:?}");
}

/// State written by another node, cluster or protocol is rejected.
#[test]
fn foreign_state_is_rejected() {
    let node = Node::with_state();
    node.assert_fails(&["--id", "1"], 74, &["different set of nodes", "`n0`", "`n1`"]);
    node.workspace.write("others.ron", &loopback_peers("others", 3));
    node.assert_fails(
        &["--peers", "others.ron"],
        74,
        &["different cluster", "`brief`", "`others`"],
    );
    let other = SHORT_SCENARIO.replace("LoggedLink", "ReliableLink");
    node.workspace.write("other-brief.ron", &other);
    node.assert_fails(&["other-brief.ron"], 74, &["different protocol", "ReliableLink"]);
}

/// Two processes must not run as the same node.
#[test]
fn second_instance_of_a_node_is_rejected() {
    let node = Node::new();
    let long = SHORT_SCENARIO.replace("50ms", "60s");
    node.workspace.write("long-brief.ron", &long);
    let arguments = ["udp", "node", "long-brief.ron", "--id", "0", "--peers", "peers.ron"];
    let running = node.workspace.start(
        &[&arguments[..], &["--state", "state.redb", "--fresh", "-o", "out", "--start-time", "0s"]]
            .concat(),
    );
    let recording = node.workspace.path("out/n0-0.recording");
    assert!(super::workspace::wait_until(super::workspace::COMMAND_TIMEOUT, || recording.exists()));
    node.assert_fails(&[], 74, &["127.", ":4000", "in use"]);
    // Use the same state file with a different address.
    node.workspace.write("elsewhere.ron", &loopback_peers("brief", 3));
    node.assert_fails(
        &["--peers", "elsewhere.ron"],
        74,
        &["state.redb", "locked by another process"],
    );
    drop(running);
}

/// Peer addresses are validated before any message is sent.
#[test]
fn invalid_peers_are_rejected() {
    let node = Node::new();
    let fresh = |peers: &'static str| ["--fresh", "--peers", peers];
    node.assert_fails(&fresh("nowhere.ron"), 2, &["nowhere.ron", "no such file"]);
    node.workspace.write("words.ron", "peers: everybody");
    node.assert_fails(&fresh("words.ron"), 2, &["words.ron:1:"]);
    node.workspace.write("two.ron", &loopback_peers("brief", 2));
    node.assert_fails(&fresh("two.ron"), 2, &["two.ron lists 2 peers", "3 nodes"]);
    let peers = [0, 1, 2].map(|id| format!(r#"(id: {id}, address: "127.0.0.1:4000")"#));
    let duplicate_addresses = format!(r#"(cluster: "brief", peers: [{}])"#, peers.join(", "));
    node.workspace.write("same.ron", &duplicate_addresses);
    node.assert_fails(&fresh("same.ron"), 2, &["same.ron", "peers[1].address"]);
    node.assert_fails(&["--fresh", "--id", "3"], 2, &["--id 3", "0 to 2"]);
    node.assert_fails(&["--fresh", "--id", "all"], 2, &["--id"]);
    assert!(!node.state_path().exists(), "no state file should be created");
}

/// A node is identified by its key.
#[test]
fn wrong_keys_are_rejected() {
    let node = Node::new();
    let output =
        node.workspace.run(&["udp", "keygen", "keys", "--count", "3", "--cluster", "brief"]);
    assert_eq!(output.code, Some(0), "{output:?}");
    let output =
        node.workspace.run(&["udp", "keygen", "other", "--count", "3", "--cluster", "brief"]);
    assert_eq!(output.code, Some(0), "{output:?}");
    let key_args = |key: &'static str| ["--fresh", "--peers", "keys/peers.ron", "--key", key];
    node.assert_fails(&key_args("keys/node-1.key"), 2, &["belongs to n1", "this node is n0"]);
    node.assert_fails(
        &key_args("other/node-0.key"),
        2,
        &["other/node-0.key", "no node with this key"],
    );
    node.assert_fails(&key_args("nowhere.key"), 2, &["nowhere.key", "(os error 2)"]);
    node.assert_fails(&key_args("peers.ron"), 2, &["peers.ron"]);
    node.assert_fails(&["--fresh", "--peers", "keys/peers.ron"], 2, &["--key FILE"]);
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        let key = node.workspace.path("keys/node-0.key");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o640))
            .expect("changing the permissions should succeed");
        node.assert_fails(
            &key_args("keys/node-0.key"),
            2,
            &["readable by other users", "chmod 600"],
        );
    }
    assert!(!node.state_path().exists(), "no state file should be created");
}
