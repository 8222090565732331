//! Tests for polling consumers.

use super::super::consumer::ConsumerTimer::Ask;
use super::*;

const WAIT: SimDuration = SimDuration::from_secs(1);

fn polling_broker(wait: SimDuration) -> TestHarness<B> {
    broker(BrokerSettings {
        poll_wait: Some(wait),
        ..settings()
    })
}

fn receive_poll(harness: &mut TestHarness<B>, from: u32, number: u32) -> Vec<Effect<B>> {
    receive(
        harness,
        from,
        Either::Right(ConsumerMessage::Ask {
            incarnation: 0,
            number,
        }),
    )
}

fn send_effect(to: u32, msg: ConsumerMessage) -> Effect<B> {
    let (to, msg) = (Group::One(NodeId(to)), Either::Right(msg));
    Effect::Request(Transmit { to, msg })
}

#[test]
fn short_poll_returns_one_message_or_empty() {
    let mut harness = polling_broker(SimDuration::ZERO);
    assert_eq!(
        receive_poll(&mut harness, 1, 0),
        [send_effect(1, ConsumerMessage::Empty)]
    );
    for number in 0..2 {
        let published = receive_publish(&mut harness, number, publish(""));
        assert_eq!(delivered(&published), [], "no consumer is polling");
    }
    assert_eq!(delivered(&receive_poll(&mut harness, 1, 1)), [(1, 0, 1)]);
    assert_eq!(
        receive_poll(&mut harness, 1, 1),
        [],
        "a duplicate poll is ignored"
    );
    assert_eq!(delivered(&receive_poll(&mut harness, 1, 2)), [(1, 1, 1)]);
}

#[test]
fn long_poll_waits_for_a_message() {
    let mut harness = polling_broker(WAIT);
    let waited = BrokerTimer::Waited(NodeId(2));
    assert_eq!(
        receive_poll(&mut harness, 2, 0),
        [Effect::Arm(waited, WAIT)]
    );
    let published = receive_publish(&mut harness, 0, publish(""));
    assert_eq!(delivered(&published), [(2, 0, 1)]);
    assert!(published.contains(&Effect::Disarm(waited)));
    assert_eq!(
        receive_poll(&mut harness, 2, 1),
        [Effect::Arm(waited, WAIT)]
    );
    let empty = harness.timer(waited).effects();
    assert_eq!(empty, [send_effect(2, ConsumerMessage::Empty)]);
}

#[test]
fn denied_consumer_stops_polling() {
    let mut queues = one_queue(&[1], None);
    queues[0].denied_consumers = vec![NodeId(2)];
    let mut harness = broker(BrokerSettings {
        queues,
        poll_wait: Some(WAIT),
        ..settings()
    });
    let refused = [send_effect(2, ConsumerMessage::Forbidden)];
    assert_eq!(receive_poll(&mut harness, 2, 0), refused);
    let mut harness = TestHarness::new(polling_consumer());
    harness.boot().effects();
    let forbidden = receive_from_broker(&mut harness, ConsumerMessage::Forbidden);
    assert_eq!(forbidden, [Effect::Disarm(Ask)]);
}

const POLLING: PollSettings = PollSettings {
    interval: SimDuration::from_millis(100),
    retry_interval: SimDuration::from_secs(2),
};

fn polling_consumer() -> C {
    Consumer::new(ConsumerSettings {
        broker: NodeId(0),
        mirror: None,
        receipts: false,
        ack_mode: AckMode::AfterProcessing,
        prefetch: None,
        processing_time: Delay::Fixed(PROCESSING_TIME).sampler().ok(),
        failure_probability: Probability::NEVER,
        inbox: false,
        unknown_version: None,
        events: EventStyle::Fat,
        polling: Some(POLLING),
        fields: FieldPolicy::default(),
    })
}

fn receive_from_broker(harness: &mut TestHarness<C>, msg: ConsumerMessage) -> Vec<Effect<C>> {
    let (from, msg) = (NodeId(0), Either::Right(msg));
    harness.indication(Arrival { from, msg }).effects()
}

fn poll_effects(number: u32) -> [Effect<C>; 2] {
    let msg = Either::Right(ConsumerMessage::Ask {
        incarnation: 0,
        number,
    });
    let to = Group::One(NodeId(0));
    [
        Effect::Request(Transmit { to, msg }),
        Effect::Arm(Ask, POLLING.retry_interval),
    ]
}

#[test]
fn consumer_polls_when_idle() {
    let mut harness = TestHarness::new(polling_consumer());
    let booted = harness.boot().choices(&[20_000]).effects();
    assert_eq!(booted, poll_effects(0));
    let empty = receive_from_broker(&mut harness, ConsumerMessage::Empty);
    assert_eq!(empty, [Effect::Arm(Ask, POLLING.interval)]);
    assert_eq!(harness.timer(Ask).effects(), poll_effects(1));
    let begun = harness.indication(deliver(0, 0, 7)).effects();
    let work = Effect::Arm(Worked(id(7)), PROCESSING_TIME);
    assert_eq!(begun, [Effect::Disarm(Ask), work]);
    let done = harness
        .advance(PROCESSING_TIME)
        .timer(Worked(id(7)))
        .effects();
    assert_eq!(done[..2], [processed(7), ack_effect(7)]);
    assert_eq!(done[2..], poll_effects(2));
}
