//! `recovery` agrees with the same bound on an ordinary window.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::golden::run_unexplained;
use crate::search::scenario;

/// The bounds are on extremes, which hold in a window exactly if they hold in each of its parts.
fn recovery_is_a_bound_after_its_deadline(runs: u64) {
    let mut violations = 0;
    for seed in 0..runs {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let repair = rng.random_range(300..900);
        let within = rng.random_range(100..600);
        let timeout = rng.random_range(150..2_000);
        let service = rng.random_range(1..30);
        let lasting = if rng.random_bool(0.4) { r#"Crash(node: "api.0", at: 200ms),"# } else { "" };
        let fault = ["Crash", "Pause"].choose(rng).expect("there should be faults");
        let bounds = [("max(call_latency)", "<= 100ms"), ("success_ratio", ">= 1")];
        let (metric, bound) = bounds.choose(rng).expect("there should be bounds");
        let text = format!(
            r#"(name: "recovery", seed: {seed},
            services: {{"client": (calls: {{"api": [Timeout({timeout}ms)]}}),
                "api": (replicas: 2, on: {{"get": [Cpu({service}ms)]}})}},
            workload: [(every: 20ms, until: 2s, do: Call("api.get"))],
            faults: [{lasting} {fault}(node: "api.1", at: 200ms, until: {repair}ms)],
            expect: ["recovery({metric} {bound}) <= {within}ms", "{metric} after {}ms {bound}"])"#,
            repair + within
        );
        let results = run_unexplained(&scenario(&text)).assertions;
        assert_eq!(results[0].status, results[1].status, "{text}\n{results:#?}");
        violations += u64::from(results[0].is_violation());
    }
    assert!((runs / 10..runs * 9 / 10).contains(&violations), "{violations}");
}

in_both_tiers!(recovery_is_a_bound_after_its_deadline, 20, 1_000);
