//! Checks exact message counts against the published formulas, for every registered protocol that states its cost.

use scenarios::format::{
    LinkGuarantee, MessageComplexity, MessageCost, Overrides, RegistryEntry, Scenario, Sources,
    formula, read,
};
use scenarios::run::{AssertionStatus, Run, RunOptions};
use shipped::shipped;
use sim_core::sim::Counters;

/// Delay distributions of every kind, used in turn. All delays are below 200 ms, so no failure detector suspects a
/// node.
const DELAYS: [&str; 6] = [
    "Fixed(\"7ms\")",
    "Uniform(\"0ms\", \"150ms\")",
    "Exponential(mean: \"20ms\", max: \"190ms\")",
    "Normal(mean: \"50ms\", sd: \"15ms\", max: \"190ms\")",
    "LogNormal(median: \"10ms\", p99: \"100ms\", max: \"190ms\")",
    "Pareto(scale: \"2ms\", shape: 1.5, max: \"190ms\")",
];

/// The request for a protocol with an exact cost, and assertions that every node takes part.
const MULTICAST: (&str, &str) = (
    r#"Multicast("hello")"#,
    r#""eventually agreement within 4s", "always no_duplication""#,
);
const CONSENSUS: (&str, &str) = (
    r#"Propose("hello")"#,
    r#""eventually termination within 4s", "always integrity""#,
);

const EXCLUSION: (&str, &str) = (
    "Enter",
    r#""eventually eventual_grant within 4s", "always mutual_exclusion""#,
);

/// One configuration of a protocol.
struct Form {
    entry: &'static dyn RegistryEntry,
    cost: &'static MessageCost,
}

/// Returns every configuration with an exact cost.
fn forms() -> Vec<Form> {
    let mut forms = Vec::new();
    for entry in shipped().entries() {
        if let MessageComplexity::Exact(costs) = entry.info().messages {
            let entry = *entry;
            forms.extend(costs.iter().map(|cost| Form { entry, cost }));
        }
    }
    forms
}

impl Form {
    fn configured(&self) -> String {
        let name = self.entry.info().name;
        match self.cost.arguments {
            "" => name.to_owned(),
            form => format!("{name}({form})"),
        }
    }

    /// Gossip reaches all nodes only with some probability.
    fn is_certain(&self) -> bool {
        let promised = self.entry.properties();
        !promised.iter().any(|about| about.number.starts_with("PB"))
    }

    /// Runs one failure-free multicast, proposal or entry among `n` nodes. The initiator is not node 0, which has a
    /// special role in some protocols.
    fn scenario(&self, n: u64, seed: u64) -> Scenario {
        let delay = DELAYS[usize::try_from(seed % 6).expect("small")];
        let links = match self.entry.required_links() {
            LinkGuarantee::FairLoss => "FairLoss".to_owned(),
            needs => format!("Assumed({})", needs.name()),
        };
        let (asked, sure) = match self.entry.properties()[0].number {
            "UC1" => CONSENSUS,
            "ME1" => EXCLUSION,
            _ => MULTICAST,
        };
        let text = format!(
            "Scenario(name: \"count\", seed: {seed}, nodes: {n}, network: (latency: {delay}), protocol: {}, \
             links: {links}, workload: [(at: \"1ms\", node: {}, do: {asked})], \
             stop: (at: \"5s\"), trace: Off, expect: [{}])",
            self.configured(),
            1 + seed % (n - 1),
            if self.is_certain() { sure } else { "" },
        );
        scenario(text)
    }

    /// Evaluates a formula in n.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        clippy::cast_sign_loss,
        reason = "a count of messages among twenty"
    )]
    fn expected(&self, n: u64, text: &str) -> u64 {
        let known = |name: &str| (name == "n").then_some(n as f64);
        let number = formula(text, &known).unwrap_or_else(|| panic!("`{text}` is no formula"));
        assert!(number >= 0.0 && number.fract() == 0.0, "{text} = {number}");
        number as u64
    }

    /// Returns the counted messages, without and with self-sends.
    fn counted(&self, run: &Run) -> (u64, u64) {
        let counters = &run.metrics.counters;
        if self.cost.kinds.is_empty() {
            return (counters.messages, counters.messages_with_self);
        }
        let kinds = self.cost.kinds.iter().map(|kind| counters.kinds.get(kind));
        kinds.fold((0, 0), |(net, with_self), copies| {
            (net + copies.net, with_self + copies.with_self)
        })
    }
}

/// Failure-free costs match the published ones for any delays: network messages, messages including self-sends, and,
/// with constant delays, communication steps until the last delivery.
#[test]
fn operation_cost_matches_formula() {
    let forms = forms();
    assert!(forms.len() >= 3, "the multicasts state their costs");
    for form in &forms {
        let (name, cost) = (form.configured(), form.cost);
        for n in 2..=20 {
            let expected = (form.expected(n, cost.net), form.expected(n, cost.with_self));
            for (seed, run) in runs(24, &|seed| form.scenario(n, seed)) {
                let at = format!("{name}, n={n}, seed={seed}");
                let held = |finding: &scenarios::run::AssertionResult| {
                    finding.status == AssertionStatus::Held
                };
                assert!(
                    run.assertions.iter().all(held),
                    "{at}: {:?}",
                    run.assertions
                );
                assert_eq!(form.counted(&run), expected, "{at}: net and with self");
                if seed % 6 == 0 {
                    let steps = u64::from(run.metrics.counters.depth);
                    assert_eq!(steps, form.expected(n, cost.steps), "{at}: steps");
                }
            }
        }
    }
}

fn scenario(text: String) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("count.ron", text);
    let reading = read(&sources, file, &Overrides::default(), shipped().entries());
    let errors = (sources.text(file), reading.diagnostics);
    reading.scenario.unwrap_or_else(|| panic!("{errors:?}"))
}

/// Returns the runs for the given number of seeds. The scenario is parsed once per delay distribution.
fn runs<'s>(
    seeds: u64,
    scenario: &'s dyn Fn(u64) -> Scenario,
) -> impl Iterator<Item = (u64, Run)> + 's {
    (0..DELAYS.len() as u64).flat_map(move |first| {
        let mut scenario = scenario(first);
        (first..seeds).step_by(DELAYS.len()).map(move |seed| {
            assert!(scenario.reseed(seed), "nothing is drawn but delays");
            (seed, scenarios::run::run(&scenario, RunOptions::default()))
        })
    })
}

/// Returns the counters of the runs for the given number of seeds. The scenario text lacks only a name.
fn counted(n: u64, seeds: u64, rest: &str) -> Vec<(u64, Counters)> {
    let scenario = |seed| {
        let delay = DELAYS[usize::try_from(seed % 6).expect("small")];
        let text = format!(
            "Scenario(name: \"count\", seed: {seed}, nodes: {n}, network: (latency: {delay}), trace: Off, expect: [], {rest})"
        );
        self::scenario(text)
    };
    runs(seeds, &scenario)
        .map(|(seed, run)| (seed, run.metrics.counters))
        .collect()
}

/// Gossip sends `fanout` messages per reached node, or per round.
#[test]
fn gossip_cost_matches_fanout() {
    let cast = "workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))]";
    for n in 3..=20 {
        let rounds = format!("protocol: EagerProbabilistic(fanout: 2, rounds: 3), {cast}");
        for (seed, rounds) in counted(n, 100, &rounds) {
            assert_eq!(rounds.messages, 2 + 4 + 8, "n={n} seed={seed}");
        }
        let push = format!("protocol: PushGossip(fanout: 2), {cast}");
        for (seed, push) in counted(n, 100, &push) {
            assert_eq!(push.messages, 2 * push.indications, "n={n} seed={seed}");
        }
    }
}

/// Agreement and messaging costs match theory for any delays, if all processes propose the same value and none fails.
#[test]
fn agreement_cost_matches_formula() {
    // The consumer sends nothing else during this time.
    const LOG: &str = "PartitionedLog(session: \"1h\")";
    let (all, one) = ("at: \"1ms\", node: All", "at: \"1ms\", node: 1");
    let reads = "(at: \"3s\", node: 0, do: Read)";
    let writes = format!("({one}, do: Write(\"hello\"))");
    let commits = format!("({all}, do: Propose(Commit))");
    let (ben_or, both) = (
        format!("({all}, do: Propose(One))"),
        format!("{writes}, {reads}"),
    );
    let appends = "(at: \"1ms\", node: 0, do: Append(\"hello\"))".to_owned();
    let (publish, publish_all) = (
        "(at: \"1ms\", node: 2, do: Publish)".to_owned(),
        format!("({all}, do: Publish)"),
    );
    // Includes the steps until the last node has its result, where theory predicts them.
    let costs = [
        ("Pbft(timeout: \"5s\")", &appends, "2*n*(n-1)", 3),
        ("BenOr", &ben_or, "2*n*(n-1)", 2),
        ("QuorumRegister", &writes, "4*(n-1)", 4),
        ("QuorumRegister", &both, "8*(n-1)", 4),
        ("QuorumRegister(one_writer: true)", &writes, "2*(n-1)", 2),
        ("QuorumRegister(one_writer: true)", &both, "6*(n-1)", 4),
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
        let least = if links == "FairLoss" && protocol != "TwoPhaseCommit" {
            3
        } else {
            2
        };
        for n in least..=20 {
            let rest = format!("protocol: {protocol}, links: {links}, workload: [{workload}]");
            let known = |name: &str| (name == "n").then_some(n as f64);
            let expected = formula(cost, &known).expect("a formula");
            for (seed, counted) in counted(n, 30, &rest) {
                let measured = counted.messages as f64;
                assert!(
                    (measured - expected).abs() < 0.5,
                    "{protocol}, n={n}, seed={seed}: {measured} messages, not {expected}"
                );
                // Three nodes tolerate no Byzantine node, and two of them form a quorum.
                let is_trusting = protocol.starts_with("Pbft") && n <= 3;
                if steps > 0 && seed % 6 == 0 && !is_trusting {
                    assert_eq!(counted.depth, steps, "{protocol}, n={n}: steps");
                }
            }
        }
    }
}

/// The cost per request to a broker or service is independent of the number of requests.
#[test]
fn messaging_cost_matches_formula() {
    const LOGS: &str = "stop: (at: \"6s\", when: Never)";
    let publish = |many: u64, node: u64, what: &str| {
        format!("(every: \"200ms\", from: \"500ms\", count: {many}, node: {node}, do: {what})")
    };
    let subscribe = |many: u64| format!("(at: \"1ms\", node: 1..={many}, do: Subscribe(\"a\")), ");
    let mut costs = Vec::new();
    for few in 1..=4 {
        let (topics, event) = (subscribe(few), "Publish(\"a\")");
        costs.push(("Topics".to_owned(), topics, event, 2 + 2 * few, ""));
        let saga = format!("Saga(services: {few})");
        costs.push((saga, String::new(), "Begin", 2 * few, ""));
        // A record takes two writes: the record and its offset.
        let record = 6 + 4 * (few - 1);
        let log = format!("InSyncReplicas(brokers: {few}, session: \"1h\", lag_max: \"1h\")");
        costs.push((log, String::new(), "Publish", record, LOGS));
    }
    for (protocol, before, asked, cost, stop) in &costs {
        let sent = |many: u64| {
            let workload = format!("workload: [{before}{}]", publish(many, 7, asked));
            let rest = format!("protocol: {protocol}, links: FairLoss, {workload}, {stop}");
            counted(8, 1, &rest)[0].1.messages
        };
        assert_eq!(sent(20) - sent(10), 10 * cost, "{protocol}");
    }
}

/// A node sends requests to its row and column. A token circulates even if no node needs it.
#[test]
fn mutex_entry_cost_matches_formula() {
    let (entry, often) = (
        "workload: [(at: \"1ms\", node: 1, do: Enter)]",
        "workload: [(every: \"2s\", from: \"1ms\", until: \"9s\", node: 2, do: Enter)]",
    );
    for root in 2..=5 {
        let n = root * root;
        let rest = |workload| format!("protocol: Maekawa, links: Assumed(Fifo), {workload}");
        for (seed, once) in counted(n, 30, &rest(entry)) {
            assert_eq!(once.messages, 6 * (root - 1), "n={n} seed={seed}");
        }
        for (seed, five) in counted(n, 6, &rest(often)) {
            assert_eq!(five.messages, 5 * 6 * (root - 1), "n={n} seed={seed}");
        }
    }
    for n in 3..=10 {
        let ring = "protocol: TokenRing(rest: \"3ms\"), links: Assumed(Reliable), stop: (at: \"1s\", when: Never)";
        let (seed, ring) = &counted(n, 1, ring)[0];
        // One message every 10 ms, starting at 3 ms: 7 ms in flight, then the node holds the token.
        assert_eq!((*seed, ring.messages), (0, 100), "n={n}");
    }
}

/// An election and a command each cost two messages per follower. Heartbeats continue regardless.
#[test]
fn leader_based_log_cost_matches_formula() {
    // Node 0 times out first. A heartbeat round trip is shorter than the heartbeat interval.
    const RAFT: &str = "protocol: Raft(timeout: \"1s\", heartbeat: \"400ms\", pre_vote: false)";
    for n in 3..=13 {
        let slow = format!(
            "faults: [Drift(node: 1..={}, ppm: -700_000, until: \"3s\")]",
            n - 1
        );
        let run = |commands: &str| {
            let workload = format!("workload: [{commands}]");
            let stop = "stop: (at: \"6s\", when: Never)";
            let mut runs = counted(n, 7, &format!("{RAFT}, {slow}, {workload}, {stop}"));
            // With variable delays, a heartbeat may overtake a command, which is then retransmitted.
            runs.retain(|(seed, _)| seed % 6 == 0);
            runs
        };
        let none = run("");
        let one = run("(at: \"4s\", node: 0, do: Append(\"hello\"))");
        assert!(!none.is_empty());
        for ((seed, idle), (_, busy)) in none.iter().zip(&one) {
            let at = format!("n={n}, seed={seed}");
            assert_eq!(
                busy.messages - idle.messages,
                2 * (n - 1),
                "{at}: a command"
            );
            for kind in ["RequestVote", "Voted"] {
                assert_eq!(idle.kinds.get(kind).net, n - 1, "{at}: {kind}");
            }
        }
        let steps = format!(
            "Scenario(name: \"steps\", nodes: {n}, network: (latency: Fixed(\"7ms\")), trace: Off, {RAFT}, {slow}, \
             workload: [(at: \"4s\", node: 0, do: Append(\"hello\"))], stop: (at: \"6s\", when: Never), \
             expect: [\"min(commit_latency) == 14ms\"])"
        );
        let run = scenarios::run::run(&scenario(steps), RunOptions::default());
        assert_eq!(
            run.assertions[0].status,
            AssertionStatus::Held,
            "n={n}: a round trip"
        );
    }
}

/// Failure detectors and SWIM have a constant cost per period, so ten more periods add ten times that cost.
#[test]
fn detector_period_cost_matches_formula() {
    let detectors = [
        (
            "PerfectDetector(period: \"1s\")",
            "Assumed(Reliable)",
            "2*n*(n-1)",
        ),
        (
            "EventuallyPerfectDetector(period: \"1s\")",
            "Assumed(Reliable)",
            "2*n*(n-1)",
        ),
        ("HeartbeatDetector(every: \"1s\")", "FairLoss", "n*(n-1)"),
        (
            "PhiAccrualDetector(every: \"1s\", pause: \"400ms\")",
            "FairLoss",
            "n*(n-1)",
        ),
        (
            "Swim(period: \"1s\", timeout: \"450ms\")",
            "FairLoss",
            "2*n",
        ),
    ];
    for (protocol, links, cost) in detectors {
        for n in 3..=20 {
            let until = |ms: u64| {
                let stop = format!("stop: (at: \"{ms}ms\", when: Never)");
                let rest = format!("protocol: {protocol}, links: {links}, {stop}");
                counted(n, 10, &rest)
            };
            let known = |name: &str| (name == "n").then_some(n as f64);
            let expected = 10.0 * formula(cost, &known).expect("a formula");
            for ((seed, early), (_, late)) in until(5_500).into_iter().zip(until(15_500)) {
                let measured = (late.messages - early.messages) as f64;
                assert!(
                    (measured - expected).abs() < 0.5,
                    "{protocol}, n={n}, seed={seed}: {measured} in ten periods, not {expected}"
                );
                assert_eq!(late.indications, 0, "{protocol}: nobody is suspected");
            }
        }
    }
}
