//! Raft configuration options.

use sim_core::kernel::prelude::*;

use super::bug::Bug;

/// Raft settings. All servers must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// Size of the initial configuration, which consists of the nodes with the lowest IDs. `None` means all nodes.
    pub members: Option<u32>,
    /// Minimum election timeout.
    pub election_timeout_min: SimDuration,
    /// Maximum election timeout. Each timeout is sampled between the minimum and the maximum.
    pub election_timeout_max: SimDuration,
    /// Interval between the leader's heartbeats.
    pub heartbeat_interval: SimDuration,
    /// Enables `PreVote`: a server increments its term only after a majority confirms that it could win the election.
    pub pre_vote: bool,
    /// Enables `CheckQuorum`: a leader steps down if it cannot reach a majority, and a server with an active leader
    /// ignores `RequestVote` for a higher term.
    pub check_quorum: bool,
    /// Maximum number of entries per `AppendEntries` message.
    pub max_batch_size: u32,
    /// Pipelining window. The leader stops sending to a follower once this many entries are unacknowledged.
    pub window: u32,
    /// Maximum number of snapshot bytes per message.
    pub chunk_size: u32,
    /// Method for serving linearizable reads.
    pub read_mode: ReadMode,
    /// Safety margin that the leader subtracts from its lease. It must cover the clock drift during one lease.
    pub lease_margin: SimDuration,
    /// Deliberate bug to enable, if any.
    pub bug: Option<Bug>,
}

/// The method by which the leader confirms its leadership before it serves a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ReadMode {
    /// The leader waits for a majority to acknowledge a round of heartbeats.
    ReadIndex,
    /// The leader serves reads immediately while it holds a lease, during which a majority will not vote for another
    /// server.
    Lease,
}

impl Settings {
    /// Returns whether `bug` is enabled.
    #[must_use]
    pub fn has_bug(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }
}
