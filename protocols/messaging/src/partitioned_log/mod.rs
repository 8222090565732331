//! A Kafka-style partitioned log. Producers append records, and consumer groups read them. Within a
//! group, each partition is assigned to one consumer.
//!
//! Source: Kreps, Narkhede and Rao 2011 ("Kafka: a distributed messaging system for log
//! processing"); Kleppmann 2017, chapter 11. Reading a record does not remove it. Instead, each
//! group has a committed offset in each partition. Records are ordered within a partition.
//!
//! Without failures, a single record costs 6 messages: `Publish`, `Confirm`, `Poll`, `Records`,
//! `Commit` and `Committed`. Records in the same batch share the last four.
//!
//! In the replicated logs, each partition has its own leader. A broker node runs one [`Broker`] for
//! each partition that it leads, and the leader of partition 0 also coordinates the consumer
//! groups.

mod broker;
mod captured;
mod consumer;
mod counts;
mod fencing;
mod group;
mod hosted;
pub mod in_sync;
mod log_settings;
mod message;
mod offsets;
mod partition;
mod partitioner;
mod per_partition;
mod protocol_spec;
mod quorum;
mod quorum_spec;
mod retention;
mod router;
mod store;
#[cfg(test)]
mod tests;

pub use crate::PartitionOffset;
pub use broker::{Broker, BrokerSettings, LogLimits, SessionTimer};
pub use consumer::{EventStyle, LogConsumer, LogConsumerSettings, LogConsumerTimer};
pub use counts::{KeyCount, KeyCounts};
pub use group::{ConsumerGroups, Generation, RebalanceProtocol};
pub use message::{CommitMode, GroupMessage, Message};
pub use offsets::{CommittedOffsets, OffsetReset};
pub use partition::{LogRecord, Partition};
pub use partitioner::{PartitionedProducer, Partitioner};
pub use per_partition::{PartitionDisks, Partitioned, PerPartition};
pub use protocol_spec::PartitionedLogSettings;
pub use quorum::{QuorumBroker, QuorumCommand, QuorumTimer};
pub use quorum_spec::QuorumLogSettings;
pub use retention::Retention;
pub use router::{ConsumerLink, LeaderRouter};
pub use store::{LogChange, LogStore};
