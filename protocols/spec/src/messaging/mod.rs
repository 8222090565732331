//! Message-oriented middleware: the lifecycle of a message from producer to broker to consumer.

mod body;
mod cluster;
mod condition;
mod id;
mod port;
mod port_spec;
mod position;
mod properties;
pub mod property;

pub use body::MessageBody;
pub use cluster::{IndicationOnly, MessagingCluster, adapt_to_cluster};
pub use condition::HeaderCondition;
pub use id::{MAX_QUEUES, MessageId, ProducerId};
pub use port::{
    Durability, MessageEvent, Messaging, MessagingRequest, Publish, RemovalReason, Replay,
};
pub use position::PartitionOffset;
pub use properties::{MessageProperties, split_header};
