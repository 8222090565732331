//! The scenario library: every file is documented, and its resolved form gives the same run.

use std::fs;

use std::path::Path;
use std::sync::Mutex;
use std::thread;

use scenarios::format::{Overrides, Scenario, Sources, read};
use scenarios::run::{RunOptions, Verdict};
use shipped::shipped;

use crate::golden::{all_files, library_runs, runs_by_file};

/// Every file starts with a description and a `Look at:` line.
#[test]
fn every_scenario_has_description_and_look_at_line() {
    for file in all_files() {
        let text = fs::read_to_string(&file).expect("it can be read");
        let header: String = text
            .lines()
            .take_while(|line| line.starts_with("//"))
            .collect();
        assert!(header.contains("Look at:"), "{}", file.display());
        let name = file
            .file_stem()
            .and_then(|stem| stem.to_str())
            .expect("a name");
        assert!(
            text.contains(&format!("name: \"{name}\"")),
            "{}: the name is the file's",
            file.display()
        );
    }
}

/// The resolved scenario, with every default written out, is the same scenario and gives the same run.
#[test]
fn the_resolved_scenario_gives_the_same_run() {
    for (file, runs) in runs_by_file() {
        for tested in runs {
            if tested.run().metrics.counters.messages > 10_000 {
                continue;
            }
            let mut sources = Sources::new();
            // Use the same directory, because paths in the file are relative.
            let place = file.with_file_name("resolved.ron").display().to_string();
            let resolved = sources.add(place, tested.scenario().resolved());
            let reading = read(
                &sources,
                resolved,
                &Overrides::default(),
                shipped().entries(),
            );
            let again = reading
                .scenario
                .unwrap_or_else(|| panic!("{}: {:?}", tested.title(), reading.diagnostics));
            assert_eq!(
                again.resolved(),
                tested.scenario().resolved(),
                "{}",
                tested.title()
            );
            let same = scenarios::run::run(&again, RunOptions::default());
            assert_eq!(
                same.fingerprint,
                tested.run().fingerprint,
                "{}",
                tested.title()
            );
        }
    }
}

/// Assertions can name every kind of message that is sent. The kinds are derived from the message types.
#[test]
fn every_sent_message_kind_is_declared() {
    for tested in library_runs() {
        let known = tested.scenario().protocol.message_kinds();
        let known = known.unwrap_or_else(|| panic!("{}", tested.title()));
        for (kind, _) in tested.run().metrics.counters.kinds.iter() {
            assert!(
                known.contains(&kind),
                "{}: {kind} of {known:?}",
                tested.title()
            );
        }
    }
}

/// Returns the scenario of a file, or one of its variants, with another seed.
pub fn with_seed(file: &Path, variant: Option<&str>, seed: u64) -> Scenario {
    let mut sources = Sources::new();
    let text = fs::read_to_string(file).expect("it can be read");
    let source = sources.add(file.display().to_string(), text);
    let overrides = Overrides {
        variant: variant.map(|name| sources.add("variant", name)),
        sets: vec![sources.add("seed", format!("seed={seed}"))],
        ..Overrides::default()
    };
    let reading = read(&sources, source, &overrides, shipped().entries());
    let scenario = reading.scenario;
    scenario.unwrap_or_else(|| panic!("{}: {:?}", file.display(), reading.diagnostics))
}

/// Scenarios that demonstrate searching for rare failing seeds.
const SOUGHT: [&str; 2] = ["wrong-moment", "mistakes"];

/// A scenario's assertions must not depend on its seed. Short runs get 200 seeds, long ones 5.
#[test]
#[ignore = "minutes: cargo test --release -p stormglass-tests --test suite -- --ignored every_scenario_holds"]
fn every_scenario_holds_for_200_seeds() {
    let all = runs_by_file()
        .iter()
        .flat_map(|(file, runs)| runs.iter().map(move |run| (file, run)));
    let left = Mutex::new(all);
    let some = || {
        let mut broken = Vec::new();
        loop {
            let Some((file, tested)) = left.lock().expect("nobody panics with it").next() else {
                return broken;
            };
            let name = tested.title().split('/').next().unwrap_or_default();
            if SOUGHT.contains(&name) {
                continue;
            }
            let variant = tested.title().split_once('/').map(|(_, variant)| variant);
            let seeds = if tested.run().metrics.events > 50_000 {
                5
            } else {
                200
            };
            let fails = |seed: &u64| {
                let run =
                    scenarios::run::run(&with_seed(file, variant, *seed), RunOptions::default());
                run.verdict != Verdict::Pass
            };
            let failed: Vec<u64> = (1..=seeds).filter(fails).collect();
            if !failed.is_empty() {
                let first = &failed[..failed.len().min(5)];
                broken.push(format!(
                    "{}: {} of {seeds}, first {first:?}",
                    tested.title(),
                    failed.len()
                ));
            }
        }
    };
    let broken = thread::scope(|scope| {
        let others = scope.spawn(some);
        let own = some();
        [own, others.join().expect("runs do not panic")].concat()
    });
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
