//! The `Eavesdrop` fault and the `confidentiality` property.

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use format::{Overrides, Sources, read};
use run::{AssertionStatus, Run, RunOptions, run};

/// Runs three nodes that each multicast every 10 ms, and checks `confidentiality` and then
/// `agreement`.
fn multicast(fields: &str, record: bool) -> Run {
    let text = format!(
        r#"(name: "test", nodes: 3, protocol: EagerMulticast, {fields},
            workload: [(every: "10ms", count: 5, node: All, do: Multicast("m"))],
            expect: ["always confidentiality", "eventually agreement within 1ms"])"#
    );
    let mut sources = Sources::new();
    let file = sources.add("test.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let scenario = parsed.scenario.unwrap_or_else(|| panic!("{:?}", parsed.diagnostics));
    run(&scenario, RunOptions { record, ..RunOptions::default() })
}

#[test]
fn the_verdict_depends_on_the_links_and_on_what_was_captured() {
    use AssertionStatus::{Held, NotExercised, Pending, Violated};
    for (links, faults, expected) in [
        ("Encrypted", "Eavesdrop()", Held),
        ("Encrypted(Tcp)", "Eavesdrop()", Held),
        ("Assumed(Authenticated)", "Eavesdrop()", Violated),
        ("Tcp", "Eavesdrop()", Violated),
        ("Tcp(tls: Tls13)", "Eavesdrop()", Pending),
        ("Encrypted", "", NotExercised),
        ("Reliable", "", NotExercised),
        ("Reliable", r#"Eavesdrop(at: "5s")"#, NotExercised),
        // A message to the sender itself does not cross the network.
        ("Reliable", "Eavesdrop(from: 0, to: 0)", NotExercised),
        ("Assumed(Reliable)", r#"Eavesdrop(from: 0), Crash(node: 0, at: "0s")"#, NotExercised),
    ] {
        let run = multicast(&format!("links: {links}, faults: [{faults}]"), false);
        assert_eq!(run.assertions[0].status, expected, "{links}, {faults}");
    }
}

/// Compares the captures with a naive scan of the trace. The run without a trace uses the engine's
/// fast paths.
#[test]
fn an_eavesdropper_captures_exactly_its_links_during_its_interval() {
    let fields =
        r#"links: Reliable, faults: [Eavesdrop(from: [0, 2], to: 1, at: "15ms", until: "35ms")]"#;
    let trace = multicast(fields, true).trace.expect("the run should have a trace");
    let captured = trace.events.iter().filter(|event| {
        matches!(event.kind, TraceEventKind::Send { to, .. } if to.0 == 1 && event.node != to)
            && (15_000_000..35_000_000).contains(&event.at.as_nanos())
    });
    let captured: Vec<u64> = captured.map(|event| event.id).collect();
    let run = multicast(fields, false);
    assert_eq!(run.faults[0].fired, captured.len() as u64);
    let explanation = run.explanation.expect("the violation should be explained");
    assert_eq!(explanation.notes[0].to_string(), "this run's failure needs faults[0]");
    assert_eq!(run.assertions[0].violating_event().map(|it| it.event), Some(captured[0]));
    assert!(explanation.short.rows.last().is_some_and(|it| it.label.is_some()), "{explanation:#?}");
}

#[test]
fn an_eavesdropper_extends_no_deadline() {
    let fields = r#"links: Encrypted(Reliable), network: (latency: Fixed("5ms")), faults: [Eavesdrop(until: "1s")]"#;
    assert_eq!(multicast(fields, false).assertions[1].status, AssertionStatus::Violated);
}
