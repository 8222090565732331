//! A proof covers the whole file: every assertion, and the faults of a stated `fault_model`.

use std::ops::ControlFlow;

use engine::sim::Bounds;
use format::Scenario;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::Verdict::{self, Fail, Inconclusive, Pass};
use search::{ExploreOptions, Omission, default_bounds, explore};

use crate::search::scenario;

fn prove(fields: &str, crashes: Option<u8>) -> (Verdict, Vec<Omission>) {
    let scenario = scenario(&format!(
        r#"(name: "proof", nodes: 3, protocol: BestEffortMulticast, links: Assumed(Reliable),
        workload: [(at: 1ms, node: 0, do: Multicast("a"))], {fields})"#
    ));
    prove_scenario(&scenario, crashes)
}

fn prove_scenario(scenario: &Scenario, crashes: Option<u8>) -> (Verdict, Vec<Omission>) {
    let defaults = default_bounds(scenario);
    let bounds = Bounds { crashes: crashes.unwrap_or(defaults.crashes), ..defaults };
    let options = ExploreOptions { demands_proof: true, ..ExploreOptions::new(scenario, bounds) };
    let result = explore(scenario, options, &mut |_, _| ControlFlow::Continue(()));
    let result = result.expect("the scenario should be explorable");
    (result.verdict, result.omissions)
}

#[test]
fn the_bounds_cover_the_stated_model() {
    let agreement = r#"expect: ["eventually agreement within 1s"]"#;
    assert_eq!(prove(agreement, None), (Pass, vec![]));
    for model in ["CrashStop", "CrashStop(faulty: 1)", "CrashRecovery(faulty: 0)"] {
        assert_eq!(prove(&format!("{agreement}, fault_model: {model}"), None).0, Fail, "{model}");
    }
    let stated = format!("{agreement}, fault_model: CrashStop(faulty: 1)");
    assert_eq!(prove(&stated, Some(0)), (Inconclusive, vec![Omission::Crashes]));
}

/// Only a counterexample can come from smaller bounds, and they find none that the full ones lack.
#[test]
fn rising_bounds_change_no_verdict_and_no_proof() {
    let mut early_failures = 0;
    for seed in 0..24 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let protocol = ["BestEffortMulticast", "EagerMulticast"][rng.random_range(0..2)];
        let property = ["agreement", "uniform_agreement", "validity"][rng.random_range(0..3)];
        let model = ["CrashStop(faulty: 1)", "CrashStop(faulty: 2)", "CrashRecovery(faulty: 0)"];
        let scenario = scenario(&format!(
            r#"(name: "s", nodes: 3, protocol: {protocol}, links: Assumed(Reliable), fault_model: {},
            workload: [(at: 1ms, node: 0, do: Multicast("a"))], expect: ["eventually {property} within 1s"])"#,
            model[rng.random_range(0..3)]
        ));
        let full = ExploreOptions::new(&scenario, default_bounds(&scenario));
        let [direct, rising] = [full.bounds, Bounds::default()].map(|first_bounds| {
            let options = ExploreOptions { first_bounds, ..full };
            explore(&scenario, options, &mut |_, _| ControlFlow::Continue(())).unwrap()
        });
        assert_eq!(rising.verdict, direct.verdict, "seed {seed}");
        if rising.counterexample.is_none() {
            assert_eq!(rising.exploration, direct.exploration, "seed {seed}");
            assert_eq!(rising.assertions, direct.assertions, "seed {seed}");
        }
        early_failures += u32::from(rising.bounds != full.bounds);
    }
    assert!((1..24).contains(&early_failures), "{early_failures}");
}

#[test]
fn a_skipped_part_prevents_a_proof() {
    let bound = r#"expect: ["always no_creation", "messages <= 2"]"#;
    assert_eq!(prove(bound, None), (Inconclusive, vec![Omission::Assertions(1)]));
    let byzantine = r#"expect: ["always no_creation"], fault_model: Byzantine(faulty: 1)"#;
    assert_eq!(prove(byzantine, None), (Inconclusive, vec![Omission::ByzantineNodes]));
}

#[test]
fn a_node_that_must_not_fail_only_restarts() {
    let verdict = |model: &str, assertion: &str| {
        let text = format!(
            r#"(name: "rpc", nodes: 2, protocol: RetryRpc(retries: 1, storage: VolatileTable),
            workload: [(at: 1ms, node: 1, do: Call(Deposit("a", 1)))], fault_model: {model}, expect: ["{assertion}"])"#
        );
        prove_scenario(&scenario(&text), None).0
    };
    assert_ne!(verdict("CrashStop", "eventually no_lost_call within 10s"), Fail);
    assert_eq!(verdict("CrashRecovery", "always at_most_once_effect"), Fail);
}
