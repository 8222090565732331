//! Tests that each checker detects violations of exactly one property.

use alloc::vec::Vec;

use base::test_support::{run_end, violated_properties};
use kernel::id::NodeId;
use kernel::property::{CheckResult, CrashKind, MeasuredValue, Moment, Observation, Property};
use kernel::text::Text;
use kernel::time::{SimDuration, SimTime};

use super::{ASSERTABLE, MessageMetrics, NoDuplicateEffect, checker};
use crate::port::{MessageEvent, Messaging, MessagingRequest, Publish, RemovalReason, Replay};
use crate::{MessageId, PartitionOffset, ProducerId};

/// The producer. Nodes 1 and 2 are consumers.
const PRODUCER: NodeId = NodeId(3);

const fn id(seq: u32) -> MessageId {
    MessageId::in_first_incarnation(PRODUCER, seq)
}

/// The first message of the producer's second incarnation.
const SECOND_INCARNATION_ID: MessageId =
    MessageId { producer: ProducerId { node: PRODUCER, incarnation: 1, queue: 0 }, seq: 0 };

const fn published(seq: u32) -> (NodeId, MessageEvent) {
    (PRODUCER, MessageEvent::Published(id(seq)))
}

const fn accepted(seq: u32) -> (NodeId, MessageEvent) {
    (PRODUCER, MessageEvent::Accepted(id(seq)))
}

fn processed_id(node: u32, id: MessageId) -> (NodeId, MessageEvent) {
    let indication = MessageEvent::Processed {
        id,
        key: Text::from("ann"),
        attempt: 1,
        queue_position: 0,
        is_recovered: false,
        inbox_position: 1,
    };
    (NodeId(node), indication)
}

fn processed(node: u32, seq: u32) -> (NodeId, MessageEvent) {
    processed_id(node, id(seq))
}

const fn ended(seq: u32, reason: RemovalReason) -> (NodeId, MessageEvent) {
    let id = id(seq);
    let failures = 3;
    (NodeId(0), MessageEvent::Removed { id, reason, failures })
}

fn observations(history: &[(NodeId, MessageEvent)]) -> Vec<Observation<'_, Messaging>> {
    history.iter().map(|(node, indication)| Observation::Indicated(*node, indication)).collect()
}

fn violated(history: &[(NodeId, MessageEvent)]) -> Vec<&'static str> {
    violated_properties(ASSERTABLE, checker, &observations(history))
}

#[test]
fn each_violation_is_detected_only_by_its_checker() {
    let both = [published(0), published(1), accepted(0), accepted(1)];
    let with = |rest: &[(NodeId, MessageEvent)]| violated(&[&both[..], rest].concat());
    assert_eq!(with(&[processed(1, 0), processed(2, 1)]), [""; 0]);
    assert_eq!(with(&[processed(1, 0)]), ["no_lost_message"]);
    let twice = [processed(1, 0), processed(2, 1), processed(2, 0)];
    assert_eq!(with(&twice), ["no_duplicate_effect"]);
    assert_eq!(with(&[processed(1, 1), processed(1, 0)]), ["key_order"]);
    let dead_letter = ended(0, RemovalReason::DeadLettered);
    assert_eq!(with(&[dead_letter, processed(1, 1)]), [""; 0]);
    // The first message is processed before its producer receives the confirmation. The second is
    // never confirmed.
    let unanswered = [published(0), published(1), processed(1, 0), accepted(0), processed(1, 1)];
    assert_eq!(violated(&unanswered), ["every_publish_answered"]);
    let refused = (PRODUCER, MessageEvent::Rejected(id(0)));
    assert_eq!(violated(&[published(0), refused]), [""; 0]);
}

#[test]
fn request_requires_correlated_reply() {
    let requested = (PRODUCER, MessageEvent::Requested(id(0)));
    let replied = (PRODUCER, MessageEvent::Replied(id(0)));
    assert_eq!(violated(&[requested.clone(), replied]), [""; 0]);
    assert_eq!(violated(&[requested]), ["every_reply_received"]);
}

/// The producer's outbox survives the crash, and its messages are published after the restart.
#[test]
fn message_accepted_after_producer_restart_must_not_be_lost() {
    let history = [published(0), accepted(0)];
    let mut all = observations(&history);
    all.splice(
        1..1,
        [Observation::Crashed(PRODUCER, CrashKind::Temporary), Observation::Recovered(PRODUCER)],
    );
    assert_eq!(violated_properties(ASSERTABLE, checker, &all), ["no_lost_message"]);
}

/// An expired event satisfies `no_lost_message` but violates `no_lost_event`, because no consumer
/// has learned of the change.
#[test]
fn event_counts_only_when_processed() {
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
    let history = [announced, committed, processed(1, 0)];
    assert_eq!(violated(&history), [""; 0]);
}

#[test]
fn detects_leaked_field() {
    let learned = |forbidden_field: Option<&str>| {
        let id = id(0);
        let forbidden_field = forbidden_field.map(Text::from);
        (NodeId(1), MessageEvent::Disclosed { id, forbidden_field })
    };
    assert_eq!(violated(&[learned(None)]), [""; 0]);
    assert_eq!(violated(&[learned(Some("card"))]), ["no_leaked_field"]);
}

#[test]
fn key_order_spans_producer_incarnations() {
    let in_order = [processed(1, 0), processed_id(1, SECOND_INCARNATION_ID)];
    assert_eq!(violated(&in_order), [""; 0]);
    let late = [processed_id(1, SECOND_INCARNATION_ID), processed(1, 0)];
    assert_eq!(violated(&late), ["key_order"]);
    // An indication from a Byzantine node does not hide a violation by other nodes.
    let history = [processed(2, 0), processed(1, 1), processed(1, 0)];
    let mut all = observations(&history);
    all.insert(0, Observation::Byzantine(NodeId(2)));
    assert_eq!(violated_properties(ASSERTABLE, checker, &all), ["key_order"]);
}

fn read(node: u32, seq: u32, partition: u32, offset: u64) -> (NodeId, MessageEvent) {
    let id = id(seq);
    let key = Text::from("");
    let position = PartitionOffset { partition, offset };
    (NodeId(node), MessageEvent::Read { id, key, position, transaction: None })
}

#[test]
fn partitions_are_ordered_independently() {
    let in_order = [read(1, 0, 0, 7), read(2, 1, 1, 0), read(1, 2, 0, 8)];
    assert_eq!(violated(&in_order), [""; 0]);
    let late = [read(1, 0, 0, 8), read(2, 1, 0, 7)];
    assert_eq!(violated(&late), ["partition_order"]);
    // The broker lost its in-memory log and restarts at offset 0.
    let after_restart = [read(1, 0, 0, 0), read(1, 1, 0, 1), read(1, 2, 0, 0)];
    assert_eq!(violated(&after_restart), [""; 0]);
}

/// A consumer that crashes between its inbox write and its report first reports the effect when it
/// recovers. A restarted broker can reuse an attempt number, so an equal number does not identify a
/// repeated report.
#[test]
fn recovering_consumer_may_repeat_only_its_own_effect() {
    let history = [published(0), processed(1, 0)];
    for (node, is_in_inbox, expected) in [(1, true, true), (1, false, false), (2, true, false)] {
        let (node, mut report) = processed(node, 0);
        if let MessageEvent::Processed { is_recovered, .. } = &mut report {
            *is_recovered = is_in_inbox;
        }
        let mut checker = NoDuplicateEffect::default();
        let mut all = observations(&history);
        all.extend([
            Observation::Crashed(node, CrashKind::Temporary),
            Observation::Recovered(node),
            Observation::Indicated(node, &report),
        ]);
        let mut events = all.iter().zip(0..);
        let holds = events
            .all(|(it, event)| checker.observe(Moment { at: SimTime::ZERO, event }, it).is_ok());
        assert_eq!(holds, expected);
    }
}

/// A new leader repeats the last result because it cannot know whether that result was already
/// reported.
#[test]
fn only_a_result_of_another_transaction_is_a_duplicate() {
    let stored = |node, epoch| {
        let (node, mut event) = read(node, 0, 0, 0);
        if let MessageEvent::Read { transaction, .. } = &mut event {
            *transaction = Some(crate::TransactionId { epoch, seq: 1 });
        }
        (node, event)
    };
    assert_eq!(
        violated(&[stored(1, 1), took_over(2, 2, None), stored(2, 1), stored(1, 1)]),
        [""; 0]
    );
    assert_eq!(
        violated(&[stored(1, 1), took_over(2, 2, None), stored(2, 2)]),
        ["no_duplicate_effect"]
    );
}

#[test]
fn replay_allows_another_effect_of_earlier_messages() {
    let replayed = replayed(None);
    let twice = [processed(1, 0), processed(1, 0)];
    let with = |first: [(NodeId, MessageEvent); 2]| {
        violated(&[&first[..], &[accepted(0)], &twice].concat())
    };
    assert_eq!(with([published(0), replayed.clone()]), [""; 0]);
    assert_eq!(with([replayed, published(0)]), ["no_duplicate_effect"]);
}

#[test]
fn replay_must_process_all_retained_records() {
    let both = [accepted(0), accepted(1), processed(1, 0), processed(1, 1)];
    let replayed = replayed(None);
    let with = |rest: &[(NodeId, MessageEvent)]| violated(&[&both[..], rest].concat());
    let again = [replayed.clone(), processed(1, 0)];
    assert_eq!(with(&again), ["every_record_replayed"]);
    let deleted = ended(1, RemovalReason::Deleted);
    assert_eq!(with(&[&again[..], core::slice::from_ref(&deleted)].concat()), [""; 0]);
    assert_eq!(with(&[&[deleted], &again[..]].concat()), [""; 0]);
    // Deleting an unread record loses it.
    let unread = [published(0), accepted(0), ended(0, RemovalReason::Deleted)];
    assert_eq!(violated(&unread), ["no_lost_message"]);
}

#[test]
fn counts_must_sum_to_number_of_records() {
    let request = MessagingRequest::Publish(Publish::with_key("ann"));
    let with = |counts: [u64; 2]| {
        let counted = (1..).zip(counts).map(|(node, count)| {
            let key = Text::from("ann");
            (NodeId(node), MessageEvent::Counted { key, count, group: 0, partition: None })
        });
        let both = [published(0), published(1), accepted(0), accepted(1)];
        let history: Vec<_> =
            both.into_iter().chain([processed(1, 0), processed(1, 1)]).chain(counted).collect();
        let mut all = observations(&history);
        for index in [1, 0] {
            all.insert(index, Observation::Requested(PRODUCER, &request));
        }
        violated_properties(ASSERTABLE, checker, &all)
    };
    assert_eq!(with([1, 1]), [""; 0]);
    assert_eq!(with([2, 1]), ["exact_counts"]);
    assert_eq!(with([1, 0]), ["exact_counts"]);
}

/// If a message was sent twice, the broker can reject one transmission and enqueue the other.
#[test]
fn rejected_message_has_no_latency() {
    let refused = (PRODUCER, MessageEvent::Rejected(id(0)));
    let history = [published(0), refused, processed(1, 0)];
    let mut observer = MessageMetrics::default();
    for (observation, event) in observations(&history).iter().zip(1..) {
        let at = SimTime::ZERO.after(SimDuration::from_millis(event));
        let result = observer.observe(Moment { at, event }, observation);
        assert!(result.is_ok(), "an observer never reports a violation");
    }
    let CheckResult::Measured(measurements) = observer.finish(&run_end()) else {
        panic!("expected measurements");
    };
    let MeasuredValue::Durations(latency) = &measurements[0].value else {
        panic!("expected the latency as the first measurement");
    };
    assert_eq!(latency.count(), 0);
}

#[test]
fn a_byzantine_producer_need_not_commit_its_change() {
    let history = [(PRODUCER, MessageEvent::Announced(id(0))), processed(1, 0)];
    let mut facts = observations(&history);
    assert_eq!(
        violated_properties(ASSERTABLE, checker, &facts),
        ["no_ghost_event", "no_early_event"]
    );
    facts.insert(1, Observation::Byzantine(PRODUCER));
    assert_eq!(violated_properties(ASSERTABLE, checker, &facts), [""; 0]);
}

#[test]
fn counts_that_a_takeover_loses_are_not_exact() {
    let request = MessagingRequest::Publish(Publish::with_key("ann"));
    let key = Text::from("ann");
    let counted = (NodeId(0), MessageEvent::Counted { key, count: 1, group: 0, partition: None });
    let history = [published(0), accepted(0), counted, took_over(1, 1, None)];
    let mut facts = observations(&history);
    facts.insert(0, Observation::Requested(PRODUCER, &request));
    assert!(!violated_properties(ASSERTABLE, checker, &facts[..4]).contains(&"exact_counts"));
    assert!(violated_properties(ASSERTABLE, checker, &facts).contains(&"exact_counts"));
}

const fn took_over(node: u32, epoch: u32, partition: Option<u32>) -> (NodeId, MessageEvent) {
    (NodeId(node), MessageEvent::TookOver { epoch, partition })
}

fn replayed(partition: Option<u32>) -> (NodeId, MessageEvent) {
    let replay = Replay::for_all_groups(0);
    (NodeId(0), MessageEvent::Replayed { id: id(9), replay, partition })
}

fn partitioned(seq: u32, partition: u32) -> (NodeId, MessageEvent) {
    (PRODUCER, MessageEvent::Partitioned { id: id(seq), partition })
}

#[test]
fn replay_does_not_excuse_duplicates_before_its_offset() {
    let with_start = |start_offset| {
        let replay = Replay::for_all_groups(start_offset);
        let replayed = (NodeId(0), MessageEvent::Replayed { id: id(9), replay, partition: None });
        violated(&[read(1, 0, 0, 4), replayed, read(1, 0, 0, 4)])
    };
    assert_eq!(with_start(4), [""; 0]);
    assert_eq!(with_start(5), ["no_duplicate_effect"]);
}

#[test]
fn replay_affects_only_its_partition() {
    let history = |partition| {
        [partitioned(0, 0), published(0), accepted(0), read(1, 0, 0, 0), replayed(Some(partition))]
    };
    assert_eq!(violated(&history(0)), ["every_record_replayed"]);
    assert_eq!(violated(&history(1)), [""; 0]);
    let read_again = |partition| {
        let replay = Replay::for_all_groups(0);
        let received = (
            NodeId(0),
            MessageEvent::ReplayReceived { id: id(9), replay, partition: Some(partition) },
        );
        violated(&[&history(partition)[..], &[received, read(1, 0, 0, 0)]].concat())
    };
    assert_eq!(read_again(0), [""; 0]);
    assert_eq!(read_again(1), ["no_duplicate_effect"]);
}
