//! Topic-based publish/subscribe. A broker forwards each event to all subscribers of its topic.
//!
//! Source: Eugster, Felber, Guerraoui and Kermarrec 2003 ("The many faces of publish/subscribe");
//! MQTT 3.1.1 for topics, QoS levels, sessions and retained messages. With S subscribers, an event
//! costs 1 + S messages, or 2 + 2S with acknowledgments.

mod broker;
mod client;
mod message;
mod port;
mod port_spec;
pub mod property;
mod protocol_spec;
mod store;
#[cfg(test)]
mod tests;
mod topic;
mod watch;

pub use broker::{BacklogOverflow, Broker, BrokerSettings, QoS, RedeliveryTimer};
pub use client::{Client, ClientSettings, EventReceived, ReceivedEvents, RequestRetryTimer};
pub use message::{Message, Published};
pub use port::{Indication, PubSub, PubSubCluster, Request, adapt_to_cluster};
pub use protocol_spec::TopicsSettings;
pub use store::{SessionChange, SessionStore};
pub use topic::{Topic, TopicFilter, matches};
pub use watch::{Watch, WatchCounter};
