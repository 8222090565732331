//! Generated tests of repeated faults and overlapping crashes.

use builtin::builtin_registry;
use engine::sim::{FaultDuration, Setup, Trigger};
use engine::trace::{FaultNumber, TraceEventKind};
use format::{FaultEnd, Overrides, Sources, fault_kinds, read};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::{Run, RunOptions, Verdict};

use super::{Command, crash, ms};

/// Each kind of fault that can repeat, without its timing. `N` stands for the target.
const KINDS: &[&str] = &[
    "Crash(node: N",
    "Crash(node: N, disk: Lost, loses: All",
    "Kill(node: N",
    "CorruptFile(node: N, path: \"wal\", damage: Truncate",
    "Pause(node: N",
    "Slow(node: N, processing: Uniform(1ms, 3ms)",
    "BrownOut(node: N, factor: 4",
    "Omission(node: N, send: 0.5, receive: 0.5",
    "Eavesdrop(from: N",
    "SlowDisk(node: N, latency: 3ms",
    "LostWrites(node: N, writes: 2",
    "FullDisk(node: N, capacity: 64B",
    "FailingDisk(node: N, p: 0.3",
    "Skew(node: N, by: 50ms",
    "Drift(node: N, ppm: 200000",
    "Step(node: N, by: 50ms",
    "Partition(groups: [[0], [1, 2, 3]]",
    "OneWay(from: N, to: All",
    "Degrade(from: N, loss: 0.5, delay: 7ms",
    "Bridge(node: 1",
    "MajorityRing(",
    "Isolate(node: N",
];

const TARGETS: [&str; 3] = ["1", "[0, 2]", "Marked(\"leader_elected\")"];

/// Runs a scenario with these fields, or returns its diagnostics.
fn run_fields(fields: &str) -> Result<Run, String> {
    let mut sources = Sources::new();
    let file = sources.add("s.ron", format!("Scenario(name: \"s\", {fields})"));
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let scenario = parsed.scenario.ok_or_else(|| format!("{:?}", parsed.diagnostics))?;
    Ok(run::run(&scenario, RunOptions::default()))
}

/// Returns the time, node, kind and cause of each event. They omit the numbers of the faults.
fn events(run: &Run) -> Vec<(u64, u32, &'static str, u64)> {
    let trace = run.trace.as_ref().expect("the run should have a trace");
    assert_eq!(trace.unrecorded_events, 0);
    trace.events.iter().map(|it| (it.at.as_nanos(), it.node.0, it.kind.name(), it.cause)).collect()
}

#[test]
fn every_kind_that_can_repeat_is_generated() {
    for (name, info) in fault_kinds() {
        let can_repeat =
            !matches!(info.end, FaultEnd::Never | FaultEnd::Window | FaultEnd::Downtime);
        let is_listed = KINDS.iter().any(|kind| kind.starts_with(&format!("{name}(")));
        assert_eq!(is_listed, can_repeat, "{name}");
    }
}

/// All times are multiples of 10 ms, so that activations coincide with messages and requests.
fn repeated_fault_equals_its_activations(rounds: u64) {
    const STOP: u64 = 1_500;
    let mut rng = ChaCha8Rng::seed_from_u64(0);
    let mut compared = 0;
    let mut failures = Vec::new();
    let cases = KINDS.iter().flat_map(|kind| TARGETS.map(|target| (kind, target)));
    for (seed, (kind, target)) in (0..rounds).flat_map(|_| cases.clone()).enumerate() {
        let kind = kind.replace(": N", &format!(": {target}"));
        let first = 10 * rng.random_range(0..50_u64);
        let length = 10 * rng.random_range(1..40_u64);
        let every = length + 10 * rng.random_range(1..20_u64);
        let mut until = u64::MAX;
        let mut count = usize::MAX;
        let mut limits = String::new();
        if rng.random() {
            until = first + 10 * rng.random_range(1..200_u64);
            limits += &format!("until: {until}ms, ");
        }
        if rng.random() {
            count = rng.random_range(1..8);
            limits += &format!("count: {count}");
        }
        let is_instant = kind.starts_with("Step") || kind.starts_with("CorruptFile");
        let fault = |at: u64, length: u64, rest: &str| {
            let length = if is_instant { String::new() } else { format!("for: {length}ms, ") };
            format!("{kind}, at: {at}ms, {length}{rest})").replace("(, ", "(")
        };
        let repeated = fault(first, length, &format!("every: {every}ms, {limits}"));
        let starts = (0..).map(|n| first + n * every).take(count);
        let starts = starts.take_while(|at| *at < until && *at <= STOP);
        let listed = Vec::from_iter(starts.map(|at| fault(at, length.min(until - at), "")));
        let run_with = |faults: &str| {
            run_fields(&format!(
                r#"seed: {seed}, nodes: 4, protocol: Raft, network: (latency: 10ms),
                workload: [(every: 50ms, count: 30, node: 0, do: Append("x"))], faults: [{faults}],
                expect: ["messages >= 0"], stop: (at: {STOP}ms)"#
            ))
        };
        match (run_with(&repeated), run_with(&listed.join(", "))) {
            (Ok(left), Ok(right)) if events(&left) == events(&right) => compared += 1,
            // Raft has no files and no application, and some kinds take no marked target.
            (Err(_), Err(_)) => (),
            _ => failures.push(format!("seed {seed}: {repeated}")),
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(compared >= 55 * rounds, "only {compared} series were compared");
}

in_both_tiers!(repeated_fault_equals_its_activations, 2, 40);

fn downtime_is_the_union_of_the_crashes(cases: u64) {
    const END: u64 = 40;
    for seed in 0..cases {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut faults = Vec::new();
        // Whether a crash covers each millisecond, and whether one that loses the disk does.
        let mut covered = Vec::from_iter((0..END).map(|_| (false, false)));
        for number in 0..rng.random_range(1..=4) {
            let start = rng.random_range(2..20);
            let is_permanent = rng.random_range(0..5) == 0;
            let end = if is_permanent { END } else { start + rng.random_range(1..12) };
            let disk_lost = rng.random_range(0..4) == 0;
            let duration =
                if is_permanent { FaultDuration::Forever } else { FaultDuration::Until(ms(end)) };
            let mut fault = crash(Trigger::At(ms(start)), duration, disk_lost);
            fault.number = FaultNumber(number);
            faults.push(fault);
            for (_, state) in (0..).zip(&mut covered).filter(|(at, _)| (start..end).contains(at)) {
                *state = (true, state.1 || disk_lost);
            }
        }
        let mut expected = Vec::new();
        let mut boots = Vec::new();
        let mut disk = "[7]";
        for (at, pair) in (1..).zip(covered.windows(2)) {
            if pair[0].1 {
                disk = "[]";
            }
            match (pair[0].0, pair[1].0) {
                (false, true) => expected.push((at, "crash")),
                (true, false) => {
                    expected.push((at, "recover"));
                    boots.push(format!("{at}.000 n1 incarnation {} with {disk}", boots.len() + 2));
                }
                _ => (),
            }
        }
        let (mut output, outcome) =
            super::run(Setup::new(2, 0), faults, &[(0, 1, Command::Write(7))]);
        let trace = outcome.trace.expect("the run should have a trace");
        let changes = trace.events.iter().filter(|event| {
            matches!(event.kind, TraceEventKind::Crash(_) | TraceEventKind::Recover(_))
        });
        let actual = changes.map(|event| (event.at.as_nanos() / 1_000_000, event.kind.name()));
        assert_eq!(Vec::from_iter(actual), expected, "seed {seed}");
        output.retain(|line| line.contains("incarnation"));
        assert_eq!(output, boots, "seed {seed}");
    }
}

in_both_tiers!(downtime_is_the_union_of_the_crashes, 500, 20_000);

#[test]
fn a_crash_that_prolongs_an_outage_extends_deadlines() {
    let run = run_fields(
        r#"nodes: 3, protocol: Raft, workload: [(at: 1500ms, node: 0, do: Append("x"))],
        faults: [Crash(node: [1, 2], at: 1s, for: 1s), Crash(node: 1..=2, at: 1900ms, for: 5s)],
        expect: ["eventually no_lost_command within 2s"], stop: (at: 12s, when: Never)"#,
    );
    let run = run.expect("the scenario should be valid");
    assert_eq!(run.verdict, Verdict::Pass);
    assert_eq!(run.faults.last().map(|it| it.fired), Some(2));
}

/// The message is delivered at 1.1 s, long before its deadline, so no stop time gives a failure.
#[test]
fn a_system_that_waits_for_a_healing_is_not_idle() {
    for repetition in ["", "every: 2s", "every: 2s, count: 3", "every: 2s, until: 9s"] {
        for stop in [500, 1_000, 1_500, 2_500] {
            let run = run_fields(&format!(
                r#"nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable),
                workload: [(at: 1ms, node: 0, do: Multicast("a"))],
                faults: [Isolate(node: 1, at: 0s, for: 1100ms, {repetition})],
                expect: ["eventually validity within 10s"], stop: (at: {stop}ms)"#
            ));
            let verdict = run.expect("the scenario should be valid").verdict;
            assert_ne!(verdict, Verdict::Fail, "{repetition}, {stop}");
        }
    }
}

#[test]
fn random_groups_of_a_partition_are_disjoint() {
    let pairs = ["Random(count: 2)", "Random(fraction: 0.34)", "[1, 4]"];
    for seed in 0..30 {
        let mut groups = pairs;
        groups.rotate_left(seed % 3);
        let text = format!(
            r#"(name: "s", seed: {seed}, nodes: 6, protocol: EagerMulticast,
            faults: [Partition(groups: [{}], at: 1ms)])"#,
            groups.join(", ")
        );
        let mut sources = Sources::new();
        let file = sources.add("s.ron", text);
        let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
        let fault = run::with_sampled_nodes(&parsed.scenario.unwrap(), 0);
        let format::FaultKind::Partition { groups } = fault else { unreachable!() };
        let mut nodes =
            Vec::from_iter(groups.iter().flat_map(|it| it.resolve(6, || unreachable!())));
        nodes.sort();
        assert!(nodes.iter().map(|it| it.0).eq(0..6), "seed {seed}: {groups:?}");
    }
    for (groups, is_valid) in [
        ("All, Random(count: 1)", false),
        ("[0, 1], Random(count: 1, except: [2])", false),
        ("Random(fraction: 0.9), Random(count: 2)", false),
        ("Random(count: 2), Random(count: 1, except: [0, 1])", false),
        ("Random(count: 1, except: [0, 1]), Random(count: 2)", true),
        ("Random(count: 2, except: [2]), Random(count: 1, except: [0, 1])", true),
        ("Random(fraction: 0.5), Random(fraction: 0.5)", true),
    ] {
        let result = run_fields(&format!(
            "nodes: 3, protocol: EagerMulticast, faults: [Partition(groups: [{groups}], at: 1ms)]"
        ));
        assert_eq!(result.is_ok(), is_valid, "{groups}");
    }
}
