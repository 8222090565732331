//! Kills and restarts a node repeatedly at arbitrary points, and checks that it loses nothing that it has reported.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::Signal;
use serde_json::Value;
use sim_core::sim::Output;
use udp::recording::{Entry, ParsedRecording, read};

use crate::cluster::Cluster;
use crate::stage::{LIMIT, Running, pause, until};

/// The node that is killed.
const VICTIM: u32 = 2;

/// Returns a scenario in which two correct nodes send to the victim, and the victim sends to one of them.
fn scenario(seconds: u32) -> String {
    format!(
        r#"Scenario(
    name: "kept",
    nodes: 3,
    protocol: LoggedLink,
    workload: [
        (every: "40ms", from: "1ms", until: "{seconds}s", node: First(2), do: Send(2, "order")),
        (every: "50ms", from: "1ms", until: "{seconds}s", node: 2, do: Send(0, "news")),
    ],
    expect: [
        "always no_duplication",
        "always no_creation",
        "eventually reliable_delivery within {seconds}s",
    ],
    stop: (at: "{seconds}s", when: Never),
)"#
    )
}

/// Returns whether the node has received input in an incarnation later than `before`.
fn has_recovered(cluster: &Cluster, node: u32, before: Option<u32>) -> bool {
    let last = cluster.incarnations(node).pop();
    last.is_some_and(|(life, path)| {
        let came = |recorded: ParsedRecording| {
            let mut entries = recorded.entries.iter();
            entries.any(|entry| matches!(entry, Entry::Came(..)))
        };
        Some(life) > before && read(&path).is_ok_and(came)
    })
}

/// Kills and restarts the node repeatedly. Every fifth kill occurs during startup. Returns the longest recovery time.
pub(crate) fn kill_repeatedly(
    cluster: &Cluster,
    node: u32,
    kills: u32,
    victim: &mut Running,
) -> Duration {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut longest = Duration::ZERO;
    let began = until(LIMIT, || {
        has_recovered(cluster, node, None) || victim.is_over()
    });
    if !began || victim.is_over() {
        panic!("it never began: {:?}", victim.end_now());
    }
    for kill in 1..=kills {
        let early = kill % 5 == 0;
        let wait = random.random_range(0..if early { 40 } else { 400 });
        if early {
            *victim = cluster.start(node, false);
        }
        pause(Duration::from_millis(wait));
        victim.signal(Signal::KILL);
        assert!(until(LIMIT, || victim.is_over()));
        if kill % 5 == 4 {
            continue;
        }
        let before = cluster.incarnations(node).pop().map(|(life, _)| life);
        let since = Instant::now();
        *victim = cluster.start(node, false);
        let back = until(LIMIT, || {
            has_recovered(cluster, node, before) || victim.is_over()
        });
        assert!(
            back && !victim.is_over(),
            "it is not back after {kill} kills"
        );
        longest = longest.max(since.elapsed());
    }
    if kills % 5 == 4 {
        *victim = cluster.start(node, false);
    }
    longest
}

/// The indications and disk writes of one incarnation.
#[derive(Default)]
struct Told {
    said: Vec<Vec<u8>>,
    wrote: Vec<Vec<u8>>,
}

fn told(recorded: &ParsedRecording) -> Told {
    let mut told = Told::default();
    for entry in &recorded.entries {
        let Entry::Did(outputs) = entry else { continue };
        for output in outputs {
            match output {
                Output::Said(_, bytes) => told.said.push(bytes.clone()),
                Output::Wrote(_, bytes) => told.wrote.push(bytes.clone()),
                _ => (),
            }
        }
    }
    told
}

/// Checks that each incarnation recovers the writes of the previous one, and that no message is delivered twice.
fn check_incarnations(lives: &[(u32, PathBuf)]) {
    let mut known: Vec<Vec<u8>> = Vec::new();
    let mut heard: BTreeSet<Vec<u8>> = BTreeSet::new();
    let mut last = None;
    for (life, path) in lives {
        let Ok(recorded) = read(path) else { continue };
        let found = recorded.entries.iter().find_map(|entry| match entry {
            Entry::Started(lives) => lives.first(),
            _ => None,
        });
        let Some(found) = found else { continue };
        assert!(
            last < Some(found.incarnation),
            "no life has the number of another"
        );
        last = Some(found.incarnation);
        assert_eq!(found.snapshot, None, "so few writes are not put together");
        // The node may recover more: writes that were durable but not yet recorded when it was killed.
        assert!(
            found.writes.starts_with(&known),
            "life {life} finds {} writes, and {} were acknowledged before",
            found.writes.len(),
            known.len()
        );
        let Told { said, wrote } = told(&recorded);
        known.clone_from(&found.writes);
        known.extend(wrote);
        for (place, said) in said.into_iter().enumerate() {
            // The node reports its last log entry again, because it cannot know whether it did so before the crash.
            let is_new = heard.insert(said);
            assert!(
                is_new || place == 0 && *life > 0,
                "life {life} says twice what came"
            );
        }
        assert!(
            heard.len() <= known.len(),
            "what was said was written first"
        );
    }
    assert!(heard.len() > 20, "{} deliveries", heard.len());
}

fn lives_through(kills: u32, seconds: u32, back_within: Duration) {
    let cluster = Cluster::new(&scenario(seconds), 3);
    let others = [0, 1].map(|node| cluster.start(node, true));
    let mut victim = cluster.start(VICTIM, true);
    let longest = kill_repeatedly(&cluster, VICTIM, kills, &mut victim);
    // Stop the senders first so that all of their messages can arrive.
    for other in &others {
        other.signal(Signal::TERM);
    }
    for other in others {
        let came = other.end(LIMIT);
        assert_eq!(came.code, Some(143), "{came:?}");
    }
    victim.signal(Signal::TERM);
    let came = victim.end(LIMIT);
    assert_eq!(came.code, Some(143), "{came:?}");

    let lives = cluster.incarnations(VICTIM);
    // Incarnations that were killed during startup may have no recording.
    let least = usize::try_from(kills - kills / 5).expect("it is small");
    assert!(lives.len() > least, "{} lives", lives.len());
    check_incarnations(&lives);
    let came = cluster.stage.run(&["udp", "collect", "out", "--json"]);
    assert_eq!(came.code, Some(0), "{came:?}");
    let document: Value = serde_json::from_str(&came.out).expect("it is JSON");
    let run = &document["runs"][0];
    assert_eq!(run["verdict"], "pass", "{run}");
    assert!(run["metrics"]["deliveries"].as_u64() > Some(20), "{run}");
    let replay = cluster.stage.run(&["replay", "out"]);
    assert_eq!(replay.code, Some(0), "{replay:?}");
    assert!(
        longest < back_within,
        "{longest:?} until it was back from a kill"
    );
}

/// Kills the node ten times. Only the release suite checks the recovery time, because that needs an idle host.
#[test]
fn killed_node_keeps_durable_state() {
    lives_through(10, 60, Duration::from_secs(30));
}

/// The full-length version, with 50 kills.
#[test]
#[ignore = "heavy: fifty kills, for the release suite"]
fn node_killed_fifty_times_keeps_state_and_recovers_quickly() {
    lives_through(50, 120, Duration::from_secs(2));
}
