use alloc::vec::Vec;

use sim_core::kernel::test_harness::TestHarness;

use super::*;

type Fx = Effect<Maekawa>;

/// Boots process `me` of 4. The quorum of process 0 is {0, 1, 2}.
fn process(me: u32, bug: Option<Bug>) -> TestHarness<Maekawa> {
    let mut harness = TestHarness::new(Maekawa::new(bug));
    harness.as_node(NodeId(me), 4).boot();
    harness
}

fn receive(harness: &mut TestHarness<Maekawa>, from: u32, msg: Message) -> Vec<Fx> {
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

fn send(to: u32, msg: Message) -> Fx {
    let to = Group::One(NodeId(to));
    Effect::Request(Transmit { to, msg })
}

fn time(count: u64, node: u32) -> LamportTime {
    let node = NodeId(node);
    LamportTime { count, node }
}

use Message::{Failed, Inquire, Locked, Release, Relinquish, Request};

#[test]
fn enters_when_entire_quorum_is_locked() {
    let mut harness = process(0, None);
    let own = Request(time(1, 0));
    let requests = harness.request(ExclusionRequest::Enter).effects();
    assert_eq!(requests, [send(0, own), send(1, own), send(2, own)]);
    assert_eq!(
        harness.request(ExclusionRequest::Enter).effects(),
        [],
        "a request is already pending"
    );
    assert_eq!(receive(&mut harness, 0, Locked), []);
    assert_eq!(receive(&mut harness, 2, Locked), []);
    let entered = [Effect::Indicate(
        crate::exclusion::ExclusionIndication::Entered,
    )];
    assert_eq!(receive(&mut harness, 1, Locked), entered);
    assert_eq!(
        receive(&mut harness, 1, Inquire(time(1, 0))),
        [],
        "the process has already entered"
    );
    let exited = harness.request(ExclusionRequest::Exit).effects();
    assert_eq!(
        exited[1..],
        [send(0, Release), send(1, Release), send(2, Release)]
    );
}

/// A requester defers an `Inquire` until it receives `Failed`. After that, it relinquishes each inquired lock
/// immediately.
#[test]
fn relinquishes_inquired_locks_after_failed() {
    let mut harness = process(0, None);
    harness.request(ExclusionRequest::Enter).effects();
    receive(&mut harness, 0, Locked);
    receive(&mut harness, 1, Locked);
    assert_eq!(
        receive(&mut harness, 1, Inquire(time(1, 0))),
        [],
        "the request can still succeed"
    );
    assert_eq!(receive(&mut harness, 2, Failed), [send(1, Relinquish)]);
    let again = receive(&mut harness, 0, Inquire(time(1, 0)));
    assert_eq!(again, [send(0, Relinquish)]);
    assert_eq!(harness.marks(), ["lock_relinquished", "lock_relinquished"]);
}

/// An older request triggers an `Inquire` to the lock holder, and displaces the head of the queue.
#[test]
fn arbiter_prefers_oldest_request() {
    let run_requests = |bug| {
        let mut harness = process(0, bug);
        assert_eq!(
            receive(&mut harness, 1, Request(time(5, 1))),
            [send(1, Locked)]
        );
        assert_eq!(
            receive(&mut harness, 2, Request(time(6, 2))),
            [send(2, Failed)]
        );
        let inquired = receive(&mut harness, 3, Request(time(4, 3)));
        let displaced = receive(&mut harness, 0, Request(time(3, 0)));
        (harness, inquired, displaced)
    };
    let (mut harness, inquired, displaced) = run_requests(None);
    assert_eq!(inquired, [send(1, Inquire(time(5, 1)))]);
    assert_eq!(
        displaced,
        [send(3, Failed)],
        "the arbiter sends only one Inquire"
    );
    assert_eq!(
        receive(&mut harness, 3, Release),
        [],
        "process 3 does not hold the lock"
    );
    assert_eq!(harness.marks(), ["exclusion_message_refused"]);
    assert_eq!(receive(&mut harness, 1, Relinquish), [send(0, Locked)]);
    for (last, next) in [(0, 3), (3, 1), (1, 2)] {
        assert_eq!(receive(&mut harness, last, Release), [send(next, Locked)]);
    }
    let (_, inquired, displaced) = run_requests(Some(Bug::NeverInquires));
    assert_eq!(
        (inquired, displaced),
        (Vec::new(), [send(3, Failed)].into())
    );
    let (_, inquired, displaced) = run_requests(Some(Bug::HidesOvertaking));
    assert_eq!((inquired.len(), displaced), (1, Vec::new()));
}

#[test]
fn drops_spoofed_and_unexpected_messages() {
    let mut harness = process(0, None);
    assert_eq!(receive(&mut harness, 1, Request(time(5, 2))), []);
    assert_eq!(
        receive(&mut harness, 1, Locked),
        [],
        "no request is pending"
    );
    assert_eq!(receive(&mut harness, 1, Failed), []);
    assert_eq!(harness.marks().len(), 3);
}
