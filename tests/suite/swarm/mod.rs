//! Swarm testing of every built-in protocol with `check --vary-settings` (Groce et al. 2012).
//!
//! No run may violate an assertion. A sample of the runs must also be reproducible, account for
//! every message, and have vector clocks that agree with the causes in its trace.

mod accounting;
mod causality;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::LazyLock;

use builtin::builtin_registry;
use format::{Scenario, Sources};
use run::{Run, RunOptions, run};
use search::{Chaos, Search, SearchSeeds};

use crate::golden::{library_runs, run_prefixes};
use crate::search::{never_cancel, scenario_loader};

/// Calls `test` for each library scenario in the directory `chaos`. The search passed to `test`
/// varies both settings and faults.
fn for_each_search(mut test: impl FnMut(&Search<'_>)) {
    // Creating a generator takes several runs, so all tests share the generators.
    static GENERATORS: LazyLock<Vec<(&Scenario, Chaos)>> = LazyLock::new(|| {
        let mut generators = Vec::new();
        for scenario in run_prefixes().iter().map(|library_run| &library_run.scenario) {
            if scenario.name.starts_with("chaos-") {
                generators.push((scenario, Chaos::new(scenario, &scenario.chaos).vary_settings()));
            }
        }
        generators
    });
    let sources = Sources::new();
    for (scenario, chaos) in GENERATORS.iter() {
        let loader = scenario_loader(&sources, builtin_registry().entries());
        test(&Search { loader, scenario, chaos: Some(chaos) });
    }
}

fn scenario_for_seed(search: &Search<'_>, seed: u64) -> Scenario {
    search.scenario(seed).expect("the sampled faults should be valid")
}

/// Checks the invariants of the engine. Returns whether the run had a trace.
fn check_engine(run: &Run, scenario: &Scenario) -> bool {
    accounting::check(run)
        .and_then(|()| causality::check(run))
        .unwrap_or_else(|error| panic!("{error}\n{}", scenario.resolved_text()))
}

/// `.ci/soak` continues this search with new seeds.
fn every_protocol_passes_with_random_settings_and_faults(runs: u64) {
    let names = builtin_registry().entries().iter().map(|entry| entry.info.name);
    let mut missing: BTreeSet<&str> = names.collect();
    let mut total = 0;
    let mut inconclusive = 0;
    for_each_search(|search| {
        missing.remove(search.scenario.protocol_name);
        search.run(&SearchSeeds::unsharded(1, runs), 2, &never_cancel, &mut |trial| {
            let failures = &trial.failures;
            assert!(
                failures.is_empty(),
                "{failures:?}\n{}",
                scenario_for_seed(search, trial.seed).resolved_text()
            );
            // A search edits the previous run's scenario in memory, whereas a reproduction parses
            // it.
            if trial.seed % 13 == 7 {
                let scenario = scenario_for_seed(search, trial.seed);
                let parsed = run(&scenario, RunOptions::default());
                let text = scenario.resolved_text();
                if scenario.interleaving.is_some() {
                    // The steps of a walk repeat the inputs of each node, but not every event. They
                    // deliver the oldest of equal messages, and a crash can precede a timer that it
                    // would have discarded.
                    assert!(parsed.interleaving.skipped.is_empty(), "{text}");
                } else {
                    assert_eq!(trial.fingerprint, parsed.fingerprint, "{text}");
                }
            }
            total += 1;
            inconclusive += u64::from(trial.inconclusive.is_some());
            ControlFlow::Continue(())
        });
    });
    assert!(missing.is_empty(), "add a variant for {missing:?} to scenarios/library/chaos");
    assert!(4 * inconclusive < total, "{inconclusive} of {total} runs were inconclusive");
}

in_both_tiers!(every_protocol_passes_with_random_settings_and_faults, 3, 500);

fn random_runs_are_reproducible_and_account_for_every_message(runs: u64) {
    let options = || RunOptions { check_determinism: true, record: true, ..RunOptions::default() };
    for_each_search(|search| {
        for seed in (1..=runs).map(|run| 100 * run) {
            let scenario = scenario_for_seed(search, seed);
            let run = run(&scenario, options());
            assert!(run.divergence.is_none(), "{}", scenario.resolved_text());
            assert!(check_engine(&run, &scenario), "the run should have a trace");
        }
    });
}

in_both_tiers!(random_runs_are_reproducible_and_account_for_every_message, 1, 10);

/// The library covers the topologies, network models and faults that a search does not generate.
fn library_runs_account_for_every_message(max_events: u64) {
    let short = library_runs(max_events);
    let traced = short.filter(|library_run| check_engine(&library_run.run, &library_run.scenario));
    assert!(traced.count() > 500);
}

in_both_tiers!(library_runs_account_for_every_message, 1_000, 20_000);

/// Checks that every setting declared as varied is sampled in some run. The search silently skips
/// values that a scenario rejects, because some values conflict with other settings. Without this
/// test, a misspelled value would go unnoticed.
#[test]
#[ignore = "slow: samples the settings of every protocol until each has changed"]
fn every_declared_setting_is_sampled() {
    let mut declared = BTreeSet::new();
    let mut sampled = BTreeSet::new();
    for_each_search(|search| {
        let mut unset: BTreeSet<&str> =
            search::varied_settings(search.scenario).into_iter().collect();
        let protocol = search.scenario.protocol_name;
        declared.extend(unset.iter().map(|name| format!("{protocol}.{name}")));
        unset.retain(|name| !sampled.contains(&format!("{protocol}.{name}")));
        for seed in (0..300).step_by(10) {
            if unset.is_empty() {
                break;
            }
            let still_unset = search::varied_settings(&scenario_for_seed(search, seed));
            let set = unset.iter().filter(|name| !still_unset.contains(name));
            sampled.extend(set.map(|name| format!("{protocol}.{name}")));
            unset.retain(|name| still_unset.contains(name));
        }
    });
    let unsampled: Vec<_> = declared.difference(&sampled).collect();
    assert!(unsampled.is_empty(), "never sampled: {unsampled:?}");
    assert!(declared.len() > 100, "{declared:?}");
}
