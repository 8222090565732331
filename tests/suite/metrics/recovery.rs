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

#[test]
fn a_window_without_a_value_can_be_an_outage() {
    let blocked = r#"protocol: RetryRpc(timeout: 5s, retries: 3), network: (late: ["1->0 Request #100 lost"]),
        workload: [(clients: 1, think: 10ms, until: 8s, node: 1, do: Call(Deposit("a", 1)))],
        faults: [Pause(node: 0, at: 1s, for: 100ms)]"#;
    let rejected = r#"protocol: RetryRpc(timeout: 20ms, breaker: (reset: 4s)),
        workload: [(every: 20ms, until: 8s, node: 1, do: Call(Deposit("a", 1)))],
        faults: [Crash(node: 0, at: 1s, for: 1s)]"#;
    for fields in [blocked, rejected] {
        let text = format!(
            r#"(name: "outage", nodes: 2, {fields}, stop: (at: 8s, when: Never),
            expect: ["recovery(p99(call_latency) <= 100ms) <= 1s", "recovery(success_ratio >= 0.9) <= 1s"])"#
        );
        let results = run_unexplained(&scenario(&text)).assertions;
        assert!(results.iter().all(|it| it.is_violation()), "{results:#?}");
    }
}

#[test]
fn a_rate_does_not_depend_on_the_length_of_the_last_window() {
    for downtime in [450, 491, 499, 500, 501] {
        let text = format!(
            r#"(name: "rate", services: {{"api": (on: {{"get": [Cpu(1ms)]}})}},
            workload: [(every: 10ms, until: 8s, do: Call("api.get"))], stop: (at: 2s, when: Never),
            faults: [Crash(node: "api", at: 100ms, for: {downtime}ms)],
            expect: ["recovery(throughput >= 50) <= 1s"])"#
        );
        let result = &run_unexplained(&scenario(&text)).assertions[0];
        assert!(result.is_as_expected(), "{downtime}: {}", result.detail);
    }
}
