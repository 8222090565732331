//! Delaying all inputs by up to an hour, or lengthening a fault up to an hour, never turns a run that
//! fails with a far `stop.at` into a pass. With periodic timers, that holds for one-shot timers.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::project::{FILE, Project};

/// Returns a number of seconds up to an hour. Half of them are around the first minute.
fn seconds(rng: &mut ChaCha8Rng) -> u32 {
    if rng.random_bool(0.5) { rng.random_range(1..90) } else { rng.random_range(90..3_600) }
}

/// Returns a crash of `node` that starts soon after its first receipt, which is at about `at` ms.
fn crash(node: u32, at: u32, length: u32, rng: &mut ChaCha8Rng) -> String {
    let start = if rng.random_bool(0.5) {
        format!("at: {}us", at * 1_000 + 1_500)
    } else {
        "when: AfterReceipts(1)".to_owned()
    };
    format!("Crash(node: {node}, {start}, for: {length}s)")
}

fn built_in_bug(rng: &mut ChaCha8Rng) -> String {
    let at = 1_000 * seconds(rng);
    let length = seconds(rng);
    let fields = [
        format!(
            r#"nodes: 3, protocol: EagerMulticast, faults: [{}],
            workload: [(at: {at}ms, node: 0, do: Multicast("a"))], expect: ["always no_duplication"]"#,
            crash(1, at, length, rng)
        ),
        format!(
            r#"nodes: 2, protocol: RetryRpc(timeout: 1s, retries: 10000, storage: VolatileTable,
                idempotency: Keys(ttl: "10h")),
            network: (late: ["0->1 Reply #1 lost"]), faults: [{}],
            workload: [(at: {at}ms, node: 1, do: Call(Add(1)))], expect: ["always at_most_once_effect"]"#,
            crash(0, at, length, rng)
        ),
        format!(
            r#"nodes: 2, protocol: RetryRpc(timeout: {length}s, idempotency: Off),
            network: (late: ["0->1 Reply #1 lost"]),
            workload: [(at: {at}ms, node: 1, do: Call(Add(1)))], expect: ["always at_most_once_effect"]"#
        ),
    ];
    format!(r#"(name: "s", {})"#, fields.choose(rng).expect("there should be scenarios"))
}

/// Returns a scenario of `ledger.py`, and a time in seconds by which it has failed.
fn python_bug(number: u64, rng: &mut ChaCha8Rng) -> (String, u32) {
    let bugs = [
        "forgets_at_restart",
        "applies_at_expiry",
        "audit_applies",
        "never_settles",
        "replays_at_restart",
        "heartbeat_expires",
        "slow_and_applies_third_twice",
    ];
    let bug = bugs[usize::try_from(number).expect("a seed should be small") % bugs.len()];
    let has_heartbeats = bug == "heartbeat_expires" || rng.random_bool(0.5);
    // Each second of heartbeats takes events.
    let divisor = if has_heartbeats { 15 } else { 1 };
    let at = 1_000 * (1 + seconds(rng) / divisor);
    let delay = 30 + seconds(rng) / divisor;
    let (faults, late) = match bug {
        "forgets_at_restart" => (crash(0, at, delay, rng), r#""0->1 done #1 lost""#),
        "replays_at_restart" => {
            (format!(r#"Crash(node: 0, when: Mark("expired"), for: {delay}s)"#), "")
        }
        _ => (String::new(), ""),
    };
    // The timer of a later transfer replaces that of the first.
    let requests = match bug {
        "slow_and_applies_third_twice" => format!("clients: 1, think: {delay}s, count: 3"),
        _ => format!("every: 100ms, count: {}", rng.random_range(1..4)),
    };
    let text = format!(
        r#"(name: "s", nodes: 2, network: (late: [{late}]), faults: [{faults}],
        protocol: Python(node: "ledger.py", heartbeats: {has_heartbeats}, delay: {delay}.0, {bug}: true),
        workload: [(at: {at}ms, {requests}, node: 1, do: Transfer)],
        expect: ["always applied_once", "eventually audits_settle within {delay}s"])"#
    );
    (text, at / 1_000 + 60 + 8 * delay)
}

fn verdict(project: &mut Project, options: &[&str]) -> String {
    let report = project.report(options).unwrap_or_else(|error| panic!("{error}\n{project}"));
    report["verdict"].as_str().expect("the report should have a verdict").to_owned()
}

fn holds(count: u64) {
    let has_python = cfg!(unix) && super::prerequisites::has_python();
    let mut failing = 0;
    let mut hidden = Vec::new();
    for seed in 0..count {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (text, far) = if has_python && seed % 2 == 0 {
            python_bug(seed / 2, rng)
        } else {
            (built_in_bug(rng), 20_000)
        };
        let mut project = Project::new();
        project.write(FILE, &text);
        project.write("ledger.py", include_str!("ledger.py"));
        if verdict(&mut project, &[&format!("--set=stop.at={far}s")]) == "fail" {
            failing += 1;
            if verdict(&mut project, &[]) != "fail" {
                hidden.push(project.to_string());
            }
        }
    }
    assert!(
        hidden.is_empty(),
        "{}\n{} of {failing} bugs are hidden",
        hidden.join("\n"),
        hidden.len()
    );
    assert!(2 * failing > count, "only {failing} of {count} inputs fail");
}

in_both_tiers!(holds, 28, 280);
