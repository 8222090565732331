//! With at least 100 operations, idle time before or after the workload, or one late response,
//! changes no rate by more than 5%.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::project::{FILE, Project};

/// A system whose operations take `cost` microseconds.
struct System {
    fields: String,
    request: &'static str,
    /// A request whose response takes seconds, or else a fault that delays one.
    late_request: Option<&'static str>,
    late_message: &'static str,
    rates: &'static [&'static str],
}

fn system(cost: u32, rng: &mut ChaCha8Rng) -> System {
    let mut systems = vec![
        System {
            fields: format!(
                r#"services: {{"api": (on: {{"get": [Cpu({cost}us), Call("db.get")]}}),
                "db": (on: {{"get": [Io(1ms)]}}), "archive": (on: {{"get": [Io(12s)]}})}}"#
            ),
            request: r#"do: Call("api.get")"#,
            late_request: Some(r#"do: Call("archive.get")"#),
            late_message: "",
            rates: &["throughput", "throughput(db)", "utilization(api)"],
        },
        System {
            fields: "nodes: 2, protocol: RetryRpc(timeout: 12s)".to_owned(),
            request: "node: 1, do: Call(Add(1))",
            late_request: None,
            late_message: r#""0->1 Reply #7 lost""#,
            rates: &["throughput"],
        },
        System {
            fields: "nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable)".to_owned(),
            request: r#"node: 0, do: Multicast("m")"#,
            late_request: None,
            late_message: r#""0->1 Data #7 by 12s""#,
            rates: &["throughput"],
        },
        System {
            fields: format!("nodes: 3, protocol: Queue(processing: {cost}us)"),
            request: "node: 2, do: Publish()",
            late_request: None,
            late_message: "",
            rates: &["accepted_per_second", "processed_per_second"],
        },
    ];
    systems.swap_remove(rng.random_range(0..systems.len()))
}

fn rates(system: &System, workload: &str, rest: &str) -> (Vec<f64>, Project) {
    let mut project = Project::new();
    let fields = &system.fields;
    project.write(FILE, &format!(r#"(name: "s", {fields}, workload: [{workload}], {rest})"#));
    let options = Vec::from_iter(system.rates.iter().map(|rate| format!("--measure={rate}")));
    let report = project.report(&Vec::from_iter(options.iter().map(String::as_str)));
    let report = report.unwrap_or_else(|error| panic!("{error}\n{project}"));
    let value = |rate: &&str| {
        let value = report["metrics"][*rate].as_f64().filter(|value| *value > 0.0);
        value.unwrap_or_else(|| panic!("{rate} has no value\n{project}"))
    };
    (system.rates.iter().map(value).collect(), project)
}

fn holds(count: u64) {
    for seed in 0..count {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let period = *[300, 2_000, 10_000].choose(rng).expect("there should be periods");
        // Some systems are overloaded.
        let system = system(period * rng.random_range(2..15) / 10, rng);
        let operations = rng.random_range(100..300);
        let workload = |start: u32| {
            format!("(at: {start}us, every: {period}us, count: {operations}, {}),", system.request)
        };
        let (expected, _) = rates(&system, &workload(1_000), "");
        let late_request = system.late_request.map(|request| format!("(at: 2ms, {request})"));
        let paddings = [
            (workload(rng.random_range(100_000..90_000_000)), String::new()),
            (workload(1_000), format!("stop: (at: {}s, when: Never)", rng.random_range(20..200))),
            (
                workload(1_000) + &late_request.unwrap_or_default(),
                format!("network: (late: [{}])", system.late_message),
            ),
        ];
        for (workload, rest) in paddings {
            let (padded, project) = rates(&system, &workload, &rest);
            for ((rate, expected), padded) in system.rates.iter().zip(&expected).zip(padded) {
                let change = (padded / expected - 1.0).abs();
                assert!(change <= 0.05, "{rate} is {padded} instead of {expected}\n{project}");
            }
        }
    }
}

/// The server is down for a part of ten seconds. Its calls time out long after the workload, and a
/// closed loop issues no further request.
#[test]
fn an_outage_lowers_the_throughput_by_its_share_of_the_workload() {
    let system = System {
        fields: r#"services: {"api": (on: {"get": [Cpu(1ms)]})}"#.to_owned(),
        request: r#"do: Call("api.get")"#,
        late_request: None,
        late_message: "",
        rates: &["throughput"],
    };
    for seed in 0..8 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let load = if seed % 2 == 0 { "every: 20ms" } else { "clients: 2, think: 20ms" };
        let workload = format!("({load}, until: 10s, {})", system.request);
        let start = rng.random_range(3..9);
        let crash = format!(r#"faults: [Crash(node: "api", at: {start}s)]"#);
        let expected = rates(&system, &workload, "").0[0] * f64::from(start) / 10.0;
        let (measured, project) = rates(&system, &workload, &crash);
        assert!(
            (measured[0] / expected - 1.0).abs() <= 0.05,
            "{measured:?}, {expected}\n{project}"
        );
    }
}

/// The server cannot be reached for a part of ten seconds, so its cores are idle.
#[test]
fn a_blocked_closed_loop_lowers_the_utilization_by_its_share_of_the_workload() {
    let system = System {
        fields: r#"services: {"api": (on: {"get": [Cpu(5ms)]})}"#.to_owned(),
        request: r#"do: Call("api.get")"#,
        late_request: None,
        late_message: "",
        rates: &["utilization(api)"],
    };
    for seed in 0..4 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let workload = format!("(clients: 2, think: 20ms, until: 10s, {})", system.request);
        let start = rng.random_range(3..9);
        let cut = format!(r#"faults: [Isolate(node: "api", at: {start}s)]"#);
        let expected = rates(&system, &workload, "").0[0] * f64::from(start) / 10.0;
        let (measured, project) = rates(&system, &workload, &cut);
        assert!(
            (measured[0] / expected - 1.0).abs() <= 0.05,
            "{measured:?}, {expected}\n{project}"
        );
    }
}

in_both_tiers!(holds, 12, 200);
