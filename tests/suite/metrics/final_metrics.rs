//! A bound on a metric is decided once the metric cannot change, and no earlier.

use builtin::builtin_registry;
use engine::sim::StopReason;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::testing::parse;
use run::{AssertionStatus, Run, Verdict};

use crate::golden::run_unexplained;

/// A protocol, an operation and its metrics.
const SYSTEMS: [(&str, &str, &[&str]); 13] = [
    ("Raft", r#"Append("a")"#, &["mean(commit_latency)", "mean(election_time)"]),
    ("Paxos", r#"Propose("a")"#, &["mean(decision_time)"]),
    (
        "LazyMulticast",
        r#"Multicast("a")"#,
        &["mean(delivery_latency)", "delivery_ratio", "mean(completion_latency)"],
    ),
    (
        "AntiEntropy",
        r#"Multicast("a")"#,
        &["mean(delivery_latency)", "residue", "incomplete_ratio"],
    ),
    ("TokenRing", "Enter", &["mean(waiting_time)"]),
    ("RetryRpc(timeout: 20ms)", "Call(Add(1))", &["success_ratio", "executions_per_call"]),
    ("RetryRpc", "Call(Add(1))", &["mean(call_latency)", "attempts_per_call"]),
    ("ReplicatedService(servers: 3)", "Call(Add(1))", &["mean(call_latency)", "success_ratio"]),
    ("PartitionedLog", "Publish", &["mean(accept_latency)", "mean(end_to_end_latency)"]),
    ("Queue", "Publish", &["deliveries_per_message", "mean(end_to_end_latency)"]),
    ("Queue(publishing: Outbox)", "Change", &["mean(accept_latency)", "mean(end_to_end_latency)"]),
    (
        r#"Queue(queues: [(name: "a", emits: (key: "b")), (name: "b")])"#,
        r#"Publish(key: "a", delay: 400ms)"#,
        &["mean(accept_latency)"],
    ),
    ("QuorumRegister", "Read", &["stale_ratio"]),
];

fn simulate(fields: &str) -> Run {
    run_unexplained(&parse(builtin_registry(), &format!(r#"(name: "a", trace: Off, {fields})"#)))
}

/// The reference is a much longer run.
fn a_decided_metric_never_changes(cases: u64) {
    let mut decided = 0;
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (protocol, operation, metrics) = SYSTEMS.choose(rng).expect("there is a system");
        let metric = metrics.choose(rng).expect("there is a metric");
        let schedule = if operation.starts_with("Call") && rng.random() {
            "clients: 2".to_owned()
        } else {
            format!("every: {}ms", rng.random_range(1..150))
        };
        let stop = 2 * rng.random_range(50..300) + 1;
        let start =
            format!("node: {}, at: {}ms", rng.random_range(0..5), rng.random_range(1..stop));
        let fault = match rng.random_range(0..5) {
            0 => format!("Crash({start})"),
            1 => format!("Crash({start}, for: 300ms)"),
            2 => format!("Pause({start}, for: 300ms)"),
            3 => format!("Isolate({start}, for: 300ms)"),
            _ => String::new(),
        };
        let fields = format!(
            r#"seed: {seed}, nodes: 5, protocol: {protocol}, faults: [{fault}],
            network: (latency: Uniform(1ms, {}ms)),
            workload: [(at: 1ms, {schedule}, count: 3, node: 4, do: {operation})],
            expect: ["{metric} <= {}"]"#,
            rng.random_range(2..60),
            if metric.starts_with("mean") { "1min" } else { "1" },
        );
        let value = |stop: u32| {
            let text = format!(r#"(name: "a", trace: Off, {fields}, stop: (at: {stop}ms))"#);
            let scenario = parse(builtin_registry(), &text);
            let run = run_unexplained(&scenario);
            let expr = scenario.used_metrics().next().expect("there is a bound");
            (run.measure(&scenario, expr).value, run)
        };
        let (early, run) = value(stop);
        let status = run.assertions[0].status;
        if run.stop_reason == StopReason::Time
            && matches!(status, AssertionStatus::Held | AssertionStatus::Violated)
        {
            decided += 1;
            assert_eq!(early, value(8_000).0, "{fields}, stop: (at: {stop}ms)");
        }
    }
    assert!(5 * decided > cases, "only {decided} bounds were decided in an active system");
}

in_both_tiers!(a_decided_metric_never_changes, 60, 10_000);

#[test]
fn heartbeats_do_not_leave_a_latency_undecided() {
    let verdict = |schedule: &str, bound: &str| {
        let workload = format!(r#"[(at: 1s, {schedule}, node: 0, do: Append("a"))]"#);
        let fields = format!(r#"workload: {workload}, expect: ["{bound}"], stop: (at: 2s)"#);
        simulate(&format!("nodes: 3, protocol: Raft, {fields}")).verdict
    };
    for schedule in ["every: 100ms", "clients: 1, think: 100ms"] {
        let finite = format!("{schedule}, count: 3");
        assert_eq!(verdict(&finite, "p99(commit_latency) <= 1s"), Verdict::Pass);
        assert_eq!(verdict(&finite, "mean(commit_latency) <= 1us"), Verdict::Fail);
        assert_eq!(verdict(&finite, "messages <= 100000"), Verdict::Inconclusive);
        let unfinished = format!("{schedule}, until: 9s");
        assert_eq!(verdict(&unfinished, "p99(commit_latency) <= 1s"), Verdict::Inconclusive);
    }
}
