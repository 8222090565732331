//! With a perfect clock and a lossless network, the real-time engine behaves like the simulation.

use std::collections::BTreeSet;

use scenarios::format::Scenario;
use scenarios::run::{
    AssertionStatus, PartRun, Run, SharedHistory, evaluate_outcome, keys_from_seed,
    real_time_limitations,
};
use scenarios::testing::Tested;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{AnyEngine, BootState, InstanceConfig, Output, SimOutcome, StopReason};

use crate::golden::library_runs;

/// Runs parts of a cluster side by side and routes messages between them. Returns the combined result.
fn carry(scenario: &Scenario, parts: Vec<InstanceConfig>) -> SimOutcome {
    let homes: Vec<BTreeSet<NodeId>> = parts.iter().map(|part| part.here.clone()).collect();
    let witnesses: Vec<SharedHistory> = parts.iter().map(|_| SharedHistory::default()).collect();
    let host = |(part, witness): (InstanceConfig, &SharedHistory)| {
        let keys = keys_from_seed(scenario.seed);
        scenarios::run::real_time_engine(scenario, part, keys, Some(SharedHistory::clone(witness)))
    };
    let mut parts: Vec<Box<AnyEngine<'static>>> =
        parts.into_iter().zip(&witnesses).map(host).collect();
    for (part, home) in parts.iter_mut().zip(&homes) {
        let lives: Vec<BootState> = home.iter().map(|node| BootState::initial(*node)).collect();
        part.start(&lives).expect("a first life can begin");
    }
    let (end, when_quiet) = parts[0].limits();
    let mut now = SimTime::ZERO;
    let ended = loop {
        let outputs: Vec<Output> = parts
            .iter_mut()
            .flat_map(|part| std::mem::take(part.outputs()))
            .collect();
        for output in outputs {
            if let Output::Sent(packet) = output {
                let home = homes.iter().position(|home| home.contains(&packet.to));
                if let Some(home) = home {
                    parts[home].receive(now, &packet).expect("it is a message");
                }
            }
        }
        if when_quiet && parts.iter().all(|part| part.is_quiescent()) {
            break StopReason::Quiescent;
        }
        let next = parts.iter_mut().filter_map(|part| part.next_at()).min();
        now = next.unwrap_or(end).min(end).max(now);
        let over: Vec<StopReason> = parts
            .iter_mut()
            .filter_map(|part| part.advance(now))
            .collect();
        if let Some(ended) = over.first() {
            break *ended;
        }
    };
    let quiet = (ended == StopReason::Quiescent).then_some(now);
    if let [only] = &mut parts[..] {
        return only.end(ended, quiet);
    }
    let parts = parts.iter_mut().zip(witnesses).map(|(part, seen)| PartRun {
        outcome: part.end(ended, quiet),
        observations: seen.take(),
    });
    scenarios::run::merge_parts(scenario, parts.collect(), ended, quiet)
}

/// Returns the library's short runs, including variants.
fn short_runs() -> impl Iterator<Item = &'static Tested> {
    library_runs().filter(|tested| tested.run().metrics.counters.messages <= 5_000)
}

/// The message for a property that cannot be checked across separate OS processes.
const UNSEEN_STATES: &str = "nobody sees the states of all processes together";

/// Returns the differences from the simulation when the cluster is split into these parts.
fn differences(apart: bool, parts: impl Fn(&Scenario) -> Vec<InstanceConfig>) -> Vec<String> {
    let mut different = Vec::new();
    let mut compared = 0;
    for tested in short_runs() {
        let (title, scenario, simulated) = (tested.title(), tested.scenario(), tested.run());
        let said = real_time_limitations(scenario, apart);
        let of_states = scenario.protocol.invariants();
        // Ignore anything that applies only to a real network or is not observable.
        let is_no_matter =
            |said: &String| said.starts_with("links") || said.ends_with(UNSEEN_STATES);
        // The result depends on the order of simultaneous arrivals from several nodes.
        let has_ties =
            apart && (title.starts_with("members") || title == "mistakes/changes-too-soon");
        // Every part is polled at every instant, and many small runs cover as much as a few large ones.
        let is_long = apart && scenario.nodes > 12;
        if has_ties || is_long || !said.iter().all(is_no_matter) {
            continue;
        }
        let outcome = carry(scenario, parts(scenario));
        let run = evaluate_outcome(scenario, outcome, None, simulated.metrics.steps);
        let mut real = run.metrics.counters.clone();
        let mut virt = simulated.metrics.counters.clone();
        // In-flight messages are held outside the engine.
        (real.pending_max, virt.pending_max) = (0, 0);
        if apart && run.ended == StopReason::Time {
            // A message in flight to a crashed process has not yet been reported as lost.
            (real.to_crashed, virt.to_crashed) = (0, 0);
        }
        let is_seen = |subject: &String| !apart || !of_states.contains(&subject.as_str());
        let statuses = |run: &Run| -> Vec<AssertionStatus> {
            let seen = run.assertions.iter().filter(|one| is_seen(&one.subject));
            seen.map(|one| one.status).collect()
        };
        if statuses(&run) != statuses(simulated) || real != virt {
            different.push(format!("{title}: {:?}\n{real:?}\n{virt:?}", run.assertions));
        }
        compared += 1;
    }
    assert!(compared > 100, "{compared} runs");
    different
}

#[test]
fn real_time_run_matches_simulation() {
    let different = differences(false, |scenario| {
        vec![InstanceConfig::all_nodes(scenario.nodes, scenario.seed)]
    });
    assert!(different.is_empty(), "{}", different.join("\n"));
}

#[test]
fn split_cluster_matches_simulation() {
    let part = |scenario: &Scenario, node: u32| InstanceConfig {
        here: BTreeSet::from([NodeId(node)]),
        base: u64::from(node) << 48,
        ..InstanceConfig::all_nodes(scenario.nodes, scenario.seed)
    };
    let parts = |scenario: &Scenario| -> Vec<InstanceConfig> {
        (0..scenario.nodes)
            .map(|node| part(scenario, node))
            .collect()
    };
    let different = differences(true, parts);
    assert!(different.is_empty(), "{}", different.join("\n"));
}
