//! Tests of searches of unmodified servers, and of the shrinking of their failures.

#![cfg(unix)]

use crate::prerequisites::has_namespaces;
use crate::servers::{IDLE, self_driven};

#[test]
fn a_failure_that_loses_no_write_is_shrunk_to_a_kill() {
    if !has_namespaces() {
        return;
    }
    let server = r#"command: "mkdir lock || exit 1; sync; echo note > scratch; sleep 99""#;
    let fault = r#"faults: [Crash(node: "db", at: "1s", for: "10ms")]"#;
    let project = self_driven("race.py", server, "sleep 2", "", fault);
    project.expect("check s.ron --chaos none", 5, &[r#"faults: [Kill(node: "db""#]);
}

#[test]
fn shrinking_moves_no_fault_before_after() {
    if !has_namespaces() {
        return;
    }
    let server = r#"command: "mkdir lock || exit 1; sync; sleep 99""#;
    let project = self_driven("race.py", server, "sleep 2", "", r#"chaos: (after: "1100ms")"#);
    let report = project.expect("check s.ron --chaos restarts --seeds 30", 5, &["Kill("]);
    let fault = report.lines().find(|it| it.contains("faults[0] Kill(")).unwrap();
    let start: f64 = fault.split_whitespace().nth(1).unwrap().parse().unwrap();
    assert!(start >= 1_100.0, "{report}");
}

#[test]
fn a_search_that_ends_before_any_fault_is_inconclusive() {
    if !has_namespaces() {
        return;
    }
    let project = self_driven("race.py", IDLE, "sleep 2", "", "");
    project.expect("check s.ron --for 1ms", 3, &["before any run with random faults"]);
}
