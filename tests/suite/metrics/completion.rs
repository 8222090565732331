//! The metrics of whole multicasts equal the values that follow from the trace.

use std::collections::{BTreeMap, BTreeSet};

use builtin::builtin_registry;
use engine::trace::{Trace, TraceEventKind};
use format::Statistic;
use kernel::id::NodeId;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use registry::metrics::MetricValue;
use run::testing::parse;

use crate::golden::run_unexplained;

const PROTOCOLS: [&str; 5] = [
    "BestEffortMulticast",
    "EagerMulticast",
    "PushGossip(fanout: 2)",
    "AntiEntropy(fanout: 1, max_idle_rounds: 2)",
    "UniformMajorityAck",
];

/// Returns the completion latency of each multicast that counts, or `None` if it is incomplete.
fn completions(trace: &Trace, nodes: u32) -> Vec<Option<u64>> {
    let payload = |text| trace.string(text).split('"').nth(1).expect("a payload is quoted");
    let mut correct = BTreeSet::from_iter((0..nodes).map(NodeId));
    let mut multicasts = Vec::new();
    let mut deliveries = BTreeMap::new();
    for event in &trace.events {
        let at = event.at.as_nanos();
        match event.kind {
            TraceEventKind::Crash(_) => _ = correct.remove(&event.node),
            TraceEventKind::Recover(_) => _ = correct.insert(event.node),
            TraceEventKind::Request(text) => multicasts.push((event.node, payload(text), at)),
            TraceEventKind::Deliver(text) => {
                deliveries.entry((payload(text), event.node)).or_insert(at);
            }
            _ => (),
        }
    }
    let mut all = Vec::new();
    for (sender, payload, start) in multicasts {
        let times = Vec::from_iter(correct.iter().filter_map(|it| deliveries.get(&(payload, *it))));
        if correct.contains(&sender) || !times.is_empty() {
            let last = times.iter().max().filter(|_| times.len() == correct.len());
            all.push(last.map(|it| *it - start));
        }
    }
    all
}

fn equal_the_trace(cases: u64) {
    let [mut complete, mut incomplete, mut orphaned] = [0; 3];
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let nodes = rng.random_range(3..9);
        let mut workload = String::new();
        for index in 0..rng.random_range(1..8) {
            let (at, node) = (rng.random_range(1..40), rng.random_range(0..nodes));
            workload += &format!(r#"(at: {at}ms, node: {node}, do: Multicast("m{index}")),"#);
        }
        let mut faults = String::new();
        for node in 0..rng.random_range(0..3) {
            let time = format!("at: {}ms", rng.random_range(1..300));
            let start =
                ["when: AfterSends(1)", &time].choose(rng).copied().expect("there is a choice");
            let end = ["", "", "for: 20ms"].choose(rng).expect("there is a choice");
            faults += &format!("Crash(node: {node}, {start}, {end}),");
        }
        let text = format!(
            r#"(name: "a", seed: {seed}, nodes: {nodes}, protocol: {}, workload: [{workload}],
            network: (latency: Uniform(1ms, 20ms), loss: {}), faults: [{faults}])"#,
            PROTOCOLS.choose(rng).expect("there is a choice"),
            [0.0, 0.05, 0.3].choose(rng).expect("there is a choice"),
        );
        let mut scenario = parse(builtin_registry(), &text);
        for metric in ["completion_latency", "incomplete_ratio", "bytes_per_request"] {
            scenario.measure.push(scenario.parse_metric(metric).expect("the metric exists"));
        }
        let metrics = run_unexplained(&scenario).metrics;
        let expected = completions(
            &run::playback(&scenario, None).expect("the run can be repeated").trace,
            nodes,
        );
        let latencies = Vec::from_iter(expected.iter().flatten().copied());
        let missing = (expected.len() - latencies.len()) as u64;
        let ratio = MetricValue::ratio(missing, expected.len() as u64);
        assert_eq!(metrics.get("incomplete_ratio"), ratio, "{text}");
        assert_eq!(metrics.omitted_operations("completion_latency"), missing, "{text}");
        let count = latencies.len() as u64;
        let mean = (latencies.iter().sum::<u64>() + count / 2).checked_div(count);
        for (statistic, value) in [
            (Statistic::Min, latencies.iter().min().copied()),
            (Statistic::Mean, mean),
            (Statistic::Max, latencies.iter().max().copied()),
        ] {
            let measured = metrics.statistic("completion_latency", statistic);
            assert_eq!(measured, value.map(MetricValue::from), "{statistic} of {text}");
        }
        let bytes = MetricValue::ratio(metrics.counters.bytes, metrics.counters.requests);
        assert_eq!(metrics.get("bytes_per_request"), bytes, "{text}");
        complete += count;
        incomplete += missing;
        orphaned += metrics.counters.requests - expected.len() as u64;
    }
    assert!(complete > cases && 4 * incomplete > cases && orphaned > 0);
}

in_both_tiers!(equal_the_trace, 200, 10_000);
