use alloc::vec::Vec;

use kernel::test_harness::TestHarness;

use super::*;

type TestEffect = Effect<Maekawa>;

/// Boots process `me` of 4. The quorum of process 0 is {0, 1, 2}.
fn boot_process(me: u32, bug: Option<Bug>) -> TestHarness<Maekawa> {
    let mut harness = TestHarness::new(Maekawa::new(bug));
    harness.as_node(NodeId(me), 4).boot();
    harness
}

fn receive(harness: &mut TestHarness<Maekawa>, from: u32, msg: Message) -> Vec<TestEffect> {
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

fn send_effect(to: u32, msg: Message) -> TestEffect {
    let to = Group::One(NodeId(to));
    Effect::Request(Transmit { to, msg })
}

fn timestamp(count: u64, node: u32) -> LamportTime {
    let node = NodeId(node);
    LamportTime { count, node }
}

use Message::{Failed, Inquire, Locked, Release, Relinquish, Request};

#[test]
fn enters_when_entire_quorum_is_locked() {
    let mut harness = boot_process(0, None);
    let own_request = Request(timestamp(1, 0));
    let requests = harness.request(ExclusionRequest::Enter).effects();
    assert_eq!(
        requests,
        [send_effect(0, own_request), send_effect(1, own_request), send_effect(2, own_request)]
    );
    assert_eq!(
        harness.request(ExclusionRequest::Enter).effects(),
        [],
        "a request is already pending"
    );
    assert_eq!(receive(&mut harness, 0, Locked), []);
    assert_eq!(receive(&mut harness, 2, Locked), []);
    let entered = [Effect::Indicate(crate::exclusion::ExclusionIndication::Entered)];
    assert_eq!(receive(&mut harness, 1, Locked), entered);
    assert_eq!(
        receive(&mut harness, 1, Inquire(timestamp(1, 0))),
        [],
        "the process has already entered"
    );
    let exited = harness.request(ExclusionRequest::Exit).effects();
    assert_eq!(
        exited[1..],
        [send_effect(0, Release), send_effect(1, Release), send_effect(2, Release)]
    );
}

/// A requester defers an `Inquire` until it receives `Failed`. After that, it relinquishes each
/// inquired lock immediately.
#[test]
fn relinquishes_inquired_locks_after_failed() {
    let mut harness = boot_process(0, None);
    harness.request(ExclusionRequest::Enter).effects();
    receive(&mut harness, 0, Locked);
    receive(&mut harness, 1, Locked);
    assert_eq!(
        receive(&mut harness, 1, Inquire(timestamp(1, 0))),
        [],
        "the request can still succeed"
    );
    assert_eq!(receive(&mut harness, 2, Failed), [send_effect(1, Relinquish)]);
    let second_inquiry_effects = receive(&mut harness, 0, Inquire(timestamp(1, 0)));
    assert_eq!(second_inquiry_effects, [send_effect(0, Relinquish)]);
    assert_eq!(harness.marks(), ["lock_relinquished", "lock_relinquished"]);
}

/// An older request triggers an `Inquire` to the lock holder, and displaces the head of the queue.
#[test]
fn arbiter_prefers_oldest_request() {
    let run_requests = |bug| {
        let mut harness = boot_process(0, bug);
        assert_eq!(receive(&mut harness, 1, Request(timestamp(5, 1))), [send_effect(1, Locked)]);
        assert_eq!(receive(&mut harness, 2, Request(timestamp(6, 2))), [send_effect(2, Failed)]);
        let inquired = receive(&mut harness, 3, Request(timestamp(4, 3)));
        let displaced = receive(&mut harness, 0, Request(timestamp(3, 0)));
        (harness, inquired, displaced)
    };
    let (mut harness, inquired, displaced) = run_requests(None);
    assert_eq!(inquired, [send_effect(1, Inquire(timestamp(5, 1)))]);
    assert_eq!(displaced, [send_effect(3, Failed)], "the arbiter sends only one Inquire");
    assert_eq!(receive(&mut harness, 3, Release), [], "process 3 does not hold the lock");
    assert_eq!(harness.marks(), ["exclusion_message_rejected"]);
    assert_eq!(receive(&mut harness, 1, Relinquish), [send_effect(0, Locked)]);
    for (holder, next) in [(0, 3), (3, 1), (1, 2)] {
        assert_eq!(receive(&mut harness, holder, Release), [send_effect(next, Locked)]);
    }
    let (_, inquired, displaced) = run_requests(Some(Bug::NeverInquires));
    assert_eq!((inquired, displaced), (Vec::new(), [send_effect(3, Failed)].into()));
    let (_, inquired, displaced) = run_requests(Some(Bug::OmitsFailed));
    assert_eq!((inquired.len(), displaced), (1, Vec::new()));
}

#[test]
fn drops_spoofed_and_unexpected_messages() {
    let mut harness = boot_process(0, None);
    assert_eq!(receive(&mut harness, 1, Request(timestamp(5, 2))), []);
    assert_eq!(receive(&mut harness, 1, Locked), [], "no request is pending");
    assert_eq!(receive(&mut harness, 1, Failed), []);
    assert_eq!(harness.marks().len(), 3);
}
