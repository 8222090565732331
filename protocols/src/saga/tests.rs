//! Unit tests that drive a single coordinator or service one event at a time.

use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::test_harness::TestHarness;

use super::*;
use crate::atomic_commit::TransactionOutcome;

type C = Coordinator<FairLoss>;
type S = SagaService<FairLoss>;

const RETRY: SimDuration = SimDuration::from_millis(100);
/// The first saga of process 0, which is the coordinator in these tests.
const SAGA: SagaId = saga(0);

const fn saga(seq: u32) -> SagaId {
    SagaId {
        coordinator: NodeId(0),
        incarnation: 0,
        seq,
    }
}

fn coordinator(bug: Option<Bug>) -> TestHarness<C> {
    TestHarness::new(Coordinator::new(CoordinatorSettings {
        services: 3,
        retry_interval: RETRY,
        bug,
    }))
}

fn deliver_response(harness: &mut TestHarness<C>, from: u32, msg: Message) -> Vec<Effect<C>> {
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

/// Returns the effects of advancing to `stage`: the log write, the request and the retry timer.
fn advance_effects(stage: SagaStage) -> [Effect<C>; 3] {
    let (to, msg) = match stage {
        SagaStage::Does(node) => (node.into(), Message::Do(SAGA)),
        SagaStage::Compensates(node) => (node.into(), Message::Compensate(SAGA)),
    };
    [
        Effect::Persist(SagaLogRecord::Reached(SAGA, stage)),
        Effect::Request(Transmit { to, msg }),
        Effect::Arm(RetryTimer(SAGA), RETRY),
    ]
}

#[test]
fn completed_steps_are_compensated_in_reverse_order() {
    let mut harness = coordinator(None);
    let begun = harness.boot().request(Begin).effects();
    assert_eq!(
        begun[1],
        Effect::Indicate(SagaEvent::Begun {
            saga: SAGA,
            steps: 3
        })
    );
    let done = deliver_response(&mut harness, 1, Message::Done(SAGA));
    assert_eq!(done, advance_effects(SagaStage::Does(NodeId(2))));
    assert_eq!(
        deliver_response(&mut harness, 1, Message::Done(SAGA)),
        [],
        "a duplicate response is ignored"
    );
    deliver_response(&mut harness, 2, Message::Done(SAGA));
    let rejected = deliver_response(&mut harness, 3, Message::Refused(SAGA));
    assert_eq!(rejected, advance_effects(SagaStage::Compensates(NodeId(2))));
    let compensated = deliver_response(&mut harness, 2, Message::Compensated(SAGA));
    assert_eq!(
        compensated,
        advance_effects(SagaStage::Compensates(NodeId(1)))
    );
    let ended = deliver_response(&mut harness, 1, Message::Compensated(SAGA));
    let aborted = Effect::Indicate(SagaEvent::Ended(SAGA, TransactionOutcome::Abort));
    assert_eq!(ended.last(), Some(&aborted));
    assert_eq!(harness.timer(RetryTimer(SAGA)).effects(), []);
}

/// Returns the boot event of a restarted process whose disk contains these writes.
fn restart_with<D: Disk>(written: impl IntoIterator<Item = D::Write>) -> Boot<D> {
    let mut disk = D::default();
    for write in written {
        disk.apply(write);
    }
    let incarnation = 1;
    Boot { disk, incarnation }
}

#[test]
fn coordinator_resumes_sagas_only_from_persisted_log() {
    let stage = SagaStage::Compensates(NodeId(2));
    let mut harness = coordinator(None);
    let effects = harness
        .boot_with(restart_with([SagaLogRecord::Reached(SAGA, stage)]))
        .effects();
    assert_eq!(effects[1..], advance_effects(stage)[1..]);
    let begun = coordinator(Some(Bug::KeepsLogInMemory))
        .boot()
        .request(Begin)
        .effects();
    let writes = |effect: &Effect<C>| matches!(effect, Effect::Persist(_));
    assert!(!begun.iter().any(writes));
}

fn service(bug: Option<Bug>) -> TestHarness<S> {
    let (capacity, report_interval) = (Some(1), None);
    let mut harness = TestHarness::new(SagaService::new(ServiceSettings {
        capacity,
        report_interval,
        bug,
    }));
    harness.boot();
    harness
}

/// Delivers a request to a service. Returns its progress indication, if any, and its response.
fn deliver_request(harness: &mut TestHarness<S>, msg: Message) -> (Option<SagaEvent>, Message) {
    let from = NodeId(0);
    let effects = harness.indication(Arrival { from, msg }).effects();
    let reported = effects.iter().find_map(|effect| match effect {
        Effect::Indicate(reported) => Some(*reported),
        _ => None,
    });
    match effects.last() {
        Some(Effect::Request(Transmit { msg, .. })) => (reported, *msg),
        other => panic!("expected a response, got {other:?}"),
    }
}

/// When the duplicate request arrives, there is capacity for the second saga. If the service executed the step then, it
/// would never be compensated.
#[test]
fn delayed_duplicate_request_has_no_effect() {
    let (first, second) = (saga(0), saga(1));
    let mut harness = service(None);
    let done = (Some(SagaEvent::Done(first)), Message::Done(first));
    assert_eq!(deliver_request(&mut harness, Message::Do(first)), done);
    let rejected = (Some(SagaEvent::Refused(second)), Message::Refused(second));
    assert_eq!(deliver_request(&mut harness, Message::Do(second)), rejected);
    let compensated = Message::Compensated(first);
    let reported = (Some(SagaEvent::Compensated(first)), compensated);
    assert_eq!(
        deliver_request(&mut harness, Message::Compensate(first)),
        reported
    );
    assert_eq!(
        deliver_request(&mut harness, Message::Compensate(first)),
        (None, compensated)
    );
    assert_eq!(
        deliver_request(&mut harness, Message::Do(second)),
        (None, rejected.1)
    );
    assert_eq!(
        deliver_request(&mut harness, Message::Do(first)),
        (None, compensated)
    );
}

#[test]
fn non_idempotent_compensation_frees_capacity_twice() {
    let mut harness = service(Some(Bug::CompensatesAgain));
    deliver_request(&mut harness, Message::Do(saga(0)));
    deliver_request(&mut harness, Message::Compensate(saga(0)));
    deliver_request(&mut harness, Message::Do(saga(1)));
    let again = deliver_request(&mut harness, Message::Compensate(saga(0)));
    assert_eq!(again.0, Some(SagaEvent::Compensated(saga(0))));
    let both = deliver_request(&mut harness, Message::Do(saga(2)));
    assert_eq!(
        both.1,
        Message::Done(saga(2)),
        "two steps now share a capacity of one"
    );
}

/// Between two reports from a service, coordinators rely on stale information.
#[test]
fn stale_capacity_reports_admit_too_many_sagas() {
    let report_interval = Some(SimDuration::from_millis(50));
    let mut harness = TestHarness::new(S::new(ServiceSettings {
        capacity: Some(1),
        report_interval,
        bug: None,
    }));
    let reported = |harness: &mut TestHarness<S>| match harness.effects().first() {
        Some(Effect::Request(Transmit { msg, .. })) => *msg,
        other => panic!("expected a capacity report, got {other:?}"),
    };
    assert_eq!(reported(harness.boot()), Message::Room(true));
    for number in 0..2 {
        let done = Message::Done(saga(number));
        assert_eq!(
            deliver_request(&mut harness, Message::Do(saga(number))).1,
            done
        );
    }
    let full = reported(harness.timer(ReportTimer));
    assert_eq!(full, Message::Room(false));
    let mut harness = coordinator(None);
    harness.boot();
    deliver_response(&mut harness, 1, full);
    let ended = harness.request(Begin).effects();
    let aborted = Effect::Indicate(SagaEvent::Ended(SAGA, TransactionOutcome::Abort));
    assert_eq!(ended.last(), Some(&aborted));
    let sends = |effect: &Effect<C>| matches!(effect, Effect::Request(_));
    assert!(
        !ended.iter().any(sends),
        "the coordinator aborts without sending a request"
    );
}
