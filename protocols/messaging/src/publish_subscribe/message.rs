//! Messages between publish/subscribe clients and the broker.

use kernel::id::NodeId;
use macros::payload;

use crate::MessageId;
use crate::publish_subscribe::{Request, Topic};

/// A published event.
#[payload]
pub struct Published {
    /// Event ID.
    pub id: MessageId,
    /// Topic of the event.
    pub topic: Topic,
}

/// A message between a client and the broker.
#[payload]
pub enum Message {
    /// Client to broker: a request to publish or to change a subscription.
    #[display("Request{{{id} {request}}}")]
    Request {
        /// Request ID. For a publish, this is also the event ID.
        id: MessageId,
        /// Requested operation.
        request: Request,
    },
    /// Client to broker: the client has restarted and is reconnecting.
    #[display("Reconnect{{{_0}}}")]
    Reconnect(MessageId),
    /// Broker to client: acknowledges a request.
    #[display("Ack{{{_0}}}")]
    Ack(MessageId),
    /// Broker to client: a notification of an event.
    #[display("Notify{{{} {}}}", event.id, event.topic)]
    Notify {
        /// Sequence number of the notification.
        sequence: u64,
        /// Published event.
        event: Published,
    },
    /// Client to broker: acknowledges the notification with the given sequence number.
    #[display("NotifyAck{{{_0}}}")]
    NotifyAck(u64),
    /// Broker to publisher: a subscriber has not acknowledged an event in time.
    #[display("Missed{{{id} by {}}}", node.0)]
    Missed {
        /// Event ID.
        id: MessageId,
        /// Subscriber that has not acknowledged the event.
        node: NodeId,
    },
    /// Broker to publisher: the event was rejected because a subscriber's backlog is full.
    #[display("Rejected{{{_0}}}")]
    Rejected(MessageId),
}
