//! Tests that each checker detects violations of exactly one property.

use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::Observation;

use super::{ASKABLE, checker};
use crate::atomic_commit::TransactionOutcome;
use crate::saga::{SagaEvent, SagaId};
use crate::test_support::{is_violated, violated_properties};

/// The coordinator. Nodes 1 and 2 are services.
const COORDINATOR: NodeId = NodeId(0);

const fn saga(seq: u32) -> SagaId {
    SagaId {
        coordinator: COORDINATOR,
        incarnation: 0,
        seq,
    }
}

const fn begun(number: u32) -> (NodeId, SagaEvent) {
    let (saga, steps) = (saga(number), 2);
    (COORDINATOR, SagaEvent::Begun { saga, steps })
}

const fn ended(number: u32, outcome: TransactionOutcome) -> (NodeId, SagaEvent) {
    (COORDINATOR, SagaEvent::Ended(saga(number), outcome))
}

const fn done(node: u32, number: u32) -> (NodeId, SagaEvent) {
    (NodeId(node), SagaEvent::Done(saga(number)))
}

const fn refused(node: u32, number: u32) -> (NodeId, SagaEvent) {
    (NodeId(node), SagaEvent::Refused(saga(number)))
}

const fn compensated(node: u32, number: u32) -> (NodeId, SagaEvent) {
    (NodeId(node), SagaEvent::Compensated(saga(number)))
}

fn violated(told: &[(NodeId, SagaEvent)]) -> Vec<&'static str> {
    let facts = told
        .iter()
        .map(|(node, said)| Observation::Indicated(*node, said));
    violated_properties(ASKABLE, checker, &facts.collect::<Vec<_>>())
}

#[test]
fn each_broken_promise_is_seen_by_its_checker_alone() {
    let (commit, abort) = (
        ended(0, TransactionOutcome::Commit),
        ended(0, TransactionOutcome::Abort),
    );
    let both = [begun(0), done(1, 0), done(2, 0)];
    let with = |rest: &[(NodeId, SagaEvent)]| violated(&[&both[..], rest].concat());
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
    let (ends, aborts) = (
        ended(1, TransactionOutcome::Abort),
        ended(0, TransactionOutcome::Abort),
    );
    let back = [refused(2, 0), compensated(1, 0), aborts, ends];
    let dirty = [&first[..], &second, &back].concat();
    assert_eq!(violated(&dirty), ["isolation"]);
    let kept = [done(2, 0), ended(0, TransactionOutcome::Commit), ends];
    assert_eq!(violated(&[&first[..], &second, &kept].concat()), [""; 0]);
}

#[test]
fn a_saga_cannot_change_its_outcome() {
    let (commit, abort) = (
        ended(0, TransactionOutcome::Commit),
        ended(0, TransactionOutcome::Abort),
    );
    assert_eq!(violated(&[begun(0), abort, abort]), [""; 0]);
    assert_eq!(violated(&[begun(0), abort, commit]), ["all_or_nothing"]);
}

#[test]
fn isolation_counts_a_step_that_is_first_reported_in_a_recovery() {
    let (service, compensation) = (NodeId(1), SagaEvent::Compensated(saga(0)));
    let facts = [
        (0, Observation::Crashed(service)),
        (1, Observation::Recovered(service)),
        (
            1,
            Observation::Indicated(service, &SagaEvent::Done(saga(0))),
        ),
        (
            2,
            Observation::Indicated(service, &SagaEvent::Refused(saga(1))),
        ),
        (3, Observation::Indicated(service, &compensation)),
    ];
    assert!(is_violated(checker("isolation"), &facts));
}
