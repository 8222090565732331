//! Socket statistics.

use serde::{Deserialize, Serialize};

/// Datagram and byte counters since the sockets were bound. Losses are counted by cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SocketStats {
    /// Datagrams that the kernel accepted. A multicast counts once.
    pub sent: u64,
    /// Payload bytes sent.
    pub bytes_sent: u64,
    /// Datagrams received.
    pub received: u64,
    /// Payload bytes received, after truncation.
    pub bytes_received: u64,
    /// Received datagrams that were truncated.
    pub truncated: u64,
    /// Datagrams that the kernel rejected permanently.
    pub send_losses: SendLosses,
    /// Datagrams that had to wait for room in the buffer or the device queue. These are not losses.
    pub busy: u64,
    /// Failed reads. Each is a lost datagram.
    pub receive_errors: u64,
    /// Smallest receive buffer size that the kernel granted, in bytes. The requested size is
    /// [`SOCKET_BUFFER_BYTES`](super::SOCKET_BUFFER_BYTES).
    pub receive_buffer_bytes: u64,
}

/// Datagrams that could not be sent, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendLosses {
    /// No route to the host or its network.
    pub unreachable: u64,
    /// Rejected by a local firewall or a prohibit route.
    pub prohibited: u64,
    /// Larger than the maximum datagram size or the link MTU.
    pub too_long: u64,
    /// Any other error, such as a wrong address family, port 0 or lack of memory.
    pub other: u64,
}

impl SendLosses {
    /// Returns the sum over all causes.
    #[must_use]
    pub const fn total(&self) -> u64 {
        self.unreachable + self.prohibited + self.too_long + self.other
    }
}
