//! A metric assertion passes only if the unfinished operations cannot change its result.

use std::ops::ControlFlow;

use builtin::builtin_registry;
use format::{AssertionKind, Overrides, Sources};
use kernel::property::{MetricKind, MetricUnit, Windowing};
use run::AssertionStatus;
use run::testing::parse;
use sweep::SweepVerdict;

use crate::golden::run_unexplained;

/// Asserts that each assertion holds under continuous load, and does not hold without reservation
/// once `fault` stalls the system.
#[track_caller]
fn assert_stall_is_noticed(system: &str, request: &str, fault: &str, assertions: &[&str]) {
    for faults in ["", fault] {
        let text = format!(
            r#"(name: "a", {system}, workload: [(every: "33ms", at: "9ms", until: "9s", {request})], faults: [{faults}],
            expect: {assertions:?}, stop: (at: "999500us", when: Never))"#
        );
        for result in run_unexplained(&parse(builtin_registry(), &text)).assertions {
            assert_eq!(
                result.status == AssertionStatus::Held && !result.detail.contains("not counting"),
                faults.is_empty(),
                "{faults} {}: {}",
                result.text,
                result.detail
            );
        }
    }
}

#[test]
fn calls() {
    let services =
        r#"services: {"api": (on: {"get": [Call("db.get")]}), "db": (on: {"get": [Cpu("1ms")]})}"#;
    let assertions = [
        "success_ratio == 1",
        "p99(call_latency) <= 10ms",
        "success_ratio(api->db) >= 0.9",
        "max(call_latency(db)) < 9ms",
        "success_ratio before 900ms == 1",
        "mean(call_latency) < 9ms",
    ];
    assert_stall_is_noticed(
        services,
        r#"do: Call("api.get")"#,
        r#"Crash(node: "db", at: "500ms")"#,
        &assertions,
    );
}

#[test]
fn operations_of_the_other_ports() {
    let isolate = r#"Isolate(node: 2, at: "500ms")"#;
    for (protocol, operation, assertion) in [
        ("EagerMulticast", r#"Multicast("x")"#, "p90(delivery_latency) < 9ms"),
        ("Raft", r#"Append("x")"#, "max(commit_latency) < 450ms"),
        ("Queue", "Publish", "max(end_to_end_latency) < 9ms"),
        ("Queue", "Publish", "p90(accept_latency) < 9ms"),
        ("QuorumRegister", "Read", "stale_ratio == 0"),
        (r#"CentralServer(hold_time: "1ms")"#, "Enter", "max(waiting_time) < 9ms"),
    ] {
        assert_stall_is_noticed(
            &format!("nodes: 3, protocol: {protocol}"),
            &format!("node: 2, do: {operation}"),
            isolate,
            &[assertion],
        );
    }
}

#[test]
fn equal_commands_have_their_own_latencies() {
    let [distinct, equal] = [true, false].map(|numbered| {
        let text = format!(
            r#"(name: "a", nodes: 3, protocol: Raft,
                expect: ["min(commit_latency) > 1ms"], stop: (at: "1s", when: Never),
                workload: [(every: "1ms", at: "500ms", count: 20, numbered: {numbered},
                node: 0, do: Append("x"))])"#
        );
        run_unexplained(&parse(builtin_registry(), &text)).metrics.measurements
    });
    assert_eq!(distinct, equal);
}

/// Asserts that all assertions of a scenario have the same status.
#[track_caller]
fn assert_all(status: AssertionStatus, fields: &str) {
    for result in
        run_unexplained(&parse(builtin_registry(), &format!(r#"(name: "a", {fields})"#))).assertions
    {
        assert_eq!(result.status, status, "{}: {}", result.text, result.detail);
    }
}

#[test]
fn later_polls_do_not_dilute_a_ratio() {
    assert_all(
        AssertionStatus::Violated,
        r#"services: {"db": (store: Database, on: {"w": [Io("900ms"), Call("down"), Write], "changes": [Changes]}), "down": (on: {"get": []}), "p": (poll: (call: "db.changes", every: "10ms", each: [Cpu("1ms")]))},
            faults: [Kill(node: "down", at: "0s")],
            workload: [(every: "10ms", at: "200ms", until: "990ms", do: Call("db.w"))],
            expect: ["success_ratio(db) before 1s >= 0.95", "success_ratio(db) before 2s >= 0.95"], stop: (at: "30s", when: Never)"#,
    );
}

#[test]
fn later_polls_are_not_awaited() {
    assert_all(
        AssertionStatus::Held,
        r#"services: {"db": (store: Database, on: {"w": [Write], "changes": [Io("95ms"), Changes]}), "p": (replicas: 3, poll: (call: "db.changes", every: "10ms", each: [Cpu("1ms")]))},
            workload: [(every: "10ms", until: "10s", do: Call(endpoint: "db.w", key: Sequential(10000)))],
            expect: ["success_ratio(db) == 1", "max(call_latency(db)) < 1s", "mean(call_latency(db)) < 1s"], stop: (at: "3s", when: Never)"#,
    );
}

#[test]
fn crash_of_a_client_does_not_erase_its_calls() {
    let system = r#"services: {"client": (), "api": (on: {"get": [Io("1ms")]})},
            faults: [Crash(node: "api", at: "1s"), Crash(node: "client", at: "9900ms")],
            workload: [(every: "10ms", until: "10s", do: Call("api.get"))],
            stop: (at: "10s", when: Never)"#;
    assert_all(
        AssertionStatus::Pending,
        &format!(r#"{system}, expect: ["success_ratio >= 0.999", "success_ratio(api) >= 0.999"]"#),
    );
    assert_all(
        AssertionStatus::Violated,
        &format!(r#"{system}, expect: ["max(call_latency) < 20ms"]"#),
    );
}

#[test]
fn unfetched_rows_count() {
    assert_all(
        AssertionStatus::Violated,
        r#"services: {"db": (store: Database, on: {"w": [Write], "changes": [Changes]}), "p": (poll: (call: "db.changes", every: "100ms", each: [Cpu("1ms")]))},
            faults: [Crash(node: "p", at: "1s")],
            workload: [(every: "10ms", until: "10s", do: Call(endpoint: "db.w", key: Sequential(10000)))],
            expect: ["max(poll_delay) <= 200ms"], stop: (at: "10s", when: Never)"#,
    );
}

#[test]
fn coalesced_read_can_be_stale() {
    assert_all(
        AssertionStatus::Violated,
        r#"services: {"api": (on: {"s": [Call("db.w"), Cached(in: "c", miss: [Call("db.p"), Io("100ms")], coalesce: true)]}), "c": (store: Lru(9)), "db": (replicas: 2, store: Database(lag: "50ms"), on: {"w": [Write], "r": [Read], "p": [Read(primary: true)]})},
            workload: [(every: "20ms", count: 4, do: Call("api.s"))],
            expect: ["stale_ratio == 0"]"#,
    );
}

/// The crash is after the end of the run, and fails calls that started before it.
#[test]
fn later_faults_count_and_later_requests_do_not() {
    assert_all(
        AssertionStatus::Violated,
        r#"services: {"api": (on: {"get": [Io("100ms")]})},
            faults: [Crash(node: "api", when: AfterSends(1995))],
            workload: [(every: "10ms", until: "30s", do: Call("api.get"))],
            expect: ["success_ratio == 1"], stop: (at: "20s", when: Never)"#,
    );
    assert_all(
        AssertionStatus::Held,
        r#"services: {"api": (on: {"get": [Io("100ms")], "bad": [Call("down")]}), "down": (on: {"get": []})}, faults: [Kill(node: "down", at: "0s")],
            workload: [(every: "10ms", until: "5s", do: Call("api.get")), (every: "10ms", at: "5s", until: "6s", do: Call("api.bad"))],
            expect: ["success_ratio before 5s == 1"]"#,
    );
}

#[test]
fn two_shards_can_assign_the_same_version_number() {
    assert_all(
        AssertionStatus::Held,
        r#"services: {"db": (shards: 1, sharding: Modulo, reshard: (at: "1s", shards: 2), store: Database, on: {"w": [Write], "r": [Read]})},
            faults: [Skew(node: "db.0", by: "2s")],
            workload: [(at: "100ms", do: Call(endpoint: "db.w", key: Constant(1))), (at: "200ms", do: Call(endpoint: "db.w", key: Constant(1))), (at: "2100ms", do: Call(endpoint: "db.w", key: Constant(1))), (at: "3s", do: Call(endpoint: "db.r", key: Constant(1)))],
            expect: ["always read_your_writes", "stale_ratio == 0"]"#,
    );
}

#[test]
fn multicast_under_load_passes() {
    assert_all(
        AssertionStatus::Held,
        r#"nodes: 3, protocol: EagerMulticast,
            workload: [(every: "1ms", until: "3s", node: 0, do: Multicast("x"))],
            expect: ["delivery_ratio == 1", "max(delivery_latency) < 1s"], stop: (at: "1s", when: Never)"#,
    );
}

#[test]
fn calls_can_take_longer_than_the_run() {
    assert_all(
        AssertionStatus::Held,
        r#"services: {"api": (on: {"get": [Io("1ms")], "slow": [Io("3s")]})},
            workload: [(every: "10ms", until: "2s", do: Call("api.get")), (every: "100ms", until: "2s", do: Call("api.slow"))],
            expect: ["success_ratio >= 0.99"], stop: (at: "2s", when: Never)"#,
    );
}

#[test]
fn latency_bound_states_the_failed_operations_that_it_omits() {
    let text = r#"Scenario(name: "t", services: {"api": (on: {"get": [Io("1ms")], "bad": [Call("down")]}), "down": (on: {"get": []})}, faults: [Kill(node: "down", at: "0s")],
        workload: [(every: "100ms", count: 30, do: Call("api.get")), (every: "100ms", at: "1050ms", count: 14, do: Call("api.bad"))],
        expect: ["max(call_latency) < 1s", "max(call_latency) after 2s < 1s", "max(call_latency) before 950ms < 1s"])"#;
    let run = run_unexplained(&parse(builtin_registry(), text));
    let [all, late, early] = [0, 1, 2].map(|index| &run.assertions[index].detail);
    assert!(all.ends_with("not counting 14 failed calls"), "{all}");
    assert!(late.ends_with("not counting 4 failed calls"), "{late}");
    assert!(early.ends_with("< 1s"), "{early}");
}

/// A level is decided only at the end of a complete run, wherever the event limit stops it.
#[test]
fn an_event_limit_does_not_decide_a_level() {
    for events in (50..600).step_by(50) {
        let text = format!(
            r#"Scenario(name: "s", services: {{"api": (on: {{"get": [Io("50ms")]}})}}, expect: ["pending_calls == 0"],
            workload: [(every: "10ms", count: 50, do: Call("api.get"))], stop: (events: {events}))"#
        );
        let run = run_unexplained(&parse(builtin_registry(), &text));
        assert_eq!(run.verdict, run::Verdict::Inconclusive, "{events} events");
    }
}

/// Returns systems under load, each without faults and with several faults that span the time 400
/// ms. Only `stop` and the assertions are missing.
fn loaded_systems() -> Vec<String> {
    let services = r#"services: {"client": (calls: {"api": [Timeout("300ms"), Pool(9)]}), "db": (on: {"get": [Io("20ms")]}),
        "api": (cores: 1, on: {"get": [Cpu(Exponential(mean: "25ms")), Call("db.get")]})}"#;
    let systems = [
        (services, r#"do: Call("api.get")"#),
        ("nodes: 3, protocol: EagerMulticast, links: Reliable", r#"node: 0, do: Multicast("x")"#),
        ("nodes: 3, protocol: Raft", r#"node: 0, do: Append("x")"#),
        (
            "nodes: 3, protocol: Queue(processing: Fixed(\"30ms\"), failure: 0.2)",
            "node: 2, do: Publish",
        ),
        ("nodes: 3, protocol: QuorumRegister", "node: 1, do: Read"),
        (r#"nodes: 3, protocol: CentralServer(hold_time: "9ms")"#, "node: 1, do: Enter"),
    ];
    let faults = [
        "",
        r#"Crash(node: 1, at: "300ms", for: "500ms")"#,
        r#"Isolate(node: 1, at: "310ms", for: "400ms")"#,
        r#"Pause(node: 1, at: "370ms", for: "50ms", every: "65ms")"#,
        r#"Pause(node: 1, at: "390ms", for: "20ms"), Crash(node: 1, at: "410ms", for: "90ms")"#,
    ];
    let system = |(system, request): (&str, &str), (seed, faults): (usize, &str)| {
        format!(
            r#"name: "a", seed: {seed}, {system}, network: (latency: Uniform(min: "1ms", max: "9ms")), faults: [{faults}],
            workload: [(every: "20ms", until: "700ms", {request})]"#
        )
    };
    systems
        .into_iter()
        .flat_map(|it| faults.into_iter().enumerate().map(move |f| system(it, f)))
        .collect()
}

/// Returns an expression for each ratio and for several statistics of each latency, with the unit
/// of its bounds.
fn ratios_and_latencies(system: &str) -> Vec<(String, &'static str)> {
    let metrics = parse(builtin_registry(), &format!("({system})")).port_metrics();
    let mut expressions = Vec::new();
    for metric in metrics.iter().filter(|it| it.windowing == Windowing::Delta) {
        match (metric.kind, metric.unit) {
            (MetricKind::Durations, _) => expressions
                .extend(["mean", "p50", "max"].map(|it| (format!("{it}({})", metric.name), "ns"))),
            (MetricKind::Number, MetricUnit::Fraction) => {
                expressions.push((metric.name.to_owned(), ""))
            }
            _ => (),
        }
    }
    expressions
}

/// The bounds are the values of a long run, so that even a small difference changes a result.
#[test]
fn raising_the_stop_time_never_changes_a_decided_window() {
    let mut decided = 0;
    let mut changed = Vec::new();
    for system in loaded_systems() {
        let run = |expect: &[String], stop: &str| {
            let text =
                format!(r#"({system}, expect: {expect:?}, stop: (at: "{stop}", when: Never))"#);
            let scenario = parse(builtin_registry(), &text);
            let run = run_unexplained(&scenario);
            (scenario, run)
        };
        let windows = ["before 400ms", "between 200ms and 390ms", "between 300ms and 600ms"];
        let terms = ratios_and_latencies(&system).into_iter();
        let terms: Vec<_> = terms
            .flat_map(|(expr, unit)| windows.map(|it| (format!("{expr} {it}"), unit)))
            .collect();
        let probes: Vec<_> =
            terms.iter().map(|(term, unit)| format!("{term} >= 0{unit}")).collect();
        let (scenario, long) = run(&probes, "2s");
        let mut bounds = Vec::new();
        for ((term, unit), assertion) in terms.iter().zip(&scenario.expect) {
            let AssertionKind::Metric { expr, .. } = &assertion.kind else { unreachable!() };
            if let Some(value) = long.time_series.window(expr.window).unwrap().evaluate(expr) {
                bounds.extend(
                    ["<", "<=", ">", ">="]
                        .map(|it| format!("{term} {it} {}{unit}", value.to_f64())),
                );
            }
        }
        let [short, long] = ["400ms", "2s"].map(|stop| run(&bounds, stop).1.assertions);
        for (short, long) in short.iter().zip(&long) {
            if matches!(short.status, AssertionStatus::Held | AssertionStatus::Violated) {
                decided += 1;
                if short.status != long.status {
                    changed.push(format!(
                        "{system}: {}: {}, then {}",
                        short.text, short.detail, long.detail
                    ));
                }
            }
        }
    }
    assert!(changed.is_empty(), "{} of {decided} changed, such as {}", changed.len(), changed[0]);
    assert!(decided > 1_000, "{decided}");
}

/// A client starts a call every 20 ms, so the number of calls in a window is known.
#[test]
fn a_window_has_the_operations_that_started_in_it() {
    for system in &loaded_systems()[..4] {
        let text = format!(
            r#"({system}, expect: ["max(call_latency) between 100ms and 400ms < 1s"], stop: (at: "400ms", when: Never))"#
        );
        let scenario = parse(builtin_registry(), &text);
        let window = scenario.expect[0].kind.expr().unwrap().window;
        let metrics = run_unexplained(&scenario).time_series.window(window).unwrap();
        let mut tables = metrics.operations.iter();
        let (_, totals) = tables.find(|(name, _)| *name == "call_latency").unwrap();
        assert_eq!(totals.durations.count() + totals.failed.count(), 15, "{system}");
    }
}

/// The priority messages starve the other one until 8.8 s.
#[test]
fn the_load_continues_after_the_stop_time() {
    for stop in ["1s", "4s", "20s"] {
        assert_all(
            AssertionStatus::Violated,
            &format!(
                r#"nodes: 3, protocol: Queue(prefetch: 1, processing: Fixed("20ms")), expect: ["max(end_to_end_latency) before 1s <= 8s"], stop: (at: "{stop}"),
            workload: [(every: "20ms", until: "8s", node: 2, do: Publish(key: "hi", priority: 5)), (at: "500ms", node: 2, do: Publish(key: "lo"))]"#
            ),
        );
    }
}

/// The callers give up after 50 ms, but their requests stay in the queue for seconds.
#[test]
fn queued_requests_outlast_their_calls() {
    assert_all(
        AssertionStatus::Violated,
        r#"services: {"client": (calls: {"api": [Timeout("50ms")]}), "api": (cores: 1, on: {"get": [Cpu("100ms")]})},
            workload: [(every: "10ms", until: "500ms", do: Call("api.get"))],
            expect: ["max(queue_time(api)) < 3s"], stop: (at: "500ms", when: Never)"#,
    );
}

#[test]
fn a_blocked_client_is_reported() {
    for (faults, is_blocked) in [
        ("", false),
        (r#"Crash(node: "api", at: "1s")"#, true),
        (r#"Pause(node: "api", at: "1s", for: "1s")"#, true),
        (r#"Crash(node: "api", at: "1s"), Crash(node: "client", at: "2900ms", for: "10ms")"#, true),
    ] {
        let text = format!(
            r#"(name: "a", services: {{"api": (on: {{"get": [Cpu("1ms")]}})}}, faults: [{faults}],
            workload: [(clients: 1, think: "5ms", until: "3s", do: Call("api.get"))], stop: (at: "3s", when: Never))"#
        );
        assert_eq!(
            run_unexplained(&parse(builtin_registry(), &text)).blocked_client.is_some(),
            is_blocked,
            "{faults}"
        );
    }
}

#[test]
fn sweep_of_one_point_agrees_with_run() {
    let mut statuses = std::collections::BTreeSet::new();
    let mut different = Vec::new();
    for system in loaded_systems().iter().step_by(5) {
        for (fault, when) in
            [("", "Never"), ("", "Quiescent"), (r#"Crash(node: 1, at: "200ms")"#, "Never")]
        {
            let system = system.replace("faults: [", &format!("faults: [{fault}"));
            let bounds = ratios_and_latencies(&system).into_iter().flat_map(|(expr, unit)| {
                let limit = if unit.is_empty() { "0.9" } else { "50ms" };
                ["<=", ">="].map(|it| {
                    (format!("{expr} {it} {limit}"), format!("mean({expr}) {it} {limit}"))
                })
            });
            let (of_run, of_sweep): (Vec<_>, Vec<_>) = bounds.unzip();
            let system = format!(r#"{system}, stop: (at: "400ms", when: {when})"#);
            let mut sources = Sources::new();
            let registry = builtin_registry().entries();
            let file = sources.add(
                "a.ron",
                format!(
                    r#"({system}, params: {{"k": 1}}, sweep: (vary: {{"k": [1]}}, seeds: 1,
                expect: {of_sweep:?}))"#
                ),
            );
            let plan =
                sweep::plan(&mut sources, file, &Overrides::default(), &[None], registry).unwrap();
            let scenario = plan.scenario(&sources, &plan.runs[0], registry).unwrap();
            let seeded = format!(
                "({}, expect: {of_run:?})",
                system.replace("seed: 0", &format!("seed: {}", scenario.seed))
            );
            let run = run_unexplained(&parse(builtin_registry(), &seeded));
            let mut rows = Vec::new();
            sweep::execute(&sources, &plan, registry, &[0], 1, &mut |row| {
                rows.push(row);
                ControlFlow::Continue(())
            })
            .unwrap();
            for (run, sweep) in
                run.assertions.iter().zip(sweep::evaluate_assertions(&plan.description, &rows))
            {
                let expected = match run.status {
                    AssertionStatus::Held => SweepVerdict::Held,
                    AssertionStatus::Violated => SweepVerdict::Violated,
                    _ => SweepVerdict::Inconclusive,
                };
                statuses.insert(run.status.as_str());
                if sweep.verdict != expected {
                    different.push(format!(
                        "{system}: {}: {}, but {}",
                        run.text, run.detail, sweep.detail
                    ));
                }
            }
        }
    }
    assert!(different.is_empty(), "{} differ, such as {}", different.len(), different[0]);
    assert_eq!(statuses.len(), 4);
}
