//! The machine on which a node runs, and the faults that affect it.

use core::cell::Cell;

use super::adversary::Adversary;
use crate::id::{NodeId, VersionId};
use crate::time::SimDuration;

/// The part of the environment that links and hosts of third-party code read.
#[derive(Clone, Debug)]
pub struct HostEnv {
    /// Counts of clock reads and sampled durations. The driver uses them to decide whether a clock
    /// or slowdown fault has fired, which is the case only if the node used an affected value.
    pub reads: Cell<ReadCounts>,
    /// The size of the largest message that fits in one packet, in bytes.
    pub packet_bytes: u32,
    /// The time until this node's uplink has transmitted everything that the node has sent,
    /// including the earlier messages of this handler. It is zero unless the uplink is limited.
    pub uplink_backlog: SimDuration,
    /// The Byzantine state of this node. Honest protocols never read it.
    pub adversary: Adversary,
    /// A multiplier, in permille, for every duration that this node samples. `None` leaves
    /// durations unchanged.
    pub slowdown_permille: Option<u32>,
    /// The time that this node's disk takes to complete a sync that starts now. It is zero unless
    /// the disk is slow.
    pub sync_latency: SimDuration,
    /// The faults that have stopped the application on this node.
    pub kills: Kills,
    /// The version in which the application on this node restarts after a kill. After a crash, the
    /// driver builds the layers of that version instead.
    pub version: VersionId,
    /// The nodes that an upgrade has taken out of rotation, as far as the callers have noticed. See
    /// [`Roles::discovery_delays`](crate::protocol_spec::Roles::discovery_delays).
    pub draining: Vec<NodeId>,
    /// The faults that have corrupted the files of this node, oldest first.
    pub corruptions: Vec<FileCorruption>,
    /// Whether the node runs in real time or in the replay of a real-time run.
    pub is_real_time: bool,
}

impl HostEnv {
    /// Adds to the counts of reads, which a shared reference can do.
    #[inline]
    pub fn count(&self, add: impl FnOnce(&mut ReadCounts)) {
        let mut reads = self.reads.get();
        add(&mut reads);
        self.reads.set(reads);
    }
}

impl Default for HostEnv {
    fn default() -> HostEnv {
        HostEnv {
            reads: Cell::default(),
            packet_bytes: u32::MAX,
            uplink_backlog: SimDuration::ZERO,
            adversary: Adversary::default(),
            slowdown_permille: None,
            sync_latency: SimDuration::ZERO,
            kills: Kills::default(),
            version: VersionId::INITIAL,
            draining: Vec::new(),
            corruptions: Vec::new(),
            is_real_time: false,
        }
    }
}

/// Counts of the faults that stop a node's application while the node stays up. The node's
/// [lifecycle timer](crate::protocol::Hooks::lifecycle_timer) fires when one changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Kills {
    /// The number of faults that have begun.
    pub begun: u32,
    /// The number of faults that have ended.
    pub ended: u32,
}

/// A fault that damages a file of a node. The node's lifecycle timer fires when one occurs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileCorruption {
    /// A file, or a directory that contains the candidates.
    pub path: String,
    /// Whether the file loses its end, instead of having one bit flipped.
    pub truncates: bool,
}

/// Counts of how often a node used values that faults can alter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadCounts {
    /// The number of wall clock reads.
    pub wall: u64,
    /// The number of monotonic clock reads.
    pub monotonic: u64,
    /// The number of durations sampled during a slowdown.
    pub durations: u64,
    /// The number of background syncs that took [`HostEnv::sync_latency`].
    pub syncs: u64,
}
