//! The default end never cuts a scenario short, and a stated end counts what it cuts off.

use builtin::builtin_registry;
use format::Scenario;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::report::Note;
use run::testing::parse;
use run::{Run, Verdict, planned_stop};

use crate::golden::run_unexplained;

const SECOND: u64 = 1_000_000_000;
const MINUTE: u64 = 60 * SECOND;
const SYSTEM: &str = r#"name: "a", trace: Off, services: {"api": (on: {"get": [Io("700ms")]})}"#;

fn scenario(fields: &str) -> Scenario {
    parse(builtin_registry(), &format!("({fields})"))
}

/// Returns a finite workload whose last request may be in the first minute or far later.
fn random_workload(rng: &mut ChaCha8Rng) -> String {
    let count = rng.random_range(1..150);
    let until = rng.random_range(5..200);
    let limits = [
        format!("count: {count}"),
        format!("until: {until}s"),
        format!("count: {count}, until: {until}s"),
    ];
    let limit = limits.choose(rng).expect("there should be a limit");
    let schedules = [
        format!("at: {until}s"),
        format!("at: 1s, every: 1s, {limit}"),
        format!("every: Exponential(mean: 1s), {limit}"),
        format!("every: 1s, ramp: (factor: 0.5, over: 30s), {limit}"),
        format!("clients: 1, {limit}"),
        format!("clients: 2, think: 900ms, {limit}"),
    ];
    let schedule = schedules.choose(rng).expect("there should be a schedule");
    format!(r#"seed: {}, workload: [({schedule}, do: Call("api.get"))]"#, rng.random::<u32>())
}

fn requests(run: &Run) -> u64 {
    run.metrics.counters.requests
}

fn cut_off(scenario: &Scenario, run: &Run) -> (u64, bool) {
    let mut notes = run.notes(scenario).into_iter();
    let counted = notes.find_map(|note| match note {
        Note::CutOffRequests { requests, is_exact, .. } => Some((requests, is_exact)),
        _ => None,
    });
    counted.unwrap_or((0, true))
}

#[test]
fn the_default_end_covers_a_finite_workload() {
    let mut extended = 0;
    for seed in 0..120 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let fields = format!("{SYSTEM}, {}", random_workload(rng));
        let reference = run_unexplained(&scenario(&format!("{fields}, stop: (at: 1h)")));
        let idle = scenario(&fields);
        let run = run_unexplained(&idle);
        assert_eq!(requests(&run), requests(&reference), "{fields}");
        let planned = run_unexplained(&idle.ending_at(planned_stop(&idle)));
        assert_eq!(requests(&planned), requests(&reference), "{fields}");

        // A run that ignores idleness shows the stop time.
        let active = scenario(&format!("{fields}, stop: (when: Never)"));
        let run = run_unexplained(&active);
        assert_eq!(requests(&run), requests(&reference), "{fields}");
        assert_eq!(cut_off(&active, &run), (0, true), "{fields}");
        let end = run.metrics.virtual_time_ns;
        let minute_earlier = format!("{fields}, stop: (at: {}ns)", (end - MINUTE).max(2) - 1);
        if end > MINUTE {
            extended += 1;
            let shorter = run_unexplained(&scenario(&minute_earlier));
            assert!(requests(&shorter) < requests(&reference), "{fields} ends late, at {end}");
        }

        let stated = scenario(&format!("{fields}, stop: (at: 60s, when: Never)"));
        let saved = parse(builtin_registry(), &stated.resolved_text());
        let first_minute = run_unexplained(&saved);
        assert_eq!(first_minute.metrics.virtual_time_ns, MINUTE, "{fields}");
        let missing = requests(&reference) - requests(&first_minute);
        match cut_off(&stated, &first_minute) {
            (count, true) => assert_eq!(count, missing, "{fields}"),
            (count, false) => assert!((1..=missing).contains(&count), "{fields}: {count}"),
        }
        if reference.metrics.virtual_time_ns <= MINUTE / 2 {
            assert_eq!((end, run.fingerprint), (MINUTE, first_minute.fingerprint), "{fields}");
        }
    }
    assert!(extended > 40, "only {extended} runs were extended");
}

#[test]
fn a_late_start_or_end_of_a_finite_fault_extends_a_run() {
    for (fault, seconds) in [
        ("Crash(node: 0, at: 30s)", 60),
        ("Crash(node: 0, at: 31s)", 91),
        ("Crash(node: 0, at: 1s, for: 29s)", 60),
        ("Crash(node: 0, at: 1s, for: 1h)", 3_661),
        ("Crash(node: 0, when: AfterSends(1000000), for: 1h)", 60),
        ("Pause(node: 0, at: 1s, for: 1s, every: 10s)", 60),
        ("Pause(node: 0, at: 70s, for: 1s, every: 10s)", 130),
        ("Pause(node: 0, at: 1s, for: 1s, every: 10s, count: 9)", 142),
        ("Pause(node: 0, at: 1s, for: 1s, every: 10s, until: 91s)", 142),
        ("Upgrade(node: [0, 1], at: 50s, drain: 0s, for: 20s)", 170),
        ("Churn(node: 2, session_length: 5s, downtime: 1s)", 60),
    ] {
        let fields = format!(
            r#"name: "a", nodes: 3, protocol: EagerMulticast, faults: [{fault}], stop: (when: Never)"#
        );
        let run = run_unexplained(&scenario(&fields));
        assert_eq!(run.metrics.virtual_time_ns, seconds * SECOND, "{fault}");
    }
}

#[test]
fn endless_churn_lasts_as_long_as_a_random_workload() {
    let run = run_unexplained(&scenario(
        r#"name: "a", nodes: 3, protocol: BestEffortMulticast, links: Assumed(Reliable),
        workload: [(every: Exponential(mean: 1s), count: 600, node: 0, do: Multicast("m"))],
        faults: [Churn(node: 2, session_length: 9s, downtime: 1s, crashes: 1)]"#,
    ));
    assert_eq!(requests(&run), 600);
    assert_eq!(run.metrics.counters.recoveries, run.metrics.virtual_time_ns / (10 * SECOND));
}

const DETECTOR: &str = r#"name: "a", trace: Off, nodes: 3, protocol: HeartbeatDetector"#;

#[test]
fn a_periodic_protocol_with_nothing_open_does_not_continue() {
    let run = run_unexplained(&scenario(DETECTOR));
    assert_eq!((run.metrics.virtual_time_ns, run.continuation), (MINUTE, None));
}

#[test]
fn a_run_that_cannot_reach_the_end_of_a_fault_stops_early_and_names_it() {
    let scenario = scenario(&format!("{DETECTOR}, faults: [Crash(node: 0, at: 1s, for: 1000h)]"));
    let run = run_unexplained(&scenario);
    assert_eq!(run.verdict, Verdict::Inconclusive);
    assert!(run.metrics.events < scenario.stop.events / 20, "{}", run.metrics.events);
    let notes = run.notes(&scenario);
    let is_named =
        |note: &Note| matches!(note, Note::UnreachableFault { fault, .. } if fault == "faults[0]");
    assert!(notes.iter().any(is_named), "{notes:?}");
    assert!(!notes.iter().any(|note| matches!(note, Note::EventLimit { .. })), "{notes:?}");
}

/// The retries stop at the first restart, so they say nothing about the time until the last fault.
#[test]
fn a_burst_of_retries_does_not_make_a_later_fault_unreachable() {
    for hours in [30, 900] {
        let run = run_unexplained(&scenario(&format!(
            r#"name: "a", trace: Off, nodes: 2, protocol: RetryRpc(timeout: 500ms, retries: 1000, backoff: Immediate),
            workload: [(at: 2s, every: 1ms, count: 200, node: 1, do: Call(Add(1)))],
            faults: [Crash(node: 0, at: 1s, for: 5min), Crash(node: 0, at: {hours}h, for: 1s)]"#
        )));
        assert_eq!(run.metrics.counters.recoveries, 2, "{hours}");
    }
}

#[test]
fn a_closed_loop_with_a_slow_first_response_issues_all_requests_or_is_inconclusive() {
    let fields = r#"name: "a", trace: Off, nodes: 2, protocol: RetryRpc(timeout: 70s),
        network: (late: ["0->1 Reply #1 lost"]), expect: ["always at_most_once_effect"],
        workload: [(clients: 1, count: 15000, node: 1, do: Call(Add(1)))]"#;
    let whole = run_unexplained(&scenario(fields));
    assert_eq!(whole.verdict, Verdict::Pass);
    assert!(whole.assertions[0].detail.contains("15000"), "{}", whole.assertions[0].detail);
    let limited = run_unexplained(&scenario(&format!("{fields}, stop: (events: 50000)")));
    assert_eq!(limited.verdict, Verdict::Inconclusive);
}

#[test]
fn a_limit_before_the_last_input_is_inconclusive() {
    for seed in 0..40 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let fields = format!("{SYSTEM}, {}", random_workload(rng));
        let whole = run_unexplained(&scenario(&fields));
        let events = rng.random_range(1..=whole.metrics.events);
        let limited = run_unexplained(&scenario(&format!("{fields}, stop: (events: {events})")));
        if requests(&limited) < requests(&whole) {
            assert_eq!(limited.verdict, Verdict::Inconclusive, "{fields}: {events}");
        }
    }
}

#[test]
fn a_stated_end_names_the_faults_and_operations_that_it_cuts_off() {
    for seed in 0..30 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let calls = rng.random_range(1..9);
        // A retry must follow an early repair before the end, despite its backoff.
        let repair = if rng.random() { rng.random_range(2..5) } else { rng.random_range(11..20) };
        let fields = format!(
            r#"name: "a", nodes: 2, protocol: RetryRpc(timeout: 100ms, retries: 1000),
            workload: [(at: 1s, every: 1ms, count: {calls}, node: 1, do: Call(Add(1)))],
            faults: [Crash(node: 0, at: 0s, for: {repair}s)], stop: (at: 10500ms)"#
        );
        let scenario = scenario(&fields);
        let notes = run_unexplained(&scenario).notes(&scenario);
        let cut_off = Vec::from_iter(notes.iter().filter_map(|note| match note {
            Note::CutOffFault { end_ns, .. } => Some(*end_ns),
            Note::CutOffOperations { operations, .. } => Some(*operations),
            _ => None,
        }));
        let expected = if repair > 10 { vec![repair * SECOND, calls] } else { Vec::new() };
        assert_eq!(cut_off, expected, "{fields}");
    }
}
