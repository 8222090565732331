//! Per-node fault state. Every node has a set of flags, and only faulty nodes have additional
//! state.

use std::collections::VecDeque;

use kernel::id::NodeId;
use kernel::random::{Probability, Sampler};
use kernel::time::SimDuration;

use super::busy::{PendingInput, Work};
use super::clock::NodeClock;
use super::disk::DiskFaults;
use crate::sim::faults::fault::NodeBitSet;
use crate::sim::net::degradation::Degradation;
use crate::trace::FaultNumber;

/// The status and fault flags of a node. A single test of the flags can rule out all faults. The
/// clock, disk and Byzantine flags stay set after their fault ends. [`FaultState`] holds the faults
/// that are currently active.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeFlags(u16);

impl NodeFlags {
    /// The node is paused, processing an event or blocked on its disk, so new events have to wait.
    pub(crate) const BUSY: NodeFlags = NodeFlags(1);
    /// Every event takes processing time.
    pub(crate) const SLOW: NodeFlags = NodeFlags(1 << 1);
    /// The node has send or receive omission faults.
    pub(crate) const OMITS: NodeFlags = NodeFlags(1 << 2);
    /// The node has clock skew or drift.
    pub(crate) const CLOCK: NodeFlags = NodeFlags(1 << 3);
    /// The node has a disk fault.
    pub(crate) const DISK: NodeFlags = NodeFlags(1 << 4);
    /// A Byzantine behavior of the node's program is active.
    pub(crate) const BYZANTINE: NodeFlags = NodeFlags(1 << 5);
    /// The node is Byzantine and delays its messages or forges their sender.
    pub(crate) const BYZANTINE_SENDS: NodeFlags = NodeFlags(1 << 6);
    /// A fault trigger counts the node's sends.
    pub(crate) const SEND_TRIGGER: NodeFlags = NodeFlags(1 << 7);
    /// The node has crashed, has left or has not joined yet.
    pub(crate) const DOWN: NodeFlags = NodeFlags(1 << 8);
    /// A brownout scales the durations that the node samples.
    pub(crate) const BROWNOUT: NodeFlags = NodeFlags(1 << 9);
    /// An eavesdropper captures messages that the node sends.
    pub(crate) const TAPPED: NodeFlags = NodeFlags(1 << 10);
    /// The node's application has been killed at least once.
    pub(crate) const KILLED: NodeFlags = NodeFlags(1 << 11);
    /// A crash of another node has lost its messages to this node.
    pub(crate) const SENDER_CRASHED: NodeFlags = NodeFlags(1 << 12);
    /// A fault adds loss or delay to channels from the node.
    pub(crate) const DEGRADED: NodeFlags = NodeFlags(1 << 13);
    /// The flags of the faults that change how a node handles events.
    pub(crate) const ALTERS_STEPS: NodeFlags = NodeFlags::BUSY
        .with(NodeFlags::SLOW)
        .with(NodeFlags::OMITS)
        .with(NodeFlags::CLOCK)
        .with(NodeFlags::DISK)
        .with(NodeFlags::BYZANTINE)
        .with(NodeFlags::BYZANTINE_SENDS)
        .with(NodeFlags::BROWNOUT);

    #[inline]
    pub(crate) const fn intersects(self, other: NodeFlags) -> bool {
        self.0 & other.0 != 0
    }

    pub(crate) const fn bits(self) -> u16 {
        self.0
    }

    pub(crate) const fn with(self, other: NodeFlags) -> NodeFlags {
        NodeFlags(self.0 | other.0)
    }

    pub(crate) const fn without(self, other: NodeFlags) -> NodeFlags {
        NodeFlags(self.0 & !other.0)
    }
}

/// The active faults and the backlog of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct FaultState {
    pub(crate) work: Work,
    /// End of the current pause, in nanoseconds of virtual time.
    pub(crate) paused_until: u64,
    /// Whether the node handles expired timers first when the current pause ends.
    pub(crate) timers_first: bool,
    /// Inputs that arrived while the node was busy, in order.
    pub(crate) backlog: VecDeque<PendingInput>,
    /// Distribution of the processing time, and the number of samples drawn so far (the next
    /// ordinal).
    pub(crate) slowdowns: ActiveFaults<(Sampler, u32)>,
    /// Brownout multipliers, in thousandths.
    pub(crate) brownouts: ActiveFaults<u32>,
    pub(crate) omissions: ActiveFaults<Omission>,
    /// Fault number of each Byzantine behavior, indexed by bit position.
    pub(crate) behaviors: Vec<FaultNumber>,
    /// Bitmask of the active Byzantine behaviors.
    pub(crate) active_behaviors: u64,
    /// Number of random choices that the adversary has made for this node.
    pub(crate) adversary_choices: u32,
    /// Delays added to outgoing messages.
    pub(crate) send_delays: ActiveFaults<SimDuration>,
    /// Nodes that this node impersonates.
    pub(crate) forged_senders: ActiveFaults<NodeId>,
    /// For each eavesdropper, the receivers whose messages from this node it captures.
    pub(crate) taps: ActiveFaults<NodeBitSet>,
    /// Additional loss and delay on the channels from this node.
    pub(crate) degradations: ActiveFaults<Degradation>,
    pub(crate) kills: kernel::env::Kills,
    pub(crate) corruptions: Vec<kernel::env::FileCorruption>,
    pub(crate) clock: NodeClock,
    pub(crate) disk: DiskFaults,
}

/// The active faults of one kind at a node, each with its fault number. Overlapping faults end
/// independently.
#[derive(Clone, Debug)]
pub(crate) struct ActiveFaults<T>(Vec<(T, FaultNumber)>);

impl<T> Default for ActiveFaults<T> {
    fn default() -> Self {
        ActiveFaults(Vec::new())
    }
}

impl<T> ActiveFaults<T> {
    /// Activates a fault.
    pub(crate) fn add(&mut self, value: T, fault: FaultNumber) {
        self.0.push((value, fault));
    }

    /// Deactivates the fault with the given number.
    pub(crate) fn remove(&mut self, fault: FaultNumber) {
        self.0.retain(|(_, other)| *other != fault);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&T, FaultNumber)> {
        self.0.iter().map(|(value, fault)| (value, *fault))
    }

    /// Returns the number of active faults that the scenario lists before `fault`. It selects the
    /// fault's random draws, which a fault later in the list therefore never changes.
    pub(crate) fn rank(&self, fault: FaultNumber) -> u64 {
        self.iter().filter(|(_, other)| *other < fault).count() as u64
    }

    /// Returns the most recently activated fault. For kinds of faults that cannot be combined, this
    /// is the one that applies.
    pub(crate) fn last(&self) -> Option<(&T, FaultNumber)> {
        self.iter().last()
    }

    pub(crate) fn last_mut(&mut self) -> Option<(&mut T, FaultNumber)> {
        self.0.last_mut().map(|(value, fault)| (value, *fault))
    }
}

/// The probabilities of send omission and receive omission.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Omission {
    pub(crate) send: Probability,
    pub(crate) receive: Probability,
}
