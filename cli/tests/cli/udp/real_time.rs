//! Real time includes the work of the nodes, and separate processes are checked like one.

use super::workspace::{TestWorkspace, parallel_map};

/// Each placement of the work needs 400 ms between the request and some delivery.
#[test]
#[cfg(unix)]
fn time_in_handlers_counts() {
    const MODES: [&[&str]; 2] = [&[], &["--processes"]];
    if !crate::prerequisites::has_python() {
        return;
    }
    let node = |[before_send, before_delivery]: [&str; 2]| {
        format!(
            "import threading\nfrom stormglass import Multicast\n\n\nclass Slow(Multicast):\n    \
             def multicast(self, payload):\n        {before_send}\n        self.send(self.nodes, 'data', payload=payload)\n\n    \
             def on_data(self, sender, payload):\n        {before_delivery}\n        self.deliver(sender, payload)\n"
        )
    };
    let work = "threading.Event().wait(0.4)";
    let remote_work = format!("self.id == 1 and {work}");
    let placements = [[work, "pass"], ["pass", work], ["pass", &remote_work]];
    let cases = Vec::from_iter(placements.into_iter().flat_map(|it| MODES.map(|mode| (it, mode))));
    parallel_map(&cases, |(placement, mode)| {
        let workspace = TestWorkspace::new();
        workspace.write("slow.py", &node(*placement));
        let scenario = r#"Scenario(name: "slow", nodes: 2, protocol: Python("slow.py"),
            workload: [(at: 100ms, node: 0, do: Multicast("m"))], expect: ["max(delivery_latency) < 400ms"])"#;
        workspace.write("slow.ron", scenario);
        let (code, run) = workspace.run_udp_json(&[&["slow.ron"], *mode].concat());
        assert_eq!(code, Some(1), "{placement:?} {mode:?}: {run}");
        assert!(run["metrics"]["virtual_time_ns"].as_u64() >= Some(500_000_000), "{run}");
    });
}

/// With this bug, one of two nodes commits entries before the other has stored them. No single
/// process can see that.
#[test]
fn invariants_are_checked_across_processes() {
    let cases = [("Raft", "held"), ("Raft(bug: CommitsMostCommonIndex)", "violated")];
    parallel_map(&cases, |(protocol, verdict)| {
        let workspace = TestWorkspace::new();
        let scenario = format!(
            r#"Scenario(name: "raft", nodes: 2, protocol: {protocol}, stop: (at: 5s),
                faults: [Crash(node: [0, 1], at: 3s, for: 100ms)],
                workload: [(every: 200ms, until: 2s, node: All, do: Append("c"))],
                expect: ["always committed_by_majority", "always log_matching", "always commit_index_monotonic"])"#
        );
        workspace.write("raft.ron", &scenario);
        let (_, run) = workspace.run_udp_json(&["raft.ron", "--processes"]);
        let verdicts = [0, 1, 2].map(|index| &run["properties"][index]["verdict"]);
        assert_eq!(verdicts, [*verdict, "held", "held"], "{run}");
    });
}
