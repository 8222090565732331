//! A metric assertion passes only if the unfinished operations cannot change its result.

use builtin::builtin_registry;
use scenarios::run::AssertionStatus;
use scenarios::testing::parse;

use crate::metamorphic::execute;

/// Asserts that each assertion holds under continuous load, and does not hold once `fault` stalls the system.
#[track_caller]
fn assert_stall_is_noticed(system: &str, request: &str, fault: &str, assertions: &[&str]) {
    for faults in ["", fault] {
        let text = format!(
            r#"(name: "a", {system}, workload: [(every: "33ms", from: "9ms", until: "9s", {request})], faults: [{faults}],
            expect: {assertions:?}, stop: (at: "999500us", when: Never))"#
        );
        for result in execute(&parse(builtin_registry(), &text)).assertions {
            assert_eq!(
                result.status == AssertionStatus::Held,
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
        (
            "EagerMulticast",
            r#"Multicast("x")"#,
            "p90(delivery_latency) < 9ms",
        ),
        ("Raft", r#"Append("x")"#, "max(commit_latency) < 450ms"),
        ("Queue", "Publish", "max(end_to_end_latency) < 9ms"),
        ("Queue", "Publish", "p90(accept_latency) < 9ms"),
        ("QuorumRegister", "Read", "stale_ratio == 0"),
        (
            r#"CentralServer(hold_time: "1ms")"#,
            "Enter",
            "max(waiting_time) < 9ms",
        ),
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
            r#"(name: "a", nodes: 3, protocol: Raft, expect: ["min(commit_latency) > 1ms"], stop: (at: "1s", when: Never),
            workload: [(every: "1ms", from: "500ms", count: 20, numbered: {numbered}, node: 0, do: Append("x"))])"#
        );
        execute(&parse(builtin_registry(), &text)).metrics.measurements
    });
    assert_eq!(distinct, equal);
}
