//! The flags that every node has.

/// The status and fault flags of a node. A single test of the flags can rule out all faults. The
/// clock, disk and Byzantine flags stay set after their fault ends. `FaultState` holds the faults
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
    /// The node has restarted, so its monotonic clock is behind its wall clock.
    pub(crate) const RESTARTED: NodeFlags = NodeFlags(1 << 14);
    /// Some node has been upgraded, so a message to this node can be from another version.
    pub(crate) const MIXED_VERSIONS: NodeFlags = NodeFlags(1 << 15);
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
