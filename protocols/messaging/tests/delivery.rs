//! Scenario-level tests of producers, brokers and consumers.

use builtin::builtin_registry;
use format::{Overrides, Sources, read};
use run::{RunOptions, Verdict, evaluate};

/// Returns the diagnostics for a 5-node scenario that sends a publish request to `node`.
fn publish_diagnostics(protocol: &str, node: u32) -> Vec<String> {
    let text = format!(
        "Scenario(name: \"roles\", nodes: 5, protocol: {protocol}, workload: [(at: \"1ms\", node: \
         {node}, do: Publish)])"
    );
    let mut sources = Sources::new();
    let file = sources.add("roles.ron", text);
    let entries = builtin_registry().entries();
    let parsed = read(&sources, file, &Overrides::default(), entries);
    let diagnostics = parsed.diagnostics.iter();
    diagnostics.map(|diagnostic| format!("{}: {}", diagnostic.title, diagnostic.label)).collect()
}

#[test]
fn request_to_wrong_role_lists_node_roles() {
    assert_eq!(publish_diagnostics("Queue(consumers: 2)", 3), [""; 0]);
    assert_eq!(
        publish_diagnostics("Queue(consumers: 2)", 1),
        ["this workload entry never runs: node 0 is a broker, nodes 1 and 2 are consumers, \
             nodes 3 and 4 are producers; only producers accept requests"]
    );
    assert_eq!(
        publish_diagnostics("PartitionedLog(consumers: 4)", 3),
        ["this workload entry never runs: node 0 is a broker, nodes 1 to 4 are consumers; none \
             of them accepts requests"]
    );
    assert_eq!(
        publish_diagnostics("Queue(consumers: 5)", 3),
        ["`consumers` requires 5 nodes, but the cluster has only 4 in addition to the broker: \
             node 0 is the broker"]
    );
}

/// Returns the diagnostics and help text for a 5-node scenario that sends `operation` to the last
/// node.
fn request_diagnostics(protocol: &str, operation: &str) -> Vec<String> {
    let text = format!(
        "Scenario(name: \"names\", nodes: 5, protocol: {protocol}, workload: [(at: \"1ms\", node: \
         4, do: {operation})])"
    );
    let mut sources = Sources::new();
    let file = sources.add("names.ron", text.as_str());
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let diagnostics = parsed.diagnostics.iter().map(|diagnostic| {
        let snippet = &text[diagnostic.span.range()];
        let help = diagnostic.help.as_ref();
        let help = help.map_or(String::new(), |(help, _)| format!("; {help}"));
        format!("{snippet}: {}{help}", diagnostic.title)
    });
    diagnostics.collect()
}

#[test]
fn request_must_name_existing_destination() {
    let queue = "Queue(queues: [(name: \"jobs\"), (name: \"replies\", requester: 4)], exchanges: \
        [(name: \"orders\")])";
    let valid_request = r#"Publish(exchange: "orders", reply_to: "replies")"#;
    assert_eq!(request_diagnostics(queue, valid_request), [""; 0]);
    assert_eq!(
        request_diagnostics(queue, r#"Publish(exchange: "ordres")"#),
        ["exchange: \"ordres\": no exchange is named `ordres`; did you mean `orders`?"]
    );
    assert_eq!(
        request_diagnostics(queue, r#"Change(key: "jobs", reply_to: "reply")"#),
        ["reply_to: \"reply\": no queue is named `reply`; did you mean `replies`?"]
    );
    assert_eq!(
        request_diagnostics("Queue", r#"Publish(exchange: "orders")"#),
        ["exchange: \"orders\": no exchange is named `orders`"]
    );
    assert_eq!(
        request_diagnostics("PartitionedLog", r#"Publish(key: "ann", reply_to: "replies")"#),
        ["reply_to: \"replies\": a log does not support `reply_to`"]
    );
}

#[test]
fn emitted_events_must_not_form_a_cycle() {
    let diagnostics = |key: &str| {
        let queues = format!(
            r#"(name: "a", emits: (key: "b")), (name: "b", emits: (key: "{key}")), (name: "c")"#
        );
        request_diagnostics(&format!("Queue(queues: [{queues}])"), "Publish")
    };
    assert_eq!(diagnostics("c"), [""; 0]);
    assert_eq!(
        diagnostics("a"),
        ["\"b\": the events of `a` form an endless cycle; declare a separate queue for each kind \
            of event that a service handles"]
    );
}

/// The first broker reports that a message moved to another queue, and crashes before its mirror
/// learns of the move.
#[test]
fn mirror_reports_message_locations() {
    let text = r#"Scenario(name: "letters", nodes: 6, network: (latency: Uniform(min: "1ms", max: "5ms")),
        protocol: Queue(
            queues: [(name: "jobs", consumers: 2, dead_letters: "later"), (name: "later")],
            attempts: 1, failure: 0.5, durability: AtReplica, prefetch: 2, visibility: "500ms", processing: Fixed("5ms"), retry_every: "100ms",
        ),
        workload: [(every: "2ms", count: 100, node: 5, do: Publish(key: "jobs"))],
        faults: [Crash(node: 0, at: "150ms")],
        expect: ["eventually no_lost_message within 5s"], stop: (at: "30s", when: Quiescent))"#;
    let mut sources = Sources::new();
    let file = sources.add("letters.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let mut scenario = parsed.scenario.expect("the scenario should be valid");
    for seed in 1..=20 {
        scenario.environment.seed = seed;
        let run = evaluate(&scenario, RunOptions::default());
        assert_eq!(run.verdict, Verdict::Pass, "{seed}: {:?}", run.assertions);
    }
}

/// A consumer with zero processing time never buffers a message. It must still report a buffer size
/// of 0, so that the metric has a value.
#[test]
fn empty_buffer_has_a_metric_value() {
    let text = r#"Scenario(name: "idle", nodes: 3, protocol: Queue,
        workload: [(every: "500ms", count: 6, node: 2, do: Publish)],
        expect: ["max(buffer) between 1s and 2s <= 0"])"#;
    let mut sources = Sources::new();
    let file = sources.add("idle.ron", text);
    let entries = builtin_registry().entries();
    let parsed = read(&sources, file, &Overrides::default(), entries);
    let scenario = parsed.scenario.expect("the scenario should be valid");
    let run = evaluate(&scenario, RunOptions::default());
    assert_eq!(run.verdict, Verdict::Pass, "{:?}", run.assertions);
}
