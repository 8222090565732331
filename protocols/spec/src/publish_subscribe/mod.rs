//! Publish/subscribe: clients subscribe to topics and are notified of matching events.

mod port;
mod port_spec;
pub mod property;
mod topic;
mod watch;

pub use port::{Indication, PubSub, PubSubCluster, Request, adapt_to_cluster};
pub use topic::{Topic, TopicFilter, matches};
pub use watch::{Watch, WatchCounter};
