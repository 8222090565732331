//! Tests of `convergence` on histories with faults.

use std::collections::BTreeSet;

use kernel::property::{CheckResult, CrashKind, Delayer, Scope};

use super::tests::{DONE, Entry, FINAL, Fault, LIMIT, Run};
use super::*;
use crate::maelstrom::Operation;

const END: u64 = 80;
const ERROR: Outcome = Outcome::Failed(11);
const BROADCAST: Entry = (0, (0, 1), Operation::Broadcast(7), DONE);

const fn stop(at: u64, node: u32) -> (u64, Fault) {
    (at, Fault::Crash(node, CrashKind::Permanent))
}

fn read(node: u32, time: (u64, u64), elements: &[i64]) -> Entry {
    (node, time, Operation::Read, Outcome::Ok(Reply::Elements(elements.to_vec())))
}

#[track_caller]
fn assert_verdict(property: &str, entries: &[Entry], faults: &[(u64, Fault)], expected: &str) {
    let verdict = Run { entries, faults }.verdict(property, Scope::All);
    assert!(verdict.contains(expected), "{property}: expected `{expected}`, got `{verdict}`");
}

#[test]
fn a_stale_read_counts_from_its_invocation() {
    let with = |time| [BROADCAST, read(1, time, &[]), read(1, (FINAL, FINAL), &[7])];
    assert_verdict("convergence", &with((11, 40)), &[], "held");
    assert_verdict("convergence", &with((12, 15)), &[], "missing at node 1");
    assert_verdict("convergence", &with((12, 15)), &[stop(16, 1)], "missing at node 1");
    // The read may have taken effect after the fault.
    assert_verdict("convergence", &with((12, 15)), &[(14, Fault::Temporary(14))], "held");
    assert_verdict("convergence", &with((12, 15)), &[(16, Fault::Temporary(20))], "missing");
    assert_verdict(
        "convergence",
        &with((5, 5)),
        &[(FINAL + 1, Fault::Temporary(FINAL + 2))],
        "pending",
    );
}

#[test]
fn extensions_and_waivers_are_reported() {
    let entries = &[BROADCAST, read(1, (15, 15), &[]), read(2, (FINAL, FINAL), &[7])];
    let run = Run { entries, faults: &[(2, Fault::Temporary(8)), stop(20, 1)] };
    let (result, report) = run.check("convergence", Scope::All, FINAL);
    assert_eq!(result, CheckResult::Held("1 update reached 1 node".to_owned()));
    assert_eq!([report.opened, report.met, report.waived, report.open], [2, 1, 1, 0]);
    assert_eq!(report.extension.unwrap().delayers, BTreeSet::from([Delayer::Fault(0)]));
    assert_eq!(run.verdict("convergence", Scope::Only(vec![NodeId(1)])), "the reader crashed");
    assert_eq!(run.verdict("availability", Scope::Only(vec![NodeId(1)])), "the client crashed");
}

#[test]
fn a_scope_keeps_violations_by_owner() {
    let entries = &[BROADCAST, read(1, (15, 15), &[]), read(2, (FINAL, FINAL), &[7])];
    let verdict = |scope| Run { entries, faults: &[] }.verdict("convergence", scope);
    assert!(verdict(Scope::Only(vec![NodeId(1)])).contains("node 1"));
    assert_eq!(verdict(Scope::Only(vec![NodeId(2)])), "held");
}

#[test]
fn a_message_is_unseen_only_if_all_nodes_keep_missing_it() {
    let poll = |node, at, records: &[(i64, i64)]| {
        let reply = Reply::Records([(1, (0, records.to_vec()))].into());
        (node, (at, at), Operation::Poll(1, 1), Outcome::Ok(reply))
    };
    let check = |polls: &[(u32, u64)], last: &[Entry], expected| {
        let send = (0, (0, 1), Operation::Send(1, 7), Outcome::Ok(Reply::Number(5)));
        let polls = Vec::from_iter(polls.iter().map(|(node, at)| poll(*node, *at, &[])));
        assert_verdict("convergence", &[&[send], &polls[..], last].concat(), &[], expected);
    };
    let found = [poll(0, FINAL, &[(5, 7)])];
    check(&[(0, 12), (0, 13), (0, 14)], &found, "got offset 5, but after the deadline");
    check(&[(0, 11), (0, 13), (0, 14)], &found, "held");
    check(&[(0, 11), (0, 13), (0, 14)], &[], "pending");
    check(&[(0, 2), (1, 12), (1, 13), (1, 14)], &found, "held");
    // A log may delete a polled message only after its commit.
    let polled = poll(0, 2, &[(5, 7)]);
    let commit = (0, (3, 3), Operation::CommitOffsets, Outcome::Ok(Reply::Done));
    let emptied = [(0, FINAL), (0, FINAL + 1), (0, FINAL + 2)];
    check(&emptied, std::slice::from_ref(&polled), "got offset 5, but after the deadline");
    check(&emptied, &[polled, commit], "held");
}

/// A linear congruential generator (Knuth's MMIX).
pub(super) struct Random(pub u64);

impl Random {
    pub const fn below(&mut self, bound: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }

    pub fn index(&mut self, length: u64) -> usize {
        usize::try_from(self.below(length)).unwrap()
    }
}

/// Returns the history of a set, a counter or a log whose reads lag by up to `lag` seconds, and
/// whose operations fail during one period of that length. Each operation is an update or a read.
fn generate(seed: u64, lag: u64) -> (Vec<Entry>, Vec<(u64, Fault)>) {
    let mut random = Random(seed);
    let mut faults = Vec::new();
    for _ in 0..random.below(3) {
        let at = random.below(END);
        faults.push((at, Fault::Temporary(at + random.below(8))));
    }
    let stopped = u32::try_from(random.below(4)).unwrap();
    let stop_time = random.below(END);
    faults.extend((stopped < 3).then_some(stop(stop_time, stopped)));
    let outage = random.below(END);
    let mut updates: Vec<(u64, i64)> = Vec::new();
    let mut entries = Vec::new();
    for start in 0..END {
        let node = u32::try_from(random.below(3)).unwrap();
        let time = (start, start + random.below(3));
        let delay = random.below(lag + 1).max(lag / 2);
        let visible = updates.iter().filter(|(at, _)| at + delay <= start).map(|it| it.1);
        let value = i64::try_from(start).unwrap() + 1;
        let is_update = random.below(12) == 0;
        let (operation, reply) = match (seed % 3, is_update) {
            (0, true) => (Operation::Broadcast(value), Reply::Done),
            (0, false) => (Operation::Read, Reply::Elements(visible.collect())),
            (1, true) => (Operation::Add(value), Reply::Done),
            (1, false) => (Operation::Read, Reply::Number(visible.sum())),
            (_, true) => (Operation::Send(0, value), Reply::Number(value)),
            (_, false) => {
                let offset = updates.iter().find(|it| it.0 + lag + 3 > start).map_or(0, |it| it.1);
                let due = updates.iter().filter(|it| it.1 >= offset && it.0 + lag <= start);
                let records = due.map(|it| (it.1, it.1)).collect();
                (Operation::Poll(0, 1), Reply::Records([(0, (offset, records))].into()))
            }
        };
        let has_failed = (outage..outage + lag).contains(&start);
        if node != stopped || time.1 < stop_time {
            updates.extend((is_update && !has_failed).then_some((time.1, value)));
            entries.push((
                node,
                time,
                operation,
                if has_failed { ERROR } else { Outcome::Ok(reply) },
            ));
        }
    }
    (entries, faults)
}

fn is_violated(run: Run<'_>, property: &str, end: u64) -> bool {
    let (result, report) = run.check(property, Scope::All, end);
    assert_eq!(report.open, 0, "a run should not continue for a black box");
    matches!(result, CheckResult::Violated(_))
}

#[test]
fn generated_violations_are_final() {
    let mut counts = BTreeMap::<_, u32>::new();
    let property = "convergence";
    for seed in 0..150 {
        let (entries, mut faults) = generate(seed, 40);
        let run = Run { entries: &entries, faults: &faults };
        let mut ends = (0..=END).step_by(8);
        let Some(first) = ends.find(|end| is_violated(run, property, *end)) else { continue };
        *counts.entry(seed % 3).or_default() += 1;
        assert!(ends.all(|end| is_violated(run, property, end)), "{property}, seed {seed}");
        faults.push((first + 1, Fault::Temporary(END)));
        faults.extend((0..3).map(|node| stop(first + 1, node)));
        assert!(is_violated(Run { entries: &entries, faults: &faults }, property, END + 9));
    }
    assert!(counts.len() == 3 && counts.values().all(|it| *it >= 3), "{counts:?}");
}

#[test]
fn generated_systems_within_the_limit_never_fail() {
    for seed in 0..300 {
        let (entries, faults) = generate(seed, LIMIT);
        let run = Run { entries: &entries, faults: &faults };
        assert!(!is_violated(run, "convergence", END + 9), "seed {seed}");
    }
}

/// Compares the checker of a set with the rule, which is evaluated for each read and second.
#[test]
fn generated_stale_reads_match_the_rule() {
    let mut counts = [0; 2];
    for seed in (0..900).step_by(3) {
        let (mut entries, faults) = generate(seed, 14);
        entries.retain(|it| it.3 != ERROR);
        let is_calm = |second| {
            !faults.iter().any(
                |it| matches!(*it, (at, Fault::Temporary(until)) if (at..=until).contains(&second)),
            )
        };
        let is_stale = |(_, (start, end), _, outcome): &Entry| {
            let Outcome::Ok(Reply::Elements(elements)) = outcome else { return false };
            let is_missing = |(_, (_, acknowledged), operation, _): &Entry| {
                acknowledged + LIMIT < *start
                    && matches!(operation, Operation::Broadcast(it) if !elements.contains(it))
            };
            entries.iter().any(is_missing) && (start - LIMIT..=*end).all(is_calm)
        };
        let expected = entries.iter().any(is_stale);
        let run = Run { entries: &entries, faults: &faults };
        assert_eq!(is_violated(run, "convergence", END + 9), expected, "seed {seed}");
        counts[usize::from(expected)] += 1;
    }
    assert!(counts.iter().all(|it| *it >= 30), "{counts:?}");
}
