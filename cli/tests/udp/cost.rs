//! Checks that without faults, a protocol sends exactly as many messages over UDP as in the simulator.

use serde_json::Value;
use shipped::shipped;

use crate::library::{of_each, small_files};
use crate::stage::{Stage, parallel_map};

/// The metrics to compare.
const METRICS: [&str; 4] = ["messages", "messages_with_self", "deliveries", "received"];

/// Returns arguments that remove the faults from a scenario and raise its timeouts, so that a late acknowledgment on a
/// busy host causes no retransmission.
fn without_faults(protocol: &str) -> Vec<&'static str> {
    let mut words = vec![
        "--set",
        "faults=[]",
        "--set",
        r#"network=(latency: Fixed("2ms"))"#,
        "--set",
        r#"expect=["requests > 0"]"#,
        "--set",
        "expect_violation=[]",
    ];
    let patient = match protocol {
        "PerfectLink" => r#"links=Reliable(rto: "5s")"#,
        "LoggedLink" => r#"links=Logged(rto: "5s")"#,
        "FifoLink" => r#"links=Fifo(rto: "5s")"#,
        "AuthenticatedLink" => r#"links=Authenticated(rto: "5s")"#,
        // Sent twice, with half a period to spare at the end.
        "StubbornLink" => r#"links=Stubborn(every: "1s")"#,
        "Queue" | "PartitionedLog" | "InSyncReplicas" | "QuorumLog" | "Topics" | "Saga" => {
            r#"protocol.retry="5s""#
        }
        _ => return words,
    };
    words.extend(["--set", patient]);
    if protocol == "StubbornLink" {
        words.extend(["--set", r#"stop=(at: "1600ms", when: Never)"#]);
    }
    words
}

fn figures(metrics: &Value) -> Vec<Option<u64>> {
    METRICS.iter().map(|name| metrics[*name].as_u64()).collect()
}

/// Returns whether the scenario alone determines the protocol's message counts. Gossip counts depend on peer selection.
/// Counts for failure detectors, leader-based protocols and circulating tokens depend on when the run ends. Counts for
/// consensus, quorums and sagas depend on races.
fn is_fixed(protocol: &str) -> bool {
    let mut entries = shipped().entries().iter();
    let entry = entries.find(|entry| entry.info().name == protocol);
    let promised = entry.expect("it is shipped").properties();
    let drawn = ["PB", "PFD", "EPFD", "UC", "RC"];
    let is_drawn = |module: &&str| promised[0].number.starts_with(module);
    let others = [
        "Raft",
        "Pbft",
        "ReplicatedService",
        "InSyncReplicas",
        "QuorumLog",
        "Saga",
        "TokenRing",
        "Maekawa",
    ];
    !drawn.iter().any(is_drawn) && !others.contains(&protocol)
}

/// The published message counts also hold over UDP.
#[test]
fn fault_free_counts_match_the_simulator() {
    let mut files = small_files();
    files.retain(|shipped| shipped.nodes <= 10);
    let mut chosen = of_each(&files, 1);
    assert_eq!(chosen.len(), shipped().entries().len());
    chosen.retain(|protocol, _| is_fixed(protocol));
    let mut runs = Vec::new();
    for (protocol, files) in &chosen {
        for shipped in files {
            let mut words = without_faults(protocol);
            words.push(&shipped.file);
            runs.push(words.clone());
            if shipped.nodes <= 6 {
                words.push("--processes");
                runs.push(words);
            }
        }
    }
    let compared = parallel_map(&runs, |words| {
        let (code, run) = Stage::new().real(words);
        (
            code,
            figures(&run["metrics"]),
            figures(&run["simulated"]["metrics"]),
        )
    });
    for (words, (code, real, simulated)) in runs.iter().zip(compared) {
        assert_eq!(code, Some(0), "{words:?}");
        assert_eq!(real, simulated, "{METRICS:?} of {words:?}");
        assert!(real[0] > Some(0), "{words:?} sends nothing");
    }
}

/// A protocol, its links, a workload, the message count as a function of the cluster size, and the number of
/// communication steps.
type Costing = (
    &'static str,
    &'static str,
    &'static str,
    fn(u64) -> u64,
    u64,
);

/// Theoretical costs of agreement with unanimous proposals, and of an uncontended critical section entry.
const AGREEMENT: [Costing; 13] = [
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
        r#"(at: "1ms", node: 1, do: Write("hello")), (at: "1s", node: 2, do: Read)"#,
        |n| 8 * (n - 1),
        4,
    ),
    (
        "QuorumRegister(one_writer: true)",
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

fn agreement_costs(sizes: &[u64]) {
    let mut runs = Vec::new();
    for (protocol, links, workload, cost, steps) in AGREEMENT {
        for n in sizes {
            let text = format!(
                "Scenario(name: \"count\", nodes: {n}, network: (latency: Fixed(\"2ms\")), protocol: {protocol}, \
                 links: {links}, workload: [{workload}], expect: [\"steps > 0\"], stop: (at: \"20s\"))"
            );
            runs.push((text, [cost(*n), steps]));
        }
    }
    let counted = parallel_map(&runs, |(text, _)| {
        let stage = Stage::new();
        stage.write("count.ron", text);
        let (code, run) = stage.real(&["count.ron"]);
        (
            code,
            ["messages", "steps"].map(|name| run["metrics"][name].as_u64()),
        )
    });
    for ((text, cost), counted) in runs.iter().zip(counted) {
        assert_eq!(counted, (Some(0), cost.map(Some)), "{text}");
    }
}

#[test]
fn agreement_cost_over_udp_matches_formula() {
    agreement_costs(&[4, 13]);
}

#[test]
#[ignore = "release suite: every size up to 13"]
fn agreement_cost_over_udp_matches_formula_for_all_sizes() {
    agreement_costs(&(2..=13).collect::<Vec<u64>>());
}

/// Node 0 times out long before the others. The election, the first entry of its term and one command each cost a round
/// trip to every follower. The run ends before the first heartbeat.
#[test]
fn raft_command_cost_over_udp_matches_formula() {
    let runs = [4, 9];
    let counted = parallel_map(&runs, |n| {
        let stage = Stage::new();
        let text = format!(
            "Scenario(name: \"count\", nodes: {n}, network: (latency: Fixed(\"2ms\")), protocol: Raft(timeout: \"2s\", \
             timeout_max: \"2s\", heartbeat: \"1900ms\", pre_vote: false), faults: [Drift(node: 1..={}, ppm: -700_000)], \
             workload: [(at: \"3s\", node: 0, do: Append(\"hello\"))], expect: [\"messages > 0\"], \
             stop: (at: \"3600ms\", when: Never))",
            n - 1
        );
        stage.write("count.ron", &text);
        let (code, run) = stage.real(&["count.ron"]);
        let of = |run: &Value| ["messages", "steps"].map(|name| run["metrics"][name].as_u64());
        (code, of(&run), of(&run["simulated"]))
    });
    for (n, (code, real, simulated)) in runs.iter().zip(counted) {
        assert_eq!((code, real), (Some(0), simulated), "n={n}");
        assert_eq!(real[0], Some(6 * (n - 1)), "n={n}");
    }
}
