//! The kinds of run of a default search: bridged walks, walks with deadlines or attackers, and runs
//! with another workload.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use builtin::builtin_registry;
use engine::sim::{Bridge, Interleaving, RandomWalk};
use engine::trace::{TraceEvent, TraceEventKind};
use format::{FaultKind, RequestSchedule, Scenario, Sources};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::{RunOptions, evaluate};
use search::{Chaos, RandomFaults, Search, SearchPlan, SearchSeeds, search};

use super::{scenario, scenario_loader};

const PAXOS: &str = r#"expect: ["always uniform_agreement"],
    workload: [(at: 10ms, node: 0, do: Propose("a")), (at: 100ms, node: 2, do: Propose("b"))]"#;

const PLAIN_WALK: RandomWalk = RandomWalk {
    seed: 0,
    steps: 120,
    restarts: true,
    bridge: None,
    keeps_deadlines: false,
    is_even: false,
    duplicates: false,
    drops_stale_messages: false,
    keeps_workload: false,
};

fn events_of_walk(fields: &str, walk: RandomWalk) -> Vec<TraceEvent> {
    let mut walked = scenario(&format!(r#"(name: "s", {fields})"#));
    walked.environment.interleaving =
        Some(Interleaving { walk: Some(walk), ends_run: true, ..Interleaving::default() });
    let run = evaluate(&walked, RunOptions { record_all: true, ..RunOptions::default() });
    run.trace.expect("the run should be recorded").events
}

/// Returns the scenarios of the first runs of a default search.
fn searched_runs(base: &Scenario, count: u64) -> Vec<Scenario> {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let chaos = Chaos::new(base, &base.chaos);
    let search = Search { loader, scenario: base, chaos: Some(&chaos) };
    (1..=count).map(|seed| search.scenario(seed).expect("the run should be valid")).collect()
}

#[test]
fn a_bridge_restarts_before_it_turns_to_another_peer() {
    let mut turns = 0;
    for seed in 0..60 {
        let nodes = 3 + seed % 3;
        let [node, first, second] = [0, 1, 2].map(|offset| (seed / 3 + offset) % nodes);
        let bridge = Bridge { node: NodeId(node), sides: [1 << first, 1 << second], after: 0 };
        let walk = RandomWalk { seed: seed.into(), bridge: Some(bridge), ..PLAIN_WALK };
        let events = events_of_walk(&format!("nodes: {nodes}, protocol: Paxos, {PAXOS}"), walk);
        let mut received = None;
        let mut answered = None;
        for event in events.iter().filter(|event| event.node == bridge.node) {
            match event.kind {
                TraceEventKind::Recv { from, .. } if from != bridge.node => {
                    assert!(answered.is_none_or(|peer| peer == from), "seed {seed}");
                    received = Some((event.id, from));
                }
                TraceEventKind::Send { .. } => {
                    let trigger = received.filter(|(id, _)| *id == event.cause);
                    answered = trigger.map(|(_, from)| from).or(answered);
                }
                TraceEventKind::Recover(_) => turns += u32::from(answered.take().is_some()),
                _ => (),
            }
        }
    }
    assert!(turns > 100, "{turns}");
}

#[test]
fn a_walk_with_deadlines_fires_each_timer_at_the_first_step_that_is_not_early() {
    let mut shorter_waits = 0;
    for seed in 0..20 {
        let walk = RandomWalk { seed, restarts: false, keeps_deadlines: true, ..PLAIN_WALK };
        let events = events_of_walk("nodes: 3, protocol: Raft", walk);
        let mut timers = BTreeMap::new();
        for (previous, event) in [&events[0]].into_iter().chain(&events).zip(&events) {
            match event.kind {
                TraceEventKind::Arm(_, duration) => {
                    timers.insert(event.id, (event.at.after(duration), duration));
                }
                TraceEventKind::Timer(_) => {
                    let (deadline, duration) = timers[&event.cause];
                    let next_step = previous.at.after(SimDuration::from_millis(1));
                    assert_eq!(event.at, deadline.max(next_step), "seed {seed}");
                    shorter_waits += u32::from(event.at.since(previous.at) < duration);
                }
                _ => (),
            }
        }
    }
    assert!(shorter_waits > 50, "{shorter_waits}");
}

fn a_default_search_soon_finds_a_vote_that_is_not_on_disk(seeds: u64) {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let base = scenario(&format!(
        r#"(name: "s", nodes: 3, protocol: Paxos(bug: KeepsVotesInMemory), {PAXOS})"#
    ));
    for seed in 0..seeds {
        let mut plan =
            SearchPlan::new(loader, &base).with_faults(&RandomFaults::default()).unwrap();
        plan.seed = Some(seed);
        plan.seeds = SearchSeeds::unsharded(1, 500);
        plan.shrink_runs_max = None;
        assert!(search(&plan, &()).report.failed_runs > 0, "seed {seed}");
    }
}

in_both_tiers!(a_default_search_soon_finds_a_vote_that_is_not_on_disk, 3, 10);

#[test]
fn walks_have_each_byzantine_behavior_of_the_timed_runs() {
    let base = scenario(
        r#"(name: "s", nodes: 4, protocol: AuthenticatedEcho, links: Assumed(Authenticated),
        workload: [(at: 1ms, node: 0, do: Multicast("a"))], expect: ["always consistency"])"#,
    );
    let mut behaviors = [Vec::new(), Vec::new()];
    for run in searched_runs(&base, 600) {
        let seen = &mut behaviors[usize::from(run.interleaving.is_some())];
        for fault in &run.faults {
            if let FaultKind::Byzantine { behavior, .. } = &fault.kind {
                seen.extend(behavior.iter().map(discriminant));
            }
        }
    }
    let [timed, walked] = behaviors;
    assert!(timed.len() > 100 && timed.iter().all(|behavior| walked.contains(behavior)));
}

#[test]
fn another_workload_keeps_single_requests_and_the_stated_end() {
    let mut seen = BTreeSet::new();
    for seed in 0..6 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let until = rng.random_range(20..60);
        let stop = (seed % 2 == 0).then(|| until + rng.random_range(1..60));
        let base = scenario(&format!(
            r#"(name: "s", nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable), {}
            chaos: (except: [Pauses]), expect: ["always no_creation", "eventually validity within 1s"],
            workload: [(every: 9ms, count: {}, node: 0, do: Multicast("a")), (at: 1ms, node: 0, do: Multicast("b")),
                (every: 10ms, until: {until}ms, node: 1, do: Multicast("c"))])"#,
            stop.map_or(String::new(), |at| format!("stop: (at: {at}ms),")),
            rng.random_range(1..4),
        ));
        for run in searched_runs(&base, 100) {
            let schedules = Vec::from_iter(run.workload.iter().map(|entry| &entry.schedule));
            assert!(schedules.contains(&&base.workload[1].schedule), "{}", run.text());
            let checks_liveness = run.expect.iter().any(|assertion| assertion.deadline().is_some());
            assert_eq!(checks_liveness, schedules.len() == 3, "{}", run.text());
            let end = schedules.iter().find_map(|schedule| match schedule {
                RequestSchedule::Repeated { until, .. } => *until,
                RequestSchedule::Once { .. } => None,
            });
            let ends = [until, stop.unwrap_or(4 * until)].map(SimDuration::from_millis);
            assert!(end.is_none_or(|end| ends.contains(&end)), "{}", run.text());
            seen.insert((schedules.len(), end == Some(ends[1])));
        }
    }
    assert_eq!(Vec::from_iter(seen), [(1, false), (2, false), (2, true), (3, false), (3, true)]);
}

/// Progress can depend on one operation following another, as a flush follows the writes.
#[test]
fn a_run_that_checks_liveness_keeps_a_workload_of_several_operations() {
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    let mut resized = 0;
    for _ in 0..20 {
        let mut entry = |operation| {
            let millis = rng.random_range(1..50);
            let schedule = match rng.random_range(0..4) {
                0 => format!("at: {millis}ms"),
                1 => format!("every: {millis}ms, until: 100ms"),
                2 => format!(r#"rate: "{millis}0/s", count: 6"#),
                _ => format!("every: {millis}ms, count: 6"),
            };
            format!("({schedule}, node: 0, do: {operation})")
        };
        let base = scenario(&format!(
            r#"(name: "s", nodes: 3, protocol: Raft, chaos: (except: [Pauses]), stop: (at: 1s),
            expect: ["always log_agreement", "eventually no_lost_command within 1s"],
            workload: [{}, {}])"#,
            entry(r#"Append("a")"#),
            entry("Compact")
        ));
        let schedules = |run: &Scenario| {
            Vec::from_iter(run.workload.iter().map(|entry| entry.schedule.clone()))
        };
        for run in searched_runs(&base, 20).iter().filter(|run| schedules(run) != schedules(&base))
        {
            assert_eq!(run.expect.len(), 1, "{}", run.text());
            resized += 1;
        }
    }
    assert!(resized > 20, "{resized}");
}

#[test]
fn no_run_settles_while_its_messages_are_slow() {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let settled_runs = |protocol: &str, latency: &str| {
        let base = scenario(&format!(
            r#"(name: "s", nodes: 3, protocol: {protocol}, network: (latency: Uniform({latency})),
            workload: [(at: 1ms, node: 0, do: Multicast("a"))], expect: ["always no_creation"])"#
        ));
        let mut plan = SearchPlan::new(loader, &base).with_faults(&RandomFaults::NONE).unwrap();
        plan.seeds = SearchSeeds::unsharded(1, 9);
        search(&plan, &()).report.settled_runs
    };
    assert_eq!(settled_runs("AntiEntropy", "1ms, 5ms"), 7);
    assert_eq!(settled_runs("AntiEntropy", "300ms, 3s"), 0);
    assert_eq!(settled_runs("EagerMulticast", "2s, 3s"), 0);
}

#[test]
fn the_number_of_jobs_changes_no_minimized_failure() {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let base =
        scenario(&format!(r#"(name: "s", nodes: 3, protocol: Paxos(bug: IgnoresVotes), {PAXOS})"#));
    for seed in 1..=3 {
        let minimized = |jobs| {
            let mut plan = SearchPlan::new(loader, &base);
            plan.seed = Some(seed);
            plan.jobs = jobs;
            let plan = plan.with_faults(&RandomFaults::default()).unwrap();
            search(&plan, &()).minimized[0].scenario.clone()
        };
        assert_eq!(minimized(1), minimized(3));
    }
}

#[test]
fn an_until_stays_before_a_later_entry() {
    let base = scenario(
        r#"(name: "s", nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable),
        chaos: (except: [Pauses]), expect: ["always no_creation"],
        workload: [(every: 10ms, until: 30ms, node: 0, do: Multicast("a")),
            (every: 10ms, at: 50ms, until: 60ms, node: 0, do: Multicast("b"))])"#,
    );
    let mut ends = BTreeSet::new();
    for entry in searched_runs(&base, 200).iter().flat_map(|run| &run.workload) {
        if let RequestSchedule::Repeated { until, .. } = entry.schedule {
            ends.extend(until);
        }
    }
    assert_eq!(Vec::from_iter(ends), [30, 60, 90].map(SimDuration::from_millis));
}
