//! Message-oriented middleware: the parts shared by the [message queue](crate::messaging::queue) and the [partitioned
//! log](crate::messaging::partitioned_log).
//!
//! A cluster consists of a broker, consumers and producers. All of them report the progress of messages through the
//! same [port](Messaging), so the same properties can be checked for queues and logs. Queues and logs also use the same
//! [`Producer`].

mod batching;
mod common;
mod message;
mod outbox;
pub mod partitioned_log;
mod producer;
pub mod publish_subscribe;
pub mod queue;
#[cfg(test)]
mod test_support;
#[cfg(test)]
mod tests;
mod transaction;
mod version;
mod withheld;

pub use message::{ConfirmStatus, ProducerMessage, TransactionMessage};
pub use outbox::{LockTable, Outbox, OutboxWrite, PublishStrategy};
pub use producer::{Producer, ProducerSettings, SendTimer};
pub use spec::messaging::*;
pub use version::UnknownVersionPolicy;
pub(crate) use version::version;
