//! Assertions over a time window, and reports of stale reads.

use builtin::builtin_registry;
use format::{Overrides, Sources, read};
use run::{Run, RunOptions, Verdict};

fn run(text: &str) -> Run {
    let mut sources = Sources::new();
    let file = sources.add("windows.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let diagnostics = &parsed.diagnostics;
    let scenario = parsed.scenario.unwrap_or_else(|| panic!("{diagnostics:?}\n{text}"));
    run::run(&scenario, RunOptions::default())
}

/// Runs gossip among 10 nodes, with one multicast every 100 ms.
fn run_gossip(faults: &str, expect: &str) -> Run {
    run(&format!(
        "Scenario(name: \"windows\", seed: 1, nodes: 10,
    network: (latency: Uniform(min: \"1ms\", max: \"5ms\")),
    protocol: PushGossip(fanout: 9),
    workload: [(every: \"100ms\", until: \"6s\", node: 0, do: Multicast(\"tick\"))],
    faults: [{faults}], expect: [{expect}], stop: (at: \"8s\"))"
    ))
}

#[test]
fn delivery_ratio_is_computed_per_window() {
    let isolated = run_gossip(
        "Isolate(node: 1..=9, at: \"2s\", until: \"4s\")",
        "\"delivery_ratio before 2s > 0.95\",
            \"delivery_ratio between 2s and 4s < 0.15\", \"residue between 2s and 4s > 0.85\",
            \"delivery_ratio after 4s > 0.95\", \"recovery(delivery_ratio > 0.95) <= 1s\"",
    );
    assert_eq!(isolated.verdict, Verdict::Pass, "{:?}", isolated.assertions);
    // A crashed node does not lower the delivery ratio of the others.
    let crashed = run_gossip(
        "Crash(node: 9, at: \"3s\")",
        "\"delivery_ratio after 2500ms > 0.95\", \"delivery_ratio > 0.95\"",
    );
    assert_eq!(crashed.verdict, Verdict::Pass, "{:?}", crashed.assertions);
}

#[test]
fn stale_read_report_names_missed_write() {
    let stale = run("Scenario(name: \"stale\", seed: 1, nodes: 5,
            network: (latency: Uniform(min: \"1ms\", max: \"5ms\")),
            protocol: QuorumRegister(read: 2, write: 2), links: Assumed(Reliable),
            workload: [(at: \"1ms\", node: 0, do: Write(\"old\")), (at: \"200ms\", node: 0,
            do: Write(\"new\")), (at: \"300ms\", node: 4, do: Read)],
            faults: [Partition(groups: [[0, 1], [2, 3, 4]], at: \"100ms\", until: \"2s\")],
            expect: [\"always linearizability\"])");
    let rows = stale.explanation.expect("the violation should be explained").long.rows.into_iter();
    let explanation = Vec::from_iter(rows.map(|row| {
        let details = [row.effects, row.notes].concat().join("; ");
        format!("{}  {} {details}", row.node.unwrap_or_default(), row.text)
    }));
    let mentions = |phrases: &[&str]| {
        explanation.iter().any(|line| phrases.iter().all(|phrase| line.contains(phrase)))
    };
    assert!(mentions(&["n0  ", "outputs", "new"]), "{explanation:#?}");
    assert!(mentions(&["sends Store", "new", "n4: ", "partition"]), "{explanation:#?}");
}
