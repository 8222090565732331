//! Unit tests for the producer.

use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;
use kernel::wire;
use links::BatchConfig;

use super::test_support::{Receive, booted, restarted, send, sent};
use super::*;

type TestProducer = Producer<u8, FairLoss>;

const RETRY: SimDuration = SimDuration::from_millis(100);

pub(super) const SETTINGS: ProducerSettings = ProducerSettings {
    broker: NodeId(1),
    mirror: None,
    await_confirms: true,
    retry_interval: RETRY,
    max_in_flight: None,
    batching: None,
    strategy: PublishStrategy::Outbox,
    database: None,
    persist_requests: true,
    details_size: MessageBody(0),
};

const fn id(seq: u32) -> MessageId {
    MessageId::in_first_incarnation(NodeId(0), seq)
}

fn publish() -> Publish {
    Publish::with_key("ann")
}

fn send_effects(seq: u32) -> [Effect<TestProducer>; 2] {
    let id = id(seq);
    let publish = publish();
    let msg = Either::Left(ProducerMessage::Publish { id, publish });
    [send(NodeId(1), msg), Effect::Arm(SendTimer(id), RETRY)]
}

fn receive_confirm(
    harness: &mut TestHarness<TestProducer>,
    id: MessageId,
    status: ConfirmStatus,
) -> Vec<Effect<TestProducer>> {
    let confirm = ProducerMessage::Confirm { id, status };
    harness.receive(NodeId(1), Either::Left(confirm))
}

#[test]
fn retransmits_until_confirmed_then_sends_next() {
    let mut harness =
        booted(TestProducer::new(ProducerSettings { max_in_flight: Some(1), ..SETTINGS }));
    let first = harness.request(MessagingRequest::Publish(publish())).effects();
    assert_eq!(first[0], Effect::Indicate(MessageEvent::Published(id(0))));
    assert_eq!(first[1..], send_effects(0));
    let second = harness.request(MessagingRequest::Publish(publish())).effects();
    assert_eq!(second, [Effect::Indicate(MessageEvent::Published(id(1)))]);
    assert_eq!(harness.timer(SendTimer(id(0))).effects(), send_effects(0));
    let confirm_effects = receive_confirm(&mut harness, id(0), ConfirmStatus::Accepted);
    assert_eq!(confirm_effects[0], Effect::Disarm(SendTimer(id(0))));
    assert_eq!(confirm_effects[1], Effect::Indicate(MessageEvent::Accepted(id(0))));
    assert_eq!(confirm_effects[2..], send_effects(1));
    assert_eq!(
        receive_confirm(&mut harness, id(0), ConfirmStatus::Rejected),
        [],
        "a duplicate confirm is ignored"
    );
    let rejection_effects = receive_confirm(&mut harness, id(1), ConfirmStatus::Rejected);
    assert_eq!(rejection_effects[1], Effect::Indicate(MessageEvent::Rejected(id(1))));
}

/// Publishes `requests` messages, fires the send timer of the last one, and returns the sizes of
/// the batches sent.
fn batch_sizes(batching: BatchConfig, requests: u32) -> Vec<usize> {
    let mut harness = TestHarness::new(TestProducer::new(ProducerSettings {
        batching: Some(batching),
        ..SETTINGS
    }));
    let mut effects = harness.boot().effects();
    for _ in 0..requests {
        effects.extend(harness.request(MessagingRequest::Publish(publish())).effects());
    }
    let linger_timer = SendTimer(id(requests - 1));
    effects.extend(harness.timer(linger_timer).effects());
    let size = |(_, msg)| match msg {
        Either::Left(ProducerMessage::Batch { messages, .. }) => Some(messages.len()),
        _ => None,
    };
    sent(&effects).filter_map(size).collect()
}

#[test]
fn batch_is_sent_when_full_or_after_linger() {
    let config =
        BatchConfig { max_messages: 3, max_bytes: u64::MAX, linger: SimDuration::from_millis(5) };
    assert_eq!(batch_sizes(config, 7), [3, 3, 1]);
    let max_bytes = 2 * wire::size(&publish()) as u64;
    // The third message does not fit, so the first two are sent as a batch.
    assert_eq!(batch_sizes(BatchConfig { max_bytes, ..config }, 5), [2, 2, 1]);
    // Each message exceeds `max_bytes` and is sent immediately. The timer then retransmits the last
    // one.
    let max_bytes = 1;
    assert_eq!(batch_sizes(BatchConfig { max_bytes, ..config }, 2), [1, 1, 1]);
}

/// Returns the producer's effects for a state change, before and after the broker's confirm: `w` is
/// a disk write, `c` is the `Committed` indication, and `m` is the message to the broker.
fn effect_order(strategy: PublishStrategy) -> [Vec<char>; 2] {
    let mut harness =
        TestHarness::new(TestProducer::new(ProducerSettings { strategy, ..SETTINGS }));
    let letter = |effect: &Effect<TestProducer>| match effect {
        Effect::Persist(_) => Some('w'),
        Effect::Indicate(MessageEvent::Committed(_)) => Some('c'),
        Effect::Request(_) => Some('m'),
        _ => None,
    };
    let request_effects = harness.boot().request(MessagingRequest::Change(publish())).effects();
    let accepted = receive_confirm(&mut harness, id(0), ConfirmStatus::Accepted);
    [request_effects, accepted].map(|effects| effects.iter().filter_map(letter).collect())
}

#[test]
fn strategy_determines_order_of_change_and_event() {
    let change_first = vec!['w', 'c', 'm'];
    let event_first = vec!['m'];
    let sent = vec!['w'];
    assert_eq!(effect_order(PublishStrategy::Outbox), [change_first.clone(), sent]);
    assert_eq!(effect_order(PublishStrategy::StateFirst), [change_first, vec![]]);
    assert_eq!(effect_order(PublishStrategy::EventFirst), [event_first, vec!['w', 'c']]);
}

#[test]
fn outbox_is_published_after_restart() {
    let mut disk = Outbox::default();
    let id = id(0);
    let event = Some(publish());
    disk.apply(OutboxWrite::Changed { id, event });
    let effects = restarted(TestProducer::new(SETTINGS), disk).effects();
    assert_eq!(effects[0], Effect::Indicate(MessageEvent::Committed(id)));
    assert_eq!(effects[1..], send_effects(0));
}
