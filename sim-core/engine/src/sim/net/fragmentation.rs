//! The size of packets and messages. The UDP runtime has the same limits.

use kernel::id::NodeId;

use super::model::NetworkModel;
use super::transit::Transit;
use crate::trace::DropReason;

/// Maximum size of an encoded message on a network with an MTU, in bytes.
pub const MESSAGE_BYTES_MAX: u32 = 64 << 10;

/// The default maximum transmission unit (MTU), in bytes. IP does not fragment such a datagram on
/// any path that supports IPv6.
pub const DEFAULT_MTU: u32 = 1_200;

/// The bytes of each packet that are not available to its message. This is the size of the IPv6 and
/// UDP headers, and about that of the UDP runtime's own framing.
const PACKET_HEADER_BYTES: u32 = 48;

impl NetworkModel {
    /// Returns the size of the largest message that needs only one packet, in bytes.
    pub(crate) fn packet_capacity(&self) -> u32 {
        let capacity =
            |mtu: u32| mtu.saturating_sub(PACKET_HEADER_BYTES).clamp(1, MESSAGE_BYTES_MAX);
        self.mtu.map_or(u32::MAX, capacity)
    }

    /// Checks that a message of `size` bytes has a channel and is not too large for it.
    #[inline]
    pub(crate) fn check_sendable(
        &self,
        from: NodeId,
        to: NodeId,
        size: u64,
    ) -> Result<(), DropReason> {
        self.overlay.neighbor_index(from, to).ok_or(DropReason::NoChannel)?;
        match self.mtu {
            Some(_) if size > u64::from(MESSAGE_BYTES_MAX) => Err(DropReason::TooLarge),
            _ => Ok(()),
        }
    }

    /// Returns the entity of the loss draws for each fragment of a message. That of the first
    /// fragment is the sender.
    #[inline]
    pub(super) fn fragments(&self, copy: Transit) -> impl Iterator<Item = u64> + use<> {
        let count = match u64::from(self.packet_capacity()) {
            capacity if copy.size <= capacity => 1,
            capacity => copy.size.div_ceil(capacity),
        };
        (0..count).map(move |fragment| fragment << 32 | u64::from(copy.from.0))
    }
}
