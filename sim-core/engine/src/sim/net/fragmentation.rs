//! The size of packets and messages. The UDP runtime has the same limits.

use kernel::canonical::Digest;
use kernel::id::NodeId;

use super::copy::Transit;
use super::model::NetworkModel;
use crate::sim::value::ErasedValue;
use crate::trace::DropReason;

/// Maximum size of an encoded message on a network with an MTU, in bytes.
pub const MESSAGE_BYTES_MAX: u32 = 64 << 10;

/// The default maximum transmission unit (MTU), in bytes. IP does not fragment such a datagram on
/// any path that supports IPv6.
pub const DEFAULT_MTU: u32 = 1_200;

/// The bytes of each packet that are not available to its message. This is the size of the IPv6 and
/// UDP headers, and about that of the UDP runtime's own framing.
const PACKET_HEADER_BYTES: u32 = 48;

/// The typical size of the UDP runtime's framing of a message that has a datagram to itself.
const FRAMING_BYTES: u64 = 38;

/// Returns the bytes of the datagrams that carry an encoded message of `wire_size` bytes.
#[must_use]
#[inline]
pub const fn datagram_bytes(wire_size: u64) -> u64 {
    let capacity = DEFAULT_MTU as u64 - FRAMING_BYTES;
    wire_size + (wire_size / capacity + 1) * FRAMING_BYTES
}

/// The bytes of a message in one packet if the network has no MTU, as in TCP over Ethernet.
const STREAM_PACKET_BYTES: u32 = 1_460;

/// The packets in which a message passes through queues. All but the last have the same size.
#[derive(Clone, Copy, Debug)]
pub(super) struct Packets {
    pub(super) count: u64,
    /// The size of a full packet, including its headers.
    full_bytes: u64,
    /// The size of all packets, including their headers.
    pub(super) total_bytes: u64,
}

impl Packets {
    /// Returns the total size of the first `count` packets.
    pub(super) fn bytes_of_first(self, count: u64) -> u64 {
        (count * self.full_bytes).min(self.total_bytes)
    }

    /// Returns the size of one packet.
    pub(super) fn bytes_of(self, index: u64) -> u64 {
        self.bytes_of_first(index + 1) - self.bytes_of_first(index)
    }
}

impl NetworkModel {
    /// Returns the bytes that each packet of a message takes in a queue, in addition to its part.
    pub(crate) fn header_bytes_of(&self, message: &dyn ErasedValue) -> u32 {
        match self.has_own_headers {
            Some(has_own_headers) if has_own_headers(message.frame_kind()) => 0,
            _ => self.header_bytes,
        }
    }

    /// Returns whether the protocol or its links model TCP, whose messages state their own sizes.
    #[must_use]
    #[inline]
    pub fn models_tcp(&self) -> bool {
        self.header_bytes == 0 || self.has_own_headers.is_some()
    }

    /// Returns the bytes that one copy of a message adds to the metric `bytes`.
    #[inline]
    pub(crate) fn sent_bytes(&self, digest: &Digest) -> u64 {
        if self.models_tcp() { digest.size.into() } else { datagram_bytes(digest.wire_size.into()) }
    }

    /// Returns the packets of a message of `size` bytes.
    pub(super) fn packets(&self, size: u64, header_bytes: u32) -> Packets {
        let capacity = u64::from(self.mtu.map_or(STREAM_PACKET_BYTES, |_| self.packet_capacity()));
        let header = u64::from(header_bytes);
        let count = size.div_ceil(capacity).max(1);
        Packets { count, full_bytes: capacity + header, total_bytes: size + count * header }
    }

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
