//! Rules that keep the numbers and verdicts of a run right without special settings.

use std::ops::ControlFlow;

use builtin::builtin_registry;
use engine::sim::StopReason;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::testing::parse;
use run::{Run, Verdict};
use search::{ExploreOptions, default_bounds, explore};

use crate::golden::run_unexplained;

fn pick<T: Copy>(rng: &mut ChaCha8Rng, options: &[T]) -> T {
    *options.choose(rng).expect("there should be an option")
}

fn simulate(fields: &str) -> Run {
    run_unexplained(&parse(builtin_registry(), &format!(r#"(name: "a", trace: Off, {fields})"#)))
}

/// Returns the value of a duration metric, in milliseconds.
fn milliseconds(fields: &str, metric: &str) -> f64 {
    let text = format!(r#"(name: "a", trace: Off, {fields}, expect: ["{metric} < 3600s"])"#);
    let scenario = parse(builtin_registry(), &text);
    let metric = scenario.used_metrics().next().expect("the scenario should have a bound");
    let measured = run_unexplained(&scenario).measure(&scenario, metric);
    assert_eq!(measured.omitted, 0, "{text}");
    measured.value.unwrap_or_else(|| panic!("no value: {text}")).to_f64() / 1e6
}

/// Half of the periods are near a multiple of a timeout, at which a narrow jitter is not enough.
fn no_periodic_outage_stalls_a_link(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let any_period = rng.random_range(20..500);
        let resonant = pick(rng, &[20, 50, 100, 105, 165, 200, 210]);
        let period = pick(rng, &[any_period, resonant]);
        let down = period * rng.random_range(10..=50) / 100;
        let links = ["Reliable", "Reliable", "Fifo", "Logged", "Authenticated"];
        let fields = format!(
            r#"seed: {seed}, nodes: 2, protocol: BestEffortMulticast, links: {},
            workload: [(at: 1ms, every: 100us, count: {}, node: 0, do: Multicast("m"))],
            faults: [Isolate(1, at: 0s, for: {down}ms, every: {period}ms)], stop: (at: 1s),
            expect: ["eventually validity within 5s"]"#,
            pick(rng, &links),
            rng.random_range(1..15),
        );
        assert_eq!(simulate(&fields).verdict, Verdict::Pass, "{fields}");
    }
}

in_both_tiers!(no_periodic_outage_stalls_a_link, 60, 2_000);

#[test]
fn a_periodic_outage_does_not_block_a_handshake() {
    for period in [20, 50, 100, 200] {
        let fields = format!(
            r#"nodes: 2, protocol: BestEffortMulticast, links: Tcp,
            workload: [(at: 1ms, node: 0, do: Multicast("m"))],
            faults: [Isolate(1, at: 0s, for: {}ms, every: {period}ms)]"#,
            period / 5
        );
        assert!(milliseconds(&fields, "max(delivery_latency)") < 20_000.0, "{fields}");
    }
}

#[test]
fn overlapping_delays_add_up_and_factors_multiply() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    let multicast = r#"nodes: 2, protocol: BestEffortMulticast, links: Logged,
        workload: [(at: 1s, node: 0, do: Multicast("m"))]"#;
    let call = r#"services: {"api": (on: {"get": [Io("10ms")]})},
        workload: [(at: 1s, do: Call("api.get"))]"#;
    for _ in 0..20 {
        let amounts = Vec::from_iter((0..rng.random_range(2..4)).map(|_| rng.random_range(2..5)));
        let starts = Vec::from_iter(amounts.iter().map(|_| rng.random_range(0..900)));
        let faults = |fault: fn(u32) -> String, amounts: &[u32]| {
            let all = amounts.iter().zip(&starts);
            let all = all.map(|(amount, at)| format!("{}, at: {at}ms)", fault(*amount)));
            format!("faults: [{}]", Vec::from_iter(all).join(", "))
        };
        let delays: [fn(u32) -> String; 2] = [
            |delay| format!("Slow(node: 1, processing: {delay}ms"),
            |delay| format!("SlowDisk(node: 1, latency: {delay}ms"),
        ];
        for fault in delays {
            let latency = |amounts: &[u32]| {
                let fields = format!("{multicast}, {}", faults(fault, amounts));
                milliseconds(&fields, "max(delivery_latency)").to_string()
            };
            assert_eq!(latency(&amounts), latency(&[amounts.iter().sum()]), "{}", fault(0));
        }
        let latency = |amounts: &[u32]| {
            let faults = faults(|it| format!(r#"BrownOut(node: "api", factor: {it}"#), amounts);
            milliseconds(&format!("{call}, {faults}"), "max(call_latency)").to_string()
        };
        assert_eq!(latency(&amounts), latency(&[amounts.iter().product()]), "{amounts:?}");
    }
}

#[test]
fn a_further_slowdown_never_makes_a_node_faster() {
    for seed in 0..40 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let kind = pick(rng, &["Slow(node: 1, processing", "SlowDisk(node: 1, latency"]);
        let mut faults = Vec::new();
        let mut previous = 0.0;
        for _ in 0..4 {
            let (longest, at) = (rng.random_range(2..50), rng.random_range(0..900));
            let fault = format!("{kind}: Uniform(1ms, {longest}ms), at: {at}ms)");
            faults.insert(rng.random_range(0..=faults.len()), fault);
            let fields = format!(
                r#"seed: {seed}, nodes: 2, protocol: BestEffortMulticast, links: Logged,
                workload: [(at: 1s, node: 0, do: Multicast("m"))], faults: [{}]"#,
                faults.join(", ")
            );
            let latency = milliseconds(&fields, "max(delivery_latency)");
            assert!(latency > previous, "{fields}");
            previous = latency;
        }
    }
}

/// The sum of two uniform delays of up to 10 ms has a p95 of 16.8 ms, and twice one of them 19 ms.
#[test]
fn overlapping_slowdowns_are_independent() {
    for kind in ["Slow(node: 1, processing", "SlowDisk(node: 1, latency"] {
        let fault = format!("{kind}: Uniform(0ms, 10ms))");
        let fields = format!(
            r#"nodes: 2, protocol: BestEffortMulticast, links: Logged(rto: 1s), network: (latency: 0ms),
            workload: [(every: 100ms, count: 2000, node: 0, do: Multicast("m"))], faults: [{fault}, {fault}]"#
        );
        let p95 = milliseconds(&fields, "p95(delivery_latency)");
        assert!((16.3..17.4).contains(&p95), "{p95}ms: {fields}");
    }
}

fn tcp_transfer(network: &str, kibibytes: u32) -> f64 {
    let fields = format!(
        r#"nodes: 2, protocol: BestEffortMulticast, links: Tcp, network: ({network}),
        workload: [(at: 1ms, node: 0, size: "{kibibytes}KiB", do: Multicast("m"))], stop: (at: 1h)"#
    );
    milliseconds(&fields, "max(delivery_latency)")
}

/// The queue never overflows. The needless retransmissions take about as long as eight segments.
fn a_slow_lossless_path_is_used_fully_by_tcp(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (rate, size) = (rng.random_range(9..130), rng.random_range(30..120));
        let latency = rng.random_range(1..60);
        let network = format!(r#"latency: {latency}ms, bandwidth: "{rate}kbit/s", queue: "1MiB""#);
        let ideal = f64::from((size + 12) * 1_024 * 8) / f64::from(rate);
        let actual = tcp_transfer(&network, size);
        assert!(actual < 1.2 * ideal + 500.0, "{size}KiB take {actual}ms: {network}");
    }
}

in_both_tiers!(a_slow_lossless_path_is_used_fully_by_tcp, 25, 1_000);

#[test]
fn the_default_tcp_window_does_not_limit_slow_start() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for _ in 0..5 {
        let (latency, size) = (rng.random_range(5..150), rng.random_range(200..3_000_u32));
        let round_trips = (size / 14 + 1).ilog2() + 3;
        let actual = tcp_transfer(&format!("latency: {latency}ms"), size);
        assert!(actual <= f64::from(2 * latency * round_trips), "{size}KiB, {latency}ms: {actual}");
    }
}

/// A call without a pool is a request and a response, each in a datagram.
#[test]
fn the_datagrams_of_services_cost_their_headers_and_bodies() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for _ in 0..20 {
        let rate = rng.random_range(100..10_000);
        let body = pick(rng, &[0, 500, 20_000, 1_000_000]);
        let fields = format!(
            r#"services: {{"client": (calls: {{"api": [Timeout("10min")]}}),
                "api": (on: {{"get": [Body("{body}B")]}})}},
            network: (latency: 1ms, bandwidth: "{rate}kbit/s"),
            workload: [(at: 1ms, do: Call("api.get"))]"#
        );
        let bytes = simulate(&format!("{fields}, stop: (at: 10min)")).metrics.counters.bytes;
        let bytes = u32::try_from(bytes).expect("the messages should be small");
        assert!(bytes > body, "{fields}");
        let headers = 42 * (2 + body / 1_460);
        let expected = 2.0 + f64::from(8 * (bytes + headers)) / f64::from(rate);
        let actual = milliseconds(&format!("{fields}, stop: (at: 10min)"), "max(call_latency)");
        assert!((actual / expected - 1.0).abs() < 0.005, "{actual} and {expected}: {fields}");
    }
}

#[test]
fn a_shared_payload_counts_once_and_separate_ones_separately() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for _ in 0..4 {
        let (nodes, size) = (rng.random_range(70..100), rng.random_range(100..200));
        let stop_reason = |links| {
            let run = simulate(&format!(
                r#"nodes: {nodes}, protocol: PushGossip(fanout: 4), links: {links},
                network: (latency: 20ms), stop: (memory: "2MiB"), expect: ["always no_duplication"],
                workload: [(at: 1ms, node: 0, size: "{size}KiB", do: Multicast("m"))]"#
            ));
            run.stop_reason
        };
        assert_eq!(stop_reason("Assumed(Reliable)"), StopReason::Quiescent, "{nodes} {size}");
        // Each receiver reassembles its own copy.
        assert_eq!(stop_reason("Reliable"), StopReason::Memory, "{nodes} {size}");
    }
}

#[test]
fn an_exploration_fails_whenever_its_plain_run_does() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    let mut failures = 0;
    for _ in 0..30 {
        let assertions = [
            format!("messages <= {}", rng.random_range(6..18)),
            format!("node 1 outputs '{}'", pick(rng, &["m", "other"])),
            format!("eventually quiescent within {}ms", rng.random_range(1..6)),
            format!("eventually validity within {}us", rng.random_range(500..1_500)),
        ];
        let text = format!(
            r#"(name: "a", nodes: 3, protocol: EagerMulticast,
            workload: [(at: 1ms, node: 0, do: Multicast("m"))],
            expect: ["always no_duplication", "{}"])"#,
            assertions.choose(rng).expect("there should be an assertion")
        );
        let scenario = parse(builtin_registry(), &text);
        let options = ExploreOptions::new(&scenario, default_bounds(&scenario));
        let explored = explore(&scenario, options, &mut |_, _| ControlFlow::Continue(()));
        let verdict = explored.expect("the scenario should be supported").verdict;
        assert_eq!(verdict, run_unexplained(&scenario).verdict, "{text}");
        failures += u32::from(verdict == Verdict::Fail);
    }
    assert!((5..25).contains(&failures), "{failures}");
}

/// The message takes from 1 ms to 425 ms to leave its sender.
#[test]
fn a_partition_during_a_transmission_loses_the_message() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for _ in 0..30 {
        let (at, duration) = (rng.random_range(0..400), rng.random_range(20..300));
        let run = simulate(&format!(
            r#"nodes: 2, protocol: FairLossLink, network: (uplink: "1Mbit/s"),
            workload: [(at: 1ms, node: 0, size: "50KiB", do: Send(1, "m"))],
            faults: [Isolate(1, at: {at}ms, for: {duration}ms)]"#
        ));
        let counters = run.metrics.counters;
        assert_eq!((counters.received, counters.partitioned), (0, 1), "{at} {duration}");
    }
}

#[test]
fn corruption_is_as_likely_as_loss_at_any_size() {
    for size in [100, 3_000, 20_000] {
        let received = |fault| {
            let run = simulate(&format!(
                r#"nodes: 2, protocol: FairLossLink, network: ({fault}: 0.05),
                workload: [(every: 1ms, count: 600, node: 0, size: "{size}B", do: Send(1, "m"))]"#
            ));
            run.metrics.counters.received
        };
        // That is 3.5 standard deviations at the worst size.
        assert!(received("loss").abs_diff(received("corrupt")) < 60, "{size}");
    }
}

/// Returns the time that a message takes although a partition of 10 ms drops its first copy.
fn latency_after(disturbance: &str, earlier_requests: &str, at: u64) -> f64 {
    let fields = format!(
        r#"nodes: 2, protocol: BestEffortMulticast, network: (latency: Uniform(1ms, 50ms)),
        workload: [{earlier_requests}, (at: {at}ms, node: 0, do: Multicast("last"))],
        faults: [{disturbance}, Isolate(1, at: {}ms, for: 10ms)], stop: (at: 100s)"#,
        at - 5
    );
    milliseconds(&fields, &format!("max(delivery_latency) after {at}ms"))
}

fn a_disturbance_that_has_ended_postpones_no_retransmission(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let length = rng.random_range(300..3_000);
        let (disturbance, end) = if rng.random_ratio(1, 2) {
            let until = rng.random_range(100..20_000);
            let fault = format!("Degrade(delay: {length}ms, until: {until}ms)");
            (fault, until + 2 * length + until.max(1_000))
        } else {
            let node = rng.random_range(0..2);
            let period = length + rng.random_range(1..200);
            let fault =
                format!("Pause({node}, at: 2ms, for: {length}ms, every: {period}ms, count: 2)");
            (fault, 2 * period + 100)
        };
        let requests = format!(
            r#"(at: 1ms, every: {}ms, count: {}, until: {}ms, node: 0, do: Multicast("m"))"#,
            pick(rng, &[1, 50, 400]),
            rng.random_range(1..30),
            end / 3,
        );
        let at = end + pick(rng, &[10, 2_000, 28_000]);
        let latency = latency_after(&disturbance, &requests, at);
        assert!(latency < 700.0, "{latency} ms at {at} ms after {disturbance} with {requests}");
    }
}

in_both_tiers!(a_disturbance_that_has_ended_postpones_no_retransmission, 100, 3_000);

#[test]
fn a_slow_path_keeps_its_timeout() {
    for (latency, interval) in [(150, 30_000), (300, 1_000), (1_000, 100), (1_000, 10_000)] {
        let retransmissions = |count: u64| {
            let run = simulate(&format!(
                r#"nodes: 2, protocol: BestEffortMulticast, network: (latency: {latency}ms),
                workload: [(every: {interval}ms, count: {count}, node: 0, do: Multicast("m"))]"#
            ));
            run.marks.get("link_retransmitted").map_or(0, |it| it.count)
        };
        assert_eq!(retransmissions(200), retransmissions(100), "{latency} ms, every {interval} ms");
    }
}

fn a_link_drops_no_message_of_a_burst(links: &[&str]) {
    for links in links {
        let fields = format!(
            r#"nodes: 2, protocol: BestEffortMulticast, links: {links},
            workload: [(at: 1ms, every: 1ns, count: 70000, node: 0, do: Multicast("m"))],
            expect: ["deliveries == 140000"]"#
        );
        assert_eq!(simulate(&fields).verdict, Verdict::Pass, "{links}");
    }
}

in_both_tiers!(a_link_drops_no_message_of_a_burst, &["Reliable"], &["Fifo", "Logged", "Tcp"]);

#[test]
fn a_restarted_consumer_waits_for_its_old_session() {
    for session in [3_000.0, 9_000.0] {
        let fields = format!(
            r#"nodes: 3, protocol: PartitionedLog(consumers: 1, session: {session}ms),
            workload: [(every: 100ms, count: 30, node: 2, do: Publish("m"))],
            faults: [Crash(1, at: 1s, for: 10ms)]"#
        );
        let latency = milliseconds(&fields, "max(end_to_end_latency)");
        assert!((0.6 * session..1.1 * session).contains(&latency), "{latency} ms: {fields}");
    }
}

#[test]
fn a_byzantine_delay_is_no_activity() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for _ in 0..40 {
        let fields = format!(
            r#"nodes: 4, network: (latency: 50ms), protocol: {}, links: {},
            workload: [(at: 0s, node: 0, do: Multicast("m"))],
            faults: [Byzantine({}, behavior: [Delay(by: {}ms)]), Isolate(3, at: 0s, for: 10ms)],
            expect: ["eventually quiescent within 1s"]"#,
            pick(rng, &["AuthenticatedEcho", "Bracha", "SignedEcho"]),
            pick(rng, &["Authenticated", "Assumed(Authenticated)"]),
            rng.random_range(0..4),
            rng.random_range(100..5_000),
        );
        assert_eq!(simulate(&fields).verdict, Verdict::Pass, "{fields}");
    }
}

#[test]
fn a_degradation_duplicates_messages_until_it_ends() {
    let run = simulate(
        r#"nodes: 2, protocol: FairLossLink, faults: [Degrade(duplicate: 0.25, until: 1s)],
        workload: [(every: 1ms, count: 2000, node: 0, do: Send(1, "m"))],
        expect: ["duplicated after 1s == 0", "duplicated > 200", "duplicated < 300"]"#,
    );
    assert_eq!(run.verdict, Verdict::Pass);
}

#[test]
fn assumed_links_reject_a_forgery_in_an_interleaving() {
    let run = simulate(
        r#"nodes: 3, protocol: AuthenticatedLink, links: Assumed(Authenticated),
        workload: [(at: 0s, node: 2, do: Send(1, "m"))],
        faults: [Byzantine(2, behavior: [Forge(sender: 0)])],
        interleaving: (steps: ["request 2"])"#,
    );
    assert_eq!(run.metrics.counters.forgeries_rejected, 1);
}

#[test]
fn a_forgery_of_any_size_reaches_an_unauthenticated_receiver() {
    for seed in 0..24 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let kib = pick(rng, &[1, 13, 14, 20, 100, 300]);
        let network = pick(rng, &["", "loss: 0.2", "latency: 40ms", r#"bandwidth: "1Mbit/s""#]);
        let protocol = pick(rng, &["ReliableLink", "FifoLink", "LoggedLink"]);
        let fields = format!(
            r#"seed: {seed}, nodes: 3, protocol: {protocol}, network: ({network}),
            workload: [(at: 1ms, node: 2, size: "{kib}KiB", do: Send(1, "x"))],
            faults: [Byzantine(2, behavior: [Forge(sender: 0)])],
            expect: ["always authenticity"], stop: (at: 30s)"#
        );
        assert_eq!(simulate(&fields).verdict, Verdict::Fail, "{fields}");
    }
}
