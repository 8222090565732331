//! Messages between publish/subscribe clients and the broker.

use core::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::id::NodeId;
use spec::publish_subscribe::{Request, Topic};

use crate::messaging::MessageId;

/// A published event.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Published {
    /// Event ID.
    pub id: MessageId,
    /// Topic of the event.
    pub topic: Topic,
}

/// A message between a client and the broker.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Client to broker: a request to publish or to change a subscription.
    Request {
        /// Request ID. For a publish, this is also the event ID.
        id: MessageId,
        /// Requested operation.
        request: Request,
    },
    /// Client to broker: the client has restarted and is reconnecting.
    Reconnect(MessageId),
    /// Broker to client: acknowledges a request.
    Ack(MessageId),
    /// Broker to client: a notification of an event.
    Notify {
        /// Sequence number of the notification.
        sequence: u64,
        /// Published event.
        event: Published,
    },
    /// Client to broker: acknowledges the notification with the given sequence number.
    NotifyAck(u64),
    /// Broker to publisher: a subscriber has not acknowledged an event in time.
    Missed {
        /// Event ID.
        id: MessageId,
        /// Subscriber that has not acknowledged the event.
        node: NodeId,
    },
    /// Broker to publisher: the event was rejected because a subscriber's backlog is full.
    Rejected(MessageId),
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request { id, request } => write!(f, "Request{{{id} {request}}}"),
            Message::Reconnect(id) => write!(f, "Reconnect{{{id}}}"),
            Message::Ack(id) => write!(f, "Ack{{{id}}}"),
            Message::Notify { event, .. } => write!(f, "Notify{{{} {}}}", event.id, event.topic),
            Message::NotifyAck(number) => write!(f, "NotifyAck{{{number}}}"),
            Message::Rejected(id) => write!(f, "Rejected{{{id}}}"),
            Message::Missed { id, node } => write!(f, "Missed{{{id} by {}}}", node.0),
        }
    }
}
