//! Analyses use the types and contents of values, and never their display text.

use engine::trace::{TraceEventKind, ValueInfo};
use kernel::prelude::*;
use run::testing::parse;
use run::{RunOptions, run};

fn record(fields: &str) -> run::Run {
    let text = format!("Scenario(name: \"a\", nodes: 2, protocol: BestEffortMulticast, {fields})");
    run(
        &parse(builtin::builtin_registry(), &text),
        RunOptions { record_types: true, ..RunOptions::default() },
    )
}

#[test]
fn retransmissions_have_the_payload_of_the_original() {
    let run = record(
        r#"network: (loss: 1), stop: (at: "2s", when: Never), workload: [(every: "1ms", count: 2, node: 0, do: Multicast("x"))]"#,
    );
    let trace = run.trace.unwrap();
    let sent = trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Send { to: NodeId(1), text, .. } => Some(trace.value(text)),
        _ => None,
    });
    let sent = Vec::from_iter(sent.filter_map(|value| match value {
        ValueInfo::Message { payload, .. } => Some(payload),
        _ => None,
    }));
    assert!(sent.len() > 2 && sent[0] != sent[1]);
    assert!(sent.iter().all(|it| sent[..2].contains(it)));
}

#[test]
fn numbered_request_equals_that_repetition() {
    let repeated = record(r#"workload: [(every: "5ms", count: 2, node: 0, do: Multicast("x"))]"#);
    let listed = record(
        r#"workload: [(at: "0s", node: 0, do: Multicast("x")), (at: "5ms", number: 2, node: 0, do: Multicast("x"))]"#,
    );
    assert_eq!(repeated.fingerprint, listed.fingerprint);
}
