//! An upper bound on `max` or a percentile counts every operation that waited longer than the bound.
//!
//! The generators choose the fate of each operation, so the expected verdicts do not depend on any
//! observer. All waits are within 30 ms above a multiple of 100 ms, and all bounds are 50 ms above
//! one, so the network's delays decide nothing.

use std::ops::ControlFlow;

use builtin::builtin_registry;
use format::{Overrides, Sources};
use proptest::prelude::*;
use run::testing::parse;
use run::{AssertionResult, AssertionStatus, RunOptions};
use sweep::SweepVerdict;

use crate::golden::run_unexplained;

/// An operation, with its times in milliseconds.
#[derive(Clone, Copy, Debug)]
struct Operation {
    start: u64,
    wait: u64,
    is_success: bool,
}

const FOREVER: u64 = u64::MAX / 2;
const STATISTICS: [(&str, usize); 4] = [("p50", 50), ("p90", 90), ("p99", 99), ("max", 100)];
const LIMITS: [u64; 3] = [50, 250, 450];

/// Returns whether a percentile is within `limit`, or `None` if no operation counts.
fn naive_verdict(operations: &[Operation], percent: usize, limit: u64) -> Option<bool> {
    let counted = operations.iter().filter(|it| it.is_success || it.wait > limit);
    let mut waits: Vec<u64> = counted.map(|it| it.wait).collect();
    waits.sort_unstable();
    let rank = (waits.len() * percent).div_ceil(100);
    Some(waits[rank.checked_sub(1)?] <= limit)
}

/// Returns the bounds on `metric`, each with its expected verdict.
fn bounds(metric: &str, window: &str, operations: &[Operation]) -> Vec<(String, Option<bool>)> {
    let mut bounds = Vec::new();
    for (statistic, percent) in STATISTICS {
        for limit in LIMITS {
            let text = format!("{statistic}({metric}){window} <= {limit}ms");
            bounds.push((text, naive_verdict(operations, percent, limit)));
        }
    }
    bounds
}

fn assert_run_agrees(system: &str, bounds: &[(String, Option<bool>)]) {
    let expect = Vec::from_iter(bounds.iter().map(|it| &it.0));
    let text = format!("({system}, expect: {expect:?})");
    let run = run_unexplained(&parse(builtin_registry(), &text));
    for (result, (_, expected)) in run.assertions.iter().zip(bounds) {
        let expected = match expected {
            Some(true) => AssertionStatus::Held,
            Some(false) => AssertionStatus::Violated,
            None => AssertionStatus::NotExercised,
        };
        assert_eq!(result.status, expected, "{}: {}\n{text}", result.text, result.detail);
    }
}

fn assert_sweep_agrees(system: &str, bounds: &[(String, Option<bool>)]) {
    let of_all_runs = |(text, _): &(String, _)| format!("max({}", text.replace(" <=", ") <="));
    let expect = Vec::from_iter(bounds.iter().map(of_all_runs));
    let text = format!("({system}, sweep: (seeds: 2, expect: {expect:?}))");
    let mut sources = Sources::new();
    let file = sources.add("a.ron", text.clone());
    let registry = builtin_registry().entries();
    let plan = sweep::plan(&mut sources, file, &Overrides::default(), &[None], registry)
        .expect("the sweep should be valid");
    let mut rows = Vec::new();
    sweep::execute(&sources, &plan, registry, &[0, 1], 1, &mut |row| {
        rows.push(row);
        ControlFlow::Continue(())
    })
    .expect("the sweep should be valid");
    let results = sweep::evaluate_assertions(&plan.description, &rows);
    assert_eq!(results.len(), bounds.len());
    for (result, (_, expected)) in results.iter().zip(bounds) {
        let expected = match expected {
            Some(true) => SweepVerdict::Held,
            Some(false) => SweepVerdict::Violated,
            None => SweepVerdict::Inconclusive,
        };
        assert_eq!(result.verdict, expected, "{}: {}\n{text}", result.text, result.detail);
    }
}

/// Generates calls that start in the first 600 ms, and succeed, fail or get no response.
fn calls() -> impl Strategy<Value = Vec<Operation>> {
    let call = (1..6_u64, 0..7_u64, 0..10).prop_map(|(start, wait, fate)| Operation {
        start: 100 * start,
        wait: if fate == 0 { FOREVER } else { 100 * wait },
        is_success: fate > 3,
    });
    prop::collection::vec(call, 1..12)
}

/// Returns a service graph that gives each call its fate, unless the client crashes first.
fn service_graph(calls: &[Operation], client_crash: Option<u64>) -> String {
    let endpoints = (0..7).map(|it| {
        let wait = 100 * it;
        let io = format!("Io({}ms)", wait + 1);
        format!(r#""ok{wait}": [{io}], "bad{wait}": [{io}, Call("down")]"#)
    });
    let workload = calls.iter().map(|call| {
        let endpoint = match call.wait {
            FOREVER => "silent.get".to_owned(),
            wait if call.is_success => format!("api.ok{wait}"),
            wait => format!("api.bad{wait}"),
        };
        format!(r#"(at: {}ms, do: Call("{endpoint}"))"#, call.start)
    });
    let crash = client_crash.map(|at| format!(r#"Crash(node: "client", at: {at}ms)"#));
    format!(
        r#"name: "a", services: {{"client": (), "api": (on: {{{}}}), "silent": (on: {{"get": []}}),
        "down": (on: {{"get": []}})}}, workload: [{}],
        faults: [Kill(node: "down", at: 0s), Crash(node: "silent", at: 1ms), {}], stop: (at: 2s, when: Never)"#,
        Vec::from_iter(endpoints).join(", "),
        Vec::from_iter(workload).join(", "),
        crash.unwrap_or_default()
    )
}

/// Ends the operations that are still waiting at the time `crash`.
fn abandon(operations: &mut [Operation], crash: Option<u64>) {
    for operation in operations {
        if let Some(crash) = crash
            && operation.start + operation.wait > crash
        {
            operation.wait = crash.saturating_sub(operation.start);
            operation.is_success = false;
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn calls_match_a_naive_count(mut calls in calls(), crash in prop::option::of(5..12_u64)) {
        let crash = crash.map(|it| 100 * it + 25);
        let system = service_graph(&calls, crash);
        abandon(&mut calls, crash);
        let mut all = bounds("call_latency", "", &calls);
        assert_sweep_agrees(&system, &all);
        calls.retain(|it| (150..350).contains(&it.start));
        all.extend(bounds("call_latency", " between 150ms and 350ms", &calls));
        assert_run_agrees(&system, &all);
    }

    /// A receiver can be cut off, and can crash before or after the multicast at 100 ms. Only
    /// reliable links keep the system from becoming idle.
    #[test]
    fn deliveries_match_a_naive_count(
        receivers in prop::collection::vec((any::<bool>(), prop::option::of(0..7_u64)), 1..8),
        links in prop::sample::select(&["Reliable", "Weaker(FairLoss)"][..]),
    ) {
        let mut faults = Vec::new();
        let mut deliveries = Vec::new();
        for (node, (is_isolated, crash)) in (1..).zip(&receivers) {
            let crash = crash.map(|it| 100 * it + 25);
            faults.extend(crash.map(|at| format!("Crash(node: {node}, at: {at}ms)")));
            faults.extend(is_isolated.then(|| format!("Isolate(node: {node}, at: 1ms)")));
            let wait = if *is_isolated { FOREVER } else { 1 };
            let mut delivery = [Operation { start: 100, wait, is_success: !is_isolated }];
            abandon(&mut delivery, crash);
            deliveries.extend(delivery);
        }
        let system = format!(
            r#"name: "a", nodes: {}, protocol: BestEffortMulticast, links: {links}, faults: [{}],
            workload: [(at: 100ms, node: 0, do: Multicast("x"))], stop: (at: 1s, when: Never)"#,
            receivers.len() + 1,
            faults.join(", ")
        );
        let all = bounds("delivery_latency", "", &deliveries);
        assert_run_agrees(&system, &all);
        assert_sweep_agrees(&system, &all);
    }
}

/// Returns the result of the only assertion of a scenario.
fn explained(fields: &str) -> AssertionResult {
    let scenario = parse(builtin_registry(), &format!(r#"(name: "a", {fields})"#));
    run::run(&scenario, RunOptions::default()).assertions.remove(0)
}

#[test]
fn report_names_the_slow_failures() {
    let result = explained(
        r#"nodes: 2, protocol: RetryRpc(timeout: 5s, retries: 0), faults: [Isolate(node: 0, at: 50ms)],
        workload: [(every: 100ms, count: 100, node: 1, do: Call(Add(1)))],
        expect: ["p99(call_latency) <= 10ms"]"#,
    );
    assert_eq!(result.detail, "5s is not <= 10ms; 99 calls failed after waiting longer than 10ms");
    let (start, end) = result.slowest.unwrap();
    assert_eq!(end.at.since(start).to_string(), "5s");
}

#[test]
fn lost_deliveries_are_not_explained_by_a_fast_one() {
    let system = r#"nodes: 10, protocol: PushGossip(fanout: 1),
        workload: [(at: 1ms, node: 0, do: Multicast("a"))]"#;
    let max = explained(&format!(r#"{system}, expect: ["max(delivery_latency) <= 100ms"]"#));
    assert_eq!(max.detail, "exceeds any bound; 7 deliveries never finished");
    assert_eq!(max.slowest, None);
    let mean = explained(&format!(r#"{system}, expect: ["mean(delivery_latency) <= 100ms"]"#));
    assert_eq!(mean.detail, "1.5ms <= 100ms, not counting 7 unfinished deliveries");
}

/// In each system, some results arrive within the bound, and another never does.
#[test]
fn missing_results_count_on_other_ports() {
    for (metric, system) in [
        (
            "decision_time",
            r#"nodes: 3, protocol: Paxos, faults: [Isolate(node: 2, at: 0ms)],
            workload: [(at: 1ms, node: 0, do: Propose("a"))]"#,
        ),
        (
            "detection_time",
            "nodes: 3, protocol: PerfectDetector, faults: [Crash(node: 2, at: 1s, for: 3s), \
             Pause(node: 1, at: 900ms, for: 3200ms)]",
        ),
    ] {
        let result = explained(&format!(
            r#"{system}, expect: ["max({metric}) <= 2s"], stop: (at: 6s, when: Never)"#
        ));
        assert_eq!(result.status, AssertionStatus::Violated, "{metric}: {}", result.detail);
    }
}

/// In each system, an operation waits for 2 s and is then abandoned. All results arrive quickly.
#[test]
fn an_abandoned_operation_counts_if_it_waited_longer_than_the_bound() {
    let topics = |fault: &str, request: &str| {
        format!(
            r#"nodes: 4, protocol: Topics(), faults: [Isolate(node: 1, at: 500ms), {fault}],
            workload: [(at: 1ms, node: [1, 2], do: Subscribe("a")),
            (at: 1s, node: 3, do: Publish("a")), {request}]"#
        )
    };
    let multicast = |fault: &str| {
        format!(
            r#"nodes: 3, protocol: BestEffortMulticast, faults: [Isolate(node: 1, at: 1ms), {fault}],
            workload: [(at: 1s, node: 0, do: Multicast("a"))]"#
        )
    };
    let consensus = |fault: &str| {
        format!(
            r#"nodes: 3, protocol: Paxos, faults: [Isolate(node: 1, at: 0ms), {fault}],
            workload: [(at: 1s, node: 0, do: Propose("a"))]"#
        )
    };
    let detector = |nodes: u32, fault: &str| {
        format!(
            "nodes: {nodes}, protocol: PerfectDetector, faults: [Pause(node: 1, at: 990ms, for: \
             1min), Crash(node: 0, at: 1s), {fault}]"
        )
    };
    let crash = "Crash(node: 1, at: 3s)";
    let rejoin = "Leave(node: 1, at: 3s), Join(node: 1, at: 4s)";
    for (metric, system) in [
        ("notification_latency", topics(crash, "")),
        ("notification_latency", topics("", r#"(at: 3s, node: 1, do: Unsubscribe("a"))"#)),
        ("delivery_latency", multicast(crash)),
        ("delivery_latency", multicast(rejoin)),
        ("decision_time", consensus(crash)),
        ("decision_time", consensus(rejoin)),
        ("detection_time", detector(3, crash)),
        ("first_detection", detector(2, crash)),
        (
            "synchronization_delay",
            format!(
                "nodes: 3, protocol: RicartAgrawala(hold_time: 1s), faults: [{crash}, Pause(node: 1, \
                 at: 990ms, for: 1min)], workload: [(at: 1ms, node: 0, do: Enter), (at: 100ms, \
                 node: 1, do: Enter)]"
            ),
        ),
    ] {
        let text = format!(
            r#"(name: "a", {system}, stop: (at: 6s, when: Never),
            expect: ["max({metric}) <= 1900ms", "max({metric}) <= 2100ms"])"#
        );
        let run = run_unexplained(&parse(builtin_registry(), &text));
        let violated = Vec::from_iter(run.assertions.iter().map(AssertionResult::is_violation));
        assert_eq!(violated, [true, false], "{text}");
    }
}

#[test]
fn a_crash_that_becomes_permanent_is_detected_from_its_start() {
    let result = explained(
        r#"nodes: 2, protocol: PerfectDetector, faults: [Pause(node: 1, at: 990ms, for: 3s),
        Crash(node: 0, at: 1s, for: 5s), Crash(node: 0, at: 3500ms)],
        expect: ["max(detection_time) <= 2s"], stop: (at: 6s, when: Never)"#,
    );
    assert_eq!(result.status, AssertionStatus::Violated, "{}", result.detail);
}
