//! A cluster in which each node is a separate process that can be killed and restarted.

use std::path::PathBuf;

use rustix::process::Signal;
use serde_json::Value;

use super::workspace::{COMMAND_TIMEOUT, RunningCommand, TestWorkspace, loopback_peers};

/// A cluster's scenario and the directory for its nodes' recordings.
pub struct Cluster {
    pub workspace: TestWorkspace,
    clients: &'static [u32],
}

impl Cluster {
    /// Creates a cluster of `nodes` nodes without starting them. After SIGTERM, the `clients` wait
    /// for their outstanding requests, and the other nodes exit immediately.
    pub fn new(scenario: &str, nodes: u32, clients: &'static [u32]) -> Cluster {
        let workspace = TestWorkspace::new();
        workspace.write("cluster.ron", scenario);
        workspace.write("peers.ron", &loopback_peers("cluster", nodes));
        Cluster { workspace, clients }
    }

    /// Starts or restarts a node.
    pub fn start(&self, node: u32, fresh: bool) -> RunningCommand {
        let id = node.to_string();
        let state = format!("state-{node}.redb");
        let mut arguments = vec!["udp", "node", "cluster.ron", "--peers", "peers.ron"];
        arguments.extend(["--id", &id, "--state", &state, "-o", "out", "--quiet"]);
        let is_client = self.clients.contains(&node);
        arguments.extend(["--drain", if is_client { "1h" } else { "0s" }]);
        arguments.extend(fresh.then_some("--fresh"));
        self.workspace.start(&arguments)
    }

    /// Checks the recordings of all nodes, and returns the JSON result.
    pub fn collect(&self) -> Value {
        let output = self.workspace.run(&["udp", "collect", "out", "--json"]);
        output.first_run()
    }

    /// Returns a node's recordings, one per incarnation. An incarnation that was killed before its
    /// first step has none.
    pub fn incarnations(&self, node: u32) -> Vec<(u32, PathBuf)> {
        let paths = (0..1_000).map(|incarnation| {
            let name = format!("out/n{node}-{incarnation}.recording");
            (incarnation, self.workspace.path(&name))
        });
        paths.filter(|(_, path)| path.exists()).collect()
    }
}

/// Shuts a node down gracefully.
pub fn terminate(node: RunningCommand) {
    node.signal(Signal::TERM);
    let output = node.wait(COMMAND_TIMEOUT);
    assert_eq!(output.code, Some(143), "{output:?}");
}
