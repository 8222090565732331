//! Unit tests for the queue broker and consumer.

mod confirms;
mod exchanges;
mod polling;

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::slice;

use consensus::atomic_commit::TransactionOutcome;
use kernel::prelude::*;
use kernel::random::Delay;
use kernel::test_harness::TestHarness;
use kernel::text::Text;

use super::consumer::ConsumerTimer::ProcessingDone;
use super::*;
use crate::partitioned_log::EventStyle;
use crate::test_support::{Receive, booted, restarted, send, sent};
use crate::{
    ConfirmStatus, Durability, MessageBody, MessageEvent, MessageId, MessageProperties,
    ProducerMessage, Publish, RemovalReason, Replay, TransactionMessage,
};

type TestBroker = Broker<FairLoss>;
type TestConsumer = Consumer<FairLoss>;

const PRODUCER: NodeId = NodeId(3);
const VISIBILITY_TIMEOUT: SimDuration = SimDuration::from_secs(30);

fn one_queue(consumers: &[u32], ttl: Option<SimDuration>) -> Vec<QueueConfig> {
    vec![QueueConfig {
        consumers: consumers.iter().copied().map(NodeId).collect(),
        ttl,
        ..QueueConfig::default()
    }]
}

fn settings() -> BrokerSettings {
    BrokerSettings {
        queues: one_queue(&[1, 2], None),
        routes: None,
        durability: Durability::OnDisk,
        flush_interval: None,
        mirror: None,
        transient: false,
        confirm_mode: ConfirmMode::UntilAccepted,
        heartbeat_interval: None,
        visibility_timeout: VISIBILITY_TIMEOUT,
        max_attempts: Some(2),
        idempotent: true,
        max_message_size: None,
        prefetch: Some(1),
        poll_wait: None,
        limit: QueueLimit::default(),
        overflow: Overflow::Reject,
        order: QueueOrdering::Off,
    }
}

const fn message_limit(max: u32) -> QueueLimit {
    QueueLimit { messages: Some(max), bytes: None }
}

fn broker(settings: BrokerSettings) -> TestHarness<TestBroker> {
    booted(Broker::new(settings))
}

const fn id(number: u32) -> MessageId {
    MessageId::in_first_incarnation(PRODUCER, number)
}

fn publish(key: &str) -> Publish {
    Publish::with_key(key)
}

fn publish_with(key: &str, properties: MessageProperties) -> Publish {
    Publish { properties: Some(Arc::new(properties)), ..publish(key) }
}

/// Publishes a message with sequence number `number` to the broker and returns the broker's
/// effects.
fn receive_publish(
    harness: &mut TestHarness<TestBroker>,
    number: u32,
    publish: Publish,
) -> Vec<Effect<TestBroker>> {
    let id = id(number);
    harness.receive(PRODUCER, Either::Left(ProducerMessage::Publish { id, publish }))
}

/// Returns the consumer, the message's sequence number and the attempt number of each delivery in
/// `effects`.
fn deliveries(effects: &[Effect<TestBroker>]) -> Vec<(u32, u32, u32)> {
    let delivery = |(NodeId(to), msg)| match msg {
        Either::Right(ConsumerMessage::Deliver(Delivery { id, attempt, .. })) => {
            Some((to, id.seq, attempt))
        }
        _ => None,
    };
    sent(effects).filter_map(delivery).collect()
}

fn confirm_status(effects: &[Effect<TestBroker>]) -> Option<ConfirmStatus> {
    sent(effects).find_map(|(_, msg)| match msg {
        Either::Left(ProducerMessage::Confirm { status, .. }) => Some(status),
        _ => None,
    })
}

fn removals(effects: &[Effect<TestBroker>]) -> Vec<(u32, RemovalReason)> {
    let as_removal = |effect: &Effect<TestBroker>| match effect {
        Effect::Indicate(MessageEvent::Removed { id, reason, .. }) => Some((id.seq, *reason)),
        _ => None,
    };
    effects.iter().filter_map(as_removal).collect()
}

fn ack(number: u32) -> Message {
    let offset = u64::from(number);
    Either::Right(ConsumerMessage::Ack { offset, id: id(number) })
}

fn nack(number: u32) -> Message {
    let offset = u64::from(number);
    Either::Right(ConsumerMessage::Nack { offset, id: id(number) })
}

/// The broker persists a message before it confirms the message, and does not enqueue a duplicate.
#[test]
fn message_is_persisted_confirmed_and_delivered() {
    let mut harness = broker(settings());
    let effects = receive_publish(&mut harness, 0, publish(""));
    assert!(matches!(effects[0], Effect::Persist(QueueChange::Accepted(_))));
    assert_eq!(confirm_status(&effects[1..2]), Some(ConfirmStatus::Accepted));
    assert_eq!(deliveries(&effects), [(1, 0, 1)]);
    assert_eq!(effects[3], Effect::Arm(BrokerTimer::VisibilityTimeout(0), VISIBILITY_TIMEOUT));
    let on_duplicate = receive_publish(&mut harness, 0, publish(""));
    assert_eq!(
        (on_duplicate.len(), confirm_status(&on_duplicate)),
        (1, Some(ConfirmStatus::Accepted))
    );
    let on_ack = harness.receive(NodeId(1), ack(0));
    let removed = Effect::Persist(QueueChange::Removed(0));
    assert_eq!(on_ack, [removed, Effect::Disarm(BrokerTimer::VisibilityTimeout(0))]);
}

#[test]
fn prefetch_limits_unacked_messages() {
    let mut harness = broker(settings());
    let all_deliveries: Vec<_> = (0..3)
        .flat_map(|number| deliveries(&receive_publish(&mut harness, number, publish(""))))
        .collect();
    assert_eq!(all_deliveries, [(1, 0, 1), (2, 1, 1)]);
    assert_eq!(deliveries(&harness.receive(NodeId(2), ack(1))), [(2, 2, 1)]);
}

/// A late acknowledgment still removes the message, even though another consumer holds it by then.
#[test]
fn visibility_timeout_redelivers_to_another_consumer() {
    let mut harness = broker(settings());
    receive_publish(&mut harness, 0, publish(""));
    let on_timeout = harness.timer(BrokerTimer::VisibilityTimeout(0)).effects();
    assert_eq!(deliveries(&on_timeout), [(2, 0, 2)]);
    let on_late_ack = harness.receive(NodeId(1), ack(0));
    assert_eq!(on_late_ack, [Effect::Persist(QueueChange::Removed(0))]);
    let on_ack = harness.receive(NodeId(2), ack(0));
    assert_eq!(on_ack, [Effect::Disarm(BrokerTimer::VisibilityTimeout(0))]);
}

#[test]
fn message_is_dead_lettered_after_max_attempts() {
    let mut harness = broker(settings());
    receive_publish(&mut harness, 0, publish(""));
    let first = harness.receive(NodeId(1), nack(0));
    assert_eq!(deliveries(&first), [(2, 0, 2)]);
    assert_eq!(harness.receive(NodeId(1), nack(0)), [], "the consumer no longer holds the message");
    let on_last_nack = harness.receive(NodeId(2), nack(0));
    assert_eq!(removals(&on_last_nack), [(0, RemovalReason::DeadLettered)]);
    assert!(on_last_nack.contains(&Effect::Persist(QueueChange::DeadLettered(0))));
    let id = id(1);
    let replay = Replay::for_all_groups(0);
    let msg = Either::Left(ProducerMessage::Replay { id, replay });
    let on_replay = harness.receive(PRODUCER, msg.clone());
    assert_eq!(deliveries(&on_replay), [(1, 0, 1)], "the attempt count is reset");
    assert_eq!(deliveries(&harness.receive(PRODUCER, msg)), []);
}

/// Replayed dead letters count as new messages: they get a new TTL and are subject to the queue
/// limit.
#[test]
fn replay_requeues_dead_letters_up_to_capacity() {
    let ttl = Some(SimDuration::from_secs(1));
    let mut harness = broker(BrokerSettings {
        max_attempts: Some(1),
        limit: message_limit(2),
        queues: one_queue(&[1], ttl),
        ..settings()
    });
    for number in 0..3 {
        receive_publish(&mut harness, number, publish(""));
        harness.receive(NodeId(1), nack(number));
    }
    harness.advance(SimDuration::from_millis(600));
    receive_publish(&mut harness, 3, publish(""));
    receive_publish(&mut harness, 4, publish(""));
    harness.advance(SimDuration::from_millis(300));
    let id = id(5);
    let replay = Replay::for_all_groups(0);
    let msg = Either::Left(ProducerMessage::Replay { id, replay });
    harness.receive(PRODUCER, msg);
    assert_eq!(harness.layer.depth(), 3, "only one of three dead letters fits");
    let expire = |harness: &mut TestHarness<TestBroker>, ms| {
        let later = harness.advance(SimDuration::from_millis(ms));
        removals(&later.timer(BrokerTimer::Expiry).effects())
    };
    assert_eq!(expire(&mut harness, 700), [(4, RemovalReason::Expired)]);
    assert_eq!(expire(&mut harness, 300), [(0, RemovalReason::Expired)]);
}

/// The acknowledgment refers to an earlier message that had the same offset and was lost in a
/// crash.
#[test]
fn ack_with_mismatched_id_is_ignored() {
    let mut harness = broker(settings());
    receive_publish(&mut harness, 5, publish(""));
    let offset = 0;
    let id = id(4);
    for response in [ConsumerMessage::Ack { offset, id }, ConsumerMessage::Nack { offset, id }] {
        assert_eq!(harness.receive(NodeId(1), Either::Right(response)), []);
    }
    let on_timeout = harness.timer(BrokerTimer::VisibilityTimeout(0)).effects();
    assert_eq!(deliveries(&on_timeout), [(2, 5, 2)]);
}

#[test]
fn messages_with_same_key_are_delivered_in_order() {
    let mut harness = broker(BrokerSettings { order: QueueOrdering::ByKey, ..settings() });
    let keys = ["ann", "ann", "bob"].into_iter().zip(0..);
    let all_deliveries: Vec<_> = keys
        .flat_map(|(key, number)| deliveries(&receive_publish(&mut harness, number, publish(key))))
        .collect();
    assert_eq!(all_deliveries, [(1, 0, 1), (2, 2, 1)]);
    assert_eq!(deliveries(&harness.receive(NodeId(2), ack(2))), []);
    assert_eq!(deliveries(&harness.receive(NodeId(1), ack(0))), [(1, 1, 1)]);
}

#[test]
fn full_queue_rejects_or_drops_oldest() {
    let publish_to_full_queue = |overflow| {
        let limit = message_limit(1);
        let mut harness =
            broker(BrokerSettings { limit, overflow, queues: one_queue(&[1], None), ..settings() });
        receive_publish(&mut harness, 0, publish(""));
        receive_publish(&mut harness, 1, publish(""));
        let effects = receive_publish(&mut harness, 2, publish(""));
        (confirm_status(&effects), removals(&effects))
    };
    assert_eq!(publish_to_full_queue(Overflow::Reject), (Some(ConfirmStatus::Rejected), vec![]));
    // Message 0 is older, but a consumer holds it.
    let dropped = vec![(1, RemovalReason::Dropped)];
    assert_eq!(
        publish_to_full_queue(Overflow::DropOldest),
        (Some(ConfirmStatus::Accepted), dropped)
    );
}

/// Two 100-byte messages fill the queue. A message that exceeds the whole limit evicts all
/// messages, including itself.
#[test]
fn large_message_evicts_several_others() {
    let publish_of_size = |bytes| {
        let body = MessageBody(bytes);
        let properties = MessageProperties { body, ..MessageProperties::default() };
        publish_with("", properties)
    };
    let bytes = Some(200);
    let mut harness = broker(BrokerSettings {
        limit: QueueLimit { messages: None, bytes },
        overflow: Overflow::DropOldest,
        queues: one_queue(&[], None),
        ..settings()
    });
    let mut dropped = |number, bytes| {
        let effects = receive_publish(&mut harness, number, publish_of_size(bytes));
        let removed = removals(&effects).into_iter().map(|(number, _)| number);
        (confirm_status(&effects), removed.collect::<Vec<u32>>())
    };
    let accepted = Some(ConfirmStatus::Accepted);
    assert_eq!(dropped(0, 100), (accepted, vec![]));
    assert_eq!(dropped(1, 100), (accepted, vec![]));
    assert_eq!(dropped(2, 1), (accepted, vec![0]));
    assert_eq!(dropped(3, 200), (accepted, vec![1, 2]));
    assert_eq!(dropped(4, 300), (accepted, vec![3, 4]));
}

#[test]
fn message_expires_after_ttl() {
    let ttl = Some(SimDuration::from_secs(1));
    let mut harness = broker(BrokerSettings { queues: one_queue(&[1], ttl), ..settings() });
    receive_publish(&mut harness, 0, publish(""));
    let second = receive_publish(&mut harness, 1, publish(""));
    assert!(second.contains(&Effect::Arm(BrokerTimer::Expiry, SimDuration::from_secs(1))));
    let after_ttl = harness.advance(SimDuration::from_secs(1)).timer(BrokerTimer::Expiry);
    assert_eq!(removals(&after_ttl.effects()), [(1, RemovalReason::Expired)]);
}

#[test]
fn higher_priority_is_delivered_first() {
    let mut harness = broker(BrokerSettings { queues: one_queue(&[1], None), ..settings() });
    for (number, priority) in [(0, 0), (1, 0), (2, 9)] {
        let publish = Publish { priority, ..publish("") };
        receive_publish(&mut harness, number, publish);
    }
    assert_eq!(deliveries(&harness.receive(NodeId(1), ack(0))), [(1, 2, 1)]);
}

/// After a restart, the broker redelivers unacknowledged messages, because it does not know whether
/// they were processed.
#[test]
fn durable_queue_survives_a_crash() {
    let mut disk = QueueStore::default();
    let mut harness = broker(settings());
    for effect in receive_publish(&mut harness, 0, publish("")) {
        if let Effect::Persist(change) = effect {
            disk.apply(change);
        }
    }
    let effects = restarted(TestBroker::new(settings()), disk).effects();
    assert_eq!(deliveries(&effects), [(1, 0, 1)]);
    let volatile = BrokerSettings { durability: Durability::InMemory, ..settings() };
    let effects = receive_publish(&mut broker(volatile), 0, publish(""));
    assert_eq!(
        confirm_status(&effects[..1]),
        Some(ConfirmStatus::Accepted),
        "the confirm is not preceded by a write"
    );
}

/// Processing time per message.
const PROCESSING_TIME: SimDuration = SimDuration::from_millis(20);

fn consumer(ack_mode: AckMode, inbox: bool) -> TestConsumer {
    Consumer::new(consumer_settings(ack_mode, inbox))
}

fn consumer_settings(ack_mode: AckMode, inbox: bool) -> ConsumerSettings {
    let work = Delay::Fixed(PROCESSING_TIME).sampler();
    ConsumerSettings {
        broker: NodeId(0),
        mirror: None,
        receipts: false,
        reconnects: false,
        ack_mode,
        prefetch: Some(1),
        processing_time: Some(work.expect("the processing time distribution should be valid")),
        failure_probability: Probability::NEVER,
        inbox,
        unknown_version: None,
        events: EventStyle::Fat,
        polling: None,
        fields: FieldPolicy::default(),
        emits: None,
        producer: None,
        store: None,
    }
}

fn deliver(incarnation: u32, delivery_tag: u32, number: u32) -> Arrival<Message> {
    let delivery = Delivery {
        incarnation,
        delivery_tag,
        offset: u64::from(number),
        id: id(number),
        attempt: 1,
        publish: publish("ann"),
    };
    Arrival { from: NodeId(0), msg: Either::Right(ConsumerMessage::Deliver(delivery)) }
}

fn processed_effect(number: u32) -> Effect<TestConsumer> {
    processed_report(number, 0, false)
}

fn processed_report(number: u32, inbox_position: u64, is_recovered: bool) -> Effect<TestConsumer> {
    Effect::Indicate(MessageEvent::Processed {
        id: id(number),
        key: Text::from("ann"),
        attempt: 1,
        queue_position: number.into(),
        is_recovered,
        inbox_position,
    })
}

fn ack_effect(number: u32) -> Effect<TestConsumer> {
    send(NodeId(0), ack(number))
}

/// Waits for one processing time, then fires the processing timer of message `number` and returns
/// the effects.
fn finish_processing(
    harness: &mut TestHarness<TestConsumer>,
    number: u32,
) -> Vec<Effect<TestConsumer>> {
    harness.advance(PROCESSING_TIME);
    harness.timer(ProcessingDone(id(number))).effects()
}

#[test]
fn consumer_follows_its_ack_mode() {
    let work = Effect::Arm(ProcessingDone(id(7)), SimDuration::from_millis(20));
    let mut harness = TestHarness::new(consumer(AckMode::AfterProcessing, false));
    harness.boot().choices(&[20_000]);
    let on_delivery = harness.indication(deliver(0, 0, 7)).effects();
    assert_eq!(on_delivery, slice::from_ref(&work));
    assert_eq!(
        harness.indication(deliver(0, 0, 7)).effects(),
        [],
        "a duplicate delivery is ignored"
    );
    harness.advance(PROCESSING_TIME);
    let on_completion = harness.timer(ProcessingDone(id(7))).effects();
    assert_eq!(on_completion, [processed_effect(7), ack_effect(7)]);
    let mut harness = TestHarness::new(consumer(AckMode::OnReceipt, false));
    harness.boot().choices(&[20_000]);
    assert_eq!(harness.indication(deliver(0, 0, 7)).effects(), [ack_effect(7), work]);
    let on_completion = finish_processing(&mut harness, 7);
    assert_eq!(on_completion, [processed_effect(7)]);
}

/// Each message's timer starts on receipt, so that the trace shows the delivery as the timer's
/// cause. If an earlier message finishes late, the timer is restarted.
#[test]
fn consumer_processes_messages_sequentially() {
    let mut harness = TestHarness::new(consumer(AckMode::AfterProcessing, false));
    harness.boot().choices(&[20_000, 20_000]);
    let [first, second] = [7, 8].map(|number| ProcessingDone(id(number)));
    let on_delivery = harness.indication(deliver(0, 0, 7)).effects();
    assert_eq!(on_delivery, [Effect::Arm(first, PROCESSING_TIME)]);
    let queued = harness.indication(deliver(0, 1, 8)).effects();
    assert_eq!(queued, [Effect::Arm(second, PROCESSING_TIME.saturating_mul(2))]);
    harness.advance(PROCESSING_TIME.saturating_mul(2));
    assert_eq!(harness.timer(first).effects(), [processed_effect(7), ack_effect(7)]);
    assert_eq!(harness.timer(second).effects(), [Effect::Arm(second, PROCESSING_TIME)]);
    let on_completion = harness.advance(PROCESSING_TIME).timer(second).effects();
    assert_eq!(on_completion, [processed_effect(8), ack_effect(8)]);
}

/// After a visibility timeout, the broker can redeliver a message to the consumer that is still
/// processing it.
#[test]
fn redelivery_during_processing_is_processed_once() {
    let mut harness = TestHarness::new(consumer(AckMode::AfterProcessing, false));
    harness.boot().choices(&[20_000]);
    harness.indication(deliver(0, 0, 7)).effects();
    assert_eq!(harness.indication(deliver(0, 1, 7)).effects(), []);
    let on_completion = finish_processing(&mut harness, 7);
    assert_eq!(on_completion, [processed_effect(7), ack_effect(7)]);
    assert_eq!(harness.timer(ProcessingDone(id(7))).effects(), []);
}

/// A restarted broker redelivers all unacknowledged messages, so the old buffer would hold
/// duplicates.
#[test]
fn broker_restart_clears_consumer_buffer() {
    let mut harness = TestHarness::new(consumer(AckMode::AfterProcessing, false));
    harness.boot().choices(&[20_000, 20_000]);
    harness.indication(deliver(0, 0, 7)).effects();
    harness.indication(deliver(1, 0, 7)).effects();
    assert_eq!(
        harness.indication(deliver(0, 1, 8)).effects(),
        [],
        "the delivery is from an earlier broker incarnation"
    );
    let on_completion = finish_processing(&mut harness, 7);
    assert_eq!(on_completion, [processed_effect(7), ack_effect(7)]);
}

#[test]
fn inbox_deduplicates_after_restart() {
    let mut harness = TestHarness::new(consumer(AckMode::AfterProcessing, true));
    harness.boot().choices(&[20_000]).indication(deliver(0, 0, 7));
    let mut effects = finish_processing(&mut harness, 7);
    let Some(Effect::Persist(entry)) = effects.drain(1..2).next() else {
        panic!("expected the inbox write before the indication");
    };
    let mut disk = ConsumerStorage::default();
    disk.apply(entry);
    let mut harness = restarted(consumer(AckMode::AfterProcessing, true), disk);
    assert_eq!(harness.effects(), [processed_report(7, 1, true)]);
    assert_eq!(harness.indication(deliver(0, 1, 7)).effects(), [ack_effect(7)]);
}

#[test]
fn restarted_consumer_reconnects() {
    let consumer = TestConsumer::new(ConsumerSettings {
        reconnects: true,
        ..consumer_settings(AckMode::AfterProcessing, false)
    });
    assert_eq!(booted(consumer.clone()).effects(), []);
    let reconnect = send(NodeId(0), Either::Right(ConsumerMessage::HeartbeatAck(1)));
    assert_eq!(restarted(consumer, ConsumerStorage::default()).effects(), [reconnect]);
}

/// Delivers a version 2 message and then a version 1 message to a consumer that understands
/// versions up to `release`. Returns the number of effects for each message.
fn process_new_version(policy: UnknownVersionPolicy, release: u32) -> [usize; 2] {
    let mut harness = TestHarness::new(TestConsumer::new(ConsumerSettings {
        processing_time: None,
        unknown_version: Some(policy),
        ..consumer_settings(AckMode::AfterProcessing, false)
    }));
    let incarnation = release - 1;
    harness.boot_with(Boot { disk: ConsumerStorage::default(), incarnation });
    let mut version_2 = deliver(0, 0, 7);
    if let Either::Right(ConsumerMessage::Deliver(delivery)) = &mut version_2.msg {
        let headers = vec![Text::from("version=2")];
        delivery.publish.properties =
            Some(Arc::new(MessageProperties { headers, ..MessageProperties::default() }));
    }
    [version_2, deliver(0, 1, 8)].map(|arrival| harness.indication(arrival).effects().len())
}

/// Two effects mean that the message was processed and acknowledged. One effect is an ack or nack
/// without processing.
#[test]
fn old_release_does_not_process_new_version() {
    assert_eq!(process_new_version(UnknownVersionPolicy::Drop, 1), [1, 2]);
    assert_eq!(process_new_version(UnknownVersionPolicy::Fail, 1), [1, 2]);
    assert_eq!(process_new_version(UnknownVersionPolicy::Stop, 1), [0, 0]);
    assert_eq!(process_new_version(UnknownVersionPolicy::Stop, 2), [2, 2]);
}

#[test]
fn consumer_fetches_details_of_thin_event() {
    let mut harness = booted(TestConsumer::new(ConsumerSettings {
        processing_time: None,
        events: EventStyle::Thin,
        ..consumer_settings(AckMode::AfterProcessing, false)
    }));
    let on_thin_event = harness.indication(deliver(0, 0, 7)).effects();
    let request = Either::Left(ProducerMessage::DetailsRequest(id(7)));
    assert_eq!(on_thin_event[0], send(PRODUCER, request));
    let details = Either::Left(ProducerMessage::DetailsResponse(id(7), MessageBody(0)));
    let effects = harness.receive(PRODUCER, details.clone());
    assert!(matches!(effects[0], Effect::Indicate(MessageEvent::Processed { .. })));
    assert_eq!(harness.receive(PRODUCER, details), [], "a duplicate response is ignored");
}
