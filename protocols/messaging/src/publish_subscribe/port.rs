//! The publish/subscribe port.

use alloc::boxed::Box;

use kernel::prelude::*;
use kernel::property::{Adapted, Property};
use macros::payload;

use super::topic::{Topic, TopicFilter};
use super::watch::Watch;
use crate::MessageId;

/// A request to a publish/subscribe client.
#[payload]
pub enum Request {
    /// Publishes an event to all subscribers of its topic.
    #[display("Publish {topic}")]
    Publish {
        /// The topic of the event.
        topic: Topic,
        /// Whether the broker retains the event for future subscribers, until a newer event on the
        /// same topic replaces it.
        retain: bool,
    },
    /// Subscribes to the topics that match the filter.
    #[display("Subscribe {_0}")]
    Subscribe(TopicFilter),
    /// Cancels the subscription with this filter.
    #[display("Unsubscribe {_0}")]
    Unsubscribe(TopicFilter),
    /// Requests a notification when enough matching events occur within a time window.
    #[display("Watch {_0}")]
    Watch(Watch),
}

/// An indication from a publish/subscribe client.
#[payload]
pub enum Indication {
    /// The client published an event.
    #[display("{id} {topic} published")]
    Published {
        /// The ID of the event.
        id: MessageId,
        /// The topic of the event.
        topic: Topic,
    },
    /// The broker accepted the event and is responsible for delivering it.
    #[display("{_0} accepted")]
    Accepted(MessageId),
    /// The subscription is now active.
    #[display("subscribed to {_0}")]
    Subscribed(TopicFilter),
    /// The subscription is no longer active.
    #[display("unsubscribed from {_0}")]
    Unsubscribed(TopicFilter),
    /// The client received an event.
    #[display("{id} {topic}")]
    Notified {
        /// The ID of the event.
        id: MessageId,
        /// The topic of the event.
        topic: Topic,
    },
    /// The watch is now active.
    #[display("watching {_0}")]
    Watching(Watch),
    /// A subscriber has not yet received an event that this client published.
    #[display("node {} missed {id}", node.0)]
    Missed {
        /// The ID of the event.
        id: MessageId,
        /// The subscriber that missed the event.
        node: NodeId,
    },
    /// The broker rejected the event because a subscriber's backlog is full.
    #[display("{_0} rejected")]
    Rejected(MessageId),
}

/// The port of a publish/subscribe client.
///
/// # Examples
///
/// ```
/// use stormglass::messaging::publish_subscribe::{Request, TopicFilter, PubSub, Topic};
/// use stormglass::prelude::*;
///
/// let filter = TopicFilter(Topic::from("house/+/heat"));
/// let topic = Topic::from("house/kitchen/heat");
/// assert!(filter.matches(&topic));
///
/// // The subscriber is notified of the event because the filter matches its topic.
/// let subscribe: Req<PubSub> = Request::Subscribe(filter);
/// let publish: Req<PubSub> = Request::Publish { topic, retain: false };
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PubSub;

impl Port for PubSub {
    type Request = Request;
    type Indication = Indication;
}

/// The combined port of the clients and the broker. The broker has no requests or indications.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PubSubCluster;

impl Port for PubSubCluster {
    type Request = Req<EitherPort<PubSub, Silent>>;
    type Indication = Ind<EitherPort<PubSub, Silent>>;
}

/// Adapts a client property to a cluster that also contains a broker.
#[must_use]
pub fn adapt_to_cluster(property: Box<dyn Property<PubSub>>) -> Box<dyn Property<PubSubCluster>> {
    Box::new(Adapted::new(property, client_side, client_side))
}

const fn client_side<T>(value: &Either<T, Never>) -> Option<&T> {
    match value {
        Either::Left(value) => Some(value),
        Either::Right(never) => match *never {},
    }
}
