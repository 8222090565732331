//! Checks that the search finds planted bugs and shrinks each failure to nearly the size of a
//! hand-minimized one.

use std::ops::ControlFlow;

use builtin::builtin_registry;
use engine::sim::StepAction;
use format::{FaultFamily, Scenario, Sources};
use run::report::Note;
use search::{Chaos, Failure, ScenarioLoader, Search, SearchSeeds, ShrinkOptions, shrink};

use crate::golden::{library_dir, run_unexplained};
use crate::library::with_seed;
use crate::search::{never_cancel, scenario_loader};
use crate::workflows::inputs::{Input, Tier};

/// Searches up to `runs` runs for a failure that `filter` accepts. Returns the scenario of the
/// first such run and its failure.
fn first_failure(
    loader: ScenarioLoader<'_>,
    scenario: &Scenario,
    families: &[FaultFamily],
    runs: u64,
    filter: impl Fn(&Failure) -> bool,
) -> Option<(Scenario, Failure)> {
    let chaos = Chaos::for_families(scenario, families, None);
    let search = Search { loader, scenario, chaos: Some(&chaos) };
    let mut found = None;
    let invalid_runs =
        search.run(&SearchSeeds::unsharded(1, runs), 2, &never_cancel, &mut |attempt| {
            found =
                attempt.failures.into_iter().find(&filter).map(|failure| (attempt.seed, failure));
            if found.is_some() { ControlFlow::Break(()) } else { never_cancel() }
        });
    assert_eq!(invalid_runs, 0, "{}", scenario.name);
    found.map(|(seed, failure)| {
        (search.scenario(seed).expect("the failing seed should produce a scenario"), failure)
    })
}

/// Shrinks the first violation of `property` in a variant of `consensus-bugs.ron`, and returns the
/// number of remaining messages.
fn minimized_message_count(bug: &str, property: &str) -> u64 {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let scenario = with_seed(&library_dir().join("consensus/consensus-bugs.ron"), Some(bug), 1);
    let families = FaultFamily::ALL.map(|(_, family)| family);
    let filter = |failure: &Failure| failure.property == property;
    let (failing_scenario, failure) =
        first_failure(loader, &scenario, &families, 10_000, filter).expect(bug);
    // The hand-minimized scenario may use other classes of fault than the first failing run.
    let failure = Failure::new(&failure.property, failure.kind);
    shrink(&failing_scenario, &failure, ShrinkOptions::default(), &never_cancel).deliveries
}

/// Asserts that each shrunk failure has at most 25% more messages than the hand-minimized one. Each
/// pair holds a bug and the matching variant of `minimal-counterexamples.ron`.
fn assert_near_minimal(pairs: &[(&str, &str)]) {
    let mut too_long = Vec::new();
    for (bug, hand_minimized) in pairs {
        let hand_minimized = with_seed(
            &library_dir().join("consensus/minimal-counterexamples.ron"),
            Some(hand_minimized),
            1,
        );
        let steps = hand_minimized.interleaving.iter().flat_map(|it| &it.steps);
        let baseline =
            steps.filter(|it| matches!(it.action, StepAction::Deliver(_))).count() as u64;
        // Other symptoms of the same bug need other numbers of messages.
        let assertions = run_unexplained(&hand_minimized).assertions;
        let violated = assertions.iter().find(|it| it.expects_violation).expect(bug);
        let minimized = minimized_message_count(bug, &violated.subject);
        if 4 * minimized > 5 * baseline {
            too_long.push(format!("{bug}: {minimized} messages instead of {baseline}"));
        }
    }
    assert!(too_long.is_empty(), "{too_long:#?}");
}

#[test]
#[ignore = "slow: searches and shrinks several bugs"]
fn common_bugs_shrink_to_near_minimal_size() {
    assert_near_minimal(&[
        ("appends-before-elected", "appends-before-elected"),
        ("truncates-log", "stale-append"),
    ]);
}

#[test]
#[ignore = "slow: thousands of runs"]
fn rare_bugs_shrink_to_near_minimal_size() {
    assert_near_minimal(&[
        ("stale-response", "stale-response"),
        ("counts-voter-twice", "counts-voter-twice"),
        ("counts-old-votes", "counts-old-votes"),
        ("forgets-vote", "forgets-vote"),
        ("copies-commit-index", "copies-commit-index"),
        ("old-terms", "old-terms"),
        ("compacts-uncommitted", "compacts-uncommitted"),
        ("vote-in-memory", "vote-in-memory"),
        ("skips-first-entry-check", "skips-first-entry-check"),
    ]);
    // The hand-minimized scenario has two nodes, which fail without any disturbance, whereas the
    // four of the search do not. They need an election and one acknowledged entry.
    assert!(minimized_message_count("most-common-index", "committed_by_majority") <= 6);
    // The search reaches this violation with a delayed rejection, and the hand-minimized scenario
    // with a duplicated one, which needs nine messages. No removal leads from one to the other.
    assert!(minimized_message_count("stale-rejection", "match_index_monotonic") <= 12);
    // Before shrinking, this failing run delivers more than a thousand messages, each of which
    // depends on the earlier ones.
    let minimized = minimized_message_count("skips-read-index", "linearizability");
    assert!(minimized <= 31, "{minimized}");
}

#[test]
#[ignore = "slow: generates the templates of all protocols"]
fn random_faults_stay_within_the_fault_model() {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let templates = Tier::Slow.inputs().iter().filter(|it| it.edits.is_empty());
    let scenarios = templates.filter_map(Input::scenario);
    let scenarios = Vec::from_iter(scenarios.filter(|it| it.timing_assumption().is_some()));
    assert!(scenarios.iter().any(|it| it.protocol.entry.info.is_synchronous));
    for scenario in &scenarios {
        let chaos = Chaos::for_families(scenario, &FaultFamily::ALL.map(|it| it.1), None);
        let search = Search { loader, scenario, chaos: Some(&chaos) };
        for seed in 1..=10 {
            let generated = search.scenario(seed).expect("the scenario should be valid");
            let notes = run_unexplained(&generated).notes(&generated);
            let is_outside = |it: &&Note| matches!(it, Note::OutsideModel { .. });
            assert_eq!(notes.iter().find(is_outside), None, "seed {seed}");
        }
    }
}
