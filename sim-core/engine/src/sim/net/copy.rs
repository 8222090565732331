//! One copy of a message, on its way to one receiver.

use kernel::id::NodeId;
use kernel::time::SimDuration;

use crate::sim::ids::{EnvelopeSlot, TransferSlot};

/// A message copy in transit, with its endpoints and the ordinal for its random draws.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transit {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) slot: EnvelopeSlot,
    pub(crate) ordinal: u64,
    /// Payload size in bytes.
    pub(crate) size: u64,
    /// The bytes that each packet takes in a queue, in addition to its part of the payload.
    pub(crate) header_bytes: u32,
    /// Additional scripted delay.
    pub(crate) extra_delay: SimDuration,
    /// The transfer that has already sent the first packets, if any.
    pub(crate) transfer: Option<TransferSlot>,
}

impl Transit {
    pub(crate) fn new(
        from: NodeId,
        to: NodeId,
        slot: EnvelopeSlot,
        ordinal: u32,
        size: u32,
    ) -> Transit {
        Transit {
            from,
            to,
            slot,
            ordinal: ordinal.into(),
            size: size.into(),
            header_bytes: 0,
            extra_delay: SimDuration::ZERO,
            transfer: None,
        }
    }
}
