//! Compares the ledger with a naive model that advances one nanosecond at a time.

use std::collections::BTreeSet;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::id::NodeId;
use crate::port::Port;
use crate::property::{
    CheckResult, CrashKind, Delayer, Moment, ObligationReport, Observation, Property, RunEnd,
    Source, leads_to,
};
use crate::time::{SimDuration, SimTime};

const NODES: u32 = 3;
const END: u64 = 40;

/// A request opens an obligation of its node with the given key and source. An indication meets it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Keys;

impl Port for Keys {
    type Request = u32;
    type Indication = u32;
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Open(u32, NodeId),
    Meet(u32),
    Crash(NodeId, CrashKind),
    Restart(NodeId),
    Omit(NodeId),
    Disrupt(u64),
    Suspend(u64),
}

/// Derives the source of an obligation from its key.
const fn source(key: u32) -> Source {
    let node = NodeId(key / 3 % NODES);
    [Source::None, Source::Correct(node), Source::Volatile(node)][key as usize % 3]
}

fn below(rng: &mut ChaCha8Rng, bound: u32) -> u32 {
    rng.next_u32() % bound
}

/// Returns at most one step per nanosecond.
fn generate(rng: &mut ChaCha8Rng) -> Vec<(u64, Step)> {
    let mut down = BTreeSet::new();
    let mut stopped = BTreeSet::new();
    let mut keys = Vec::new();
    let mut steps = Vec::new();
    for at in 0..END {
        let node = NodeId(below(rng, NODES));
        let step = match below(rng, 24) {
            0..3 => {
                keys.push(u32::try_from(keys.len()).unwrap_or(0) * 9 + below(rng, 9));
                Step::Open(keys[keys.len() - 1], node)
            }
            3..9 if !keys.is_empty() => Step::Meet(keys[rng.next_u32() as usize % keys.len()]),
            9 if down.insert(node) => Step::Crash(node, CrashKind::Temporary),
            10 if below(rng, 3) == 0 && stopped.insert(node) => {
                down.insert(node);
                Step::Crash(node, CrashKind::Permanent)
            }
            11..16 if !stopped.contains(&node) && down.remove(&node) => Step::Restart(node),
            16 if below(rng, 5) == 0 => Step::Omit(node),
            17 => Step::Disrupt(at + u64::from(below(rng, 6))),
            _ => continue,
        };
        steps.push((at, step));
    }
    steps
}

/// Returns the numbers of obligations that were met, violated, waived and left open.
fn count_down(steps: &[(u64, Step)], limit: u64) -> [u64; 4] {
    let mut counts = [0; 4];
    for &(since, step) in steps {
        let Step::Open(key, owner) = step else { continue };
        let nodes = [Some(owner), source(key).node()];
        let is_involved = |node| nodes.contains(&Some(node));
        let mut down = BTreeSet::new();
        let mut is_waived = false;
        let mut calm_since = since;
        let mut outcome = 3;
        for now in 0..=END {
            let mut is_met = false;
            match steps.iter().find(|it| it.0 == now).map(|it| it.1) {
                Some(Step::Meet(other)) => is_met = other == key && now > since,
                Some(Step::Crash(node, kind)) if is_involved(node) => {
                    down.insert(node);
                    is_waived |= kind == CrashKind::Permanent
                        || now > since && source(key) == Source::Volatile(node);
                }
                Some(Step::Restart(node)) if down.remove(&node) => calm_since = calm_since.max(now),
                Some(Step::Omit(node)) => is_waived |= is_involved(node),
                Some(Step::Disrupt(until)) => calm_since = calm_since.max(until),
                _ => (),
            }
            if now < since {
                continue;
            }
            if is_met || is_waived {
                outcome = if is_met { 0 } else { 2 };
                break;
            } else if down.is_empty() && now >= calm_since + limit {
                outcome = 1;
                break;
            }
        }
        counts[outcome] += 1;
    }
    counts
}

fn check(steps: &[(u64, Step)], limit: u64) -> (CheckResult, ObligationReport) {
    let mut checker = leads_to::<Keys, u32, (), ()>(
        "key",
        (),
        |ledger, (), observation| match *observation {
            Observation::Requested(node, &key) => ledger.open(key, node, source(key), ()),
            Observation::Indicated(_, key) => ledger.meet(key),
            _ => (),
        },
        |_| "unmet".into(),
    );
    checker.set_limit(SimDuration::from_nanos(limit));
    for (at, step) in steps {
        let observation = match step {
            Step::Open(key, node) => Observation::Requested(*node, key),
            Step::Meet(key) => Observation::Indicated(NodeId(0), key),
            Step::Crash(node, kind) => Observation::Crashed(*node, *kind),
            Step::Restart(node) => Observation::Recovered(*node),
            Step::Omit(node) => Observation::Omitted(*node),
            Step::Disrupt(until) => {
                Observation::Disrupted(SimTime::from_nanos(*until), Delayer::Fault(0))
            }
            Step::Suspend(until) => {
                Observation::Disrupted(SimTime::from_nanos(*until), Delayer::Suspension(NodeId(1)))
            }
        };
        let moment = Moment { at: SimTime::from_nanos(*at), event: at + 1 };
        assert_eq!(checker.observe(moment, &observation), Ok(()));
    }
    let end = RunEnd {
        at: SimTime::from_nanos(END),
        complete: true,
        idle_since: None,
        inactive_since: None,
    };
    let result = checker.finish(&end);
    (result, checker.judge().expect("the checker should have a ledger").report().clone())
}

#[test]
fn outcomes_match_a_naive_countdown() {
    let mut totals = [0; 4];
    for seed in 0..5_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let steps = generate(&mut rng);
        let limit = u64::from(1 + below(&mut rng, 11));
        let expected = count_down(&steps, limit);
        let (result, report) = check(&steps, limit);
        let counts = [report.met, report.violated, report.waived, report.open];
        assert_eq!(counts, expected, "within {limit}: {steps:?}");
        assert_eq!(report.opened, counts.iter().sum::<u64>());
        assert_eq!(matches!(result, CheckResult::Violated(_)), report.violated > 0);
        totals = std::array::from_fn(|index| totals[index] + counts[index]);
    }
    assert!(totals.iter().all(|count| *count > 1_000), "each outcome should be common: {totals:?}");
}

/// An obligation exceeds the suspensions if the process ran for longer than the limit in a period
/// without any other fault.
#[test]
fn a_suspension_only_stops_the_clock() {
    let mut totals = [0; 2];
    for seed in 0..5_000 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let limit = u64::from(3 + below(rng, 10));
        let met_at = u64::from(below(rng, 30));
        let mut steps = vec![(0, Step::Open(0, NodeId(0)))];
        let mut running = 0;
        let mut longest = 0;
        let mut now = 0;
        while now < met_at {
            running += 1;
            longest = longest.max(running);
            now += 1;
            let until = now + 1 + u64::from(below(rng, 3));
            match below(rng, 16) {
                0..3 if until < met_at => steps.push((now, Step::Suspend(until))),
                3 if until < met_at => {
                    steps.push((now, Step::Disrupt(until)));
                    running = 0;
                }
                _ => continue,
            }
            now = until;
        }
        steps.push((met_at, Step::Meet(0)));
        let (_, report) = check(&steps, limit);
        if let (0, Some(extension)) = (report.violated, report.extension) {
            assert_eq!(extension.exceeds_suspensions, longest > limit, "within {limit}: {steps:?}");
            totals[usize::from(longest > limit)] += 1;
        }
    }
    assert!(totals.iter().all(|count| *count > 300), "each outcome should be common: {totals:?}");
}
