//! With a perfect clock and a lossless network, the real-time engine behaves like the simulation.

use std::collections::BTreeSet;

use engine::sim::{AnyEngine, BootState, InstanceConfig, Output, SimOutcome, StopReason};
use format::Scenario;
use kernel::id::NodeId;
use kernel::time::SimTime;
use run::{AssertionStatus, PartRun, Run, SharedHistory, evaluate_outcome, real_time_limitations};

use crate::golden::library_runs;

/// Runs one engine instance per entry of `parts` in lockstep, and routes messages between the
/// instances. Returns the combined outcome.
pub(crate) fn run_parts(scenario: &Scenario, parts: Vec<InstanceConfig>) -> SimOutcome {
    let node_sets: Vec<BTreeSet<NodeId>> =
        parts.iter().map(|part| part.local_nodes.clone()).collect();
    let histories: Vec<SharedHistory> = parts.iter().map(|_| SharedHistory::default()).collect();
    let create_engine = |(part, history): (InstanceConfig, &SharedHistory)| {
        run::real_time_engine(scenario, part, Some(SharedHistory::clone(history)))
    };
    let mut parts: Vec<Box<AnyEngine<'static>>> =
        parts.into_iter().zip(&histories).map(create_engine).collect();
    for (part, local_nodes) in parts.iter_mut().zip(&node_sets) {
        let boot_states: Vec<BootState> =
            local_nodes.iter().map(|node| BootState::initial(*node)).collect();
        part.start(&boot_states).expect("the first incarnation should start");
    }
    let (end, stop_when_quiescent) = parts[0].limits();
    let mut now = SimTime::ZERO;
    let stop_reason = loop {
        let outputs: Vec<Output> =
            parts.iter_mut().flat_map(|part| std::mem::take(part.outputs())).collect();
        for output in outputs {
            if let Output::Sent(packet) = output {
                let local_nodes =
                    node_sets.iter().position(|local_nodes| local_nodes.contains(&packet.to));
                if let Some(local_nodes) = local_nodes {
                    parts[local_nodes]
                        .receive(now, &packet)
                        .expect("the engine should accept the packet");
                }
            }
        }
        for (owner, nodes) in node_sets.iter().enumerate() {
            for node in nodes {
                if parts[owner].is_unreachable(*node) {
                    parts.iter_mut().for_each(|part| part.declare_gone(*node));
                }
            }
        }
        if stop_when_quiescent && parts.iter().all(|part| part.is_quiescent()) {
            break StopReason::Quiescent;
        }
        let next = parts.iter_mut().filter_map(|part| part.next_at()).min();
        now = next.unwrap_or(end).min(end).max(now);
        let stop_reasons: Vec<StopReason> =
            parts.iter_mut().filter_map(|part| part.advance(now)).collect();
        if let Some(stop_reason) = stop_reasons.first() {
            break *stop_reason;
        }
    };
    let idle_since = (stop_reason == StopReason::Quiescent).then_some(now);
    if let [engine] = &mut parts[..] {
        return engine.end(stop_reason, idle_since);
    }
    let parts = parts.iter_mut().zip(histories).map(|(part, observed)| PartRun {
        outcome: part.end(stop_reason, idle_since),
        observations: observed.take(),
    });
    let parts = parts.collect();
    run::DistributedRun { parts, stop_reason, idle_since }.merge(scenario)
}

/// The suffix of the message from `real_time_limitations` for an invariant that cannot be checked
/// across OS processes.
const UNOBSERVABLE_INVARIANT: &str = "cannot be checked across processes";

/// Repeats each run of at most `max_events` events in real-time mode, with the engine instances
/// that `parts` returns. Returns the differences from the simulation.
fn differences(
    max_events: u64,
    is_split: bool,
    parts: impl Fn(&Scenario) -> Vec<InstanceConfig>,
) -> Vec<String> {
    let mut mismatches = Vec::new();
    let mut compared = 0;
    for tested in library_runs(max_events) {
        let title = &tested.scenario.name;
        let scenario = &tested.scenario;
        let simulated = &tested.run;
        let limitations = real_time_limitations(scenario, is_split);
        let invariants = scenario.protocol.entry.invariants.clone();
        // Ignore limitations that concern real links or state invariants.
        let is_irrelevant = |limitations: &String| {
            limitations.starts_with("links") || limitations.ends_with(UNOBSERVABLE_INVARIANT)
        };
        // Skip scenarios whose result depends on the order of simultaneous arrivals from several
        // nodes.
        let has_split_ties =
            title.starts_with("membership-change") || title == "consensus-bugs/changes-too-soon";
        let has_ties = title.starts_with("unequal-hosts") || (is_split && has_split_ties);
        // Skip large split clusters. They are slow because every instance is polled at every
        // instant, and the many small runs give the same coverage.
        let is_long = is_split && scenario.nodes > 12;
        if has_ties || is_long || !limitations.iter().all(is_irrelevant) {
            continue;
        }
        let outcome = run_parts(scenario, parts(scenario));
        let run = evaluate_outcome(scenario, outcome, None, simulated.metrics.steps);
        let mut real_counters = run.metrics.counters.clone();
        let mut simulated_counters = simulated.metrics.counters.clone();
        // Ignore `peak_pending`, because in real-time mode the engine does not hold the messages in
        // flight.
        real_counters.peak_pending = 0;
        simulated_counters.peak_pending = 0;
        if is_split && run.stop_reason == StopReason::Time {
            // Ignore `to_crashed`, because messages to a crashed process may still be in flight and
            // not counted yet.
            real_counters.to_crashed = 0;
            simulated_counters.to_crashed = 0;
        }
        let is_observable = |subject: &String| !is_split || !invariants.contains(&subject.as_str());
        // Real time has no windows for a metric that the nodes report periodically.
        let is_observable =
            |subject: &String| is_observable(subject) && !subject.starts_with("utilization");
        let statuses = |run: &Run| -> Vec<AssertionStatus> {
            let observed =
                run.assertions.iter().filter(|assertion| is_observable(&assertion.subject));
            observed.map(|assertion| assertion.status).collect()
        };
        if statuses(&run) != statuses(simulated) || real_counters != simulated_counters {
            mismatches.push(format!(
                "{title}: {:?}\n{real_counters:?}\n{simulated_counters:?}",
                run.assertions
            ));
        }
        compared += 1;
    }
    assert!(compared > 100, "only {compared} runs were compared");
    mismatches
}

fn real_time_run_matches_simulation(max_events: u64) {
    let mismatches = differences(max_events, false, |scenario| {
        vec![InstanceConfig::all_nodes(scenario.nodes, scenario.seed)]
    });
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

in_both_tiers!(real_time_run_matches_simulation, 300, 20_000);

fn split_cluster_matches_simulation(max_events: u64) {
    let part = |scenario: &Scenario, node: u32| InstanceConfig {
        local_nodes: BTreeSet::from([NodeId(node)]),
        number_offset: u64::from(node) << 48,
        ..InstanceConfig::all_nodes(scenario.nodes, scenario.seed)
    };
    let parts = |scenario: &Scenario| -> Vec<InstanceConfig> {
        (0..scenario.nodes).map(|node| part(scenario, node)).collect()
    };
    let mismatches = differences(max_events, true, parts);
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

in_both_tiers!(split_cluster_matches_simulation, 300, 20_000);
