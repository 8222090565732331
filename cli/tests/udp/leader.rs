//! Kills the leader repeatedly and checks that the responses to clients remain correct.

use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::Signal;
use serde_json::Value;
use sim_core::sim::Output;
use udp::recording::{Entry, read};

use crate::cluster::Cluster;
use crate::stage::{LIMIT, Running, pause, until};

const SERVERS: u32 = 3;
const CLIENTS: u32 = 2;

/// Returns a scenario in which one client increments a counter, the other reads it, and both make deposits. Timeouts
/// are long so that a busy host does not cause repeated elections.
fn scenario(seconds: u32) -> String {
    format!(
        r#"Scenario(
    name: "kept",
    nodes: 5,
    protocol: ReplicatedService(
        servers: 3, timeout: "1s", compact_every: 50, raft: (timeout: "600ms", heartbeat: "100ms"),
    ),
    workload: [
        (every: "150ms", from: "1s", until: "{seconds}s", node: 3, do: Call(Add)),
        (every: "200ms", from: "1s", until: "{seconds}s", node: 4, do: Call(Read)),
        (every: "310ms", from: "1s", until: "{seconds}s", node: [3, 4], do: Call(Deposit("ann", 1))),
    ],
    expect: [
        "always linearizability",
        "always at_most_once_effect",
        "always honest_outcome",
        "eventually exactly_once_effect within {seconds}s",
    ],
    stop: (at: "{seconds}s", when: Never),
)"#
    )
}

/// Returns the number of indications of each server in its current incarnation. Only a leader emits indications.
fn said(cluster: &Cluster) -> [usize; SERVERS as usize] {
    let of_entry = |entry: &Entry| match entry {
        Entry::Did(outputs) => {
            let said = |output: &&Output| matches!(output, Output::Said(..));
            outputs.iter().filter(said).count()
        }
        _ => 0,
    };
    std::array::from_fn(|server| {
        let last = cluster
            .incarnations(u32::try_from(server).expect("it is small"))
            .pop();
        let recorded = last.and_then(|(_, path)| read(&path).ok());
        recorded.map_or(0, |recorded| recorded.entries.iter().map(of_entry).sum())
    })
}

/// Returns the server that currently executes calls.
fn leader(cluster: &Cluster) -> usize {
    let before = said(cluster);
    let mut leader = None;
    let leads = until(LIMIT, || {
        pause(Duration::from_millis(100));
        let now = said(cluster);
        leader = (0..now.len()).find(|server| now[*server] > before[*server]);
        leader.is_some()
    });
    assert!(leads, "nobody carries out any call");
    leader.expect("somebody leads")
}

fn lives_through(kills: u32, seconds: u32) {
    let cluster = Cluster::new(&scenario(seconds), SERVERS + CLIENTS);
    let mut nodes: Vec<Running> = (0..SERVERS + CLIENTS)
        .map(|node| cluster.start(node, true))
        .collect();
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for _ in 0..kills {
        let leader = leader(&cluster);
        pause(Duration::from_millis(random.random_range(0..200)));
        nodes[leader].signal(Signal::KILL);
        assert!(until(LIMIT, || nodes[leader].is_over()));
        // Some servers stay down long enough that the entries they missed are compacted into a snapshot.
        pause(Duration::from_millis(random.random_range(0..1_000)));
        nodes[leader] = cluster.start(u32::try_from(leader).expect("it is small"), false);
    }
    leader(&cluster);
    // Stop the clients first so that they receive their responses.
    for node in nodes.into_iter().rev() {
        node.signal(Signal::TERM);
        let came = node.end(LIMIT);
        assert_eq!(came.code, Some(143), "{came:?}");
    }
    let came = cluster.stage.run(&["udp", "collect", "out", "--json"]);
    let document: Value = serde_json::from_str(&came.out).expect("it is JSON");
    let promises = document["runs"][0]["properties"]
        .as_array()
        .expect("promises");
    assert_eq!(promises.len(), 4, "{document}");
    for promise in promises {
        // A call can be in flight when its client stops. It was not acknowledged, so it may have no effect.
        let may_be_open = promise["name"] == "exactly_once_effect";
        let verdict = &promise["verdict"];
        let is_kept = verdict == "held" || may_be_open && verdict == "pending";
        assert!(is_kept, "{promise}");
    }
    let replay = cluster.stage.run(&["replay", "out"]);
    assert_eq!(replay.code, Some(0), "{replay:?}");
}

#[test]
fn acknowledged_calls_survive_leader_crashes() {
    lives_through(5, 120);
}

/// The full-length version, with 50 kills.
#[test]
#[ignore = "heavy: fifty kills, for the release suite"]
fn acknowledged_calls_survive_fifty_leader_crashes() {
    lives_through(50, 600);
}
