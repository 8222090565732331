//! Checks that without faults, a protocol sends exactly as many messages over UDP as in the
//! simulator.

use engine::sim::StopReason;
use run::{Run, RunOptions, run};

use super::library::{UntimedScenario, one_scenario_per_protocol, read_scenario};
use super::workspace::{TestWorkspace, parallel_map};

/// The metrics to compare.
const METRICS: [&str; 3] = ["messages", "messages_with_self", "received"];

/// Returns overrides that remove a scenario's faults and raise its timeouts, so that a late
/// acknowledgment causes no retransmission.
fn without_faults(protocol: &str) -> Vec<&'static str> {
    let mut sets = vec![
        "faults=[]",
        r#"network=(latency: Fixed("2ms"))"#,
        r#"expect=["requests > 0"]"#,
        r#"stop=(at: "100s", when: Quiescent, events: 3000)"#,
    ];
    sets.extend(match protocol {
        "ReliableLink" => Some(r#"links=Reliable(rto: "60s")"#),
        "LoggedLink" => Some(r#"links=Logged(rto: "60s")"#),
        "FifoLink" => Some(r#"links=Fifo(rto: "60s")"#),
        "AuthenticatedLink" => Some(r#"links=Authenticated(rto: "60s")"#),
        "Queue" | "PartitionedLog" | "Topics" => Some(r#"protocol.retry_every="60s""#),
        _ => None,
    });
    sets
}

/// Returns whether a scenario becomes quiescent after the same number of messages in every schedule
/// that the simulator tries. The other scenarios have timeouts, races or random choices, so their
/// counts in a real run are not defined.
fn has_fixed_message_count(scenario: &UntimedScenario) -> bool {
    let simulate = |latency: &str, seed: u64| {
        let mut sets = without_faults(scenario.protocol);
        let latency = format!("network.latency={latency}");
        let seed = format!("seed={seed}");
        sets.extend([&*latency, &seed, "trace=Off"]);
        let (scenario, _) = read_scenario(&scenario.file, None, &sets);
        run(&scenario, RunOptions::default())
    };
    let count = |run: &Run| {
        (run.stop_reason == StopReason::Quiescent).then_some(run.metrics.counters.messages)
    };
    let expected = count(&simulate(r#"Fixed("2ms")"#, 0));
    let latencies = [r#"Uniform(min: "0s", max: "3s")"#, r#"Uniform(min: "0s", max: "100ms")"#];
    let mut schedules = latencies.iter().cycle().zip(1..=10);
    expected.is_some() && schedules.all(|(it, seed)| count(&simulate(it, seed)) == expected)
}

/// The message counts from the literature also hold over UDP.
fn fault_free_counts_match_the_simulator(stride: usize) {
    let scenarios = one_scenario_per_protocol().iter().step_by(stride);
    let scenarios: Vec<_> = scenarios.filter(|it| has_fixed_message_count(it)).collect();
    assert!(scenarios.len() >= 20 / stride, "{} protocols", scenarios.len());
    parallel_map(&scenarios, |scenario| {
        let file = scenario.file.display().to_string();
        let mut arguments = vec![&*file];
        for set in without_faults(scenario.protocol) {
            arguments.extend(["--set", set]);
        }
        // Larger clusters cover the mode with one process.
        arguments.extend((scenario.nodes <= 4).then_some("--processes"));
        let (code, run) = TestWorkspace::new().run_udp_json(&arguments);
        let [real, simulated] = [&run, &run["udp"]["simulated"]]
            .map(|it| METRICS.map(|name| it["metrics"][name].as_u64()));
        assert_eq!(code, Some(0), "{arguments:?}");
        assert_eq!(real, simulated, "{METRICS:?} of {arguments:?}");
        assert!(real[0] > Some(0), "{arguments:?} should send messages");
    });
}

in_both_tiers!(fault_free_counts_match_the_simulator, 4, 1);

/// A protocol, its links, a workload, and the message count as a function of the cluster size.
type CostCase = (&'static str, &'static str, &'static str, fn(u64) -> u64);

/// Theoretical costs of agreement with unanimous proposals, and of an uncontended critical section
/// entry.
const AGREEMENT_COSTS: [CostCase; 13] = [
    (
        r#"Paxos(timeout: "30s")"#,
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Propose("hello"))"#,
        |n| 5 * (n - 1),
    ),
    ("BenOr", "Assumed(Reliable)", r#"(at: "1ms", node: All, do: Propose(One))"#, |n| {
        2 * n * (n - 1)
    }),
    (
        r#"Pbft(timeout: "30s")"#,
        "Assumed(Authenticated)",
        r#"(at: "1ms", node: 0, do: Append("hello"))"#,
        |n| 2 * n * (n - 1),
    ),
    ("QuorumRegister", "Assumed(Reliable)", r#"(at: "1ms", node: 1, do: Write("hello"))"#, |n| {
        4 * (n - 1)
    }),
    ("QuorumRegister", "Assumed(Reliable)", r#"(at: "1ms", node: 1, do: Read)"#, |n| 2 * (n - 1)),
    (
        "QuorumRegister",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Write("hello")), (at: "2s", node: 0, do: Read)"#,
        |n| 8 * (n - 1),
    ),
    (
        "QuorumRegister(single_writer: true)",
        "Assumed(Reliable)",
        r#"(at: "1ms", node: 1, do: Write("hello"))"#,
        |n| 2 * (n - 1),
    ),
    (
        r#"TwoPhaseCommit(timeout: "30s", retry_every: "30s")"#,
        "FairLoss",
        r#"(at: "1ms", node: All, do: Propose(Commit))"#,
        |n| 4 * (n - 1),
    ),
    (
        r#"ThreePhaseCommit(timeout: "30s")"#,
        "Assumed(Reliable)",
        r#"(at: "1ms", node: All, do: Propose(Commit))"#,
        |n| 5 * (n - 1),
    ),
    ("CentralServer", "Assumed(Reliable)", r#"(at: "1ms", node: 1, do: Enter)"#, |_| 3),
    ("LamportExclusion", "Assumed(Fifo)", r#"(at: "1ms", node: 1, do: Enter)"#, |n| 3 * (n - 1)),
    ("RicartAgrawala", "Assumed(Reliable)", r#"(at: "1ms", node: 1, do: Enter)"#, |n| 2 * (n - 1)),
    ("Maekawa", "Assumed(Fifo)", r#"(at: "1ms", node: 1, do: Enter)"#, |n| {
        let width = (1..n).find(|width| width * width >= n).unwrap_or(n);
        let in_row = width - 1;
        let in_column = (n - 2) / width;
        3 * (in_row + in_column)
    }),
];

fn assert_agreement_costs(sizes: &[u64]) {
    let mut runs = Vec::new();
    for (protocol, links, workload, cost) in AGREEMENT_COSTS {
        // PBFT's message count assumes 3f + 1 replicas with f >= 1.
        let min_size = if protocol.starts_with("Pbft") { 4 } else { 2 };
        for n in sizes.iter().filter(|n| **n >= min_size) {
            let text = format!(
                "Scenario(name: \"count\", nodes: {n}, network: (latency: Fixed(\"2ms\")), \
                 protocol: {protocol}, links: {links}, workload: [{workload}], expect: [\"messages \
                 > 0\"], stop: (at: \"100s\"))"
            );
            runs.push((text, cost(*n)));
        }
    }
    let measured = parallel_map(&runs, |(text, _)| {
        let workspace = TestWorkspace::new();
        workspace.write("count.ron", text);
        let (code, run) = workspace.run_udp_json(&["count.ron"]);
        (code, run["metrics"]["messages"].as_u64())
    });
    for ((text, cost), measured) in runs.iter().zip(measured) {
        assert_eq!(measured, (Some(0), Some(*cost)), "{text}");
    }
}

#[test]
fn agreement_cost_over_udp_matches_formula() {
    assert_agreement_costs(&[5]);
}

#[test]
#[ignore = "slow: every size up to 13"]
fn agreement_cost_over_udp_matches_formula_for_all_sizes() {
    assert_agreement_costs(&(2..=13).collect::<Vec<u64>>());
}

/// Node 0 times out long before the others and becomes leader. Three steps each cost a round trip
/// to every follower: the election, the first entry of the new term, and one command. The run ends
/// before the first heartbeat.
///
/// The clock of a single process skips any stall above 100 ms, so the margins here hold on every
/// host.
#[test]
fn raft_command_cost_over_udp_matches_formula() {
    let runs = [4, 9];
    let measured = parallel_map(&runs, |n| {
        let workspace = TestWorkspace::new();
        let text = format!(
            "Scenario(name: \"count\", nodes: {n}, network: (latency: Fixed(\"2ms\")), protocol: \
             Raft(timeout: \"2s\", timeout_max: \"2s\", heartbeat_every: \"1900ms\", pre_vote: \
             false), faults: [Drift(node: 1..={}, ppm: -700_000)], workload: [(at: \"3s\", node: \
             0, do: Append(\"hello\"))], expect: [\"messages > 0\"], stop: (at: \"3600ms\", when: \
             Never))",
            n - 1
        );
        workspace.write("count.ron", &text);
        let (code, run) = workspace.run_udp_json(&["count.ron"]);
        (code, run["metrics"]["messages"].as_u64())
    });
    for (n, measured) in runs.iter().zip(measured) {
        assert_eq!(measured, (Some(0), Some(6 * (n - 1))), "n={n}");
    }
}
