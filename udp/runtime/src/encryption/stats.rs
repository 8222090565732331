//! Counters for encrypted datagrams.

use serde::{Deserialize, Serialize};

/// Encryption counters. Every inbound datagram is decrypted, part of a handshake, or rejected for
/// one reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptionStats {
    /// Datagrams received.
    pub datagrams: u64,
    /// Datagrams that were decrypted and passed to the decoder.
    pub decrypted: u64,
    /// Valid initiations, responses and empty confirmations. A replayed initiation is valid.
    pub handshake: u64,
    /// Rejected: not in the encrypted format, or the claimed sender is not a peer.
    pub malformed: u64,
    /// Rejected: corrupted, forged, or from another cluster.
    pub bad_tag: u64,
    /// Rejected: the session or handshake does not exist, for example because this node restarted.
    pub unknown_session: u64,
    /// Rejected: the nonce was already received or is below the replay window.
    pub replayed: u64,

    /// Sessions established.
    pub sessions: u64,
    /// Initiations that were repeated because no response arrived.
    pub repeated_initiations: u64,
    /// Outbound datagrams dropped because a handshake timed out or its queue was full.
    pub no_session: u64,
}

impl EncryptionStats {
    /// Returns the number of rejected datagrams.
    #[must_use]
    pub const fn rejected(&self) -> u64 {
        self.malformed + self.bad_tag + self.unknown_session + self.replayed
    }
}
