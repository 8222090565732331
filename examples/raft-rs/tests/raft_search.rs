//! Searches of raft-rs. The findings are rediscovered from fault-free scenarios.

use raft_rs_example::RaftRs;
use stormglass::testing::Check;

fn check(scenario: &str) -> Check {
    Check::new::<RaftRs>(scenario)
}

#[test]
fn options_other_than_batching_pass() {
    check("scenarios/cluster.ron")
        .vary_settings()
        .set("protocol.batch_append", false)
        .assert_passes();
}

#[test]
fn sending_before_syncing_is_found() {
    let report = check("scenarios/cluster.ron").variant("planted-bug").assert_fails().text;
    assert!(report.contains("triggered by a restart"), "{report}");
}

#[test]
fn gap_in_batched_append_is_found() {
    let report = check("scenarios/cluster.ron").variant("batch-append").assert_fails().text;
    assert!(report.contains("marked gap_in_append"), "{report}");
    assert!(!report.contains(" tick at "), "{report}");
}

#[test]
fn panic_of_a_removed_leader_is_found() {
    let report = check("scenarios/membership.ron").assert_fails().text;
    assert!(report.contains("the leader applied its own removal"), "{report}");
}

/// raft-rs samples its election timeouts from the operating system's entropy, which the interposer
/// replaces.
#[test]
fn runs_repeat_exactly() {
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_raft-rs-example"))
        .args([
            "check",
            "scenarios/cluster.ron",
            "--chaos=none",
            "--seeds",
            "1000",
            "--check-determinism",
        ])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(output.stdout.ends_with(b"PASS   no failure in 1000 runs\n"), "{output:?}");
}

/// All nodes are killed, so the log must come from their files.
#[test]
fn udp_run_survives_restarts_and_is_replayed() {
    let runs = concat!(env!("CARGO_TARGET_TMPDIR"), "/raft-udp");
    let stormglass = |arguments: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_raft-rs-example"));
        let output = command.args(arguments).args(["--runs-dir", runs]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let faults = r#"faults=[Crash(node: All, at: "700ms", for: "50ms")]"#;
    let run = ["udp", "run", "scenarios/cluster.ron", "--set", faults, "--set", r#"stop.at="3s""#];
    for mode in [&[][..], &["--processes"]] {
        stormglass(&[&run, mode].concat());
        stormglass(&["udp", "replay", "latest"]);
    }
}
