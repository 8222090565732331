//! Explanations show the steps that lead to a violation. `reports.rs` checks their rules on generated
//! runs.

use builtin::builtin_registry;
use format::Sources;
use run::report::{Form, RunReport, TextOptions};
use run::{RunOptions, run};

/// Runs a scenario with the given `fields`, and returns its report.
pub fn report(fields: &str) -> RunReport {
    let text = format!("Scenario(name: \"story\", {fields})");
    let scenario = run::testing::parse(builtin_registry(), &text);
    let mut sources = Sources::new();
    sources.add("story.ron", text);
    RunReport::new(&sources, &scenario, &run(&scenario, RunOptions::default()))
}

/// Returns the lines of a report from its first violation up to its verdict, without blank ones.
fn explain_in(form: Form, fields: &str) -> Vec<String> {
    let text = report(fields).render(TextOptions { form: Some(form), ..TextOptions::default() });
    let lines = text.lines().skip_while(|it| !it.starts_with('✘')).filter(|it| !it.is_empty());
    let mut lines = Vec::from_iter(lines.map(str::to_owned));
    assert!(lines.pop().is_some(), "the run should violate an assertion:\n{text}");
    lines
}

fn explain(fields: &str) -> Vec<String> {
    explain_in(Form::Short, fields)
}

#[test]
fn explains_loss_by_partition() {
    insta::assert_snapshot!(explain(
        r#"nodes: 5, protocol: EagerMulticast, links: Weaker(FairLoss), network: (latency: Fixed("1ms")),
        faults: [
            Crash(node: 4, at: "9s"),
            Crash(node: 3, at: "80ms", until: "90ms"),
            Partition(groups: [[0, 1], [2, 3, 4]], at: "2ms", until: "50ms"),
            Isolate(node: 1, at: "60ms", until: "70ms"),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually agreement within 1s"]"#).join("\n"));
}

#[test]
fn explains_messages_held_until_heal() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable), network: (latency: Fixed("1ms")),
        faults: [
            Isolate(node: 2, at: "2ms"),
            Pause(node: 1, at: "3500us", for: "2ms"),
            Pause(node: 0, at: "1s", for: "2ms"),
            Step(node: 1, at: "2ms", by: "-1s"),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually agreement within 1s"]"#).join("\n"));
}

#[test]
fn explains_state_lost_in_restart() {
    insta::assert_snapshot!(
        explain(
            r#"nodes: 2, protocol: ReliableLink,
        network: (latency: Fixed("1ms"), between: [(from: 1, to: 0, loss: 1)]),
        faults: [Crash(node: 1, at: "4500us", until: "6ms"), Crash(node: 0, at: "300ms")],
        workload: [(at: "3ms", node: 0, do: Send(1, "hello"))],
        expect: ["always no_duplication"]"#
        )
        .join("\n")
    );
}

/// The producer persists its change and crashes before publishing it.
#[test]
fn explanation_starting_at_restart_mentions_crash() {
    insta::assert_snapshot!(
        explain(
            r#"nodes: 3, protocol: Queue(publishing: StateFirst), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 2, when: AfterWrites(0), for: "10ms")],
        workload: [(at: "0s", node: 2, do: Change(key: "order"))],
        expect: ["eventually no_lost_event within 1s"]"#
        )
        .join("\n")
    );
}

/// A message that waits in a queue is not caused by the messages ahead of it.
#[test]
fn buffered_message_has_own_causal_chain() {
    insta::assert_snapshot!(
        explain(
            r#"nodes: 4, network: (latency: Fixed("1ms")),
        protocol: Queue(consumers: 2, visibility: "50ms", processing: Fixed("20ms")),
        workload: [(every: "1ms", count: 5, node: 3, do: Publish)],
        expect: ["always no_duplicate_effect"]"#
        )
        .join("\n")
    );
}

#[test]
fn explains_equivocation() {
    insta::assert_snapshot!(explain(
        r#"nodes: 4, protocol: EagerMulticast, network: (latency: Fixed("1ms")), links: Assumed(Reliable),
        faults: [
            Byzantine(node: 0, behavior: [Equivocate(kinds: ["Data"], values: ["yes", "no"])]),
            Pause(node: 1, at: "50ms", for: "1s"),
        ],
        workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
        expect: ["eventually agreement within 1s"]"#).join("\n"));
}

#[test]
fn explanation_names_the_forger() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: BestEffortMulticast, links: Weaker(FairLoss), network: (latency: Fixed("1ms")),
        faults: [Byzantine(node: 2, behavior: [Forge(sender: 1)])],
        workload: [(at: "3ms", node: 2, do: Multicast("hello"))],
        expect: ["always no_creation"]"#).join("\n"));
}

#[test]
fn explains_every_loss_reason() {
    insta::assert_snapshot!(explain(
        r#"nodes: 5, protocol: BestEffortMulticast, links: Weaker(FairLoss),
        network: (latency: Fixed("1ms"), between: [(from: 0, to: 3, loss: 1), (from: 0, to: 4, corrupt: 1)]),
        faults: [
            Omission(node: 2, receive: 1, at: "1ms", for: "1s"),
            Crash(node: 1, at: "1ms", until: "10ms", disk: Lost),
        ],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["eventually validity within 1s"]"#).join("\n"));
}

#[test]
fn explains_relevant_clock_drift() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: LeaseManager(term: "100ms", margin: "10ms"), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")),
        faults: [Drift(node: 1, ppm: -500000)],
        workload: [(at: "3ms", node: 1, do: Acquire), (at: "4ms", node: 2, do: Acquire)],
        expect: ["always mutual_exclusion"]"#).join("\n"));
}

/// Explains a false suspicion by SWIM in a run with only the given fault.
fn explain_suspicion(fault: &str) -> Vec<String> {
    explain(&format!(
        r#"seed: 1, nodes: 4, network: (latency: Fixed("1ms")),
        protocol: Swim(every: "1s", timeout: "300ms", proxies: 0, suspicion_timeout: "2s", bug: NeverRefutes),
        faults: [{fault}], expect: ["always strong_accuracy"], stop: (at: "20s", when: Never)"#
    ))
}

#[test]
fn explains_dropped_probe() {
    insta::assert_snapshot!(
        explain_suspicion(r#"Partition(groups: [0, 1], at: "500ms")"#).join("\n")
    );
}

#[test]
fn explains_late_probe() {
    insta::assert_snapshot!(
        explain_suspicion(r#"Slow(node: 1, processing: Fixed("400ms"), at: "500ms")"#).join("\n")
    );
}

/// The explanation mentions the dropped acknowledgment that the broker was waiting for, even though
/// the last timer to fire is a processing timer rather than a timeout.
#[test]
fn explains_dropped_ack() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: Queue(visibility: "500ms", processing: Fixed("20ms")),
        workload: [(at: "0s", node: 2, do: Publish(key: "bob"))],
        faults: [Partition(groups: [[0, 2], [1]], at: "10ms", until: "100ms")], expect: ["always no_duplicate_effect"]"#).join("\n"));
}

#[test]
fn explanation_reports_end_of_pause() {
    insta::assert_snapshot!(explain(
        r#"nodes: 2, network: (latency: Fixed("1ms")), protocol: HeartbeatDetector(every: "1s", timeout: "3s"),
        faults: [Pause(node: 1, at: "5500ms", for: "10s")], expect: ["always strong_accuracy"],
        stop: (at: "30s", when: Never)"#).join("\n"));
}

#[test]
fn explanation_lists_voters() {
    insta::assert_snapshot!(
        explain(
            r#"nodes: 5, network: (latency: Fixed("1ms")), links: Assumed(Authenticated),
        protocol: AuthenticatedEcho(f: 1, quorum: 2),
        faults: [Byzantine(node: 0, behavior: [Equivocate(values: ["yes", "no"])])],
        workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
        expect: ["always consistency"]"#
        )
        .join("\n")
    );
}

#[test]
fn explains_unanswered_request() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: LeaseManager(term: "100ms", margin: "10ms"), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")),
        faults: [Crash(node: 0, at: "5500us")],
        workload: [(at: "1ms", node: 1, do: Acquire), (at: "4ms", node: 2, do: Acquire)],
        expect: ["eventually eventual_grant within 1s"]"#).join("\n"));
}

#[test]
fn explains_latency_and_count_failures() {
    let explanation = explain(
        r#"nodes: 3, protocol: EagerMulticast, network: (latency: Fixed("1ms")),
        faults: [Pause(node: 2, at: "2ms", for: "50ms")],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["max(delivery_latency) < 10ms"]"#,
    );
    insta::assert_snapshot!(explanation.join("\n"));
    let explanation = explain(
        r#"nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable),
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))], expect: ["messages < 3"]"#,
    );
    assert_eq!(explanation, ["✘ messages < 3 (line 2)", "  6 is not < 3", "  Data 6"]);
}

/// For a run that took too long, the explanation gives the last event and where the time was spent.
#[test]
fn explains_slow_run_by_its_last_event() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: EagerMulticast, network: (latency: Fixed("1ms")), links: Reliable(rto: "200ms"),
        faults: [Partition(groups: [[0], [1, 2]], at: "0s", until: "100ms")],
        workload: [(at: "3ms", node: 0, do: Multicast("hello"))],
        expect: ["virtual_time < 100ms"]"#).join("\n"));
}

/// An early violation is explained even if the run is too long to record in full. If the violation
/// occurs after the recording has reached the memory limit, the report states that no explanation
/// is available.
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
    assert!(explanation.iter().any(|it| it.contains("the steps are omitted")), "{explanation:#?}");
}

/// The explanation follows the slowest command, and not an election or another command.
#[test]
fn slowest_command_is_explained_by_own_commit() {
    insta::assert_snapshot!(
        explain(
            r#"nodes: 3, protocol: Raft, network: (latency: Fixed("1ms")),
        faults: [Partition(groups: [[0], [1, 2]], at: "1s", until: "2s")],
        workload: [
            (at: "500ms", node: 0, do: Append("before")),
            (at: "1100ms", node: 0, do: Append("cut off")),
            (at: "2800ms", node: 0, do: Append("after")),
        ],
        stop: (at: "5s", when: Never),
        expect: ["max(commit_latency) < 500ms"]"#
        )
        .join("\n")
    );
}

#[test]
fn explains_backlog_by_consumer_crash() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: Queue(processing: Fixed("1ms"), visibility: "10s"), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 1, at: "105ms", for: "1s")],
        workload: [(every: "10ms", count: 50, node: 2, do: Publish)],
        expect: ["max(depth) <= 10"]"#).join("\n"));
}

#[test]
fn explains_reordering_by_leader_crash() {
    insta::assert_snapshot!(explain(
        r#"nodes: 6, protocol: InSyncReplicas(brokers: 3, partitions: 1, session: "200ms", lag_max: "400ms", retry_every: "100ms"),
        network: (latency: Uniform(min: "1ms", max: "5ms")),
        faults: [Crash(node: 1, at: "400ms")],
        workload: [(every: "20ms", at: "100ms", count: 60, node: 5, do: Publish(key: "ann"))],
        expect: ["always key_order"], stop: (at: "2500ms", when: Never)"#).join("\n"));
}

/// The consumer acknowledges the message and crashes before processing it.
#[test]
fn lost_message_is_traced_to_last_holder() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: Queue(processing: Fixed("20ms"), acknowledge: OnReceipt), network: (latency: Fixed("1ms")),
        faults: [Crash(node: 1, at: "10ms", for: "1s")],
        workload: [(at: "0ms", node: 2, do: Publish)],
        expect: ["eventually no_lost_message within 1s"]"#).join("\n"));
}

#[test]
fn explains_unroutable_message() {
    insta::assert_snapshot!(explain(
        r#"nodes: 3, protocol: Queue(queues: [(name: "jobs")]), network: (latency: Fixed("1ms")),
        workload: [(at: "0ms", node: 2, do: Publish(key: "job"))],
        expect: ["eventually no_lost_message within 1s"]"#).join("\n"));
}

#[test]
fn explains_uncommitted_command_by_membership_change() {
    let explanation = explain_in(
        Form::Long,
        r#"nodes: 2, protocol: Raft, stop: (at: "4s", when: Never),
        workload: [(at: "0s", node: 0, do: Remove(1)), (at: "2s", node: 1, do: Append("x"))],
        expect: ["eventually no_lost_command within 1s"]"#,
    )
    .join("\n");
    assert!(explanation.contains("request Remove"), "{explanation}");
}

#[test]
fn redundant_fault_does_not_hide_the_fault_that_fired() {
    let lines = explain(
        r#"nodes: 2, protocol: BestEffortMulticast, links: Weaker(FairLoss),
        workload: [(at: "10ms", node: 0, do: Multicast("x"))],
        faults: [Isolate(node: 1, at: "0s", for: "1s"), Isolate(node: 1, at: "1ms", for: "1s")],
        expect: ["eventually validity within 3s"]"#,
    );
    assert!(lines.iter().any(|line| line.contains("dropped (partition)")), "{lines:#?}");
}

#[test]
fn a_fault_that_another_can_replace_is_not_called_necessary() {
    let text = explain(
        r#"nodes: 3, protocol: BestEffortMulticast, links: Weaker(FairLoss),
        workload: [(at: "10ms", node: 0, do: Multicast("x"))],
        faults: [Isolate(node: 1, at: "0s", for: "1s"), Isolate(node: 2, at: "0s", for: "1s")],
        expect: ["eventually validity within 3s"]"#,
    )
    .join("\n");
    assert!(text.contains("other faults would cause it") && !text.contains("needs"), "{text}");
}

#[test]
fn a_missed_quorum_is_explained_by_a_withheld_message() {
    for seed in 0..10 {
        let steps = explain(&format!(
            r#"seed: {seed}, nodes: 4, protocol: AuthenticatedEcho(f: 1), links: Assumed(Authenticated),
            network: (latency: Uniform(min: "1ms", max: "5ms")),
            faults: [Byzantine(node: 0, behavior: [Silent(to: [1])])],
            workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
            expect: ["eventually totality within 1s"]"#
        ));
        let withheld = steps.iter().find(|it| it.contains("marks byzantine_silent"));
        assert!(withheld.is_some_and(|it| it.contains("n0  request")), "{steps:#?}");
    }
}

#[test]
fn rows_do_not_depend_on_the_text_of_a_payload() {
    let rows = |account: &str| {
        let lines = explain(&format!(
            r#"nodes: 3, network: (latency: Fixed("5ms")), protocol: RetryRpc(timeout: "50ms", retries: 3, idempotency: Off),
            workload: [(at: "1ms", node: 1, do: Call(Deposit("ann", 10))), (every: "9ms", at: "1ms", until: "60ms", node: 2, do: Call(Balance("{account}")))],
            faults: [OneWay(from: 0, to: 1, at: "0s", until: "30ms")], expect: ["always at_most_once_effect"]"#
        ));
        lines.join("\n").replace(&format!("\"{account}\""), "account")
    };
    assert_eq!(rows("Ack{#1}"), rows("bob"));
}

/// The same violation on every reliable link has the protocol's messages, and no frames.
#[test]
fn reliable_links_are_hidden() {
    for links in ["Assumed(Reliable)", "Reliable", "Fifo", "Authenticated", "Tcp"] {
        let text = explain(&format!(
            r#"nodes: 3, protocol: BestEffortMulticast, links: {links},
                faults: [Isolate(node: 2, at: "0s")], workload: [(at: "1ms", node: 0,
                do: Multicast("x"))], expect: ["eventually validity within 1s"],
                stop: (at: "2s")"#
        ))
        .join("\n");
        assert!(
            text.contains("sends \"x\" to n1, n2") && text.contains("· \"x\" to n2: "),
            "{links}: {text}"
        );
        for word in ["Ack", "Msg", "Syn", "retransmit"] {
            assert!(!text.contains(word), "{links}: {text}");
        }
    }
}

#[test]
fn slow_call_shows_all_attempts_and_no_other_call() {
    let lines = explain(
        r#"nodes: 3, protocol: RetryRpc(timeout: "20ms", retries: 5), network: (latency: Fixed("1ms")),
        faults: [Isolate(node: 1, at: "0s", until: "50ms")], expect: ["max(call_latency) < 10ms"],
        workload: [(at: "1ms", node: 1, do: Call(Read)), (every: "3ms", count: 30, node: 2, do: Call(Read))]"#,
    );
    assert!(
        lines.iter().filter(|it| it.contains("sends Request{#1.1")).count() >= 3
            && !lines.concat().contains("#2."),
        "{lines:#?}"
    );
}

#[test]
fn only_the_doubled_bottleneck_meets_the_bound() {
    for (pool, cores, bottleneck) in
        [(1, 4, "the db pool of web from 1 to 2"), (9, 1, "the cores of db from 1 to 2")]
    {
        let lines = explain(&format!(
            r#"services: {{"web": (calls: {{"db": [Pool({pool})]}}, on: {{"get": [Call("db.get")]}}), "db": (cores: {cores}, on: {{"get": [Cpu("30ms")]}})}},
            workload: [(every: "20ms", count: 15, do: Call("web.get"))], expect: ["max(call_latency) < 60ms"]"#
        ));
        let doubled = Vec::from_iter(lines.iter().filter(|it| it.contains("doubling")));
        assert!(
            doubled.len() == 1 && doubled[0].contains(&format!("doubling {bottleneck} meets")),
            "{lines:#?}"
        );
    }
}

/// Every message that is received has a row that sends it, wherever a crash interrupts the
/// multicast.
#[test]
fn an_interrupted_step_shows_the_messages_that_it_sent() {
    for (links, sends) in ["Assumed(Reliable)", "Reliable", "Fifo", "Logged"]
        .into_iter()
        .flat_map(|it| [(it, 1), (it, 3)])
    {
        let lines = explain(&format!(
            r#"nodes: 5, protocol: BestEffortMulticast, links: {links}, faults: [Crash(node: 0, when: AfterSends({sends}))],
            workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["eventually agreement within 1s"]"#
        ));
        let request = lines.iter().find(|it| it.contains("sends \"x\"")).unwrap();
        assert!(
            (1..5).all(|node| request.contains(&format!(" n{node}")) == (node <= sends)),
            "{links}: {lines:#?}"
        );
    }
}

#[test]
fn slow_call_lists_the_attempt_that_crashed_and_folds_the_equal_ones() {
    for (crash_ms, ttl) in [(1100, 10), (1300, 20), (1010, 30)] {
        let text = explain(&format!(
            r#"services: {{
                "client": (calls: {{"api": [Retry(retries: 100, backoff: Constant(wait: "1s", jitter: Off)), Timeout("1s")]}}),
                "api": (on: {{"pay": [Idempotent(in: "keys", ttl: "{ttl}s", run: [Io("400ms")])]}}),
                "keys": (store: Lru(10)),
            }},
            workload: [(at: "1s", do: Call(endpoint: "api.pay"))],
            faults: [Crash(node: "api", at: "{crash_ms}ms", for: "100ms")], expect: ["max(call_latency) <= 5s"]"#
        ));
        let attempts =
            Vec::from_iter(text.iter().map(|it| it.trim()).filter(|it| it.starts_with("attempt")));
        let [first, second, folded, last] = attempts[..] else { panic!("{text:#?}") };
        assert!(first.starts_with("attempt 1 at 1.000s, api: crashed"), "{text:#?}");
        assert!(second.contains("failed") && last.contains("api: ok"), "{text:#?}");
        assert!(folded.starts_with(&format!("attempts 3 to {}", ttl - 1)), "{text:#?}");
    }
}

/// The reference is the trace: only the channel from node 0 to node 2 is slow.
#[test]
fn the_late_message_is_the_one_that_a_fault_delayed() {
    for delay in [20, 100, 900] {
        let report = report(&format!(
            r#"nodes: 4, protocol: BestEffortMulticast, faults: [Degrade(from: 0, to: 2, delay: {delay}ms)],
            workload: [(at: 1ms, node: 0, do: Multicast("question")), (at: 10ms, node: 1, do: Multicast("answer"))],
            expect: ["always causal_order"]"#
        ));
        let explanation = report.explanation.as_ref().expect("the run should fail");
        let late = explanation.short.rows.iter().find(|it| it.event == explanation.late_event);
        let late = late.expect("the late message should have a row");
        assert_eq!(
            (late.at_ns / 1_000_000, late.node.as_deref(), late.text.as_str()),
            (delay + 2, Some("n2"), r#"gets "question" from n0"#)
        );
    }
}

#[test]
fn a_run_of_up_to_80_steps_is_shown_whole() {
    for (nodes, count) in [(3, 5), (3, 14), (5, 15), (4, 19), (4, 21), (6, 30)] {
        let report = report(&format!(
            r#"nodes: {nodes}, protocol: BestEffortMulticast, links: Assumed(Reliable),
            workload: [(every: 10ms, count: {count}, node: 0, do: Multicast("m")), (at: 1s, node: 1, do: Multicast("last"))],
            faults: [Crash(1, when: AfterSends(1))], expect: ["eventually agreement within 1s"]"#
        ));
        let explanation = report.explanation.expect("the run should fail");
        let shown = explanation.default_excerpt().shown_steps;
        assert_eq!(
            shown == explanation.total_steps,
            explanation.total_steps <= 80,
            "{nodes}, {count}"
        );
    }
}

#[test]
fn no_message_is_late_unless_a_fault_delayed_it() {
    let late = (0..40).filter_map(|seed| {
        let report = report(&format!(
            r#"seed: {seed}, nodes: 3, protocol: BestEffortMulticast, network: (latency: Uniform(1ms, 50ms)),
            workload: [(every: 5ms, count: 5, node: All, do: Multicast("m"))], expect: ["always fifo_order"]"#
        ));
        Some(report.explanation?.late_event)
    });
    let late = Vec::from_iter(late);
    assert!(late.len() > 30 && late.iter().all(Option::is_none), "{late:?}");
}

#[test]
fn a_stale_read_cites_its_write_while_another_call_is_open() {
    let report = report(
        r#"nodes: 3, protocol: QuorumRegister(read: 1, write: 2, write_back: false),
        workload: [(at: 0s, node: 0, do: Write("a")), (at: 20ms, node: 2, do: Write("b")), (at: 30ms, node: 1, do: Read)],
        faults: [Isolate(1, at: 0s), Isolate(2, at: 15ms)], expect: ["always linearizability"]"#,
    );
    let rows = report.explanation.expect("the run should fail").short.rows;
    let conflict =
        rows.iter().find(|it| it.label.as_deref() == Some("the violation conflicts with this"));
    assert_eq!(conflict.and_then(|it| it.node.as_deref()), Some("n0"), "{rows:#?}");
}
