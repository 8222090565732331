//! Each checker is shown what breaks its promise, and no other.

use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::Fact;

use super::{ASKABLE, checker};
use crate::atomic_commit::Outcome;
use crate::broken::{broken, is_violated};
use crate::saga::{Progress, SagaId};

/// Nodes 1 and 2 are services.
const COORDINATOR: NodeId = NodeId(0);

const fn saga(number: u32) -> SagaId {
    SagaId {
        coordinator: COORDINATOR,
        incarnation: 0,
        number,
    }
}

const fn begun(number: u32) -> (NodeId, Progress) {
    let (saga, steps) = (saga(number), 2);
    (COORDINATOR, Progress::Begun { saga, steps })
}

const fn ended(number: u32, outcome: Outcome) -> (NodeId, Progress) {
    (COORDINATOR, Progress::Ended(saga(number), outcome))
}

const fn done(node: u32, number: u32) -> (NodeId, Progress) {
    (NodeId(node), Progress::Done(saga(number)))
}

const fn refused(node: u32, number: u32) -> (NodeId, Progress) {
    (NodeId(node), Progress::Refused(saga(number)))
}

const fn compensated(node: u32, number: u32) -> (NodeId, Progress) {
    (NodeId(node), Progress::Compensated(saga(number)))
}

fn violated(told: &[(NodeId, Progress)]) -> Vec<&'static str> {
    let facts = told.iter().map(|(node, said)| Fact::Indicated(*node, said));
    broken(ASKABLE, checker, &facts.collect::<Vec<_>>())
}

#[test]
fn each_broken_promise_is_seen_by_its_checker_alone() {
    let (commit, abort) = (ended(0, Outcome::Commit), ended(0, Outcome::Abort));
    let both = [begun(0), done(1, 0), done(2, 0)];
    let with = |rest: &[(NodeId, Progress)]| violated(&[&both[..], rest].concat());
    assert_eq!(with(&[commit]), [""; 0]);
    assert_eq!(with(&[]), ["termination"]);
    assert_eq!(with(&[compensated(2, 0), commit]), ["all_or_nothing"]);
    assert_eq!(with(&[compensated(2, 0), abort]), ["all_or_nothing"]);
    let back = [compensated(2, 0), compensated(1, 0), abort];
    assert_eq!(with(&back), [""; 0]);
    assert_eq!(with(&[&back[..], &back[1..]].concat()), ["integrity"]);
    assert_eq!(with(&[done(1, 0), commit]), ["integrity"]);
    let never_done = [begun(0), compensated(1, 0), abort];
    assert_eq!(violated(&never_done), ["integrity"]);
}

#[test]
fn who_is_refused_because_of_what_is_taken_back_was_not_isolated() {
    let (first, second) = ([begun(0), done(1, 0)], [begun(1), refused(1, 1)]);
    let (ends, aborts) = (ended(1, Outcome::Abort), ended(0, Outcome::Abort));
    let back = [refused(2, 0), compensated(1, 0), aborts, ends];
    let dirty = [&first[..], &second, &back].concat();
    assert_eq!(violated(&dirty), ["isolation"]);
    let kept = [done(2, 0), ended(0, Outcome::Commit), ends];
    assert_eq!(violated(&[&first[..], &second, &kept].concat()), [""; 0]);
}

#[test]
fn a_saga_cannot_change_its_outcome() {
    let (commit, abort) = (ended(0, Outcome::Commit), ended(0, Outcome::Abort));
    assert_eq!(violated(&[begun(0), abort, abort]), [""; 0]);
    assert_eq!(violated(&[begun(0), abort, commit]), ["all_or_nothing"]);
}

#[test]
fn isolation_counts_a_step_that_is_first_reported_in_a_recovery() {
    let (service, compensation) = (NodeId(1), Progress::Compensated(saga(0)));
    let facts = [
        (0, Fact::Crashed(service)),
        (1, Fact::Recovered(service)),
        (1, Fact::Indicated(service, &Progress::Done(saga(0)))),
        (2, Fact::Indicated(service, &Progress::Refused(saga(1)))),
        (3, Fact::Indicated(service, &compensation)),
    ];
    assert!(is_violated(checker("isolation"), &facts));
}
