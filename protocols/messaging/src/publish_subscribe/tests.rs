//! Unit tests for the publish/subscribe broker and client.

use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;

use super::message::Published;
use super::*;
use crate::MessageId;
use crate::test_support::{Receive, booted, restarted, sent};

type TestBroker = Broker<FairLoss>;
type TestClient = Client<FairLoss>;

const RETRY_INTERVAL: SimDuration = SimDuration::from_secs(1);

const fn settings(qos: QoS, persistent_sessions: bool) -> BrokerSettings {
    BrokerSettings {
        qos,
        persistent_sessions,
        retry_interval: RETRY_INTERVAL,
        receipts: false,
        prefetch: None,
        max_backlog: None,
        overflow: BacklogOverflow::Reject,
    }
}

fn broker(qos: QoS, persistent_sessions: bool) -> TestHarness<TestBroker> {
    booted(Broker::new(settings(qos, persistent_sessions)))
}

const fn id(node: u32, number: u32) -> MessageId {
    MessageId::in_first_incarnation(NodeId(node), number)
}

/// Delivers `msg` to the broker and returns one pair for each message that the broker sends. A pair
/// holds the receiver and the notification's sequence number. The sequence number is `None` if the
/// message is not a notification.
fn receive(
    harness: &mut TestHarness<TestBroker>,
    from: u32,
    msg: Message,
) -> Vec<(u32, Option<u64>)> {
    let summarize = |(NodeId(to), msg)| match msg {
        Message::Notify { sequence, .. } => (to, Some(sequence)),
        _ => (to, None),
    };
    sent(&harness.receive(NodeId(from), msg)).map(summarize).collect()
}

fn receive_subscribe(
    harness: &mut TestHarness<TestBroker>,
    node: u32,
    pattern: &str,
) -> Vec<(u32, Option<u64>)> {
    let request = Request::Subscribe(TopicFilter(pattern.into()));
    let id = id(node, 0);
    receive(harness, node, Message::Request { id, request })
}

fn receive_publish(
    harness: &mut TestHarness<TestBroker>,
    number: u32,
    topic: &str,
    retain: bool,
) -> Vec<(u32, Option<u64>)> {
    let topic = Topic::from(topic);
    let request = Request::Publish { topic, retain };
    let id = id(3, number);
    receive(harness, 3, Message::Request { id, request })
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
        "a duplicate publish should only be acknowledged"
    );
    assert_eq!(receive_publish(&mut harness, 1, "c", false), [(3, None), (2, Some(2))]);
    receive(&mut harness, 2, Message::NotifyAck(1));
    let retry_effects = harness.timer(RedeliveryTimer(NodeId(2))).effects();
    assert_eq!(
        retry_effects.len(),
        2,
        "the broker should resend the third notification and restart the timer"
    );
    receive(&mut harness, 2, Message::NotifyAck(2));
    assert_eq!(harness.timer(RedeliveryTimer(NodeId(2))).effects(), []);
}

#[test]
fn qos_0_notifies_once() {
    let mut harness = broker(QoS::AtMostOnce, true);
    receive_subscribe(&mut harness, 1, "a");
    let effects = receive_publish(&mut harness, 0, "a", true);
    assert_eq!(effects, [(1, Some(0))]);
    let late_subscription = receive_subscribe(&mut harness, 2, "#");
    assert_eq!(late_subscription, [(2, Some(0)), (2, None)], "the retained event is delivered");
}

/// One notification can be in flight, and two more can be queued.
#[test]
fn slow_subscriber_has_bounded_backlog() {
    for overflow in [BacklogOverflow::Reject, BacklogOverflow::DropOldest] {
        let mut harness = booted(Broker::new(BrokerSettings {
            prefetch: Some(1),
            max_backlog: Some(2),
            overflow,
            ..settings(QoS::AtLeastOnce, true)
        }));
        receive_subscribe(&mut harness, 1, "a");
        let sent = [0, 1, 2, 3].map(|number| receive_publish(&mut harness, number, "a", false));
        let is_response_only = |sent: &Vec<(u32, Option<u64>)>| *sent == [(3, None)];
        assert_eq!(sent[0], [(3, None), (1, Some(0))]);
        assert!(sent[1..].iter().all(is_response_only), "later events are queued");
        // With `DropOldest`, the last event has evicted the oldest queued one.
        let next = if overflow == BacklogOverflow::Reject { 1 } else { 2 };
        assert_eq!(receive(&mut harness, 1, Message::NotifyAck(0)), [(1, Some(next))]);
    }
}

/// A new subscriber receives the retained event of every matching topic, which can exceed its
/// backlog limit.
#[test]
fn retained_events_respect_backlog_limit() {
    let mut harness = booted(Broker::new(BrokerSettings {
        max_backlog: Some(2),
        ..settings(QoS::AtLeastOnce, true)
    }));
    for (topic, number) in ["a", "b", "c"].into_iter().zip(0..) {
        receive_publish(&mut harness, number, topic, true);
    }
    let sent = receive_subscribe(&mut harness, 1, "#");
    assert_eq!(sent, [(1, None), (1, Some(0)), (1, Some(1))]);
    assert!(harness.marks().contains(&"notification_dropped"));
}

#[test]
fn persistent_session_survives_reconnect() {
    for persistent_sessions in [true, false] {
        let mut harness = broker(QoS::AtLeastOnce, persistent_sessions);
        receive_subscribe(&mut harness, 1, "a");
        receive(&mut harness, 1, Message::Reconnect(id(1, 1)));
        let sent = receive_publish(&mut harness, 0, "a", false);
        assert_eq!(sent.contains(&(1, Some(0))), persistent_sessions);
    }
}

/// The network can deliver a duplicate of a request long after the original has completed.
#[test]
fn stale_requests_do_not_change_subscriptions() {
    let mut harness = broker(QoS::AtLeastOnce, false);
    let request = |number, request| Message::Request { id: id(1, number), request };
    let pattern = || TopicFilter("a".into());
    let stale_requests = [
        Message::Reconnect(id(1, 0)),
        request(1, Request::Subscribe(pattern())),
        request(2, Request::Unsubscribe(pattern())),
    ];
    for msg in stale_requests.clone() {
        receive(&mut harness, 1, msg);
    }
    receive(&mut harness, 1, request(3, Request::Subscribe(pattern())));
    for msg in stale_requests {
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
    let subscribe = Message::Request { id: id(1, 0), request };
    let effects = harness.receive(NodeId(1), subscribe);
    let notified = sent(&effects).find_map(|(_, msg)| match msg {
        Message::Notify { event, .. } => Some(event.id),
        _ => None,
    });
    assert_eq!(notified, Some(id(3, 1)));
}

/// Delivers one event to a client three times: the original, a duplicate, and a duplicate after a
/// restart. Returns the number of indications and acknowledgments for each delivery.
fn delivery_counts(qos: QoS) -> [(usize, usize); 3] {
    let settings = ClientSettings {
        broker: NodeId(3),
        qos,
        retry_interval: RETRY_INTERVAL,
        max_in_flight: None,
    };
    let id = id(2, 0);
    let topic = Topic::from("a");
    let sequence = 7;
    let event = Published { id, topic };
    let mut harness = booted(TestClient::new(settings));
    let mut disk = ReceivedEvents::default();
    [1, 2, 3].map(|delivery| {
        if delivery == 3 {
            harness = restarted(TestClient::new(settings), disk.clone());
            let reconnect = sent(&harness.effects()).find_map(|(_, msg)| match msg {
                Message::Reconnect(id) => Some(id),
                _ => None,
            });
            let early = Message::Notify { sequence, event: event.clone() };
            assert_eq!(harness.receive(NodeId(3), early), [], "the client is not connected yet");
            harness
                .receive(NodeId(3), Message::Ack(reconnect.expect("the client should reconnect")));
        }
        let event = event.clone();
        let mut counts = (0, 0);
        for effect in harness.receive(NodeId(3), Message::Notify { sequence, event }) {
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

fn client(max_in_flight: Option<u32>) -> TestHarness<TestClient> {
    booted(TestClient::new(ClientSettings {
        broker: NodeId(3),
        qos: QoS::AtLeastOnce,
        retry_interval: RETRY_INTERVAL,
        max_in_flight,
    }))
}

/// Acknowledges request `number` of node 0. Returns the sequence numbers of the requests that the
/// client sends next.
fn acknowledge(harness: &mut TestHarness<TestClient>, number: u32) -> Vec<u32> {
    sent_requests(harness.receive(NodeId(3), Message::Ack(id(0, number))))
}

fn sent_requests(effects: Vec<Effect<TestClient>>) -> Vec<u32> {
    let sequence_number = |(_, msg)| match msg {
        Message::Request { id, .. } => Some(id.seq),
        _ => None,
    };
    sent(&effects).filter_map(sequence_number).collect()
}

fn subscribe() -> Request {
    Request::Subscribe(TopicFilter("a".into()))
}

fn publish() -> Request {
    let topic = "a".into();
    Request::Publish { topic, retain: false }
}

/// The broker detects stale subscription changes by their sequence numbers, so the client must send
/// them in order.
#[test]
fn subscription_changes_wait_for_in_flight_requests() {
    let mut harness = client(None);
    let requests = [publish(), publish(), subscribe(), subscribe(), publish()];
    let sent = requests.map(|request| sent_requests(harness.request(request).effects()));
    assert_eq!(sent, [vec![0], vec![1], vec![], vec![], vec![]]);
    assert_eq!(acknowledge(&mut harness, 1), []);
    assert_eq!(acknowledge(&mut harness, 1), [], "a duplicate acknowledgment is ignored");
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
    let retry_effects = harness.timer(RequestRetryTimer(id(0, 0))).effects();
    assert_eq!(sent_requests(retry_effects), [0]);
}
