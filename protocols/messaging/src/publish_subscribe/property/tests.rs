//! Tests that each checker detects violations of exactly one property.

use alloc::vec::Vec;
use core::slice;

use base::test_support::{run_end, violated_properties};
use kernel::id::NodeId;
use kernel::property::{CheckResult, MeasuredValue, Moment, Observation, Property};
use kernel::time::{SimDuration, SimTime};

use super::{ASSERTABLE, NotificationLatency, checker};
use crate::MessageId;
use crate::publish_subscribe::port::{Indication, PubSub, Request};
use crate::publish_subscribe::{Topic, TopicFilter};

/// The properties that are violated if a subscriber misses an event and the publisher is not
/// notified of the miss.
const MISSED: [&str; 2] = ["every_subscriber_notified", "every_miss_reported"];

/// The publisher. Node 1 is the subscriber.
const PUBLISHER: NodeId = NodeId(3);
const SUBSCRIBER: NodeId = NodeId(1);

fn published(seq: u32, topic: &str) -> (NodeId, Indication) {
    let id = MessageId::in_first_incarnation(PUBLISHER, seq);
    let topic = Topic::from(topic);
    (PUBLISHER, Indication::Published { id, topic })
}

fn notified(seq: u32, topic: &str) -> (NodeId, Indication) {
    let id = MessageId::in_first_incarnation(PUBLISHER, seq);
    let topic = Topic::from(topic);
    (SUBSCRIBER, Indication::Notified { id, topic })
}

fn subscribed(pattern: &str) -> (NodeId, Indication) {
    (SUBSCRIBER, Indication::Subscribed(TopicFilter(pattern.into())))
}

const fn indicated((node, indication): &(NodeId, Indication)) -> Observation<'_, PubSub> {
    Observation::Indicated(*node, indication)
}

const fn requested(request: &Request) -> Observation<'_, PubSub> {
    Observation::Requested(SUBSCRIBER, request)
}

/// Returns the properties that `history` violates if the subscriber has subscribed to `a/#`.
fn violated(history: &[(NodeId, Indication)]) -> Vec<&'static str> {
    let request = Request::Subscribe(TopicFilter("a/#".into()));
    let subscribed = subscribed("a/#");
    let mut all = Vec::from([requested(&request), indicated(&subscribed)]);
    all.extend(history.iter().map(indicated));
    violated_properties(ASSERTABLE, checker, &all)
}

#[test]
fn each_violation_is_detected_only_by_its_checker() {
    let event = published(0, "a/b");
    let notification = notified(0, "a/b");
    let valid = [event.clone(), published(1, "b"), notification.clone()];
    assert_eq!(violated(&valid), [""; 0]);
    let missed = violated(slice::from_ref(&event));
    assert_eq!(missed, MISSED);
    let twice = violated(&[event, notification.clone(), notification]);
    assert_eq!(twice, ["no_duplicate_notification"]);
    let unwanted = violated(&[published(1, "b"), notified(1, "b")]);
    assert_eq!(unwanted, ["no_unwanted_notification"]);
}

#[test]
fn reported_miss_violates_only_every_subscriber_notified() {
    let id = MessageId::in_first_incarnation(PUBLISHER, 0);
    let node = SUBSCRIBER;
    let miss_report = (PUBLISHER, Indication::Missed { id, node });
    let missed = violated(&[published(0, "a/b"), miss_report]);
    assert_eq!(missed, ["every_subscriber_notified"]);
}

/// Canceling one subscription does not affect the others.
#[test]
fn unsubscribe_waives_only_events_without_another_subscription() {
    let unsubscribe = |pattern: &str| {
        let request = Request::Unsubscribe(TopicFilter(pattern.into()));
        let history = [subscribed("a"), subscribed("b"), published(0, "a")];
        let mut all: Vec<_> = history.iter().map(indicated).collect();
        all.push(requested(&request));
        violated_properties(ASSERTABLE, checker, &all)
    };
    assert_eq!(unsubscribe("a"), [""; 0]);
    assert_eq!(unsubscribe("b"), MISSED);
}

/// A client can request to unsubscribe before its subscription is confirmed.
#[test]
fn pending_unsubscribe_overrides_late_confirmation() {
    let pattern = || TopicFilter("a".into());
    let subscribe = Request::Subscribe(pattern());
    let unsubscribe = Request::Unsubscribe(pattern());
    let unsubscribed = (SUBSCRIBER, Indication::Unsubscribed(pattern()));
    let confirmed = subscribed("a");
    let event = published(0, "a");
    let early = [
        requested(&subscribe),
        requested(&unsubscribe),
        indicated(&confirmed),
        indicated(&event),
        indicated(&unsubscribed),
    ];
    assert_eq!(violated_properties(ASSERTABLE, checker, &early), [""; 0]);
    let late = [
        requested(&subscribe),
        requested(&unsubscribe),
        indicated(&confirmed),
        indicated(&unsubscribed),
        indicated(&event),
    ];
    assert_eq!(violated_properties(ASSERTABLE, checker, &late), [""; 0]);
    let again = [
        requested(&subscribe),
        requested(&unsubscribe),
        requested(&subscribe),
        indicated(&confirmed),
        indicated(&unsubscribed),
        indicated(&confirmed),
        indicated(&event),
    ];
    let missed = violated_properties(ASSERTABLE, checker, &again);
    assert_eq!(missed, MISSED);
}

/// A notification that a client repeats at recovery adds no latency sample.
#[test]
fn repeated_notification_is_measured_once() {
    let history = [published(0, "a"), notified(0, "a"), notified(0, "a")];
    let mut latency = NotificationLatency::default();
    for (indication, event) in history.iter().zip(1..) {
        let at = SimTime::ZERO.after(SimDuration::from_millis(event));
        let result = latency.observe(Moment { at, event }, &indicated(indication));
        assert!(result.is_ok(), "an observer never reports a violation");
    }
    let CheckResult::Measured(measurements) = latency.finish(&run_end()) else {
        panic!("expected measurements");
    };
    let MeasuredValue::Durations(times) = &measurements[0].value else {
        panic!("expected a histogram of durations");
    };
    assert_eq!(times.count(), 1);
}
