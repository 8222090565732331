//! A call without a pool survives lost packets, as over TCP, unless the scenario states its links.

use builtin::builtin_registry;
use format::Scenario;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::Verdict;
use run::testing::parse;

use crate::golden::run_unexplained;

/// Returns a scenario in which the client calls `api`, which calls `db`. `call` has the arguments
/// of the client's calls.
fn scenario(call: &str, fields: &str) -> Scenario {
    let text = format!(
        r#"(name: "a", trace: Off, {fields},
        services: {{
            "api": (on: {{"get": [Call("db.get")]}}, calls: {{"db": [Timeout(100s)]}}),
            "db": (store: Database, on: {{"get": [Write]}}),
            "client": (calls: {{"api": [Timeout(100s)]}}),
        }},
        workload: [({call})])"#
    );
    parse(builtin_registry(), &text)
}

fn assert_passes(call: &str, fields: &str) {
    let run = run_unexplained(&scenario(call, fields));
    assert_eq!(run.verdict, Verdict::Pass, "{call}\n{fields}\n{:#?}", run.assertions);
}

fn every_call_survives_lost_packets(seeds: u64) {
    for seed in 0..seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let schedule = format!("at: {}ms, for: 300ms", rng.random_range(0..500));
        let cause = [
            "network: (loss: 0.05)".to_owned(),
            "network: (corrupt: 0.05)".to_owned(),
            "network: (loss: 0.05, bandwidth: 100Mbit/s)".to_owned(),
            format!("faults: [Degrade(loss: 0.3, {schedule})]"),
            format!("faults: [Isolate(node: {}, {schedule})]", rng.random_range(0..3)),
        ];
        let cause = &cause[usize::try_from(seed).expect("a seed should be small") % cause.len()];
        let size = ["0B", "20KiB"].choose(&mut rng).unwrap();
        let call =
            format!(r#"every: 10ms, count: 100, do: Call(endpoint: "api.get", size: {size})"#);
        let common = format!("seed: {seed}, {cause}, stop: (at: 300s)");
        let once = r#""always at_most_once_effect""#;
        assert_passes(&call, &format!(r#"{common}, expect: ["success_ratio == 1", {once}]"#));
        assert_passes(
            &call,
            &format!(r#"{common}, links: FairLoss, expect: ["success_ratio < 1"]"#),
        );
    }
}

const ONE_CALL: &str = r#"at: 1s, do: Call("api.get")"#;

/// Without loss, the call takes four delays of 1 ms. The first timeout is 202 ms.
#[test]
fn the_timeout_doubles_with_each_loss() {
    for (outage, waited) in [(100, 202), (300, 202 + 404), (700, 202 + 404 + 808)] {
        let latency = waited + 4;
        assert_passes(
            ONE_CALL,
            &format!(
                r#"network: (latency: Fixed(1ms)), faults: [Isolate(node: 2, at: 999ms, for: {outage}ms)],
                expect: ["max(call_latency) >= {latency}ms", "max(call_latency) <= {latency}.5ms"]"#
            ),
        );
    }
}

#[test]
fn a_crash_ends_the_retransmissions_of_its_host() {
    assert_passes(
        ONE_CALL,
        r#"faults: [Isolate(node: 1, at: 999ms, for: 100ms), Crash(node: 0, at: 1100ms, for: 10ms)],
        stop: (at: 300s), expect: ["messages == 2"]"#,
    );
}

#[test]
fn a_run_without_loss_is_that_of_datagrams() {
    let [default, stated] = ["seed: 1", "seed: 1, links: FairLoss"].map(|fields| {
        let call = r#"rate: 100/s, until: 1s, do: Call("api.get")"#;
        run_unexplained(&scenario(call, fields)).fingerprint
    });
    assert_eq!(default, stated);
}

#[test]
fn a_saved_scenario_keeps_its_transport() {
    for (fields, is_retransmitted) in [("seed: 1", true), ("links: FairLoss", false)] {
        let original = scenario(ONE_CALL, fields);
        for text in [original.text(), original.resolved_text()] {
            let saved = parse(builtin_registry(), &text);
            assert_eq!(!saved.retransmitted_kinds().is_empty(), is_retransmitted, "{text}");
        }
    }
}

in_both_tiers!(every_call_survives_lost_packets, 5, 100);
