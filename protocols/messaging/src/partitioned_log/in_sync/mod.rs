//! A partitioned log with Kafka-style replication: a leader, followers and a set of in-sync
//! replicas (ISR).
//!
//! Source: Kreps, Narkhede and Rao 2011; Kafka's replication since version 0.8 (Wang et al. 2015,
//! "Building a replicated logging system with Apache Kafka"), with the leader epochs of KIP-101.
//! The leader runs the [single-node broker](super::Broker) and replicates its disk writes to the
//! followers. The effects of a write become visible only after all in-sync replicas have it.
//!
//! Cost without failures: 2 messages per follower for each write, plus the messages of the
//! single-node broker.
//!
//! Fault model: crash-recovery. A single controller, which plays the role of ZooKeeper in Kafka,
//! elects the leader and records the ISR. No new leader can be elected while the controller is
//! down. This module replicates one partition, and each server runs [one instance per
//! partition](super::PerPartition).
//!
//! Limitations:
//! * Records that only the leader has are lost if the leader fails. Confirming records before they
//!   are replicated, or allowing unclean leader election, can therefore lose confirmed records.
//!   With neither option enabled, the log can become unavailable instead.
//! * If brokers [flush](ServerSettings::flush_interval) periodically and all crash simultaneously,
//!   records that no broker has flushed are lost.
//!
//! | Module | Contents |
//! | --- | --- |
//! | `message`, `journal` | Network messages and durable state |
//! | `server` | Event dispatch to a broker or the controller |
//! | `server::controller` | Leader election and ISR changes |
//! | `server::replica` | Broker state and the follower role |
//! | `server::leader` | The leader role |

mod journal;
mod message;
mod metadata;
mod protocol_spec;
mod server;
#[cfg(test)]
mod tests;

pub use journal::{Journal, JournalEntry, JournalWrite};
pub use message::{Message, ReplicationMessage};
pub use metadata::LeaderAndIsr;
pub use protocol_spec::InSyncReplicasSettings;
pub use server::{Acks, IsrServer, ServerSettings, ServerTimer};
