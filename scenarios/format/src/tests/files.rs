//! Tests of scenarios that reference other files.

use std::path::Path;

use super::*;

const NETWORK_WITH_MATRIX: &str = "network: (regions: (matrix: \"r.csv\")),";

/// Returns a scenario that references an in-memory matrix in the same directory.
fn fixture_with_matrix(content: &str) -> Fixture {
    let mut fixture = Fixture::with_path("links/test.ron", &scenario_with(NETWORK_WITH_MATRIX));
    fixture.sources.add("links/r.csv", content);
    fixture
}

#[test]
fn relocated_scenario_finds_its_files() {
    let mut fixture = fixture_with_matrix("0,5\n5,0\n");
    let scenario = fixture.scenario();
    assert!(scenario.resolved_text().contains("matrix: \"r.csv\""));
    let relocated_text = scenario.resolved_text_in(Path::new("runs"));
    fixture.file = fixture.sources.add("runs/test.ron", relocated_text);
    let reparsed = fixture.scenario();
    assert_eq!(reparsed.identity(), scenario.identity());
    assert_eq!(
        comparable_text(&reparsed),
        comparable_text(&scenario).replace("\"r.csv\"", "\"links/r.csv\"")
    );
}

#[test]
fn identity_includes_file_contents() {
    let identity = |content| fixture_with_matrix(content).scenario().identity();
    let matrix = "0,5\n5,0\n";
    assert_eq!(identity(matrix), identity(matrix));
    assert_ne!(identity(matrix), identity("0,6\n5,0\n"));
    let without_files = Fixture::new(EAGER_SENDER_CRASH).scenario();
    assert_eq!(without_files.identity(), without_files.resolved_text());
}
