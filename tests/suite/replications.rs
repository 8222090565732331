//! A reused engine produces the same run as a new one.

use std::path::Path;

use scenarios::format::{Overrides, Scenario, Sources, TraceLevel, read};
use scenarios::run::{Replications, RunOptions, run};
use shipped::shipped;

use crate::golden::runs_by_file;

/// Returns `None` if the scenario needs other files.
fn scenario(path: &Path, variant: Option<&str>) -> Option<Scenario> {
    let mut sources = Sources::default();
    let file = sources.add(
        "scenario",
        std::fs::read_to_string(path).expect("it is there"),
    );
    let overrides = Overrides {
        variant: variant.map(|name| sources.add("variant", name)),
        ..Overrides::default()
    };
    let mut scenario = read(&sources, file, &overrides, shipped().entries()).scenario?;
    scenario.trace = TraceLevel::Off;
    Some(scenario)
}

/// Compares the library runs that have at most the given number of events.
fn compare(events: u64) {
    let mut compared = 0;
    for (path, runs) in runs_by_file() {
        for tested in runs.iter().filter(|it| it.run().metrics.events <= events) {
            let (_, variant) = tested.scenario().name_and_variant();
            let before = scenario(path, variant).and_then(|it| Replications::of(it).with_seed(77));
            let Some(mut before) = before else {
                continue;
            };
            before.run();
            let mut used = before
                .with_seed(tested.scenario().seed)
                .expect("the graph is fixed");
            let options = RunOptions {
                skip_explanations: true,
                ..RunOptions::default()
            };
            let new = run(used.scenario(), options);
            assert_eq!(
                format!("{:?}", used.run()),
                format!("{new:?}"),
                "{}",
                tested.title()
            );
            compared += 1;
        }
    }
    assert!(compared > 300, "only {compared} were compared");
}

#[test]
fn engine_reuse_leaks_no_state_in_short_runs() {
    compare(2_000);
}

#[test]
#[ignore = "runs the whole library three more times"]
fn engine_reuse_leaks_no_state_in_any_run() {
    compare(u64::MAX);
}
