//! Checks that without faults, a protocol sends exactly as many messages over UDP as in the simulator.

use builtin::builtin_registry;
use serde_json::Value;

use super::library::{by_protocol, small_scenarios};
use super::workspace::{TestWorkspace, parallel_map};

/// The metrics to compare.
const METRICS: [&str; 4] = ["messages", "messages_with_self", "deliveries", "received"];

/// Returns arguments that remove the faults from a scenario and raise its timeouts, so that a late acknowledgment on a
/// busy host causes no retransmission.
fn without_faults(protocol: &str) -> Vec<&'static str> {
    let mut arguments = vec![
        "--set",
        "faults=[]",
        "--set",
        r#"network=(latency: Fixed("2ms"))"#,
        "--set",
        r#"expect=["requests > 0"]"#,
        "--set",
        "expect_violation=[]",
    ];
    let long_timeout = match protocol {
        "PerfectLink" => r#"links=Reliable(rto: "5s")"#,
        "LoggedLink" => r#"links=Logged(rto: "5s")"#,
        "FifoLink" => r#"links=Fifo(rto: "5s")"#,
        "AuthenticatedLink" => r#"links=Authenticated(rto: "5s")"#,
        // The message is sent twice, and the run ends well before a third transmission.
        "StubbornLink" => r#"links=Stubborn(every: "1s")"#,
        "Queue" | "PartitionedLog" | "InSyncReplicas" | "QuorumLog" | "Topics" | "Saga" => {
            r#"protocol.retry="5s""#
        }
        _ => return arguments,
    };
    arguments.extend(["--set", long_timeout]);
    if protocol == "StubbornLink" {
        arguments.extend(["--set", r#"stop=(at: "1600ms", when: Never)"#]);
    }
    arguments
}

fn metric_values(metrics: &Value) -> Vec<Option<u64>> {
    METRICS.iter().map(|name| metrics[*name].as_u64()).collect()
}

/// Returns whether the scenario alone determines the protocol's message counts. Gossip counts depend on peer selection.
/// Counts for failure detectors, leader-based protocols, anti-entropy and circulating tokens depend on when the run ends.
/// Counts for consensus, quorums, sagas, page faults and the delayed acks between services depend on races.
fn has_fixed_message_count(protocol: &str) -> bool {
    let mut entries = builtin_registry().entries().iter();
    let entry = entries.find(|entry| entry.info().name == protocol);
    let properties = entry.expect("the protocol should be built in").properties();
    let variable_modules = ["PB", "PFD", "EPFD", "UC", "RC"];
    let is_variable = |module: &&str| properties[0].number.starts_with(module);
    let variable_protocols = [
        "Raft",
        "Pbft",
        "ReplicatedService",
        "InSyncReplicas",
        "QuorumLog",
        "Saga",
        "Services",
        "Crdt",
        "TokenRing",
        "Maekawa",
        "Ivy",
        "QuorumRegister",
    ];
    !variable_modules.iter().any(is_variable) && !variable_protocols.contains(&protocol)
}

/// The protocols whose counts change if the host stalls for about 100 ms, because a timer fires or a request arrives
/// while an earlier one is in progress. They get three attempts. All other protocols must match on the first.
const STALL_SENSITIVE: [&str; 5] = [
    "Cristian",
    "IpMulticast",
    "LeaseManager",
    "RicartAgrawala",
    "Topics",
];

/// The message counts from the literature also hold over UDP.
#[test]
fn fault_free_counts_match_the_simulator() {
    let mut files = small_scenarios();
    files.retain(|scenario| scenario.nodes <= 10);
    let mut selected = by_protocol(&files, 1);
    assert_eq!(selected.len(), builtin_registry().entries().len());
    selected.retain(|protocol, _| has_fixed_message_count(protocol));
    let mut runs = Vec::new();
    for (protocol, files) in &selected {
        let retries = 2 * usize::from(STALL_SENSITIVE.contains(protocol));
        for scenario in files {
            let mut arguments = without_faults(protocol);
            arguments.push(&scenario.file);
            runs.push((arguments.clone(), retries));
            if scenario.nodes <= 6 {
                arguments.push("--processes");
                runs.push((arguments, retries));
            }
        }
    }
    let results = parallel_map(&runs, |(arguments, retries)| {
        let mut retries = *retries;
        loop {
            let (code, run) = TestWorkspace::new().run_udp_json(arguments);
            let real = metric_values(&run["metrics"]);
            let simulated = metric_values(&run["simulated"]["metrics"]);
            if real == simulated || code != Some(0) || retries == 0 {
                return (code, real, simulated);
            }
            retries -= 1;
        }
    });
    for ((arguments, _), (code, real, simulated)) in runs.iter().zip(results) {
        assert_eq!(code, Some(0), "{arguments:?}");
        assert_eq!(real, simulated, "{METRICS:?} of {arguments:?}");
        assert!(real[0] > Some(0), "{arguments:?} should send messages");
    }
}

/// A protocol, its links, a workload, the message count as a function of the cluster size, and the number of
/// communication steps.
type CostCase = (
    &'static str,
    &'static str,
    &'static str,
    fn(u64) -> u64,
    u64,
);

/// Theoretical costs of agreement with unanimous proposals, and of an uncontended critical section entry.
const AGREEMENT_COSTS: [CostCase; 13] = [
    (
        r#"Paxos(timeout: "30s")"#,
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Propose("hello"))"#,
        |n| 5 * (n - 1),
        5,
    ),
    (
        "BenOr",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: All, do: Propose(One))"#,
        |n| 2 * n * (n - 1),
        2,
    ),
    (
        r#"Pbft(timeout: "30s")"#,
        "Assumed(Authenticated)",
        r#"(at: "1ms", node: 0, do: Append("hello"))"#,
        |n| 2 * n * (n - 1),
        3,
    ),
    (
        "QuorumRegister",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Write("hello"))"#,
        |n| 4 * (n - 1),
        4,
    ),
    (
        "QuorumRegister",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Read)"#,
        |n| 2 * (n - 1),
        2,
    ),
    (
        "QuorumRegister",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Write("hello")), (at: "1s", node: 0, do: Read)"#,
        |n| 8 * (n - 1),
        4,
    ),
    (
        "QuorumRegister(single_writer: true)",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Write("hello"))"#,
        |n| 2 * (n - 1),
        2,
    ),
    (
        r#"TwoPhaseCommit(timeout: "30s", retry: "30s")"#,
        "FairLoss",
        r#"(at: "1ms", node: All, do: Propose(Commit))"#,
        |n| 4 * (n - 1),
        3,
    ),
    (
        r#"ThreePhaseCommit(timeout: "30s")"#,
        "Assumed(Reliable)",
        r#"(at: "1ms", node: All, do: Propose(Commit))"#,
        |n| 5 * (n - 1),
        5,
    ),
    (
        "CentralServer",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Enter)"#,
        |_| 3,
        2,
    ),
    (
        "LamportExclusion",
        "Assumed(Fifo)",
        r#"(at: "1ms", node: 1, do: Enter)"#,
        |n| 3 * (n - 1),
        2,
    ),
    (
        "RicartAgrawala",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Enter)"#,
        |n| 2 * (n - 1),
        2,
    ),
    (
        "Maekawa",
        "Assumed(Fifo)",
        r#"(at: "1ms", node: 1, do: Enter)"#,
        |n| {
            let width = (1..n).find(|width| width * width >= n).unwrap_or(n);
            let (in_row, in_column) = (width - 1, (n - 2) / width);
            3 * (in_row + in_column)
        },
        2,
    ),
];

fn assert_agreement_costs(sizes: &[u64]) {
    let mut runs = Vec::new();
    for (protocol, links, workload, cost, steps) in AGREEMENT_COSTS {
        // PBFT's step count assumes 3f + 1 replicas with f >= 1.
        let min_size = if protocol.starts_with("Pbft") { 4 } else { 2 };
        for n in sizes.iter().filter(|n| **n >= min_size) {
            let text = format!(
                "Scenario(name: \"count\", nodes: {n}, network: (latency: Fixed(\"2ms\")), protocol: {protocol}, \
                 links: {links}, workload: [{workload}], expect: [\"steps > 0\"], stop: (at: \"20s\"))"
            );
            runs.push((text, [cost(*n), steps]));
        }
    }
    let measured = parallel_map(&runs, |(text, _)| {
        let workspace = TestWorkspace::new();
        workspace.write("count.ron", text);
        let (code, run) = workspace.run_udp_json(&["count.ron"]);
        (
            code,
            ["messages", "steps"].map(|name| run["metrics"][name].as_u64()),
        )
    });
    for ((text, cost), measured) in runs.iter().zip(measured) {
        assert_eq!(measured, (Some(0), cost.map(Some)), "{text}");
    }
}

#[test]
fn agreement_cost_over_udp_matches_formula() {
    assert_agreement_costs(&[4, 13]);
}

#[test]
#[ignore = "slow: every size up to 13; part of the release suite"]
fn agreement_cost_over_udp_matches_formula_for_all_sizes() {
    assert_agreement_costs(&(2..=13).collect::<Vec<u64>>());
}

/// Node 0 times out long before the others and becomes leader. Three steps each cost a round trip to every follower:
/// the election, the first entry of the new term, and one command. The run ends before the first heartbeat.
#[test]
fn raft_command_cost_over_udp_matches_formula() {
    let runs = [4, 9];
    let measured = parallel_map(&runs, |n| {
        let workspace = TestWorkspace::new();
        let text = format!(
            "Scenario(name: \"count\", nodes: {n}, network: (latency: Fixed(\"2ms\")), protocol: Raft(timeout: \"2s\", \
             timeout_max: \"2s\", heartbeat: \"1900ms\", pre_vote: false), faults: [Drift(node: 1..={}, ppm: -700_000)], \
             workload: [(at: \"3s\", node: 0, do: Append(\"hello\"))], expect: [\"messages > 0\"], \
             stop: (at: \"3600ms\", when: Never))",
            n - 1
        );
        workspace.write("count.ron", &text);
        let (code, run) = workspace.run_udp_json(&["count.ron"]);
        let costs = |run: &Value| ["messages", "steps"].map(|name| run["metrics"][name].as_u64());
        (code, costs(&run), costs(&run["simulated"]))
    });
    for (n, (code, real, simulated)) in runs.iter().zip(measured) {
        assert_eq!((code, real), (Some(0), simulated), "n={n}");
        assert_eq!(real[0], Some(6 * (n - 1)), "n={n}");
    }
}
