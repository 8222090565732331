//! Tests for polling consumers.

use super::super::consumer::ConsumerTimer::Poll;
use super::*;

const POLL_WAIT: SimDuration = SimDuration::from_secs(1);

fn polling_broker(wait: SimDuration) -> TestHarness<TestBroker> {
    broker(BrokerSettings { poll_wait: Some(wait), ..settings() })
}

fn receive_poll(
    harness: &mut TestHarness<TestBroker>,
    from: u32,
    number: u32,
) -> Vec<Effect<TestBroker>> {
    let poll = ConsumerMessage::Poll { incarnation: 0, number };
    harness.receive(NodeId(from), Either::Right(poll))
}

fn send_effect(to: u32, msg: ConsumerMessage) -> Effect<TestBroker> {
    send(NodeId(to), Either::Right(msg))
}

#[test]
fn short_poll_returns_one_message_or_empty() {
    let mut harness = polling_broker(SimDuration::ZERO);
    assert_eq!(receive_poll(&mut harness, 1, 0), [send_effect(1, ConsumerMessage::Empty)]);
    for number in 0..2 {
        let on_publish = receive_publish(&mut harness, number, publish(""));
        assert_eq!(deliveries(&on_publish), [], "no consumer is polling");
    }
    assert_eq!(deliveries(&receive_poll(&mut harness, 1, 1)), [(1, 0, 1)]);
    assert_eq!(receive_poll(&mut harness, 1, 1), [], "a duplicate poll is ignored");
    assert_eq!(deliveries(&receive_poll(&mut harness, 1, 2)), [(1, 1, 1)]);
}

#[test]
fn long_poll_waits_for_a_message() {
    let mut harness = polling_broker(POLL_WAIT);
    let poll_timeout = BrokerTimer::PollTimeout(NodeId(2));
    assert_eq!(receive_poll(&mut harness, 2, 0), [Effect::Arm(poll_timeout, POLL_WAIT)]);
    let on_publish = receive_publish(&mut harness, 0, publish(""));
    assert_eq!(deliveries(&on_publish), [(2, 0, 1)]);
    assert!(on_publish.contains(&Effect::Disarm(poll_timeout)));
    assert_eq!(receive_poll(&mut harness, 2, 1), [Effect::Arm(poll_timeout, POLL_WAIT)]);
    let empty = harness.timer(poll_timeout).effects();
    assert_eq!(empty, [send_effect(2, ConsumerMessage::Empty)]);
}

#[test]
fn denied_consumer_stops_polling() {
    let mut queues = one_queue(&[1], None);
    queues[0].denied_consumers = vec![NodeId(2)];
    let mut harness = broker(BrokerSettings { queues, poll_wait: Some(POLL_WAIT), ..settings() });
    let rejection = [send_effect(2, ConsumerMessage::Forbidden)];
    assert_eq!(receive_poll(&mut harness, 2, 0), rejection);
    let mut harness = TestHarness::new(polling_consumer());
    harness.boot().effects();
    let forbidden = harness.receive(NodeId(0), Either::Right(ConsumerMessage::Forbidden));
    assert_eq!(forbidden, [Effect::Disarm(Poll)]);
}

const POLLING: PollSettings = PollSettings {
    interval: SimDuration::from_millis(100),
    retry_interval: SimDuration::from_secs(2),
};

fn polling_consumer() -> TestConsumer {
    Consumer::new(ConsumerSettings {
        prefetch: None,
        polling: Some(POLLING),
        ..consumer_settings(AckMode::AfterProcessing, false)
    })
}

fn poll_effects(number: u32) -> [Effect<TestConsumer>; 2] {
    let msg = Either::Right(ConsumerMessage::Poll { incarnation: 0, number });
    [send(NodeId(0), msg), Effect::Arm(Poll, POLLING.retry_interval)]
}

#[test]
fn consumer_polls_when_idle() {
    let mut harness = TestHarness::new(polling_consumer());
    let on_boot = harness.boot().choices(&[20_000]).effects();
    assert_eq!(on_boot, poll_effects(0));
    let empty = harness.receive(NodeId(0), Either::Right(ConsumerMessage::Empty));
    assert_eq!(empty, [Effect::Arm(Poll, POLLING.interval)]);
    assert_eq!(harness.timer(Poll).effects(), poll_effects(1));
    let on_delivery = harness.indication(deliver(0, 0, 7)).effects();
    let processing_timer = Effect::Arm(ProcessingDone(id(7)), PROCESSING_TIME);
    assert_eq!(on_delivery, [Effect::Disarm(Poll), processing_timer]);
    let on_completion = finish_processing(&mut harness, 7);
    assert_eq!(on_completion[..2], [processed_effect(7), ack_effect(7)]);
    assert_eq!(on_completion[2..], poll_effects(2));
}
