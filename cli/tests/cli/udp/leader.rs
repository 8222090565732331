//! Kills the leader repeatedly and checks that the responses to clients remain correct.

use std::time::Duration;

use engine::sim::Output;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::Signal;
use udp::recording::Entry;

use super::cluster::{Cluster, terminate};
use super::workspace::{COMMAND_TIMEOUT, RunningCommand, pause, read_recording, wait_until};

const SERVERS: u32 = 3;
const CLIENTS: u32 = 2;

/// A scenario in which one client increments a counter, the other reads it, and both make deposits.
/// Timeouts are long so that a busy host does not cause repeated elections.
const SCENARIO: &str = r#"Scenario(
    name: "kept",
    nodes: 5,
    protocol: ReplicatedService(
        servers: 3, timeout: "1s", compact_every: 50, raft: (timeout: "600ms", heartbeat_every: "100ms"),
    ),
    workload: [
        (every: "150ms", at: "1s", until: "1h", node: 3, do: Call(Add)),
        (every: "200ms", at: "1s", until: "1h", node: 4, do: Call(Read)),
        (every: "310ms", at: "1s", until: "1h", node: [3, 4], do: Call(Deposit("ann", 1))),
    ],
    expect: [
        "always linearizability",
        "always at_most_once_effect",
        "always honest_outcome",
        "eventually exactly_once_effect within 1h",
    ],
    stop: (at: "1h", when: Never),
)"#;

/// Returns the number of indications of each server in its current incarnation. Only a leader emits
/// indications.
fn indication_counts(cluster: &Cluster) -> [usize; SERVERS as usize] {
    let count_in_entry = |entry: &Entry| match entry {
        Entry::Outputs(_, outputs) => {
            let is_indication = |output: &&Output| matches!(output, Output::Indicated(..));
            outputs.iter().filter(is_indication).count()
        }
        _ => 0,
    };
    std::array::from_fn(|server| {
        let last = cluster
            .incarnations(u32::try_from(server).expect("the value should fit in the target type"))
            .pop();
        let recording = last.and_then(|(_, path)| read_recording(&path).ok());
        recording.map_or(0, |recording| recording.entries.iter().map(count_in_entry).sum())
    })
}

/// Returns the server that currently executes calls.
fn wait_for_leader(cluster: &Cluster) -> usize {
    let before = indication_counts(cluster);
    let mut leader = None;
    let has_leader = wait_until(COMMAND_TIMEOUT, || {
        pause(Duration::from_millis(100));
        let now = indication_counts(cluster);
        leader = (0..now.len()).find(|server| now[*server] > before[*server]);
        leader.is_some()
    });
    assert!(has_leader, "no server executed a call");
    leader.expect("a leader should have been found")
}

fn assert_survives_kills(kills: u32) {
    let cluster = Cluster::new(SCENARIO, SERVERS + CLIENTS, &[3, 4]);
    let mut nodes: Vec<RunningCommand> =
        (0..SERVERS + CLIENTS).map(|node| cluster.start(node, true)).collect();
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for _ in 0..kills {
        let leader = wait_for_leader(&cluster);
        pause(Duration::from_millis(rng.random_range(0..200)));
        nodes[leader].signal(Signal::KILL);
        assert!(wait_until(COMMAND_TIMEOUT, || nodes[leader].has_exited()));
        // Some servers stay down long enough that the entries they missed are compacted into a
        // snapshot.
        pause(Duration::from_millis(rng.random_range(0..1_000)));
        nodes[leader] = cluster
            .start(u32::try_from(leader).expect("the value should fit in the target type"), false);
    }
    wait_for_leader(&cluster);
    // Stop the clients first so that they receive their responses.
    nodes.into_iter().rev().for_each(terminate);
    let run = cluster.collect();
    let properties = run["properties"].as_array().expect("`properties` should be an array");
    assert_eq!(properties.len(), 4, "{run}");
    for property in properties {
        // A call can still be in flight when its client stops. Such a call was never acknowledged,
        // so it need not take effect.
        let may_be_pending = property["name"] == "exactly_once_effect";
        let verdict = &property["verdict"];
        let is_acceptable = verdict == "held" || may_be_pending && verdict == "pending";
        assert!(is_acceptable, "{property}");
    }
    let replay = cluster.workspace.run(&["udp", "replay", "out"]);
    assert_eq!(replay.code, Some(0), "{replay:?}");
}

#[test]
fn acknowledged_calls_survive_leader_crashes() {
    assert_survives_kills(2);
}

/// The full-length version, with 50 kills.
#[test]
#[ignore = "slow: 50 kills"]
fn acknowledged_calls_survive_fifty_leader_crashes() {
    assert_survives_kills(50);
}
