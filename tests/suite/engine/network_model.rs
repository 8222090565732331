//! Crashes, routing and limited nodes, compared with naive reference calculations on generated
//! inputs.

use std::collections::BTreeMap;

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use format::{Overrides, Scenario, Sources, read};
use kernel::id::NodeId;
use kernel::random::{DrawKey, Purpose};
use kernel::time::{SimDuration, SimTime};
use run::{Run, RunOptions, evaluate, run};

const MS: u64 = 1_000_000;
const MULTICAST: &str = r#"workload: [(at: "0s", node: 0, do: Multicast("m"))]"#;

/// Parses a scenario with the given fields. Also returns its diagnostics as text.
pub fn parse(fields: &str) -> (Option<Scenario>, String) {
    let mut sources = Sources::new();
    let file = sources.add("s.ron", format!(r#"Scenario(name: "s", {fields})"#));
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    (parsed.scenario, format!("{:?}", parsed.diagnostics))
}

fn scenario(fields: &str) -> Scenario {
    let (scenario, diagnostics) = parse(fields);
    scenario.unwrap_or_else(|| panic!("{fields}: {diagnostics}"))
}

fn simulate(fields: &str) -> Run {
    run(&scenario(fields), RunOptions { record: true, ..RunOptions::default() })
}

/// Returns the receiver and the time in nanoseconds of each message between two nodes, in the order
/// of arrival.
fn arrivals(run: &Run) -> Vec<(u32, u64)> {
    let events = run.trace.as_ref().expect("the run should have a trace").events.iter();
    events
        .filter(|it| matches!(it.kind, TraceEventKind::Recv { from, .. } if from != it.node))
        .map(|it| (it.node.0, it.at.as_nanos()))
        .collect()
}

#[test]
fn a_crash_loses_exactly_the_messages_to_the_listed_receivers() {
    let held = r#"Isolate(node: 0, at: "0s", for: "20ms"),"#;
    for (links, partition) in [
        ("Assumed(Reliable)", ""),
        ("Assumed(Reliable)", held),
        ("Assumed(Fifo)", ""),
        ("Reliable", ""),
        ("Weaker(FairLoss)", ""),
    ] {
        for (mask, restart) in (1..8).flat_map(|mask| [(mask, ""), (mask, r#"for: "1ms""#)]) {
            let (lost, kept): (Vec<u32>, _) = (1..4).partition(|node| mask >> (node - 1) & 1 == 1);
            let fields = format!(
                r#"nodes: 4, protocol: BestEffortMulticast, links: {links}, network: (latency: "10ms"), {MULTICAST},
                faults: [{partition} Crash(node: 0, at: "5ms", loses: {lost:?}, {restart})]"#
            );
            let receivers = arrivals(&simulate(&fields)).into_iter().map(|(node, _)| node);
            assert_eq!(receivers.filter(|it| *it != 0).collect::<Vec<_>>(), kept, "{fields}");
        }
    }
}

#[test]
fn a_crash_does_not_lose_messages_that_are_sent_after_the_restart() {
    let run = simulate(
        r#"nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable), network: (latency: "10ms"),
        workload: [(at: "0s", node: 0, do: Multicast("old")), (at: "7ms", node: 0, do: Multicast("new"))],
        faults: [Crash(node: 0, at: "5ms", for: "1ms", loses: All)]"#,
    );
    assert_eq!(arrivals(&run), [(1, 17 * MS)]);
}

#[test]
fn routed_latencies_agree_with_floyd_warshall() {
    const N: usize = 16;
    let topologies = [
        "Complete",
        "Ring",
        "Line",
        "Grid",
        "Hypercube",
        "Tree",
        "RandomRegular(degree: 4)",
        "ScaleFree",
    ];
    for (seed, topology) in (0..).zip(topologies.repeat(3)) {
        let base = format!(
            "seed: {seed}, nodes: {N}, topology: {topology}, routing: ShortestPath, protocol: BestEffortMulticast,
            links: Assumed(Reliable), {MULTICAST}"
        );
        let graph = scenario(&base).overlay;
        let draws = DrawKey::new(seed, Purpose::Delay);
        let mut distance = [[u64::MAX / 2; N]; N];
        let mut between = Vec::new();
        for from in (0..graph.nodes()).map(NodeId) {
            for to in graph.neighbors(from) {
                // The two directions of an edge differ, and some edges take no time.
                let ms = draws.at(from.0.into(), 0).below(to.0, 20);
                distance[from.index()][to.index()] = ms * MS;
                between.push(format!(r#"(from: {}, to: {}, latency: "{ms}ms")"#, from.0, to.0));
            }
        }
        for via in 0..N {
            for (from, to) in (0..N).flat_map(|from| (0..N).map(move |to| (from, to))) {
                distance[from][to] =
                    distance[from][to].min(distance[from][via] + distance[via][to]);
            }
        }
        let run = simulate(&format!("{base}, network: (between: [{}])", between.join(", ")));
        let expected: BTreeMap<u32, u64> = (0..).zip(distance[0]).skip(1).collect();
        assert_eq!(BTreeMap::from_iter(arrivals(&run)), expected, "{base}");
        assert_eq!(run.metrics.counters.messages, N as u64 - 1);
    }
}

#[test]
fn each_edge_of_a_path_loses_messages_independently() {
    let run = simulate(
        r#"nodes: 5, topology: Line, routing: ShortestPath, network: (loss: 0.2), protocol: BestEffortMulticast,
        links: Weaker(FairLoss), workload: [(every: "1ms", count: 500, node: 0, do: Multicast("m"))]"#,
    );
    let arrivals = arrivals(&run);
    let mut p = 1.0;
    for node in 1..5 {
        p *= 0.8;
        let count = arrivals.iter().filter(|(to, _)| *to == node).count() as f64;
        let variance = 500.0 * p * (1.0 - p);
        assert!((count - 500.0 * p) * (count - 500.0 * p) < 16.0 * variance, "{node}: {count}");
    }
}

/// Returns the size of the packet that carries the text `m`.
fn packet_bytes() -> u64 {
    u64::from(kernel::canonical::digest(&"m").size + engine::sim::HEADER_BYTES)
}

/// At 8 kbit/s, a byte takes 1 ms. The latency is 1 ms.
#[test]
fn fan_out_and_incast_take_one_transmission_time_per_message() {
    let uplink = r#"uplink: "8kbit/s""#;
    let downlink = r#"downlink: "8kbit/s""#;
    let both = format!("{uplink}, {downlink}");
    let slow_channel = format!(r#"{uplink}, bandwidth: "800bit/s""#);
    for nodes in 2..9 {
        // Returns the arrival times at `receivers`, in transmission times and without the latency.
        let times = |network: &str, senders: &str, receivers: &dyn Fn(u32) -> bool| -> Vec<u64> {
            let run = simulate(&format!(
                r#"nodes: {nodes}, network: ({network}), protocol: BestEffortMulticast, links: Assumed(Reliable),
                workload: [(at: "0s", node: {senders}, do: Multicast("m"))]"#
            ));
            let unit = MS * packet_bytes();
            let arrivals = arrivals(&run).into_iter().filter(|(to, _)| receivers(*to));
            arrivals
                .inspect(|(_, at)| assert_eq!((at - MS) % unit, 0))
                .map(|(_, at)| (at - MS) / unit)
                .collect()
        };
        let each = |time: &dyn Fn(u64) -> u64| (1..nodes).map(time).collect::<Vec<_>>();
        assert_eq!(times(uplink, "0", &|_| true), each(&|k| k));
        assert_eq!(times(downlink, "0", &|_| true), each(&|_| 1));
        assert_eq!(times(&both, "0", &|_| true), each(&|k| k + 1));
        assert_eq!(times(&slow_channel, "0", &|_| true), each(&|k| k + 10));
        assert_eq!(times(downlink, "All", &|to| to == 0), each(&|k| k));
        assert_eq!(times(uplink, "All", &|to| to == 0), each(&|_| 1));
    }
}

#[test]
fn full_uplinks_and_downlinks_drop_messages_unless_links_are_assumed() {
    for limit in ["uplink", "downlink"] {
        let counters = |links: &str| {
            let fields = format!(
                r#"nodes: 20, network: ({limit}: "8kbit/s", queue: "200B"), protocol: BestEffortMulticast,
                links: {links}, workload: [(at: "0s", node: All, do: Multicast("m"))]"#
            );
            simulate(&fields).metrics.counters
        };
        let lossy = counters("Weaker(FairLoss)");
        let received = 20 * (200 / packet_bytes());
        assert_eq!((lossy.received, lossy.overflowed), (received, 380 - received), "{limit}");
        assert_eq!(counters("Assumed(Reliable)").received, 380, "{limit}");
    }
}

#[test]
fn gossip_sends_only_to_neighbors() {
    for topology in ["Ring", "Star", "Grid", "RandomRegular(degree: 4)", "ScaleFree"] {
        let base = format!(r#"nodes: 16, topology: {topology}, {MULTICAST}, stop: (at: "2s")"#);
        for protocol in
            ["PushGossip", "EagerProbabilistic", "LazyPush", "RumorMongering", "AntiEntropy"]
        {
            let counters = simulate(&format!("{base}, protocol: {protocol}")).metrics.counters;
            assert!(counters.no_channel == 0 && counters.messages > 0, "{protocol} on {topology}");
        }
        // With an unlimited fanout, each node of a connected graph forwards once on each of its
        // edges.
        let fields = format!("{base}, protocol: PushGossip(fanout: 15)");
        let arcs = 2 * scenario(&fields).overlay.edges().count() as u64;
        assert_eq!(simulate(&fields).metrics.counters.messages, arcs, "{topology}");
    }
}

#[test]
fn messages_to_non_neighbors_do_not_count_as_sent() {
    for (links, per_neighbor) in [("Assumed(Reliable)", 1), ("Reliable", 2), ("Fifo", 2)] {
        let fields = format!(
            "nodes: 8, topology: Ring, protocol: BestEffortMulticast, links: {links}, {MULTICAST}"
        );
        let counters = simulate(&fields).metrics.counters;
        assert_eq!((counters.sends, counters.messages), (2, 2 * per_neighbor), "{links}");
        assert!(counters.no_channel >= 5);
    }
}

#[test]
fn a_send_to_a_non_neighbor_is_a_warning() {
    for (fields, has_warning) in [
        ("topology: Ring, protocol: Raft", true),
        ("topology: Ring, protocol: Raft, routing: ShortestPath", false),
        ("topology: Ring, protocol: Raft, routing: Flooding", false),
        (r#"topology: Ring, protocol: Raft, expect: ["no_channel > 0"]"#, false),
        ("topology: Ring, protocol: AntiEntropy", false),
        ("topology: Ring, protocol: BestEffortMulticast", false),
        ("topology: RandomRegular(degree: 3), protocol: Raft", false),
    ] {
        let report =
            crate::run::explanations::report(&format!(r#"nodes: 4, stop: (at: "1s"), {fields}"#));
        let warnings = report.notes.iter().filter(|it| it.level() == run::report::Level::Warning);
        assert_eq!(warnings.count(), usize::from(has_warning), "{report}");
    }
}

#[test]
fn shortest_paths_need_a_connected_graph() {
    let fields = "nodes: 4, topology: ErdosRenyi(p: 0.0), protocol: Raft, routing: ShortestPath";
    assert!(parse(fields).1.contains("S107"));
}

#[test]
fn lateness_is_outside_the_model_of_protocols_with_a_perfect_detector() {
    for (protocol, workload, is_outside) in [
        ("PerfectDetector", "workload: []", true),
        ("UniformAllAck", MULTICAST, true),
        ("EventuallyPerfectDetector", "workload: []", false),
        ("UniformMajorityAck", MULTICAST, false),
    ] {
        for fault in [r#"Pause(node: 1, at: "0s", for: "5s")"#, r#"Degrade(delay: "5s")"#] {
            let run = simulate(&format!(
                r#"nodes: 3, protocol: {protocol}, {workload}, faults: [{fault}], stop: (at: "7s", when: Never)"#
            ));
            assert_eq!(run.faults[0].outside_model.is_some(), is_outside, "{protocol}: {fault}");
        }
    }
}

#[test]
fn a_degradation_affects_only_its_channels_and_its_period() {
    for (from, to, start, length) in
        [(0, "1", 10, 20), (0, "[1, 2]", 0, 5), (0, "All", 45, 100), (1, "All", 10, 20)]
    {
        for (effect, delay) in [(r#"delay: "70ms""#, Some(70)), ("loss: 1.0", None)] {
            let fields = format!(
                r#"nodes: 3, protocol: BestEffortMulticast, links: Weaker(FairLoss),
                workload: [(every: "10ms", at: "2ms", count: 6, node: 0, do: Multicast("m"))],
                faults: [Degrade(from: {from}, to: {to}, {effect}, at: "{start}ms", for: "{length}ms")]"#
            );
            let mut expected = Vec::new();
            for (node, sent) in (1..3).flat_map(|node| (0..6).map(move |k| (node, 2 + 10 * k))) {
                let is_affected = from == 0
                    && (node == 1 || to != "1")
                    && (start..start + length).contains(&sent);
                let delay = if is_affected { delay } else { Some(0) };
                expected.extend(delay.map(|delay| (node, (sent + 1 + delay) * MS)));
            }
            let mut actual = arrivals(&simulate(&fields));
            actual.sort();
            expected.sort();
            assert_eq!(actual, expected, "{fields}");
        }
    }
}

#[test]
fn overlapping_degradations_lose_messages_independently() {
    let run = simulate(
        r#"nodes: 2, network: (loss: 0.5), protocol: BestEffortMulticast, links: Weaker(FairLoss),
        workload: [(every: "1ms", at: "1ms", count: 2000, node: 0, do: Multicast("m"))],
        faults: [Degrade(loss: 0.5), Degrade(loss: 0.5)]"#,
    );
    // The mean is 250, and the standard deviation is 15.
    assert!(run.metrics.counters.received.abs_diff(250) < 60);
}

#[test]
fn a_degradation_makes_no_node_faulty() {
    let verdict = |fault: &str| {
        let fields = format!(
            r#"nodes: 3, protocol: BestEffortMulticast, links: Weaker(FairLoss), faults: [{fault}],
            workload: [(at: "1ms", node: 0, do: Multicast("m"))], expect: ["eventually validity within 1s"]"#
        );
        simulate(&fields).assertions[0].violation.is_some()
    };
    assert!(verdict(r#"Degrade(to: 2, loss: 1.0, for: "1s")"#));
    assert!(!verdict(r#"Omission(node: 2, receive: 1.0, for: "1s")"#));
    // The deadline starts when the delay is over, unless the fault is permanent.
    assert!(!verdict(r#"Degrade(delay: "5s", for: "1s")"#));
    assert!(verdict(r#"Degrade(delay: "5s")"#));
}

#[test]
fn a_forgery_succeeds_exactly_on_unauthenticated_links() {
    for (links, is_authenticated) in [
        ("Assumed(Reliable)", false),
        ("Reliable", false),
        ("Logged", false),
        ("Fifo", false),
        ("Authenticated", true),
        ("Encrypted(Reliable)", true),
        ("Assumed(Authenticated)", true),
    ] {
        // Both nodes have used some sequence numbers before the forgery.
        for (by_victim, by_forger) in [(1, 1), (5, 1), (1, 5), (1_100, 2)] {
            let fields = format!(
                r#"nodes: 3, protocol: BestEffortMulticast, links: {links},
                workload: [
                    (every: "1ms", count: {by_victim}, node: 0, do: Multicast("a")),
                    (every: "1ms", count: {by_forger}, node: 2, do: Multicast("b")),
                    (at: "2s", node: 2, do: Multicast("forged")),
                    (at: "2500ms", node: 0, do: Multicast("c")),
                ],
                faults: [Byzantine(node: 2, behavior: [Forge(sender: 0)], at: "1500ms")],
                expect: ["always no_creation", "eventually validity within 100ms"], stop: (at: "3s"), trace: Off"#
            );
            let options = RunOptions::default();
            let results = evaluate(&scenario(&fields), options).assertions;
            assert_eq!(results[0].violation.is_none(), is_authenticated, "{fields}");
            assert!(!is_authenticated || results[1].violation.is_none(), "{fields}");
        }
    }
}

#[test]
fn retransmissions_stop_on_a_lossless_path_of_any_length() {
    for latency in ["50ms", "990ms", "1010ms", "5s", "20s"] {
        let run = simulate(&format!(
            r#"nodes: 2, network: (latency: "{latency}"), protocol: ReliableLink,
            workload: [(every: "1s", count: 200, node: 0, do: Send(1, "m"))],
            expect: ["count(link_retransmitted) after 100s == 0"], stop: (at: "300s", when: Never)"#
        ));
        assert_eq!(run.verdict, run::Verdict::Pass, "{latency}");
    }
}

/// Runs `count` multicasts with a payload of `size` bytes from node 0 to node 1, without
/// retransmissions.
fn send_large(size: u32, count: u32, fields: &str) -> Run {
    simulate(&format!(
        r#"nodes: 2, protocol: BestEffortMulticast, links: Weaker(FairLoss), {fields},
        workload: [(every: "1ms", count: {count}, node: 0, size: "{size}B", do: Multicast("m"))]"#
    ))
}

/// The reference is the encoder of the UDP runtime, which determines the datagrams that a real
/// network can lose.
#[test]
fn loss_applies_to_each_datagram_that_the_udp_runtime_sends() {
    use udp::wire::{Cluster, Encoder, Message, Recipients, WireLimits};

    const COUNT: u32 = 500;
    for size in [100, 1_100, 1_300, 2_500, 6_000, 15_500] {
        let mut encoder = Encoder::new(&Cluster::new("reference"), &WireLimits::DEFAULT);
        let message = Message {
            from: NodeId(0),
            to: Recipients::One(NodeId(1)),
            incarnation: 0,
            number: 300,
            event: 900,
            depth: 1,
            sent: SimTime::from_nanos(300 * MS),
            delay: SimDuration::from_millis(1),
            body: vec![0; size as usize],
        };
        let mut datagrams = 0;
        encoder.push(&message, |_| datagrams += 1).unwrap();
        encoder.flush(|_| datagrams += 1);
        let p = (0..datagrams).fold(1.0, |p, _| p * 0.8);
        let mean = f64::from(COUNT) * p;
        let variance = f64::from(COUNT) * p * (1.0 - p);
        for loss in [
            "network: (loss: 0.2)",
            "network: (loss: 0.2, fifo: true)",
            r#"faults: [Degrade(loss: 0.2, at: "0s")]"#,
        ] {
            let counters = send_large(size, COUNT, loss).metrics.counters;
            let error = counters.received as f64 - mean;
            assert!(error * error < 12.0 * variance, "{size}B, {loss}: {error} from {mean}");
            assert_eq!(counters.fragmented > 0, datagrams > 1);
        }
    }
}

#[test]
fn exactly_the_messages_that_udp_rejects_are_too_large() {
    let limit = udp::wire::WireLimits::DEFAULT.message_bytes_max;
    for (size, network) in (limit - 12..limit).flat_map(|it| [(it, "()"), (it, "(fifo: true)")]) {
        let counters = send_large(size, 1, &format!("network: {network}")).metrics.counters;
        let fits = u64::from(kernel::canonical::digest(&"m".repeat(size as usize)).size <= limit);
        assert_eq!((counters.received, counters.too_large), (fits, 1 - fits), "{size}B");
    }
    for links in ["Tcp", "Assumed(Reliable)"] {
        let run = simulate(&format!(
            r#"nodes: 2, protocol: BestEffortMulticast, links: {links},
            workload: [(at: "0s", node: 0, size: "100KiB", do: Multicast("m"))]"#
        ));
        assert_eq!(run.metrics.counters.indications, 2, "{links}");
    }
}

#[test]
fn sizes_without_an_effect_are_rejected() {
    let job = |size, operation| {
        format!(r#"workload: [(at: "0s", node: 0, size: "{size}", do: {operation})]"#)
    };
    for (fields, error) in [
        (format!("protocol: Raft, {}", job("1KiB", "Compact")), "no payload to pad"),
        (format!("protocol: Raft, {}", job("2B", r#"Append("abc")"#)), "out of range"),
        (format!("protocol: Raft, {}", job("1GiB", r#"Append("abc")"#)), "out of range"),
        (r#"protocol: Raft, network: (mtu: "48B")"#.to_owned(), "out of range"),
        (r#"protocol: Raft, links: Tcp, network: (mtu: "1500B")"#.to_owned(), "has no effect"),
    ] {
        let (scenario, diagnostics) = parse(&format!("nodes: 3, {fields}"));
        assert!(scenario.is_none() && diagnostics.contains(error), "{fields}: {diagnostics}");
    }
}

/// Spurious retransmissions end within a few round trips.
#[test]
fn the_timeout_adapts_to_a_long_or_growing_round_trip() {
    for seconds in [1, 2, 5, 12] {
        for delay in [
            format!(r#"network: (latency: "{seconds}s")"#),
            format!(r#"faults: [Degrade(delay: "{seconds}s", at: "20s")]"#),
        ] {
            let [shorter, longer] = [60, 100].map(|count| {
                let run = simulate(&format!(
                    r#"nodes: 2, protocol: ReliableLink, {delay}, stop: (at: "200s"),
                    workload: [(every: "1s", count: {count}, node: 0, do: Send(1, "m"))]"#
                ));
                run.metrics.counters.messages / 2 - count
            });
            assert_eq!(shorter, longer, "{delay}");
            // A silent peer gets up to four probes every 165 ms, on average.
            let probes_per_round_trip = 2 * seconds * 4 * 6;
            assert!(longer <= 3 * probes_per_round_trip, "{delay}: {longer}");
        }
    }
}

/// A payload of any size crosses a limited uplink with the default queue, in about the time that
/// its bytes take.
#[test]
fn a_large_payload_takes_its_transmission_time() {
    for (links, size) in [
        ("Reliable(rto: \"9s\")", 65_000),
        ("Assumed(Reliable)", 300_000),
        ("Tcp", 70_000),
        ("Tcp", 300_000),
    ] {
        let run = simulate(&format!(
            r#"nodes: 2, protocol: BestEffortMulticast, links: {links}, network: (uplink: "8Mbit/s", queue: "60KiB"),
            workload: [(at: "0s", node: 0, size: "{size}B", do: Multicast("m"))]"#
        ));
        let events = &run.trace.as_ref().expect("the run should have a trace").events;
        let delivery = events
            .iter()
            .find(|it| it.node.0 == 1 && matches!(it.kind, TraceEventKind::Deliver(_)));
        let micros = delivery.unwrap_or_else(|| panic!("{links}, {size}B")).at.as_nanos() / 1_000;
        // A byte takes 1 us. The rest is latency, headers and slow start.
        assert!(
            (size..size + size / 10 + 10_000).contains(&micros),
            "{links}, {size}B: {micros}us"
        );
    }
}

/// A layer that combines messages must keep the result below the maximum size.
#[test]
fn batches_of_sendable_payloads_are_sendable() {
    for size in [700, 2_000, 20_000, 60_000] {
        for (fields, operation) in [
            (
                r#"protocol: Raft, faults: [Crash(node: 2, at: "0s", until: "1s")]"#,
                r#"Append("x")"#,
            ),
            (
                r#"protocol: FairLossLink, links: FairLoss(batching: (linger: "5ms"))"#,
                r#"Send(1, "x")"#,
            ),
        ] {
            let count = 70_000 / size + 2;
            let run = simulate(&format!(
                r#"nodes: 3, {fields}, stop: (at: "2s"),
                workload: [(every: "1us", at: "600ms", count: {count}, node: 0, size: "{size}B", do: {operation})]"#
            ));
            assert_eq!(run.metrics.counters.too_large, 0, "{fields}, {size}B");
        }
    }
}

/// However an outage is divided into partitions, a message that they hold is not late.
#[test]
fn consecutive_partitions_suspend_deadlines_like_one() {
    for parts in 1..=5 {
        let faults = Vec::from_iter((0..parts).map(|it| {
            format!(r#"Isolate(node: 1, at: "{}ms", for: "{}ms")"#, it * 600 / parts, 600 / parts)
        }));
        let text = format!(
            r#"(name: "s", nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable), faults: [{}],
            workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["eventually validity within 10ms"])"#,
            faults.join(", ")
        );
        let run = crate::golden::run_unexplained(&run::testing::parse(
            builtin::builtin_registry(),
            &text,
        ));
        assert!(
            run.verdict == run::Verdict::Pass && run.faults.iter().all(|it| it.fired == 1),
            "{parts}"
        );
    }
}
