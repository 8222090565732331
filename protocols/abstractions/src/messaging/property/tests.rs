//! Tests that each checker detects violations of exactly one property.

use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{CheckResult, MeasuredValue, Moment, Observation, Property};
use sim_core::kernel::text::Text;
use sim_core::kernel::time::{SimDuration, SimTime};

use super::{ASKABLE, Measures, NoDuplicateEffect, checker};
use crate::messaging::port::{
    MessageEvent, Messaging, MessagingRequest, Publish, RemovalReason, Replay,
};
use crate::messaging::{MessageId, PartitionOffset, ProducerId};
use crate::test_support::{run_end, violated_properties};

/// The producer. Nodes 1 and 2 are consumers.
const PRODUCER: NodeId = NodeId(3);

const fn id(number: u32) -> MessageId {
    MessageId::in_first_incarnation(PRODUCER, number)
}

/// The first message of the producer's second incarnation.
const NEXT_LIFE: MessageId = MessageId {
    producer: ProducerId {
        node: PRODUCER,
        incarnation: 1,
        queue: 0,
    },
    seq: 0,
};

const fn published(number: u32) -> (NodeId, MessageEvent) {
    (PRODUCER, MessageEvent::Published(id(number)))
}

const fn accepted(number: u32) -> (NodeId, MessageEvent) {
    (PRODUCER, MessageEvent::Accepted(id(number)))
}

fn processes(node: u32, id: MessageId) -> (NodeId, MessageEvent) {
    let said = MessageEvent::Processed {
        id,
        key: Text::from("ann"),
        attempt: 1,
        queue_position: 0,
    };
    (NodeId(node), said)
}

fn processed(node: u32, number: u32) -> (NodeId, MessageEvent) {
    processes(node, id(number))
}

const fn ended(number: u32, reason: RemovalReason) -> (NodeId, MessageEvent) {
    let (id, failures) = (id(number), 3);
    (
        NodeId(0),
        MessageEvent::Ended {
            id,
            reason,
            failures,
        },
    )
}

fn facts(told: &[(NodeId, MessageEvent)]) -> Vec<Observation<'_, Messaging>> {
    told.iter()
        .map(|(node, said)| Observation::Indicated(*node, said))
        .collect()
}

fn violated(told: &[(NodeId, MessageEvent)]) -> Vec<&'static str> {
    violated_properties(ASKABLE, checker, &facts(told))
}

#[test]
fn each_broken_promise_is_seen_by_its_checker_alone() {
    let both = [published(0), published(1), accepted(0), accepted(1)];
    let with = |rest: &[(NodeId, MessageEvent)]| violated(&[&both[..], rest].concat());
    assert_eq!(with(&[processed(1, 0), processed(2, 1)]), [""; 0]);
    assert_eq!(with(&[processed(1, 0)]), ["no_lost_message"]);
    let twice = [processed(1, 0), processed(2, 1), processed(2, 0)];
    assert_eq!(with(&twice), ["no_duplicate_effect"]);
    assert_eq!(with(&[processed(1, 1), processed(1, 0)]), ["key_order"]);
    let dead_letter = ended(0, RemovalReason::DeadLettered);
    assert_eq!(with(&[dead_letter, processed(1, 1)]), [""; 0]);
    // The first message is processed before its producer receives the confirmation. The second is never confirmed.
    let unanswered = [
        published(0),
        published(1),
        processed(1, 0),
        accepted(0),
        processed(1, 1),
    ];
    assert_eq!(violated(&unanswered), ["every_publish_answered"]);
    let refused = (PRODUCER, MessageEvent::Refused(id(0)));
    assert_eq!(violated(&[published(0), refused]), [""; 0]);
}

#[test]
fn a_request_needs_a_reply_that_its_producer_knows() {
    let requested = (PRODUCER, MessageEvent::Requested(id(0)));
    let replied = (PRODUCER, MessageEvent::Replied(id(0)));
    assert_eq!(violated(&[requested.clone(), replied]), [""; 0]);
    assert_eq!(violated(&[requested]), ["every_reply_received"]);
}

/// The producer's outbox survives the crash, and its messages are published after the restart.
#[test]
fn what_a_producer_publishes_after_a_crash_is_not_to_be_lost() {
    let told = [published(0), accepted(0)];
    let mut all = facts(&told);
    all.splice(
        1..1,
        [
            Observation::Crashed(PRODUCER),
            Observation::Recovered(PRODUCER),
        ],
    );
    assert_eq!(
        violated_properties(ASKABLE, checker, &all),
        ["no_lost_message"]
    );
}

/// Reporting an expired event satisfies `no_lost_message`, but no consumer has learned of the change.
#[test]
fn an_event_is_heard_of_when_it_is_processed() {
    let announced = (PRODUCER, MessageEvent::Announced(id(0)));
    let committed = (PRODUCER, MessageEvent::Committed(id(0)));
    let expired = ended(0, RemovalReason::Expired);
    let lost = [announced.clone(), committed.clone(), expired.clone()];
    assert_eq!(violated(&lost), ["no_lost_event"]);
    assert_eq!(violated(&[announced.clone(), expired]), [""; 0]);
    let ghost = [announced.clone(), processed(1, 0)];
    assert_eq!(violated(&ghost), ["no_ghost_event", "no_early_event"]);
    let early = [announced.clone(), processed(1, 0), committed.clone()];
    assert_eq!(violated(&early), ["no_early_event"]);
    let told = [announced, committed, processed(1, 0)];
    assert_eq!(violated(&told), [""; 0]);
}

#[test]
fn a_leak_is_seen() {
    let learned = |forbidden: Option<&str>| {
        let (id, forbidden) = (id(0), forbidden.map(Text::from));
        (NodeId(1), MessageEvent::Learned { id, forbidden })
    };
    assert_eq!(violated(&[learned(None)]), [""; 0]);
    assert_eq!(violated(&[learned(Some("card"))]), ["no_leaked_field"]);
}

#[test]
fn order_by_key_outlives_a_crash_of_the_producer() {
    let in_order = [processed(1, 0), processes(1, NEXT_LIFE)];
    assert_eq!(violated(&in_order), [""; 0]);
    let late = [processes(1, NEXT_LIFE), processed(1, 0)];
    assert_eq!(violated(&late), ["key_order"]);
    // An indication from a Byzantine node does not hide a violation by other nodes.
    let told = [processed(2, 0), processed(1, 1), processed(1, 0)];
    let mut all = facts(&told);
    all.insert(0, Observation::Byzantine(NodeId(2)));
    assert_eq!(violated_properties(ASKABLE, checker, &all), ["key_order"]);
}

fn read(node: u32, number: u32, partition: u32, offset: u64) -> (NodeId, MessageEvent) {
    let (id, key) = (id(number), Text::from(""));
    let position = PartitionOffset { partition, offset };
    (NodeId(node), MessageEvent::Read { id, key, position })
}

#[test]
fn a_partition_has_an_order_of_its_own() {
    let in_order = [read(1, 0, 0, 7), read(2, 1, 1, 0), read(1, 2, 0, 8)];
    assert_eq!(violated(&in_order), [""; 0]);
    let late = [read(1, 0, 0, 8), read(2, 1, 0, 7)];
    assert_eq!(violated(&late), ["partition_order"]);
    // The broker lost its in-memory log and restarts at offset 0.
    let anew = [read(1, 0, 0, 0), read(1, 1, 0, 1), read(1, 2, 0, 0)];
    assert_eq!(violated(&anew), [""; 0]);
}

/// A new leader repeats the last result because it cannot know whether that result was already reported.
#[test]
fn what_the_next_leader_finds_to_be_done_is_no_duplicate() {
    let mut checker = NoDuplicateEffect::default();
    let mut is_fine = |ms, (node, said): (NodeId, MessageEvent)| {
        let at = SimTime::ZERO.after(SimDuration::from_millis(ms));
        let fact = Observation::Indicated(node, &said);
        checker.observe(Moment { at, event: ms }, &fact).is_ok()
    };
    assert!(is_fine(1, read(1, 0, 0, 0)));
    assert!(is_fine(2, (NodeId(1), MessageEvent::TookOver(1))));
    assert!(is_fine(3, (NodeId(2), MessageEvent::TookOver(2))));
    assert!(is_fine(3, read(2, 0, 0, 0)));
    assert!(
        is_fine(4, read(1, 0, 0, 0)),
        "a replaced leader may report a result late"
    );
    assert!(!is_fine(5, read(2, 0, 0, 0)));
}

#[test]
fn a_replay_allows_for_another_effect_of_what_was_published_before_it() {
    let replayed = (NodeId(0), MessageEvent::Replayed(Replay::for_all_groups(0)));
    let twice = [processed(1, 0), processed(1, 0)];
    let with = |first: [(NodeId, MessageEvent); 2]| {
        violated(&[&first[..], &[accepted(0)], &twice].concat())
    };
    assert_eq!(with([published(0), replayed.clone()]), [""; 0]);
    assert_eq!(with([replayed, published(0)]), ["no_duplicate_effect"]);
}

#[test]
fn a_log_that_is_replayed_has_what_it_did_not_delete() {
    let both = [accepted(0), accepted(1), processed(1, 0), processed(1, 1)];
    let replayed = (NodeId(0), MessageEvent::Replayed(Replay::for_all_groups(0)));
    let with = |rest: &[(NodeId, MessageEvent)]| violated(&[&both[..], rest].concat());
    let again = [replayed.clone(), processed(1, 0)];
    assert_eq!(with(&again), ["every_record_replayed"]);
    let deleted = ended(1, RemovalReason::Deleted);
    assert_eq!(
        with(&[&again[..], core::slice::from_ref(&deleted)].concat()),
        [""; 0]
    );
    assert_eq!(with(&[&[deleted], &again[..]].concat()), [""; 0]);
    // Deleting an unread record loses it.
    let unread = [published(0), accepted(0), ended(0, RemovalReason::Deleted)];
    assert_eq!(violated(&unread), ["no_lost_message"]);
}

#[test]
fn counts_add_up_to_the_records_that_there_are() {
    let demand = MessagingRequest::Publish(Publish::with_key("ann"));
    let with = |counts: [u64; 2]| {
        let counted = (1..).zip(counts).map(|(node, count)| {
            let (key, group) = (Text::from("ann"), 0);
            (NodeId(node), MessageEvent::Counted { key, count, group })
        });
        let both = [published(0), published(1), accepted(0), accepted(1)];
        let told: Vec<_> = both
            .into_iter()
            .chain([processed(1, 0), processed(1, 1)])
            .chain(counted)
            .collect();
        let mut all = facts(&told);
        for place in [1, 0] {
            all.insert(place, Observation::Requested(PRODUCER, &demand));
        }
        violated_properties(ASKABLE, checker, &all)
    };
    assert_eq!(with([1, 1]), [""; 0]);
    assert_eq!(with([2, 1]), ["exact_counts"]);
    assert_eq!(with([1, 0]), ["exact_counts"]);
}

/// A rejected message can still be in the queue if it was sent twice.
#[test]
fn a_refused_message_has_no_latency() {
    let refused = (PRODUCER, MessageEvent::Refused(id(0)));
    let told = [published(0), refused, processed(1, 0)];
    let mut measures = Measures::default();
    for (fact, event) in facts(&told).iter().zip(1..) {
        let at = SimTime::ZERO.after(SimDuration::from_millis(event));
        let seen = measures.observe(Moment { at, event }, fact);
        assert!(seen.is_ok(), "an observer never reports a violation");
    }
    let CheckResult::Measured(found) = measures.finish(&run_end()) else {
        panic!("expected measurements");
    };
    let MeasuredValue::Durations(latency) = &found[0].value else {
        panic!("expected the latency as the first measurement");
    };
    assert_eq!(latency.count(), 0);
}

#[test]
fn a_byzantine_producer_need_not_commit_its_change() {
    let history = [(PRODUCER, MessageEvent::Announced(id(0))), processed(1, 0)];
    let mut facts = facts(&history);
    assert_eq!(
        violated_properties(ASKABLE, checker, &facts),
        ["no_ghost_event", "no_early_event"]
    );
    facts.insert(1, Observation::Byzantine(PRODUCER));
    assert_eq!(violated_properties(ASKABLE, checker, &facts), [""; 0]);
}

#[test]
fn counts_that_a_takeover_loses_are_not_exact() {
    let request = MessagingRequest::Publish(Publish::with_key("ann"));
    let (key, count, group) = (Text::from("ann"), 1, 0);
    let counted = (NodeId(0), MessageEvent::Counted { key, count, group });
    let history = [
        published(0),
        accepted(0),
        counted,
        (NodeId(1), MessageEvent::TookOver(1)),
    ];
    let mut facts = facts(&history);
    facts.insert(0, Observation::Requested(PRODUCER, &request));
    assert!(!violated_properties(ASKABLE, checker, &facts[..4]).contains(&"exact_counts"));
    assert!(violated_properties(ASKABLE, checker, &facts).contains(&"exact_counts"));
}
