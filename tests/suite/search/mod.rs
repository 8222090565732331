//! The search finds violations, and shrinking produces a small scenario with the same failure.

mod chaos;
mod exhaustive;
mod fault_model;
mod interleavings;
mod kinds;
mod livelocks;
mod losses;
mod proofs;
mod rediscovery;
mod scripts;

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use builtin::builtin_registry;
use engine::sim::{InterleavingStep, StepAction};
use format::{FaultKind, FaultSpec, Overrides, Scenario, Sources, Timing, Trust, read};
use kernel::property::{Violation, ViolationKind};
use registry::RegistryEntry;
use run::{RunOptions, run};
use search::{
    Chaos, Failure, FaultFamily, ScenarioLoader, Search, SearchSeeds, ShrinkOptions, shrink,
};

pub fn scenario_loader<'s>(
    sources: &'s Sources,
    registry: &'s [RegistryEntry],
) -> ScenarioLoader<'s> {
    ScenarioLoader { sources, path: "", trust: Trust::Received, registry }
}

pub fn scenario(text: &str) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let diagnostics = parsed.diagnostics;
    parsed.scenario.unwrap_or_else(|| panic!("{diagnostics:?}"))
}

/// A progress callback that never cancels the search.
pub const fn never_cancel() -> ControlFlow<()> {
    ControlFlow::Continue(())
}

/// Searches a scenario with two multicasts under random faults. Returns the first failure and the
/// number of failed runs.
fn search_multicast(
    protocol: &str,
    families: &[FaultFamily],
    jobs: usize,
) -> (Option<(u64, Failure)>, u64) {
    let sources = Sources::new();
    let scenario = scenario(&format!(
        "(name: \"s\", nodes: 5, protocol: {protocol},
            expect: [\"eventually agreement within 1s\", \"always no_duplication\"],
            workload: [(at: \"0s\", node: 0, do: Multicast(\"a\")), (at: \"5ms\", node: 1,
            do: Multicast(\"b\"))])"
    ));
    let chaos = Chaos::for_families(&scenario, families, None);
    let search = Search {
        loader: scenario_loader(&sources, builtin_registry().entries()),
        scenario: &scenario,
        chaos: Some(&chaos),
    };
    let mut first = None;
    let mut failure_count = 0;
    search.run(&SearchSeeds::unsharded(1, 200), jobs, &never_cancel, &mut |trial| {
        failure_count += u64::from(!trial.failures.is_empty());
        let first_failure = trial.failures.into_iter().next();
        first = first.take().or(first_failure.map(|failure| (trial.seed, failure)));
        ControlFlow::Continue(())
    });
    (first, failure_count)
}

/// Best-effort multicast guarantees nothing if the sender crashes, but eager reliable multicast
/// does (CGR 3.2, 3.3).
#[test]
fn crashes_violate_agreement_only_in_best_effort_multicast() {
    let (first_failure, failure_count) =
        search_multicast("BestEffortMulticast", &[FaultFamily::Crashes], 2);
    let (_, failure) =
        first_failure.clone().expect("some run should crash the sender between two sends");
    assert_eq!(failure.property, "agreement");
    // The result does not depend on the number of cores.
    assert_eq!(
        search_multicast("BestEffortMulticast", &[FaultFamily::Crashes], 1),
        (first_failure, failure_count)
    );
    let all_families = FaultFamily::ALL.map(|(_, family)| family);
    assert_eq!(search_multicast("EagerMulticast", &all_families, 2), (None, 0));
}

/// Returns how many of 300 runs fail under faults from `family`. `faulty` overrides the maximum
/// number of faulty nodes.
fn count_failures(text: &str, family: FaultFamily, faulty: Option<u32>) -> usize {
    let sources = Sources::new();
    let scenario = scenario(text);
    let chaos = Chaos::for_families(&scenario, &[family], faulty);
    let search = Search {
        loader: scenario_loader(&sources, builtin_registry().entries()),
        scenario: &scenario,
        chaos: Some(&chaos),
    };
    let mut failure_count = 0;
    search.run(&SearchSeeds::unsharded(1, 300), 2, &never_cancel, &mut |trial| {
        failure_count += trial.failures.len();
        ControlFlow::Continue(())
    });
    failure_count
}

/// Two of five nodes may crash (Ben-Or 1983). The scenario scripts one crash, so the search may add
/// only one more.
#[test]
fn scripted_crash_counts_toward_fault_limit() {
    let text = "(name: \"s\", nodes: 5, protocol: BenOr, links: Assumed(Reliable), faults: [Crash(node: 4, at: \"10ms\")],
        workload: [(at: \"1ms\", node: All, do: Propose(One))], expect: [\"eventually termination within 5s\"])";
    assert_eq!(count_failures(text, FaultFamily::Crashes, None), 0);
    assert!(count_failures(text, FaultFamily::Crashes, Some(3)) > 0);
}

/// Overlapping writes leave several possible states, from each of which the checker continues.
#[test]
fn the_register_with_concurrent_clients_passes_its_search() {
    let text = include_str!("../../../scenarios/library/replication/quorum-register.ron");
    let sources = Sources::new();
    let scenario = scenario(text);
    let chaos = Chaos::new(&scenario, &scenario.chaos);
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let search = Search { loader, scenario: &scenario, chaos: Some(&chaos) };
    search.run(&SearchSeeds::unsharded(1, 20), 2, &never_cancel, &mut |trial| {
        assert_eq!(trial.failures, [], "seed {}", trial.seed);
        never_cancel()
    });
}

/// Paxos tolerates slow disks, but not disks that lose acknowledged writes.
#[test]
fn disks_lose_writes_only_beyond_fault_model() {
    let text = "(name: \"s\", nodes: 1, protocol: Paxos, expect: [\"always uniform_agreement\", \"always integrity\"],
        workload: [(every: \"100ms\", count: 2, node: 0, do: Propose(\"red\")), (at: \"1s\", node: 0, do: Propose(\"blue\"))])";
    assert_eq!(count_failures(text, FaultFamily::Disks, None), 0);
    assert!(count_failures(text, FaultFamily::Disks, Some(1)) > 0);
}

/// With n = 3f and a quorum of n - f, two Byzantine nodes can make correct nodes deliver different
/// messages, but only if they collude.
#[test]
fn byzantine_nodes_collude() {
    let text = "(name: \"s\", nodes: 6, protocol: Bracha(f: 2, quorum: 4), links: Assumed(Authenticated),
        workload: [(at: \"0s\", node: 0, do: Multicast(\"attack\"))], expect: [\"always consistency\"])";
    assert!(count_failures(text, FaultFamily::Byzantine, Some(2)) > 0);
}

/// A node that replies late is considered crashed (CGR 2.6.2), so a perfect detector is accurate
/// only without timing faults.
#[test]
fn fault_free_only_property_is_checked_on_request() {
    let sources = Sources::new();
    let scenario = scenario(
        "(name: \"s\", nodes: 3, protocol: PerfectDetector, links: Assumed(Reliable),
            expect: [\"always strong_accuracy\"], stop: (at: \"5s\", when: Never))",
    );
    // A number of faulty nodes enables the pauses, which a synchronous protocol excludes.
    let chaos = Chaos::for_families(&scenario, &[FaultFamily::Pauses], Some(2));
    let failure_count = |origin| {
        let mut scenario = scenario.clone();
        scenario.environment.expect[0].origin = origin;
        let search = Search {
            loader: scenario_loader(&sources, builtin_registry().entries()),
            scenario: &scenario,
            chaos: Some(&chaos),
        };
        let mut failure_count = 0;
        search.run(&SearchSeeds::unsharded(1, 20), 2, &never_cancel, &mut |trial| {
            failure_count += trial.failures.len();
            ControlFlow::Continue(())
        });
        failure_count
    };
    assert_eq!(failure_count(format::AssertionOrigin::Scenario), 0);
    assert!(failure_count(format::AssertionOrigin::CommandLine) > 0);
}

/// A reply is delivered before the message that caused it. Shrinking keeps only the few messages
/// needed for this violation.
#[test]
fn shrinking_keeps_only_necessary_messages() {
    let original = scenario(
        "(name: \"chat\", nodes: 6, seed: 4, protocol: FifoMulticast(over: BestEffort),
            network: (latency: Uniform(min: \"1ms\", max: \"30ms\")),
            expect: [\"always causal_order\", \"deliveries >= 1\"], faults: [Pause(node: 5,
            at: \"1ms\", for: \"3ms\")], workload: [(every: \"10ms\", count: 8, node: All,
            do: Multicast(\"hello\"))])",
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure = failures.first().expect("reordering should violate causal order");
    let shrunk = shrink(&original, failure, ShrinkOptions::default(), &never_cancel);
    let minimized = scenario(&shrunk.text());
    assert!(deliveries(&minimized).len() <= 3 && minimized.faults.is_empty(), "{}", shrunk.text());
    let rerun = run(&minimized, RunOptions::default());
    assert!(failure.occurs_in(&rerun), "{}", shrunk.text());
}

/// Forty messages arrive, and most of them only reset an election timer. Once shrinking has
/// scripted the times at which the timers fire, it can remove those messages.
#[test]
fn shrinking_removes_messages_that_only_reset_timers() {
    let original = scenario(
        "(name: \"s\", nodes: 3, protocol: Raft(pre_vote: false, check_quorum: false,
            batch: 1, bug: SkipsFirstEntryCheck), faults: [Pause(node: All,
            when: Mark(\"election\", 1), for: \"700ms\")], expect: [\"always log_matching\"],
            stop: (at: \"1400ms\", when: Never))",
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure = failures.first().expect("two leaders should write conflicting entries");
    let shrunk = shrink(&original, failure, ShrinkOptions::default(), &never_cancel);
    let minimized = scenario(&shrunk.text());
    assert!(shrunk.deliveries <= 12, "{}", shrunk.text());
    assert!(minimized.faults.is_empty(), "{}", shrunk.text());
    let rerun = run(&minimized, RunOptions::default());
    assert!(failure.occurs_in(&rerun), "{}", shrunk.text());
}

/// Returns the minimized scenario for the first failure of a scenario.
fn shrink_first_failure(text: &str) -> Scenario {
    let original = scenario(text);
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure = failures.first().expect("the scenario should fail");
    scenario(&shrink(&original, failure, ShrinkOptions::default(), &never_cancel).text())
}

/// Correct Raft loses a vote if a disk is wiped. The scenario has no planted bug and no slow node,
/// but Raft's safety does not depend on timing, so the shrinker may script the timers.
#[test]
fn shrinking_scripts_timers_without_planted_bug() {
    let minimized = shrink_first_failure(
        r#"(name: "s", seed: 4, nodes: 3, protocol: Raft(check_quorum: false), expect: ["always election_safety"],
            faults: [Partition(groups: [[0], [1, 2]], at: "400ms", for: "1s"), Crash(node: [1, 2], at: "400ms", for: "10ms", disk: Lost)],
            stop: (at: "1s", when: Never))"#,
    );
    assert!(minimized.interleaving.is_some(), "{}", minimized.resolved_text());
}

/// With the default latency of 1 ms, correct Maekawa also misses this deadline, but it does not
/// deadlock.
#[test]
fn shrinking_does_not_turn_a_deadlock_into_a_missed_deadline() {
    let minimized = shrink_first_failure(
        r#"(name: "m", nodes: 3, network: (latency: Fixed("300us")), links: Assumed(Fifo),
            protocol: Maekawa(hold_time: "50us", bug: OmitsFailed),
            workload: [(at: "0s", node: 2, do: Enter), (at: "0s", node: 1, do: Enter), (at: "300us", node: 0, do: Enter)],
            expect: ["eventually eventual_grant within 3ms"])"#,
    );
    let text = minimized.resolved_text();
    let fixed = scenario(&text.replace("bug: OmitsFailed", ""));
    let failures = Failure::from_run(&run(&fixed, RunOptions::default()));
    assert_eq!(failures, [], "{text}");
}

/// Dropping heartbeats would also make a perfect detector suspect a correct node, but only outside
/// its fault model.
#[test]
fn shrinking_adds_no_faults_for_fault_free_only_property() {
    let minimized = shrink_first_failure(
        "(name: \"s\", nodes: 3, protocol: PerfectDetector, links: Assumed(Reliable),
            network: (latency: \"3s\"), expect: [\"always strong_accuracy\"],
            stop: (at: \"20s\", when: Never))",
    );
    let faults = run(&minimized, RunOptions::default()).faults;
    assert!(faults.iter().all(|fault| fault.fired == 0), "{faults:?}");
    assert_eq!(minimized.timing, Timing::Asynchronous);
}

/// The links duplicate messages but never lose them. The failure needs only two arrivals of one
/// message.
#[test]
fn shrinking_makes_duplication_explicit() {
    let original = scenario(
        "(name: \"s\", nodes: 4, protocol: BestEffortMulticast, links: Weaker(FairLoss),
            network: (latency: Uniform(min: \"1ms\", max: \"30ms\"), duplicate: 0.5),
            expect: [\"always no_duplication\"], workload: [(every: \"10ms\", count: 4,
            node: All, do: Multicast(\"hello\"))])",
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure = failures.first().expect("some message should be delivered twice");
    let shrunk = shrink(&original, failure, ShrinkOptions::default(), &never_cancel);
    let minimized = scenario(&shrunk.text());
    let [one, other] = &deliveries(&minimized)[..] else {
        panic!("{}", shrunk.text());
    };
    assert_eq!((one, shrunk.deliveries), (other, 2));
}

/// The original fault can crash any node, but a single crash causes the failure. The minimized
/// scenario crashes only that node.
#[test]
fn shrinking_names_the_crashing_node() {
    let original = scenario(
        "(name: \"s\", nodes: 5, protocol: BestEffortMulticast,
            expect: [\"eventually agreement within 1s\"], faults: [Pause(node: 1, at: \"5ms\",
            for: \"3ms\"), Crash(node: All, when: AfterSends(2))], workload: [(at: \"10ms\",
            node: 3, do: Multicast(\"hello\"))])",
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure = failures.first().expect("the sender's crash should violate agreement");
    let shrunk = shrink(&original, failure, ShrinkOptions::default(), &never_cancel);
    let minimized = scenario(&shrunk.text());
    let [crash] = &minimized.faults[..] else {
        panic!("{}", shrunk.text());
    };
    let FaultKind::Crash { node: targets, .. } = &crash.kind else {
        panic!("{}", shrunk.text());
    };
    assert_eq!(targets, &minimized.workload[0].node, "{}", shrunk.text());
}

/// A corrected protocol may need all of the time that the scenario gives it.
#[test]
fn a_minimized_liveness_violation_keeps_its_stop_time() {
    let original = scenario(
        "(name: \"s\", nodes: 3, protocol: Raft, network: (loss: 1.0),
            expect: [\"eventually no_lost_command within 1s\"], workload: [(at: \"10ms\",
            node: 0, do: Append(\"x\"))], stop: (at: \"40s\", when: Never))",
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure =
        failures.first().expect("the command should be lost because no leader is elected");
    let shrunk = shrink(&original, failure, ShrinkOptions::default(), &never_cancel);
    let minimized = scenario(&shrunk.text());
    assert_eq!((minimized.nodes, minimized.stop.at), (2, original.stop.at), "{}", shrunk.text());
}

/// If shrinking is canceled, it returns the smallest scenario found so far, which still fails.
#[test]
fn partially_shrunk_failure_still_fails() {
    let original = scenario(
        "(name: \"s\", nodes: 9, protocol: BestEffortMulticast,
            expect: [\"eventually agreement within 1s\"], faults: [Pause(node: 5, at: \"1ms\",
            for: \"3ms\"), Crash(node: 0, when: AfterSends(2)), Crash(node: 8, at: \"3ms\")],
            workload: [(every: \"10ms\", count: 8, node: [0, 1], do: Multicast(\"hello\"))])",
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure = failures.first().expect("the sender's crash should violate agreement");
    let runs = AtomicU64::new(0);
    let progress = || match runs.fetch_add(1, Ordering::Relaxed) {
        0..5 => ControlFlow::Continue(()),
        _ => ControlFlow::Break(()),
    };
    let shrunk = shrink(&original, failure, ShrinkOptions::default(), &progress);
    // The run of the original scenario cannot be skipped.
    assert!(
        shrunk.obstacle == Some(search::ShrinkObstacle::Stopped) && shrunk.runs == 1 + 5,
        "{shrunk:?}"
    );
    let rerun = run(&scenario(&shrunk.text()), RunOptions::default());
    assert!(failure.occurs_in(&rerun), "{}", shrunk.text());
}

/// A metric depends on all nodes and the whole workload. When a metric assertion fails, shrinking
/// may therefore remove only faults.
#[test]
fn shrinking_metric_failure_keeps_workload() {
    let original = scenario(
        "(name: \"s\", nodes: 4, protocol: EagerMulticast,
            expect: [\"max(delivery_latency) <= 50ms\"], faults: [Pause(node: 3, at: \"1ms\",
            for: \"2ms\"), Pause(node: 2, at: \"5ms\", for: \"100ms\")],
            workload: [(every: \"10ms\", count: 4, node: All, do: Multicast(\"hello\"))])",
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let failure = failures.first().expect("node 2 should deliver late");
    let minimized =
        scenario(&shrink(&original, failure, ShrinkOptions::default(), &never_cancel).text());
    assert_eq!((minimized.nodes, minimized.faults.len()), (4, 1));
    assert_eq!(minimized.workload[0].to_string(), original.workload[0].to_string());
}

#[test]
fn shrinking_keeps_the_nodes_that_a_stated_f_needs() {
    let original = scenario(
        r#"(name: "s", nodes: 9, protocol: AuthenticatedEcho(f: 2, quorum: 2),
        workload: [(at: 1ms, node: 0, do: Multicast("a"))], expect: ["always consistency"],
        faults: [Byzantine(0, behavior: [Equivocate(values: ["a", "b"], to: [1, 2])])])"#,
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let minimized = shrink(&original, &failures[0], ShrinkOptions::default(), &never_cancel);
    assert_eq!(scenario(&minimized.text()).nodes, 7);
}

#[test]
fn a_large_cluster_shrinks_in_few_runs() {
    let original = scenario(
        r#"(name: "s", nodes: 600, protocol: BestEffortMulticast,
        workload: [(at: 1ms, node: 0, do: Multicast("m"))], faults: [Crash(0, when: AfterSends(1))],
        expect: ["eventually agreement within 1s"])"#,
    );
    let failures = Failure::from_run(&run(&original, RunOptions::default()));
    let minimized = shrink(&original, &failures[0], ShrinkOptions::default(), &never_cancel);
    assert_eq!(scenario(&minimized.text()).nodes, 3);
    assert!(minimized.runs < 300, "{} runs", minimized.runs);
}

/// Fault families that do not apply to a scenario are reported, not silently skipped.
#[test]
fn inapplicable_faults_are_reported() {
    let is_applicable = |protocol: &str, nodes: u32, family| {
        let scenario = scenario(&format!(
            "(name: \"s\", nodes: {nodes}, protocol: {protocol}, expect: [\"always no_creation\"])"
        ));
        let chaos = Chaos::for_families(&scenario, &[family], None);
        assert_eq!(chaos.is_empty(), chaos.skipped_families().len() == 1);
        !chaos.is_empty()
    };
    assert!(is_applicable("EagerMulticast", 3, FaultFamily::Crashes));
    assert!(!is_applicable("EagerMulticast", 3, FaultFamily::Byzantine));
    assert!(!is_applicable("EagerMulticast", 1, FaultFamily::Losses));
    // The queue makes no progress without its broker, so permanent crashes are skipped and only
    // restarts are injected.
    let queue_scenario = scenario(
        "(name: \"s\", nodes: 3, protocol: Queue,
            expect: [\"eventually no_lost_message within 1s\"], workload: [(at: \"1ms\",
            node: 2, do: Publish)])",
    );
    let chaos =
        Chaos::for_families(&queue_scenario, &[FaultFamily::Crashes, FaultFamily::Restarts], None);
    assert_eq!(chaos.skipped_families().len(), 1);
    assert!(!chaos.is_empty());
}

#[test]
fn failures_depend_on_the_kind_of_a_violation_and_not_on_its_wording() {
    let stale_read = scenario(
        r#"(name: "s", seed: 2, nodes: 3, protocol: QuorumRegister(read: 1, write: 1, write_back: false), network: (latency: "20ms"),
            workload: [(at: "1ms", node: 0, do: Write("x")), (at: "5ms", node: 1, do: Read)], expect: ["always regularity"])"#,
    );
    let failures_after = |edit: fn(&mut Violation)| {
        let mut run = run(&stale_read, RunOptions::default());
        edit(run.assertions[0].violation.as_mut().expect("the read should be stale"));
        Failure::from_run(&run)
    };
    let original = failures_after(|_| ());
    assert_eq!(failures_after(|it| it.message = "other words".to_owned()), original);
    assert_ne!(failures_after(|it| it.kind = ViolationKind("other")), original);
}

/// Random faults use the part of the protocol's fault tolerance that the scenario's own faults
/// leave.
#[test]
fn chaos_counts_the_faulty_nodes_of_the_scenario() {
    let majority = "protocol: UniformMajorityAck, links: Assumed(Reliable)";
    let bracha = "protocol: Bracha, links: Assumed(Authenticated)";
    // Each case ends with the largest number of crashed nodes in a run.
    for (protocol, nodes, fault, faulty, expected) in [
        (majority, 3, "Crash(node: 1, at: \"1ms\")", None, 1),
        (majority, 5, "Crash(node: 0, when: AfterSends(1))", None, 2),
        (majority, 3, "Omission(node: 2, send: 1)", None, 1),
        (bracha, 4, "Byzantine(node: 3, behavior: [Silent()])", None, 1),
        (majority, 3, "Crash(node: 1, at: \"1ms\")", Some(1), 2),
    ] {
        let sources = Sources::new();
        let scenario = scenario(&format!(
            "(name: \"s\", nodes: {nodes}, {protocol}, faults: [{fault}], stop: (at: \"1s\"),
              workload: [(at: \"0s\", node: 0, do: Multicast(\"a\"))])"
        ));
        let chaos = Chaos::for_families(&scenario, &[FaultFamily::Crashes], faulty);
        let search = Search {
            loader: scenario_loader(&sources, builtin_registry().entries()),
            scenario: &scenario,
            chaos: Some(&chaos),
        };
        let crashes = (1..=30).map(|seed| {
            let scenario = search.scenario(seed).expect("the run should be valid");
            let run = run(&scenario, RunOptions::default());
            assert!(faulty.is_some() || run.too_many_faulty.is_none(), "{fault}, seed {seed}");
            run.crashed.len()
        });
        assert_eq!(crashes.max(), Some(expected), "{fault}");
    }
}

/// Returns the minimized scenario of each failing run among `runs`.
fn minimized_failures(text: &str, families: &[FaultFamily], runs: u64) -> Vec<Scenario> {
    let sources = Sources::new();
    let base = scenario(text);
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let chaos = Chaos::for_families(&base, families, None);
    let search = Search { loader, scenario: &base, chaos: Some(&chaos) };
    let mut failures = Vec::new();
    search.run(&SearchSeeds::unsharded(1, runs), 2, &never_cancel, &mut |trial| {
        failures.extend(trial.failures.into_iter().next().map(|it| (trial.seed, it)));
        never_cancel()
    });
    let minimize = |(seed, failure): &(u64, Failure)| {
        scenario(
            &shrink(
                &search.scenario(*seed).expect("the run should be valid"),
                failure,
                search.shrink_options(),
                &never_cancel,
            )
            .text(),
        )
    };
    failures.iter().map(minimize).collect()
}

/// A read without write-back needs only late messages, although many of its failing runs have
/// restarts.
#[test]
#[ignore = "slow: thousands of runs"]
fn faults_that_only_renumber_messages_are_removed() {
    let text = r#"(name: "s", nodes: 3, network: (latency: Uniform(min: "1ms", max: "5ms")), protocol: QuorumRegister(write_back: false),
        workload: [(rate: "30/s", until: "300ms", node: All, do: Write("v")), (rate: "60/s", until: "300ms", node: All, do: Read)],
        expect: ["always linearizability"])"#;
    let minimized = minimized_failures(text, &FaultFamily::ALL.map(|it| it.1), 2_000);
    // A node runs one operation at a time, so only a restart lets it start another one while a
    // write is unfinished.
    let abandons_write = |it: &Scenario, fault: &FaultSpec| {
        let FaultKind::Crash { node, .. } = &fault.kind else { return false };
        let own = Vec::from_iter(it.workload.iter().filter(|entry| entry.node == *node));
        own.len() > 1 && own[0].operation.name == "Write"
    };
    let with_faults =
        minimized.iter().filter(|it| !it.faults.iter().all(|fault| abandons_write(it, fault)));
    let with_faults = Vec::from_iter(with_faults.map(Scenario::resolved_text));
    assert!(minimized.iter().filter(|it| it.faults.is_empty()).count() >= 10);
    assert!(with_faults.is_empty(), "{}", with_faults.concat());
}

/// A list of deliveries would make a correct synchronous protocol fail too.
#[test]
fn shrinking_adds_no_delays_to_a_search_without_them() {
    let text = r#"(name: "s", nodes: 4, protocol: AuthenticatedEcho(f: 1, quorum: 2), links: Assumed(Authenticated),
        workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["always consistency"])"#;
    let minimized = minimized_failures(text, &[FaultFamily::Byzantine], 100);
    assert!(!minimized.is_empty() && minimized.iter().all(|it| it.interleaving.is_none()));
}

#[test]
fn triggers_and_scripts_ignore_the_text_of_a_message() {
    for payload in ["x", "Ack", "Ack{1}", "Data Ack"] {
        let run = run(
            &scenario(&format!(
                r#"(name: "s", nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable), network: (late: ["0->1 Ack #1 by 1s"]),
            workload: [(at: "0s", node: 0, do: Multicast("{payload}"))], faults: [Crash(node: 1, when: AfterRecv("Ack"))])"#
            )),
            RunOptions::default(),
        );
        assert!(run.faults.iter().all(|it| it.fired == 0), "{payload}");
    }
}

/// Returns the steps of an interleaving that deliver a message to another node.
fn deliveries(scenario: &Scenario) -> Vec<&InterleavingStep> {
    let steps = scenario.interleaving.iter().flat_map(|it| &it.steps);
    steps.filter(|it| matches!(it.action, StepAction::Deliver(from) if from != it.node)).collect()
}

/// A script can name a message on any link by its own kind.
#[test]
fn scripts_select_messages_inside_link_frames() {
    for links in ["Assumed(Reliable)", "Reliable", "Fifo", "Authenticated", "Logged"] {
        let run = run(
            &scenario(&format!(
                r#"(name: "s", nodes: 2, protocol: EagerMulticast, links: {links}, network: (late: ["0->1 Data #1 by 1ms"]),
            workload: [(at: "0s", node: 0, do: Multicast("x"))])"#
            )),
            RunOptions::default(),
        );
        assert_eq!(run.faults[0].fired, 1, "{links}");
    }
}

#[test]
fn the_network_stabilizes_with_any_latency_distribution() {
    for latency in [
        r#"Exponential(mean: "2ms")"#,
        r#"Normal(mean: "3ms", sd: "1ms")"#,
        r#"LogNormal(median: "2ms", p99: "9ms")"#,
    ] {
        let text = format!(
            r#"(name: "s", nodes: 3, protocol: Raft, network: (latency: {latency}), stop: (at: "1500ms", when: Never),
            workload: [(at: "400ms", node: 0, do: Append("x"))], expect: ["eventually no_lost_command within 1500ms"])"#
        );
        assert!(minimized_failures(&text, &[FaultFamily::Delays], 12).is_empty(), "{latency}");
    }
}
