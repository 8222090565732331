//! Checks exact message counts against the published formulas, for every registered protocol that
//! states its cost.

use builtin::builtin_registry;
use engine::sim::Counters;
use format::{Overrides, Scenario, Sources, evaluate_formula, read};
use kernel::protocol_spec::{MessageComplexity, MessageCost};
use registry::{LinkGuarantee, RegistryEntry};
use run::{AssertionStatus, Run, RunOptions};

/// Delay distributions of every kind, used in turn. All delays are below 200 ms, so no failure
/// detector suspects a node.
const DELAYS: [&str; 6] = [
    "Fixed(\"7ms\")",
    "Uniform(min: \"0ms\", max: \"150ms\")",
    "Exponential(mean: \"20ms\", max: \"190ms\")",
    "Normal(mean: \"50ms\", sd: \"15ms\", max: \"190ms\")",
    "LogNormal(median: \"10ms\", p99: \"100ms\", max: \"190ms\")",
    "Pareto(scale: \"2ms\", shape: 1.5, max: \"190ms\")",
];

/// The request that triggers one operation, and assertions that check that every node takes part.
const MULTICAST: (&str, &str) =
    (r#"Multicast("hello")"#, r#""eventually agreement within 4s", "always no_duplication""#);
const CONSENSUS: (&str, &str) =
    (r#"Propose("hello")"#, r#""eventually termination within 4s", "always integrity""#);

const EXCLUSION: (&str, &str) =
    ("Enter", r#""eventually eventual_grant within 4s", "always mutual_exclusion""#);

/// One configuration of a protocol.
struct ProtocolVariant {
    entry: &'static RegistryEntry,
    cost: &'static MessageCost,
}

/// Returns every configuration with an exact cost.
fn protocol_variants() -> Vec<ProtocolVariant> {
    let mut variants = Vec::new();
    for entry in builtin_registry().entries() {
        if let MessageComplexity::Exact(costs) = entry.info.messages {
            variants.extend(costs.iter().map(|cost| ProtocolVariant { entry, cost }));
        }
    }
    variants
}

impl ProtocolVariant {
    fn protocol_text(&self) -> String {
        let name = self.entry.info.name;
        match self.cost.arguments {
            "" => name.to_owned(),
            variant => format!("{name}({variant})"),
        }
    }

    /// Returns whether the protocol guarantees delivery. Gossip reaches all nodes only with some
    /// probability.
    fn guarantees_delivery(&self) -> bool {
        let properties = self.entry.properties.clone();
        !properties.iter().any(|info| info.number.starts_with("PB"))
    }

    /// Returns a scenario with one failure-free multicast, proposal or critical section entry among
    /// `n` nodes. The initiator is not node 0, which has a special role in some protocols.
    fn scenario(&self, n: u64, seed: u64) -> Scenario {
        let delay = DELAYS[usize::try_from(seed % 6).expect("the index should fit in a usize")];
        let links = match self.entry.required_links {
            LinkGuarantee::FairLoss => "FairLoss".to_owned(),
            guarantee => format!("Assumed({})", guarantee.name()),
        };
        let (request, assertions) = match self.entry.properties.clone()[0].number {
            "UC1" => CONSENSUS,
            "ME1" => EXCLUSION,
            _ if self.entry.info.name == "ChandyLamport" => {
                ("Snapshot", r#""always conservation""#)
            }
            _ if self.entry.info.name == "Crdt" => {
                ("Increment(1)", r#""eventually convergence within 4s""#)
            }
            _ if self.entry.info.name == "Cristian" => ("Synchronize", r#""always bounded_error""#),
            _ => MULTICAST,
        };
        let text = format!(
            "Scenario(name: \"count\", seed: {seed}, nodes: {n}, network: (latency: {delay}), \
             protocol: {}, links: {links}, workload: [(at: \"1ms\", node: {}, do: {request})], \
             stop: (at: \"5s\"), trace: Off, expect: [{}])",
            self.protocol_text(),
            1 + seed % (n - 1),
            if self.guarantees_delivery() { assertions } else { "" },
        );
        scenario(text)
    }

    /// Evaluates a formula in n.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        clippy::cast_sign_loss,
        reason = "message counts for at most 20 nodes are small integers"
    )]
    fn evaluate_formula(&self, n: u64, text: &str) -> u64 {
        let lookup = |name: &str| (name == "n").then_some(n as f64);
        let number = evaluate_formula(text, &lookup)
            .unwrap_or_else(|| panic!("`{text}` is not a valid formula"));
        assert!(number >= 0.0 && number.fract() == 0.0, "{text} = {number}");
        number as u64
    }

    /// Returns the message counts of a run, first excluding and then including self-sends.
    fn message_counts(&self, run: &Run) -> (u64, u64) {
        let counters = &run.metrics.counters;
        if self.cost.kinds.is_empty() {
            return (counters.messages, counters.messages_with_self);
        }
        let kinds = self.cost.kinds.iter().map(|kind| counters.kinds.get(kind));
        kinds.fold((0, 0), |(to_others, with_self), copies| {
            (to_others + copies.to_others, with_self + copies.with_self)
        })
    }
}

/// Failure-free costs match the published formulas. The message counts, with and without
/// self-sends, are checked for all delay distributions. The number of communication steps until the
/// last delivery is checked only for constant delays.
fn operation_cost_matches_formula((max_nodes, seeds): (u64, u64)) {
    let variants = protocol_variants();
    assert!(variants.len() >= 3, "at least three protocols should declare an exact cost");
    for variant in &variants {
        let name = variant.protocol_text();
        let cost = variant.cost;
        for n in 2..=max_nodes {
            let expected = (
                variant.evaluate_formula(n, cost.to_others),
                variant.evaluate_formula(n, cost.with_self),
            );
            for (seed, run) in runs(seeds, &|seed| variant.scenario(n, seed)) {
                let case = format!("{name}, n={n}, seed={seed}");
                let is_held =
                    |result: &run::AssertionResult| result.status == AssertionStatus::Held;
                assert!(run.assertions.iter().all(is_held), "{case}: {:?}", run.assertions);
                assert_eq!(
                    variant.message_counts(&run),
                    expected,
                    "{case}: message counts excluding and including self-sends"
                );
                if seed % 6 == 0 {
                    let steps = u64::from(run.metrics.counters.depth);
                    assert_eq!(steps, variant.evaluate_formula(n, cost.steps), "{case}: steps");
                }
            }
        }
    }
}

in_both_tiers!(operation_cost_matches_formula, (4, 6), (20, 24));

fn scenario(text: String) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("count.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let errors = (sources.text(file), parsed.diagnostics);
    parsed.scenario.unwrap_or_else(|| panic!("{errors:?}"))
}

/// Returns the runs for the given number of seeds. The scenario is parsed once per delay
/// distribution.
fn runs<'s>(
    seeds: u64,
    scenario: &'s dyn Fn(u64) -> Scenario,
) -> impl Iterator<Item = (u64, Run)> + 's {
    (0..DELAYS.len() as u64).flat_map(move |first| {
        let mut scenario = scenario(first);
        (first..seeds).step_by(DELAYS.len()).map(move |seed| {
            assert!(scenario.reseed(seed), "only the delays should depend on the seed");
            (seed, run::run(&scenario, RunOptions::default()))
        })
    })
}

/// Runs a scenario once per seed and returns the counters. `fields` contains the protocol, the
/// workload and any other scenario fields.
fn counters_per_seed(n: u64, seeds: u64, fields: &str) -> Vec<(u64, Counters)> {
    let scenario = |seed| {
        let delay = DELAYS[usize::try_from(seed % 6).expect("the index should fit in a usize")];
        let text = format!(
            "Scenario(name: \"count\", seed: {seed}, nodes: {n}, network: (latency: {delay}), \
             trace: Off, expect: [], {fields})"
        );
        self::scenario(text)
    };
    runs(seeds, &scenario).map(|(seed, run)| (seed, run.metrics.counters)).collect()
}

/// Push gossip sends `fanout` messages per reached node. Round-limited gossip multiplies the
/// message count by `fanout` in each round.
#[test]
fn gossip_cost_matches_fanout() {
    let workload = "workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))]";
    for n in 3..=20 {
        let rounds = format!("protocol: EagerProbabilistic(fanout: 2, rounds: 3), {workload}");
        for (seed, rounds) in counters_per_seed(n, 100, &rounds) {
            assert_eq!(rounds.messages, 2 + 4 + 8, "n={n} seed={seed}");
        }
        let push = format!("protocol: PushGossip(fanout: 2), {workload}");
        for (seed, push) in counters_per_seed(n, 100, &push) {
            assert_eq!(push.messages, 2 * push.indications, "n={n} seed={seed}");
        }
    }
}

/// Agreement and messaging costs match theory for any delays, if all processes propose the same
/// value and none fails.
fn agreement_cost_matches_formula(max_nodes: u64) {
    // The session timeout is long enough that the consumer sends no other messages during the run.
    const LOG: &str = "PartitionedLog(session: \"1h\")";
    let all = "at: \"1ms\", node: All";
    let one = "at: \"1ms\", node: 1";
    let reads = "(at: \"3s\", node: 0, do: Read)";
    let writes = format!("({one}, do: Write(\"hello\"))");
    let commits = format!("({all}, do: Propose(Commit))");
    let ben_or = format!("({all}, do: Propose(One))");
    let both = format!("{writes}, {reads}");
    let appends = "(at: \"1ms\", node: 0, do: Append(\"hello\"))".to_owned();
    let publish = "(at: \"1ms\", node: 2, do: Publish)".to_owned();
    let publish_all = format!("({all}, do: Publish)");
    // Each entry holds a protocol, a workload, the message count, and the number of communication
    // steps until the last node has its result. A step count of 0 is not checked.
    let costs = [
        ("Pbft(timeout: \"5s\")", &appends, "2*n*(n-1)", 3),
        ("BenOr", &ben_or, "2*n*(n-1)", 2),
        ("QuorumRegister", &writes, "4*(n-1)", 4),
        ("QuorumRegister", &both, "8*(n-1)", 4),
        ("QuorumRegister(single_writer: true)", &writes, "2*(n-1)", 2),
        ("QuorumRegister(single_writer: true)", &both, "6*(n-1)", 4),
        ("QuorumRegister(write_back: false)", &both, "6*(n-1)", 4),
        ("TwoPhaseCommit", &commits, "4*(n-1)", 3),
        ("ThreePhaseCommit", &commits, "5*(n-1)", 5),
        // All nodes except the broker and one consumer publish.
        ("Queue", &publish_all, "4*(n-2)", 0),
        // One record, after the consumer has joined its group and sent a fetch request.
        (LOG, &publish, "6+3", 0),
    ];
    for (protocol, workload, cost, steps) in costs {
        let links = match protocol {
            "TwoPhaseCommit" | "Queue" | LOG => "FairLoss",
            "Pbft(timeout: \"5s\")" => "Assumed(Authenticated)",
            _ => "Assumed(Reliable)",
        };
        // With two nodes, one is the broker and the other the consumer, so there is no producer.
        let min_nodes = if links == "FairLoss" && protocol != "TwoPhaseCommit" { 3 } else { 2 };
        for n in min_nodes..=max_nodes {
            let fields = format!("protocol: {protocol}, links: {links}, workload: [{workload}]");
            let lookup = |name: &str| (name == "n").then_some(n as f64);
            let expected =
                evaluate_formula(cost, &lookup).expect("the cost should be a valid formula");
            for (seed, counters) in counters_per_seed(n, 30, &fields) {
                let measured = counters.messages as f64;
                assert!(
                    (measured - expected).abs() < 0.5,
                    "{protocol}, n={n}, seed={seed}: {measured} messages, not {expected}"
                );
                // With up to three nodes, PBFT tolerates no Byzantine node and uses smaller
                // quorums, so the step count is not checked.
                let tolerates_no_faults = protocol.starts_with("Pbft") && n <= 3;
                if steps > 0 && seed % 6 == 0 && !tolerates_no_faults {
                    assert_eq!(counters.depth, steps, "{protocol}, n={n}: steps");
                }
            }
        }
    }
}

in_both_tiers!(agreement_cost_matches_formula, 7, 20);

/// The cost per request to a broker or service is independent of the number of requests.
#[test]
fn messaging_cost_matches_formula() {
    const LOG_STOP_CONDITION: &str = "stop: (at: \"6s\", when: Never)";
    let publish = |count: u64, node: u64, operation: &str| {
        format!("(every: \"200ms\", at: \"500ms\", count: {count}, node: {node}, do: {operation})")
    };
    let subscribe =
        |count: u64| format!("(at: \"1ms\", node: 1..={count}, do: Subscribe(\"a\")), ");
    let mut costs = Vec::new();
    for size in 1..=4 {
        let topics = subscribe(size);
        let event = "Publish(\"a\")";
        costs.push(("Topics".to_owned(), topics, event, 2 + 2 * size, ""));
        let saga = format!("Saga(services: {size})");
        costs.push((saga, String::new(), "Begin", 2 * size, ""));
        // A record takes two writes: the record and its offset.
        let record = 6 + 4 * (size - 1);
        let log = format!("InSyncReplicas(brokers: {size}, session: \"1h\", lag_max: \"1h\")");
        costs.push((log, String::new(), "Publish", record, LOG_STOP_CONDITION));
    }
    for (protocol, subscriptions, request, cost, stop) in &costs {
        let sent = |count: u64| {
            let workload = format!("workload: [{subscriptions}{}]", publish(count, 7, request));
            let fields = format!("protocol: {protocol}, links: FairLoss, {workload}, {stop}");
            counters_per_seed(8, 1, &fields)[0].1.messages
        };
        assert_eq!(sent(20) - sent(10), 10 * cost, "{protocol}");
    }
}

/// Elections cost as many messages as in Coulouris et al. 2011, §15.3, and a coordinator adds two
/// to each send.
#[test]
fn group_cost_matches_formula() {
    for n in 3..=8 {
        let elect = |nodes| format!("(at: \"1ms\", node: {nodes}, do: Elect)");
        let send =
            |mode| format!("(at: \"9s\", node: 0, do: {mode}(payload: \"a\", group: \"g\"))");
        let bully_then = |mode| format!("{}, {}", elect("0"), send(mode));
        let crash = format!("Crash(node: {}, at: \"0ms\")", n - 1);
        let bully = "election: Bully";
        let worst_ring = "election: ChangRoberts(order: Descending)";
        let costs = [
            ("", send("Multicast"), "", 2),
            ("", send("Anycast"), "", 1),
            (bully, elect("0"), "", n * n - 1),
            (bully, elect("0"), &crash, n * n - n - 1),
            // The coordinator is a member only if n is 3.
            (bully, bully_then("Multicast"), "", n * n - 1 + 4 - u64::from(n == 3)),
            (bully, bully_then("Anycast"), "", n * n - 1 + 3),
            ("election: ChangRoberts", elect("All"), "", 3 * n - 1),
            (worst_ring, elect("All"), "", n * (n + 1) / 2 + n),
        ];
        for (election, workload, fault, cost) in costs {
            let fields = format!(
                "protocol: ProcessGroup(timeout: \"1s\", groups: {{\"g\": [1, 2]}}, {election}), \
                 links: Assumed(Fifo), workload: [{workload}], faults: [{fault}]"
            );
            for (seed, counters) in counters_per_seed(n, 6, &fields) {
                assert_eq!(counters.messages, cost, "n={n} seed={seed}: {fields}");
            }
        }
    }
}

/// In IVY, a page fault takes four messages, and a write fault two more for each read copy that it
/// invalidates.
#[test]
fn page_fault_cost_matches_formula() {
    for readers in 1..=5 {
        // Node 0 manages the page, node 1 acquires it from node 0 in three messages, and node 2
        // writes last.
        let fields = format!(
            "protocol: Ivy, links: Assumed(Reliable), workload: [\
             (at: \"1ms\", node: 1, do: Write(address: 0, value: 1)), \
             (at: \"1s\", node: 3..={}, do: Read(address: 0)), \
             (every: \"1s\", at: \"6s\", count: 3, node: 2, do: Write(address: 0, value: 2))]",
            2 + readers
        );
        for (seed, counters) in counters_per_seed(8, 6, &fields) {
            let expected = 3 + 4 * readers + 4 + 2 * readers;
            assert_eq!(counters.messages, expected, "{readers} readers, seed={seed}");
        }
    }
}

/// With Maekawa's algorithm, a node sends requests to its row and column. In a token ring, the
/// token circulates even if no node needs it.
#[test]
fn mutex_entry_cost_matches_formula() {
    let entry = "workload: [(at: \"1ms\", node: 1, do: Enter)]";
    let repeated_entries =
        "workload: [(every: \"2s\", at: \"1ms\", until: \"9s\", node: 2, do: Enter)]";
    for root in 2..=5 {
        let n = root * root;
        let fields = |workload| format!("protocol: Maekawa, links: Assumed(Fifo), {workload}");
        for (seed, once) in counters_per_seed(n, 30, &fields(entry)) {
            assert_eq!(once.messages, 6 * (root - 1), "n={n} seed={seed}");
        }
        for (seed, five) in counters_per_seed(n, 6, &fields(repeated_entries)) {
            assert_eq!(five.messages, 5 * 6 * (root - 1), "n={n} seed={seed}");
        }
    }
    for n in 3..=10 {
        let ring = "protocol: TokenRing(idle_time: \"3ms\"), links: Assumed(Reliable), stop: (at: \
            \"1s\", when: Never)";
        let (seed, ring) = &counters_per_seed(n, 1, ring)[0];
        // One message every 10 ms, starting at 3 ms: the token is in flight for 7 ms, and the next
        // node holds it for 3 ms.
        assert_eq!((*seed, ring.messages), (0, 100), "n={n}");
    }
}

/// An election and a command each cost two messages per follower, in addition to the heartbeats.
#[test]
fn leader_based_log_cost_matches_formula() {
    // Node 0 times out first. A heartbeat round trip is shorter than the heartbeat interval.
    const RAFT: &str =
        "protocol: Raft(timeout: \"1s\", heartbeat_every: \"400ms\", pre_vote: false)";
    for n in 3..=13 {
        let drift = format!("faults: [Drift(node: 1..={}, ppm: -700_000, until: \"3s\")]", n - 1);
        let run = |commands: &str| {
            let workload = format!("workload: [{commands}]");
            let stop = "stop: (at: \"6s\", when: Never)";
            let mut runs = counters_per_seed(n, 7, &format!("{RAFT}, {drift}, {workload}, {stop}"));
            // Keep only the runs with constant delays. With variable delays, a heartbeat may arrive
            // before an earlier command, which is then retransmitted.
            runs.retain(|(seed, _)| seed % 6 == 0);
            runs
        };
        let without_command = run("");
        let one = run("(at: \"4s\", node: 0, do: Append(\"hello\"))");
        assert!(!without_command.is_empty());
        for ((seed, idle), (_, busy)) in without_command.iter().zip(&one) {
            let case = format!("n={n}, seed={seed}");
            assert_eq!(
                busy.messages - idle.messages,
                2 * (n - 1),
                "{case}: a command should cost two messages per follower"
            );
            for kind in ["RequestVote", "RequestVoteResponse"] {
                assert_eq!(idle.kinds.get(kind).to_others, n - 1, "{case}: {kind}");
            }
        }
        let steps = format!(
            "Scenario(name: \"steps\", nodes: {n}, network: (latency: Fixed(\"7ms\")), trace: Off, \
             {RAFT}, {drift}, workload: [(at: \"4s\", node: 0, do: Append(\"hello\"))], stop: (at: \
             \"6s\", when: Never), expect: [\"min(commit_latency) == 14ms\"])"
        );
        let run = run::run(&scenario(steps), RunOptions::default());
        assert_eq!(
            run.assertions[0].status,
            AssertionStatus::Held,
            "n={n}: a commit should take one round trip"
        );
    }
}

/// Failure detectors and SWIM have a constant cost per period, so ten more periods add ten times
/// that cost.
fn detector_period_cost_matches_formula(max_nodes: u64) {
    let detectors = [
        ("PerfectDetector(every: \"1s\")", "Assumed(Reliable)", "2*n*(n-1)"),
        ("EventuallyPerfectDetector(every: \"1s\")", "Assumed(Reliable)", "2*n*(n-1)"),
        ("HeartbeatDetector(every: \"1s\")", "FairLoss", "n*(n-1)"),
        ("PhiAccrualDetector(every: \"1s\", acceptable_pause: \"400ms\")", "FairLoss", "n*(n-1)"),
        ("Swim(every: \"1s\", timeout: \"450ms\")", "FairLoss", "2*n"),
    ];
    for (protocol, links, cost) in detectors {
        for n in 3..=max_nodes {
            let until = |ms: u64| {
                let stop = format!("stop: (at: \"{ms}ms\", when: Never)");
                let fields = format!("protocol: {protocol}, links: {links}, {stop}");
                counters_per_seed(n, 10, &fields)
            };
            let lookup = |name: &str| (name == "n").then_some(n as f64);
            let expected =
                10.0 * evaluate_formula(cost, &lookup).expect("the cost should be a valid formula");
            for ((seed, early), (_, late)) in until(5_500).into_iter().zip(until(15_500)) {
                let measured = (late.messages - early.messages) as f64;
                assert!(
                    (measured - expected).abs() < 0.5,
                    "{protocol}, n={n}, seed={seed}: {measured} in ten periods, not {expected}"
                );
                assert_eq!(late.indications, 0, "{protocol}: no node should be suspected");
            }
        }
    }
}

in_both_tiers!(detector_period_cost_matches_formula, 6, 20);
