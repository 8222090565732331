//! Messages and settings for queue mirroring.

use kernel::prelude::*;
use macros::payload;

use super::store::QueueChange;

/// A message between the primary broker and its mirror.
#[payload]
pub enum MirrorMessage {
    /// Primary to mirror: replicates one change.
    #[display("Replicate{{{change}}}")]
    Replicate {
        /// Sequence number of the change, starting at 0.
        number: u64,
        /// Change to apply.
        change: QueueChange,
    },
    /// Mirror to primary: the number of changes that the mirror has applied.
    #[display("ReplicateAck{{{_0}}}")]
    ReplicateAck(u64),
    /// Mirror to primary: a ping.
    Ping,
    /// Primary to mirror: the response to a ping.
    Pong,
    /// Mirror to primary: the mirror has taken over, so the primary must step down.
    TakenOver,
}

/// The settings of a primary broker and its mirror.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MirrorSettings {
    /// Broker that initially serves the queues.
    pub primary: NodeId,
    /// Broker that replicates the queues and takes over on failure.
    pub mirror: NodeId,
    /// Interval between retransmissions by the primary, and between pings by the mirror.
    pub retry_interval: SimDuration,
}
