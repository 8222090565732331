//! Tests for publisher confirms, delayed delivery, heartbeats and mirror failover.

use super::*;

#[test]
fn delayed_message_is_delivered_when_due() {
    let mut harness = broker(settings());
    let delay = SimDuration::from_secs(1);
    let properties = || MessageProperties { delay, ..MessageProperties::default() };
    let effects = receive_publish(&mut harness, 0, publish_with("", properties()));
    assert!(effects.contains(&Effect::Arm(BrokerTimer::DeliveryDelay(0), delay)));
    assert_eq!(deliveries(&effects), []);
    assert_eq!(deliveries(&receive_publish(&mut harness, 1, publish(""))), [(1, 1, 1)]);
    let on_due = harness.advance(delay).timer(BrokerTimer::DeliveryDelay(0)).effects();
    assert_eq!(deliveries(&on_due), [(2, 0, 1)]);
}

/// A durable queue flushes buffered messages before it confirms them. An in-memory queue confirms
/// them immediately.
#[test]
fn group_commit_writes_before_confirming() {
    let flush_interval = SimDuration::from_millis(100);
    let publish_and_flush = |durability| {
        let mut harness = broker(BrokerSettings {
            flush_interval: Some(flush_interval),
            durability,
            ..settings()
        });
        let first = receive_publish(&mut harness, 0, publish(""));
        assert!(first.contains(&Effect::Arm(BrokerTimer::Flush, flush_interval)));
        receive_publish(&mut harness, 1, publish(""));
        let flushed = harness.timer(BrokerTimer::Flush).effects();
        let batch_write =
            Effect::Persist(QueueChange::Batch(vec![accepted_change(0), accepted_change(1)]));
        assert_eq!(flushed[0], batch_write);
        (confirm_status(&first), flushed[1..].len())
    };
    assert_eq!(publish_and_flush(Durability::OnDisk), (None, 2));
    let immediate = Some(ConfirmStatus::Accepted);
    assert_eq!(publish_and_flush(Durability::InMemory), (immediate, 0));
}

fn accepted_change(number: u32) -> QueueChange {
    QueueChange::Accepted(StoredMessage {
        id: id(number),
        publish: publish(""),
        expires_at: None,
        failures: 0,
    })
}

/// Consumer 1 holds two messages. Both are redelivered after the consumer misses its heartbeats.
#[test]
fn two_missed_heartbeats_requeue_all_unacked_messages() {
    let heartbeat_interval = Some(SimDuration::from_millis(100));
    let mut harness =
        broker(BrokerSettings { heartbeat_interval, prefetch: Some(2), ..settings() });
    for number in 0..4 {
        receive_publish(&mut harness, number, publish(""));
    }
    for _ in 0..2 {
        let heartbeats = harness.timer(BrokerTimer::Heartbeat).effects();
        assert_eq!(
            heartbeats.len(),
            3,
            "the broker should send two heartbeats and restart the timer"
        );
        assert_eq!(harness.receive(NodeId(2), Either::Right(ConsumerMessage::HeartbeatAck(0))), []);
    }
    let on_timeout = harness.timer(BrokerTimer::Heartbeat).effects();
    assert_eq!(harness.marks(), ["heartbeat_missed"]);
    let disarmed = [0, 2].map(|offset| Effect::Disarm(BrokerTimer::VisibilityTimeout(offset)));
    assert!(disarmed.iter().all(|effect| on_timeout.contains(effect)));
    assert_eq!(deliveries(&on_timeout), [], "the other consumer is at its prefetch limit");
    assert_eq!(deliveries(&harness.receive(NodeId(2), ack(1))), [(2, 0, 2)]);
    let on_recovery = harness.receive(NodeId(1), Either::Right(ConsumerMessage::HeartbeatAck(1)));
    assert_eq!(deliveries(&on_recovery), [(1, 2, 2)]);
}

/// Returns whether the broker sends the confirm at each of three stages: when the message is
/// accepted, received and processed.
fn confirm_points(confirm_mode: ConfirmMode, transient: bool) -> [bool; 3] {
    let mut harness = broker(BrokerSettings { confirm_mode, transient, ..settings() });
    let id = id(0);
    let is_confirmed = |effects: Vec<Effect<TestBroker>>| {
        confirm_status(&effects) == Some(ConfirmStatus::Accepted)
    };
    let received = Either::Right(ConsumerMessage::Received { offset: 0, id });
    [
        is_confirmed(receive_publish(&mut harness, 0, publish(""))),
        is_confirmed(harness.receive(NodeId(1), received)),
        is_confirmed(harness.receive(NodeId(1), ack(0))),
    ]
}

#[test]
fn confirm_mode_determines_when_broker_confirms() {
    for transient in [false, true] {
        let modes =
            [ConfirmMode::UntilAccepted, ConfirmMode::UntilDelivered, ConfirmMode::UntilProcessed];
        let confirmed = modes.map(|confirm_mode| confirm_points(confirm_mode, transient));
        let expected = [[true, false, false], [false, true, false], [false, false, true]];
        assert_eq!(confirmed, expected, "transient: {transient}");
    }
}

const RETRY_INTERVAL: SimDuration = SimDuration::from_millis(100);

/// Boots `node` as one of a mirrored pair, in which node 0 is the primary and node 4 is the mirror.
fn mirrored_broker(node: u32) -> TestHarness<TestBroker> {
    let mut harness = TestHarness::new(Broker::new(BrokerSettings {
        mirror: Some(MirrorSettings {
            primary: NodeId(0),
            mirror: NodeId(4),
            retry_interval: RETRY_INTERVAL,
        }),
        ..settings()
    }));
    harness.as_node(NodeId(node), 5).boot();
    harness
}

fn receive_mirror_message(
    harness: &mut TestHarness<TestBroker>,
    from: u32,
    msg: MirrorMessage,
) -> Vec<Effect<TestBroker>> {
    harness.receive(NodeId(from), Either::Right(ConsumerMessage::Mirror(msg)))
}

#[test]
fn primary_confirms_after_mirror_acknowledges() {
    let mut primary = mirrored_broker(0);
    assert_eq!(confirm_status(&receive_publish(&mut primary, 0, publish(""))), None);
    let on_ack = receive_mirror_message(&mut primary, 4, MirrorMessage::ReplicateAck(1));
    assert_eq!(confirm_status(&on_ack), Some(ConfirmStatus::Accepted));
}

#[test]
fn mirror_takes_over_after_three_missed_pings() {
    let mut mirror = mirrored_broker(4);
    let number = 0;
    let change = accepted_change(0);
    receive_mirror_message(&mut mirror, 0, MirrorMessage::Replicate { number, change });
    for _ in 0..2 {
        assert_eq!(mirror.timer(BrokerTimer::Mirror).effects().len(), 2);
    }
    let failover = mirror.timer(BrokerTimer::Mirror).effects();
    assert_eq!(deliveries(&failover), [(1, 0, 1)]);
    let change = accepted_change(1);
    let on_stale_change =
        receive_mirror_message(&mut mirror, 0, MirrorMessage::Replicate { number: 1, change });
    let msg = Either::Right(ConsumerMessage::Mirror(MirrorMessage::TakenOver));
    assert_eq!(on_stale_change, [send(NodeId(0), msg)]);
}

/// The queue has capacity for only two of the three messages in the batch, unless it drops an older
/// message.
#[test]
fn batch_is_accepted_atomically() {
    let publish_batch = |overflow| {
        let mut harness = broker(BrokerSettings {
            limit: message_limit(3),
            overflow,
            queues: one_queue(&[1], None),
            ..settings()
        });
        receive_publish(&mut harness, 0, publish(""));
        receive_publish(&mut harness, 1, publish(""));
        let messages = (2..5).map(|number| (id(number), publish(""))).collect();
        let id = id(2);
        let batch = Either::Left(ProducerMessage::Batch { id, messages });
        let effects = harness.receive(PRODUCER, batch);
        (confirm_status(&effects), removals(&effects), harness.layer.depth())
    };
    let rejected = (Some(ConfirmStatus::Rejected), vec![], 2);
    assert_eq!(publish_batch(Overflow::Reject), rejected);
    let dropped = vec![(1, RemovalReason::Dropped)];
    let accepted_batch = (Some(ConfirmStatus::Accepted), dropped, 4);
    assert_eq!(publish_batch(Overflow::DropOldest), accepted_batch);
}

/// Until the transaction commits, no consumer receives the event and no other message can use its
/// reserved capacity.
#[test]
fn prepared_event_reserves_capacity_and_is_not_delivered() {
    let receive_step = |harness: &mut TestHarness<TestBroker>, number, step| {
        let id = id(number);
        let msg = Either::Left(ProducerMessage::Transaction { id, step });
        harness.receive(PRODUCER, msg)
    };
    let send_step = |step| {
        let msg = Either::Left(ProducerMessage::Transaction { id: id(0), step });
        send(PRODUCER, msg)
    };
    let mut settings = settings();
    settings.limit = message_limit(1);
    for decision in [TransactionOutcome::Commit, TransactionOutcome::Abort] {
        let mut harness = broker(settings.clone());
        let on_prepare = receive_step(&mut harness, 0, TransactionMessage::Prepare(publish("")));
        assert!(
            on_prepare.contains(&send_step(TransactionMessage::Vote(TransactionOutcome::Commit)))
        );
        assert_eq!(deliveries(&on_prepare), []);
        let on_publish = receive_publish(&mut harness, 1, publish(""));
        assert_eq!(confirm_status(&on_publish), Some(ConfirmStatus::Rejected));
        let on_decision = receive_step(&mut harness, 0, TransactionMessage::Decision(decision));
        assert!(on_decision.contains(&send_step(TransactionMessage::Ack)));
        let is_delivered = deliveries(&on_decision) == [(1, 0, 1)];
        assert_eq!(is_delivered, decision == TransactionOutcome::Commit);
        assert_eq!(
            receive_step(&mut harness, 0, TransactionMessage::Prepare(publish(""))),
            [],
            "a stale Prepare is ignored"
        );
    }
}
