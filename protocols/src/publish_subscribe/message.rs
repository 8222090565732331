//! Messages between publish/subscribe clients and the broker.

use core::fmt;

use abstractions::publish_subscribe::{Request, Topic};
use serde::{Deserialize, Serialize};
use sim_core::kernel::id::NodeId;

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
    Ask {
        /// Request ID. For a publish, this is also the event ID.
        id: MessageId,
        /// Requested operation.
        request: Request,
    },
    /// Client to broker: the client has restarted and is reconnecting.
    Return(MessageId),
    /// Broker to client: acknowledges a request.
    Done(MessageId),
    /// Broker to client: a notification of an event.
    Notify {
        /// Sequence number of the notification.
        number: u64,
        /// Published event.
        event: Published,
    },
    /// Client to broker: acknowledges the notification with this sequence number.
    Heard(u64),
    /// Broker to publisher: a subscriber has not acknowledged an event in time.
    Missed {
        /// Event ID.
        id: MessageId,
        /// Subscriber that has not acknowledged the event.
        node: NodeId,
    },
    /// Broker to publisher: the event was rejected because a subscriber's backlog is full.
    Refused(MessageId),
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Ask { id, request } => write!(f, "Ask{{{id} {request}}}"),
            Message::Return(id) => write!(f, "Return{{{id}}}"),
            Message::Done(id) => write!(f, "Done{{{id}}}"),
            Message::Notify { event, .. } => write!(f, "Notify{{{} {}}}", event.id, event.topic),
            Message::Heard(number) => write!(f, "Heard{{{number}}}"),
            Message::Refused(id) => write!(f, "Refused{{{id}}}"),
            Message::Missed { id, node } => write!(f, "Missed{{{id} by {}}}", node.0),
        }
    }
}
