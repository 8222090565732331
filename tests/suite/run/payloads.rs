//! The workload makes payloads unique, so that each output belongs to one request.

use std::collections::BTreeSet;

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use kernel::id::NodeId;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::testing::parse;
use run::{RunOptions, Verdict, evaluate};

use crate::golden::run_unexplained;

/// Returns the node and the text of each request (`true`) and output (`false`) of a run.
fn history(fields: &str) -> Vec<(bool, NodeId, String)> {
    let scenario = parse(
        builtin_registry(),
        &format!(r#"(name: "a", {fields}, stop: (at: "1s", when: Never))"#),
    );
    let trace = evaluate(&scenario, RunOptions { record: true, ..RunOptions::default() })
        .trace
        .expect("the run should have a trace");
    let events = trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Request(text) => Some((true, event.node, trace.string(text).to_owned())),
        TraceEventKind::Deliver(text) => Some((false, event.node, trace.string(text).to_owned())),
        _ => None,
    });
    events.collect()
}

#[test]
fn random_workloads_repeat_no_request() {
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    for (protocol, operation, is_per_node) in [
        ("BestEffortMulticast", "Multicast(P)", true),
        ("FairLossLink", "Send(1, P)", true),
        ("Raft", "Append(P)", false),
        ("QuorumRegister", "Write(P)", false),
        ("QuorumRegister", "Read", false),
    ] {
        for _ in 0..40 {
            let entries = (0..6).map(|_| {
                let at = rng.random_range(1..9);
                let schedule = [
                    r#"at: "Tms""#,
                    r#"at: "Tms", number: 2"#,
                    r#"every: "2ms", at: "Tms", count: 3"#,
                ];
                let schedule = schedule.choose(rng).unwrap().replace('T', &at.to_string());
                let node = ["0", "1", "All", "Random(count: 2)"].choose(rng).unwrap();
                let payload =
                    ["x", "x", "x 2", "x 3", "x #2", "x #2 2", "x 2 2"].choose(rng).unwrap();
                format!(
                    "({schedule}, node: {node}, do: {}),",
                    operation.replace('P', &format!("{payload:?}"))
                )
            });
            let fields = format!(
                "nodes: 3, protocol: {protocol}, workload: [{}]",
                entries.collect::<String>()
            );
            let mut seen = BTreeSet::new();
            for (_, node, text) in history(&fields).into_iter().filter(|it| it.0) {
                assert!(
                    seen.insert((is_per_node.then_some(node), text.clone())),
                    "{text} in {fields}"
                );
            }
        }
    }
}

#[test]
fn only_requested_equal_payloads_let_a_duplicate_hide_a_loss() {
    for (numbered, second, verdict) in [(true, "x #2", Verdict::Fail), (false, "x", Verdict::Pass)]
    {
        let text = format!(
            r#"(name: "a", nodes: 2, protocol: BestEffortMulticast, links: Weaker(FairLoss), interleaving: (steps: ["request 0: Multicast \"x\"", "request 0: Multicast \"{second}\"",
                "duplicate 0->1: \"x\"", "deliver 0->1: \"x\"", "deliver 0->1: \"x\"", "drop 0->1: \"{second}\""]),
            workload: [(at: "1ms", node: 0, do: Multicast("x")), (at: "2ms", numbered: {numbered}, node: 0, do: Multicast("x"))],
            expect: ["always no_duplication", "eventually validity within 1s"])"#
        );
        let scenario = parse(builtin_registry(), &text);
        let run = run_unexplained(&scenario);
        let mut sources = format::Sources::new();
        sources.add("test.ron", text);
        let notes = run::report::RunReport::new(&sources, &scenario, &run).notes;
        assert_eq!(
            (run.verdict, notes.contains(&run::report::Note::EqualPayloads)),
            (verdict, !numbered)
        );
    }
}

/// Duplicates and retransmissions repeat responses, and another entry has the same operation.
#[test]
fn a_closed_loop_never_exceeds_its_clients() {
    let services = r#"services: {"client": (calls: {"api": [Timeout("9ms"), Retry(3)]}), "api": (on: {"get": [Io("5ms")]})}"#;
    // The last field returns the identity of the request that an output completes.
    type Completion = fn(&str) -> Option<&str>;
    let call: Completion = |it| if it.contains(" attempt") { it.split(' ').next() } else { None };
    let systems: [(&str, &str, Completion); 6] = [
        ("nodes: 3, protocol: Raft", r#"node: 1, do: Append("x")"#, |it| {
            Some(it.split_once(": ")?.1)
        }),
        ("nodes: 3, protocol: QuorumRegister", "node: 1, do: Read", |it| {
            Some(it.split_once(" returned")?.0)
        }),
        ("nodes: 3, protocol: QuorumRegister", r#"node: 1, do: Write("x")"#, |it| {
            it.strip_prefix("Wrote")
        }),
        ("nodes: 3, protocol: Queue", "node: 2, do: Publish", |it| {
            it.strip_suffix("accepted").or(it.strip_suffix("rejected"))
        }),
        ("nodes: 2, protocol: RetryRpc", r#"node: 1, do: Call(Deposit("a", 1))"#, call),
        (services, r#"do: Call("api.get")"#, call),
    ];
    for ((system, request, completion), seed) in
        systems.into_iter().flat_map(|it| (0..4).map(move |seed| (it, seed)))
    {
        let entry = format!(r#"(clients: 2, think: "1ms", until: "600ms", {request})"#);
        let fields = format!(
            r#"seed: {seed}, {system}, workload: [{entry}, {entry}], network: (latency: Uniform(min: "1ms", max: "9ms"), loss: 0.1, duplicate: 0.3)"#
        );
        let history = history(&fields);
        let client = history.iter().find(|it| it.0).unwrap().1;
        let mut requests = 0;
        let mut completed = BTreeSet::new();
        for (is_request, _, text) in history.iter().filter(|it| it.1 == client) {
            requests += usize::from(*is_request);
            if !is_request {
                completed.extend(completion(text));
            }
            assert!(
                requests <= completed.len() + 4,
                "{fields}: {:?}",
                &history[..history.len().min(30)]
            );
        }
        assert!(requests > 4, "{fields}");
    }
}
