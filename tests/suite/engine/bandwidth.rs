//! Queues, rates and large messages, on generated networks.

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::{Run, RunOptions, Verdict, evaluate};

const RELIABLE_LINKS: [&str; 5] =
    ["Reliable", "Reliable(congestion: true)", "Fifo", "Logged", "Authenticated"];

fn simulate(fields: &str) -> Run {
    let scenario = run::testing::parse(builtin_registry(), &format!(r#"(name: "s", {fields})"#));
    let run = evaluate(&scenario, RunOptions { record: true, ..RunOptions::default() });
    assert!(run.panicked.is_none(), "{fields}: {:?}", run.panicked);
    run
}

fn pick<T: Copy>(rng: &mut ChaCha8Rng, options: &[T]) -> T {
    options[rng.random_range(0..options.len())]
}

/// Returns the time of each output in seconds, with its text.
fn deliveries(run: &Run) -> Vec<(f64, &str)> {
    let trace = run.trace.as_ref().expect("the run should have a trace");
    Vec::from_iter(trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Deliver(text) => {
            Some((event.at.as_nanos() as f64 / 1e9, trace.string(text)))
        }
        _ => None,
    }))
}

fn mark_count(run: &Run, name: &str) -> u64 {
    run.metrics.marks.get(name).map_or(0, |it| it.count)
}

/// Nodes in a line, so that the queues of each path are known. Rates are in bytes per second.
struct Line {
    uplinks: Vec<Option<u32>>,
    downlinks: Vec<Option<u32>>,
    /// The rate between each node and the next, in both directions.
    edges: Vec<Option<u32>>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Queue {
    Uplink(usize),
    Edge(usize, usize),
    Downlink(usize),
}

impl Line {
    fn generate(rng: &mut ChaCha8Rng) -> Line {
        let nodes = rng.random_range(2..6);
        let mut rates = |count| {
            let rate = |_| rng.random_bool(0.5).then(|| rng.random_range(100_000..2_000_000));
            Vec::from_iter((0..count).map(rate))
        };
        Line { uplinks: rates(nodes), downlinks: rates(nodes), edges: rates(nodes - 1) }
    }

    /// Returns the fields of a scenario. `settings` are further fields of its network.
    fn fields(&self, settings: &str) -> String {
        let mut hosts = String::new();
        for (name, rates) in [("uplink", &self.uplinks), ("downlink", &self.downlinks)] {
            for (node, rate) in rates.iter().enumerate() {
                hosts.extend(rate.map(|it| format!(r#"(node: {node}, {name}: "{it}B/s"), "#)));
            }
        }
        let edge = |(from, rate): (usize, &Option<u32>)| {
            let to = from + 1;
            rate.map(|it| {
                format!(r#"(from: {from}, to: {to}, both: true, bandwidth: "{it}B/s"), "#)
            })
        };
        let edges = String::from_iter(self.edges.iter().enumerate().filter_map(edge));
        format!(
            "nodes: {}, topology: Line, routing: ShortestPath, protocol: ReliableLink,
            network: (hosts: [{hosts}], between: [{edges}], {settings})",
            self.uplinks.len()
        )
    }

    /// Returns the limited queues of a path, with their rates.
    fn path(&self, from: usize, to: usize) -> Vec<(Queue, f64)> {
        let edges = (from.min(to)..from.max(to)).map(|it| {
            if from < to {
                (Queue::Edge(it, it + 1), self.edges[it])
            } else {
                (Queue::Edge(it + 1, it), self.edges[it])
            }
        });
        let ends =
            [(Queue::Uplink(from), self.uplinks[from]), (Queue::Downlink(to), self.downlinks[to])];
        Vec::from_iter(edges.chain(ends).filter_map(|(queue, rate)| Some((queue, rate?.into()))))
    }

    fn endpoints(&self, rng: &mut ChaCha8Rng) -> (usize, usize) {
        let nodes = self.uplinks.len();
        let from = rng.random_range(0..nodes);
        (from, (from + rng.random_range(1..nodes)) % nodes)
    }
}

in_both_tiers!(no_queue_carries_more_than_its_rate, 25, 1_500);

/// The messages that are sent and delivered within any interval must fit through each queue in it.
fn no_queue_carries_more_than_its_rate(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let line = Line::generate(rng);
        let links = pick(rng, &["Assumed(Reliable)", "Assumed(Fifo)", "Reliable", "Tcp"]);
        let mut flows = Vec::new();
        let mut workload = String::new();
        for index in 0..rng.random_range(2..9) {
            let (from, to) = line.endpoints(rng);
            let at = rng.random_range(0..40_u32);
            let size = pick(rng, &[20_u32, 1_000, 9_000, 40_000]);
            workload += &format!(
                r#"(at: "{at}ms", node: {from}, size: "{size}B", do: Send({to}, "m{index}-")), "#
            );
            flows.push((f64::from(at) / 1e3, f64::from(size), line.path(from, to)));
        }
        let order = if links == "Assumed(Fifo)" { r#""always fifo_delivery""# } else { "" };
        let fault = pick(
            rng,
            &[
                "",
                r#"Isolate(node: 1, at: "10ms", for: "30ms")"#,
                r#"Degrade(delay: "9ms", for: "20ms")"#,
            ],
        );
        let fields = format!(
            "{}, links: {links}, workload: [{workload}], faults: [{fault}], expect: [{order}]",
            line.fields(r#"latency: Uniform(min: "1ms", max: "9ms")"#)
        );
        let fields = fields
            .replace("ReliableLink", if order.is_empty() { "ReliableLink" } else { "FifoLink" });
        let run = simulate(&fields);
        assert_ne!(run.verdict, Verdict::Fail, "{fields}");
        let delivered = deliveries(&run);
        let end = |index: usize| {
            let delivery = delivered.iter().find(|it| it.1.contains(&format!("m{index}-")));
            delivery.unwrap_or_else(|| panic!("message {index} should arrive: {fields}")).0
        };
        let all = || flows.iter().enumerate();
        for (from, until) in all().flat_map(|it| all().map(move |last| (it.1.0, end(last.0)))) {
            for (queue, rate) in flows.iter().flat_map(|it| &it.2) {
                let inside = all().filter(|(index, (start, _, path))| {
                    *start >= from && end(*index) <= until && path.iter().any(|it| it.0 == *queue)
                });
                let bytes: f64 = inside.map(|it| it.1.1).sum();
                assert!(bytes <= rate * (until - from).max(0.0), "{queue:?} in {fields}");
            }
        }
    }
}

in_both_tiers!(a_lone_transfer_takes_its_size_divided_by_the_slowest_rate, 12, 600);

fn a_lone_transfer_takes_its_size_divided_by_the_slowest_rate(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let line = Line::generate(rng);
        let (from, to) = line.endpoints(rng);
        let Some(rate) = line.path(from, to).into_iter().map(|it| it.1).reduce(f64::min) else {
            continue;
        };
        let size = rng.random_range(300_000..=1_000_000_u32);
        let links =
            pick(rng, &["Assumed(Reliable)", "Reliable", "Reliable(congestion: true)", "Tcp"]);
        let fields = format!(
            r#"{}, links: {links},
            workload: [(at: "0s", node: {from}, size: "{size}B", do: Send({to}, "m"))]"#,
            line.fields("")
        );
        let ideal = f64::from(size) / rate;
        let run = simulate(&fields);
        let time = deliveries(&run)[0].0;
        // The rest is headers, latency and slow start. No ack reveals the loss of the last packet,
        // so its sender then waits for a timeout of up to 200 ms plus the time in the full queue.
        let has_loss = run.metrics.counters.overflowed > 0;
        let timeout = if has_loss { 0.2 + 65_536.0 / rate } else { 0.0 };
        let limit = ideal * 1.2 + 0.04 + timeout;
        assert!((ideal..limit).contains(&time), "{time} for {ideal}: {fields}");
    }
}

in_both_tiers!(a_reliable_link_delivers_every_size_under_loss, 15, 600);

fn a_reliable_link_delivers_every_size_under_loss(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let links = pick(rng, &RELIABLE_LINKS);
        let loss = pick(rng, &[0.01, 0.05, 0.2]);
        let mtu = pick(rng, &[576, 1_200, 9_000]);
        let sizes =
            [rng.random_range(8..2_500), rng.random_range(8..70_000), 1_000_000 >> (seed % 8)];
        let workload = String::from_iter(sizes.iter().enumerate().map(|(index, size)| {
            format!(r#"(at: "{index}ms", node: 0, size: "{size}B", do: Send(1, "m{index}")), "#)
        }));
        let fields = format!(
            r#"seed: {seed}, nodes: 2, protocol: ReliableLink, links: {links}, workload: [{workload}],
            network: (latency: Uniform(min: "4ms", max: "5ms"), loss: {loss}, duplicate: 0.02, mtu: "{mtu}B"),
            expect: ["always no_creation", "always no_duplication", "eventually reliable_delivery within 2min"],
            stop: (at: "3min")"#
        );
        let run = simulate(&fields);
        assert_eq!(run.verdict, Verdict::Pass, "{fields}");
        let counters = &run.metrics.counters;
        assert_eq!(
            (counters.sends, counters.fragmented, counters.indications),
            (3, 0, 3),
            "{fields}"
        );
        // Only lost segments and those with a lost ack are sent again. The rest is headers.
        let needed = f64::from(sizes.iter().sum::<u32>()) / ((1.0 - loss) * (1.0 - loss));
        assert!((counters.bytes as f64) < needed * 1.6 + 30_000.0, "{}B: {fields}", counters.bytes);
    }
}

in_both_tiers!(a_large_message_survives_restarts_of_its_receiver, 25, 1_000);

fn a_large_message_survives_restarts_of_its_receiver(cases: u64) {
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let at = rng.random_range(1..120);
        let (links, assertion) =
            pick(rng, &[("Reliable", ""), ("Logged", r#""always no_duplication""#)]);
        let fields = format!(
            r#"seed: {seed}, nodes: 2, protocol: {links}Link, network: (latency: "5ms", loss: 0.2),
            workload: [(at: "0s", every: "10ms", count: 3, node: 0, size: "15000B", do: Send(1, "m"))],
            faults: [Crash(node: 1, at: "{at}ms", for: "3ms", every: "37ms", count: 2)],
            expect: ["always no_creation", "eventually reliable_delivery within 30s", {assertion}]"#
        );
        let run = simulate(&fields);
        assert_eq!(run.verdict, Verdict::Pass, "{fields}");
        assert_eq!(run.stop_reason, engine::sim::StopReason::Quiescent, "{fields}");
    }
}

#[test]
fn a_link_does_not_retransmit_what_has_not_left_the_host() {
    for links in RELIABLE_LINKS.into_iter().chain(["Tcp", "Weaker(Stubborn(acks: true))"]) {
        for (nodes, size) in [(40, 20), (12, 5_000)] {
            let run = simulate(&format!(
                r#"nodes: {nodes}, protocol: BestEffortMulticast, links: {links},
                network: (uplink: "{}B/s"),
                workload: [(at: "0s", node: 0, size: "{size}B", do: Multicast("m"))]"#,
                nodes * (size + 100)
            ));
            let retransmitted =
                ["link_retransmitted", "tcp_retransmitted"].map(|it| mark_count(&run, it));
            // A stubborn link also repeats a message whose ack is in flight at one of its ten ticks.
            let allowed = if links.contains("Stubborn") { 10 } else { 0 };
            assert!(retransmitted.iter().sum::<u64>() <= allowed, "{links}: {retransmitted:?}");
            assert!(run.metrics.counters.indications >= nodes, "{links}, {size}B");
        }
    }
}

#[test]
fn a_multicast_passes_its_uplink_and_a_bus_once() {
    for (uplink, bus) in [(100_000, 10_000_000), (10_000_000, 100_000), (100_000, 100_000)] {
        let run = simulate(&format!(
            r#"nodes: 5, topology: Bus, protocol: BestEffortMulticast, links: Assumed(Reliable),
            network: (uplink: "{uplink}B/s", bandwidth: "{bus}B/s"),
            workload: [(at: "0s", node: [0, 1], size: "100000B", do: Multicast("m"))]"#
        ));
        let ideal = f64::max(1e5 / f64::from(uplink), 2e5 / f64::from(bus));
        let time = deliveries(&run).last().unwrap().0;
        assert!((ideal..ideal * 1.06).contains(&time), "{time} for {ideal}");
    }
}

#[test]
fn no_frame_of_a_reliable_link_exceeds_the_mtu() {
    let workload = (1_020..1_160)
        .step_by(4)
        .map(|size| format!(r#"(at: "0s", node: 0, size: "{size}B", do: Send(2, "m{size}")), "#));
    let workload = String::from_iter(workload);
    for links in RELIABLE_LINKS {
        let run = simulate(&format!(
            "nodes: 3, topology: Line, routing: Flooding(ttl: 5), protocol: ReliableLink, links: {links},
            workload: [{workload}]"
        ));
        let counters = &run.metrics.counters;
        assert_eq!((counters.fragmented, counters.indications), (0, 35), "{links}");
    }
}

#[test]
fn an_uplink_drops_only_if_its_queue_is_limited() {
    for (network, drops) in [
        (r#"uplink: "1Mbit/s""#, false),
        (r#"uplink: "1Mbit/s", queue: "64KiB""#, true),
        (r#"hosts: [(node: 0, uplink: "1Mbit/s")]"#, false),
        (r#"hosts: [(node: 0, uplink: "1Mbit/s", queue: "64KiB")]"#, true),
        (r#"hosts: [(node: 1, uplink: "1Mbit/s", queue: "64KiB")]"#, false),
        (r#"hosts: [(node: 1, downlink: "1Mbit/s")]"#, true),
        (r#"bandwidth: "1Mbit/s""#, true),
    ] {
        let run = simulate(&format!(
            r#"nodes: 2, protocol: FairLossLink, network: ({network}),
            workload: [(every: "1us", count: 100, node: 0, size: "1000B", do: Send(1, "m"))]"#
        ));
        assert_eq!(run.metrics.counters.overflowed > 0, drops, "{network}");
    }
}

#[test]
fn a_link_that_gives_up_abandons_the_whole_message() {
    let run = simulate(
        r#"nodes: 2, protocol: FairLossLink, links: Reliable(attempts: 3),
        faults: [Isolate(node: 1, at: "0s", for: "10s")],
        workload: [(at: "1ms", every: "20s", count: 2, node: 0, size: "50000B", do: Send(1, "m"))]"#,
    );
    assert_eq!(mark_count(&run, "link_retries_exhausted"), 1);
    assert_eq!(run.metrics.counters.indications, 1);
    assert_eq!(run.stop_reason, engine::sim::StopReason::Quiescent);
}

#[test]
fn a_bandwidth_that_applies_to_no_edge_is_rejected() {
    for (ends, is_edge) in
        [("from: 0, to: 1", true), ("from: 0, to: 2", false), ("from: [0, 1], to: 2", true)]
    {
        let (scenario, diagnostics) = crate::engine::network_model::parse(&format!(
            r#"nodes: 3, topology: Line, routing: ShortestPath, protocol: ReliableLink,
            network: (between: [({ends}, bandwidth: "1Mbit/s")])"#
        ));
        assert_eq!(scenario.is_some(), is_edge, "{diagnostics}");
    }
}

#[test]
fn no_retransmission_is_premature_at_a_constant_latency() {
    for latency in [3_u64, 10, 45] {
        let run = simulate(&format!(
            r#"nodes: 2, protocol: ReliableLink, network: (latency: "{latency}ms", loss: 0.2),
            workload: [(every: "10ms", count: 300, node: 0, do: Send(1, "m"))]"#
        ));
        let trace = run.trace.as_ref().unwrap();
        let mut latest = std::collections::BTreeMap::new();
        for event in trace.events.iter().filter(|it| it.node.0 == 0) {
            if let TraceEventKind::Send { text, .. } = event.kind
                && let Some(previous) =
                    latest.insert(trace.string(text).split(' ').next(), event.at)
            {
                assert!(event.at.since(previous).as_nanos() > 2_000_000 * latency, "{latency}ms");
            }
        }
        assert!(mark_count(&run, "link_retransmitted") > 100);
    }
}
