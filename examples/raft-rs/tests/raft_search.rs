//! Searches of raft-rs. The findings are rediscovered from fault-free scenarios.

use raft_rs_example::RaftRs;
use stormglass::testing::Check;

fn check(scenario: &str, options: &[&str]) -> Check {
    Check::new::<RaftRs>(scenario).options(options)
}

#[test]
fn options_other_than_batching_pass() {
    let options = ["--vary-settings", "--set", "protocol.batch_append=false"];
    check("scenarios/cluster.ron", &options).assert_passes();
}

#[test]
fn sending_before_syncing_is_found() {
    let report = check("scenarios/cluster.ron", &["--variant", "planted-bug"]).assert_fails();
    assert!(report.contains("had not synced"), "{report}");
}

#[test]
fn gap_in_batched_append_is_found() {
    let report = check("scenarios/cluster.ron", &["--variant", "batch-append"]).assert_fails();
    assert!(report.contains("entries are not contiguous"), "{report}");
    assert!(!report.contains(" tick at "), "{report}");
}

#[test]
fn panic_of_a_removed_leader_is_found() {
    let report = check("scenarios/membership.ron", &[]).assert_fails();
    assert!(
        report.contains("the leader applied its own removal"),
        "{report}"
    );
}

#[test]
fn runs_repeat_exactly() {
    use stormglass::scenarios::format::{Overrides, Sources, read};
    use stormglass::scenarios::run::Replications;

    let registry = stormglass::Registry::new().with::<RaftRs>();
    let mut sources = Sources::new();
    let file = sources.add("cluster.ron", include_str!("../scenarios/cluster.ron"));
    let scenario = read(&sources, file, &Overrides::default(), registry.entries()).scenario;
    let mut runs = Replications::new(scenario.unwrap());
    let mut fingerprints = std::collections::BTreeSet::new();
    for seed in 0..1_000 {
        runs = runs.with_seed(seed).unwrap();
        let fingerprint = runs.run().fingerprint;
        assert_eq!(runs.run().fingerprint, fingerprint, "seed {seed}");
        assert!(fingerprints.insert(fingerprint), "seed {seed}");
    }
}

/// All nodes are killed, so the log must come from their files.
#[test]
fn udp_run_survives_restarts_and_is_replayed() {
    let runs = concat!(env!("CARGO_TARGET_TMPDIR"), "/raft-udp");
    let stormglass = |arguments: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_raft-rs-example"));
        let output = command
            .args(arguments)
            .args(["--runs-dir", runs])
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let faults = r#"faults=[Crash(node: All, at: "700ms", for: "50ms")]"#;
    let run = [
        "udp",
        "run",
        "scenarios/cluster.ron",
        "--set",
        faults,
        "--set",
        r#"stop.at="3s""#,
    ];
    for mode in [&[][..], &["--processes"]] {
        stormglass(&[&run, mode].concat());
        stormglass(&["udp", "replay", "latest"]);
    }
}
