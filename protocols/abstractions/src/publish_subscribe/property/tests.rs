//! Tests that each checker detects violations of exactly one property.

use alloc::vec::Vec;
use core::slice;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{CheckResult, MeasuredValue, Moment, Observation, Property};
use sim_core::kernel::time::{SimDuration, SimTime};

use super::{ASKABLE, Latency, checker};
use crate::messaging::MessageId;
use crate::publish_subscribe::port::{Indication, PubSub, Request};
use crate::publish_subscribe::{Topic, TopicFilter};
use crate::test_support::{run_end, violated_properties};

/// The properties that are violated if a subscriber misses an event and the publisher is not notified of the miss.
const MISSED: [&str; 2] = ["every_subscriber_notified", "every_miss_told"];

/// The publisher. Node 1 is the subscriber.
const PUBLISHER: NodeId = NodeId(3);
const SUBSCRIBER: NodeId = NodeId(1);

fn published(number: u32, topic: &str) -> (NodeId, Indication) {
    let (id, topic) = (
        MessageId::in_first_incarnation(PUBLISHER, number),
        Topic::from(topic),
    );
    (PUBLISHER, Indication::Published { id, topic })
}

fn notified(number: u32, topic: &str) -> (NodeId, Indication) {
    let (id, topic) = (
        MessageId::in_first_incarnation(PUBLISHER, number),
        Topic::from(topic),
    );
    (SUBSCRIBER, Indication::Notified { id, topic })
}

fn subscribed(pattern: &str) -> (NodeId, Indication) {
    (
        SUBSCRIBER,
        Indication::Subscribed(TopicFilter(pattern.into())),
    )
}

const fn says((node, said): &(NodeId, Indication)) -> Observation<'_, PubSub> {
    Observation::Indicated(*node, said)
}

const fn asks(demand: &Request) -> Observation<'_, PubSub> {
    Observation::Requested(SUBSCRIBER, demand)
}

/// Returns the properties that `history` violates if the subscriber has subscribed to `a/#`.
fn violated(told: &[(NodeId, Indication)]) -> Vec<&'static str> {
    let demand = Request::Subscribe(TopicFilter("a/#".into()));
    let subscribed = subscribed("a/#");
    let mut all = Vec::from([asks(&demand), says(&subscribed)]);
    all.extend(told.iter().map(says));
    violated_properties(ASKABLE, checker, &all)
}

#[test]
fn each_broken_promise_is_seen_by_its_checker_alone() {
    let (event, notice) = (published(0, "a/b"), notified(0, "a/b"));
    let kept = [event.clone(), published(1, "b"), notice.clone()];
    assert_eq!(violated(&kept), [""; 0]);
    let missed = violated(slice::from_ref(&event));
    assert_eq!(missed, MISSED);
    let twice = violated(&[event, notice.clone(), notice]);
    assert_eq!(twice, ["no_duplicate_notice"]);
    let unwanted = violated(&[published(1, "b"), notified(1, "b")]);
    assert_eq!(unwanted, ["no_unwanted_notice"]);
}

#[test]
fn a_publisher_can_be_told_who_has_not_heard_of_its_event() {
    let (id, node) = (MessageId::in_first_incarnation(PUBLISHER, 0), SUBSCRIBER);
    let told = (PUBLISHER, Indication::Missed { id, node });
    let missed = violated(&[published(0, "a/b"), told]);
    assert_eq!(missed, ["every_subscriber_notified"]);
}

/// Canceling one subscription does not affect the others.
#[test]
fn whoever_unsubscribes_may_miss_what_nothing_else_asks_for() {
    let leaves = |pattern: &str| {
        let demand = Request::Unsubscribe(TopicFilter(pattern.into()));
        let told = [subscribed("a"), subscribed("b"), published(0, "a")];
        let mut all: Vec<_> = told.iter().map(says).collect();
        all.push(asks(&demand));
        violated_properties(ASKABLE, checker, &all)
    };
    assert_eq!(leaves("a"), [""; 0]);
    assert_eq!(leaves("b"), MISSED);
}

/// A client can request to unsubscribe before its subscription is confirmed.
#[test]
fn a_subscription_that_is_to_end_is_none() {
    let pattern = || TopicFilter("a".into());
    let (comes, leaves) = (
        Request::Subscribe(pattern()),
        Request::Unsubscribe(pattern()),
    );
    let left = (SUBSCRIBER, Indication::Unsubscribed(pattern()));
    let (there, event) = (subscribed("a"), published(0, "a"));
    let early = [
        asks(&comes),
        asks(&leaves),
        says(&there),
        says(&event),
        says(&left),
    ];
    assert_eq!(violated_properties(ASKABLE, checker, &early), [""; 0]);
    let late = [
        asks(&comes),
        asks(&leaves),
        says(&there),
        says(&left),
        says(&event),
    ];
    assert_eq!(violated_properties(ASKABLE, checker, &late), [""; 0]);
    let again = [
        asks(&comes),
        asks(&leaves),
        asks(&comes),
        says(&there),
        says(&left),
        says(&there),
        says(&event),
    ];
    let missed = violated_properties(ASKABLE, checker, &again);
    assert_eq!(missed, MISSED);
}

/// A notification that a client repeats at recovery adds no latency sample.
#[test]
fn the_latency_of_a_notice_counts_once() {
    let told = [published(0, "a"), notified(0, "a"), notified(0, "a")];
    let mut latency = Latency::default();
    for (said, event) in told.iter().zip(1..) {
        let at = SimTime::ZERO.after(SimDuration::from_millis(event));
        let seen = latency.observe(Moment { at, event }, &says(said));
        assert!(seen.is_ok(), "an observer never reports a violation");
    }
    let CheckResult::Measured(found) = latency.finish(&run_end()) else {
        panic!("expected measurements");
    };
    let MeasuredValue::Durations(times) = &found[0].value else {
        panic!("expected a histogram of durations");
    };
    assert_eq!(times.count(), 1);
}
