//! Swarm testing of every built-in protocol with `check --vary-settings` (Groce et al. 2012).
//!
//! No run may violate an assertion. A sample of the runs must also be reproducible, account for every
//! message, and have vector clocks that agree with the causes in its trace.

mod account;
mod causality;

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use scenarios::format::{Scenario, Sources};
use scenarios::run::{Run, RunOptions, run};
use scenarios::search::{Chaos, Search, SearchSeeds};
use shipped::shipped;

use crate::golden::library_runs;
use crate::search::{on, surroundings};

/// Calls `test` with a search over settings and faults for each library scenario that contains `Chaos(..)`.
fn for_each_search(mut test: impl FnMut(&Search<'_>)) {
    let sources = Sources::new();
    for scenario in library_runs().map(|tested| tested.scenario()) {
        if let Some(settings) = scenario.chaos() {
            test(&Search {
                loader: surroundings(&sources, shipped().entries()),
                scenario,
                chaos: Some(&Chaos::new(scenario, settings).vary_settings()),
                requested: &[],
            });
        }
    }
}

fn scenario_of(hunt: &Search<'_>, seed: u64) -> Scenario {
    hunt.scenario(seed).expect("the sampled faults are valid")
}

/// Checks the invariants of the engine. Returns whether the run had a trace.
fn check_engine(run: &Run, scenario: &Scenario) -> bool {
    account::check(run)
        .and_then(|()| causality::check(run))
        .unwrap_or_else(|error| panic!("{error}\n{}", scenario.resolved()))
}

fn search_every_protocol(runs: u64) {
    let names = shipped().entries().iter().map(|entry| entry.info().name);
    let mut missing: BTreeSet<&str> = names.collect();
    let (mut total, mut inconclusive) = (0, 0);
    for_each_search(|hunt| {
        missing.remove(
            hunt.scenario
                .protocol_text
                .split('(')
                .next()
                .unwrap_or_default(),
        );
        hunt.run(SearchSeeds::all(1, runs), 2, &on, &mut |tried| {
            let failures = &tried.failures;
            assert!(
                failures.is_empty(),
                "{failures:?}\n{}",
                scenario_of(hunt, tried.seed).resolved()
            );
            total += 1;
            inconclusive += u64::from(tried.inconclusive.is_some());
            ControlFlow::Continue(())
        });
    });
    assert!(
        missing.is_empty(),
        "add a variant for {missing:?} to scenarios/chaos"
    );
    assert!(
        4 * inconclusive < total,
        "{inconclusive} of {total} runs were inconclusive"
    );
}

#[test]
fn every_protocol_passes_with_random_settings_and_faults() {
    search_every_protocol(39);
}

#[test]
#[ignore = "release suite: 1,000 combinations of settings for each protocol"]
fn every_protocol_passes_ten_thousand_runs() {
    search_every_protocol(10_000);
}

#[test]
fn random_runs_are_reproducible_and_account_for_every_message() {
    let options = || RunOptions {
        check_determinism: true,
        record: true,
        ..RunOptions::default()
    };
    for_each_search(|hunt| {
        for seed in [100, 200, 300] {
            let scenario = scenario_of(hunt, seed);
            let run = run(&scenario, options());
            assert!(run.divergence.is_none(), "{}", scenario.resolved());
            assert!(check_engine(&run, &scenario), "the run was recorded");
        }
    });
}

/// The library covers the topologies, network models and faults that a search does not generate.
#[test]
fn library_runs_account_for_every_message() {
    let short = library_runs().filter(|tested| tested.run().metrics.events <= 20_000);
    let traced = short.filter(|tested| check_engine(tested.run(), tested.scenario()));
    assert!(traced.count() > 500);
}

/// A misspelled value would otherwise be silently skipped, like one that conflicts with another setting.
#[test]
fn every_declared_setting_is_sampled() {
    let (mut declared, mut sampled) = (BTreeSet::new(), BTreeSet::new());
    for_each_search(|hunt| {
        let mut free: BTreeSet<&str> = hunt.scenario.varied_settings().into_iter().collect();
        let protocol = hunt
            .scenario
            .protocol_text
            .split('(')
            .next()
            .unwrap_or_default();
        declared.extend(free.iter().map(|name| format!("{protocol}.{name}")));
        free.retain(|name| !sampled.contains(&format!("{protocol}.{name}")));
        for seed in (0..300).step_by(10) {
            if free.is_empty() {
                break;
            }
            let still_free = scenario_of(hunt, seed).varied_settings();
            let set = free.iter().filter(|name| !still_free.contains(name));
            sampled.extend(set.map(|name| format!("{protocol}.{name}")));
            free.retain(|name| still_free.contains(name));
        }
    });
    let never: Vec<_> = declared.difference(&sampled).collect();
    assert!(never.is_empty(), "never sampled: {never:?}");
    assert!(declared.len() > 100, "{declared:?}");
}
