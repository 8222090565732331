//! Futile retransmissions cost a bounded number of events, and resume once they become useful.

use builtin::builtin_registry;
use engine::sim::StopReason;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::testing::parse;
use run::{Run, Verdict};

use crate::golden::run_unexplained;

const LINKS: [&str; 9] = [
    "Reliable",
    "Reliable(rto: 15ms)",
    "Reliable(congestion: true)",
    "Logged",
    "Fifo",
    "Authenticated",
    "Encrypted",
    "Tcp",
    "Weaker(Stubborn(acks: true))",
];

fn run(fields: &str) -> Run {
    let text = format!(r#"(name: "a", trace: Off, protocol: BestEffortMulticast, {fields})"#);
    let run = run_unexplained(&parse(builtin_registry(), &text));
    assert!(run.panicked.is_none(), "{:?}\n{text}", run.panicked);
    run
}

/// Returns a fault after which node 0 never gets an acknowledgment from the `peers`.
fn permanent_fault(peers: &str, links: &str, rng: &mut ChaCha8Rng) -> String {
    let at = format!("at: {}ms", rng.random_range(0..5_000));
    // A stubborn link delivers its duplicates, so they are not futile.
    let kinds = if links.contains("Stubborn") { 5 } else { 6 };
    match rng.random_range(0..kinds) {
        0 => format!("Crash(node: {peers}, {at})"),
        1 => format!("Isolate(node: {peers}, {at})"),
        2 => format!("OneWay(from: 0, to: {peers}, {at})"),
        3 => format!("Omission(node: {peers}, receive: 1.0, {at})"),
        4 => format!("Degrade(from: 0, to: {peers}, loss: 1.0, {at})"),
        _ => format!("OneWay(from: {peers}, to: 0, {at})"),
    }
}

fn a_day_of_futile_retransmissions_takes_few_events(seeds: u64) {
    for seed in 0..seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let links = LINKS[usize::try_from(seed).expect("a seed should be small") % LINKS.len()];
        let nodes = rng.random_range(4..12);
        let fault = permanent_fault(
            &format!("{}..={}", rng.random_range(2..nodes), nodes - 1),
            links,
            &mut rng,
        );
        let size =
            if rng.random_ratio(1, 4) && !links.contains("Stubborn") { "size: 3000B," } else { "" };
        let uplink = if rng.random_ratio(1, 4) { "uplink: 1Gbit/s" } else { "" };
        let fields = format!(
            r#"seed: {seed}, nodes: {nodes}, links: {links}, faults: [{fault}],
            network: (latency: Uniform(1ms, 5ms), {uplink}), stop: (events: 150000),
            workload: [(every: 15min, until: 24h, node: 0, {size} do: Multicast("m"))],
            expect: ["always no_creation", "for nodes [0, 1]: eventually validity within 1s"]"#
        );
        assert_eq!(run(&fields).verdict, Verdict::Pass, "{fields}");
    }
}

/// The messages of a long outage arrive after its end.
fn a_long_outage_takes_few_events(seeds: u64) {
    for seed in 0..seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        // These links keep their messages for a peer that restarts.
        let links = ["Reliable", "Logged", "Authenticated", "Weaker(Stubborn(acks: true))"];
        let links = links[rng.random_range(0..links.len())];
        let faults = [
            "Omission(receive: 1.0, node",
            "Crash(node",
            "Degrade(loss: 1.0, from: 0, to",
            "Isolate(node",
            "OneWay(from: 0, to",
        ];
        let kind = faults[usize::try_from(seed).expect("a seed should be small") % faults.len()];
        let hours = rng.random_range(12..48);
        let fields = format!(
            r#"seed: {seed}, nodes: 6, links: {links}, stop: (events: 1500000),
            faults: [{kind}: 2..=5, at: 1s, for: {hours}h)],
            workload: [(at: 2s, every: 15min, count: 40, node: 0, do: Multicast("m"))],
            expect: ["always no_creation", "eventually validity within 1s", "deliveries >= 240"]"#
        );
        assert_eq!(run(&fields).verdict, Verdict::Pass, "{fields}");
    }
}

#[test]
#[ignore = "slow: simulates five million events"]
fn many_long_outages_take_few_events() {
    let crash = |day| format!("Crash(node: 2..=5, at: {}h, for: 23h),", 24 * day);
    let fields = format!(
        r#"nodes: 6, faults: [{}], workload: [(at: 1s, every: 24h, count: 20, node: 0, do: Multicast("m"))],
        expect: ["always no_creation", "deliveries >= 120"]"#,
        String::from_iter((0..20).map(crash))
    );
    assert_eq!(run(&fields).verdict, Verdict::Pass, "{fields}");
}

/// Node 1 has the message and can never acknowledge it, until it loses its state after an hour.
#[test]
fn a_suspended_link_resumes_when_its_peer_restarts() {
    for links in ["Reliable", "Logged", "Authenticated"] {
        let fields = format!(
            r#"nodes: 2, links: {links}, stop: (at: 3601.225s, events: 100000),
            faults: [OneWay(from: 1, to: 0, at: 0s), Crash(node: 1, at: 1h, for: 1s, disk: Lost)],
            workload: [(at: 1s, node: 0, do: Multicast("m"))], expect: ["always no_duplication"]"#
        );
        assert_eq!(run(&fields).verdict, Verdict::Fail, "{fields}");
    }
}

#[test]
fn a_suspension_satisfies_no_upper_bound_on_messages() {
    let verdict = |bound| {
        run(&format!(
            r#"nodes: 2, faults: [Crash(node: 1, at: 0s)], expect: ["{bound}"],
            workload: [(every: 1h, count: 24, node: 0, do: Multicast("m"))]"#
        ))
        .verdict
    };
    assert_eq!(verdict("messages <= 100000"), Verdict::Inconclusive);
    assert_eq!(verdict("messages <= 1000"), Verdict::Fail);
    assert_eq!(verdict("messages before 1min <= 1000"), Verdict::Pass);
}

#[test]
fn a_protocol_that_keeps_sending_to_a_crashed_node_reaches_the_limit() {
    let fields = r#"nodes: 2, faults: [Crash(node: 1, at: 0s)], stop: (at: 24h, events: 60000),
        workload: [(every: 1s, until: 24h, node: 0, do: Multicast("m"))], expect: ["always no_creation"]"#;
    assert_eq!(run(fields).stop_reason, StopReason::Events);
}

/// The acknowledgments of node 1 never arrive, so a retransmission to it is futile only while it has
/// every message. A temporary partition then drops the first copy of a new one.
#[test]
fn a_suspended_link_catches_up_after_a_partition() {
    for links in ["Reliable", "Logged", "Fifo", "Authenticated"] {
        let fields = format!(
            r#"nodes: 2, links: {links}, stop: (events: 100000),
            faults: [OneWay(from: 1, to: 0, at: 0s), OneWay(from: 0, to: 1, at: 3599s, for: 3s)],
            workload: [(at: 1s, every: 3599s, count: 2, node: 0, do: Multicast("m"))],
            expect: ["eventually validity within 225ms"]"#
        );
        assert_eq!(run(&fields).verdict, Verdict::Pass, "{fields}");
    }
}

/// The copies for the crashed node need more than the whole uplink after 100 s.
#[test]
fn retransmissions_that_fill_an_uplink_keep_delaying_messages() {
    let fields = r#"nodes: 3, links: Weaker(Stubborn(acks: true)), faults: [Crash(node: 2, at: 0s)],
        network: (latency: Fixed(1ms), uplink: 10Mbit/s),
        workload: [(every: 1001ms, count: 150, node: 0, size: 1000B, do: Multicast("m"))],
        expect: ["p90(delivery_latency) between 120s and 150s >= 20ms"]"#;
    assert_eq!(run(fields).verdict, Verdict::Pass);
}

in_both_tiers!(a_day_of_futile_retransmissions_takes_few_events, 9, 180);
in_both_tiers!(a_long_outage_takes_few_events, 2, 30);
