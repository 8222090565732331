//! No combination of Byzantine behaviors makes a correct broadcast fail.

use builtin::builtin_registry;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::Verdict;
use run::testing::parse;

use crate::golden::run_unexplained;

const BEHAVIORS: [&str; 8] = [
    "Replay()",
    "Mutate()",
    "Flood(copies: 4)",
    "Twins()",
    "Equivocate(to: [1, 2, 3])",
    "Equivocate(to: [2, 3])",
    r#"Equivocate(values: ["a", "b"], to: [2, 3])"#,
    "Silent(to: [1])",
];

fn a_correct_broadcast_survives_any_attack(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let count = rng.random_range(1..4);
        let behaviors = Vec::from_iter(BEHAVIORS.sample(rng, count).copied()).join(", ");
        let (protocol, totality) = [
            ("Bracha", r#""eventually totality within 10s""#),
            ("AuthenticatedEcho", ""),
            ("SignedEcho", ""),
        ]
        .choose(rng)
        .expect("there should be a protocol");
        let text = format!(
            r#"(name: "a", trace: Off, seed: {seed}, nodes: 4, protocol: {protocol}(f: 1),
            network: (latency: Uniform(1ms, 5ms)),
            workload: [(every: 3ms, count: {}, node: [0, 1], do: Multicast("a"))],
            faults: [Byzantine(node: 0, behavior: [{behaviors}])],
            expect: ["always consistency", "always no_duplication", "always integrity", {totality}])"#,
            rng.random_range(1..3),
        );
        let run = run_unexplained(&parse(builtin_registry(), &text));
        let details = Vec::from_iter(run.assertions.iter().map(|it| &it.detail));
        assert_ne!(run.verdict, Verdict::Fail, "{text}\n{details:?}");
    }
}

in_both_tiers!(a_correct_broadcast_survives_any_attack, 400, 20_000);
