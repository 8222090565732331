//! A reused engine produces the same run as a new one.

use std::path::Path;

use builtin::builtin_registry;
use format::{Overrides, Scenario, Sources, TraceLevel, read};
use run::Replications;

use crate::golden::library_runs;

/// Loads a scenario with tracing disabled. Returns `None` if the scenario needs other files.
fn scenario(path: &Path, variant: Option<&str>) -> Option<Scenario> {
    let mut sources = Sources::default();
    let file = sources.add(
        "scenario",
        std::fs::read_to_string(path).expect("the scenario file should be readable"),
    );
    let overrides = Overrides {
        variant: variant.map(|name| sources.add("variant", name)),
        ..Overrides::default()
    };
    let mut scenario = read(&sources, file, &overrides, builtin_registry().entries()).scenario?;
    scenario.trace = TraceLevel::Off;
    Some(scenario)
}

/// Checks that a reused engine and a new engine produce the same run. Skips library runs with more
/// than `max_events` events, and takes one of every `stride` others.
fn check_engine_reuse(max_events: u64, stride: usize) {
    let mut compared = 0;
    for library_run in library_runs(max_events).step_by(stride) {
        let (_, variant) = library_run.scenario.name_and_variant();
        let warm_up =
            scenario(&library_run.file, variant).and_then(|it| Replications::new(it).with_seed(77));
        let Some(mut warm_up) = warm_up else {
            continue;
        };
        warm_up.run();
        let mut reused = warm_up
            .with_seed(library_run.scenario.seed)
            .expect("the topology should not depend on the seed");
        let fresh = scenario(&library_run.file, variant).expect("the scenario should load again");
        let fresh_run = Replications::new(fresh).run();
        assert_eq!(
            format!("{:?}", reused.run()),
            format!("{fresh_run:?}"),
            "{}",
            library_run.scenario.name
        );
        compared += 1;
    }
    assert!(compared > 300 / stride, "only {compared} runs were compared");
}

#[test]
fn engine_reuse_leaks_no_state_in_short_runs() {
    check_engine_reuse(400, 5);
}

#[test]
#[ignore = "slow: runs the whole library three more times"]
fn engine_reuse_leaks_no_state_in_any_run() {
    check_engine_reuse(u64::MAX, 1);
}
