//! Explanations of violations list the contributing causes and nothing else.

use builtin::builtin_registry;
use scenarios::format::{Overrides, Sources, read};
use scenarios::run::RunOptions;

/// Runs a scenario with the given `fields` and returns the explanation of its first violation, one step per line. If a
/// fault caused a step, the fault follows in brackets.
fn explain(fields: &str) -> Vec<String> {
    let text = format!("Scenario(name: \"story\", {fields})");
    let mut sources = Sources::new();
    let file = sources.add("story.ron", text.as_str());
    let entries = builtin_registry().entries();
    let parsed = read(&sources, file, &Overrides::default(), entries);
    let scenario = parsed
        .scenario
        .unwrap_or_else(|| panic!("{:?}", parsed.diagnostics));
    let run = scenarios::run::run(&scenario, RunOptions::default());
    let violated = run.assertions.iter().find(|result| result.is_violation());
    let reasons = &violated
        .expect("the run should violate an assertion")
        .explanation;
    let line = |reason: &scenarios::run::ExplanationStep| match &reason.cause {
        Some(cause) => {
            assert!(
                reason.span.is_some(),
                "{cause} should have a source location"
            );
            format!("{} [{cause}]", reason.text)
        }
        None => reason.text.clone(),
    };
    reasons.iter().map(line).collect()
}

#[test]
fn explains_loss_by_partition() {
    let explanation = explain(
        r#"nodes: 5, protocol: EagerMulticast, links: Weaker(FairLoss), network: (latency: Fixed("1ms")),
        faults: [
            Crash(node: 4, at: "9s"),
            Crash(node: 3, at: "80ms", until: "90ms"),
            Partition(groups: [[0, 1], [2, 3, 4]], at: "2ms", until: "50ms"),
            Isolate(node: 1, at: "60ms", until: "70ms"),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually agreement within 1s"]"#,
    );
    assert_eq!(
        explanation,
        [
            "2.000ms  nodes 2, 3 were partitioned from nodes 0, 1 [faults[2]]",
            "3.000ms  node 0 received the request Multicast \"hello\"",
            "3.000ms  node 0 delivered \"hello\" from n0",
            "3.000ms  message #3 from node 0 to node 2 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "3.000ms  message #4 from node 0 to node 3 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "4.000ms  message #8 from node 1 to node 2 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "4.000ms  message #9 from node 1 to node 3 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "50.000ms  the partition healed [faults[2]]",
        ],
        "the explanation should omit the crashes and the second partition"
    );
}

#[test]
fn explains_messages_held_until_heal() {
    let explanation = explain(
        r#"nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable), network: (latency: Fixed("1ms")),
        faults: [
            Isolate(node: 2, at: "2ms"),
            Pause(node: 1, at: "3500us", for: "2ms"),
            Pause(node: 0, at: "1s", for: "2ms"),
            Step(node: 1, at: "2ms", by: "-1s"),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually agreement within 1s"]"#,
    );
    let held_suffix = "was held by a partition that never healed: Data{0.0 \"hello\"} [faults[0]]";
    assert_eq!(
        explanation,
        [
            "2.000ms  node 2 was partitioned from nodes 0, 1 [faults[0]]",
            "3.000ms  node 0 received the request Multicast \"hello\"",
            "3.000ms  node 0 delivered \"hello\" from n0",
            &format!("3.000ms  message #3 from node 0 to node 2 {held_suffix}"),
            &format!("5.500ms  message #6 from node 1 to node 2 {held_suffix}"),
        ]
    );
}

#[test]
fn explains_state_lost_in_restart() {
    let explanation = explain(
        r#"nodes: 2, protocol: ReliableLink,
        network: (latency: Fixed("1ms"), between: [(from: 1, to: 0, loss: 1)]),
        faults: [Crash(node: 1, at: "4500us", until: "6ms"), Crash(node: 0, at: "300ms")],
        workload: [(at: "3ms", node: 0, do: Send(1, "hello"))],
        expect: ["always no_duplication"]"#,
    );
    assert_eq!(
        explanation,
        [
            "3.000ms  node 0 received the request \"hello\" to n1",
            "3.000ms  node 0 sent #1 to node 1: Msg{#0 \"hello\"}",
            "3.000ms  node 0 set timer `retransmit` for 200ms",
            "4.000ms  message #2 from node 1 to node 0 was lost: Ack{#0} [network.between[0].loss]",
            "4.000ms  node 1 delivered \"hello\" from n0 for the first time",
            "4.500ms  node 1 crashed after sending 1 message [faults[0]]",
            "6.000ms  node 1 restarted with only its persisted state [faults[0]]",
            "203.000ms  timer `retransmit` fired on node 0",
            "203.000ms  node 0 sent #3 to node 1: Msg{#0 x2 \"hello\"}",
            "204.000ms  node 1 received #3 from node 0",
            "204.000ms  node 1 delivered \"hello\" from n0",
        ],
        "the explanation should omit the later crash at 300 ms"
    );
}

/// The producer persists its change and crashes before publishing it.
#[test]
fn explanation_starting_at_restart_mentions_crash() {
    let explanation = explain(
        r#"nodes: 3, protocol: Queue(publishing: StateFirst), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 2, when: AfterWrites(0), for: "10ms")],
        workload: [(at: "0s", node: 2, do: Change(key: "order"))],
        expect: ["eventually no_lost_event within 1s"]"#,
    );
    let expected = [
        "0.000ms  node 2 crashed before sending any messages [faults[0]]",
        "10.000ms  node 2 restarted with only its persisted state [faults[0]]",
        "10.000ms  node 2 delivered change #2.0 committed",
    ];
    assert_eq!(explanation[..3], expected, "{explanation:?}");
}

/// A message that waits in a queue is not caused by the messages ahead of it.
#[test]
fn buffered_message_has_own_causal_chain() {
    let explanation = explain(
        r#"nodes: 4, network: (latency: Fixed("1ms")),
        protocol: Queue(consumers: 2, visibility: "50ms", processing: Fixed("20ms")),
        workload: [(every: "1ms", count: 5, node: 3, do: Publish)],
        expect: ["always no_duplicate_effect"]"#,
    );
    let mentions = |text: &str| explanation.iter().any(|line| line.contains(text));
    assert!(
        mentions("timer `message 4 visibility timeout` fired on node 0"),
        "{explanation:#?}"
    );
    assert!(mentions("Deliver{#3.4, attempt 2}"), "{explanation:#?}");
    let others = ["#3.0", "#3.1", "#3.2", "#3.3"];
    assert!(!others.into_iter().any(mentions), "{explanation:#?}");
}

#[test]
fn explains_equivocation() {
    let explanation = explain(
        r#"nodes: 4, protocol: EagerMulticast, network: (latency: Fixed("1ms")), links: Assumed(Reliable),
        faults: [
            Byzantine(node: 0, behavior: [Equivocate(kinds: ["Data"], values: ["yes", "no"])]),
            Pause(node: 1, at: "50ms", for: "1s"),
        ],
        workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
        expect: ["eventually agreement within 1s"]"#,
    );
    assert_eq!(
        explanation,
        [
            "0.000ms  node 0 became Byzantine [faults[0]]",
            "1.000ms  node 0 received the request Multicast \"yes\"",
            "1.000ms  node 0 deviated from the protocol and sent Data{0.0 \"yes\"} to node 1, Data{0.0 \"no\"} to nodes 2, 3 [faults[0]]",
            "1.000ms  node 0 sent #2 to node 1: Data{0.0 \"yes\"}",
            "2.000ms  node 1 received #2 from node 0",
            "2.000ms  node 1 delivered \"yes\" from n0",
            "2.000ms  the last message that node 2 sent was #12 to node 3: Data{0.0 \"no\"}",
            "2.000ms  the last message that node 3 sent was #15 to node 2: Data{0.0 \"no\"}",
            "3.000ms  the last message that node 3 received was #12 from node 2: Data{0.0 \"no\"}",
            "3.000ms  the last message that node 2 received was #15 from node 3: Data{0.0 \"no\"}",
        ]
    );
}

#[test]
fn explanation_names_the_forger() {
    let explanation = explain(
        r#"nodes: 3, protocol: BestEffortMulticast, links: Weaker(FairLoss), network: (latency: Fixed("1ms")),
        faults: [Byzantine(node: 2, behavior: [Forge(sender: 1)])],
        workload: [(at: "3ms", node: 2, do: Multicast("hello"))],
        expect: ["always no_creation"]"#,
    );
    assert_eq!(
        explanation,
        [
            "0.000ms  node 2 became Byzantine [faults[0]]",
            "3.000ms  node 2 received the request Multicast \"hello\"",
            "3.000ms  node 2 sent #1 to node 0: \"hello\"",
            "4.000ms  node 0 received #1, which claimed to be from node 1 but was sent by node 2 [faults[0]]",
            "4.000ms  node 0 delivered \"hello\" from n1",
        ]
    );
}

#[test]
fn explains_every_loss_reason() {
    let explanation = explain(
        r#"nodes: 5, protocol: BestEffortMulticast, links: Weaker(FairLoss),
        network: (latency: Fixed("1ms"), between: [(from: 0, to: 3, loss: 1), (from: 0, to: 4, corrupt: 1)]),
        faults: [
            Omission(node: 2, receive: 1, at: "1ms", for: "1s"),
            Crash(node: 1, at: "1ms", until: "10ms", disk: Lost),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually validity within 1s"]"#,
    );
    assert_eq!(
        explanation,
        [
            "1.000ms  node 1 crashed before sending any messages [faults[1]]",
            "3.000ms  node 0 received the request Multicast \"hello\"",
            "3.000ms  message #4 from node 0 to node 3 was lost: \"hello\" [network.between[0].loss]",
            "3.000ms  message #5 from node 0 to node 4 was corrupted and dropped: \"hello\" [network.between[1].corrupt]",
            "4.000ms  message #2 from node 0 to node 1 was dropped because the receiver was down: \"hello\" [faults[1]]",
            "10.000ms  node 1 restarted with an empty disk [faults[1]]",
        ]
    );
}

#[test]
fn explains_relevant_clock_drift() {
    let explanation = explain(
        r#"nodes: 3, protocol: LeaseManager(term: "100ms", margin: "10ms"), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")),
        faults: [Drift(node: 1, ppm: -500000)],
        workload: [(at: "3ms", node: 1, do: Acquire), (at: "4ms", node: 2, do: Acquire)],
        expect: ["always mutual_exclusion"]"#,
    );
    assert_eq!(
        explanation[..2],
        [
            "0.000ms  the clocks of node 1 drifted by -500000 ppm [faults[0]]",
            "3.000ms  node 1 received the request Acquire",
        ]
    );
}

/// Explains a false suspicion by SWIM in a run with only the given fault.
fn explain_suspicion(fault: &str) -> Vec<String> {
    explain(&format!(
        r#"seed: 1, nodes: 4, network: (latency: Fixed("1ms")),
        protocol: Swim(period: "1s", timeout: "300ms", proxies: 0, suspicion_timeout: "2s", bug: NeverRefutes),
        faults: [{fault}], expect: ["always strong_accuracy"], stop: (at: "20s", when: Never)"#
    ))
}

#[test]
fn explains_dropped_probe() {
    assert_eq!(
        explain_suspicion(r#"Partition(groups: [0, 1], at: "500ms")"#),
        [
            "500.000ms  node 0 was partitioned from node 1 [faults[0]]",
            "1.000s  timer `period` fired on node 0 3 times in a row (last at 3.000s)",
            "2.000s  message #17 from node 0 to node 1 was dropped by a partition: Ping{n0#3} [faults[0]]",
            "3.000s  node 0 set timer `suspicion of n1` for 2s",
            "5.000s  timer `suspicion of n1` fired on node 0",
            "5.000s  node 0 delivered Suspect n1",
        ]
    );
}

#[test]
fn explains_late_probe() {
    let late = "2.000s  message #18 from node 2 to node 1 was not received until 3.002s: Ping{n2#3} [faults[0]]";
    let explanation =
        explain_suspicion(r#"Slow(node: 1, processing: Fixed("400ms"), at: "500ms")"#);
    assert!(
        explanation.iter().any(|line| line == late),
        "{explanation:#?}"
    );
}

/// The explanation mentions the dropped acknowledgment that the broker was waiting for, even though the last timer to
/// fire is a processing timer rather than a timeout.
#[test]
fn explains_dropped_ack() {
    let explanation = explain(
        r#"nodes: 3, protocol: Queue(visibility: "500ms", processing: Fixed("20ms")),
        workload: [(at: "0s", node: 2, do: Publish(key: "bob"))],
        faults: [Partition(groups: [[0, 2], [1]], at: "10ms", until: "100ms")], expect: ["always no_duplicate_effect"]"#,
    );
    let lost = "22.000ms  message #4 from node 1 to node 0 was dropped by a partition: Ack{#2.0} [faults[0]]";
    assert!(
        explanation.iter().any(|line| line == lost),
        "{explanation:#?}"
    );
}

#[test]
fn explanation_reports_end_of_pause() {
    let explanation = explain(
        r#"nodes: 2, network: (latency: Fixed("1ms")), protocol: HeartbeatDetector(every: "1s", timeout: "3s"),
        faults: [Pause(node: 1, at: "5500ms", for: "10s")], expect: ["always strong_accuracy"],
        stop: (at: "30s", when: Never)"#,
    );
    assert_eq!(
        explanation[4..],
        [
            "5.500s  node 1 was paused from 5.500s to 15.500s [faults[0]]",
            "8.001s  timer `timeout for n1` fired on node 0",
            "8.001s  node 0 had received nothing from node 1 since 5.001s",
            "8.001s  node 0 delivered Suspect n1",
        ]
    );
}

#[test]
fn explanation_lists_voters() {
    let explanation = explain(
        r#"nodes: 5, network: (latency: Fixed("1ms")), links: Assumed(Authenticated),
        protocol: AuthenticatedEcho(f: 1, quorum: 2),
        faults: [Byzantine(node: 0, behavior: [Equivocate(values: ["yes", "no"])])],
        workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
        expect: ["always consistency"]"#,
    );
    assert_eq!(
        explanation[explanation.len() - 3..],
        [
            "2.000ms  node 3 received #24 from itself",
            "2.000ms  node 3 had also received the same message from node 0",
            "2.000ms  node 3 delivered \"no\" from n0",
        ]
    );
}

#[test]
fn explains_unanswered_request() {
    let explanation = explain(
        r#"nodes: 3, protocol: LeaseManager(term: "100ms", margin: "10ms"), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")),
        faults: [Crash(node: 0, at: "5500us")],
        workload: [(at: "1ms", node: 1, do: Acquire), (at: "4ms", node: 2, do: Acquire)],
        expect: ["eventually eventual_grant within 1s"]"#,
    );
    assert_eq!(
        explanation,
        [
            "4.000ms  node 2 received the request Acquire",
            "4.000ms  the last message that node 2 sent was #3 to node 0: AcquireRequest 0.1",
            "5.500ms  node 0 crashed after sending 1 message [faults[0]]",
            "no message was ever sent to node 2",
        ]
    );
}

#[test]
fn explains_latency_and_count_failures() {
    let explanation = explain(
        r#"nodes: 3, protocol: EagerMulticast, network: (latency: Fixed("1ms")),
        faults: [Pause(node: 2, at: "2ms", for: "50ms")],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["max(delivery_latency) < 10ms"]"#,
    );
    let last =
        "this was the slowest sample: it took 49ms, including a wait of 49ms until node 2 received";
    assert!(
        explanation
            .last()
            .is_some_and(|line| line.starts_with(last)),
        "{explanation:#?}"
    );
    let explanation = explain(
        r#"nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable),
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))], expect: ["messages < 3"]"#,
    );
    assert_eq!(explanation, ["Data 6"]);
}

/// For a run that took too long, the explanation gives the last event and where the time was spent.
#[test]
fn explains_slow_run_by_its_last_event() {
    let explanation = explain(
        r#"nodes: 3, protocol: EagerMulticast, network: (latency: Fixed("1ms")), links: Reliable(rto: "200ms"),
        faults: [Partition(groups: [[0], [1, 2]], at: "0s", until: "100ms")],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["virtual_time < 100ms"]"#,
    );
    let mentions = |text: &str| explanation.iter().any(|line| line.contains(text));
    assert!(mentions("was dropped by a partition"), "{explanation:#?}");
    let last = explanation.last().map(String::as_str).unwrap_or_default();
    assert!(
        last.starts_with(
            "this was the last event: the run took 206ms, including a wait of 200ms until timer"
        ),
        "{explanation:#?}"
    );
}

/// An early violation is explained even if the run is too long to record in full. If the violation occurs after the
/// recording has reached the memory limit, the report states that no explanation is available.
#[test]
fn explains_early_violation_in_long_run() {
    let fields = |memory: &str, expect: &str| {
        format!(
            r#"nodes: 3, protocol: HeartbeatDetector(every: "10ms", timeout: "30ms"), network: (latency: Fixed("1ms")),
            faults: [Pause(node: 1, at: "55ms", for: "1s")], expect: ["{expect}"],
            stop: (at: "60s", when: Never, memory: "{memory}")"#
        )
    };
    let safety = "always strong_accuracy";
    let full_explanation = explain(&fields("4GiB", safety));
    assert!(full_explanation.len() > 3, "{full_explanation:#?}");
    assert_eq!(explain(&fields("1MiB", safety)), full_explanation);
    let explanation = explain(&fields("1MiB", "virtual_time < 1s"));
    assert!(
        matches!(&explanation[..], [one] if one.starts_with("no explanation available: ")),
        "{explanation:#?}"
    );
}

/// The explanation follows the slowest command, and not an election or another command.
#[test]
fn slowest_command_is_explained_by_own_commit() {
    let explanation = explain(
        r#"nodes: 3, protocol: Raft, network: (latency: Fixed("1ms")),
        faults: [Partition(groups: [[0], [1, 2]], at: "1s", until: "2s")],
        workload: [
            (at: "500ms", node: 0, do: Append("before")),
            (at: "1100ms", node: 0, do: Append("cut off")),
            (at: "2800ms", node: 0, do: Append("after")),
        ],
        stop: (at: "5s", when: Never),
        expect: ["max(commit_latency) < 500ms"]"#,
    );
    let mentions = |text: &str| explanation.iter().any(|line| line.contains(text));
    assert!(
        mentions("1.100s  node 0 received the request Append \"cut off\""),
        "{explanation:#?}"
    );
    let [.., commit, last] = &explanation[..] else {
        panic!("{explanation:?}")
    };
    assert!(commit.ends_with(": \"cut off\""), "{explanation:#?}");
    assert!(
        last.starts_with("this was the slowest sample: it took "),
        "{explanation:#?}"
    );
}

#[test]
fn explains_backlog_by_consumer_crash() {
    let explanation = explain(
        r#"nodes: 3, protocol: Queue(processing: Fixed("1ms"), visibility: "10s"), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 1, at: "105ms", for: "1s")],
        workload: [(every: "10ms", count: 50, node: 2, do: Publish)],
        expect: ["max(depth) <= 10"]"#,
    );
    assert_eq!(
        explanation,
        [
            "105.000ms  node 1 crashed after sending 11 messages [faults[0]]",
            "490.000ms  node 2 received the request Publish",
            "490.000ms  node 2 sent #159 to node 0: Publish{#2.49 \"\"}",
            "491.000ms  node 0 received #159 from node 2",
            "the gauge was last 0 at 111.000ms, 380ms before this peak",
        ]
    );
}

#[test]
fn explains_reordering_by_leader_crash() {
    let explanation = explain(
        r#"nodes: 6, protocol: InSyncReplicas(brokers: 3, partitions: 1, session: "200ms", lag_max: "400ms", retry: "100ms"),
        network: (latency: Uniform(min: "1ms", max: "5ms")),
        faults: [Crash(node: 1, at: "400ms")],
        workload: [(every: "20ms", from: "100ms", count: 60, node: 5, do: Publish(key: "ann"))],
        expect: ["always key_order"], stop: (at: "2500ms", when: Never)"#,
    );
    assert_eq!(
        explanation[..4],
        [
            "400.000ms  node 1 crashed after sending 122 messages [faults[0]]",
            "420.000ms  node 5 received the request Publish \"ann\"",
            "420.000ms  node 5 delivered #5.16 published",
            "424.216ms  message #315 from node 5 to node 1 was dropped because the receiver was down: Publish{#5.16 \"ann\"} (p0) (and 1 more like it) [faults[0]]",
        ]
    );
}

/// The consumer acknowledges the message and crashes before processing it.
#[test]
fn lost_message_is_traced_to_last_holder() {
    let explanation = explain(
        r#"nodes: 3, protocol: Queue(processing: Fixed("20ms"), acknowledge: OnReceipt), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 1, at: "10ms", for: "1s")],
        workload: [(at: "0ms", node: 2, do: Publish)],
        expect: ["eventually no_lost_message within 1s"]"#,
    );
    let last = explanation.len().saturating_sub(4);
    assert_eq!(
        explanation[last..],
        [
            "2.000ms  node 1 received #3 from node 0",
            "2.000ms  node 1 sent #4 to node 0: Ack{#2.0}",
            "3.000ms  node 0 received #4 from node 1",
            "10.000ms  node 1 crashed after sending 1 message [faults[0]]",
        ]
    );
}

#[test]
fn explains_unroutable_message() {
    let explanation = explain(
        r#"nodes: 3, protocol: Queue(queues: [(name: "jobs")]), network: (latency: Fixed("1ms")),
        workload: [(at: "0ms", node: 2, do: Publish(key: "job"))],
        expect: ["eventually no_lost_message within 1s"]"#,
    );
    let mark_line = "1.000ms  node 0 emitted the mark `unroutable`".to_owned();
    assert!(explanation.contains(&mark_line), "{explanation:?}");
}

#[test]
fn explains_uncommitted_command_by_membership_change() {
    let explanation = explain(
        r#"nodes: 2, protocol: Raft, stop: (at: "4s", when: Never),
        workload: [(at: "0s", node: 0, do: Remove(1)), (at: "2s", node: 1, do: Append("x"))],
        expect: ["eventually no_lost_command within 1s"]"#,
    )
    .join("\n");
    assert!(
        explanation.contains("appended a membership change"),
        "{explanation}"
    );
}

#[test]
fn redundant_fault_does_not_hide_the_fault_that_fired() {
    let lines = explain(
        r#"nodes: 2, protocol: BestEffortMulticast, links: Weaker(FairLoss),
        workload: [(at: "10ms", node: 0, do: Multicast("x"))],
        faults: [Isolate(node: 1, at: "0s", for: "1s"), Isolate(node: 1, at: "1ms", for: "1s")],
        expect: ["eventually validity within 3s"]"#,
    );
    assert!(
        lines
            .iter()
            .any(|line| line.contains("dropped by a partition")),
        "{lines:#?}"
    );
}
