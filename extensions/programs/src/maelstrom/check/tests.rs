//! Tests of the checkers on small histories.

use kernel::overlay::Overlay;
use kernel::port_spec::PortSpec;
use kernel::property::{CrashKind, Delayer, ObligationReport, Scope, Scoped};
use kernel::time::{SimDuration, SimTime};

use super::*;
use crate::maelstrom::generator::Generator;
use crate::maelstrom::port::Attempt;
use crate::maelstrom::{Completion, Indication, MicroOp, Operation, Request};

pub(super) const DONE: Outcome = Outcome::Ok(Reply::Done);
/// The time limit of the liveness properties, in seconds.
pub(super) const LIMIT: u64 = 10;

/// The second from which each operation is the last one of its client's final phase.
pub(super) const FINAL: u64 = 95;

/// An operation at a node, with its start and end in seconds.
pub(super) type Entry = (u32, (u64, u64), Operation, Outcome);

/// A fault, without its start.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    /// A temporary fault that lasts until this second.
    Temporary(u64),
    Crash(u32, CrashKind),
}

/// A history of three nodes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run<'a> {
    pub entries: &'a [Entry],
    pub faults: &'a [(u64, Fault)],
}

impl Run<'_> {
    /// Passes on the observations up to the second `end`. A fault precedes the operations of its
    /// second.
    pub fn replay(
        self,
        end: u64,
        mut observer: impl FnMut(Moment, &Observation<'_, MaelstromPort>),
    ) {
        let mut events = Vec::from_iter(self.faults.iter().zip(0..).map(|(it, i)| (it.0, None, i)));
        for (index, (_, (start, end), ..)) in self.entries.iter().enumerate() {
            events.extend([(*start, Some(false), index), (*end, Some(true), index)]);
        }
        events.retain(|it| it.0 <= end);
        events.sort();
        let mut started = [const { Vec::new() }; 3];
        for (event, (second, is_end, index)) in (1..).zip(events) {
            let mut observe = |observation: Observation<'_, MaelstromPort>| {
                observer(Moment { at: at(second), event }, &observation);
            };
            let Some(is_end) = is_end else {
                observe(match self.faults[index].1 {
                    Fault::Temporary(until) => Observation::Disrupted(at(until), Delayer::Fault(0)),
                    Fault::Crash(node, kind) => Observation::Crashed(NodeId(node), kind),
                });
                continue;
            };
            let (node, _, operation, outcome) = self.entries[index].clone();
            let (started, node) = (&mut started[node as usize], NodeId(node));
            if !is_end {
                started.push(index);
                let attempt = (second >= FINAL).then(|| Attempt {
                    number: 1,
                    is_last_operation: true,
                    offsets: BTreeMap::new(),
                    permanent_fault: None,
                });
                let request =
                    Request { operation, number: 0, generator: Generator::DEFAULT, attempt };
                observe(Observation::Requested(node, &request));
            } else if let Some(index) = started.iter().position(|it| *it == index) {
                let completion = Completion { index, outcome, operation };
                observe(Observation::Indicated(node, &Indication::Completion(completion)));
            }
        }
    }

    /// Checks the history up to the second `end`.
    pub fn check(self, property: &str, scope: Scope, end: u64) -> (CheckResult, ObligationReport) {
        let mut checker = checker(property, scope, LIMIT);
        self.replay(end, |moment, observation| checker.observe(moment, observation).unwrap());
        let result = checker.finish(&run_end(end));
        (result, checker.judge().map(|it| it.report().clone()).unwrap_or_default())
    }

    pub fn verdict(self, property: &str, scope: Scope) -> String {
        abbreviate(self.check(property, scope, 100).0)
    }
}

/// Returns the checker of an assertion about three nodes, with a time limit in seconds.
pub(super) fn checker(
    property: &str,
    scope: Scope,
    limit: u64,
) -> impl Property<MaelstromPort> + use<> {
    let spec = properties().into_iter().find(|it| it.info.name == property).unwrap();
    let checker = (spec.checker)(&Overlay::complete(3));
    let mut checker =
        Scoped::new(checker, spec.info.attribution, scope, 3, MaelstromPort::is_result);
    checker.set_limit(SimDuration::from_secs(limit));
    checker
}

pub(super) fn at(second: u64) -> SimTime {
    SimTime::ZERO.after(SimDuration::from_secs(second))
}

pub(super) fn run_end(second: u64) -> RunEnd {
    RunEnd { at: at(second), complete: true, idle_since: None, inactive_since: None }
}

/// Returns `held`, `pending`, `not exercised`, the waiver or the violation.
pub(super) fn abbreviate(result: CheckResult) -> String {
    match result {
        CheckResult::Held(_) => "held".to_owned(),
        CheckResult::Pending(_) => "pending".to_owned(),
        CheckResult::Violated(violation) => violation.message,
        CheckResult::DoesNotApply(waiver) => waiver.to_string(),
        _ => "not exercised".to_owned(),
    }
}

/// Checks a history without faults. A safety check does not require that every client was served.
fn verdict(property: &str, entries: &[Entry]) -> String {
    let run = Run { entries, faults: &[] };
    let Some((_, check)) = safety_checks().into_iter().find(|it| it.0.name == property) else {
        return run.verdict(property, Scope::All);
    };
    let mut history = History::default();
    run.replay(100, |moment, observation| _ = history.observe(moment, observation));
    abbreviate(check(&history).unwrap_or_else(CheckResult::Violated))
}

#[track_caller]
fn assert_verdict(property: &str, entries: &[Entry], expected: &str) {
    let verdict = verdict(property, entries);
    assert!(verdict.contains(expected), "{property}: expected `{expected}`, got `{verdict}`");
}

#[test]
fn equal_ids_are_reported() {
    let id =
        |node, id: &str| (node, (0, 1), Operation::Generate, Outcome::Ok(Reply::Id(id.to_owned())));
    assert_verdict("unique_ids", &[id(0, "1"), id(1, "\"1\"")], "held");
    assert_verdict("unique_ids", &[id(0, "1"), id(1, "1")], "and so did Generate at node 0");
}

#[test]
fn broadcast_is_due_only_after_its_deadline() {
    let read = |node, at, elements: &[i64]| {
        (node, (at, at), Operation::Read, Outcome::Ok(Reply::Elements(elements.to_vec())))
    };
    let with =
        |outcome, last| [(0, (0, 1), Operation::Broadcast(7), outcome), read(0, 2, &[7]), last];
    assert_verdict("convergence", &with(DONE, read(1, 11, &[])), "pending");
    assert_verdict("convergence", &with(DONE, read(1, 12, &[])), "missing at node 1");
    assert_verdict("convergence", &with(DONE, read(1, FINAL, &[7])), "held");
    assert_verdict("convergence", &with(Outcome::TimedOut, read(1, FINAL, &[])), "not exercised");
    assert_verdict("no_creation", &with(Outcome::TimedOut, read(1, 3, &[7])), "held");
    assert_verdict("no_creation", &with(Outcome::Failed(11), read(1, 3, &[7])), "returned 7");
    assert_verdict("no_creation", &with(DONE, read(1, 3, &[7, 8])), "returned 8");
}

#[test]
fn counter_may_include_indefinite_additions() {
    let with_read = |at, value| {
        let add = |delta, outcome| (0, (0, 1), Operation::Add(delta), outcome);
        let read = (0, (at, at), Operation::Read, Outcome::Ok(Reply::Number(value)));
        [
            add(10, DONE),
            add(5, Outcome::TimedOut),
            add(-1, Outcome::Indefinite(13)),
            add(100, Outcome::Failed(11)),
            read,
        ]
    };
    for value in 0..120 {
        let expected =
            if [9, 10, 14, 15].contains(&value) { "held" } else { "4 values from 9 to 15" };
        assert_verdict("convergence", &with_read(FINAL, value), expected);
    }
    assert_verdict("convergence", &with_read(5, 0), "pending");
    let recent = (0, (18, 19), Operation::Add(3), DONE);
    let with_recent = |value| [&with_read(20, value)[..], std::slice::from_ref(&recent)].concat();
    assert_verdict("convergence", &with_recent(10), "pending");
    assert_verdict("convergence", &with_recent(3), "4 values from 12 to 18");
}

#[test]
fn log_anomalies_are_reported() {
    let send = |at, message, offset| {
        (0, (at, at), Operation::Send(1, message), Outcome::Ok(Reply::Number(offset)))
    };
    let poll = |start, records: &[(i64, i64)]| {
        (
            1,
            (5, 5),
            Operation::Poll(0, 2),
            Outcome::Ok(Reply::Records([(1, (start, records.to_vec()))].into())),
        )
    };
    let list = |offset| {
        (
            1,
            (6, 6),
            Operation::ListCommittedOffsets(0, 2),
            Outcome::Ok(Reply::Offsets([(1, offset)].into())),
        )
    };
    let with = |last: &[Entry]| [&[send(0, 7, 10), send(1, 8, 20), send(2, 9, 30)], last].concat();
    for property in ["unique_offsets", "no_lost_write", "monotonic_offsets"] {
        assert_verdict(property, &with(&[poll(0, &[(10, 7), (20, 8)]), list(30)]), "held");
        assert_verdict(property, &with(&[poll(11, &[(20, 8)])]), "held");
    }
    assert_verdict("unique_offsets", &with(&[send(3, 6, 20)]), "reported message 8 there");
    assert_verdict("unique_offsets", &with(&[poll(0, &[(10, 7), (15, 7)])]), "a copy at offset 10");
    assert_verdict("unique_offsets", &with(&[poll(0, &[(5, 1)])]), "never sent");
    assert_verdict("no_lost_write", &with(&[poll(0, &[(10, 7), (30, 9)])]), "skipped offset 20");
    assert_verdict("no_lost_write", &with(&[poll(0, &[(20, 8)])]), "skipped offset 10");
    assert_verdict("no_lost_write", &with(&[poll(0, &[(10, 7)]), list(30)]), "unread offset 20");
    assert_verdict("monotonic_offsets", &with(&[poll(0, &[(20, 8), (10, 7)])]), "at least 21");
    assert_verdict("monotonic_offsets", &with(&[poll(11, &[(10, 7)])]), "at least 11");
    assert_verdict("monotonic_offsets", &with(&[send(3, 6, 25)]), "got offset 30");
}

#[test]
fn stale_read_is_not_linearizable() {
    let get = |time, value| (1, time, Operation::Get(0), Outcome::Ok(Reply::Values(vec![value])));
    let put = |outcome| (0, (1, 2), Operation::Put(0, 5), outcome);
    assert_verdict("linearizability", &[put(DONE), get((0, 3), None)], "held");
    assert_verdict("linearizability", &[put(DONE), get((3, 4), None)], "allow only \"ok 5\"");
    assert_verdict(
        "linearizability",
        &[put(Outcome::TimedOut), get((3, 4), None), get((5, 6), Some(5))],
        "held",
    );
    assert_verdict(
        "linearizability",
        &[put(Outcome::Failed(11)), get((3, 4), Some(5))],
        "allow only \"ok null\"",
    );
}

#[test]
fn errors_do_not_hide_anomalies() {
    let cas = |from| (0, (3, 4), Operation::Cas(0, from, 9), Outcome::Failed(22));
    let put = |outcome| (0, (1, 2), Operation::Put(0, 5), outcome);
    assert_verdict("linearizability", &[put(DONE), cas(4)], "held");
    assert_verdict("linearizability", &[put(DONE), cas(5)], "allow only \"ok\"");
    let rejected_writes = [vec![put(Outcome::Failed(20)); 5], vec![cas(4)]].concat();
    assert_verdict("valid_responses", &rejected_writes, "pending");
}

const LEVELS: [&str; 5] = [
    "read_uncommitted",
    "read_committed",
    "snapshot_isolation",
    "serializability",
    "strict_serializability",
];

fn transaction(steps: &str, outcome: Outcome) -> Entry {
    let steps = steps.split(' ').map(|step| MicroOp::parse(step).unwrap());
    (0, (0, 1), Operation::Txn(steps.collect()), outcome)
}

/// Each anomaly is allowed below the level that Adya (1999, chapter 3) and Berenson et al. (1995,
/// table 4) assign to it.
#[test]
fn each_anomaly_violates_its_level_and_the_stronger_ones() {
    let lists = |steps, reads: &[&[i64]]| {
        transaction(steps, Outcome::Ok(Reply::Lists(reads.iter().map(|it| it.to_vec()).collect())))
    };
    let values = |steps, reads: &[Option<i64>]| {
        transaction(steps, Outcome::Ok(Reply::Values(reads.to_vec())))
    };
    let later = |entry: Entry| (1, (2, 3), entry.2, entry.3);
    let cases = [
        (
            "write cycle",
            0,
            vec![
                lists("w1=1 w2=1", &[]),
                lists("w1=2 w2=2", &[]),
                lists("r1 r2", &[&[1, 2], &[2, 1]]),
            ],
        ),
        (
            "write cycle with an unread append",
            0,
            vec![
                lists("w1=1 w2=1", &[]),
                lists("w1=2 w2=2", &[]),
                lists("r1 r2", &[&[1, 2], &[2]]),
            ],
        ),
        ("own write lost", 0, vec![lists("w1=1 r1", &[&[]])]),
        ("garbage read", 0, vec![values("r1", &[Some(9)])]),
        (
            "aborted read",
            1,
            vec![transaction("w1=1", Outcome::Failed(30)), values("r1", &[Some(1)])],
        ),
        ("intermediate read", 1, vec![values("w1=1 w1=2", &[]), values("r1", &[Some(1)])]),
        ("circular flow", 1, vec![values("w1=1 r2", &[Some(2)]), values("w2=2 r1", &[Some(1)])]),
        (
            "incompatible order",
            1,
            vec![
                lists("w1=1", &[]),
                lists("w1=2", &[]),
                lists("r1", &[&[1]]),
                lists("r1", &[&[2]]),
            ],
        ),
        (
            "lost update",
            2,
            vec![
                values("r1 w1=1", &[None]),
                values("r1 w1=2", &[None]),
                values("r1 w1=3", &[Some(1)]),
                values("r1 w1=4", &[Some(1)]),
            ],
        ),
        (
            "lost append",
            2,
            vec![lists("r1 w1=1", &[&[]]), lists("r1 w1=2", &[&[]]), lists("r1", &[&[1]])],
        ),
        ("read skew", 2, vec![lists("w1=1 w2=1", &[]), lists("r1 r2", &[&[1], &[]])]),
        ("unrepeatable read", 2, vec![values("w1=1", &[]), values("r1 r1", &[None, Some(1)])]),
        ("write skew", 3, vec![lists("r1 w2=1", &[&[]]), lists("r2 w1=2", &[&[]])]),
        ("stale read", 4, vec![values("w1=1", &[]), later(values("r1", &[None]))]),
        (
            "indefinite write",
            5,
            vec![
                transaction("w1=1", Outcome::TimedOut),
                later(lists("r1 w1=2 r1", &[&[1], &[1, 2]])),
            ],
        ),
    ];
    for (name, weakest, history) in cases {
        for (level, property) in LEVELS.into_iter().enumerate() {
            let verdict = verdict(property, &history);
            assert_eq!(verdict == "held", level < weakest, "{name}, {property}: {verdict}");
        }
    }
}
