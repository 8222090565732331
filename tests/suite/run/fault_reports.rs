//! Fault reports: the selected nodes, the reason that a fault never fired, and faults outside the
//! protocol's fault model.

use builtin::builtin_registry;
use engine::trace::{TraceEventKind, text};
use format::{Overrides, Sources, read};
use run::report::Note;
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
        (r#"Isolate(node: 1, at: "2s")"#, "it blocked no message"),
        (r#"Skew(node: 1, by: "1s")"#, "it changed no clock reading"),
        (r#"Crash(node: 1, at: "1s"), Crash(node: 1, at: "2s")"#, "its target was already down"),
    ] {
        let faults = run_with(MULTICAST, fault).faults;
        let actual = faults.last().and_then(|fault| fault.why_never_fired.as_ref());
        assert!(actual.is_some_and(|it| it.starts_with(reason)), "{fault}: {actual:?}");
    }
}

/// The first of two equal faults takes all messages, so the second cannot claim that there were
/// none.
#[test]
fn the_reason_for_a_shadowed_fault_names_only_its_effect() {
    let partitions = ["Isolate(1", "OneWay(0, 1", "Partition([[0], [1]]", "Isolate(0"];
    for (first, second) in partitions.iter().flat_map(|it| partitions.map(|other| (it, other))) {
        let faults = run_with(MULTICAST, &format!("{first}, at: 0s), {second}, at: 0s)")).faults;
        let reason = faults[1].why_never_fired.as_deref();
        assert!(reason.is_none_or(|it| it == "it blocked no message"), "{second}: {reason:?}");
    }
}

#[test]
fn the_retransmissions_of_a_forger_are_not_spurious() {
    for (forger, victim) in [(0, 1), (0, 2), (1, 0), (2, 1)] {
        let text = format!(
            r#"(name: "s", nodes: 3, protocol: BestEffortMulticast, stop: (at: 3s),
            workload: [(at: 1ms, node: {forger}, do: Multicast("m"))],
            faults: [Byzantine(node: {forger}, behavior: [Forge(sender: {victim})])])"#
        );
        let scenario = run::testing::parse(builtin_registry(), &text);
        let notes = run(&scenario, RunOptions::default()).notes(&scenario);
        let is_spurious = |it: &Note| matches!(it, Note::SpuriousRetransmissions { .. });
        assert!(!notes.iter().any(is_spurious), "{text}");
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
