//! The links below a protocol are part of its environment. See `docs/models.md`.

use std::fmt::Debug;

use builtin::builtin_registry;
use engine::sim::StopReason;
use format::{Overrides, Sources, read};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::report::{Note, RunReport};
use run::testing::parse;
use run::{Run, Verdict};

use crate::golden::run_unexplained;

const MULTICAST: &str = r#"node: 0, do: Multicast("m")"#;
const PROTOCOLS: [&str; 4] =
    ["BestEffortMulticast", "EagerMulticast", "UniformMajorityAck", "IsisMulticast"];

fn simulate(fields: &str) -> Run {
    run_unexplained(&parse(builtin_registry(), &format!(r#"(name: "a", trace: Off, {fields})"#)))
}

#[track_caller]
fn assert_passes(fields: &str) {
    let run = simulate(fields);
    let details = Vec::from_iter(run.assertions.iter().map(|it| &it.detail));
    assert_eq!(run.verdict, Verdict::Pass, "{fields}\n{details:?}");
}

fn notes(fields: &str) -> Vec<Note> {
    let mut sources = Sources::new();
    let file = sources.add("a.ron", format!(r#"(name: "a", {fields})"#));
    let result = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let scenario = result.scenario.expect("the scenario should be valid");
    RunReport::new(&sources, &scenario, &run_unexplained(&scenario)).notes
}

fn pick<T: Clone>(rng: &mut ChaCha8Rng, options: &[T]) -> T {
    options.choose(rng).expect("there should be an option").clone()
}

/// Assumed links have no frames, so they are the reference.
fn triggers_count_the_messages_of_the_protocol(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let size = pick(rng, &["", r#"size: "4000B","#]);
        let fields = format!(
            r#"nodes: 4, protocol: {}, faults: [Crash(node: {}, when: {}({}))],
            workload: [(every: 50ms, count: 2, node: [0, 1], {size} do: Multicast("m"))]"#,
            pick(rng, &PROTOCOLS),
            rng.random_range(0..4),
            pick(rng, &["AfterSends", "AfterReceipts"]),
            rng.random_range(0..9),
        );
        let behavior = |links| {
            let run = simulate(&format!("{fields}, links: {links}"));
            (run.faults[0].first.map(|it| it.at), run.metrics.counters.sends, run.stop_reason)
        };
        let links = pick(rng, &["Reliable", "Fifo", "Logged", "Authenticated"]);
        assert_eq!(behavior(links), behavior("Assumed(Reliable)"), "{links}, {fields}");
    }
}

in_both_tiers!(triggers_count_the_messages_of_the_protocol, 40, 2_000);

#[test]
fn a_kind_means_frames_only_if_the_protocol_lacks_it() {
    let crash_time = |protocol| {
        let run = simulate(&format!(
            r#"nodes: 3, protocol: {protocol}, workload: [(at: 0s, {MULTICAST})],
            faults: [Crash(node: 0, when: AfterRecv("Ack", 3))]"#
        ));
        run.faults[0].first.map(|it| it.at.as_nanos() / 1_000_000)
    };
    // Each of the two phases of ISIS yields two acks of the links.
    assert_eq!(crash_time("IsisMulticast"), Some(4));
    // This protocol receives two acks of its own, in addition to those of the links.
    assert_eq!(crash_time("LamportMulticast"), None);
}

fn random_fault(rng: &mut ChaCha8Rng, node: u32) -> String {
    let at = rng.random_range(0..600);
    let starts = [
        "at: 0s".to_owned(),
        format!("at: {at}ms"),
        format!("when: AfterSends({})", rng.random_range(0..6)),
        format!("when: AfterReceipts({})", rng.random_range(1..5)),
        format!("when: AfterEffects({})", rng.random_range(1..60)),
        format!(r#"when: Mark("link_retransmitted", {})"#, rng.random_range(1..9)),
    ];
    let start = pick(rng, &starts);
    let end = pick(rng, &["", "", ", for: 900ms"]);
    match rng.random_range(0..11) {
        0 => format!("Isolate(node: {node}, at: {at}ms{end})"),
        1 => format!("OneWay(from: {node}, to: {}, at: 5ms{end})", (node + 1) % 4),
        2 => format!("Pause(node: {node}, {start}, for: 700ms)"),
        3 => format!("Leave(node: {node}, at: 3ms), Join(node: {node}, at: 900ms)"),
        4 => format!(
            "Omission(node: {node}, send: 1, receive: {}, {start}{end})",
            pick(rng, &[0, 1])
        ),
        5 => format!("Degrade(from: {node}, loss: 1, {start}{end})"),
        6 => format!("OneWay(from: {node}, to: All, at: {at}ms), {}", random_fault(rng, node)),
        _ => format!("Crash(node: {node}, {start}{end})"),
    }
}

/// Returns a fault that permanently drops everything on some channels, and the network's settings.
fn random_cut(rng: &mut ChaCha8Rng) -> (String, String) {
    let from = rng.random_range(0..4);
    let to = pick(rng, &["All".to_owned(), ((from + 1) % 4).to_string()]);
    let at = pick(rng, &[0, 2, 150, 400]);
    match rng.random_range(0..6) {
        0 => (format!("Omission(node: {from}, send: 1, at: {at}ms)"), String::new()),
        1 => (format!("Degrade(from: {from}, to: {to}, loss: 1, at: {at}ms)"), String::new()),
        2 => (String::new(), format!("between: [(from: {from}, to: {to}, loss: 1)]")),
        3 => (format!("Isolate({from}, at: {at}ms)"), String::new()),
        _ => (format!("OneWay(from: {from}, to: {to}, at: {at}ms)"), String::new()),
    }
}

/// A protocol that ends by itself becomes idle behind any permanent cut, and misses nothing by it.
fn a_permanent_cut_keeps_no_system_active(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (cut, between) = random_cut(rng);
        let node = rng.random_range(0..4);
        let others = [
            String::new(),
            String::new(),
            format!("Slow(node: {node}, processing: 2ms)"),
            format!("Crash(node: {node}, at: {}ms, for: 1ms)", rng.random_range(1..3_000)),
            format!(r#"Crash(node: {node}, when: Mark("link_duplicate_dropped", 9), for: 1ms)"#),
        ];
        let faults = [cut, pick(rng, &others)].into_iter().filter(|fault| !fault.is_empty());
        let fields = format!(
            r#"seed: {seed}, nodes: 4, protocol: {}, links: {}, {} faults: [{}],
            network: (latency: Uniform(1ms, {}ms), loss: {}, {between}),
            workload: [(at: 1ms, every: 30ms, count: {}, {} {MULTICAST})]"#,
            pick(rng, &PROTOCOLS),
            pick(
                rng,
                &[
                    "Reliable",
                    "Fifo",
                    "Logged",
                    "Authenticated",
                    "Tcp",
                    "Reliable(congestion: true)"
                ]
            ),
            pick(rng, &["", "", "topology: Ring, routing: Flooding,"]),
            Vec::from_iter(faults).join(", "),
            pick(rng, &[3, 80, 500]),
            pick(rng, &[0.0, 0.1]),
            pick(rng, &[1, 2, 7]),
            pick(rng, &["", "", r#"size: "4000B","#, r#"size: "20000B","#]),
        );
        let idle = simulate(&format!(
            r#"{fields}, stop: (at: 900s), expect: ["eventually quiescent within 800s"]"#
        ));
        assert_eq!(idle.verdict, Verdict::Pass, "{fields}");
        let end = idle.metrics.virtual_time_ns / 1_000_000;
        let endless =
            simulate(&format!("{fields}, stop: (at: {}ms, when: Never)", 2 * end + 5_000));
        assert_eq!(behavior(idle), behavior(endless), "{fields}");
    }
}

in_both_tiers!(a_permanent_cut_keeps_no_system_active, 40, 2_000);

/// The pauses make the round trips slow, and the flood makes them overlap.
#[test]
fn a_fast_round_trip_ends_the_long_timeouts_of_earlier_messages() {
    let pauses = [
        ("[0, 2, 3]", 1),
        ("[0, 2, 3]", 3),
        ("[0, 1, 2]", 4),
        ("[0, 2, 3]", 5),
        ("[1, 2, 3]", 7),
        ("All", 8),
        ("[1, 2, 4]", 9),
        ("[0, 1, 2, 3]", 10),
        ("All", 11),
        ("All", 12),
    ];
    let pauses = pauses.map(|(nodes, acks)| {
        format!(r#"Pause({nodes}, when: AfterRecv("Ack", {acks}), for: 600ms)"#)
    });
    let echoes =
        [5, 6, 7].map(|it| format!(r#"Pause(0, when: AfterRecv("Echo", {it}), for: 160ms)"#));
    for seed in 0..60 {
        assert_passes(&format!(
            r#"seed: {seed}, nodes: 5, protocol: SignedEcho, network: (latency: Uniform(1ms, 5ms), loss: 0.1),
            workload: [(every: 20ms, count: 7, {MULTICAST})], expect: ["eventually quiescent within 10s"],
            faults: [{}, {}, Byzantine(2, behavior: [Flood(copies: 5)])]"#,
            pauses.join(", "),
            echoes.join(", ")
        ));
    }
}

#[test]
fn a_trigger_on_acks_does_not_wait_for_a_stalled_link() {
    let run = simulate(&format!(
        r#"nodes: 3, protocol: BestEffortMulticast, workload: [(at: 1ms, {MULTICAST})],
        faults: [Omission(2, send: 1), Crash(1, when: AfterRecv("Ack", 3))]"#
    ));
    assert!(run.metrics.events < 100, "{} events", run.metrics.events);
}

#[test]
fn the_retries_of_a_mute_node_are_no_activity() {
    for (fault, verdict) in [
        ("Omission(1, send: 1)", Verdict::Pass),
        ("Omission(1, send: 1), Slow(1, processing: 3s)", Verdict::Pass),
        ("Isolate(1, at: 0s)", Verdict::Fail),
    ] {
        let run = simulate(&format!(
            r#"nodes: 3, protocol: Paxos, faults: [{fault}], stop: (at: 20s),
            workload: [(at: 1ms, node: 1, do: Propose("a"))],
            expect: ["eventually quiescent within 10s"]"#
        ));
        assert_eq!(run.verdict, verdict, "{fault}");
        if fault == "Omission(1, send: 1)" {
            assert_eq!(run.assertions[0].detail, "idle at 1ms");
        }
    }
}

/// Returns what the protocol has done in a run.
fn behavior(run: Run) -> impl Debug + PartialEq {
    let counters = run.metrics.counters;
    (counters.sends, counters.indications, counters.recoveries, run.crashed)
}

/// The reference is the same run with `when: Never`, which simulates every retransmission.
fn the_protocol_does_nothing_after_an_idle_end(cases: u64) {
    let mut stalled = 0;
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let first = rng.random_range(0..4);
        let nodes = (first..first + rng.random_range(1..4)).map(|it| it % 4);
        let mut faults = Vec::from_iter(nodes.map(|node| random_fault(rng, node))).join(", ");
        if rng.random() {
            faults += &format!(", Crash(node: {}, at: 2ms)", (first + 3) % 4);
        }
        let fields = format!(
            r#"seed: {seed}, nodes: 4, protocol: {}, links: {}, {} faults: [{faults}],
            network: (latency: Uniform(1ms, {}ms), loss: {}, duplicate: {}, {}),
            workload: [(at: 1ms, every: 300ms, count: 2, {} {MULTICAST})]"#,
            pick(rng, &PROTOCOLS),
            pick(rng, &["Reliable", "Fifo", "Logged", "Tcp", "Reliable(congestion: true)"]),
            pick(rng, &["", "", "topology: Ring, routing: Flooding,"]),
            pick(rng, &[3, 80, 500]),
            pick(rng, &[0.0, 0.2]),
            pick(rng, &[0.0, 0.2]),
            pick(rng, &["", "", r#"uplink: "1Mbit/s""#, r#"downlink: "1Mbit/s""#]),
            pick(rng, &["", "", r#"size: "4000B","#]),
        );
        let idle = simulate(&format!("{fields}, stop: (at: 8s)"));
        assert!(idle.panicked.is_none(), "{fields}");
        if idle.has_stalled_links {
            stalled += 1;
            let endless = simulate(&format!("{fields}, stop: (at: 16s, when: Never)"));
            assert_eq!(behavior(idle), behavior(endless), "{fields}");
        }
    }
    assert!(4 * stalled > cases, "only {stalled} runs ended with stalled links");
}

in_both_tiers!(the_protocol_does_nothing_after_an_idle_end, 40, 3_000);

#[test]
fn retransmission_to_an_unreachable_node_is_not_activity() {
    let crash = "Crash(node: 2, at: 0s)";
    for (settings, fault) in [
        ("", crash),
        ("", "Isolate(2, at: 0s)"),
        ("", "Omission(node: 2, receive: 1)"),
        ("", "OneWay(from: All, to: 2, at: 0s)"),
        ("topology: Ring, routing: Flooding,", "Isolate(2, at: 0s)"),
        ("links: Tcp,", crash),
        ("topology: Ring, routing: Flooding,", crash),
        (r#"network: (latency: 300ms, uplink: "1Mbit/s", downlink: "1Mbit/s"),"#, crash),
        ("stop: (at: 9s, when: Never),", crash),
    ] {
        // A later fault without an effect keeps the links running.
        for later in ["", "Isolate(1, at: 8s, for: 1ns)"] {
            assert_passes(&format!(
                r#"nodes: 4, protocol: EagerMulticast, {settings} faults: [{fault}, {later}],
                workload: [(at: 1ms, {MULTICAST})],
                expect: ["eventually quiescent within 2s", "deliveries == 3"]"#
            ));
        }
    }
}

#[test]
fn a_node_that_starts_after_the_stop_time_is_not_gone() {
    for fault in ["Crash(node: 2, at: 0s, for: 20s)", "Join(node: 2, at: 20s)"] {
        let run = simulate(&format!(
            "nodes: 3, protocol: EagerMulticast, workload: [(at: 1ms, {MULTICAST})],
            faults: [{fault}], stop: (at: 2s)"
        ));
        assert_eq!(run.stop_reason, StopReason::Time, "{fault}");
    }
}

#[test]
fn a_count_that_omits_endless_retransmissions_gets_a_note() {
    let notes_on = |metric| {
        notes(&format!(
            r#"nodes: 3, protocol: EagerMulticast, workload: [(at: 1ms, {MULTICAST})],
            faults: [Crash(node: 2, at: 0s)], expect: ["{metric} <= 10"]"#
        ))
    };
    let note = Note::EndlessRetransmission { metric: "messages".to_owned() };
    assert_eq!(notes_on("messages"), [note]);
    assert_eq!(notes_on("sends"), []);
}

/// Returns the longest delivery latency of the multicasts that start at `since` or later, in
/// milliseconds.
fn slowest_delivery(fields: &str, since: u64) -> f64 {
    let text = format!(
        r#"(name: "a", protocol: BestEffortMulticast, {fields}, stop: (at: 600s),
        expect: ["max(delivery_latency) after {since}ms < 600s"])"#
    );
    let scenario = parse(builtin_registry(), &text);
    let metric = scenario.used_metrics().next().expect("the scenario should have a bound");
    let measured = run_unexplained(&scenario).measure(&scenario, metric);
    assert_eq!(measured.omitted, 0, "{text}");
    measured.value.expect("a message should be delivered").to_f64() / 1e6
}

/// The time to recover depends neither on the length of an outage nor on earlier pauses.
fn links_recover_promptly(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut faults = String::new();
        let mut workload = String::new();
        let mut at = 0;
        for _ in 0..rng.random_range(0..4) {
            let length = rng.random_range(250..6_000);
            let count = rng.random_range(1..12);
            let every = rng.random_range(1..length / count);
            // The sender is paused after its message has left, and before the ack arrives.
            faults +=
                &format!("Pause(node: {}, at: {at}500us, for: {length}ms),", pick(rng, &[0, 1]));
            workload += &format!("(at: {at}ms, every: {every}ms, count: {count}, {MULTICAST}),");
            at += length + rng.random_range(50..3_000);
        }
        let outage: u32 = rng.random_range(30..30_000);
        let fields = format!(
            "seed: {seed}, nodes: 2, links: {}, network: (latency: Uniform(1ms, 5ms)),
            workload: [{workload} (at: {at}ms, every: 1ms, count: {}, {MULTICAST})],
            faults: [{faults} Isolate(1, at: {at}ms, for: {outage}ms)]",
            pick(rng, &["Reliable", "Fifo", "Logged", "Authenticated"]),
            rng.random_range(1..30),
        );
        let wait = slowest_delivery(&fields, at) - f64::from(outage);
        assert!(wait <= 250.0, "{wait}ms: {fields}");
    }
}

in_both_tiers!(links_recover_promptly, 60, 3_000);

/// From ten segments, slow start sends the 270 segments in five round trips, even if the first ack
/// is later than the initial timeout.
#[test]
fn a_spurious_timeout_does_not_end_slow_start() {
    for latency in [20, 90, 100, 101, 150, 400, 1_500] {
        let fields = format!(
            r#"nodes: 2, network: (latency: {latency}ms),
            workload: [(at: 0s, size: "300000B", {MULTICAST})]"#
        );
        assert_eq!(slowest_delivery(&fields, 0), f64::from(9 * latency), "{fields}");
    }
}

#[test]
fn a_long_round_trip_is_learned() {
    for latency in [101, 150, 400, 3_000] {
        for every in [30, 700, 9_000] {
            // On a slow path, the first two round trips may have been pauses.
            let third_request = if 2 * latency > 500 { 3 * every } else { 0 };
            let learned_at = third_request.max(4 * latency + 200);
            assert_passes(&format!(
                r#"nodes: 2, protocol: BestEffortMulticast, network: (latency: {latency}ms),
                workload: [(every: {every}ms, until: 30s, {MULTICAST})],
                expect: ["count(link_retransmitted) after {learned_at}ms == 0"]"#
            ));
        }
    }
}

#[test]
fn a_transfer_does_not_fill_its_uplink_queue() {
    for at in [500, 1_000, 1_500] {
        assert_passes(&format!(
            r#"nodes: 3, protocol: ReliableLink, network: (latency: 20ms, uplink: "2Mbit/s"),
            workload: [
                (at: 0s, node: 0, size: "500000B", do: Send(1, "file")),
                (at: {at}ms, node: 0, do: Send(2, "ping")),
            ],
            expect: ["node 2 outputs 'ping' within {}ms", "virtual_time <= 2300ms"]"#,
            at + 100
        ));
    }
}

#[test]
fn a_silent_peer_gets_four_messages_per_timeout() {
    assert_passes(&format!(
        r#"nodes: 2, protocol: BestEffortMulticast, faults: [Crash(node: 1, at: 0s)],
        workload: [(every: 1ms, count: 100, {MULTICAST})], stop: (at: 3s, when: Never),
        expect: ["messages after 1s == 4 * 10"]"#
    ));
}

#[test]
fn only_spurious_retransmissions_get_a_note() {
    let notes_on = |network| {
        notes(&format!(
            "nodes: 5, protocol: EagerMulticast, network: ({network}),
            workload: [(at: 0s, {MULTICAST})]"
        ))
    };
    let spurious = Note::SpuriousRetransmissions { retransmissions: 20, messages: 80 };
    assert_eq!(notes_on("latency: 120ms"), [spurious]);
    assert_eq!(notes_on("latency: 90ms, loss: 0.4, duplicate: 0.4"), []);
}

#[test]
fn skipped_requests_and_waiting_for_a_trigger_are_not_activity() {
    let skipped = r#"(every: 300ms, count: 9, node: 2, do: Multicast("s"))"#;
    let triggered = r#"Isolate(node: 1, when: Mark("link_retransmitted", 20), for: 200ms)"#;
    for (request, fault) in [(skipped, ""), ("", triggered)] {
        assert_passes(&format!(
            r#"nodes: 3, protocol: BestEffortMulticast, workload: [(at: 1ms, {MULTICAST}), {request}],
            faults: [Crash(node: 2, at: 0s), {fault}], expect: ["eventually quiescent within 1s"]"#
        ));
    }
}
