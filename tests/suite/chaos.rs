//! The search finds planted bugs, and shrinks them nearly as far as a person can.

use std::ops::ControlFlow;

use scenarios::format::{FaultFamily, Scenario, Sources};
use scenarios::search::{Chaos, Failure, Hunt, Runs, Surroundings, shrink};
use shipped::shipped;

use crate::golden::library;
use crate::library::with_seed;
use crate::search::{on, surroundings};

/// The first of so many runs that fails, and how.
fn first_failure(
    surroundings: Surroundings<'_>,
    scenario: &Scenario,
    families: &[FaultFamily],
    runs: u64,
    applies: fn(&Failure) -> bool,
) -> Option<(Scenario, Failure)> {
    let chaos = Chaos::of(scenario, families, None);
    let hunt = Hunt {
        surroundings,
        scenario,
        chaos: Some(&chaos),
        asked: &[],
    };
    let mut found = None;
    let senseless = hunt.hunt(Runs::all(1, runs), 2, &on, &mut |tried| {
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

/// How many messages are left of the first failure of a variant of `mistakes`.
fn left_of(mistake: &str) -> u64 {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let scenario = with_seed(&library().join("agreement/mistakes.ron"), Some(mistake), 1);
    let families = FaultFamily::ALL.map(|(_, family)| family);
    // This bug usually shows first as a skipped entry, but the hand-written scenario has another symptom.
    let applies: fn(&Failure) -> bool = match mistake {
        "compacts-uncommitted" => |failure| failure.promise != "log_agreement",
        _ => |_| true,
    };
    let (failed, failure) =
        first_failure(surroundings, &scenario, &families, 10_000, applies).expect(mistake);
    shrink(surroundings, &failed, &failure, 10_000, &on).deliveries
}

/// At most a quarter more messages are left of each mistake than its variant of `fewest-messages` has.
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
fn common_mistakes_are_made_nearly_as_small_as_by_hand() {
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
    // More than a thousand messages arrive in the run that fails, and each depends on those before it.
    assert!(left_of("reads-at-once") <= 30);
}
