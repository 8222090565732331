//! The engine in real time, with a clock that is never late and a network that loses nothing: the same as a simulation.

use std::collections::BTreeSet;

use scenarios::format::Scenario;
use scenarios::run::{PartRun, Run, Status, Witnessed, conclude, keys_of_seed, out_of_reach};
use scenarios::testing::Tested;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{AnyEngine, Ended, Life, Outcome, Output, Part};

use crate::golden::library_runs;

/// Runs parts of a cluster side by side and carries their messages. Gives what came of the whole.
fn carry(scenario: &Scenario, parts: Vec<Part>) -> Outcome {
    let homes: Vec<BTreeSet<NodeId>> = parts.iter().map(|part| part.here.clone()).collect();
    let witnesses: Vec<Witnessed> = parts.iter().map(|_| Witnessed::default()).collect();
    let host = |(part, witness): (Part, &Witnessed)| {
        let keys = keys_of_seed(scenario.seed);
        scenarios::run::live(scenario, part, keys, Some(Witnessed::clone(witness)))
    };
    let mut parts: Vec<Box<AnyEngine<'static>>> =
        parts.into_iter().zip(&witnesses).map(host).collect();
    for (part, home) in parts.iter_mut().zip(&homes) {
        let lives: Vec<Life> = home.iter().map(|node| Life::first(*node)).collect();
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
        if when_quiet && parts.iter().all(|part| part.is_quiet()) {
            break Ended::Quiescent;
        }
        let next = parts.iter_mut().filter_map(|part| part.next_at()).min();
        now = next.unwrap_or(end).min(end).max(now);
        let over: Vec<Ended> = parts
            .iter_mut()
            .filter_map(|part| part.advance(now))
            .collect();
        if let Some(ended) = over.first() {
            break *ended;
        }
    };
    let quiet = (ended == Ended::Quiescent).then_some(now);
    if let [only] = &mut parts[..] {
        return only.end(ended, quiet);
    }
    let parts = parts.iter_mut().zip(witnesses).map(|(part, seen)| PartRun {
        outcome: part.end(ended, quiet),
        seen: seen.take(),
    });
    scenarios::run::join(scenario, parts.collect(), ended, quiet)
}

/// Short runs of the library, each scenario and each variant.
fn short_runs() -> impl Iterator<Item = &'static Tested> {
    library_runs().filter(|tested| tested.run().metrics.counters.messages <= 5_000)
}

/// How it is said that a property cannot be judged of processes that live apart.
const UNSEEN_STATES: &str = "nobody sees the states of all processes together";

/// What is different from the simulation when the cluster runs in these parts.
fn differences(apart: bool, parts: impl Fn(&Scenario) -> Vec<Part>) -> Vec<String> {
    let mut different = Vec::new();
    let mut compared = 0;
    for tested in short_runs() {
        let (title, scenario, simulated) = (tested.title(), tested.scenario(), tested.run());
        let said = out_of_reach(scenario, apart);
        let of_states = scenario.protocol.invariants();
        // What only concerns the real network is no matter here, nor is what nobody sees.
        let is_no_matter =
            |said: &String| said.starts_with("links") || said.ends_with(UNSEEN_STATES);
        // Messages of several nodes arrive at one in the same instant, and the whole hangs on their order.
        let has_ties =
            apart && (title.starts_with("members") || title == "mistakes/changes-too-soon");
        // Each part looks at each moment: many small ones show as much as a few large ones.
        let is_long = apart && scenario.nodes > 12;
        if has_ties || is_long || !said.iter().all(is_no_matter) {
            continue;
        }
        let outcome = carry(scenario, parts(scenario));
        let run = conclude(scenario, outcome, None, simulated.metrics.steps);
        let mut real = run.metrics.counters.clone();
        let mut virt = simulated.metrics.counters.clone();
        // What is in flight waits elsewhere.
        (real.pending_max, virt.pending_max) = (0, 0);
        if apart && run.ended == Ended::Time {
            // Of what is still under way to a process that is down, nobody tells that it has not arrived yet.
            (real.to_crashed, virt.to_crashed) = (0, 0);
        }
        let is_seen = |subject: &String| !apart || !of_states.contains(&subject.as_str());
        let statuses = |run: &Run| -> Vec<Status> {
            let seen = run.findings.iter().filter(|one| is_seen(&one.subject));
            seen.map(|one| one.status).collect()
        };
        if statuses(&run) != statuses(simulated) || real != virt {
            different.push(format!("{title}: {:?}\n{real:?}\n{virt:?}", run.findings));
        }
        compared += 1;
    }
    assert!(compared > 100, "{compared} runs");
    different
}

#[test]
fn real_time_means_what_a_simulation_means() {
    let different = differences(false, |scenario| {
        vec![Part::whole(scenario.nodes, scenario.seed)]
    });
    assert!(different.is_empty(), "{}", different.join("\n"));
}

#[test]
fn a_cluster_in_parts_is_the_same_cluster() {
    let part = |scenario: &Scenario, node: u32| Part {
        here: BTreeSet::from([NodeId(node)]),
        base: u64::from(node) << 48,
        ..Part::whole(scenario.nodes, scenario.seed)
    };
    let parts = |scenario: &Scenario| -> Vec<Part> {
        (0..scenario.nodes)
            .map(|node| part(scenario, node))
            .collect()
    };
    let different = differences(true, parts);
    assert!(different.is_empty(), "{}", different.join("\n"));
}
