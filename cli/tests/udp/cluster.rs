//! A cluster in which each node is a separate process that can be killed and restarted.

use std::path::PathBuf;
use std::time::Instant;

use crate::stage::{Running, Stage, loopback};

/// A cluster's scenario and the directory for its nodes' recordings.
pub struct Cluster {
    pub stage: Stage,
    since: Instant,
}

impl Cluster {
    /// Creates a cluster of `nodes` nodes without starting them.
    pub fn new(scenario: &str, nodes: u32) -> Cluster {
        let stage = Stage::new();
        stage.write("cluster.ron", scenario);
        stage.write("peers.ron", &loopback("cluster", nodes));
        Cluster {
            stage,
            since: Instant::now(),
        }
    }

    /// Starts or restarts a node.
    pub fn start(&self, node: u32, fresh: bool) -> Running {
        let (id, state) = (node.to_string(), format!("state-{node}.redb"));
        let since = format!("{}ms", self.since.elapsed().as_millis());
        let mut words = vec!["udp", "node", "cluster.ron", "--peers", "peers.ron"];
        words.extend(["--id", &id, "--state", &state, "-o", "out", "--drain", "3s"]);
        words.push("--quiet");
        if fresh {
            words.push("--fresh");
        } else {
            words.extend(["--since", &since]);
        }
        self.stage.start(&words)
    }

    /// Returns a node's recordings, one per incarnation. An incarnation that was killed before its first step has none.
    pub fn incarnations(&self, node: u32) -> Vec<(u32, PathBuf)> {
        let paths = (0..1_000).map(|life| {
            let name = format!("out/n{node}-{life}.recording");
            (life, self.stage.path(&name))
        });
        paths.filter(|(_, path)| path.exists()).collect()
    }
}
