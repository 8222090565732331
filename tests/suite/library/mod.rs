//! The scenario library: every file is documented, and its resolved form gives the same run.

mod counts;
mod examples;
mod scale;

use std::path::Path;
use std::sync::Mutex;
use std::{fs, thread};

use builtin::builtin_registry;
use format::{Overrides, Scenario, Sources, read};
use run::Verdict;

use crate::golden::{all_files, library_runs, run_prefixes, run_unexplained};

/// Every file starts with a description and a `Look at:` line.
#[test]
fn every_scenario_has_description_and_look_at_line() {
    for file in all_files() {
        let text = fs::read_to_string(&file).expect("the scenario file should be readable");
        let header: String = text.lines().take_while(|line| line.starts_with("//")).collect();
        assert!(header.contains("Look at:"), "{}", file.display());
        let name =
            file.file_stem().and_then(|stem| stem.to_str()).expect("the file name should be UTF-8");
        assert!(
            text.contains(&format!("name: \"{name}\"")),
            "{}: the scenario name should match the file name",
            file.display()
        );
    }
}

/// A scenario that is written and read again gives the same run, with or without its defaults.
fn the_resolved_scenario_gives_the_same_run((max_events, stride): (u64, usize)) {
    for tested in library_runs(max_events).step_by(stride) {
        let mut sources = Sources::new();
        // Place the resolved scenario in the original's directory, because scenarios refer to other
        // files by relative path.
        let resolved_path = tested.file.with_file_name("resolved.ron").display().to_string();
        let resolved = sources.add(resolved_path, tested.scenario.resolved_text());
        let parsed = read(&sources, resolved, &Overrides::default(), builtin_registry().entries());
        let reparsed = parsed
            .scenario
            .unwrap_or_else(|| panic!("{}: {:?}", tested.scenario.name, parsed.diagnostics));
        assert_eq!(
            reparsed.resolved_text(),
            tested.scenario.resolved_text(),
            "{}",
            tested.scenario.name
        );
        let rerun = run_unexplained(&reparsed);
        assert_eq!(rerun.fingerprint, tested.run.fingerprint, "{}", tested.scenario.name);
        let copy = tested.scenario.edited(|_| ()).expect("the copy should be valid");
        assert_eq!(copy.identity(), tested.scenario.identity());
        assert_eq!(run_unexplained(&copy).fingerprint, rerun.fingerprint, "{}", copy.name);
    }
}

in_both_tiers!(the_resolved_scenario_gives_the_same_run, (500, 4), (u64::MAX, 1));

/// Assertions can name every kind of message that is sent. The kinds are derived from the message
/// types.
#[test]
fn every_sent_message_kind_is_declared() {
    for tested in run_prefixes() {
        let declared = tested.scenario.protocol.entry.message_kinds();
        let declared = declared.unwrap_or_else(|| panic!("{}", tested.scenario.name));
        for (kind, _) in tested.run.metrics.counters.kinds.iter() {
            assert!(
                declared.contains(&kind),
                "{}: message kind {kind} is not among the declared kinds {declared:?}",
                tested.scenario.name
            );
        }
    }
}

/// Returns the scenario of a file, or one of its variants, with another seed.
pub fn with_seed(file: &Path, variant: Option<&str>, seed: u64) -> Scenario {
    let mut sources = Sources::new();
    let text = fs::read_to_string(file).expect("the scenario file should be readable");
    let source = sources.add(file.display().to_string(), text);
    let overrides = Overrides {
        variant: variant.map(|name| sources.add("variant", name)),
        sets: vec![sources.add("seed", format!("seed={seed}"))],
        ..Overrides::default()
    };
    let parsed = read(&sources, source, &overrides, builtin_registry().entries());
    let scenario = parsed.scenario;
    scenario.unwrap_or_else(|| panic!("{}: {:?}", file.display(), parsed.diagnostics))
}

/// Scenarios and variants that fail only for rare seeds. The first two demonstrate the search. In
/// the third, a random burst of requests overloads the server again in about 4 of 1,000 seeds.
const SEED_DEPENDENT_SCENARIOS: [&str; 3] =
    ["volatile-deduplication", "consensus-bugs", "brown-out/budget"];

/// A scenario's assertions must not depend on its seed. Short runs get 100 seeds, and longer ones
/// fewer.
#[test]
#[ignore = "slow: thousands of runs"]
fn every_scenario_holds_for_many_seeds() {
    let remaining = Mutex::new(library_runs(u64::MAX));
    let worker = || {
        let mut failures = Vec::new();
        loop {
            let Some(tested) = remaining.lock().expect("the lock should not be poisoned").next()
            else {
                return failures;
            };
            let name = tested.scenario.name.split('/').next().unwrap_or_default();
            if [name, &tested.scenario.name].iter().any(|it| SEED_DEPENDENT_SCENARIOS.contains(it))
            {
                continue;
            }
            let variant = tested.scenario.name.split_once('/').map(|(_, variant)| variant);
            let seeds = (150_000 / tested.run.metrics.events.max(1)).clamp(3, 100);
            let fails = |seed: &u64| {
                run_unexplained(&with_seed(&tested.file, variant, *seed)).verdict != Verdict::Pass
            };
            let failed_seeds: Vec<u64> = (1..=seeds).filter(fails).collect();
            if !failed_seeds.is_empty() {
                let first = &failed_seeds[..failed_seeds.len().min(5)];
                failures.push(format!(
                    "{}: {} of {seeds} seeds failed, starting with {first:?}",
                    tested.scenario.name,
                    failed_seeds.len()
                ));
            }
        }
    };
    let failures = thread::scope(|scope| {
        let other_failures = scope.spawn(worker);
        let own_failures = worker();
        [own_failures, other_failures.join().expect("no run should panic")].concat()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Users run a library scenario by its name alone.
#[test]
fn scenario_names_are_unique() {
    for file in library::FILES {
        let Some(name) = file.scenario_name() else {
            continue;
        };
        let matching: Vec<_> =
            library::FILES.iter().filter(|other| other.matches_name(name)).collect();
        assert_eq!(matching, [file]);
        assert!(!format::scenario_summary(file).is_empty(), "{name}");
    }
}
