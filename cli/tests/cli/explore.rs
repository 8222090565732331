//! Tests of `stormglass explore`.

use std::fs;

use stormglass::multicast::EagerMulticastSettings;
use stormglass::testing::{Bounds, Check};

use crate::common::{library_path, repository_root, run_combined, temp_dir};

fn explore(arguments: &str) -> (String, Option<i32>) {
    let arguments: Vec<&str> = ["explore"].into_iter().chain(arguments.split(' ')).collect();
    run_combined(temp_dir().path(), &arguments)
}

/// Checks the rows of the guide's table. A complete exploration is skipped if it has more than
/// `max_states` states.
fn check_documented_results(max_states: u64) {
    let page = fs::read_to_string(repository_root().join("docs/exhaustive.md"))
        .expect("the guide should be readable");
    let rows: Vec<&str> = page.lines().filter(|line| line.contains("| `small-")).collect();
    assert_eq!(rows.len(), 9);
    for row in rows {
        let cells: Vec<&str> = row.split('|').map(|cell| cell.trim().trim_matches('`')).collect();
        let [_, _, arguments, states, result, change, steps, _] = cells[..] else {
            panic!("unexpected row: {row}");
        };
        let states: u64 =
            states.replace(',', "").parse().expect("the state count should be a number");
        if states <= max_states {
            let (report, code) = explore(arguments);
            assert_eq!(code, Some(0), "{report}");
            assert!(report.contains(&format!("explored   {states} states")), "{report}");
            assert!(report.contains(&format!("\n{}   ", result.to_uppercase())), "{report}");
        }
        let (report, code) = explore(&format!("{arguments} --set {change}"));
        assert_eq!(code, Some(1), "{report}");
        assert!(report.contains(&format!("counterexample has {steps} step")), "{report}");
    }
}

#[test]
fn small_documented_results_are_correct() {
    check_documented_results(5_000);
}

#[test]
#[ignore = "slow: explores millions of states"]
fn all_documented_results_are_correct() {
    check_documented_results(u64::MAX);
}

/// The default bound on timers gives millions of states before this depth.
#[test]
fn omitted_bounds_start_at_zero() {
    let (report, code) = explore("small-paxos --set protocol.bug=IgnoresVotes");
    assert_eq!(code, Some(1), "{report}");
    for expected in ["0 timer firings", "counterexample has 10 steps", "these bounds sufficed"] {
        assert!(report.contains(expected), "{report}");
    }
}

#[test]
fn only_a_deterministic_budget_passes() {
    for (limit, expected_code, reason) in [
        ("--memory 1MiB", 0, "SEARCHED   reached the budget of 1MiB"),
        ("--states 5000", 0, "has the most distinct values"),
        ("--states 5000 --set links=Reliable", 0, "links add many states"),
        ("--states 5000 --prove", 3, "reached the budget"),
        ("--for 1ms", 3, "time limit"),
    ] {
        let (report, code) = explore(&format!("small-eager --crashes 2 {limit}"));
        assert_eq!(code, Some(expected_code), "{report}");
        assert!(report.contains(reason) && !report.contains("PROVEN"), "{report}");
    }
}

#[test]
fn unsupported_features_are_rejected_by_name() {
    for (arguments, expected) in [
        (
            "small-rpc --set expect=[\"always\\u{20}deadline_respected\"]",
            "`deadline_respected` is a timing property",
        ),
        (
            "small-eager --set faults=[Omission(node:0,send:0.5)]",
            "`Omission` faults are not explored",
        ),
        ("small-eager --losses 1", "neither lose nor duplicate"),
        ("small-eager --restarts 1", "only crashed nodes restart"),
        ("small-eager --set nodes=65", "more than 64 nodes"),
    ] {
        let (report, code) = explore(arguments);
        assert_eq!(code, Some(2), "{report}");
        assert!(report.contains(expected), "{report}");
    }
}

/// Liveness needs the unreduced state space, in which losses are explicit steps.
#[test]
fn lost_message_violates_liveness() {
    let arguments = "small-eager --set nodes=2 --set links=Weaker(FairLoss)";
    assert_eq!(explore(arguments).1, Some(0));
    let (report, code) = explore(&format!("{arguments} --losses 1"));
    assert_eq!(code, Some(1), "{report}");
    assert!(report.contains("\"drop 0->1: ") && report.contains("to n1: dropped"), "{report}");
}

#[test]
fn oversized_message_is_dropped() {
    for (size, code) in [("60KiB", 0), ("70KiB", 1)] {
        let (report, actual) = explore(&format!(
            r#"small-eager --set nodes=2 --set links=Weaker(FairLoss) --set workload.0.size="{size}""#
        ));
        assert_eq!(actual, Some(code), "{report}");
    }
}

/// The counterexample includes the first part of the run, and passes once the bug is removed.
#[test]
fn counterexample_from_a_saved_run_is_a_regression_test() {
    let directory = temp_dir();
    let run =
        |arguments: &str| run_combined(directory.path(), &arguments.split(' ').collect::<Vec<_>>());
    assert_eq!(run("run small-raft --set protocol.bug=KeepsVoteInMemory").1, Some(0));
    let (report, code) = run("explore latest#5 --crashes 1 --restarts 1");
    assert_eq!(code, Some(1), "{report}");
    assert!(report.contains("after: "), "{report}");
    let saved = "run small-raft.failures/single-leader.ron";
    assert_eq!(run(saved).1, Some(1));
    assert_eq!(run(&format!("{saved} --without protocol.bug")).1, Some(0));
}

#[test]
fn check_explores_from_a_test() {
    let check = || {
        let check =
            Check::new::<EagerMulticastSettings>(library_path("exhaustive/small-eager.ron"));
        check.exhaustive(Bounds { crashes: 1, ..Bounds::default() }).set("nodes", 3)
    };
    assert!(check().assert_passes().text.contains("PROVEN"));
    assert!(check().set("protocol.relay", false).assert_fails().text.contains("crash-after"));
}

/// Explores a scenario with two nodes and the given fields.
fn explore_fields(fields: &str) -> (String, Option<i32>) {
    let dir = temp_dir();
    let text = format!("(name: \"s\", nodes: 2, {fields})");
    fs::write(dir.path().join("s.ron"), text).expect("the directory should be writable");
    run_combined(dir.path(), &["explore", "s.ron"])
}

#[test]
fn proof_is_not_claimed_for_more_than_was_explored() {
    let multicast =
        r#"protocol: EagerMulticast, links: Assumed(Reliable), expect: ["always no_duplication"]"#;
    let workload = |node| format!(r#"workload: [(at: "1ms", node: {node}, do: Multicast("a"))]"#);
    let (text, code) = explore_fields(&format!("{multicast}, {}", workload("Random(count: 1)")));
    assert!(
        code == Some(0) && text.contains("SEARCHED") && text.contains("the workload is random"),
        "{text}"
    );
    let (text, _) =
        explore_fields(&format!("{multicast}, {}, topology: ErdosRenyi(p: 0.99)", workload("0")));
    assert!(text.contains("SEARCHED") && text.contains("the topology is random"), "{text}");
    let (text, code) = explore_fields(&format!(
        "{multicast}, {}, faults: [Eavesdrop(from: 0, to: 1)]",
        workload("0")
    ));
    assert!(code == Some(2) && text.contains("cannot explore"), "{text}");
}

/// With synchronized clocks, a causally later write has a higher timestamp.
#[test]
fn counterexample_that_needs_stopped_clocks_is_not_a_failure() {
    let (text, code) = explore_fields(
        r#"protocol: LastWriterWins, links: FairLoss, expect: ["always no_lost_update"],
        workload: [(at: "1ms", node: 0, do: Write("a")), (at: "5ms", node: 1, do: Write("b"))]"#,
    );
    assert!(code == Some(3) && text.contains("stopped clocks"), "{text}");
}

#[test]
fn messages_that_a_crash_has_lost_stay_lost() {
    let directory = temp_dir();
    let scenario = r#"(name: "s", nodes: 3, network: (latency: "10ms"), protocol: BestEffortMulticast, links: Assumed(Reliable),
        workload: [(at: "1ms", node: 0, do: Multicast("m"))], expect: ["eventually agreement within 1s"],
        faults: [Crash(node: 0, at: "3ms", for: "1ms", loses: All)])"#;
    std::fs::write(directory.path().join("s.ron"), scenario)
        .expect("writing the file should succeed");
    // Event 8 is the restart, at which both copies are still in the event queue.
    let run = |arguments: &[&str]| crate::common::run_combined(directory.path(), arguments);
    run(&["run", "s.ron"]);
    let (text, exit) = run(&["explore", "latest#8"]);
    assert_eq!(exit, Some(1), "{text}");
}

#[test]
fn default_links_are_assumed_unless_they_must_handle_a_fault() {
    let (report, code) =
        explore("crash-the-sender -p n=3 --set protocol=EagerMulticast --crashes 1");
    assert!(
        code == Some(0) && report.contains("PROVEN") && report.contains("was assumed"),
        "{report}"
    );
    assert_eq!(explore("crash-the-sender -p n=3 --crashes 1").1, Some(1));
    for options in ["--losses 1", "--set links=Reliable"] {
        let (report, _) = explore(&format!("crash-the-sender -p n=2 {options}"));
        assert!(report.contains("explored") && !report.contains("was assumed"), "{report}");
    }
}

/// Node 0 decides its own value, unless another offer overtakes its message to itself.
#[test]
fn a_message_to_its_sender_arrives_immediately() {
    if !crate::prerequisites::has_python() {
        return;
    }
    let directory = temp_dir();
    let protocol = r#"
from stormglass import Consensus

class Leader(Consensus):
    links = "Reliable"

    def start(self):
        self.has_proposed = False

    def propose(self, value):
        self.has_proposed = True
        self.send(self.id, "own", value=value)
        self.send(self.peers, "other")

    def on_own(self, sender, value):
        self.has_proposed = False
        self.decide(value)

    def on_other(self, sender):
        assert not self.has_proposed
"#;
    fs::write(directory.path().join("node.py"), protocol).unwrap();
    for nodes in 2..=3 {
        let scenario = format!(
            r#"(name: "s", nodes: {nodes}, protocol: Python("node.py"), expect: ["always validity"],
            workload: [(at: "1ms", node: All, do: Propose("a"))])"#
        );
        fs::write(directory.path().join("s.ron"), scenario).unwrap();
        let (report, code) = run_combined(directory.path(), &["explore", "s.ron"]);
        assert_eq!(code, Some(0), "{report}");
    }
}
