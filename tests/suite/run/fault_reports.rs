//! Fault reports: the selected nodes, the reason that a fault never fired, and faults outside the
//! protocol's fault model.

use builtin::builtin_registry;
use engine::trace::{TraceEventKind, text};
use format::{Overrides, Sources, read};
use run::{Run, RunOptions, run};

const MULTICAST: &str =
    r#"protocol: EagerMulticast, workload: [(at: "1ms", node: 0, do: Multicast("m"))]"#;
const RAFT: &str = r#"protocol: Raft, workload: [(at: "1s", node: 0, do: Append("x"))]"#;

/// Runs three nodes for three seconds with one fault.
fn run_with(protocol: &str, fault: &str) -> Run {
    let text = format!(
        r#"Scenario(name: "s", nodes: 3, {protocol}, faults: [{fault}], expect: ["messages >= 0"], stop: (at: "3s"))"#
    );
    let mut sources = Sources::new();
    let file = sources.add("s.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let scenario = parsed.scenario.unwrap_or_else(|| panic!("{fault}: {:?}", parsed.diagnostics));
    run(&scenario, RunOptions::default())
}

#[test]
fn a_fault_that_never_fired_has_a_reason() {
    for (fault, reason) in [
        ("Crash(node: 0, when: AfterSends(999))", "its trigger had not occurred"),
        (r#"Isolate(node: 1, at: "2s")"#, "no message was sent across it"),
        (r#"Skew(node: 1, by: "1s")"#, "its target did not use an affected clock"),
        (r#"Crash(node: 1, at: "1s"), Crash(node: 1, at: "2s")"#, "its target was already down"),
    ] {
        let faults = run_with(MULTICAST, fault).faults;
        let actual = faults.last().and_then(|fault| fault.why_never_fired.as_ref());
        assert!(actual.is_some_and(|it| it.starts_with(reason)), "{fault}: {actual:?}");
    }
}

#[test]
fn only_faults_outside_the_fault_model_are_reported() {
    let restart = r#"Crash(node: 1, at: "2s", for: "100ms")"#;
    for (protocol, fault, is_outside) in [
        (MULTICAST, r#"Crash(node: 1, at: "2s")"#, false),
        (MULTICAST, restart, true),
        (MULTICAST, "Byzantine(node: 1, behavior: [Silent()])", true),
        (RAFT, restart, false),
        (RAFT, r#"Pause(node: 1, at: "1s", for: "1s")"#, false),
        (RAFT, r#"Crash(node: 1, at: "2s", for: "100ms", disk: Lost)"#, true),
    ] {
        let report = run_with(protocol, fault).faults.remove(0);
        assert!(report.fired > 0, "{fault}");
        assert_eq!(report.outside_model.is_some(), is_outside, "{protocol}: {fault}");
    }
}

#[test]
fn a_trace_names_selected_nodes_and_forgers() {
    let trace_of =
        |protocol, fault| run_with(protocol, fault).trace.expect("the run should have a trace");
    let crashed = trace_of(MULTICAST, r#"Crash(node: Random(count: 1), at: "0s")"#);
    let crash = crashed.events.iter().find(|it| matches!(it.kind, TraceEventKind::Crash(_)));
    let node = crash.expect("a node should crash").node;
    assert!(text::render(&crashed).contains(&format!("(selected {node})")));

    let isolated = trace_of(RAFT, r#"Isolate(node: Marked("leader_elected"), at: "2s")"#);
    let began = isolated.events.iter().find(|it| matches!(it.kind, TraceEventKind::Fault(_)));
    assert!(began.is_some_and(|event| event.node.0 < 3), "{began:?}");

    let forged =
        text::render(&trace_of(MULTICAST, "Byzantine(node: 0, behavior: [Forge(sender: 2)])"));
    // Node 2 receives a message that claims to be its own.
    for receiver in ["n1", "n2"] {
        let is_receipt = |line: &str| line.contains(&format!("{receiver}   recv"));
        let first = forged.lines().find(|line| is_receipt(line));
        assert!(first.is_some_and(|it| it.contains("<- n0 posing as n2")), "{forged}");
    }
}
