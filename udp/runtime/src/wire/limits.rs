//! Limits on message size and reassembly memory.

use kernel::time::SimDuration;

use super::DATAGRAM_MAX;

/// Limits for an encoder and a decoder. Byte limits count only message bodies, except for
/// `table_bytes_max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WireLimits {
    /// Maximum size of a message body. Must be between [`DATAGRAM_MAX`] and
    /// [`WireLimits::MESSAGE_LIMIT`].
    pub message_bytes_max: u32,
    /// Maximum number of incomplete messages per sender-receiver pair. Must be at least 1.
    pub incomplete_max: u32,
    /// Number of completed messages remembered per sender-receiver pair, to detect late fragments.
    pub completed_max: u32,
    /// Maximum bytes of incomplete messages per sender-receiver pair. Must be at least
    /// `message_bytes_max`.
    pub pair_bytes_max: u64,
    /// Maximum number of sender-receiver pairs tracked at a time. Must be at least 1.
    pub pairs_max: u32,
    /// Maximum memory usage of the reassembly table, including overhead. Must be at least twice
    /// `message_bytes_max` plus 128 KiB.
    pub table_bytes_max: u64,
    /// Maximum time that a message, complete or not, stays in the table after its first fragment
    /// arrives.
    pub reassembly_timeout: SimDuration,
}

impl WireLimits {
    /// The hard maximum of `message_bytes_max`: 1 MiB.
    pub const MESSAGE_LIMIT: u32 = 1 << 20;

    /// The default limits: 64 KiB per message, 4 messages and 256 KiB per pair, 64 MiB in total,
    /// and a 5 s timeout.
    pub const DEFAULT: WireLimits = WireLimits {
        message_bytes_max: engine::sim::MESSAGE_BYTES_MAX,
        incomplete_max: 4,
        completed_max: 16,
        pair_bytes_max: 256 << 10,
        pairs_max: 4_096,
        table_bytes_max: 64 << 20,
        reassembly_timeout: SimDuration::from_secs(5),
    };

    /// Returns a description of the first invalid limit, if any.
    #[must_use]
    pub fn validation_error(&self) -> Option<&'static str> {
        let message = u64::from(self.message_bytes_max);
        if message < DATAGRAM_MAX as u64 || self.message_bytes_max > WireLimits::MESSAGE_LIMIT {
            Some("`message_bytes_max` must be between 1,200 bytes and 1 MiB")
        } else if self.incomplete_max == 0 || self.pairs_max == 0 {
            Some("the limits on incomplete messages and on pairs must be at least 1")
        } else if self.pair_bytes_max < message {
            Some("`pair_bytes_max` must be at least `message_bytes_max`")
        } else if self.table_bytes_max < 2 * message + (128 << 10) {
            Some("`table_bytes_max` must be at least twice `message_bytes_max` plus 128 KiB")
        } else {
            None
        }
    }

    /// Panics if the limits are invalid, which is a bug in the caller.
    pub(super) fn assert_valid(&self) {
        if let Some(error) = self.validation_error() {
            panic!("{error}");
        }
    }
}
