//! A protocol that never stops gets a prompt, deterministic verdict. See `docs/verdicts.md`.

use builtin::builtin_registry;
use engine::sim::StopReason;
use format::Scenario;
use run::testing::parse;
use run::{AssertionStatus, Replications, RunOptions, Verdict, evaluate, record_history, run};

/// Returns a scenario that delivers a message 20,000 times, in more than 50,000 events.
fn storm(fields: &str) -> Scenario {
    let text = format!(
        r#"(name: "a", nodes: 2, protocol: StubbornLink, links: Stubborn(every: 3ms), trace: Off,
        workload: [(at: 1ms, node: 0, do: Send(1, "a"))],
        expect: ["always no_duplication", "always no_creation"], {fields})"#
    );
    parse(builtin_registry(), &text)
}

#[test]
fn every_execution_ends_at_the_same_event_after_a_violation() {
    let scenario = storm("");
    let first = run(&scenario, RunOptions { check_determinism: true, ..RunOptions::default() });
    assert_eq!((first.verdict, first.stop_reason), (Verdict::Fail, StopReason::Violation));
    assert_eq!(first.assertions[1].status, AssertionStatus::Pending);
    assert!(first.explanation.is_some());
    let violation = first.assertions[0].detected_at.expect("the violation has an event");
    assert!((50_000..50_005).contains(&(first.metrics.events - violation.event)));

    let mut replications = Replications::new(scenario.clone());
    let sampled = RunOptions { time_series: true, ..RunOptions::default() };
    let resolved = parse(builtin_registry(), &scenario.resolved_text());
    for other in [replications.run(), replications.run_with(&sampled), evaluate(&resolved, sampled)]
    {
        assert_eq!(other.fingerprint, first.fingerprint);
    }
    assert_eq!(run::excerpt(&scenario, violation.at, 10).fingerprint, first.fingerprint);
    let history = record_history(&scenario).0;
    assert!(history.iter().all(|it| it.moment.event <= first.metrics.events));
}

#[test]
fn a_run_continues_if_the_violation_is_expected_or_the_limit_is_explicit() {
    let mut measured = storm("");
    measured.environment.stop.keep_running();
    for scenario in [
        storm(r#"expect_violation: ["no_duplication"]"#),
        storm("stop: (events: 10000000)"),
        parse(builtin_registry(), &measured.resolved_text()),
    ] {
        assert_eq!(evaluate(&scenario, RunOptions::default()).stop_reason, StopReason::Time);
    }
}

#[test]
fn the_event_limit_names_the_step_that_repeats() {
    let run = evaluate(&storm("stop: (events: 5000)"), RunOptions::default());
    let step = run.repeated_step.expect("a step repeats");
    assert!(step.input.starts_with("handles the timer") && step.sends.len() == 1, "{step}");
}

#[test]
fn an_interrupted_run_keeps_its_violations_and_never_passes() {
    let options = RunOptions { is_interrupted: Some(|| true), ..RunOptions::default() };
    let mut scenario = storm("");
    let failed = run(&scenario, options.clone());
    assert_eq!((failed.verdict, failed.stop_reason), (Verdict::Fail, StopReason::Interrupted));
    scenario.environment.expect.clear();
    assert_eq!(run(&scenario, options).verdict, Verdict::Inconclusive);
}

#[test]
fn a_missed_deadline_also_ends_the_run() {
    let text = r#"(name: "a", nodes: 2, protocol: StubbornLink, links: Stubborn(every: 1ms),
        workload: [(at: 1ms, node: 0, do: Send(1, "a"))], faults: [Isolate(node: 1, at: 0s)],
        expect: ["eventually reliable_delivery within 1s"], trace: Off)"#;
    let scenario = parse(builtin_registry(), text);
    let [plain, sampled] = [false, true].map(|time_series| {
        evaluate(&scenario, RunOptions { time_series, ..RunOptions::default() })
    });
    assert_eq!((plain.verdict, plain.stop_reason), (Verdict::Fail, StopReason::Violation));
    assert_eq!(plain.fingerprint, sampled.fingerprint);
}
