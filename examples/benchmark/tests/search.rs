//! The default search finds the planted bugs from fault-free scenarios, and raises no false alarm.

#![expect(clippy::disallowed_types, reason = "the benchmark prints the wall time of each search")]

use std::time::Instant;

use benchmark::{Abd, Chord, Epaxos, FloodSet, PrimaryBackup, Synod, Vr, Zyzzyva};
use stormglass::testing::Check;

/// The number of runs per search. They take a few CPU-seconds.
const RUNS: u64 = 10_000;

/// The search rarely finds `NoNonce`, and has never found `ForgetsView`.
const VR_BUGS: [&str; 8] = [
    "StaleClientTable",
    "VotesWhileRecovering",
    "LongestLog",
    "CountsOldVote",
    "TransferTruncates",
    "PreparesInViewChange",
    "RepeatsStartView",
    "CountsAcks",
];
const ABD_BUGS: [&str; 7] = [
    "NoTieBreak",
    "NoWriteBack",
    "ReusesIds",
    "BackgroundRepair",
    "AcksBeforeSync",
    "ReusesTimestamp",
    "CountsResponses",
];

fn vr() -> Check {
    Check::new::<Vr>("scenarios/vr.ron").seeds(RUNS)
}

fn abd() -> Check {
    Check::new::<Abd>("scenarios/abd.ron").seeds(RUNS)
}

/// Prints the first failing run of each search, and its time including the minimization.
#[test]
fn finds_the_planted_bugs() {
    let searches =
        VR_BUGS.map(|bug| (bug, vr())).into_iter().chain(ABD_BUGS.map(|bug| (bug, abd())));
    for (bug, check) in searches {
        let nodes = if matches!(bug, "CountsAcks" | "CountsResponses") { 5 } else { 3 };
        let start = Instant::now();
        let report = check.set("nodes", nodes).set("protocol.bug", bug).assert_fails();
        println!("{bug}: run {} after {:.1?}", report.searches[0].report.runs, start.elapsed());
    }
}

/// Returns the models of published design errors with the default budget, and the bug of each.
fn published_errors() -> [(Check, &'static str); 4] {
    [
        (Check::new::<Zyzzyva>("scenarios/zyzzyva.ron"), "FastOnThree"),
        (Check::new::<Synod>("scenarios/synod.ron"), "MadeSimple"),
        (Check::new::<Epaxos>("scenarios/epaxos.ron"), "OneBallot"),
        (Check::new::<Chord>("scenarios/chord.ron"), "JoinsWithOne"),
    ]
}

#[test]
fn finds_the_published_errors() {
    for (check, bug) in published_errors() {
        check.set("protocol.bug", bug).assert_fails();
    }
}

/// The order of its timers depends on their jitter.
#[test]
fn epaxos_shrinks_to_few_steps() {
    for seed in 0..3 {
        let check = Check::new::<Epaxos>("scenarios/epaxos.ron").seed(seed);
        let report = check.set("protocol.bug", "OneBallot").assert_fails();
        let minimized = &report.searches[0].minimized[0];
        assert!((1..=50).contains(&minimized.steps), "{}", minimized.scenario);
    }
}

/// Only a patient walk lets two failovers complete.
#[test]
fn finds_the_lost_write() {
    let check = || Check::new::<PrimaryBackup>("scenarios/primary-backup.ron");
    check().set("protocol.bug", "KeepsOldStore").seeds(4 * RUNS).assert_fails();
    check().assert_passes();
}

#[test]
fn finds_the_missing_round() {
    Check::new::<FloodSet>("scenarios/floodset.ron").seeds(5_000).assert_fails();
}

#[test]
fn correct_protocols_pass() {
    for (check, _) in published_errors() {
        check.assert_passes();
    }
    for nodes in [3, 5] {
        vr().set("nodes", nodes).assert_passes();
        abd().set("nodes", nodes).assert_passes();
    }
    Check::new::<FloodSet>("scenarios/floodset.ron")
        .set("protocol.rounds", 3)
        .seeds(5_000)
        .assert_passes();
}
