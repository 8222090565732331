//! Messages between brokers, the controller and clients.

use alloc::vec::Vec;
use core::fmt;

use kernel::either::Either;
use kernel::id::NodeId;
use macros::payload;

use super::journal::JournalEntry;
use super::metadata::LeaderAndIsr;
use crate::partitioned_log::message::Message as ClientMessage;

/// Any message in a replicated cluster: client traffic to or from the leader, or a replication
/// message.
pub type Message = Either<ClientMessage, ReplicationMessage>;

/// A message for replication or leader discovery.
#[payload]
pub enum ReplicationMessage {
    /// Broker to controller: a heartbeat.
    BrokerHeartbeat {
        /// The broker's incarnation.
        incarnation: u32,
    },
    /// Client to controller: requests the current leader. Sent when a producer or consumer starts.
    MetadataRequest,
    /// Controller to brokers and clients: the current leader and ISR.
    LeaderAndIsr(LeaderAndIsr),
    /// Leader to controller: proposes a new ISR.
    AlterIsr {
        /// Epoch and version that the proposal is based on.
        expected_version: (u32, u32),
        /// Proposed ISR, in ascending order.
        in_sync: Vec<NodeId>,
    },
    /// Follower to leader: requests the changes starting at an index, and acknowledges all earlier
    /// changes.
    Fetch {
        /// Current leader epoch.
        epoch: u32,
        /// Index of the first requested change.
        from: u64,
        /// Epoch of the follower's last change, or 0 if it has none.
        last_epoch: u32,
    },
    /// Leader to follower: the response to a fetch.
    FetchResponse {
        /// Current leader epoch.
        epoch: u32,
        /// Index of the first change.
        from: u64,
        /// One or more changes.
        changes: Vec<JournalEntry>,
    },
    /// Leader to follower: the follower's journal has diverged and must be truncated.
    Truncate {
        /// Current leader epoch.
        epoch: u32,
        /// Length to truncate to.
        new_len: u64,
        /// Length and last epoch of the follower's journal, as reported in its fetch.
        fetched_at: (u64, u32),
    },
}

impl fmt::Display for ReplicationMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicationMessage::BrokerHeartbeat { .. } => f.write_str("BrokerHeartbeat"),
            ReplicationMessage::MetadataRequest => f.write_str("MetadataRequest"),
            ReplicationMessage::LeaderAndIsr(leader_and_isr) => {
                write!(f, "LeaderAndIsr{{{leader_and_isr}}}")
            }
            ReplicationMessage::AlterIsr { in_sync, .. } => {
                f.write_str("AlterIsr{")?;
                for (index, NodeId(node)) in in_sync.iter().enumerate() {
                    let space = if index == 0 { "" } else { " " };
                    write!(f, "{space}n{node}")?;
                }
                f.write_str("}")
            }
            ReplicationMessage::Fetch { epoch, from, .. } => {
                write!(f, "Fetch{{e{epoch} from {from}}}")
            }
            ReplicationMessage::FetchResponse { epoch, from, changes } => {
                write!(f, "FetchResponse{{e{epoch} from {from}, {}}}", changes.len())
            }
            ReplicationMessage::Truncate { epoch, new_len, .. } => {
                write!(f, "Truncate{{e{epoch} to {new_len}}}")
            }
        }
    }
}
