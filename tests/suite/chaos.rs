//! The search finds planted bugs and shrinks the failures to nearly the size of hand-minimized ones.

use std::ops::ControlFlow;

use scenarios::format::{FaultFamily, Scenario, Sources};
use scenarios::search::{Chaos, Failure, ScenarioLoader, Search, SearchSeeds, shrink};
use shipped::shipped;

use crate::golden::library;
use crate::library::with_seed;
use crate::search::{on, surroundings};

/// Returns the first failing run within the run limit, and its failure.
fn first_failure(
    loader: ScenarioLoader<'_>,
    scenario: &Scenario,
    families: &[FaultFamily],
    runs: u64,
    applies: fn(&Failure) -> bool,
) -> Option<(Scenario, Failure)> {
    let chaos = Chaos::of(scenario, families, None);
    let hunt = Search {
        loader,
        scenario,
        chaos: Some(&chaos),
        requested: &[],
    };
    let mut found = None;
    let senseless = hunt.run(SearchSeeds::all(1, runs), 2, &on, &mut |tried| {
        found = tried
            .failures
            .into_iter()
            .find(applies)
            .map(|failure| (tried.seed, failure));
        if found.is_some() {
            ControlFlow::Break(())
        } else {
            on()
        }
    });
    assert_eq!(senseless, 0, "{}", scenario.name);
    found.map(|(seed, failure)| (hunt.scenario(seed).expect("it has run"), failure))
}

/// Returns the number of messages left after shrinking the first failure of a variant of `mistakes`.
fn left_of(mistake: &str) -> u64 {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let scenario = with_seed(&library().join("agreement/mistakes.ron"), Some(mistake), 1);
    let families = FaultFamily::ALL.map(|(_, family)| family);
    // This bug usually shows first as a skipped entry, but the hand-written scenario has another symptom.
    let applies: fn(&Failure) -> bool = match mistake {
        "compacts-uncommitted" => |failure| failure.property != "log_agreement",
        _ => |_| true,
    };
    let (failed, failure) =
        first_failure(surroundings, &scenario, &families, 10_000, applies).expect(mistake);
    shrink(surroundings, &failed, &failure, 10_000, &on).deliveries
}

/// Asserts that each shrunk failure has at most 25% more messages than its variant of `fewest-messages`.
fn are_nearly_as_short(pairs: &[(&str, &str)]) {
    for (mistake, by_hand) in pairs {
        let by_hand = with_seed(
            &library().join("agreement/fewest-messages.ron"),
            Some(by_hand),
            1,
        );
        let fewest = by_hand.network.deliver.as_deref().unwrap_or_default().len() as u64;
        let left = left_of(mistake);
        assert!(
            4 * left <= 5 * fewest,
            "{mistake}: {left}, by hand {fewest}"
        );
    }
}

#[test]
fn common_bugs_shrink_to_near_minimal_size() {
    are_nearly_as_short(&[
        ("before-elected", "not-elected"),
        ("commonest", "commonest"),
        ("cuts-log", "cut"),
        ("late-reply", "late-answer"),
    ]);
}

#[test]
#[ignore = "a minute: cargo test --release -p stormglass-tests --test suite -- --ignored rare_mistakes"]
fn rare_mistakes_are_made_nearly_as_small_as_by_hand() {
    are_nearly_as_short(&[
        ("counts-voter-twice", "voter-twice"),
        ("counts-old-votes", "old-votes"),
        ("forgets-vote", "forgotten"),
        ("first-for-none", "no-first-entry"),
        ("copies-commit-index", "copied"),
        ("old-terms", "earlier-terms"),
        ("late-rejection", "late-rejection"),
        ("compacts-uncommitted", "compacted"),
        ("vote-in-memory", "memory"),
    ]);
    // The failing run delivers more than a thousand messages, and each depends on the earlier ones.
    assert!(left_of("reads-at-once") <= 30);
}
