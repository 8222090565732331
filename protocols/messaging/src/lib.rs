//! Message-oriented middleware: the parts shared by the [message queue](crate::queue) and the
//! [partitioned log](crate::partitioned_log).
//!
//! A cluster consists of a broker, consumers and producers. All of them report the progress of
//! messages through the same [port](Messaging), so the same properties can be checked for queues
//! and logs. Queues and logs also use the same [`Producer`].

#![no_std]

extern crate alloc;

mod batching;
mod body;
mod cluster;
mod common;
mod condition;
mod id;
mod message;
mod outbox;
pub mod partitioned_log;
mod port;
mod port_spec;
mod position;
mod producer;
mod properties;
pub mod property;
mod publish_encoding;
pub mod publish_subscribe;
pub mod queue;
pub mod saga;
#[cfg(test)]
mod test_support;
#[cfg(test)]
mod tests;
mod transaction;
mod version;
mod withheld;

pub use body::MessageBody;
pub use cluster::{IndicationOnly, MessagingCluster, adapt_to_cluster};
pub use condition::HeaderCondition;
pub use id::{MAX_QUEUES, MessageId, ProducerId};
pub use message::{ConfirmStatus, ProducerMessage, TransactionMessage};
pub use outbox::{LockTable, Outbox, OutboxWrite, PublishStrategy};
pub use port::{
    Durability, MessageEvent, Messaging, MessagingRequest, Publish, RemovalReason, Replay,
    TransactionId,
};
pub use position::PartitionOffset;
pub use producer::{Producer, ProducerSettings, SendTimer};
pub use properties::{MessageProperties, split_header};
pub use version::UnknownVersionPolicy;
pub(crate) use version::version;
