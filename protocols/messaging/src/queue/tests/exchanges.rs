//! Tests for a broker with exchanges and several queues.

use super::*;

/// Returns settings with three queues: `a` (consumed by node 1), `b` (consumed by node 2) and `c`
/// (no consumer). The fanout exchange `x` is bound to `a` and `b`. The argument sets the
/// dead-letter target of `a`.
fn exchange_settings(dead_letter_target: Option<&str>) -> BrokerSettings {
    let queue = |consumer: &[u32], dead_letter_target: Option<&str>| QueueConfig {
        dead_letter_target: dead_letter_target.map(Text::from),
        ..one_queue(consumer, None).remove(0)
    };
    let binding = |destination: &str| Binding {
        source: "x".into(),
        destination: destination.into(),
        key: "".into(),
        headers: vec![],
        header_match: HeaderMatch::All,
        weight: 1,
    };
    BrokerSettings {
        queues: vec![queue(&[1], dead_letter_target), queue(&[2], None), queue(&[], None)],
        routes: Some(RoutingTable {
            queues: ["a", "b", "c"].map(Text::from).to_vec(),
            exchanges: vec![Exchange {
                name: "x".into(),
                exchange_type: ExchangeType::Fanout,
                alternate: None,
                publishers: vec![],
            }],
            bindings: vec![binding("a"), binding("b")],
        }),
        max_attempts: Some(1),
        ..settings()
    }
}

fn publish_to_exchange(name: &str, mandatory: bool) -> Publish {
    let exchange = Text::from(name);
    let properties = MessageProperties { exchange, mandatory, ..MessageProperties::default() };
    publish_with("nobody", properties)
}

fn routing_events(effects: &[Effect<TestBroker>]) -> Vec<(MessageId, Vec<u8>)> {
    let as_routing_event = |effect: &Effect<TestBroker>| match effect {
        Effect::Indicate(MessageEvent::Routed { id, queues }) => Some((*id, queues.clone())),
        _ => None,
    };
    effects.iter().filter_map(as_routing_event).collect()
}

#[test]
fn each_bound_queue_gets_a_copy() {
    let mut harness = broker(exchange_settings(None));
    let effects = receive_publish(&mut harness, 0, publish_to_exchange("x", false));
    assert_eq!(routing_events(&effects), [(id(0), vec![1, 2])]);
    assert_eq!(confirm_status(&effects), Some(ConfirmStatus::Accepted));
    assert_eq!(deliveries(&effects), [(1, 0, 1), (2, 0, 1)]);
    let on_duplicate = receive_publish(&mut harness, 0, publish_to_exchange("x", false));
    assert_eq!(
        (on_duplicate.len(), confirm_status(&on_duplicate)),
        (1, Some(ConfirmStatus::Accepted))
    );
    let id = id(0).in_queue(1);
    harness.receive(NodeId(1), Either::Right(ConsumerMessage::Ack { offset: 0, id }));
    assert_eq!(harness.layer.depth(), 1, "the other copy is not acknowledged");
}

#[test]
fn unroutable_message_is_dropped_or_rejected() {
    let mut harness = broker(exchange_settings(None));
    let status_of = |publish| {
        confirm_status(&receive_publish(&mut broker(exchange_settings(None)), 0, publish))
    };
    assert_eq!(status_of(publish("nobody")), Some(ConfirmStatus::Accepted));
    assert_eq!(status_of(publish_to_exchange("", true)), Some(ConfirmStatus::Rejected));
    assert_eq!(status_of(publish_to_exchange("y", false)), Some(ConfirmStatus::Rejected));
    receive_publish(&mut harness, 0, publish("nobody"));
    assert_eq!(harness.layer.depth(), 0);
}

#[test]
fn request_with_another_producers_reply_queue_is_rejected() {
    let mut settings = exchange_settings(None);
    settings.queues[2] =
        QueueConfig { requester: Some(NodeId(4)), ..one_queue(&[4], None).remove(0) };
    let properties =
        MessageProperties { reply_to: Text::from("c"), ..MessageProperties::default() };
    let effects = receive_publish(&mut broker(settings), 0, publish_with("a", properties));
    assert_eq!(confirm_status(&effects), Some(ConfirmStatus::Rejected));
}

/// If the target queue has a consumer, the message is routed there and delivered. If the target
/// queue has no consumer, the message is reported as dead-lettered.
#[test]
fn dead_letters_go_to_the_configured_target() {
    let dead_letter_to = |target| {
        let mut harness = broker(exchange_settings(Some(target)));
        receive_publish(&mut harness, 0, publish("a"));
        let id = id(0).in_queue(1);
        let effects =
            harness.receive(NodeId(1), Either::Right(ConsumerMessage::Nack { offset: 0, id }));
        assert_eq!(harness.layer.depth(), 1);
        (routing_events(&effects), deliveries(&effects), removals(&effects))
    };
    let moved = vec![(id(0).in_queue(1), vec![2])];
    assert_eq!(dead_letter_to("b"), (moved, vec![(2, 0, 1)], vec![]));
    assert_eq!(dead_letter_to("c"), (vec![], vec![], vec![(0, RemovalReason::DeadLettered)]));
}

#[test]
fn replay_returns_dead_letters_to_source_queue() {
    let mut harness = broker(exchange_settings(Some("c")));
    receive_publish(&mut harness, 0, publish("a"));
    let id = id(0).in_queue(1);
    harness.receive(NodeId(1), Either::Right(ConsumerMessage::Nack { offset: 0, id }));
    let mut request_replay = || {
        let id = super::id(1);
        let replay = Replay::for_all_groups(0);
        let replay = Either::Left(ProducerMessage::Replay { id, replay });
        deliveries(&harness.receive(PRODUCER, replay))
    };
    assert_eq!(request_replay(), [(1, 0, 1)]);
    assert_eq!(request_replay(), [], "a duplicate replay request is ignored");
}

/// One atomic write removes the request and enqueues the reply, which reuses the request's ID.
#[test]
fn acknowledged_request_enqueues_a_reply() {
    let mut settings = exchange_settings(None);
    settings.queues[2] =
        QueueConfig { requester: Some(PRODUCER), ..one_queue(&[PRODUCER.0], None).remove(0) };
    let mut harness = broker(settings);
    let reply_to = Text::from("c");
    let properties = MessageProperties { reply_to, ..MessageProperties::default() };
    receive_publish(&mut harness, 0, publish_with("a", properties));
    let offset = 0;
    let request = id(0).in_queue(1);
    let ack = ConsumerMessage::Ack { offset, id: request };
    let on_ack = harness.receive(NodeId(1), Either::Right(ack));
    let queues = vec![(3, None)];
    let move_write = Effect::Persist(QueueChange::Moved { offset, queues, deaths: vec![] });
    assert!(on_ack.contains(&move_write));
    let offset = 1;
    let id = id(0).in_queue(3);
    let msg = Either::Left(ProducerMessage::Reply { offset, id });
    assert!(on_ack.contains(&send(PRODUCER, msg)));
    harness.receive(PRODUCER, Either::Left(ProducerMessage::ReplyAck { offset, id }));
    assert_eq!(harness.layer.depth(), 0);
}
