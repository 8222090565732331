//! The rules of interleavings, random walks, twins and budgets, on generated runs.

use builtin::builtin_registry;
use engine::sim::{Interleaving, InterleavingStep, StepAction, recorded_steps};
use engine::trace::TraceEventKind;
use format::{FaultFamily, Scenario, Sources};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::report::{Level, Note, RunReport};
use run::testing::parse;
use run::{Run, RunOptions, Verdict, evaluate};
use search::{Chaos, RandomFaults, Search, SearchPlan, search};

use crate::search::scenario_loader;

/// Protocols with timers, disks, random choices, link layers and closed loops.
const SYSTEMS: [&str; 5] = [
    r#"nodes: 3, protocol: Raft, workload: [(every: "90ms", count: 4, node: 0, do: Append("x"))],
    expect: ["always log_agreement"]"#,
    r#"nodes: 3, protocol: Paxos, workload: [(at: "1ms", node: [0, 2], do: Propose("x"))],
    expect: ["always uniform_agreement"]"#,
    r#"nodes: 4, protocol: FifoMulticast, links: Assumed(Fifo),
    workload: [(every: "2ms", count: 3, node: [0, 1], do: Multicast("x"))], expect: ["always fifo_order"]"#,
    r#"nodes: 2, protocol: RetryRpc, workload: [(clients: 2, count: 5, node: 1, do: Call(Deposit("a", 1)))],
    expect: ["always at_most_once_effect"]"#,
    r#"nodes: 4, protocol: Bracha, workload: [(at: "1ms", node: [0, 1], do: Multicast("x"))],
    expect: ["always consistency"]"#,
];

fn scenario(fields: &str) -> Scenario {
    parse(builtin_registry(), &format!(r#"(name: "s", {fields})"#))
}

fn record(scenario: &Scenario) -> Run {
    evaluate(scenario, RunOptions { record_all: true, record_types: true, ..RunOptions::default() })
}

fn notes(fields: &str) -> Vec<Note> {
    let text = format!(r#"(name: "s", {fields})"#);
    let scenario = parse(builtin_registry(), &text);
    let mut sources = Sources::new();
    sources.add("s.ron", text);
    RunReport::new(&sources, &scenario, &record(&scenario)).notes
}

/// Returns the outputs and the received messages of a run, in order.
fn behavior(run: &Run) -> Vec<(NodeId, &str)> {
    let trace = run.trace.as_ref().expect("the run should be recorded");
    let events = trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Deliver(text) | TraceEventKind::Recv { text, .. } => {
            Some((event.node, trace.string(text)))
        }
        _ => None,
    });
    events.collect()
}

in_both_tiers!(the_recorded_steps_of_a_run_repeat_it, 10, 1_000);

fn the_recorded_steps_of_a_run_repeat_it(cases: u64) {
    for (seed, system) in (0..cases).zip(SYSTEMS.into_iter().cycle()) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let loss = if system.contains("Assumed") { "" } else { "loss: 0.2, duplicate: 0.2," };
        let faults = format!(
            r#"Crash(node: 0, when: AfterSends({}), for: "{}ms", loses: 1),
            Crash(node: 1, at: "{}ms", for: "5ms"), Pause(node: 1, at: "{}ms", for: "40ms")"#,
            rng.random_range(1..12),
            rng.random_range(1..50),
            rng.random_range(1..400),
            rng.random_range(1..400),
        );
        let fields = format!(
            r#"{system}, seed: {seed}, stop: (at: "600ms", when: Never),
            network: ({loss} latency: Uniform(min: "1ms", max: "9ms"))"#
        );
        let original = record(&scenario(&format!("{fields}, faults: [{faults}]")));
        let steps = recorded_steps(
            original.trace.as_ref().expect("the run should be recorded"),
            u64::MAX,
            &|_| false,
        );
        // The steps pass through their syntax, so that only their texts identify the messages.
        let steps = steps.iter().map(|it| it.to_string().parse().expect("a step should parse"));
        let mut listed = scenario(&fields);
        listed.environment.interleaving = Some(Interleaving {
            steps: steps.collect(),
            ends_run: true,
            ..Interleaving::default()
        });
        let repeated = record(&listed);
        assert_eq!(behavior(&repeated), behavior(&original), "{fields}, faults: [{faults}]");
    }
}

#[test]
fn no_step_overtakes_loses_or_duplicates_a_message_on_an_assumed_fifo_link() {
    for seed in 0..200 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let requests = (1..=3).map(|it| format!(r#"request 0: Multicast "x {it}""#));
        let others = (0..6).map(|_| {
            let action = ["deliver", "deliver", "drop", "duplicate"][rng.random_range(0..4)];
            format!(r#"{action} 0->1: "x {}""#, rng.random_range(1..=3))
        });
        let steps = Vec::from_iter(requests.chain(others));
        let run = record(&scenario(&format!(
            r#"nodes: 2, protocol: BestEffortMulticast, links: Assumed(Fifo), interleaving: (steps: {steps:?}),
            workload: [(at: "0s", node: 0, do: Multicast("x 1")), (at: "0s", node: 0, do: Multicast("x 2")),
                (at: "0s", node: 0, do: Multicast("x 3"))]"#
        )));
        let outputs = behavior(&run).into_iter().filter(|it| it.0.0 == 1 && it.1.ends_with("n0"));
        let expected = Vec::from_iter((1..=3).map(|it| format!(r#""x {it}" from n0"#)));
        assert_eq!(Vec::from_iter(outputs.map(|it| it.1)), expected, "{steps:?}");
    }
}

/// A timer that was set earlier and is not longer expires first, whatever the delays.
#[test]
fn a_walk_keeps_the_order_of_the_timers_of_a_node() {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let base = scenario(&format!(r#"{}, stop: (at: "1s")"#, SYSTEMS[3]));
    let chaos = Chaos::for_families(&base, &[FaultFamily::Delays, FaultFamily::Pauses], None);
    let search = Search { loader, scenario: &base, chaos: Some(&chaos) };
    let mut overtaking_chances = 0;
    for listed in (1..40).filter_map(|it| search.scenario(it)) {
        let run = record(&listed);
        let trace = run.trace.as_ref().expect("the run should be recorded");
        let steps_end = run.interleaving.last_event.unwrap_or_default();
        let mut armed: Vec<((NodeId, &str), SimDuration)> = Vec::new();
        for event in trace.events.iter().take_while(|it| it.id <= steps_end) {
            let (TraceEventKind::Arm(text, _)
            | TraceEventKind::Disarm(text)
            | TraceEventKind::Timer(text)) = event.kind
            else {
                continue;
            };
            let timer = (event.node, trace.string(text));
            if let Some(position) = armed.iter().position(|(it, _)| *it == timer) {
                let (_, duration) = armed.remove(position);
                if let TraceEventKind::Timer(_) = event.kind {
                    let mut earlier = armed[..position].iter();
                    assert!(earlier.all(|(it, other)| it.0 != event.node || *other > duration));
                    overtaking_chances += armed.len();
                }
            }
            if let TraceEventKind::Arm(_, duration) = event.kind {
                armed.push((timer, duration));
            }
        }
    }
    assert!(overtaking_chances > 10);
}

#[test]
fn a_report_counts_the_skipped_steps() {
    let steps = ["fire 0: election", "deliver 1->2: PreVote", "restart 1", "deliver 0->1: PreVote"];
    let notes = notes(&format!(
        r#"nodes: 3, protocol: Raft, interleaving: (steps: {steps:?}), stop: (at: "1s", when: Never)"#
    ));
    let first = steps[1].to_owned();
    assert_eq!(notes, [Note::SkippedSteps { skipped: 2, steps: 4, number: 2, first }]);
}

#[test]
fn a_held_message_is_a_warning_only_if_the_protocol_assumes_bounded_delays() {
    let level = |protocol: &str, steps: &[&str]| {
        let notes = notes(&format!(
            r#"nodes: 3, protocol: {protocol}, interleaving: (steps: {steps:?}), stop: (at: "5s", when: Never)"#
        ));
        notes.iter().find(|it| matches!(it, Note::HeldMessage { .. })).map(Note::level)
    };
    assert_eq!(level("Raft", &["fire 0: election"]), None);
    assert_eq!(level("Raft", &["fire 0: election", "fire 1: election"]), Some(Level::Note));
    assert_eq!(level("PerfectDetector", &["fire 0: end"; 3]), Some(Level::Warning));
}

/// Each side delivers its twin's message exactly if it has a quorum together with that twin.
#[test]
fn twins_break_consistency_exactly_if_both_sides_have_a_quorum() {
    for protocol in ["AuthenticatedEcho", "SignedEcho"] {
        for (quorum, split) in (2..=4).flat_map(|quorum| (1..=3).map(move |it| (quorum, it))) {
            let run = record(&scenario(&format!(
                r#"nodes: 5, protocol: {protocol}(f: 1, quorum: {quorum}), links: Assumed(Authenticated),
                workload: [(at: "0s", node: 0, do: Multicast("a")), (at: "0s", node: 0, do: Multicast("b"))],
                faults: [Byzantine(node: 0, behavior: [Twins(first: 1..={split}, second: {}..=4)])],
                expect: ["always consistency"]"#,
                split + 1
            )));
            let has_two_quorums = split.min(4 - split) + 1 >= quorum;
            assert_eq!(
                run.verdict == Verdict::Fail,
                has_two_quorums,
                "{protocol} {quorum} {split}"
            );
        }
    }
}

/// A shrinker that stopped the run at its violation would leave a fix undecided.
#[test]
#[ignore = "slow: searches and shrinks several bugs"]
fn a_minimized_failure_passes_with_the_corrected_protocol() {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let base = scenario(
        r#"nodes: 3, protocol: Paxos(bug: IgnoresVotes), expect: ["always uniform_agreement"],
        workload: [(at: "10ms", node: 0, do: Propose("a")), (at: "100ms", node: 2, do: Propose("b"))]"#,
    );
    for seed in 0..3 {
        let faults = RandomFaults::default();
        let mut plan = SearchPlan::new(loader, &base).with_faults(&faults).unwrap();
        plan.seed = Some(seed);
        let text = search(&plan, &()).minimized.remove(0).scenario;
        let steps = parse(builtin_registry(), &text).environment.interleaving.unwrap().steps;
        let is_needless = |it: &InterleavingStep| it.crashes() || it.action == StepAction::Restart;
        assert!(steps.len() <= 25 && !steps.iter().any(is_needless), "{text}");
        let fixed = parse(builtin_registry(), &text.replace("(bug: IgnoresVotes)", ""));
        assert_eq!(record(&fixed).verdict, Verdict::Pass, "{text}");
    }
}

/// A bug can need a fault long after the last output, for example after a garbage collection.
#[test]
fn only_the_full_runs_of_a_scenario_that_settles_have_late_faults() {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let base = scenario(
        r#"nodes: 2, protocol: AntiEntropy, expect: ["always no_duplication"],
        workload: [(at: "1ms", node: 0, do: Multicast("a"))]"#,
    );
    let families = Some(vec![FaultFamily::Crashes]);
    let faults = RandomFaults { families, ..RandomFaults::default() };
    let plan = SearchPlan::new(loader, &base).with_faults(&faults).unwrap();
    let has_late_fault = |run: &u64| {
        let faults = &plan.scenario_of(*run).unwrap().environment.faults;
        faults.iter().any(|it| it.earliest_start() > kernel::time::SimDuration::from_secs(10))
    };
    let late = Vec::from_iter((2..=200).filter(has_late_fault));
    let is_full =
        |run: &u64| std::ptr::eq(plan.source(*run).chaos.unwrap(), plan.runs().chaos.unwrap());
    assert_eq!((2..=200).filter(is_full).count(), 25);
    assert!(!late.is_empty() && late.iter().all(is_full));
}

#[test]
fn the_default_number_of_runs_falls_with_their_work() {
    let sources = Sources::new();
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let runs = |seconds: u32| {
        let scenario = scenario(&format!(
            r#"nodes: 3, protocol: Raft, stop: (at: "{seconds}s", when: Never)"#
        ));
        SearchPlan::new(loader, &scenario).default_seeds().count()
    };
    assert!((5..=20).contains(&(runs(2) / runs(20))), "{} and {}", runs(2), runs(20));
    assert_eq!(runs(2), runs(2));
}
