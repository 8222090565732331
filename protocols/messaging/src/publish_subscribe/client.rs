//! A client that publishes events and subscribes to topics.
//!
//! Source: MQTT 3.1.1. Requires fair-loss links.
//!
//! Cost without failures: 2 messages per request, or 1 for a publish at QoS 0, plus 1 per
//! acknowledged notification.
//!
//! Fault model: crash-recovery. A crash loses the client's pending requests.
//!
//! Several publishes can be in flight concurrently. If one is lost, its retransmission arrives out
//! of order, so preserving order requires an in-flight limit of 1. The client changes its
//! subscriptions only while no other request is in flight.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use core::marker::PhantomData;

use base::seen::SeenSet;
use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::broker::QoS;
use super::message::{Message, Published};
use crate::publish_subscribe::{Indication, PubSub, Request};
use crate::{MessageId, ProducerId};

/// The settings shared by all clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClientSettings {
    /// Broker to connect to.
    pub broker: NodeId,
    /// Quality of service.
    pub qos: QoS,
    /// Time to wait for a response before retransmitting.
    pub retry_interval: SimDuration,
    /// Maximum number of unacknowledged publishes. `None` means unlimited.
    pub max_in_flight: Option<u32>,
}

/// The set of events that a client has received. It is persisted at QoS 2.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReceivedEvents {
    ids: SeenSet<ProducerId>,
    last: Option<Published>,
}

/// A disk write that records the receipt of an event.
#[payload]
#[display("{} received", _0.id)]
pub struct EventReceived(pub Published);

impl Disk for ReceivedEvents {
    type Write = EventReceived;

    fn apply(&mut self, EventReceived(event): EventReceived) {
        let id = event.id;
        self.ids.insert_from(id.producer, id.seq);
        self.last = Some(event);
    }
}

/// The retransmission timer of a request to the broker.
#[payload(Copy)]
#[display("retry {_0}")]
pub struct RequestRetryTimer(pub MessageId);

/// A publish/subscribe client, over links with the guarantee `Q`.
///
/// Marks `duplicate_event` for a duplicate event, and `broker_message_rejected` for an unexpected
/// message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client<Q> {
    settings: ClientSettings,
    incarnation: u32,
    next_sequence: u32,
    /// Requests in flight: either any number of publishes or one other request. `None` stands for a
    /// reconnect after a restart.
    pending: BTreeMap<MessageId, Option<Request>>,
    /// Requests that have not been sent yet.
    unsent: VecDeque<(MessageId, Option<Request>)>,
    received: ReceivedEvents,
    /// Missed deliveries that the broker has reported, as pairs of event and subscriber.
    missed: BTreeSet<(MessageId, NodeId)>,
    link: PhantomData<fn() -> Q>,
}

impl<Q> Client<Q> {
    /// Creates a client with no pending requests.
    #[must_use]
    pub fn new(settings: ClientSettings) -> Self {
        Client {
            settings,
            incarnation: 0,
            next_sequence: 0,
            pending: BTreeMap::new(),
            unsent: VecDeque::new(),
            received: ReceivedEvents::default(),
            missed: BTreeSet::new(),
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Client<Q> {
    type Offers = PubSub;
    type Needs = Link<Message, Q>;
    type Timer = RequestRetryTimer;
    type Disk = ReceivedEvents;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(request) => self.on_request(request, fx),
            Event::Indication(Arrival { from, msg }) if from == self.settings.broker => match msg {
                Message::Ack(id) => self.on_response(id, true, fx),
                Message::Rejected(id) => self.on_response(id, false, fx),
                // The broker resends the backlog in order after the reconnect. An earlier
                // notification would overtake it.
                Message::Notify { .. } if self.is_reconnecting() => (),
                Message::Notify { sequence, event } => self.on_notification(sequence, event, fx),
                Message::Missed { id, node } => {
                    // The broker repeats this message after every retry interval. Report each
                    // missed delivery only once.
                    if self.missed.insert((id, node)) {
                        fx.indicate(Indication::Missed { id, node });
                    }
                }
                _ => fx.mark("broker_message_rejected"),
            },
            Event::Indication(_) => fx.mark("broker_message_rejected"),
            Event::Timer(RequestRetryTimer(id)) => self.send_request(id, fx),
        }
    }
}

impl<Q: AtLeast<FairLoss>> Client<Q> {
    fn on_boot(&mut self, boot: Boot<ReceivedEvents>, fx: &mut impl Effects<Self>) {
        let is_recovery = boot.is_recovery();
        self.incarnation = boot.incarnation;
        self.received = boot.disk;
        // The client may have crashed after it persisted the event but before it delivered the
        // event.
        if let Some(Published { id, topic }) = self.received.last.clone() {
            fx.indicate(Indication::Notified { id, topic });
        }
        if is_recovery {
            let id = self.next_id(fx);
            self.unsent.push_back((id, None));
            self.send_pending(fx);
        }
    }

    /// Returns `true` if the client has restarted and the broker has not acknowledged its
    /// reconnect.
    fn is_reconnecting(&self) -> bool {
        matches!(self.pending.first_key_value(), Some((_, None)))
    }

    /// Allocates the ID of the next request.
    fn next_id(&mut self, fx: &mut impl Effects<Self>) -> MessageId {
        let producer = ProducerId { node: fx.me(), incarnation: self.incarnation, queue: 0 };
        let seq = self.next_sequence;
        self.next_sequence += 1;
        MessageId { producer, seq }
    }

    fn on_request(&mut self, request: Request, fx: &mut impl Effects<Self>) {
        let id = self.next_id(fx);
        if let Request::Publish { topic, .. } = &request {
            let topic = topic.clone();
            fx.indicate(Indication::Published { id, topic });
            if self.settings.qos == QoS::AtMostOnce {
                return fx.send(self.settings.broker, Message::Request { id, request });
            }
        }
        self.unsent.push_back((id, Some(request)));
        self.send_pending(fx);
    }

    /// Sends queued requests in order until one of them must wait.
    fn send_pending(&mut self, fx: &mut impl Effects<Self>) {
        while let Some((id, request)) = self.unsent.pop_front() {
            if !self.can_send(request.as_ref()) {
                return self.unsent.push_front((id, request));
            }
            self.pending.insert(id, request);
            self.send_request(id, fx);
        }
    }

    /// Returns `true` if `request` can be sent now. Only publishes can be in flight concurrently,
    /// up to `max_in_flight`.
    fn can_send(&self, request: Option<&Request>) -> bool {
        let is_publish = |request| matches!(request, Some(&Request::Publish { .. }));
        let Some(in_flight) = self.pending.values().next() else {
            return true;
        };
        let has_capacity = |limit| self.pending.len() < limit as usize;
        is_publish(request)
            && is_publish(in_flight.as_ref())
            && self.settings.max_in_flight.is_none_or(has_capacity)
    }

    /// Sends a pending request and starts its retransmission timer.
    fn send_request(&self, id: MessageId, fx: &mut impl Effects<Self>) {
        if let Some(request) = self.pending.get(&id).cloned() {
            let msg = match request {
                Some(request) => Message::Request { id, request },
                None => Message::Reconnect(id),
            };
            fx.send(self.settings.broker, msg);
            fx.arm(RequestRetryTimer(id), self.settings.retry_interval);
        }
    }

    fn on_response(&mut self, id: MessageId, is_accepted: bool, fx: &mut impl Effects<Self>) {
        // Ignore duplicate responses.
        let Some(request) = self.pending.remove(&id) else {
            return;
        };
        fx.disarm(RequestRetryTimer(id));
        match request {
            Some(Request::Publish { .. }) => fx.indicate(if is_accepted {
                Indication::Accepted(id)
            } else {
                Indication::Rejected(id)
            }),
            Some(Request::Subscribe(pattern)) => fx.indicate(Indication::Subscribed(pattern)),
            Some(Request::Unsubscribe(pattern)) => fx.indicate(Indication::Unsubscribed(pattern)),
            Some(Request::Watch(watch)) => fx.indicate(Indication::Watching(watch)),
            None => (),
        }
        self.send_pending(fx);
    }

    fn on_notification(&mut self, sequence: u64, event: Published, fx: &mut impl Effects<Self>) {
        let Published { id, topic } = event.clone();
        let is_duplicate = self.received.ids.contains_from(id.producer, id.seq);
        if is_duplicate && self.settings.qos != QoS::AtLeastOnce {
            fx.mark("duplicate_event");
        } else {
            if self.settings.qos == QoS::ExactlyOnce {
                fx.persist(EventReceived(event.clone()));
            }
            self.received.apply(EventReceived(event));
            fx.indicate(Indication::Notified { id, topic });
        }
        if self.settings.qos != QoS::AtMostOnce {
            fx.send(self.settings.broker, Message::NotifyAck(sequence));
        }
    }
}
