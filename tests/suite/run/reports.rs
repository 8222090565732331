//! The rules of `docs/debugging.md`, checked on the library and on generated runs. The references are
//! the run's own trace, and the scenario with faults deleted.

use builtin::builtin_registry;
use engine::trace::{Trace, TraceEventKind as Kind};
use format::{Scenario, Sources, StopWhen};
use kernel::time::{SimDuration, SimTime};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::explanation::{CitedFault, ExplanationNote, Row, RowKind};
use run::report::{Form, RunReport, TextOptions, WIDTH};
use run::{Run, RunOptions, diagnose, evaluate};

use crate::golden::{library_runs, run_unexplained};
use crate::verdicts::generator::generate;

fn explained(text: &str, scenario: &Scenario, run: &Run) -> RunReport {
    let mut sources = Sources::new();
    sources.add("test.ron", text);
    let mut run = run.clone();
    diagnose(scenario, &mut run);
    RunReport::new(&sources, scenario, &run)
}

/// Checks that both forms survive JSON and fit into the width.
fn check_text(report: &RunReport) {
    let json = serde_json::to_string(report).unwrap();
    let saved: RunReport = serde_json::from_str(&json).unwrap();
    for form in [Form::Short, Form::Long] {
        let options = TextOptions { form: Some(form), ..TextOptions::default() };
        let text = report.render(options);
        assert_eq!(saved.render(options), text);
        assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{text}");
    }
    assert_eq!(serde_json::to_string(&saved).unwrap(), json);
}

in_both_tiers!(library_reports_survive_json_and_fit_the_width, 150, u64::MAX);

fn library_reports_survive_json_and_fit_the_width(max_events: u64) {
    let mut failures = 0;
    for tested in library_runs(max_events) {
        let text = std::fs::read_to_string(&tested.file).unwrap();
        let report = explained(&text, &tested.scenario, &tested.run);
        check_text(&report);
        failures += usize::from(report.explanation.is_some());
    }
    assert!(failures > 80, "{failures}");
}

in_both_tiers!(explanations_are_true_of_their_run, 150, 5_000);

fn explanations_are_true_of_their_run(cases: u64) {
    let mut explained_runs = 0;
    let mut causes = 0;
    for case in (0..cases).map(generate) {
        let run = run_unexplained(&case.scenario);
        let report = explained(&case.text, &case.scenario, &run);
        check_text(&report);
        let Some(explanation) = &report.explanation else { continue };
        let context = format!("{}\n{report}", case.text);
        let trace = &whole_trace(&case.scenario, &run);
        for row in explanation.short.rows.iter().chain(&explanation.long.rows) {
            assert!(is_true_of(row, trace), "{row:#?}\n{context}");
            let text = format!("{} {}", row.text, row.effects.join(" "));
            let has_frame = ["Msg{", "retransmit"].iter().any(|it| text.contains(it));
            let may_have_frame =
                case.scenario.protocol.instrumentation.tests_links || text.contains("marks link_");
            assert!(may_have_frame || !has_frame, "{row:#?}\n{context}");
        }
        let is_in_long_form =
            |row: &Row| explanation.long.rows.iter().any(|it| it.event == row.event);
        assert!(explanation.short.rows.iter().all(is_in_long_form), "{context}");
        let index = explanation.assertion.unwrap();
        let wait = report.assertions[index].violation.as_ref().and_then(|it| it.wait.as_ref());
        if let Some(deadline) = wait.and_then(|it| it.deadline_ns) {
            let mut rows = explanation.short.rows.iter();
            assert!(
                rows.any(|it| it.kind == RowKind::Deadline && it.at_ns == deadline),
                "{context}"
            );
            assert!(wait.and_then(|it| it.met_ns).is_none_or(|it| it > deadline), "{context}");
        }
        causes += check_necessary_faults(&case.scenario, &report, &context);
        explained_runs += 1;
    }
    assert!(explained_runs > cases / 2 && causes > cases / 20, "{explained_runs} {causes}");
}

/// Records a run with its continuation, and for some time beyond that.
fn whole_trace(scenario: &Scenario, run: &Run) -> Trace {
    let end = run.continuation.map_or(scenario.stop.at, |it| it.at.since(SimTime::ZERO));
    let mut longer = scenario.clone();
    longer.environment.expect.clear();
    longer.environment.stop.at = end.saturating_add(SimDuration::from_millis(300));
    longer.environment.stop.when = StopWhen::Never;
    evaluate(&longer, RunOptions { record_all: true, ..RunOptions::default() }).trace.unwrap()
}

/// Returns whether the trace has the input and the outputs of a row, at its time and on its node.
fn is_true_of(row: &Row, trace: &Trace) -> bool {
    let Some(event) = row.event else {
        return matches!(row.kind, RowKind::Deadline | RowKind::End);
    };
    let input = trace.get(event).unwrap();
    let mut outputs = row.effects.iter().filter_map(|it| it.strip_prefix("outputs "));
    let has_output = |text: &str| {
        let text = text.split('…').next().unwrap_or_default();
        trace.events.iter().filter(|it| it.id >= event && it.node == input.node).any(
            |it| matches!(it.kind, Kind::Deliver(output) if trace.string(output).starts_with(text)),
        )
    };
    input.at.as_nanos() == row.at_ns
        && row.node.as_ref().is_none_or(|it| *it == input.node.to_string())
        && outputs.all(has_output)
}

/// Deletes each fault that the report cites as a cause, which shares no code with the search for
/// causes. Returns the number of these faults.
fn check_necessary_faults(scenario: &Scenario, report: &RunReport, context: &str) -> u64 {
    let explanation = report.explanation.as_ref().unwrap();
    let fails = |edited: &Scenario| {
        run_unexplained(edited).assertions[explanation.assertion.unwrap()].is_violation()
    };
    let mut checked = 0;
    for note in &explanation.notes {
        let (faults, fails_without) = match note {
            ExplanationNote::NecessaryFaults { faults } => (faults, false),
            ExplanationNote::IncidentalFaults { faults } => (faults, true),
            _ => continue,
        };
        for CitedFault { id, .. } in faults {
            let mut edited = scenario.clone();
            edited.environment.faults.retain(|it| *id != format!("faults[{}]", it.index));
            let perfect = crate::search::scenario(r#"(name: "a", nodes: 2, protocol: Raft)"#)
                .environment
                .network;
            match id.as_str() {
                "network.loss" => {
                    edited.environment.network.default_channel.loss = perfect.default_channel.loss
                }
                "network.duplicate" => {
                    edited.environment.network.default_channel.duplicate = perfect.duplicate
                }
                _ => (),
            }
            assert_eq!(fails(&edited), fails_without, "{id}\n{context}");
            checked += 1;
        }
    }
    checked
}

in_both_tiers!(arrivals_agree_with_the_deliveries, 60, 3_000);

/// These protocols deliver exactly the messages that arrive, and each payload is unique.
fn arrivals_agree_with_the_deliveries(runs: u64) {
    let protocols = [
        ("ReliableLink", r#"Send(1, "m")"#),
        ("StubbornLink", r#"Send(1, "m")"#),
        ("FairLossLink", r#"Send(1, "m")"#),
        ("BestEffortMulticast", r#"Multicast("m")"#),
        ("BestEffortMulticast, links: Fifo", r#"Multicast("m")"#),
        ("BestEffortMulticast, links: Assumed(Reliable)", r#"Multicast("m")"#),
    ];
    let mut counts = [0, 0];
    for (seed, (protocol, request)) in (0..runs).zip(protocols.into_iter().cycle()) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let kind = ["Crash", "Isolate"].choose(rng).unwrap();
        let length = ["", "for: 20ms", "for: 150ms"].choose(rng).unwrap();
        let loss = if protocol.contains("Assumed") { 0.0 } else { 0.3 };
        let text = format!(
            r#"(name: "fates", seed: {seed}, nodes: 2, protocol: {protocol},
            network: (latency: Uniform(1ms, 9ms), loss: {loss}), stop: (at: {}ms),
            workload: [(every: 3ms, count: 6, node: 0, do: {request})],
            faults: [{kind}(node: {}, at: {}ms, {length})], expect: ["node 1 outputs 'none' within {}ms"])"#,
            [30, 100, 900].choose(rng).unwrap(),
            rng.random_range(0..2),
            rng.random_range(1..20),
            [25, 400].choose(rng).unwrap(),
        );
        let scenario = crate::search::scenario(&text);
        let run = run_unexplained(&scenario);
        let trace = whole_trace(&scenario, &run);
        let report = explained(&text, &scenario, &run);
        let rows = &report.explanation.as_ref().unwrap().long.rows;
        for row in rows.iter().filter(|it| it.text.starts_with("request")) {
            let payload = format!("{:?}", row.text.split('"').nth(1).unwrap());
            let is_delivered = trace.events.iter().filter(|it| it.node.0 == 1).any(
                |it| matches!(it.kind, Kind::Deliver(text) if trace.string(text).contains(&payload)),
            );
            for (claim, implies_delivery) in [("never", false), ("arrives later", true)] {
                if row.notes.iter().any(|it| it.contains(claim)) {
                    assert_eq!(is_delivered, implies_delivery, "{payload}\n{text}\n{report}");
                    counts[usize::from(implies_delivery)] += 1;
                }
            }
        }
    }
    assert!(counts.iter().all(|it| *it > runs / 10), "{counts:?}");
}

#[test]
fn the_short_form_has_only_the_needed_faults_and_their_last_drops() {
    let text = r#"(name: "drops", nodes: 4, protocol: HeartbeatDetector(every: 10ms, timeout: 55ms),
        faults: [Pause(node: 3, at: 20ms, for: 5ms), OneWay(from: 0, to: 1, at: 95ms)],
        expect: ["always strong_accuracy"], stop: (at: 1s))"#;
    let scenario = crate::search::scenario(text);
    let report = explained(text, &scenario, &run_unexplained(&scenario));
    let rows = &report.explanation.as_ref().unwrap().short.rows;
    let drops = rows.iter().filter(|row| row.notes.iter().any(|it| it.contains("partition")));
    assert!(drops.map(|it| it.at_ns / 1_000_000).eq([130, 140]), "{report}");
    assert!(report.to_string().contains("OneWay") && !report.to_string().contains("Pause"));
}

#[test]
fn the_long_form_lists_open_obligations_up_to_a_limit() {
    let text = r#"(name: "open", nodes: 2, protocol: FairLossLink, network: (loss: 1),
        workload: [(every: 1ms, count: 53, node: 0, do: Send(1, "m"))],
        expect: ["eventually reliable_delivery within 1s"])"#;
    let scenario = crate::search::scenario(text);
    let report = explained(text, &scenario, &run_unexplained(&scenario));
    let obligations = report.assertions[0].obligations.as_ref().unwrap();
    assert!(obligations.open_triggers.iter().map(|it| it.since_ns / 1_000_000).eq(0..50));
    let long = report.render(TextOptions { form: Some(Form::Long), ..TextOptions::default() });
    assert!(long.contains("and 3 more; only the oldest 50 are listed"), "{long}");
}

/// The multicasts of this protocol are all different, so a frame can be matched by its text.
#[test]
fn attempts_and_drops_agree_with_the_frames() {
    let mut notes = 0;
    for links in ["Reliable", "Fifo", "Authenticated", "Logged"] {
        for seed in 0..8 {
            let text = format!(
                r#"Scenario(name: "lossy", seed: {seed}, nodes: 3, protocol: BestEffortMulticast, links: {links},
                network: (latency: Uniform(min: "1ms", max: "9ms"), loss: 0.4, duplicate: 0.1),
                workload: [(every: "3ms", count: 4, node: 0, do: Multicast("m"))],
                expect: ["eventually validity within 20ms"])"#
            );
            let scenario = run::testing::parse(builtin_registry(), &text);
            let run = evaluate(&scenario, RunOptions { record_all: true, ..RunOptions::default() });
            let trace = run.trace.as_ref().unwrap();
            let report = explained(&text, &scenario, &run);
            let rows = &report.explanation.as_ref().unwrap().long.rows;
            for row in rows.iter().filter(|it| it.text.starts_with("request")) {
                let payload = row.text.trim_start_matches("request Multicast ");
                for receiver in [1, 2] {
                    let frames = trace.events.iter().filter(|event| {
                        let fields = event.kind.fields();
                        fields.text.is_some_and(|it| trace.string(it).contains(payload))
                            && [Some(event.node), fields.peer]
                                .contains(&Some(kernel::id::NodeId(receiver)))
                    });
                    let before_arrival =
                        frames.take_while(|it| !matches!(it.kind, Kind::Recv { .. }));
                    let drops =
                        before_arrival.filter(|it| matches!(it.kind, Kind::Drop { .. })).count();
                    let note = row.notes.iter().find(|it| it.contains(&format!("n{receiver}")));
                    let expected = match drops {
                        0 => None,
                        1 => Some("dropped (random loss), arrives later".to_owned()),
                        _ => Some(format!("dropped {drops} times (random loss), arrives later")),
                    };
                    let fate = note.and_then(|it| it.rsplit_once(": ")).map(|it| it.1.to_owned());
                    assert_eq!(fate, expected, "{payload} to {receiver}\n{report}");
                    notes += usize::from(drops > 0);
                }
            }
        }
    }
    assert!(notes > 40, "{notes}");
}

#[test]
fn a_late_delivery_states_the_wait_in_its_link() {
    for (count, fields, expected) in [
        (
            1,
            "links: Reliable(attempts: 20), faults: [Isolate(node: 1, at: 0s, until: 20s)],",
            "the time between attempts had grown from 200ms",
        ),
        // Message 1025 exceeds the send window at 2.024 ms, and the first ack arrives at 11 ms.
        (1_025, "", "it waited 8976us at its sender"),
    ] {
        let text = format!(
            r#"(name: "late", nodes: 2, protocol: BestEffortMulticast, {fields}
            network: (latency: Fixed(5ms)), stop: (at: 90s),
            workload: [(at: 1ms, every: 1us, count: {count}, node: 0, do: Multicast("a"))],
            expect: ["eventually validity within 12ms"])"#
        );
        let scenario = crate::search::scenario(&text);
        let report = explained(&text, &scenario, &run_unexplained(&scenario)).to_string();
        assert!(report.contains(expected), "{report}");
    }
}
