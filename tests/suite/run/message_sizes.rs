//! No built-in protocol outgrows its default links. If each operation fits in a message, then so
//! does every batch or state that a protocol makes of them.

use builtin::builtin_registry;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::Verdict;
use run::testing::parse;

use crate::golden::run_unexplained;

const MULTICAST: &[&str] = &["Multicast(TEXT)"];
const PUBLISH: &[&str] = &["Publish(size: SIZE)"];
const NO_LOSS: &str = r#""eventually no_lost_message within 60s""#;

/// The protocols on fair-loss links whose operations carry data, with operations and assertions.
const PROTOCOLS: &[(&str, &[&str], &str)] = &[
    ("IpMulticast", MULTICAST, r#""always no_creation""#),
    ("PushGossip", MULTICAST, r#""always no_creation""#),
    ("RumorMongering", MULTICAST, r#""always no_creation""#),
    ("AntiEntropy", MULTICAST, r#""always no_creation""#),
    ("EagerProbabilistic", MULTICAST, r#""always no_creation""#),
    ("LazyProbabilistic", MULTICAST, r#""always no_creation""#),
    ("LazyPush", MULTICAST, r#""always no_creation""#),
    ("Raft", &["Append(TEXT)"], r#""always log_agreement""#),
    ("LastWriterWins", &["Write(TEXT)"], r#""messages > 0""#),
    ("Topics", &["Publish(TEXT)"], r#""messages > 0""#),
    ("Queue", PUBLISH, NO_LOSS),
    ("PartitionedLog", PUBLISH, NO_LOSS),
    ("InSyncReplicas", PUBLISH, NO_LOSS),
    ("QuorumLog", PUBLISH, NO_LOSS),
    (
        "Crdt",
        &["Add(TEXT)", "Add(TEXT)", "Add(TEXT)", "Remove(TEXT)", "Increment(2)"],
        r#""always add_wins", "always exact_count", "eventually convergence within 5s""#,
    ),
];

/// Returns a burst of large operations at the last node, during which another node is isolated.
fn random_scenario(operations: &[&str], has_queues: bool, rng: &mut ChaCha8Rng) -> String {
    let size = rng.random_range(7_000..12_000);
    let entries = (0..rng.random_range(20..30)).map(|index| {
        let text = format!("\"{}-{}\"", rng.random_range(0..20), "x".repeat(size));
        let operation = operations.choose(rng).unwrap().replace("TEXT", &text);
        let operation = operation.replace("SIZE", &format!("{size}B"));
        format!("(at: {}us, node: 4, do: {operation}),", 1_000_000 + 50 * index)
    });
    let workload = entries.collect::<String>();
    // A channel with a rate has a queue, which a burst of large messages overflows.
    let bandwidth = if has_queues { "bandwidth: \"100Mbit/s\"" } else { "" };
    let isolated = rng.random_range(0..4);
    format!(
        "nodes: 5, network: (latency: Uniform(1ms, 5ms), {bandwidth}), workload: [{workload}], \
         faults: [Isolate({isolated}, at: 990ms, for: 300ms)], stop: (at: 20s)"
    )
}

fn batches_and_states_fit_in_a_message(seeds: u64) {
    let mut failures = Vec::new();
    for (protocol, operations, expect) in PROTOCOLS {
        for seed in 0..seeds {
            let fields =
                random_scenario(operations, seed % 2 == 1, &mut ChaCha8Rng::seed_from_u64(seed));
            let text = format!(
                r#"(name: "a", seed: {seed}, protocol: {protocol}, {fields}, expect: [{expect}])"#
            );
            let run = run_unexplained(&parse(builtin_registry(), &text));
            let too_large = run.metrics.counters.too_large;
            if too_large > 0 || run.verdict != Verdict::Pass {
                failures.push(format!(
                    "{protocol}, seed {seed}: {too_large} too large, {:?}",
                    run.verdict
                ));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn a_batch_of_many_small_messages_fits_in_a_message() {
    for protocol in ["Queue", "PartitionedLog", "QuorumLog"] {
        let text = format!(
            r#"(name: "a", nodes: 5, protocol: {protocol}(batching: (linger: 50ms)), stop: (at: 1100ms),
            workload: [(at: 1s, every: 1us, count: 3500, node: 4, do: Publish)])"#
        );
        let counters = run_unexplained(&parse(builtin_registry(), &text)).metrics.counters;
        assert!(counters.kinds.iter().any(|(kind, _)| kind == "Batch"), "{protocol}");
        assert_eq!(counters.too_large, 0, "{protocol}");
    }
}

/// Asserts that a scenario passes, and that none of its messages is too large.
fn assert_fits(fields: &str) {
    let text = format!(r#"(name: "a", trace: Off, {fields})"#);
    let run = run_unexplained(&parse(builtin_registry(), &text));
    let too_large = run.metrics.counters.too_large;
    assert_eq!((too_large, run.verdict), (0, Verdict::Pass), "{text:.200}");
}

/// A commit and a replay each change the counts of many keys, which fill several messages together.
fn changes_of_counts_fit_in_a_message(seeds: u64) {
    for seed in 0..seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        for protocol in ["QuorumLog", "InSyncReplicas"] {
            // Some of these keys fill a fetch exactly, and the longest exceed half a message.
            let length = [8_167, 40_000, rng.random_range(500..30_000)]
                [usize::try_from(seed).expect("a seed should be small") % 3];
            let publish =
                |index| format!(r#"(at: 1s, node: 7, do: Publish(key: "{index:0length$}")),"#);
            let records = String::from_iter((0..=100_000 / length).map(publish));
            let pipeline = if seed % 3 < 2 { "groups: 2, pipeline: true," } else { "" };
            assert_fits(&format!(
                r#"seed: {seed}, nodes: 8, protocol: {protocol}({pipeline} brokers: 3, consumers: 2,
                    counts: true, commit: WithResult, partitions: 1, batch: 500),
                workload: [{records} (at: 4s, node: 7, do: Replay()), (at: 5s, node: 7, do: Publish)],
                expect: ["eventually every_publish_answered within 2s"], stop: (at: 8s)"#
            ));
        }
    }
}

fn an_assignment_of_many_partitions_fits_in_a_message(seeds: u64) {
    for seed in 0..seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let partitions = rng.random_range(6_000..10_000);
        let loss = if seed % 2 == 0 { "0.0" } else { "0.005" };
        let rebalance = ["Eager", "Cooperative"].choose(&mut rng).unwrap();
        assert_fits(&format!(
            r#"seed: {seed}, nodes: 4, network: (loss: {loss}),
            protocol: PartitionedLog(partitions: {partitions}, consumers: 2, rebalance: {rebalance}),
            workload: [(at: 100ms, every: 50ms, count: 20, node: 3, do: Publish)],
            faults: [Crash(node: 2, at: 500ms)], expect: [{NO_LOSS}], stop: (at: 20s)"#
        ));
    }
}

#[test]
#[ignore = "slow: dead-letters 9,000 messages"]
fn a_replay_of_many_dead_letters_fits_in_a_message() {
    assert_fits(
        r#"nodes: 4, protocol: Queue(durability: AtReplica, attempts: 1),
        workload: [(at: 0s, every: 2ms, count: 9000, node: 3, do: Publish(poison: true)),
            (at: 30s, node: 3, do: Replay()), (at: 31s, node: 3, do: Publish)],
        expect: ["eventually every_publish_answered within 2s"], stop: (at: 32s)"#,
    );
}

in_both_tiers!(an_assignment_of_many_partitions_fits_in_a_message, 2, 12);
in_both_tiers!(changes_of_counts_fit_in_a_message, 3, 30);
in_both_tiers!(batches_and_states_fit_in_a_message, 2, 20);
