//! Unit tests that drive a single coordinator or service one event at a time.

use alloc::vec::Vec;

use consensus::atomic_commit::TransactionOutcome;
use kernel::prelude::*;
use kernel::test_harness::TestHarness;

use super::*;

type TestCoordinator = Coordinator<FairLoss>;
type TestService = SagaService<FairLoss>;

const RETRY: SimDuration = SimDuration::from_millis(100);
/// The first saga of process 0, which is the coordinator in these tests.
const SAGA: SagaId = saga(0);

const fn saga(seq: u32) -> SagaId {
    SagaId { coordinator: NodeId(0), incarnation: 0, seq }
}

fn coordinator(bug: Option<Bug>) -> TestHarness<TestCoordinator> {
    TestHarness::new(Coordinator::new(CoordinatorSettings {
        services: 3,
        retry_interval: RETRY,
        bug,
    }))
}

fn deliver_response(
    harness: &mut TestHarness<TestCoordinator>,
    from: u32,
    msg: Message,
) -> Vec<Effect<TestCoordinator>> {
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

/// Returns the effects of advancing to `stage`: the log write, the request and the retry timer.
fn advance_effects(stage: SagaStage) -> [Effect<TestCoordinator>; 3] {
    let (to, msg) = match stage {
        SagaStage::Executing(node) => (node.into(), Message::Execute(SAGA)),
        SagaStage::Compensating(node) => (node.into(), Message::Compensate(SAGA)),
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
    let begin_effects = harness.boot().request(Begin).effects();
    assert_eq!(begin_effects[1], Effect::Indicate(SagaEvent::Started { saga: SAGA, steps: 3 }));
    let executed = deliver_response(&mut harness, 1, Message::Executed(SAGA));
    assert_eq!(executed, advance_effects(SagaStage::Executing(NodeId(2))));
    assert_eq!(
        deliver_response(&mut harness, 1, Message::Executed(SAGA)),
        [],
        "a duplicate response should be ignored"
    );
    deliver_response(&mut harness, 2, Message::Executed(SAGA));
    let rejected = deliver_response(&mut harness, 3, Message::Rejected(SAGA));
    assert_eq!(rejected, advance_effects(SagaStage::Compensating(NodeId(2))));
    let compensated = deliver_response(&mut harness, 2, Message::Compensated(SAGA));
    assert_eq!(compensated, advance_effects(SagaStage::Compensating(NodeId(1))));
    let end_effects = deliver_response(&mut harness, 1, Message::Compensated(SAGA));
    let aborted = Effect::Indicate(SagaEvent::Finished(SAGA, TransactionOutcome::Abort));
    assert_eq!(end_effects.last(), Some(&aborted));
    assert_eq!(harness.timer(RetryTimer(SAGA)).effects(), []);
}

/// Returns the boot event of a restarted process whose disk contains these writes.
fn restart_with<D: Disk>(writes: impl IntoIterator<Item = D::Write>) -> Boot<D> {
    let mut disk = D::default();
    for write in writes {
        disk.apply(write);
    }
    Boot { disk, incarnation: 1 }
}

#[test]
fn coordinator_resumes_sagas_only_from_persisted_log() {
    let stage = SagaStage::Compensating(NodeId(2));
    let mut harness = coordinator(None);
    let effects = harness.boot_with(restart_with([SagaLogRecord::Reached(SAGA, stage)])).effects();
    assert_eq!(effects[1..], advance_effects(stage)[1..]);
    let begin_effects = coordinator(Some(Bug::KeepsLogInMemory)).boot().request(Begin).effects();
    let is_write = |effect: &Effect<TestCoordinator>| matches!(effect, Effect::Persist(_));
    assert!(!begin_effects.iter().any(is_write));
}

fn service(bug: Option<Bug>) -> TestHarness<TestService> {
    let capacity = Some(1);
    let mut harness = TestHarness::new(SagaService::new(ServiceSettings {
        capacity,
        report_interval: None,
        bug,
    }));
    harness.boot();
    harness
}

/// Delivers a request to a service. Returns its progress indication, if any, and its response.
fn deliver_request(
    harness: &mut TestHarness<TestService>,
    msg: Message,
) -> (Option<SagaEvent>, Message) {
    let from = NodeId(0);
    let effects = harness.indication(Arrival { from, msg }).effects();
    let report = effects.iter().find_map(|effect| match effect {
        Effect::Indicate(report) => Some(*report),
        _ => None,
    });
    match effects.last() {
        Some(Effect::Request(Transmit { msg, .. })) => (report, *msg),
        other => panic!("expected a response, got {other:?}"),
    }
}

/// The second saga is rejected, but capacity is free again by the time a duplicate of its request
/// arrives. If the service executed the duplicate, the step would never be compensated.
#[test]
fn delayed_duplicate_request_has_no_effect() {
    let first = saga(0);
    let second = saga(1);
    let mut harness = service(None);
    let executed = (Some(SagaEvent::Executed(first)), Message::Executed(first));
    assert_eq!(deliver_request(&mut harness, Message::Execute(first)), executed);
    let rejected = (Some(SagaEvent::Rejected(second)), Message::Rejected(second));
    assert_eq!(deliver_request(&mut harness, Message::Execute(second)), rejected);
    let compensated = Message::Compensated(first);
    let report = (Some(SagaEvent::Compensated(first)), compensated);
    assert_eq!(deliver_request(&mut harness, Message::Compensate(first)), report);
    assert_eq!(deliver_request(&mut harness, Message::Compensate(first)), (None, compensated));
    assert_eq!(deliver_request(&mut harness, Message::Execute(second)), (None, rejected.1));
    assert_eq!(deliver_request(&mut harness, Message::Execute(first)), (None, compensated));
}

#[test]
fn non_idempotent_compensation_frees_capacity_twice() {
    let mut harness = service(Some(Bug::CompensatesTwice));
    deliver_request(&mut harness, Message::Execute(saga(0)));
    deliver_request(&mut harness, Message::Compensate(saga(0)));
    deliver_request(&mut harness, Message::Execute(saga(1)));
    let repeated_compensation = deliver_request(&mut harness, Message::Compensate(saga(0)));
    assert_eq!(repeated_compensation.0, Some(SagaEvent::Compensated(saga(0))));
    let over_capacity = deliver_request(&mut harness, Message::Execute(saga(2)));
    assert_eq!(
        over_capacity.1,
        Message::Executed(saga(2)),
        "the bug should let two steps share a capacity of one"
    );
}

/// Between two reports from a service, coordinators rely on stale information.
#[test]
fn stale_capacity_reports_admit_too_many_sagas() {
    let report_interval = Some(SimDuration::from_millis(50));
    let mut harness = TestHarness::new(TestService::new(ServiceSettings {
        capacity: Some(1),
        report_interval,
        bug: None,
    }));
    let report = |harness: &mut TestHarness<TestService>| match harness.effects().first() {
        Some(Effect::Request(Transmit { msg, .. })) => *msg,
        other => panic!("expected a capacity report, got {other:?}"),
    };
    assert_eq!(report(harness.boot()), Message::HasCapacity(true));
    for seq in 0..2 {
        let executed = Message::Executed(saga(seq));
        assert_eq!(deliver_request(&mut harness, Message::Execute(saga(seq))).1, executed);
    }
    let full_report = report(harness.timer(ReportTimer));
    assert_eq!(full_report, Message::HasCapacity(false));
    let mut harness = coordinator(None);
    harness.boot();
    deliver_response(&mut harness, 1, full_report);
    let end_effects = harness.request(Begin).effects();
    let aborted = Effect::Indicate(SagaEvent::Finished(SAGA, TransactionOutcome::Abort));
    assert_eq!(end_effects.last(), Some(&aborted));
    let is_send = |effect: &Effect<TestCoordinator>| matches!(effect, Effect::Request(_));
    assert!(
        !end_effects.iter().any(is_send),
        "the coordinator should abort without sending a request"
    );
}
