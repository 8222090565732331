//! Tests of scenarios that reference other files.

use std::path::Path;

use sim_core::kernel::time::SimDuration;

use super::*;

const RECORDED: &str = "network: (recorded: \"r.csv\", between: [(from: Random(count: 2), to: 0, recorded: \"r.csv\")]),";

/// Returns a scenario that references an in-memory recording in the same directory.
fn recorded(content: &str) -> Fixture {
    let mut fixture = Fixture::named("links/test.ron", &scenario_with(RECORDED));
    fixture.sources.add("links/r.csv", content);
    fixture
}

#[test]
fn relocated_scenario_finds_its_files() {
    let mut here = recorded("time_s,delay_ms\n0,5\n");
    let scenario = here.scenario();
    assert!(scenario.resolved().contains("recorded: \"r.csv\""));
    let moved = scenario.resolved_in(Path::new("runs"));
    here.file = here.sources.add("runs/test.ron", moved);
    let again = here.scenario();
    assert_eq!(again.identity(), scenario.identity());
    assert_eq!(
        contents(&again),
        contents(&scenario).replace("\"r.csv\"", "\"links/r.csv\"")
    );
}

#[test]
fn identity_includes_file_contents() {
    let identity = |content| recorded(content).scenario().identity();
    let five = "time_s,delay_ms\n0,5\n";
    assert_eq!(identity(five), identity(five));
    assert_ne!(identity(five), identity("time_s,delay_ms\n0,6\n"));
    let plain = Fixture::of(EAGER_SENDER_CRASH).scenario();
    assert_eq!(plain.identity(), plain.resolved());
}

#[test]
fn bandwidth_override_keeps_recorded_delay_and_loss() {
    let network =
        "network: (recorded: \"r.csv\", between: [(from: 0, to: 1, bandwidth: \"1Mbit/s\")]),";
    let mut fixture = Fixture::named("links/test.ron", &scenario_with(network));
    let table = "time_s,bandwidth_mbit,delay_ms,loss\n0,10,100,0.5\n";
    fixture.sources.add("links/r.csv", table);
    let network = fixture.scenario().network;
    let channel = network.between[0]
        .changes
        .apply_to(&network.default_channel);
    assert_eq!(channel.bandwidth, "1Mbit/s".parse().ok());
    let conditions = channel
        .recorded
        .expect("the recorded delay and loss should still apply")
        .conditions;
    assert!(!conditions.is_limited() && conditions.is_lossy());
    assert_eq!(conditions.max_delay(), SimDuration::from_millis(100));
}
