//! Embeds the broker of the `messaging` family in a service with `store: Queue`.
//!
//! The service is the broker's only producer and consumer. It receives and delivers the messages as
//! calls, like a push subscription of Google Cloud Pub/Sub, so that call policies, metrics and
//! spans apply to them.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec;

use kernel::env::Env;
use kernel::prelude::*;
use macros::payload;
use messaging::queue::{
    Broker, BrokerSettings, BrokerTimer, ConfirmMode, ConsumerMessage, Overflow, QueueChange,
    QueueConfig, QueueLimit, QueueOrdering, QueueStore,
};
use messaging::{Durability, MessageId, ProducerId, ProducerMessage, Publish};
use rpc::IdempotencyKey;
use serde::{Deserialize, Serialize};

use super::message::Datagram;
use super::settings::Store;

/// The maximum number of unacknowledged messages per node.
const PREFETCH: u32 = 10;

/// The content of a message.
#[payload(Copy)]
#[display("{call}")]
pub(super) struct Content {
    /// The call that published the message. Its deliveries continue that call, so a repeated write
    /// is a duplicate.
    pub call: IdempotencyKey,
    pub key: u64,
    pub size: u32,
}

/// The handle with which a delivery is acknowledged.
#[payload(Copy)]
#[display("{id}")]
pub(super) struct Receipt {
    offset: u64,
    id: MessageId,
}

#[payload(Copy)]
pub(super) enum QueueRequest {
    /// Stores a message for the job with this number.
    #[display("Publish {_1}")]
    Publish(u32, Content),
    #[display("Ack {_0}")]
    Ack(Receipt),
}

#[payload(Copy)]
pub(super) enum QueueEvent {
    /// The message of this job is durable.
    #[display("Confirm {_0}")]
    Confirmed(u32),
    #[display("Deliver {_1}")]
    Delivered(Receipt, Content),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct QueuePort;

impl Port for QueuePort {
    type Request = QueueRequest;
    type Indication = QueueEvent;
}

/// The broker's store, and the contents of its messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct QueueDisk {
    store: QueueStore,
    contents: BTreeMap<MessageId, Content>,
}

/// A change of the store, together with the content that it adds or removes.
#[payload]
#[display("{change}")]
pub(super) struct QueueWrite {
    change: Box<QueueChange>,
    content: Option<(MessageId, Option<Content>)>,
}

fn update(
    contents: &mut BTreeMap<MessageId, Content>,
    change: Option<(MessageId, Option<Content>)>,
) {
    match change {
        Some((id, Some(content))) => _ = contents.insert(id, content),
        Some((id, None)) => _ = contents.remove(&id),
        None => (),
    }
}

impl Disk for QueueDisk {
    type Write = QueueWrite;

    fn apply(&mut self, write: QueueWrite) {
        self.store.apply(*write.change);
        update(&mut self.contents, write.content);
    }
}

/// The layer that has the node's broker, if any. Datagrams pass through it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct QueueLayer {
    broker: Option<Box<Broker<FairLoss>>>,
    incarnation: u32,
    contents: BTreeMap<MessageId, Content>,
}

impl QueueLayer {
    pub(super) fn new(store: Option<&Store>, node: NodeId) -> QueueLayer {
        let broker = match store {
            Some(&Store::Queue { visibility, .. }) => Some(Box::new(Broker::new(BrokerSettings {
                queues: vec![QueueConfig { consumers: vec![node], ..QueueConfig::default() }],
                routes: None,
                durability: Durability::OnDisk,
                flush_interval: None,
                mirror: None,
                transient: false,
                confirm_mode: ConfirmMode::UntilAccepted,
                heartbeat_interval: None,
                visibility_timeout: visibility,
                max_attempts: None,
                idempotent: false,
                max_message_size: None,
                prefetch: Some(PREFETCH),
                poll_wait: None,
                limit: QueueLimit::default(),
                overflow: Overflow::Reject,
                order: QueueOrdering::Off,
            }))),
            _ => None,
        };
        QueueLayer { broker, incarnation: 0, contents: BTreeMap::new() }
    }
}

impl Protocol for QueueLayer {
    type Offers = EitherPort<Net<Datagram>, QueuePort>;
    type Needs = Net<Datagram>;
    type Timer = BrokerTimer;
    type Disk = QueueDisk;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let node = fx.me();
        let arrival = |msg| Event::Indication(Arrival { from: node, msg });
        let (event, content) = match event {
            Event::Request(Either::Left(datagram)) => return fx.request(datagram),
            Event::Indication(datagram) => return fx.indicate(Either::Left(datagram)),
            Event::Boot(Boot { disk, incarnation }) => {
                self.incarnation = incarnation;
                self.contents = disk.contents;
                (Event::Boot(Boot { disk: disk.store, incarnation }), None)
            }
            Event::Timer(timer) => (Event::Timer(timer), None),
            Event::Request(Either::Right(QueueRequest::Publish(job, content))) => {
                let id = MessageId {
                    producer: ProducerId { node, incarnation: self.incarnation, queue: 0 },
                    seq: job,
                };
                let publish =
                    Publish { key: "".into(), priority: 0, poison: false, properties: None };
                (
                    arrival(Either::Left(ProducerMessage::Publish { id, publish })),
                    Some((id, Some(content))),
                )
            }
            Event::Request(Either::Right(QueueRequest::Ack(Receipt { offset, id }))) => {
                (arrival(Either::Right(ConsumerMessage::Ack { offset, id })), Some((id, None)))
            }
        };
        update(&mut self.contents, content);
        let Some(broker) = &mut self.broker else {
            return;
        };
        let is_timeout = matches!(event, Event::Timer(_));
        let fx = &mut BrokerEffects { contents: &self.contents, content, fx };
        broker.on(event, fx);
        // After a timeout, the broker presumes that its consumer is dead, and would hold back all
        // other messages.
        if is_timeout {
            broker.on(arrival(Either::Right(ConsumerMessage::HeartbeatAck(0))), fx);
        }
    }
}

/// Turns the broker's messages into indications.
struct BrokerEffects<'a> {
    contents: &'a BTreeMap<MessageId, Content>,
    /// The change of the contents that belongs to the broker's next write.
    content: Option<(MessageId, Option<Content>)>,
    fx: &'a mut dyn Emit<QueueLayer>,
}

impl Emit<Broker<FairLoss>> for BrokerEffects<'_> {
    fn emit(&mut self, effect: Effect<Broker<FairLoss>>) {
        self.fx.emit(match effect {
            Effect::Request(Transmit { msg, .. }) => Effect::Indicate(Either::Right(match msg {
                Either::Left(ProducerMessage::Confirm { id, .. }) => QueueEvent::Confirmed(id.seq),
                Either::Right(ConsumerMessage::Deliver(it)) => QueueEvent::Delivered(
                    Receipt { offset: it.offset, id: it.id },
                    self.contents[&it.id],
                ),
                _ => return,
            })),
            Effect::Indicate(_) => return,
            Effect::Persist(change) => Effect::Persist(QueueWrite {
                change: Box::new(change),
                content: self.content.take(),
            }),
            Effect::Arm(timer, delay) => Effect::Arm(timer, delay),
            Effect::Disarm(timer) => Effect::Disarm(timer),
            Effect::Mark(name) => Effect::Mark(name),
            Effect::Gauge(name, value) => Effect::Gauge(name, value),
            Effect::Sample(name, value) => Effect::Sample(name, value),
            Effect::Probe(probe) => Effect::Probe(probe),
        });
    }

    fn env(&mut self) -> &mut Env {
        self.fx.env()
    }

    fn env_ref(&self) -> &Env {
        self.fx.env_ref()
    }
}
