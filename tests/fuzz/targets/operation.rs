//! Fuzzes the lines that `udp node` reads. No line may change anything but the workload.

#![no_main]

use format::{InvalidScenario, NodeSet, Overrides, RequestSchedule, Scenario, Sources, read};
use harness::{REGISTRY, render};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use libfuzzer_sys::fuzz_target;

/// One protocol of each port.
const PROTOCOLS: [&str; 6] = ["EagerMulticast", "Paxos", "Queue", "Raft", "RetryRpc", "Topics"];

thread_local!(static SCENARIOS: [Scenario; 6] = PROTOCOLS.map(scenario));

fuzz_target!(|line: &str| SCENARIOS.with(|all| all.iter().for_each(|it| check(it, line))));

fn scenario(protocol: &str) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("fuzz.ron", format!("(name: \"fuzz\", nodes: 3, protocol: {protocol})"));
    let result = read(&sources, file, &Overrides::default(), &REGISTRY);
    result.scenario.expect("the scenario should be valid")
}

fn check(original: &Scenario, line: &str) {
    let mut parsed = match original.with_only_request(SimDuration::ZERO, NodeId(2), line) {
        Ok(parsed) => parsed,
        Err(InvalidScenario::Rejected { sources, diagnostics }) => {
            return render(&sources, &diagnostics);
        }
        Err(InvalidScenario::TooLarge(_)) => return,
    };
    let _ = run::encode_only_request(&parsed);
    let workload = std::mem::take(&mut parsed.environment.workload);
    assert_eq!(parsed.resolved_text(), original.resolved_text());
    let entries = Vec::from_iter(workload.into_iter().map(|it| (it.schedule, it.node, it.size)));
    let once = RequestSchedule::Once { at: SimDuration::ZERO };
    assert_eq!(entries, [(once, NodeSet::One(2), None)]);
}
