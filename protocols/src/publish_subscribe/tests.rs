//! Unit tests for the publish/subscribe broker and client.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::test_harness::TestHarness;

use super::message::Published;
use super::*;
use crate::messaging::MessageId;
use crate::queue::Overflow;

type B = Broker<FairLoss>;
type C = Client<FairLoss>;

const RETRY: SimDuration = SimDuration::from_secs(1);

const fn settings(qos: QoS, persistent_sessions: bool) -> BrokerSettings {
    BrokerSettings {
        qos,
        persistent_sessions,
        retry_interval: RETRY,
        receipts: false,
        prefetch: None,
        max_backlog: None,
        overflow: Overflow::Reject,
    }
}

fn broker(qos: QoS, durable: bool) -> TestHarness<B> {
    let mut harness = TestHarness::new(Broker::new(settings(qos, durable)));
    harness.boot();
    harness
}

const fn id(node: u32, number: u32) -> MessageId {
    MessageId::in_first_incarnation(NodeId(node), number)
}

/// Delivers `msg` to the broker and returns the receiver of each message that it sends, with the sequence number for a
/// notification or `None` for a response.
fn receive(harness: &mut TestHarness<B>, from: u32, msg: Message) -> Vec<(u32, Option<u64>)> {
    let as_sent = |effect: &Effect<B>| match effect {
        Effect::Request(Transmit {
            to: Group::One(to),
            msg,
        }) => match msg {
            Message::Notify { number, .. } => Some((to.0, Some(*number))),
            _ => Some((to.0, None)),
        },
        _ => None,
    };
    let from = NodeId(from);
    let effects = harness.indication(Arrival { from, msg }).effects();
    effects.iter().filter_map(as_sent).collect()
}

fn receive_subscribe(
    harness: &mut TestHarness<B>,
    node: u32,
    pattern: &str,
) -> Vec<(u32, Option<u64>)> {
    let request = Request::Subscribe(TopicFilter(pattern.into()));
    let id = id(node, 0);
    receive(harness, node, Message::Ask { id, request })
}

fn receive_publish(
    harness: &mut TestHarness<B>,
    number: u32,
    topic: &str,
    retain: bool,
) -> Vec<(u32, Option<u64>)> {
    let topic = Topic::from(topic);
    let request = Request::Publish { topic, retain };
    let id = id(3, number);
    receive(harness, 3, Message::Ask { id, request })
}

#[test]
fn notifies_matching_subscribers_until_acknowledged() {
    let mut harness = broker(QoS::ExactlyOnce, true);
    assert_eq!(receive_subscribe(&mut harness, 1, "a/+"), [(1, None)]);
    receive_subscribe(&mut harness, 2, "#");
    let sent = receive_publish(&mut harness, 0, "a/b", false);
    assert_eq!(sent, [(3, None), (1, Some(0)), (2, Some(1))]);
    assert_eq!(
        receive_publish(&mut harness, 0, "a/b", false),
        [(3, None)],
        "duplicate"
    );
    assert_eq!(
        receive_publish(&mut harness, 1, "c", false),
        [(3, None), (2, Some(2))]
    );
    receive(&mut harness, 2, Message::Heard(1));
    let again = harness.timer(RedeliveryTimer(NodeId(2))).effects();
    assert_eq!(again.len(), 2, "the third notification and the timer");
    receive(&mut harness, 2, Message::Heard(2));
    assert_eq!(harness.timer(RedeliveryTimer(NodeId(2))).effects(), []);
}

#[test]
fn qos_0_notifies_once() {
    let mut harness = broker(QoS::AtMostOnce, true);
    receive_subscribe(&mut harness, 1, "a");
    let effects = receive_publish(&mut harness, 0, "a", true);
    assert_eq!(effects, [(1, Some(0))]);
    let late = receive_subscribe(&mut harness, 2, "#");
    assert_eq!(
        late,
        [(2, Some(0)), (2, None)],
        "the retained event is delivered"
    );
}

/// One notification can be in flight, and two more can be queued.
#[test]
fn slow_subscriber_has_bounded_backlog() {
    for overflow in [Overflow::Reject, Overflow::DropOldest] {
        let mut harness = TestHarness::new(Broker::new(BrokerSettings {
            prefetch: Some(1),
            max_backlog: Some(3),
            overflow,
            ..settings(QoS::AtLeastOnce, true)
        }));
        harness.boot();
        receive_subscribe(&mut harness, 1, "a");
        let sent = [0, 1, 2, 3].map(|number| receive_publish(&mut harness, number, "a", false));
        let answered = |sent: &Vec<(u32, Option<u64>)>| *sent == [(3, None)];
        assert_eq!(sent[0], [(3, None), (1, Some(0))]);
        assert!(sent[1..].iter().all(answered), "later events are queued");
        // With `DropOldest`, the last event has evicted the oldest queued one.
        let next = if overflow == Overflow::Reject { 1 } else { 2 };
        assert_eq!(
            receive(&mut harness, 1, Message::Heard(0)),
            [(1, Some(next))]
        );
    }
}

/// A new subscriber receives the retained event of every matching topic, which can exceed its backlog limit.
#[test]
fn retained_events_respect_backlog_limit() {
    let mut harness = TestHarness::new(Broker::new(BrokerSettings {
        max_backlog: Some(2),
        ..settings(QoS::AtLeastOnce, true)
    }));
    harness.boot();
    for (topic, number) in ["a", "b", "c"].into_iter().zip(0..) {
        receive_publish(&mut harness, number, topic, true);
    }
    let sent = receive_subscribe(&mut harness, 1, "#");
    assert_eq!(sent, [(1, None), (1, Some(0)), (1, Some(1))]);
    assert!(harness.marks().contains(&"notice_dropped"));
}

#[test]
fn persistent_session_survives_reconnect() {
    for durable in [true, false] {
        let mut harness = broker(QoS::AtLeastOnce, durable);
        receive_subscribe(&mut harness, 1, "a");
        receive(&mut harness, 1, Message::Return(id(1, 1)));
        let sent = receive_publish(&mut harness, 0, "a", false);
        assert_eq!(sent.contains(&(1, Some(0))), durable);
    }
}

/// The network can deliver a duplicate of a request long after the original has completed.
#[test]
fn stale_requests_do_not_change_subscriptions() {
    let mut harness = broker(QoS::AtLeastOnce, false);
    let request = |number, request| Message::Ask {
        id: id(1, number),
        request,
    };
    let pattern = || TopicFilter("a".into());
    let old = [
        Message::Return(id(1, 0)),
        request(1, Request::Subscribe(pattern())),
        request(2, Request::Unsubscribe(pattern())),
    ];
    for msg in old.clone() {
        receive(&mut harness, 1, msg);
    }
    receive(&mut harness, 1, request(3, Request::Subscribe(pattern())));
    for msg in old {
        assert_eq!(
            receive(&mut harness, 1, msg),
            [(1, None)],
            "a stale request is still acknowledged"
        );
    }
    let sent = receive_publish(&mut harness, 0, "a", false);
    assert_eq!(sent, [(3, None), (1, Some(0))]);
}

#[test]
fn stale_event_does_not_replace_retained_event() {
    let mut harness = broker(QoS::AtLeastOnce, true);
    for number in [0, 1, 0] {
        receive_publish(&mut harness, number, "a", true);
    }
    let pattern = TopicFilter("a".into());
    let request = Request::Subscribe(pattern);
    let ask = Message::Ask {
        id: id(1, 0),
        request,
    };
    let from = NodeId(1);
    let effects = harness.indication(Arrival { from, msg: ask }).effects();
    let sent = effects.iter().find_map(|effect| match effect {
        Effect::Request(Transmit {
            msg: Message::Notify { event, .. },
            ..
        }) => Some(event.id),
        _ => None,
    });
    assert_eq!(sent, Some(id(3, 1)));
}

/// Returns the number of indications and acknowledgments from a client for three deliveries of one event: the original,
/// a duplicate, and a duplicate after a restart.
fn delivery_counts(qos: QoS) -> [(usize, usize); 3] {
    let settings = ClientSettings {
        broker: NodeId(3),
        qos,
        retry_interval: RETRY,
        max_in_flight: None,
    };
    let (id, topic, number) = (id(2, 0), Topic::from("a"), 7);
    let event = Published { id, topic };
    let (mut harness, mut disk) = (
        TestHarness::new(C::new(settings)),
        ReceivedEvents::default(),
    );
    harness.boot();
    [1, 2, 3].map(|time| {
        if time == 3 {
            let (disk, incarnation) = (disk.clone(), 1);
            harness = TestHarness::new(C::new(settings));
            harness.boot_with(Boot { disk, incarnation }).effects();
        }
        let (from, event) = (NodeId(3), event.clone());
        let msg = Message::Notify { number, event };
        let mut counts = (0, 0);
        for effect in harness.indication(Arrival { from, msg }).effects() {
            match effect {
                Effect::Persist(write) => disk.apply(write),
                Effect::Indicate(_) => counts.0 += 1,
                _ => counts.1 += 1,
            }
        }
        counts
    })
}

#[test]
fn qos_determines_duplicate_deliveries() {
    assert_eq!(delivery_counts(QoS::AtMostOnce), [(1, 0), (0, 0), (1, 0)]);
    assert_eq!(delivery_counts(QoS::AtLeastOnce), [(1, 1), (1, 1), (1, 1)]);
    assert_eq!(delivery_counts(QoS::ExactlyOnce), [(1, 1), (0, 1), (0, 1)]);
}

fn client(max_in_flight: Option<u32>) -> TestHarness<C> {
    let mut harness = TestHarness::new(C::new(ClientSettings {
        broker: NodeId(3),
        qos: QoS::AtLeastOnce,
        retry_interval: RETRY,
        max_in_flight,
    }));
    harness.boot();
    harness
}

/// Acknowledges request `number` of node 0 and returns the sequence numbers of the requests that the client sends next.
fn acknowledge(harness: &mut TestHarness<C>, number: u32) -> Vec<u32> {
    let (from, msg) = (NodeId(3), Message::Done(id(0, number)));
    sent_requests(harness.indication(Arrival { from, msg }).effects())
}

fn sent_requests(effects: Vec<Effect<C>>) -> Vec<u32> {
    let name = |effect: &Effect<C>| match effect {
        Effect::Request(Transmit {
            msg: Message::Ask { id, .. },
            ..
        }) => Some(id.seq),
        _ => None,
    };
    effects.iter().filter_map(name).collect()
}

fn subscribe() -> Request {
    Request::Subscribe(TopicFilter("a".into()))
}

fn publish() -> Request {
    let (topic, retain) = ("a".into(), false);
    Request::Publish { topic, retain }
}

/// The broker detects stale subscription changes by their sequence numbers, so the client must send them in order.
#[test]
fn subscription_changes_wait_for_in_flight_requests() {
    let mut harness = client(None);
    let requests = [publish(), publish(), subscribe(), subscribe(), publish()];
    let sent = requests.map(|request| sent_requests(harness.request(request).effects()));
    assert_eq!(sent, [vec![0], vec![1], vec![], vec![], vec![]]);
    assert_eq!(acknowledge(&mut harness, 1), []);
    assert_eq!(
        acknowledge(&mut harness, 1),
        [],
        "a duplicate acknowledgment is ignored"
    );
    assert_eq!(acknowledge(&mut harness, 0), [2]);
    assert_eq!(acknowledge(&mut harness, 2), [3]);
    assert_eq!(acknowledge(&mut harness, 3), [4]);
}

#[test]
fn publishes_respect_in_flight_limit() {
    let mut harness = client(Some(2));
    let sent = [0; 4].map(|_| sent_requests(harness.request(publish()).effects()));
    assert_eq!(sent, [vec![0], vec![1], vec![], vec![]]);
    assert_eq!(acknowledge(&mut harness, 1), [2]);
    let again = harness.timer(RequestRetryTimer(id(0, 0))).effects();
    assert_eq!(sent_requests(again), [0]);
}
