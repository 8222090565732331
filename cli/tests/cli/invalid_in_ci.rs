//! Tests that mistakes in a scenario do not pass in CI.

use std::fs;

use crate::common::{run_combined, temp_dir};

#[test]
fn invalid_scenario_is_an_error_in_the_ci_reports() {
    let dir = temp_dir();
    fs::write(dir.path().join("bad.ron"), "Scenario(\n    nodes: ,").unwrap();
    for command in ["run", "check"] {
        let report = format!("{command}.xml");
        let (text, code) = run_combined(
            dir.path(),
            &[command, "bad.ron", "--annotate", "--junit", &report],
        );
        assert!(
            code == Some(2) && text.contains("::error file=bad.ron,line=2"),
            "{text}"
        );
        assert!(
            fs::read_to_string(dir.path().join(report))
                .unwrap()
                .contains(r#"errors="1""#)
        );
    }
}

#[test]
fn window_after_the_end_of_the_run_is_inconclusive() {
    let dir = temp_dir();
    let text = r#"(name: "s", nodes: 3, protocol: Raft, stop: (at: "1s", when: Never), expect: ["count(election) after 5s == 0"])"#;
    fs::write(dir.path().join("s.ron"), text).unwrap();
    let (text, code) = run_combined(dir.path(), &["run", "s.ron"]);
    assert!(
        code == Some(3) && text.contains("after `stop.at`"),
        "{text}"
    );
}
