//! The default end never cuts a scenario short, and a stated end counts what it cuts off.

use builtin::builtin_registry;
use format::Scenario;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::report::Note;
use run::testing::parse;
use run::{Run, planned_stop};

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
        if reference.metrics.virtual_time_ns < MINUTE {
            assert_eq!((end, run.fingerprint), (MINUTE, first_minute.fingerprint), "{fields}");
        }
    }
    assert!(extended > 40, "only {extended} runs were extended");
}

#[test]
fn only_the_start_of_a_timed_fault_extends_a_run() {
    for (fault, seconds) in [
        ("Crash(node: 0, at: 59s)", 60),
        ("Crash(node: 0, at: 100s)", 160),
        ("Crash(node: 0, at: 1s, for: 1h)", 60),
        ("Crash(node: 0, when: AfterSends(1000000), for: 1h)", 60),
        ("Pause(node: 0, at: 1s, for: 1s, every: 10s)", 60),
        ("Pause(node: 0, at: 70s, for: 1s, every: 10s)", 130),
        ("Pause(node: 0, at: 1s, for: 1s, every: 10s, count: 9)", 141),
        ("Pause(node: 0, at: 1s, for: 1s, every: 10s, until: 91s)", 141),
        ("Upgrade(node: [0, 1], at: 50s, drain: 0s, for: 20s)", 150),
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
