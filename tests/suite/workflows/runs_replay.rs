//! Law 7: a run can be replayed from its steps, with the same outputs and no skipped step, wherever
//! a search may convert it to an interleaving.
//!
//! A search does not convert the runs of a protocol that assumes bounded delays or accurate clocks.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use builtin::builtin_registry;
use engine::trace::{Trace, TraceEventKind};
use format::{FaultFamily, Overrides, Scenario, Sources, read};
use kernel::id::NodeId;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::{Run, RunOptions, evaluate};
use search::{Chaos, Search, SearchSeeds, Trial, as_interleavings};

use super::{Outcome, Tier, check_law};
use crate::golden::{files, library_dir};
use crate::library::with_seed;
use crate::search::scenario_loader;

/// The number of events of a timed run that are replayed.
const EVENTS: u64 = 3_000;

fn holds(tier: Tier) {
    check_law(tier, |input, _| {
        let Some(base) = input.scenario().filter(|it| it.timing_assumption().is_none()) else {
            return Ok(Outcome::Exempt);
        };
        replays(&base, if tier == Tier::Regular { 6 } else { 30 })?;
        Ok(Outcome::Held)
    });
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);

/// No template has closed-loop clients.
fn holds_for_closed_loops(runs: u64) {
    for clients in ["clients: 1", "clients: 3, think: Exponential(mean: 5ms)"] {
        let text = format!(
            r#"(name: "s", nodes: 3, protocol: RetryRpc, stop: (at: 1s),
            workload: [({clients}, count: 12, node: [1, 2], do: Call(Deposit("a", 1)))],
            expect: ["always at_most_once_effect", "eventually quiescent within 20s"])"#
        );
        let result = replays(&run::testing::parse(builtin_registry(), &text), runs);
        result.unwrap_or_else(|reason| panic!("{reason}"));
    }
}

in_both_tiers!(holds_for_closed_loops, 40, 1_000);

/// The links that a walk assumes must also lose nothing after the walk.
#[test]
fn holds_on_a_lossy_network() {
    let text = r#"(name: "s", nodes: 4, protocol: Bracha, network: (loss: 0.3),
        workload: [(every: 5ms, count: 8, node: 0, do: Multicast("m"))], expect: ["eventually validity within 9s"])"#;
    replays(&run::testing::parse(builtin_registry(), text), 10).unwrap_or_else(|it| panic!("{it}"));
}

#[test]
fn holds_for_a_crash_after_a_slow_write() {
    for effects in 1..15 {
        let text = format!(
            r#"(name: "s", nodes: 2, protocol: RetryRpc,
            workload: [(every: 20ms, count: 4, node: 1, do: Call(Deposit("a", 1)))],
            faults: [SlowDisk(0, Fixed(3ms)), Crash(0, when: AfterEffects({effects}), for: 5ms)])"#
        );
        let scenario = run::testing::parse(builtin_registry(), &text);
        assert_eq!(replays_timed_run(&scenario), Ok(()), "{text}");
    }
}

/// Upgrades and crashes that lose the disk stay in the scenario, next to the steps.
fn holds_for_downtimes_that_stay(cases: u64) {
    let systems = [
        r#"protocol: LoggedLink, workload: [(every: 9ms, count: 9, node: 1, do: Send(0, "m"))]"#,
        r#"protocol: RetryRpc, workload: [(every: 9ms, count: 9, node: 1, do: Call(Deposit("a", 1)))]"#,
        "protocol: Swim",
    ];
    let stops = ["Upgrade(node: 0,", "Crash(node: 0, disk: Lost,"];
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for _ in 0..cases {
        let system = systems[rng.random_range(0..systems.len())];
        let stop = stops[rng.random_range(0..stops.len())];
        let [first, second, short, long] = [(); 4].map(|()| 10 * rng.random_range(1..9));
        let text = format!(
            r#"(name: "s", nodes: 3, {system}, stop: (at: 3s), faults: [
            {stop} at: {first}ms, for: {short}ms), Crash(node: 0, at: {second}ms, for: {long}ms)])"#
        );
        let scenario = run::testing::parse(builtin_registry(), &text);
        assert_eq!(replays_timed_run(&scenario), Ok(()), "{text}");
    }
}

in_both_tiers!(holds_for_downtimes_that_stay, 60, 3_000);

/// A step restarts a node only when the scenario's own faults would let it run.
#[test]
fn no_step_shortens_the_downtime_of_a_fault() {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    let boots = |text: &str| {
        let run = record(&run::testing::parse(builtin_registry(), text));
        let events = trace(&run).events.iter();
        let boots = events
            .filter(|it| matches!(it.kind, TraceEventKind::Recover(_) | TraceEventKind::Join(_)));
        Vec::from_iter(boots.map(|it| it.at))
    };
    for _ in 0..100 {
        let [upgrade, crash, leave, absence, step] = [(); 5].map(|()| rng.random_range(1..200));
        let join = leave + absence;
        let length = ["", ", for: 30ms"].choose(rng).unwrap();
        let fields = format!(
            "name: \"s\", nodes: 2, protocol: Swim, stop: (at: 1s), faults: [
            Upgrade(node: 0, at: {upgrade}ms, for: 100ms), Crash(node: 0, at: {crash}ms{length}),
            Leave(node: 0, at: {leave}ms), Join(node: 0, at: {join}ms)]"
        );
        let listed = format!(r#"({fields}, interleaving: (steps: ["restart 0 at {step}ms"]))"#);
        assert_eq!(boots(&listed), boots(&format!("({fields})")), "{listed}");
    }
}

/// These scenarios combine the protocols with other links and settings.
#[test]
#[ignore = "slow: hundreds of scenarios"]
fn holds_for_the_chaos_library() {
    let mut failures = Vec::new();
    for path in files().iter().filter(|it| it.starts_with(library_dir().join("chaos"))) {
        let mut sources = Sources::new();
        let text = std::fs::read_to_string(path).unwrap();
        let file = sources.add(path.display().to_string(), text);
        let variants =
            read(&sources, file, &Overrides::default(), builtin_registry().entries()).variants;
        for variant in variants.iter().map(|it| Some(it.name.as_str())).chain([None]) {
            let scenario = with_seed(path, variant, 0);
            if scenario.timing_assumption().is_none() {
                failures.extend(replays(&scenario, 60).err());
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn replays(base: &Scenario, runs: u64) -> Result<(), String> {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let chaos = Chaos::for_families(base, &FaultFamily::ALL.map(|it| it.1), None);
    let search = Search { loader, scenario: base, chaos: Some(&chaos) };
    let mut trials = Vec::new();
    search.run(&SearchSeeds::unsharded(1, runs), 1, &|| ControlFlow::Continue(()), &mut |trial| {
        trials.push(trial);
        ControlFlow::Continue(())
    });
    for trial in trials {
        let scenario = search.scenario(trial.seed).ok_or("the run should be valid")?;
        let result = match scenario.interleaving {
            Some(_) => replays_walk(&scenario, &trial),
            None => replays_timed_run(&scenario),
        };
        result.map_err(|reason| format!("run {}: {reason}\n{}", trial.seed, scenario.text()))?;
    }
    Ok(())
}

/// A walk and its listed steps even have the same events.
fn replays_walk(listed: &Scenario, walk: &Trial) -> Result<(), String> {
    let run = record(listed);
    takes_every_step(listed, &run)?;
    if run.fingerprint != walk.fingerprint && !walk.is_cut_short {
        return Err(format!(
            "the walk has {} events, and its steps {}",
            walk.events, run.metrics.events
        ));
    }
    Ok(())
}

fn replays_timed_run(scenario: &Scenario) -> Result<(), String> {
    let mut shortened = scenario.clone();
    shortened.environment.stop.events = EVENTS;
    let original = record(&shortened);
    let mut reasons = Vec::new();
    for listed in as_interleavings(scenario, trace(&original), u64::MAX) {
        match repeats(&listed, &original) {
            Ok(()) => return Ok(()),
            Err(reason) => reasons.push(reason),
        }
    }
    Err(reasons.join("\n"))
}

fn repeats(listed: &Scenario, original: &Run) -> Result<(), String> {
    // The steps pass through their syntax, so that only their texts identify the messages.
    let mut listed = listed.edited(|_| ()).map_err(|it| it.to_string())?;
    listed.environment.interleaving.iter_mut().for_each(|it| it.ends_run = true);
    // The original can have waited for its faults beyond the default end.
    let end = kernel::time::SimDuration::from_nanos(original.metrics.virtual_time_ns);
    listed.environment.stop.at = listed.stop.at.max(end);
    let repeated = record(&listed);
    takes_every_step(&listed, &repeated)?;
    let repeated = outputs(trace(&repeated));
    // The last loopbacks and disk writes complete only in the replay.
    for (node, expected) in outputs(trace(original)) {
        if !repeated.get(&node).is_some_and(|it| it.starts_with(&expected)) {
            return Err(format!(
                "{node} outputs {:?} instead of {expected:?}",
                repeated.get(&node)
            ));
        }
    }
    Ok(())
}

fn takes_every_step(listed: &Scenario, run: &Run) -> Result<(), String> {
    let steps = &listed.interleaving.as_ref().expect("the scenario should have steps").steps;
    let skipped = run.interleaving.skipped.first().map(|it| (*it, "nothing"));
    let changed =
        run.interleaving.changed.first().map(|(position, text)| (*position, text.as_str()));
    match skipped.into_iter().chain(changed).min() {
        Some((position, taken)) => Err(format!("`{}` takes {taken}", steps[position])),
        None => Ok(()),
    }
}

fn record(scenario: &Scenario) -> Run {
    evaluate(scenario, RunOptions { record_all: true, record_types: true, ..RunOptions::default() })
}

fn trace(run: &Run) -> &Trace {
    run.trace.as_ref().expect("the run should be recorded")
}

fn outputs(trace: &Trace) -> BTreeMap<NodeId, Vec<&str>> {
    let mut outputs: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for event in &trace.events {
        if let TraceEventKind::Deliver(text) = event.kind {
            outputs.entry(event.node).or_default().push(trace.string(text));
        }
    }
    outputs
}
