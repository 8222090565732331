//! The search finds violations, and shrinking produces a small scenario with the same failure.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use scenarios::format::{Overrides, RegistryEntry, Scenario, Sources, read};
use scenarios::run::{RunOptions, run};
use scenarios::search::{Chaos, Failure, FaultFamily, ScenarioLoader, Search, SearchSeeds, shrink};
use shipped::shipped;

pub fn surroundings<'s>(
    sources: &'s Sources,
    registry: &'s [&'s dyn RegistryEntry],
) -> ScenarioLoader<'s> {
    ScenarioLoader {
        sources,
        path: "",
        registry,
    }
}

fn scenario(text: &str) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("", text);
    let reading = read(&sources, file, &Overrides::default(), shipped().entries());
    let problems = reading.diagnostics;
    reading.scenario.unwrap_or_else(|| panic!("{problems:?}"))
}

/// Never cancels the work.
pub const fn on() -> ControlFlow<()> {
    ControlFlow::Continue(())
}

/// Searches a cluster that multicasts twice. Returns the first failure that `chaos` finds and the number of failed
/// runs.
fn hunted(protocol: &str, families: &[FaultFamily], jobs: usize) -> (Option<(u64, Failure)>, u64) {
    let sources = Sources::new();
    let scenario = scenario(&format!(
        "(name: \"s\", nodes: 5, protocol: {protocol}, expect: [\"eventually agreement within 1s\", \"always no_duplication\"],
          workload: [(at: \"0s\", node: 0, do: Multicast(\"a\")), (at: \"5ms\", node: 1, do: Multicast(\"b\"))])"
    ));
    let chaos = Chaos::of(&scenario, families, None);
    let hunt = Search {
        loader: surroundings(&sources, shipped().entries()),
        scenario: &scenario,
        chaos: Some(&chaos),
        requested: &[],
    };
    let (mut first, mut failed) = (None, 0);
    hunt.run(SearchSeeds::all(1, 200), jobs, &on, &mut |tried| {
        failed += u64::from(!tried.failures.is_empty());
        let found = tried.failures.into_iter().next();
        first = first.take().or(found.map(|failure| (tried.seed, failure)));
        ControlFlow::Continue(())
    });
    (first, failed)
}

/// Best-effort broadcast guarantees nothing if the sender crashes, but eager reliable broadcast does (CGR 3.2, 3.3).
#[test]
fn crashes_break_best_effort_and_not_eager_multicast() {
    let (found, failed) = hunted("BestEffortMulticast", &[FaultFamily::Crashes], 2);
    let (_, failure) = found.clone().expect("some crash falls between two copies");
    assert_eq!(failure.property, "agreement");
    // The result does not depend on the number of cores.
    assert_eq!(
        hunted("BestEffortMulticast", &[FaultFamily::Crashes], 1),
        (found, failed)
    );
    let all = FaultFamily::ALL.map(|(_, family)| family);
    assert_eq!(hunted("EagerMulticast", &all, 2), (None, 0));
}

/// Returns how many of 300 runs fail with one class of faults and the given limit on faulty nodes.
fn failed_with(text: &str, family: FaultFamily, faulty: Option<u32>) -> usize {
    let (sources, scenario) = (Sources::new(), scenario(text));
    let chaos = Chaos::of(&scenario, &[family], faulty);
    let hunt = Search {
        loader: surroundings(&sources, shipped().entries()),
        scenario: &scenario,
        chaos: Some(&chaos),
        requested: &[],
    };
    let mut failed = 0;
    hunt.run(SearchSeeds::all(1, 300), 2, &on, &mut |tried| {
        failed += tried.failures.len();
        ControlFlow::Continue(())
    });
    failed
}

/// Two of five nodes may crash (Ben-Or 1983). The scenario already has one crash, so two more would exceed the limit.
#[test]
fn scripted_crash_counts_toward_fault_limit() {
    let text = "(name: \"s\", nodes: 5, protocol: BenOr, links: Assumed(Reliable), faults: [Crash(node: 4, at: \"10ms\")],
        workload: [(at: \"1ms\", node: All, do: Propose(One))], expect: [\"eventually termination within 5s\"])";
    assert_eq!(failed_with(text, FaultFamily::Crashes, None), 0);
    assert!(failed_with(text, FaultFamily::Crashes, Some(3)) > 0);
}

/// Paxos tolerates slow disks, but not disks that lose acknowledged writes.
#[test]
fn disks_lose_writes_only_beyond_fault_model() {
    let text = "(name: \"s\", nodes: 1, protocol: Paxos, expect: [\"always uniform_agreement\", \"always integrity\"],
        workload: [(every: \"100ms\", count: 2, node: 0, do: Propose(\"red\")), (at: \"1s\", node: 0, do: Propose(\"blue\"))])";
    assert_eq!(failed_with(text, FaultFamily::Disks, None), 0);
    assert!(failed_with(text, FaultFamily::Disks, Some(1)) > 0);
}

/// With n = 3f and a quorum of the responding nodes, two Byzantine nodes get two messages delivered only if they
/// collude.
#[test]
fn byzantine_nodes_collude() {
    let text = "(name: \"s\", nodes: 6, protocol: Bracha(f: 2, quorum: 4), links: Assumed(Authenticated),
        workload: [(at: \"0s\", node: 0, do: Multicast(\"attack\"))], expect: [\"always consistency\"])";
    assert!(failed_with(text, FaultFamily::Traitors, Some(2)) > 0);
}

/// A node that replies late is considered crashed (CGR 2.6.2), so a perfect detector is accurate only without timing
/// faults.
#[test]
fn fault_free_only_property_is_checked_on_request() {
    let sources = Sources::new();
    let scenario = scenario(
        "(name: \"s\", nodes: 3, protocol: PerfectDetector, links: Assumed(Reliable), expect: [\"always strong_accuracy\"],
          stop: (at: \"5s\", when: Never))",
    );
    let chaos = Chaos::of(&scenario, &[FaultFamily::Pauses], None);
    let failed = |requested: &[String]| {
        let hunt = Search {
            loader: surroundings(&sources, shipped().entries()),
            scenario: &scenario,
            chaos: Some(&chaos),
            requested,
        };
        let mut failed = 0;
        hunt.run(SearchSeeds::all(1, 20), 2, &on, &mut |tried| {
            failed += tried.failures.len();
            ControlFlow::Continue(())
        });
        failed
    };
    assert_eq!(failed(&[]), 0);
    assert!(failed(&["always strong_accuracy".to_owned()]) > 0);
}

/// A reply overtakes its question. Shrinking keeps only the few messages needed for that.
#[test]
fn shrinking_keeps_only_necessary_messages() {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let large = scenario(
        "(name: \"chat\", nodes: 6, seed: 4, protocol: FifoMulticast(over: BestEffort),
          network: (latency: Uniform(\"1ms\", \"30ms\")), expect: [\"always causal_order\", \"deliveries >= 1\"],
          faults: [Pause(node: 5, at: \"1ms\", for: \"3ms\")],
          workload: [(every: \"10ms\", count: 8, node: All, do: Multicast(\"hello\"))])",
    );
    let failures = Failure::all(&run(&large, RunOptions::default()));
    let failure = failures.first().expect("somebody is overtaken");
    let shrunk = shrink(surroundings, &large, failure, 10_000, &on);
    let small = scenario(&shrunk.text());
    let deliveries = small.network.deliver.as_deref().unwrap_or_default();
    assert!(
        deliveries.len() <= 3 && small.faults.is_empty(),
        "{}",
        shrunk.text()
    );
    let again = run(&small, RunOptions::default());
    assert!(Failure::all(&again).contains(failure), "{}", shrunk.text());
}

/// Forty messages arrive, and most only postpone the next election. They can be removed once timer expirations are
/// explicit.
#[test]
fn shrinking_removes_messages_that_only_reset_timers() {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let large = scenario(
        "(name: \"s\", nodes: 3, protocol: Raft(pre_vote: false, check_quorum: false, batch: 1, bug: MistakesFirstForNone),
          faults: [Pause(node: All, when: Mark(\"election\", 1), for: \"700ms\")], expect: [\"always log_matching\"],
          stop: (at: \"1400ms\", when: Never))",
    );
    let failures = Failure::all(&run(&large, RunOptions::default()));
    let failure = failures
        .first()
        .expect("two leaders write different entries");
    let shrunk = shrink(surroundings, &large, failure, 10_000, &on);
    let small = scenario(&shrunk.text());
    assert!(shrunk.deliveries <= 12, "{}", shrunk.text());
    assert!(small.faults.is_empty(), "{}", shrunk.text());
    let again = run(&small, RunOptions::default());
    assert!(Failure::all(&again).contains(failure), "{}", shrunk.text());
}

/// The links lose nothing and duplicate everything. The failure needs only two arrivals of one message.
#[test]
fn shrinking_makes_duplication_explicit() {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let large = scenario(
        "(name: \"s\", nodes: 4, protocol: BestEffortMulticast, links: Weaker(FairLoss),
          network: (latency: Uniform(\"1ms\", \"30ms\"), duplicate: 0.5), expect: [\"always no_duplication\"],
          workload: [(every: \"10ms\", count: 4, node: All, do: Multicast(\"hello\"))])",
    );
    let failures = Failure::all(&run(&large, RunOptions::default()));
    let failure = failures.first().expect("something is delivered twice");
    let shrunk = shrink(surroundings, &large, failure, 10_000, &on);
    let small = scenario(&shrunk.text());
    let deliveries = small.network.deliver.as_deref().unwrap_or_default();
    let [one, other] = deliveries else {
        panic!("{}", shrunk.text());
    };
    assert_eq!((&one.message, shrunk.deliveries), (&other.message, 2));
}

/// Any node may crash, and one crash causes the failure. The minimized scenario names that node and crashes no other.
#[test]
fn shrinking_names_the_crashing_node() {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let large = scenario(
        "(name: \"s\", nodes: 5, protocol: BestEffortMulticast, expect: [\"eventually agreement within 1s\"],
          faults: [Pause(node: 1, at: \"5ms\", for: \"3ms\"), Crash(node: All, when: AfterSends(2))],
          workload: [(at: \"10ms\", node: 3, do: Multicast(\"hello\"))])",
    );
    let failures = Failure::all(&run(&large, RunOptions::default()));
    let failure = failures.first().expect("the caster crashes");
    let shrunk = shrink(surroundings, &large, failure, 10_000, &on);
    let small = scenario(&shrunk.text());
    let [crash] = &small.faults[..] else {
        panic!("{}", shrunk.text());
    };
    let whom = crash.kind.nodes().expect("a crash befalls nodes");
    assert_eq!(whom, &small.workload[0].node, "{}", shrunk.text());
}

/// A liveness violation is shrunk to the shortest run that shows it.
#[test]
fn liveness_violation_shrinks_to_short_run() {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let large = scenario(
        "(name: \"s\", nodes: 3, protocol: Raft, network: (loss: 1.0), expect: [\"eventually no_lost_command within 1s\"],
          workload: [(at: \"10ms\", node: 0, do: Append(\"x\"))], stop: (at: \"40s\", when: Never))",
    );
    let failures = Failure::all(&run(&large, RunOptions::default()));
    let failure = failures.first().expect("nobody is elected");
    let shrunk = shrink(surroundings, &large, failure, 10_000, &on);
    let small = scenario(&shrunk.text());
    let (long, short) = (large.stop.at.as_nanos(), small.stop.at.as_nanos());
    assert!(8 * short < long, "{}", shrunk.text());
}

/// Canceled shrinking returns its partial result, which still fails.
#[test]
fn partially_shrunk_failure_still_fails() {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let large = scenario(
        "(name: \"s\", nodes: 9, protocol: BestEffortMulticast, expect: [\"eventually agreement within 1s\"],
          faults: [Pause(node: 5, at: \"1ms\", for: \"3ms\"), Crash(node: 0, when: AfterSends(2)), Crash(node: 8, at: \"3ms\")],
          workload: [(every: \"10ms\", count: 8, node: [0, 1], do: Multicast(\"hello\"))])",
    );
    let failures = Failure::all(&run(&large, RunOptions::default()));
    let failure = failures.first().expect("a caster crashes");
    let runs = AtomicU64::new(0);
    let progress = || match runs.fetch_add(1, Ordering::Relaxed) {
        0..5 => ControlFlow::Continue(()),
        _ => ControlFlow::Break(()),
    };
    let shrunk = shrink(surroundings, &large, failure, 10_000, &progress);
    assert!(!shrunk.is_minimal && shrunk.runs == 5, "{shrunk:?}");
    let again = run(&scenario(&shrunk.text()), RunOptions::default());
    assert!(Failure::all(&again).contains(failure), "{}", shrunk.text());
}

/// A metric covers all nodes and the whole workload, so shrinking may remove only faults.
#[test]
fn shrinking_metric_failure_keeps_workload() {
    let sources = Sources::new();
    let surroundings = surroundings(&sources, shipped().entries());
    let large = scenario(
        "(name: \"s\", nodes: 4, protocol: EagerMulticast, expect: [\"max(delivery_latency) <= 50ms\"],
          faults: [Pause(node: 3, at: \"1ms\", for: \"2ms\"), Pause(node: 2, at: \"5ms\", for: \"100ms\")],
          workload: [(every: \"10ms\", count: 4, node: All, do: Multicast(\"hello\"))])",
    );
    let failures = Failure::all(&run(&large, RunOptions::default()));
    let failure = failures.first().expect("node 2 delivers late");
    let small = scenario(&shrink(surroundings, &large, failure, 10_000, &on).text());
    assert_eq!((small.nodes, small.faults.len()), (4, 1));
    assert_eq!(small.workload[0].text, large.workload[0].text);
}

/// Fault classes that do not apply to a scenario are reported, not silently skipped.
#[test]
fn inapplicable_faults_are_reported() {
    let drawn = |protocol: &str, nodes: u32, family| {
        let scenario = scenario(&format!(
            "(name: \"s\", nodes: {nodes}, protocol: {protocol}, expect: [\"always no_creation\"])"
        ));
        let chaos = Chaos::of(&scenario, &[family], None);
        assert_eq!(chaos.is_empty(), chaos.skipped_families().len() == 1);
        !chaos.is_empty()
    };
    assert!(drawn("EagerMulticast", 3, FaultFamily::Crashes));
    assert!(!drawn("EagerMulticast", 3, FaultFamily::Traitors));
    assert!(!drawn("EagerMulticast", 1, FaultFamily::Losses));
    // The system makes no progress without its broker.
    let messages = scenario(
        "(name: \"s\", nodes: 3, protocol: Queue, expect: [\"eventually no_lost_message within 1s\"],
          workload: [(at: \"1ms\", node: 2, do: Publish)])",
    );
    let chaos = Chaos::of(
        &messages,
        &[FaultFamily::Crashes, FaultFamily::Restarts],
        None,
    );
    assert_eq!(chaos.skipped_families().len(), 1);
    assert!(!chaos.is_empty());
}
