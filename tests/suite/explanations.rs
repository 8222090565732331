//! Explanations of violations list the contributing causes and nothing else.

use scenarios::format::{Overrides, Sources, read};
use scenarios::run::RunOptions;
use shipped::shipped;

/// Returns the explanation of the first violation in a scenario with these fields: one reason per line, with its cause
/// in brackets.
fn story(fields: &str) -> Vec<String> {
    let text = format!("Scenario(name: \"story\", {fields})");
    let mut sources = Sources::new();
    let file = sources.add("story.ron", text.as_str());
    let entries = shipped().entries();
    let reading = read(&sources, file, &Overrides::default(), entries);
    let scenario = reading
        .scenario
        .unwrap_or_else(|| panic!("{:?}", reading.diagnostics));
    let run = scenarios::run::run(&scenario, RunOptions::default());
    let broken = run.assertions.iter().find(|finding| finding.is_violation());
    let why = &broken.expect("a promise is broken").explanation;
    let line = |reason: &scenarios::run::Reason| match &reason.cause {
        Some(cause) => {
            assert!(reason.span.is_some(), "{cause} is written somewhere");
            format!("{} [{cause}]", reason.text)
        }
        None => reason.text.clone(),
    };
    why.iter().map(line).collect()
}

#[test]
fn explains_loss_by_partition() {
    let told = story(
        r#"nodes: 5, protocol: EagerMulticast, links: Weaker(FairLoss), network: (latency: Fixed("1ms")),
        faults: [
            Crash(node: 4, at: "9s"),
            Crash(node: 3, at: "80ms", restart: "90ms"),
            Partition(groups: [[0, 1], [2, 3, 4]], at: "2ms", heal: "50ms"),
            Isolate(node: 1, at: "60ms", heal: "70ms"),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually agreement within 1s"]"#,
    );
    assert_eq!(
        told,
        [
            "2.000ms  nodes 2, 3 were partitioned from nodes 0, 1 [faults[2]]",
            "3.000ms  node 0 received the request Multicast \"hello\"",
            "3.000ms  node 0 delivered \"hello\" from n0",
            "3.000ms  #3 from node 0 to node 2 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "3.000ms  #4 from node 0 to node 3 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "4.000ms  #8 from node 1 to node 2 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "4.000ms  #9 from node 1 to node 3 was dropped by a partition: Data{0.0 \"hello\"} [faults[2]]",
            "50.000ms  the partition healed [faults[2]]",
        ],
        "the crashes and the second partition have nothing to do with it"
    );
}

#[test]
fn explains_messages_held_until_heal() {
    let told = story(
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
    let waits = "was held by a partition that never healed: Data{0.0 \"hello\"} [faults[0]]";
    assert_eq!(
        told,
        [
            "2.000ms  node 2 was partitioned from nodes 0, 1 [faults[0]]",
            "3.000ms  node 0 received the request Multicast \"hello\"",
            "3.000ms  node 0 delivered \"hello\" from n0",
            &format!("3.000ms  #3 from node 0 to node 2 {waits}"),
            &format!("5.500ms  #6 from node 1 to node 2 {waits}"),
        ]
    );
}

#[test]
fn explains_state_lost_in_restart() {
    let told = story(
        r#"nodes: 2, protocol: PerfectLink,
        network: (latency: Fixed("1ms"), between: [(from: 1, to: 0, loss: 1)]),
        faults: [Crash(node: 1, at: "4500us", restart: "6ms"), Crash(node: 0, at: "300ms")],
        workload: [(at: "3ms", node: 0, do: Send(1, "hello"))],
        expect: ["always no_duplication"]"#,
    );
    assert_eq!(
        told,
        [
            "3.000ms  node 0 received the request \"hello\" to n1",
            "3.000ms  node 0 sent #1 to node 1: Msg{#0 \"hello\"}",
            "3.000ms  node 0 set timer `retransmit` for 200ms",
            "4.000ms  #2 from node 1 to node 0 was lost: Ack{#0} [network.between[0].loss]",
            "4.000ms  node 1 delivered \"hello\" from n0 for the first time",
            "4.500ms  node 1 crashed after sending 1 message [faults[0]]",
            "6.000ms  node 1 restarted with only its persisted state [faults[0]]",
            "203.000ms  timer `retransmit` fired on node 0",
            "203.000ms  node 0 sent #3 to node 1: Msg{#0 x2 \"hello\"}",
            "204.000ms  node 1 received #3 from node 0",
            "204.000ms  node 1 delivered \"hello\" from n0",
        ],
        "the crash at 300 ms came too late to matter"
    );
}

/// The producer persists its change and crashes before publishing it.
#[test]
fn explanation_starting_at_restart_mentions_crash() {
    let told = story(
        r#"nodes: 3, protocol: Queue(announce: StateFirst), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 2, when: AfterWrites(0), for: "10ms")],
        workload: [(at: "0s", node: 2, do: Change(key: "order"))],
        expect: ["eventually no_lost_event within 1s"]"#,
    );
    let expected = [
        "0.000ms  node 2 crashed before sending any messages [faults[0]]",
        "10.000ms  node 2 restarted with only its persisted state [faults[0]]",
        "10.000ms  node 2 delivered change #2.0 committed",
    ];
    assert_eq!(told[..3], expected, "{told:?}");
}

/// Work is queued behind other work, which is not its cause.
#[test]
fn buffered_message_has_own_causal_chain() {
    let told = story(
        r#"nodes: 4, network: (latency: Fixed("1ms")),
        protocol: Queue(consumers: 2, visibility: "50ms", work: Fixed("20ms")),
        workload: [(every: "1ms", count: 5, node: 3, do: Publish)],
        expect: ["always no_duplicate_effect"]"#,
    );
    let is_told = |what: &str| told.iter().any(|line| line.contains(what));
    assert!(
        is_told("timer `message 4 visible` fired on node 0"),
        "{told:#?}"
    );
    assert!(is_told("Deliver{#3.4, attempt 2}"), "{told:#?}");
    let others = ["#3.0", "#3.1", "#3.2", "#3.3"];
    assert!(!others.into_iter().any(is_told), "{told:#?}");
}

#[test]
fn explains_equivocation() {
    let told = story(
        r#"nodes: 4, protocol: EagerMulticast, network: (latency: Fixed("1ms")), links: Assumed(Reliable),
        faults: [
            Byzantine(node: 0, behaviour: [Equivocate(kinds: ["Data"], values: ["yes", "no"])]),
            Pause(node: 1, at: "50ms", for: "1s"),
        ],
        workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
        expect: ["eventually agreement within 1s"]"#,
    );
    assert_eq!(
        told,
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
fn a_forger_is_named() {
    let told = story(
        r#"nodes: 3, protocol: BestEffortMulticast, links: Weaker(FairLoss), network: (latency: Fixed("1ms")),
        faults: [Byzantine(node: 2, behaviour: [Forge(sender: 1)])],
        workload: [(at: "3ms", node: 2, do: Multicast("hello"))],
        expect: ["always no_creation"]"#,
    );
    assert_eq!(
        told,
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
    let told = story(
        r#"nodes: 5, protocol: BestEffortMulticast, links: Weaker(FairLoss),
        network: (latency: Fixed("1ms"), between: [(from: 0, to: 3, loss: 1), (from: 0, to: 4, corrupt: 1)]),
        faults: [
            Omission(node: 2, receive: 1, at: "1ms", for: "1s"),
            Crash(node: 1, at: "1ms", restart: "10ms", disk: Lost),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually validity within 1s"]"#,
    );
    assert_eq!(
        told,
        [
            "1.000ms  node 1 crashed before sending any messages [faults[1]]",
            "3.000ms  node 0 received the request Multicast \"hello\"",
            "3.000ms  #4 from node 0 to node 3 was lost: \"hello\" [network.between[0].loss]",
            "3.000ms  #5 from node 0 to node 4 was corrupted and dropped: \"hello\" [network.between[1].corrupt]",
            "4.000ms  #2 from node 0 to node 1 was dropped because the receiver was down: \"hello\" [faults[1]]",
            "10.000ms  node 1 restarted with an empty disk [faults[1]]",
        ]
    );
}

#[test]
fn explains_relevant_clock_drift() {
    let told = story(
        r#"nodes: 3, protocol: LeaseManager(term: "100ms", margin: "10ms"), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")),
        faults: [Drift(node: 1, ppm: -500000)],
        workload: [(at: "3ms", node: 1, do: Acquire), (at: "4ms", node: 2, do: Acquire)],
        expect: ["always mutual_exclusion"]"#,
    );
    assert_eq!(
        told[..2],
        [
            "0.000ms  the clocks of node 1 drifted by -500000 ppm [faults[0]]",
            "3.000ms  node 1 received the request Acquire",
        ]
    );
}

/// A polling failure detector on a network with only the given fault.
fn suspicion(fault: &str) -> Vec<String> {
    story(&format!(
        r#"seed: 1, nodes: 4, network: (latency: Fixed("1ms")),
        protocol: Swim(period: "1s", timeout: "300ms", proxies: 0, suspicion: "2s", refute: false),
        faults: [{fault}], expect: ["always strong_accuracy"], stop: (at: "20s", when: Never)"#
    ))
}

#[test]
fn explains_dropped_probe() {
    assert_eq!(
        suspicion(r#"Partition(groups: [0, 1], at: "500ms")"#),
        [
            "500.000ms  node 0 was partitioned from node 1 [faults[0]]",
            "1.000s  timer `period` fired on node 0 3 times in a row (last at 3.000s)",
            "2.000s  #17 from node 0 to node 1 was dropped by a partition: Ping{n0#3} [faults[0]]",
            "3.000s  node 0 set timer `suspicion of n1` for 2s",
            "5.000s  timer `suspicion of n1` fired on node 0",
            "5.000s  node 0 delivered Suspect n1",
        ]
    );
}

#[test]
fn explains_late_probe() {
    let late =
        "2.000s  #18 from node 2 to node 1 was not received until 3.002s: Ping{n2#3} [faults[0]]";
    let told = suspicion(r#"Slow(node: 1, processing: Fixed("400ms"), at: "500ms")"#);
    assert!(told.iter().any(|line| line == late), "{told:#?}");
}

/// The last timer to fire is the processing timer, which is not a timeout. The broker had been waiting for an
/// acknowledgment.
#[test]
fn explains_dropped_ack() {
    let told = story(
        r#"nodes: 3, protocol: Queue(visibility: "500ms", work: Fixed("20ms")),
        workload: [(at: "0s", node: 2, do: Publish(key: "bob"))],
        faults: [Partition(groups: [[0, 2], [1]], at: "10ms", heal: "100ms")], expect: ["always no_duplicate_effect"]"#,
    );
    let lost =
        "22.000ms  #4 from node 1 to node 0 was dropped by a partition: Ack{#2.0} [faults[0]]";
    assert!(told.iter().any(|line| line == lost), "{told:#?}");
}

#[test]
fn explanation_reports_end_of_pause() {
    let told = story(
        r#"nodes: 2, network: (latency: Fixed("1ms")), protocol: HeartbeatDetector(every: "1s", timeout: "3s"),
        faults: [Pause(node: 1, at: "5500ms", for: "10s")], expect: ["always strong_accuracy"],
        stop: (at: "30s", when: Never)"#,
    );
    assert_eq!(
        told[4..],
        [
            "5.500s  node 1 was paused from 5.500s to 15.500s [faults[0]]",
            "8.001s  timer `silence of n1` fired on node 0",
            "8.001s  node 0 had received nothing from node 1 since 5.001s",
            "8.001s  node 0 delivered Suspect n1",
        ]
    );
}

#[test]
fn explanation_lists_voters() {
    let told = story(
        r#"nodes: 5, network: (latency: Fixed("1ms")), links: Assumed(Authenticated),
        protocol: AuthenticatedEcho(f: 1, quorum: 2),
        faults: [Byzantine(node: 0, behaviour: [Equivocate(values: ["yes", "no"])])],
        workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
        expect: ["always consistency"]"#,
    );
    assert_eq!(
        told[told.len() - 3..],
        [
            "2.000ms  node 3 received #24 from itself",
            "2.000ms  node 3 had also received the same message from node 0",
            "2.000ms  node 3 delivered \"no\" from n0",
        ]
    );
}

#[test]
fn explains_unanswered_request() {
    let told = story(
        r#"nodes: 3, protocol: LeaseManager(term: "100ms", margin: "10ms"), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")),
        faults: [Crash(node: 0, at: "5500us")],
        workload: [(at: "1ms", node: 1, do: Acquire), (at: "4ms", node: 2, do: Acquire)],
        expect: ["eventually eventual_grant within 1s"]"#,
    );
    assert_eq!(
        told,
        [
            "4.000ms  node 2 received the request Acquire",
            "4.000ms  the last message that node 2 sent was #3 to node 0: Ask 0.1",
            "5.500ms  node 0 crashed after sending 1 message [faults[0]]",
            "no message was ever sent to node 2",
        ]
    );
}

#[test]
fn explains_latency_and_count_failures() {
    let told = story(
        r#"nodes: 3, protocol: EagerMulticast, network: (latency: Fixed("1ms")),
        faults: [Pause(node: 2, at: "2ms", for: "50ms")],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["max(delivery_latency) < 10ms"]"#,
    );
    let last =
        "this was the slowest sample: it took 49ms, including a wait of 49ms until node 2 received";
    assert!(
        told.last().is_some_and(|line| line.starts_with(last)),
        "{told:#?}"
    );
    let told = story(
        r#"nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable),
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))], expect: ["messages < 3"]"#,
    );
    assert_eq!(told, ["Data 6"]);
}

/// For a run that took too long, the explanation gives the last event and where the time was spent.
#[test]
fn a_run_that_took_too_long_has_a_last_event() {
    let told = story(
        r#"nodes: 3, protocol: EagerMulticast, network: (latency: Fixed("1ms")), links: Reliable(rto: "200ms"),
        faults: [Partition(groups: [[0], [1, 2]], at: "0s", heal: "100ms")],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["virtual_time < 100ms"]"#,
    );
    let is_told = |what: &str| told.iter().any(|line| line.contains(what));
    assert!(is_told("was dropped by a partition"), "{told:#?}");
    let last = told.last().map(String::as_str).unwrap_or_default();
    assert!(
        last.starts_with(
            "this was the last event: the run took 206ms, including a wait of 200ms until timer"
        ),
        "{told:#?}"
    );
}

/// An early violation is explained in a run of any length. For an obligation that is never met, the report says that it
/// cannot be explained.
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
    let whole = story(&fields("4GiB", safety));
    assert!(whole.len() > 3, "{whole:#?}");
    assert_eq!(story(&fields("1MiB", safety)), whole);
    let told = story(&fields("1MiB", "virtual_time < 1s"));
    assert!(
        matches!(&told[..], [one] if one.starts_with("no explanation available: ")),
        "{told:#?}"
    );
}

/// Elections and other commands take longer, but they are not the commands that were too slow.
#[test]
fn slowest_command_is_explained_by_own_commit() {
    let told = story(
        r#"nodes: 3, protocol: Raft, network: (latency: Fixed("1ms")),
        faults: [Partition(groups: [[0], [1, 2]], at: "1s", heal: "2s")],
        workload: [
            (at: "500ms", node: 0, do: Append("before")),
            (at: "1100ms", node: 0, do: Append("cut off")),
            (at: "2800ms", node: 0, do: Append("after")),
        ],
        stop: (at: "5s", when: Never),
        expect: ["max(commit_latency) < 500ms"]"#,
    );
    let is_told = |what: &str| told.iter().any(|line| line.contains(what));
    assert!(
        is_told("1.100s  node 0 received the request Append \"cut off\""),
        "{told:#?}"
    );
    let [.., commit, last] = &told[..] else {
        panic!("{told:?}")
    };
    assert!(commit.ends_with(": \"cut off\""), "{told:#?}");
    assert!(
        last.starts_with("this was the slowest sample: it took "),
        "{told:#?}"
    );
}

#[test]
fn explains_backlog_by_consumer_crash() {
    let told = story(
        r#"nodes: 3, protocol: Queue(work: Fixed("1ms"), visibility: "10s"), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 1, at: "105ms", for: "1s")],
        workload: [(every: "10ms", count: 50, node: 2, do: Publish)],
        expect: ["max(depth) <= 10"]"#,
    );
    assert_eq!(
        told,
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
    let told = story(
        r#"nodes: 6, protocol: InSyncReplicas(brokers: 3, session: "200ms", lag_max: "400ms", retry: "100ms"),
        network: (latency: Uniform("1ms", "5ms")),
        faults: [Crash(node: 1, at: "400ms")],
        workload: [(every: "20ms", from: "100ms", count: 60, node: 5, do: Publish(key: "ann"))],
        expect: ["always key_order"], stop: (at: "2500ms", when: Never)"#,
    );
    assert_eq!(
        told[..4],
        [
            "400.000ms  node 1 crashed after sending 120 messages [faults[0]]",
            "420.000ms  node 5 received the request Publish \"ann\"",
            "420.000ms  node 5 delivered #5.16 published",
            "424.216ms  #310 from node 5 to node 1 was dropped because the receiver was down: Publish{#5.16 \"ann\"} (and 1 more like it) [faults[0]]",
        ]
    );
}

/// The consumer acknowledges the message and crashes before processing it.
#[test]
fn lost_message_is_traced_to_last_holder() {
    let told = story(
        r#"nodes: 3, protocol: Queue(work: Fixed("20ms"), acknowledge: OnReceipt), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 1, at: "10ms", for: "1s")],
        workload: [(at: "0ms", node: 2, do: Publish)],
        expect: ["eventually no_lost_message within 1s"]"#,
    );
    let last = told.len().saturating_sub(4);
    assert_eq!(
        told[last..],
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
    let told = story(
        r#"nodes: 3, protocol: Queue(queues: [(name: "jobs")]), network: (latency: Fixed("1ms")),
        workload: [(at: "0ms", node: 2, do: Publish(key: "job"))],
        expect: ["eventually no_lost_message within 1s"]"#,
    );
    let marked = "1.000ms  node 0 recorded the mark unroutable".to_owned();
    assert!(told.contains(&marked), "{told:?}");
}

#[test]
fn a_membership_change_is_named_when_a_command_is_never_committed() {
    let told = story(
        r#"nodes: 2, protocol: Raft, stop: (at: "4s", when: Never),
        workload: [(at: "0s", node: 0, do: Remove(1)), (at: "2s", node: 1, do: Append("x"))],
        expect: ["eventually no_lost_command within 1s"]"#,
    )
    .join("\n");
    assert!(told.contains("appended a membership change"), "{told}");
}

#[test]
fn an_idle_fault_does_not_clear_the_one_that_fired() {
    let lines = story(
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
