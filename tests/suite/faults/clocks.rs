//! The clocks of a node that restarts, in runs, searches and explorations.

use std::collections::BTreeSet;

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use format::{FaultFamily, FaultKind, Scenario};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::testing::parse;
use run::{RunOptions, evaluate};
use search::{Chaos, Search};

use super::*;
use crate::search::scenario_loader;

#[test]
fn only_a_crash_restarts_the_monotonic_clock() {
    for seed in 0..100 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let skew: i64 = rng.random_range(-50..50);
        let effect = FaultEffect::ClockSkew { offset: skew * 1_000_000 };
        let mut faults = vec![fault(Trigger::Start, effect, FaultDuration::Forever)];
        let mut requests = Vec::new();
        let mut expected = Vec::new();
        let mut now = 0;
        let mut booted_at = 0;
        for _ in 0..3 {
            let is_crash = rng.random_bool(0.6);
            let effect = if is_crash { FaultEffect::crash(false) } else { FaultEffect::Kill };
            let start = now + rng.random_range(1..100);
            let length = rng.random_range(1..100);
            faults.push(fault(Trigger::At(ms(start)), effect, FaultDuration::For(ms(length))));
            if is_crash {
                booted_at = start + length;
            }
            now = start + length + rng.random_range(1..100);
            requests.push((now, 1, Command::ReadClocks));
            expected.push(format!("{}/{}", now.cast_signed() + skew, now - booted_at));
        }
        let (output, _) = run(Setup::new(2, 0), faults, &requests);
        let readings = output.iter().filter_map(|it| it.split(' ').find(|it| it.contains('/')));
        assert_eq!(Vec::from_iter(readings), expected, "seed {seed}: {output:?}");
    }
}

#[test]
fn synchronous_rounds_stay_aligned_after_a_restart() {
    for seed in 0..20 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let protocol = ["AntiEntropy", "RumorMongering"].choose(rng).expect("there are options");
        let downtime = rng.random_range(1..300);
        let text = format!(
            r#"(name: "s", nodes: 3, protocol: {protocol}(every: 100ms), stop: (at: 1s),
            faults: [Crash(node: 1, at: 5ms, for: {downtime}ms)],
            workload: [(at: 350ms, node: 1, do: Multicast("a"))])"#
        );
        let options = RunOptions { record_all: true, ..RunOptions::default() };
        let trace = evaluate(&parse(builtin_registry(), &text), options).trace;
        let events = trace.iter().flat_map(|it| &it.events);
        let rounds =
            events.filter(|it| it.node == NodeId(1) && matches!(it.kind, TraceEventKind::Timer(_)));
        let phases = BTreeSet::from_iter(rounds.map(|it| it.at.as_nanos() % ms(100).as_nanos()));
        assert_eq!(phases, BTreeSet::from([0]), "{text}");
    }
}

/// Returns the walks among the first runs of a search.
fn walks(families: &[FaultFamily], seeds: u64) -> Vec<Scenario> {
    let text = r#"(name: "s", nodes: 3, protocol: RetryRpc, expect: ["always at_most_once_effect"],
        workload: [(at: 1ms, node: 1, do: Call(Add(1)))])"#;
    let scenario = &parse(builtin_registry(), text);
    let sources = format::Sources::new();
    let chaos = Chaos::for_families(scenario, families, None);
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let search = Search { loader, scenario, chaos: Some(&chaos) };
    let runs = (0..seeds).filter_map(|it| search.scenario(it));
    runs.filter(|it| it.interleaving.is_some()).collect()
}

fn some_walks_have_skewed_clocks_if_the_family_is_selected(seeds: u64) {
    use FaultFamily::{Clocks, Delays, Losses, Pauses, Restarts};
    let is_skewed = |walk: &&Scenario| {
        walk.faults
            .iter()
            .any(|it| matches!(it.kind, FaultKind::Skew { .. }) && it.trigger.is_none())
    };
    let with_clocks = walks(&[Clocks, Delays, Losses, Pauses, Restarts], seeds);
    let skewed = with_clocks.iter().filter(is_skewed).count();
    assert!(0 < skewed && skewed < with_clocks.len(), "{skewed} of {}", with_clocks.len());
    let without_clocks = walks(&[Delays, Losses, Pauses, Restarts], seeds);
    assert!(!without_clocks.is_empty() && !without_clocks.iter().any(|it| is_skewed(&it)));
}

in_both_tiers!(some_walks_have_skewed_clocks_if_the_family_is_selected, 60, 300);

/// A reply is lost, and its leader crashes. The clocks differ by more than the lifetime of a key.
#[test]
fn a_new_leader_with_another_clock_expires_no_recent_key() {
    for seed in 0..10 {
        let text = format!(
            r#"(name: "s", seed: {seed}, nodes: 4, protocol: ReplicatedService(retries: 1000),
            network: (latency: Uniform(min: 1ms, max: 5ms)), stop: (at: 6s),
            workload: [(every: 450ms, at: 1500ms, count: 2, node: 3, do: Call(Add))],
            faults: [Skew(node: 1, by: 100s), Skew(node: 2, by: 200s),
                OneWay(from: 0..=2, to: 3, at: 1900ms, for: 1s),
                Crash(node: Marked("leader_elected"), at: 2s)])"#
        );
        let scenario = run::testing::parse(builtin::builtin_registry(), &text);
        let run = run::evaluate(&scenario, run::RunOptions::default());
        assert!(run.marks.get("key_expired").is_none_or(|it| it.count == 0), "{text}");
    }
}
