//! The typed indexes of the engine's tables. An index of one table does not compile with another.

use kernel::id::NodeId;

use crate::trace::EventId;

macro_rules! index_types {
    ($($(#[$doc:meta])* $name:ident,)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name(u32);

        impl From<u32> for $name {
            #[inline(always)]
            fn from(index: u32) -> $name {
                $name(index)
            }
        }

        impl From<$name> for u32 {
            #[inline(always)]
            fn from(index: $name) -> u32 {
                index.0
            }
        }
    )*};
}

index_types! {
    /// The slot of a message's payload in the cluster.
    PayloadSlot,
    /// The slot of a timer's name in the cluster.
    TimerSlot,
    /// The slot of a request in the cluster.
    RequestSlot,
    /// The slot of an indication in the cluster.
    IndicationSlot,
    /// The slot of a disk write in the cluster.
    WriteSlot,
    /// The slot of a probe in the cluster.
    ProbeSlot,
    /// The slot of a message's metadata in the network.
    EnvelopeSlot,
    /// The slot of a message copy that is passing through queues.
    TransferSlot,
    /// The slot of a packet on its way to a queue.
    PacketSlot,
    /// The position of a job in the workload.
    JobIndex,
    /// The position of a [`Fault`](super::Fault) in the engine's list. Unlike its number, the
    /// position is unique.
    FaultIndex,
}

impl TimerSlot {
    pub(super) const MIN: TimerSlot = TimerSlot(0);
    pub(super) const MAX: TimerSlot = TimerSlot(u32::MAX);
}

impl JobIndex {
    pub(super) const MIN: JobIndex = JobIndex(0);
    pub(super) const MAX: JobIndex = JobIndex(u32::MAX);
}

impl FaultIndex {
    pub(super) const MIN: FaultIndex = FaultIndex(0);
    pub(super) const MAX: FaultIndex = FaultIndex(u32::MAX);
}

/// The event that a handler is processing, which is the cause of all its effects.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EventCause {
    pub(super) event: EventId,
    /// Length of the causal chain of network messages that led to the event.
    pub(super) depth: u32,
}

impl EventCause {
    /// The cause of a first boot, which follows no event.
    pub(super) const NONE: EventCause = EventCause { event: EventId::NONE, depth: 0 };
}

/// Converts an index to a node ID.
pub(super) fn node_id(index: usize) -> NodeId {
    NodeId(u32::try_from(index).expect("node index should fit in a u32"))
}
