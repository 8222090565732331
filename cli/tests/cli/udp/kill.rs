//! Kills and restarts a node repeatedly at arbitrary points, and checks that it loses nothing that
//! it has reported.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use engine::sim::Output;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::Signal;
use udp::recording::Entry;

use super::cluster::{Cluster, terminate};
use super::workspace::{
    COMMAND_TIMEOUT, Recording, RunningCommand, pause, read_recording, wait_until,
};

/// The node that is killed.
const VICTIM: u32 = 2;

/// A scenario in which two correct nodes send to the victim, and the victim sends to one of them.
/// The victim sends rarely, because its receiver can drain only between two messages.
const SCENARIO: &str = r#"Scenario(
    name: "kept",
    nodes: 3,
    protocol: LoggedLink,
    workload: [
        (every: "100ms", at: "1ms", until: "1h", node: First(2), do: Send(2, "order")),
        (every: "500ms", at: "1ms", until: "1h", node: 2, do: Send(0, "news")),
    ],
    expect: [
        "always no_duplication",
        "always no_creation",
        "for nodes [2]: eventually reliable_delivery within 1h",
    ],
    stop: (at: "1h", when: Never),
)"#;

/// Returns whether the node has received input in an incarnation later than `before`.
fn has_recovered(cluster: &Cluster, node: u32, before: Option<u32>) -> bool {
    let last = cluster.incarnations(node).pop();
    last.is_some_and(|(incarnation, path)| {
        let shows_recovery = |recording: Recording| {
            let mut entries = recording.entries.iter();
            entries.any(|entry| matches!(entry, Entry::Received(..)))
        };
        Some(incarnation) > before && read_recording(&path).is_ok_and(shows_recovery)
    })
}

/// Kills and restarts the node repeatedly. Every fifth kill occurs during startup.
pub(crate) fn kill_repeatedly(
    cluster: &Cluster,
    node: u32,
    kills: u32,
    victim: &mut RunningCommand,
) {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let has_started =
        wait_until(COMMAND_TIMEOUT, || has_recovered(cluster, node, None) || victim.has_exited());
    if !has_started || victim.has_exited() {
        panic!("the node did not start: {:?}", victim.kill_and_wait());
    }
    for kill in 1..=kills {
        let during_startup = kill % 5 == 0;
        let wait = rng.random_range(0..if during_startup { 150 } else { 200 });
        if during_startup {
            *victim = cluster.start(node, false);
        }
        pause(Duration::from_millis(wait));
        victim.signal(Signal::KILL);
        assert!(wait_until(COMMAND_TIMEOUT, || victim.has_exited()));
        if kill % 5 == 4 {
            continue;
        }
        let before = cluster.incarnations(node).pop().map(|(incarnation, _)| incarnation);
        *victim = cluster.start(node, false);
        let has_restarted = wait_until(COMMAND_TIMEOUT, || {
            has_recovered(cluster, node, before) || victim.has_exited()
        });
        if !has_restarted || victim.has_exited() {
            panic!("the node did not recover after {kill} kills: {:?}", victim.kill_and_wait());
        }
    }
    if kills % 5 == 4 {
        *victim = cluster.start(node, false);
    }
}

/// The indications and disk writes of one incarnation.
#[derive(Default)]
struct IncarnationOutputs {
    indications: Vec<Vec<u8>>,
    writes: Vec<Vec<u8>>,
}

fn collect_outputs(recording: &Recording) -> IncarnationOutputs {
    let mut collected = IncarnationOutputs::default();
    for entry in &recording.entries {
        let Entry::Outputs(_, outputs) = entry else {
            continue;
        };
        for output in outputs {
            match output {
                Output::Indicated(_, bytes) => collected.indications.push(bytes.clone()),
                Output::Wrote(_, bytes) => collected.writes.push(bytes.clone()),
                _ => (),
            }
        }
    }
    collected
}

/// Checks that each incarnation recovers the writes of the previous one, and that no message is
/// delivered twice.
fn check_incarnations(incarnations: &[(u32, PathBuf)]) {
    let mut durable_writes: Vec<Vec<u8>> = Vec::new();
    let mut delivered: BTreeSet<Vec<u8>> = BTreeSet::new();
    let mut last = None;
    for (incarnation, path) in incarnations {
        let Ok(recording) = read_recording(path) else { continue };
        let boot_state = recording.entries.iter().find_map(|entry| match entry {
            Entry::Started(incarnations) => incarnations.first(),
            _ => None,
        });
        let Some(boot_state) = boot_state else {
            continue;
        };
        assert!(last < Some(boot_state.incarnation), "incarnation numbers should increase");
        last = Some(boot_state.incarnation);
        assert_eq!(boot_state.snapshot, None, "this few writes should not trigger a snapshot");
        // The node may recover additional writes, which were durable but not yet in the recording
        // when it was killed.
        assert!(
            boot_state.writes.starts_with(&durable_writes),
            "incarnation {incarnation} recovered {} writes, but {} were acknowledged earlier",
            boot_state.writes.len(),
            durable_writes.len()
        );
        let IncarnationOutputs { indications, writes } = collect_outputs(&recording);
        durable_writes.clone_from(&boot_state.writes);
        durable_writes.extend(writes);
        for (index, indications) in indications.into_iter().enumerate() {
            // After a restart, the node delivers its last logged message again, because it cannot
            // know whether it delivered that message before the crash.
            let is_new = delivered.insert(indications);
            assert!(
                is_new || index == 0 && *incarnation > 0,
                "incarnation {incarnation} delivered a message twice"
            );
        }
        assert!(
            delivered.len() <= durable_writes.len(),
            "every delivery should be persisted first"
        );
    }
    assert!(delivered.len() > 20, "too few deliveries: {}", delivered.len());
}

fn assert_survives_kills(kills: u32) {
    let cluster = Cluster::new(SCENARIO, 3, &[0, 1]);
    let senders = [0, 1].map(|node| cluster.start(node, true));
    let mut victim = cluster.start(VICTIM, true);
    kill_repeatedly(&cluster, VICTIM, kills, &mut victim);
    assert!(wait_until(COMMAND_TIMEOUT, || {
        let (_, path) = cluster.incarnations(VICTIM).pop().expect("the node ran");
        read_recording(&path).is_ok_and(|it| collect_outputs(&it).indications.len() > 21)
    }));
    // Stop the senders first so that all of their messages can arrive.
    senders.into_iter().chain([victim]).for_each(terminate);

    let incarnations = cluster.incarnations(VICTIM);
    // Incarnations that were killed during startup may have no recording.
    let min_incarnations =
        usize::try_from(kills - kills / 5).expect("the value should fit in the target type");
    assert!(incarnations.len() > min_incarnations, "too few incarnations: {}", incarnations.len());
    check_incarnations(&incarnations);
    let run = cluster.collect();
    assert_eq!(run["verdict"], "pass", "{run}");
    assert!(run["metrics"]["deliveries"].as_u64() > Some(20), "{run}");
    // The whole scenario has 79,200 requests.
    let simulated = run["udp"]["simulated"]["metrics"]["requests"].as_u64();
    assert!(simulated.is_some_and(|count| count < 79_000), "{run}");
    let replay = cluster.workspace.run(&["udp", "replay", "out"]);
    assert_eq!(replay.code, Some(0), "{replay:?}");
}

#[test]
fn killed_node_keeps_durable_state() {
    assert_survives_kills(6);
}

#[test]
#[ignore = "slow: 50 kills"]
fn node_killed_fifty_times_keeps_durable_state() {
    assert_survives_kills(50);
}
