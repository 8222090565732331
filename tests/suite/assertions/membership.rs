//! Dynamic membership: obligations of nodes that join and leave, and how they are reported.

use builtin::builtin_registry;
use engine::sim::{BootState, InstanceConfig, Output};
use engine::trace::FaultNumber;
use format::{Overrides, Scenario, Sources, read};
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use run::{AssertionStatus, RunOptions};

/// Parses a scenario with the given `fields`. If it is invalid, returns the title and label of each
/// diagnostic.
fn scenario(fields: &str) -> Result<Scenario, Vec<String>> {
    let text = format!("Scenario(name: \"members\", {fields})");
    let mut sources = Sources::new();
    let file = sources.add("members.ron", text.as_str());
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let diagnostics = parsed.diagnostics.iter();
    let description =
        diagnostics.map(|diagnostic| format!("{}: {}", diagnostic.title, diagnostic.label));
    parsed.scenario.ok_or_else(|| description.collect())
}

/// Returns the status and explanation of each assertion.
fn assertion_results(fields: &str) -> Vec<(AssertionStatus, String)> {
    let scenario = scenario(fields).unwrap_or_else(|diagnostics| panic!("{diagnostics:?}"));
    let run = run::run(&scenario, RunOptions::default());
    let results = run.assertions.into_iter();
    results
        .map(|result| {
            let violation_message = result.violation.map(|violation| violation.message);
            (result.status, violation_message.unwrap_or(result.detail))
        })
        .collect()
}

/// Runs a three-node scenario in which node 2 joins at 10 s, and returns the assertion results.
fn run_with_late_joiner(fields: &str) -> Vec<(AssertionStatus, String)> {
    assertion_results(&format!(
        r#"nodes: 3, faults: [Join(node: 2, at: "10s")], stop: (at: "20s", when: Never), {fields}"#
    ))
}

#[test]
fn joining_node_is_exempt_from_earlier_requests() {
    let multicast_results = run_with_late_joiner(
        r#"protocol: BestEffortMulticast, links: Reliable,
        workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually agreement within 100ms", "eventually validity within 100ms"]"#,
    );
    let held = "2 of 2 correct nodes delivered \"hello\"; 1 joined later";
    let held = (AssertionStatus::Held, held.to_owned());
    assert_eq!(multicast_results, [held.clone(), held]);
    for (fields, status) in [
        (
            r#"protocol: ReliableLink, links: Reliable, workload: [(at: "1ms", node: 0, do: Send(2, "hello"))],
            expect: ["eventually reliable_delivery within 100ms"]"#,
            AssertionStatus::DoesNotApply,
        ),
        (
            r#"protocol: Paxos, workload: [(at: "1ms", node: 0, do: Propose("a"))],
            expect: ["eventually termination within 1s"]"#,
            AssertionStatus::Held,
        ),
        (
            r#"protocol: LastWriterWins, workload: [(at: "1ms", node: 0, do: Write("a"))],
            expect: ["eventually convergence within 1s"]"#,
            AssertionStatus::Held,
        ),
    ] {
        let results = run_with_late_joiner(fields);
        assert_eq!(results[0].0, status, "{fields}: {results:?}");
    }
}

/// Node 1 misses its deadline. This is still a violation, even though the late joiner delivers
/// later, at 11 s. The joiner itself must deliver the messages that are multicast after it joins.
#[test]
fn members_keep_their_obligations() {
    let slow = run_with_late_joiner(
        r#"protocol: BestEffortMulticast, links: Reliable,
        network: (between: [(from: 0, to: 1, latency: Fixed("2200ms")), (from: 0, to: 2, latency: Fixed("3s"))]),
        workload: [(at: "8s", node: 0, do: Multicast("hello"))],
        expect: ["eventually validity within 100ms"]"#,
    );
    assert_eq!(slow[0].0, AssertionStatus::Violated);
    assert!(slow[0].1.contains("node 1 delivered"), "{slow:?}");
    let lossy = run_with_late_joiner(
        r#"protocol: BestEffortMulticast, links: Reliable, network: (between: [(from: 0, to: 2, loss: 1.0)]),
        workload: [(at: "11s", node: 0, do: Multicast("hello"))],
        expect: ["eventually validity within 1s"]"#,
    );
    assert_eq!(lossy[0].0, AssertionStatus::Violated);
    assert!(lossy[0].1.contains("node 2 never delivered"), "{lossy:?}");
}

/// A violation that involves two nodes cannot be attributed to one of them, so `for 90% of nodes`
/// is rejected for such properties.
#[test]
fn node_fraction_applies_only_to_per_node_properties() {
    let with_assertion = |assertion: &str| {
        scenario(&format!(
            r#"nodes: 10, protocol: BestEffortMulticast, links: Weaker(FairLoss),
            network: (between: [(from: All, to: 3, latency: Uniform(min: "1ms", max: "100ms"))]),
            workload: [(every: "10ms", count: 20, node: 0, do: Multicast("hello"))], expect: ["{assertion}"]"#
        ))
    };
    let errors = with_assertion("for 90% of nodes: always total_order")
        .expect_err("the assertion should be rejected");
    assert!(errors[0].contains("cannot be attributed to a single node"), "{errors:?}");
    for (assertion, reason) in [
        ("for 90% of nodes: eventually validity within 1s", "applies only to `always`"),
        ("for nodes [0]: eventually quiescent within 1s", "obligation of the whole system"),
    ] {
        let errors = with_assertion(assertion).expect_err("the assertion should be rejected");
        assert!(errors[0].contains(reason), "{errors:?}");
    }
    let run = |assertion| {
        let scenario = with_assertion(assertion).expect("the scenario should be valid");
        run::run(&scenario, RunOptions::default()).assertions[0].status
    };
    let others = "for nodes [0..=2, 4..=9]: always total_order";
    assert_eq!(run(others), AssertionStatus::Held);
    assert_eq!(run("always total_order"), AssertionStatus::Violated);
    assert_eq!(run("for 90% of nodes: always no_duplication"), AssertionStatus::Held);
}

#[test]
fn report_names_exempt_nodes() {
    let results = assertion_results(
        r#"nodes: 10, protocol: HeartbeatDetector(every: "100ms", timeout: "300ms"), links: FairLoss,
        network: (between: [(from: 3, to: 1, loss: 0.9)]),
        expect: ["for 90% of nodes: always strong_accuracy"], stop: (at: "10s", when: Never)"#,
    );
    let description = "excluding node 1: no node was suspected";
    assert_eq!(results, [(AssertionStatus::Held, description.to_owned())]);
}

/// Node 2 crashes at 1 s for 3 s, and churn stops at 2 s. After restarting, node 2 must deliver the
/// earlier multicasts.
#[test]
fn last_churn_restart_counts_as_repair() {
    let churn = |until: &str| {
        let scenario = scenario(&format!(
            r#"nodes: 3, protocol: BestEffortMulticast, links: Reliable,
            workload: [(at: "1500ms", node: 0, do: Multicast("hello"))],
            faults: [Churn(node: 2, session_length: Fixed("1s"), downtime: Fixed("3s"), crashes: 1.0{until})],
            expect: ["eventually validity within 2s"], stop: (at: "12500ms", when: Never)"#
        ));
        let scenario = scenario.expect("the scenario should be valid");
        let run = run::evaluate(&scenario, RunOptions::default());
        assert_eq!(run.assertions[0].status, AssertionStatus::Held);
        String::from_iter(run.notes(&scenario).iter().map(ToString::to_string))
    };
    assert!(churn(r#", until: "2s""#).contains("faults[0] extended the deadline"));
    assert!(churn("").contains("the downtime of node 2 extended the deadline"));
}

#[test]
fn too_frequent_fault_is_rejected() {
    let with_fault = |fault: &str| {
        scenario(&format!(
            r#"nodes: 200, protocol: BestEffortMulticast, links: Weaker(FairLoss),
            workload: [(at: "1ms", node: 0, do: Multicast("hello"))], faults: [{fault}]"#
        ))
    };
    for fault in [
        r#"Churn(node: All, session_length: Fixed("5ms"), downtime: Fixed("5ms"))"#,
        r#"Churn(node: All, session_length: Exponential(mean: "5ms"), downtime: Exponential(mean: "5ms"))"#,
        r#"Pause(node: All, at: "1ms", for: "1ms", every: "10ms")"#,
    ] {
        let errors = with_fault(fault).expect_err(fault);
        assert!(errors[0].contains("times per run"), "{errors:?}");
    }
    let bounded_churn =
        r#"Churn(node: All, session_length: Fixed("5ms"), downtime: Fixed("5ms"), until: "1s")"#;
    assert!(with_fault(bounded_churn).is_ok());
}

/// When each node runs in its own OS process, churn continues after a restart, even though the
/// fault is already listed in `injected_faults`.
#[test]
fn churn_continues_in_later_incarnation() {
    let scenario = scenario(
        r#"nodes: 3, protocol: HeartbeatDetector(every: "100ms", timeout: "300ms"), links: FairLoss,
        faults: [Churn(node: 2, session_length: Fixed("1s"), downtime: Fixed("500ms"), crashes: 1.0)],
        stop: (at: "6s", when: Never)"#,
    );
    let scenario = scenario.expect("the scenario should be valid");
    let node = NodeId(2);
    let at = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
    let part = InstanceConfig {
        local_nodes: [node].into(),
        start_time: at(1_500),
        injected_faults: [0].map(FaultNumber).into(),
        ..InstanceConfig::all_nodes(3, 1)
    };
    let mut runner = run::unchecked_runner(&scenario, part);
    let second = BootState { incarnation: 1, ..BootState::initial(node) };
    runner.start(&[second]).expect("the second incarnation should start");
    while let Some(next) = runner.next_at().filter(|next| *next <= at(2_500)) {
        runner.advance(next);
    }
    let crashed = Output::Crashed(node, FaultNumber(0));
    assert!(
        runner.real_time.outputs().contains(&crashed),
        "the node should crash again after one second"
    );
}

/// SWIM members store state only for nodes that have already joined.
#[test]
fn joining_nodes_use_no_state_before_they_join() {
    let state = |faults: &str| {
        let scenario = scenario(&format!(
            r#"nodes: 500, protocol: Swim(every: "1s", timeout: "300ms", suspicion_timeout: "3s"), links: FairLoss,
            faults: [{faults}], stop: (at: "1600ms", when: Never)"#
        ));
        let scenario = scenario.expect("the scenario should be valid");
        run::run(&scenario, RunOptions::default()).state_bytes
    };
    let without_fault = state("");
    let with_fault = state(r#"Join(node: 100..=499, at: "1500ms")"#);
    assert!(
        with_fault < 2 * without_fault,
        "state grew from {without_fault} to {with_fault} bytes"
    );
}
