//! Tests the periodic metrics that a run writes.

use std::fs;
use std::path::Path;

use serde_json::Value;
use udp::stats::LoopStats;

use super::library::UntimedScenario;
use super::workspace::TestWorkspace;

/// Reads a metrics file and returns each line with its counters.
fn read_metrics(path: &Path) -> Vec<(Value, LoopStats)> {
    let text = fs::read_to_string(path).expect("the file should be readable");
    assert!(text.ends_with('\n'), "the file should end with a complete line");
    let lines = text.lines().map(|line| {
        let line: Value = serde_json::from_str(line).expect("each line should be JSON");
        let counts = serde_json::from_value(line["counts"].clone());
        (line, counts.expect("each line should have valid counters"))
    });
    lines.collect()
}

/// Checks that each line is consistent and that no counter decreases.
fn assert_consistent(lines: &[(Value, LoopStats)]) {
    assert!(!lines.is_empty());
    for (line, counts) in lines {
        assert_eq!(counts.violated_invariant(), None, "{line}");
        let messages = &counts.messages;
        let rejected = [
            messages.not_local,
            messages.unknown_sender,
            messages.delay_too_long,
            messages.malformed,
            messages.inbox_full,
        ];
        let accounted = messages.accepted + rejected.iter().sum::<u64>();
        assert_eq!(messages.received, accounted, "{line}");
        assert!(line["memory_bytes"].as_u64() > Some(0), "{line}");
    }
    let series = |pick: fn(&(Value, LoopStats)) -> u64| lines.iter().map(pick).collect::<Vec<_>>();
    for counter in [
        series(|(line, _)| line["at_ns"].as_u64().unwrap_or_default()),
        series(|(line, _)| line["messages"].as_u64().unwrap_or_default()),
        series(|(_, counts)| counts.sockets.received),
        series(|(_, counts)| counts.messages.sent),
    ] {
        assert!(counter.is_sorted(), "{counter:?}");
    }
}

/// A run of more than a second writes several lines, and the last one matches its result.
#[test]
fn metrics_are_consistent() {
    let workspace = TestWorkspace::new();
    let arguments = [
        "scenarios/library/links/stubborn.ron",
        "--set",
        r#"stop.at="1200ms""#,
        "--set",
        r#"expect=["always no_creation"]"#,
    ];
    let (code, run) = workspace.run_udp_json(&arguments);
    assert_eq!(code, Some(0), "{run}");
    let lines = read_metrics(&workspace.latest_path("all.metrics.jsonl"));
    assert!(lines.len() >= 2, "too few lines: {}", lines.len());
    assert_consistent(&lines);
    let (last, _) = &lines[lines.len() - 1];
    assert_eq!(last["counts"], run["udp"]["datagrams"][0]);
    for name in ["messages", "received", "indications", "writes"] {
        assert_eq!(last[name], run["metrics"][name], "{name}");
    }
}

/// Each process writes its own metrics. Nothing is lost here, so the sent and received totals
/// match.
#[test]
fn per_process_metrics_sum_to_run_totals() {
    let workspace = TestWorkspace::new();
    let scenario = UntimedScenario::named("multicast/eager.ron");
    let run = scenario.assert_passes(&workspace, &["-p", "n=4", "--processes"]);
    let mut messages = 0;
    let mut sent = 0;
    let mut received = 0;
    for node in 0..4 {
        let lines = read_metrics(&workspace.latest_path(&format!("n{node}.metrics.jsonl")));
        assert_consistent(&lines);
        let (last, counts) = &lines[lines.len() - 1];
        messages += last["messages"].as_u64().expect("`messages` should be a number");
        sent += counts.messages.sent;
        received += counts.messages.received;
    }
    assert_eq!(Some(messages), run["metrics"]["messages"].as_u64());
    assert_eq!((sent, received), (messages, messages));
}

/// Anti-entropy sends nothing before its first request, and never stops afterward.
#[test]
fn a_cost_per_request_never_includes_endless_traffic() {
    let workspace = TestWorkspace::new();
    for (protocol, has_cost) in [("AntiEntropy(every: 20ms)", false), ("BestEffortMulticast", true)]
    {
        let scenario = format!(
            r#"(name: "s", nodes: 3, protocol: {protocol}, stop: (at: 500ms, when: Never),
            workload: [(at: 1ms, node: 0, do: Multicast("x"))],
            expect: ["messages_per_request >= 0", "bytes_per_request >= 0"])"#
        );
        workspace.write("s.ron", &scenario);
        let (_, run) = workspace.run_udp_json(&["s.ron"]);
        for metric in ["messages_per_request", "bytes_per_request"] {
            assert_eq!(run["metrics"][metric].is_number(), has_cost, "{run}");
        }
    }
}

/// In a burst, messages share datagrams, which only a real run knows.
#[test]
fn the_metric_bytes_agrees_with_the_datagrams() {
    let multicasts = |protocol: &str, schedule: &str| {
        format!(r#"protocol: {protocol}, workload: [({schedule}, node: All, do: Multicast("m"))]"#)
    };
    let spaced = "at: 1ms, every: 30ms, count: 3";
    let cases = [
        (multicasts("CausalMulticast(over: BestEffort)", spaced), 12, true),
        (multicasts("BestEffortMulticast", spaced), 3, true),
        (multicasts("BestEffortMulticast", &format!("{spaced}, size: 5000B")), 3, true),
        (
            multicasts("BestEffortMulticast, links: Encrypted", "at: 1ms, every: 5ms, count: 40"),
            2,
            false,
        ),
        (multicasts("EagerMulticast", "at: 1ms, every: 1us, count: 50"), 4, false),
    ];
    for (fields, nodes, has_separate_datagrams) in cases {
        let workspace = TestWorkspace::new();
        workspace.write("s.ron", &format!(r#"(name: "s", nodes: {nodes}, {fields})"#));
        let per_message = |run: &Value| {
            run["metrics"]["bytes"].as_f64().unwrap() / run["metrics"]["messages"].as_f64().unwrap()
        };
        let simulated = per_message(&workspace.run(&["run", "s.ron", "--json"]).first_run());
        let real = workspace.run(&["udp", "run", "s.ron", "--json"]).first_run();
        let counters = std::fs::read_to_string(workspace.latest_path("all.metrics.jsonl")).unwrap();
        let last: Value = serde_json::from_str(counters.lines().last().unwrap()).unwrap();
        let sent = last["counts"]["sockets"]["bytes_sent"].as_f64().unwrap();
        let ratio = real["metrics"]["bytes"].as_f64().unwrap() / sent;
        assert!((ratio - 1.0).abs() <= 0.1, "{fields}: {ratio}");
        let counted = simulated * last["counts"]["messages"]["sent"].as_f64().unwrap();
        let datagrams = last["counts"]["sockets"]["sent"].as_f64().unwrap();
        // A busy host also merges messages.
        let is_separate = has_separate_datagrams
            && datagrams >= 0.9 * last["counts"]["messages"]["sent"].as_f64().unwrap();
        assert!(!is_separate || (counted / sent - 1.0).abs() <= 0.1, "{fields}: {counted}, {sent}");
    }
}
