//! `messages_per_request` is the published cost of one operation.

use builtin::builtin_registry;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::Verdict;
use run::testing::parse;

use crate::golden::run_unexplained;

#[track_caller]
fn assert_cost(protocol: &str, nodes: u32, workload: &str, cost: &str) {
    let text = format!(
        r#"(name: "a", params: {{"n": {nodes}}}, nodes: "n", protocol: {protocol},
        workload: [{workload}], expect: ["messages_per_request == {cost}"])"#
    );
    let run = run_unexplained(&parse(builtin_registry(), &text));
    assert_eq!(run.verdict, Verdict::Pass, "{text}\n{}", run.assertions[0].detail);
}

/// The costs are from Coulouris et al., section 15.2, and Lamport 1978.
#[test]
fn releases_and_ignored_requests_do_not_change_the_cost_of_a_lock() {
    let locks =
        [("RicartAgrawala", "2*(n-1)"), ("LamportExclusion", "3*(n-1)"), ("CentralServer", "3")];
    for seed in 0..30 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (protocol, cost) = locks.choose(rng).expect("there is a lock");
        let nodes = rng.random_range(2..7);
        let mut workload = "(at: 1ms, node: 1, do: Enter)".to_owned();
        for _ in 0..rng.random_range(0..12) {
            workload += &format!(
                ", (at: {}ms, node: {}, do: {})",
                rng.random_range(1..40),
                rng.random_range(1..nodes),
                if rng.random() { "Enter" } else { "Exit" },
            );
        }
        assert_cost(protocol, nodes, &workload, cost);
    }
}

#[test]
fn the_votes_on_a_transaction_are_one_operation() {
    assert_cost("TwoPhaseCommit", 5, "(at: 1ms, node: All, do: Propose(Commit))", "4*(n-1)");
}

#[test]
fn a_clock_ignores_requests_while_it_synchronizes() {
    assert_cost("Cristian", 2, "(every: 300us, count: 20, node: 1, do: Synchronize)", "2");
}

#[test]
fn the_rounds_before_a_late_restart_are_no_cost_of_a_request() {
    let text = r#"(name: "a", nodes: 4, protocol: AntiEntropy(fanout: 3),
        workload: [(at: 1ms, node: 0, do: Multicast("x"))], faults: [Crash(node: 3, at: 30s, for: 1s)],
        expect: ["messages_per_request < 50"])"#;
    let run = run_unexplained(&parse(builtin_registry(), text));
    let cost = run.metrics.get("messages_per_request").expect("the run has a cost").to_f64();
    assert!(cost < 50.0, "{cost}");
}
