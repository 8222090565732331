//! The rules for the state at the end of a run: held messages, and nodes that have all failed.

use builtin::builtin_registry;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::testing::parse;
use run::{AssertionStatus, Run, RunOptions, Verdict, evaluate};

fn run(fields: &str) -> Run {
    let text = format!(r#"(name: "s", nodes: 3, {fields})"#);
    evaluate(&parse(builtin_registry(), &text), RunOptions::default())
}

#[test]
fn a_held_message_is_activity_if_its_partition_heals() {
    for seed in 0..30 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let node = rng.random_range(0..3);
        let length = rng.random_range(2..200);
        // An endless series extends no deadline.
        let series = format!("Isolate(node: {node}, at: 0s, for: {length}s, every: 300s)");
        let permanent = format!("Isolate(node: {node}, at: 0s)");
        let both = format!("{series}, {permanent}");
        for (faults, expected) in
            [(series, Verdict::Fail), (permanent, Verdict::Pass), (both, Verdict::Pass)]
        {
            let fields = format!(
                r#"protocol: EagerMulticast, links: Assumed(Reliable), faults: [{faults}],
                workload: [(at: 1ms, node: 0, do: Multicast("a"))],
                expect: ["eventually quiescent within 1s"]"#
            );
            assert_eq!(run(&fields).verdict, expected, "{fields}");
        }
    }
}

fn a_waiver_needs_a_survivor(seeds: u32) {
    let mut waived_runs = [0, 0];
    for seed in 0..seeds {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed.into());
        let (protocol, operation, liveness, safety) = [
            ("EagerMulticast", r#"Multicast("a")"#, "validity", "no_creation"),
            ("RetryRpc", "Call(Add(1))", "every_call_answered", "at_most_once_effect"),
        ]
        .choose(rng)
        .expect("there should be protocols");
        let has_survivor = rng.random_bool(0.5);
        let faults = (0..if has_survivor { 2 } else { 3 }).map(|node| {
            let fault = ["Crash", "Leave"].choose(rng).expect("there should be faults");
            format!("{fault}(node: {node}, at: {}us),", rng.random_range(20_000..30_000))
        });
        let fields = format!(
            r#"protocol: {protocol}, faults: [{}],
            workload: [(every: 1ms, until: 40ms, node: [1, 2], do: {operation})],
            expect: ["eventually {liveness} within 10s", "always {safety}"]"#,
            String::from_iter(faults)
        );
        let run = run(&fields);
        let [liveness, safety] = &run.assertions[..] else { panic!("{fields}") };
        assert_eq!(safety.status, AssertionStatus::Held, "{fields}");
        if !liveness.is_violation() {
            let has_waiver = liveness.obligations.as_ref().is_some_and(|it| it.waived > 0);
            let is_decided = has_survivor || !has_waiver;
            let expected = if is_decided { Verdict::Pass } else { Verdict::Inconclusive };
            assert_eq!(run.verdict, expected, "{fields}");
            waived_runs[usize::from(has_survivor)] += u32::from(has_waiver);
        }
    }
    assert!(waived_runs.iter().all(|it| *it >= seeds / 10), "{waived_runs:?}");
}

in_both_tiers!(a_waiver_needs_a_survivor, 40, 200);
