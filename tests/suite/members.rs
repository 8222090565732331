//! Dynamic membership: obligations of nodes that join and leave, and how they are reported.

use scenarios::format::{Overrides, Scenario, Sources, read};
use scenarios::run::{AssertionStatus, RunOptions, keys_from_seed};
use shipped::shipped;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::sim::{BootState, InstanceConfig, Output};

/// Returns the scenario with these fields, or the title and label of its diagnostics.
fn scenario(fields: &str) -> Result<Scenario, Vec<String>> {
    let text = format!("Scenario(name: \"members\", {fields})");
    let mut sources = Sources::new();
    let file = sources.add("members.ron", text.as_str());
    let reading = read(&sources, file, &Overrides::default(), shipped().entries());
    let problems = reading.diagnostics.iter();
    let said = problems.map(|problem| format!("{}: {}", problem.title, problem.label));
    reading.scenario.ok_or_else(|| said.collect())
}

/// Returns the status and explanation of each assertion.
fn findings(fields: &str) -> Vec<(AssertionStatus, String)> {
    let scenario = scenario(fields).unwrap_or_else(|problems| panic!("{problems:?}"));
    let run = scenarios::run::run(&scenario, RunOptions::default());
    let findings = run.assertions.into_iter();
    findings
        .map(|finding| {
            let broken = finding.violation.map(|violation| violation.message);
            (finding.status, broken.unwrap_or(finding.detail))
        })
        .collect()
}

/// Node 2 of three joins at 10 s, long after a request to the group.
fn with_a_newcomer(fields: &str) -> Vec<(AssertionStatus, String)> {
    findings(&format!(
        r#"nodes: 3, faults: [Join(node: 2, at: "10s")], stop: (at: "20s", when: Never), {fields}"#
    ))
}

#[test]
fn joining_node_is_exempt_from_earlier_requests() {
    let cast = with_a_newcomer(
        r#"protocol: BestEffortMulticast, links: Reliable,
        workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually agreement within 100ms", "eventually validity within 100ms"]"#,
    );
    let held = "2 of 2 correct nodes delivered \"hello\"; 1 joined later";
    let held = (AssertionStatus::Held, held.to_owned());
    assert_eq!(cast, [held.clone(), held]);
    for (fields, status) in [
        (
            r#"protocol: PerfectLink, links: Reliable, workload: [(at: "1ms", node: 0, do: Send(2, "hello"))],
            expect: ["eventually reliable_delivery within 100ms"]"#,
            AssertionStatus::NotExercised,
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
        let found = with_a_newcomer(fields);
        assert_eq!(found[0].0, status, "{fields}: {found:?}");
    }
}

/// A joining node that delivers last, at 11 s, does not mask late deliveries by others. It must deliver messages
/// broadcast after it joins.
#[test]
fn members_keep_their_obligations() {
    let slow = with_a_newcomer(
        r#"protocol: BestEffortMulticast, links: Reliable,
        network: (between: [(from: 0, to: 1, latency: Fixed("2200ms")), (from: 0, to: 2, latency: Fixed("3s"))]),
        workload: [(at: "8s", node: 0, do: Multicast("hello"))],
        expect: ["eventually validity within 100ms"]"#,
    );
    assert_eq!(slow[0].0, AssertionStatus::Violated);
    assert!(slow[0].1.contains("node 1 delivered"), "{slow:?}");
    let deaf = with_a_newcomer(
        r#"protocol: BestEffortMulticast, links: Reliable, network: (between: [(from: 0, to: 2, loss: 1.0)]),
        workload: [(at: "11s", node: 0, do: Multicast("hello"))],
        expect: ["eventually validity within 1s"]"#,
    );
    assert_eq!(deaf[0].0, AssertionStatus::Violated);
    assert!(deaf[0].1.contains("node 2 never delivered"), "{deaf:?}");
}

/// A violation that involves two nodes cannot be attributed to one of them for exemption.
#[test]
fn node_fraction_applies_only_to_per_node_properties() {
    let asked = |sentence: &str| {
        scenario(&format!(
            r#"nodes: 10, protocol: BestEffortMulticast, links: Weaker(FairLoss),
            network: (between: [(from: All, to: 3, latency: Uniform("1ms", "100ms"))]),
            workload: [(every: "10ms", count: 20, node: 0, do: Multicast("hello"))], expect: ["{sentence}"]"#
        ))
    };
    let refused = asked("for 90% of nodes: always total_order").expect_err("it is refused");
    assert!(
        refused[0].contains("cannot be attributed to a single node"),
        "{refused:?}"
    );
    let run = |sentence| {
        let scenario = asked(sentence).expect("it is a scenario");
        scenarios::run::run(&scenario, RunOptions::default()).assertions[0].status
    };
    let others = "for nodes [0..=2, 4..=9]: always total_order";
    assert_eq!(run(others), AssertionStatus::Held);
    assert_eq!(run("always total_order"), AssertionStatus::Violated);
    assert_eq!(
        run("for 90% of nodes: always no_duplication"),
        AssertionStatus::Held
    );
}

#[test]
fn report_names_exempt_nodes() {
    let found = findings(
        r#"nodes: 10, protocol: HeartbeatDetector(every: "100ms", timeout: "300ms"), links: FairLoss,
        network: (between: [(from: 3, to: 1, loss: 0.9)]),
        expect: ["for 90% of nodes: always strong_accuracy"], stop: (at: "10s", when: Never)"#,
    );
    let said = "excluding node 1: no node was suspected";
    assert_eq!(found, [(AssertionStatus::Held, said.to_owned())]);
}

/// Node 2 crashes at 1 s for 3 s, and churn stops at 2 s. After restarting, it must deliver the earlier broadcasts.
#[test]
fn last_churn_restart_counts_as_repair() {
    let churn = |until: &str| {
        findings(&format!(
            r#"nodes: 3, protocol: BestEffortMulticast, links: Reliable,
            workload: [(at: "1500ms", node: 0, do: Multicast("hello"))],
            faults: [Churn(node: 2, stays: Fixed("1s"), away: Fixed("3s"), crashes: 1.0{until})],
            expect: ["eventually validity within 2s"], stop: (at: "12500ms", when: Never)"#
        ))
    };
    assert_eq!(churn(r#", until: "2s""#)[0].0, AssertionStatus::Held);
    assert_eq!(
        churn("")[0].0,
        AssertionStatus::Violated,
        "it is never over"
    );
}

#[test]
fn frequent_fault_skips_no_node() {
    let with = |fault: &str| {
        scenario(&format!(
            r#"nodes: 200, protocol: BestEffortMulticast, links: Weaker(FairLoss),
            workload: [(at: "1ms", node: 0, do: Multicast("hello"))], faults: [{fault}]"#
        ))
    };
    for fault in [
        r#"Churn(node: All, stays: Fixed("5ms"), away: Fixed("5ms"))"#,
        r#"Churn(node: All, stays: Exponential(mean: "5ms"), away: Exponential(mean: "5ms"))"#,
        r#"Pause(node: All, at: "1ms", for: "1ms", every: "10ms")"#,
    ] {
        let refused = with(fault).expect_err(fault);
        assert!(refused[0].contains("times per run"), "{refused:?}");
    }
    let fewer = r#"Churn(node: All, stays: Fixed("5ms"), away: Fixed("5ms"), until: "1s")"#;
    assert!(with(fewer).is_ok());
}

/// With one OS process per node, a new incarnation knows which faults ended the earlier ones.
#[test]
fn churn_continues_in_later_incarnation() {
    let scenario = scenario(
        r#"nodes: 3, protocol: HeartbeatDetector(every: "100ms", timeout: "300ms"), links: FairLoss,
        faults: [Churn(node: 2, stays: Fixed("1s"), away: Fixed("500ms"), crashes: 1.0)],
        stop: (at: "6s", when: Never)"#,
    );
    let scenario = scenario.expect("it is a scenario");
    let (node, at) = (NodeId(2), |ms| {
        SimTime::ZERO.after(SimDuration::from_millis(ms))
    });
    let part = InstanceConfig {
        here: [node].into(),
        since: at(1_500),
        spent: [0].into(),
        ..InstanceConfig::all_nodes(3, 1)
    };
    let mut engine = scenarios::run::real_time_engine(&scenario, part, keys_from_seed(0), None);
    let second = BootState {
        incarnation: 1,
        ..BootState::initial(node)
    };
    engine.start(&[second]).expect("a later life can begin");
    while let Some(next) = engine.next_at().filter(|next| *next <= at(2_500)) {
        engine.advance(next);
    }
    let crashed = Output::Crashed(node, 0);
    assert!(engine.outputs().contains(&crashed), "it stays for a second");
}

/// SWIM members store state only for nodes that have already joined.
#[test]
fn newcomers_cost_nothing_before_they_join() {
    let state = |faults: &str| {
        let scenario = scenario(&format!(
            r#"nodes: 500, protocol: Swim(period: "1s", timeout: "300ms", suspicion: "3s"), links: FairLoss,
            faults: [{faults}], stop: (at: "1600ms", when: Never)"#
        ));
        let scenario = scenario.expect("it is a scenario");
        scenarios::run::run(&scenario, RunOptions::default()).state_bytes
    };
    let (without, with) = (state(""), state(r#"Join(node: 100..=499, at: "1500ms")"#));
    assert!(with < 2 * without, "{with} bytes instead of {without}");
}
