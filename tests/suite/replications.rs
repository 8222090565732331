//! A run on an engine that was used before is the same as one on a new engine.

use std::path::Path;

use scenarios::format::{Overrides, Scenario, Sources, Trace, read};
use scenarios::run::{Options, Replications, run};
use shipped::shipped;

use crate::golden::runs_by_file;

/// `None` if it needs other files.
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
    scenario.trace = Trace::Off;
    Some(scenario)
}

/// Compares the runs of the library that have at most so many events.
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
            let options = Options {
                without_reasons: true,
                ..Options::default()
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
fn nothing_of_a_short_run_shows_in_the_next() {
    compare(2_000);
}

#[test]
#[ignore = "runs the whole library three more times"]
fn nothing_of_any_run_shows_in_the_next() {
    compare(u64::MAX);
}
