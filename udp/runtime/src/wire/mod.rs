//! The datagram format: batching, fragmentation and integrity tags for protocol messages.
//!
//! Version 1 of the format has a 4-byte header (the magic byte `0x6D` and a 3-byte version), one or
//! more postcard-encoded frames, and a 16-byte tag over all preceding bytes. A frame holds a whole
//! message or one fragment. A datagram never exceeds [`DATAGRAM_MAX`], so IP does not fragment it
//! on any path that supports IPv6.
//!
//! Like the underlying network, this module provides fair-loss delivery. It does not acknowledge or
//! retransmit, so a message may be lost, duplicated or reordered. The tag prevents corrupted
//! messages from being delivered, and a fragmented message is delivered completely or not at all.
//! The module uses no sockets or clocks: the caller supplies the current time.

mod cluster;
mod decoder;
mod encoder;
mod frame;
mod limits;
mod message;
mod reassembly;
mod reject_reason;
mod stats;
#[cfg(test)]
mod tests;

pub use cluster::{Cluster, TAG_LEN, Tag};
pub use decoder::Decoder;
pub use encoder::{Encoder, TooLarge};
pub use limits::WireLimits;
pub use message::{Message, Recipients};
pub use reject_reason::RejectReason;
pub use stats::DecoderStats;

/// Maximum datagram size, in bytes of UDP payload.
pub const DATAGRAM_MAX: usize = engine::sim::DEFAULT_MTU as usize;

/// Minimum datagram size: a header, one byte and a tag.
pub const DATAGRAM_MIN: usize = HEADER.len() + 1 + TAG_LEN;

/// Maximum number of frames in a datagram.
pub const FRAMES_MAX: usize = 64;

/// Minimum size in bytes of every fragment except the last. This bounds the number of fragments per
/// message.
pub const FRAGMENT_MIN: usize = 512;

/// The header of a datagram: the magic byte and the little-endian version.
///
/// The magic byte is outside the first-byte ranges that demultiplex STUN, DTLS, TURN and RTP on a
/// shared socket (RFC 9443).
const HEADER: [u8; 4] = [0x6D, 1, 0, 0];
