//! Raft configuration options.

use alloc::format;

use base::MAX_COUNT;
use kernel::prelude::*;

use super::bug::Bug;

/// Raft settings. All servers must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    election = "a server became a candidate and started an election",
    leader_elected = "a candidate became the leader",
    quorum_lost = "the leader lost contact with a majority and stepped down",
    log_conflict = "a follower deleted entries from the end of its log",
    snapshot_installed = "a follower installed a snapshot because the leader had compacted the \
        entries that it needed",
    change_postponed = "the leader postponed a membership change",
    raft_message_rejected = "a node received an unexpected message"
)]
pub struct Settings {
    /// Size of the initial configuration, which consists of the nodes with the lowest IDs. `None`
    /// means all nodes.
    #[setting(value = None)]
    pub members: Option<u32>,
    /// Whether a new server catches up as a non-voting learner before it joins the configuration.
    #[setting(value = false)]
    pub learners: bool,
    /// Minimum election timeout.
    #[setting(name = "timeout", default = "150ms", positive, vary = ["200ms", "300ms"])]
    pub election_timeout_min: SimDuration,
    /// Maximum election timeout; each timeout is sampled from this range. Default: twice `timeout`.
    #[setting(name = "timeout_max", positive, from = Option<SimDuration>)]
    #[setting(map = election_timeout_max.unwrap_or(election_timeout_min.saturating_mul(2)))]
    pub election_timeout_max: SimDuration,
    /// Heartbeat interval of the leader.
    #[setting(name = "heartbeat_every", default = "50ms", positive, vary = ["20ms", "40ms"])]
    pub heartbeat_interval: SimDuration,
    /// Whether a node runs a Pre-Vote round before it starts a new term.
    ///
    /// A server then increments its term only after a majority confirms that it could win the
    /// election.
    #[setting(default = true, vary = [false])]
    pub pre_vote: bool,
    /// Whether a leader steps down without a quorum, and followers of an active leader reject votes
    /// (CheckQuorum).
    #[setting(default = true, vary = [false])]
    pub check_quorum: bool,
    /// Maximum number of entries per AppendEntries message.
    #[setting(name = "batch", default = 64, range = 1..=MAX_COUNT, vary = [1, 2])]
    pub max_batch_size: u32,
    /// Maximum number of unacknowledged entries per follower (pipelining).
    #[setting(default = 1024, range = 1..=MAX_COUNT, vary = [1, 2, 8])]
    pub window: u32,
    /// Maximum size of a snapshot chunk, in bytes.
    #[setting(default = 16384, range = 1..=MAX_COUNT, vary = [16, 64])]
    pub chunk_size: u32,
    /// Method for serving linearizable reads.
    #[setting(value = ReadMode::ReadIndex)]
    pub read_mode: ReadMode,
    /// Safety margin that the leader subtracts from its lease. It must cover the clock drift during
    /// one lease.
    #[setting(value = SimDuration::ZERO)]
    pub lease_margin: SimDuration,
    /// Bug to plant in the protocol; each has occurred in a real implementation.
    pub bug: Option<Bug>,
}

/// The method by which the leader confirms its leadership before it serves a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum ReadMode {
    /// The leader waits for a majority to acknowledge a round of heartbeats.
    ReadIndex,
    /// The leader serves reads immediately while it holds a lease, during which a majority will not
    /// vote for another server.
    Lease,
}

impl Settings {
    /// Returns whether `bug` is enabled.
    #[must_use]
    pub fn has_bug(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn validate(&self, reader: &dyn Reader) {
        if self.election_timeout_max < self.election_timeout_min {
            let title = "the maximum election timeout is less than the minimum";
            let label = format!("less than {}", self.election_timeout_min);
            reader.error(ErrorKind::OutOfRange, "timeout_max", title, label);
        }
    }
}
