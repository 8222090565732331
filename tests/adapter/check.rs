//! Searching from a test.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use stormglass::testing::{Check, CheckReport, Failure, FailureKind};
use tempfile::TempDir;

use crate::paxos::AsyncPaxos;

/// Returns a directory with a copy of the scenario, in which `AsyncPaxos` is replaced with
/// `protocol`.
fn project(protocol: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    write_scenario(&directory, protocol);
    directory
}

fn write_scenario(directory: &TempDir, protocol: &str) {
    let text = include_str!("paxos.ron").replace("AsyncPaxos", protocol);
    fs::write(directory.path().join("paxos.ron"), text).unwrap();
}

fn check(directory: &TempDir) -> Check {
    Check::new::<AsyncPaxos>(directory.path().join("paxos.ron")).seeds(1_000)
}

fn panic_message(test: impl FnOnce() -> CheckReport) -> String {
    *catch_unwind(AssertUnwindSafe(test)).unwrap_err().downcast().unwrap()
}

#[test]
fn correct_protocol_passes_within_the_budget() {
    let directory = project("AsyncPaxos");
    let report = check(&directory).budget(Duration::from_millis(500)).assert_passes().text;
    assert!(report.contains("tried: crashes"), "{report}");
    let message = panic_message(|| check(&directory).seeds(20).assert_fails());
    assert!(message.contains("the search found no failure"), "{message}");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
}

#[test]
fn failure_is_minimized_explained_and_kept_as_a_regression_test() {
    let directory = project("AsyncPaxos(sync: false)");
    let message = panic_message(|| check(&directory).seeds(20000).assert_passes());
    for expected in [
        "// Minimized scenario that violates: uniform_agreement",
        "writes 16 bytes to file 0",
        "marked unsynced_writes_lost",
    ] {
        assert!(message.contains(expected), "{message}");
    }
    assert!(!message.contains("cargo run"), "{message}");
    let one_run = || check(&directory).seeds(1);
    assert!(panic_message(|| one_run().assert_passes()).contains("still fails"));
    assert!(panic_message(|| one_run().assert_fails()).contains("found no failure"));
    write_scenario(&directory, "AsyncPaxos");
    let report = check(&directory).seeds(20).assert_passes().text;
    assert!(report.contains("passes now"), "{report}");
}

#[test]
fn expected_failure_is_not_saved() {
    let directory = project("AsyncPaxos");
    let report = check(&directory).expect("events <= 3").assert_fails();
    assert_eq!(report.failures, [Failure::new("events <= 3", FailureKind::Metric)]);
    assert_eq!(report.searches[0].report.first_failing_run, Some(1));
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    check(&directory).budget(Duration::ZERO).only_run(1).assert_passes();
}

#[test]
fn missing_sync_is_harmless_without_faults() {
    let directory = project("AsyncPaxos(sync: false)");
    let report = check(&directory).without_random_faults().assert_passes().text;
    assert!(report.contains("PASS   no failure in 1000 runs\n"), "{report}");
}

#[test]
fn invalid_input_fails_both_assertions() {
    let directory = project("AsyncPaxos(snyc: false)");
    for assert in [Check::assert_passes, Check::assert_fails] {
        let message = panic_message(|| assert(check(&directory)));
        assert!(message.contains("paxos.ron:5"), "{message}");
    }
}
