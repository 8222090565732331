//! Kills a log broker repeatedly, between and during writes, and checks that every acknowledged
//! message is processed exactly once.

use std::time::Duration;

use super::cluster::{Cluster, terminate};
use super::kill::kill_repeatedly;
use super::workspace::{COMMAND_TIMEOUT, pause, wait_until};

const BROKER: u32 = 0;
const CONSUMER: u32 = 1;
const PRODUCER: u32 = 2;

/// A scenario that commits offsets and results in one write, so no crash causes duplicate
/// processing.
const SCENARIO: &str = r#"Scenario(
    name: "kept",
    nodes: 3,
    protocol: PartitionedLog(
        partitions: 2, commit: WithResult, session: "600ms", retry_every: "200ms", in_flight: 1, processing: Fixed("2ms"),
        batching: (messages: 10, linger: "5ms"),
    ),
    workload: [
        (every: "130ms", at: "1ms", until: "1h", node: 2, do: Publish(key: "ann")),
        (every: "170ms", at: "1ms", until: "1h", node: 2, do: Publish(key: "eve")),
    ],
    expect: [
        "eventually no_lost_message within 1h",
        "eventually every_publish_answered within 1h",
        "always no_duplicate_effect",
        "always key_order",
    ],
    stop: (at: "1h", when: Never),
)"#;

fn assert_survives_kills(kills: u32) {
    let cluster = Cluster::new(SCENARIO, 3, &[PRODUCER]);
    let [producer, consumer, mut broker] =
        [PRODUCER, CONSUMER, BROKER].map(|node| cluster.start(node, true));
    kill_repeatedly(&cluster, BROKER, kills, &mut broker);
    // Stop the producer first, and wait until the whole log has been processed.
    terminate(producer);
    wait_until(COMMAND_TIMEOUT, || {
        pause(Duration::from_secs(1));
        cluster.collect()["verdict"] != "inconclusive"
    });
    terminate(consumer);
    terminate(broker);
    let run = cluster.collect();
    assert_eq!(run["verdict"], "pass", "{run}");
    // Every incarnation replays byte for byte.
    let replay = cluster.workspace.run(&["udp", "replay", "out"]);
    assert_eq!(replay.code, Some(0), "{replay:?}");
}

#[test]
fn acknowledged_messages_survive_broker_crashes() {
    assert_survives_kills(6);
}

/// The full-length version, with 50 kills.
#[test]
#[ignore = "slow: 50 kills"]
fn acknowledged_messages_survive_fifty_broker_crashes() {
    assert_survives_kills(50);
}
