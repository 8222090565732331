//! Tests as programs: a plain run of a script's recording has the events that the script saw.

use std::collections::BTreeSet;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};

use builtin::builtin_registry;
use consensus::PaxosSettings;
use consensus::raft::RaftSettings;
use format::fault_kinds;
use kernel::id::NodeId;
use kernel::time::SimDuration;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::testing::parse;
use run::{RunOptions, Verdict, evaluate};
use search::script::{ScriptError, Session, record};
use stormglass::testing::{Check, ScenarioSource, Simulation, simulate};
use tempfile::TempDir;

use crate::run::runner::{Drifts, Panics};

const FAILOVER: &str = "../tour/failover.ron";

/// Each kind of fault that a script can inject, and whether the script can end it. `N` and `M` are
/// two nodes.
const FAULTS: &[(&str, bool)] = &[
    ("Crash(node: N)", true),
    ("Crash(node: [N, M], disk: Lost)", true),
    ("Crash(node: Random(count: 1), loses: [M],)", true),
    (r#"Crash(node: N, for: "7ms")"#, false),
    ("Kill(node: N)", true),
    (r#"Upgrade(node: [N, M], drain: "2ms", for: "7ms")"#, false),
    (r#"Upgrade(node: N, set: {"protocol.timeout": "90ms"}, for: "7ms")"#, false),
    ("Leave(node: N)", false),
    (r#"Pause(node: N, for: "30ms")"#, false),
    (r#"Slow(node: N, processing: Exponential(mean: "2ms"))"#, true),
    ("BrownOut(node: N, factor: 4)", true),
    ("Omission(node: N, send: 0.3, receive: 0.2)", true),
    (r#"SlowDisk(node: N, latency: Uniform(min: "1ms", max: "4ms"))"#, true),
    ("LostWrites(node: N, writes: 2)", true),
    (r#"FullDisk(node: N, capacity: "64B")"#, true),
    ("FailingDisk(node: N, p: 0.3)", true),
    ("Drift(node: N, ppm: -20000)", true),
    (r#"Step(node: N, by: "-50ms")"#, false),
    ("Partition(groups: [[N], [M]])", true),
    ("OneWay(from: N, to: [M])", true),
    (r#"Degrade(from: N, to: [M], loss: 0.3, delay: Uniform(min: "1ms", max: "40ms"))"#, true),
    ("Bridge(node: N)", true),
    ("MajorityRing()", true),
    (r#"Isolate(node: N, for: "3ms", every: "10ms")"#, true),
];

/// Protocols with their own entries, one that becomes idle, and latencies with which many events
/// coincide.
const SCENARIOS: &[(&str, &str)] = &[
    (
        r#"protocol: Raft, network: (latency: "1ms", loss: 0.01), stop: (at: "3s", when: Never),
        workload: [(every: "10ms", until: "1s", node: Random(count: 2), do: Append("c"))],
        faults: [Pause(node: 4, at: "100ms", for: "30ms", every: "250ms", until: "2s")]"#,
        r#"Append("c")"#,
    ),
    (
        r#"protocol: Paxos(timeout: "20ms"), links: Assumed(Reliable), network: (latency: "1ms"), stop: (at: "3s"),
        faults: [Isolate(node: 2, at: "0s", for: "3ms", every: "10ms")]"#,
        r#"Propose("v")"#,
    ),
    (
        r#"protocol: EagerMulticast, links: Reliable, network: (latency: Uniform(min: "1ms", max: "5ms"), loss: 0.1, duplicate: 0.1), stop: (at: "3s")"#,
        r#"Multicast("m")"#,
    ),
    (r#"protocol: Raft, stop: (at: "2s")"#, r#"Append("c")"#),
    (
        r#"protocol: QuorumRegister, network: (latency: Uniform(min: "1ms", max: "5ms")), stop: (at: "3s"),
        workload: [(clients: 2, until: "200ms", node: [0, 1], do: Write("w"))]"#,
        "Read",
    ),
];

const fn ms(count: u64) -> SimDuration {
    SimDuration::from_millis(count)
}

/// Acts after whole milliseconds or right after events. Returns the kinds of fault that it has
/// injected.
fn act_at_random(
    session: &mut Session,
    seed: u64,
    operation: &str,
) -> Result<Vec<&'static str>, ScriptError> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut open = Vec::new();
    let mut injected = Vec::new();
    for _ in 0..30 {
        session.run_until(
            session.now().after(ms([0, 0, 0, 1, 2, 10, 50, 70][rng.random_range(0..8)])),
        )?;
        for _ in 0..rng.random_range(0..3) {
            session.step(session.now().after(ms(5)))?;
        }
        let node = rng.random_range(0..5);
        match rng.random_range(0..8) {
            0..=1 => {
                let (fault, can_end) = FAULTS[rng.random_range(0..FAULTS.len())];
                let (kind, fields) = fault.split_once('(').expect("the fault should have fields");
                let fields = fields
                    .replace('N', &node.to_string())
                    .replace('M', &((node + 1) % 5).to_string());
                match session.inject(&format!("{kind}({fields}")) {
                    // Some faults apply only to some protocols, or to nodes that are up.
                    Err(ScriptError::Invalid(_) | ScriptError::Unsupported(_)) => continue,
                    handle => {
                        let handle = handle?;
                        if can_end {
                            open.push(handle);
                        }
                    }
                }
                injected.push(kind);
            }
            2..=3 if !open.is_empty() => {
                session.end(open.swap_remove(rng.random_range(0..open.len())))?
            }
            _ => drop(session.request(NodeId(node), operation)?),
        }
    }
    // A rejected action can process the flaps of an idle system, which a plain run reaches only if
    // an entry follows.
    session.request(NodeId(0), operation)?;
    Ok(injected)
}

fn a_recording_repeats_the_scripted_run(seeds: u64) {
    let registry = builtin_registry();
    let mut injected = BTreeSet::new();
    for (index, (fields, operation)) in (0..).zip(SCENARIOS) {
        for seed in (0..seeds).map(|it| it * 10 + index) {
            let scenario =
                parse(registry, &format!(r#"(name: "s", seed: {seed}, nodes: 5, {fields})"#));
            let script = |session: &mut Session| {
                injected.extend(
                    act_at_random(session, seed, operation)
                        .expect("the actions should be possible"),
                )
            };
            let recording = record(&scenario, None, script).expect("the recording should be valid");
            let text = recording.scenario.resolved_text();
            let plain = evaluate(&parse(registry, &text), RunOptions::default());
            assert!(recording.is_repeated_by(&plain), "{text}");
        }
    }
    let others = Vec::from_iter(fault_kinds().map(|it| it.0).filter(|it| !injected.contains(it)));
    assert_eq!(others, ["Kill", "CorruptFile", "Join", "Churn", "Byzantine", "Eavesdrop", "Skew"]);
}

in_both_tiers!(a_recording_repeats_the_scripted_run, 3, 400);

/// Returns the message of a test that must fail, and the recording that it has saved.
fn failure(test: impl FnOnce(&TempDir)) -> (String, String) {
    let directory = TempDir::new().expect("the directory should be creatable");
    let message: String = *catch_unwind(AssertUnwindSafe(|| test(&directory)))
        .expect_err("the test should fail")
        .downcast()
        .expect("the panic should have a message");
    let path = message.lines().find_map(|it| it.strip_prefix("recording  "));
    let recording = path
        .map(|it| fs::read_to_string(it).expect("the recording should exist"))
        .unwrap_or_default();
    (message, recording)
}

fn raft_failure(script: impl FnMut(&mut Simulation<'_, RaftSettings>) + Send) -> (String, String) {
    failure(|directory| {
        simulate::<RaftSettings>(ScenarioSource::new(FAILOVER).output(directory), 3..=4, script)
    })
}

#[test]
fn a_failed_assertion_reports_its_seed_line_and_time() {
    let line = line!() + 5;
    let (message, recording) = raft_failure(|sim| {
        sim.request(NodeId(0), r#"Append("x")"#);
        sim.inject("Crash(node: 1..=4, disk: Lost)");
        sim.run_for(ms(2_500));
        assert!(sim.is_up(NodeId(1)), "node 1 is down");
    });
    assert!(message.starts_with("the test failed with seed 3 at 2.500s ("), "{message}");
    assert!(message.contains(&format!("scripts.rs:{line}):\nnode 1 is down\n")), "{message}");
    assert!(recording.contains(r#"at: "2500000002ns""#), "{recording}");
    assert_eq!(parse(builtin_registry(), &recording).faults.len(), 1);
}

#[test]
fn a_violation_is_explained_and_is_in_the_recording() {
    let (message, recording) = raft_failure(|sim| {
        sim.request(NodeId(0), r#"Append("a")"#);
        sim.run_for(ms(1_000));
        let crash = sim.inject("Crash(node: All, disk: Lost)");
        sim.end(crash);
        sim.request(NodeId(1), r#"Append("b")"#);
    });
    assert!(message.starts_with("✘ always single_leader"), "{message}");
    for part in ["the run failed with seed 3", "minimized", "also violates log_agreement"] {
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(
        evaluate(&parse(builtin_registry(), &recording), RunOptions::default()).verdict,
        Verdict::Fail
    );
}

/// The checkers of the scripted run would take the partition to be permanent.
#[test]
fn a_fault_that_ends_suspends_the_deadlines() {
    simulate::<RaftSettings>(FAILOVER, [1], |sim| {
        let partition = sim.partition([NodeId(0)]);
        sim.request(NodeId(0), r#"Append("x")"#);
        sim.run_for(ms(3_000));
        sim.end(partition);
    });
}

#[test]
fn impossible_actions_fail_at_the_line_of_the_test() {
    type Script = fn(&mut Simulation<'_, RaftSettings>);
    let cases: [(Script, &str); 13] = [
        (|sim| sim.request(NodeId(0), r#"Apend("x")"#), "Append"),
        (|sim| sim.request(NodeId(5), r#"Append("x")"#), "node 5"),
        (|sim| _ = sim.inject(r#"Crash(node: 0, at: "1s")"#), "starts immediately"),
        (|sim| _ = sim.inject("Join(node: 0)"), "before the nodes boot"),
        (|sim| _ = sim.inject("Pause(node: 0)"), "`for`"),
        (|sim| _ = sim.inject("Crash(node: 0"), "error"),
        (|sim| _ = [0; 2].map(|it| sim.crash(NodeId(it))), "would have no effect"),
        (
            |sim| _ = ["Crash(node: 0)", "Leave(node: [0, 1])"].map(|it| sim.inject(it)),
            "only a node that is up",
        ),
        (|sim| sim.run_for(ms(8_001)), "the run ends at 8s"),
        (|sim| sim.wait_until(ms(20), |_| false), "did not hold within 20ms"),
        (|sim| sim.wait_for_output(ms(20), |_, _| None), "no matching output"),
        (|sim| _ = sim.choose::<u8>([]), "at least one item"),
        (
            |sim| {
                let crash = sim.crash(NodeId(0));
                sim.end(crash);
                sim.end(crash);
            },
            "already has an end",
        ),
    ];
    for (script, expected) in cases {
        let (message, _) = raft_failure(script);
        assert!(
            message.contains(expected) && message.contains("scripts.rs:"),
            "{expected}: {message}"
        );
    }
}

#[test]
fn a_request_cannot_take_the_payload_of_a_later_entry() {
    let (message, _) = failure(|directory| {
        let source = ScenarioSource::new(FAILOVER)
            .set("workload", r#"[(at: "1s", node: 0, do: Append("x"))]"#);
        simulate::<RaftSettings>(source.output(directory), [1], |sim| {
            sim.request(NodeId(0), r#"Append("x")"#)
        });
    });
    assert!(message.contains("a later entry of `workload` has the same payload"), "{message}");
}

fn source(directory: &TempDir, fields: &str) -> ScenarioSource {
    let path = directory.path().join("s.ron");
    fs::write(&path, format!(r#"(name: "s", nodes: 3, {fields})"#))
        .expect("the file should be writable");
    ScenarioSource::new(path).output(directory)
}

#[test]
fn a_panic_of_the_protocol_is_not_blamed_on_the_test() {
    let (message, _) = failure(|directory| {
        simulate::<Panics>(source(directory, "protocol: Panics"), [1], |sim| {
            sim.request(NodeId(0), r#"Multicast("x")"#);
            sim.run_for(ms(10));
        });
    });
    assert!(
        message.contains("the run failed with seed 1")
            && message.contains("node 1 must not receive messages"),
        "{message}"
    );
}

#[test]
fn a_nondeterministic_protocol_does_not_pass() {
    let (message, _) = failure(|directory| {
        simulate::<Drifts>(source(directory, "protocol: Drifts"), [1], |sim| {
            sim.request(NodeId(0), r#"Multicast("x")"#)
        });
    });
    assert!(message.contains("the protocol is nondeterministic"), "{message}");
}

#[test]
fn a_script_and_a_search_agree_on_panics_and_nondeterminism() {
    let directory = TempDir::new().unwrap();
    let path = directory.path().join("s.ron");
    let with_protocol = |name: &str| {
        let workload = r#"[(at: "1ms", node: 0, do: Multicast("x"))]"#;
        source(&directory, &format!("protocol: {name}, workload: {workload}"))
    };
    let (script, _) = failure(|_| simulate::<Panics>(with_protocol("Panics"), [1], |_| ()));
    let report = Check::new::<Panics>(&path).without_random_faults().run().unwrap();
    assert_eq!(report.verdict, Verdict::Panicked);
    for text in [script, report.text] {
        assert!(text.contains("PANICKED   run 1 ends with an error"), "{text}");
    }
    let (script, _) = failure(|_| simulate::<Drifts>(with_protocol("Drifts"), [1], |_| ()));
    let report = Check::new::<Drifts>(&path).without_random_faults().run().unwrap();
    assert_eq!(report.verdict, Verdict::Nondeterministic);
    for text in [script, report.text] {
        assert!(text.contains("NONDETERMINISM   run 1 differs from its repetition"), "{text}");
    }
}

#[test]
fn a_test_that_decides_nothing_does_not_pass() {
    let fields = r#"protocol: Paxos, expect: ["always uniform_agreement"]"#;
    let (message, _) =
        failure(|directory| simulate::<PaxosSettings>(source(directory, fields), 1..=2, |_| ()));
    assert!(message.contains("in 2 runs, but every run was inconclusive"), "{message}");
    let (message, _) =
        failure(|directory| simulate::<PaxosSettings>(source(directory, fields), [], |_| ()));
    assert!(message.contains("at least one seed"), "{message}");
}

#[test]
fn a_goal_must_be_reached_with_some_seed() {
    let test = |directory: &TempDir, proposing_run| {
        let mut runs = 0..;
        let fields = r#"protocol: Paxos, expect: ["sometimes ballot_started"]"#;
        simulate::<PaxosSettings>(source(directory, fields), 1..=4, |sim| {
            if runs.next() == Some(proposing_run) {
                sim.request(NodeId(0), r#"Propose("x")"#);
            }
        });
    };
    test(&TempDir::new().unwrap(), 2);
    let (message, _) = failure(|directory| test(directory, 4));
    assert!(message.contains("no run satisfied `sometimes ballot_started`"), "{message}");
}

#[test]
fn each_output_is_selected_once_and_choices_follow_the_seed() {
    let mut choices = Vec::new();
    simulate::<RaftSettings>(FAILOVER, [1, 2, 1], |sim| {
        choices.push([sim.choose(0..1_000), sim.choose(0..1_000)]);
        sim.request(NodeId(0), r#"Append("x")"#);
        sim.run_for(ms(1_000));
        for output in sim.outputs().to_vec() {
            assert_eq!(
                sim.wait_for_output(ms(0), |node, value| Some((node, value.clone()))),
                (output.node, output.value)
            );
        }
    });
    assert!(choices[0] == choices[2] && choices[0] != choices[1] && choices[0][0] != choices[0][1]);
}
