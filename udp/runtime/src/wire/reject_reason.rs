//! The errors of decoding a datagram.

/// The reason why a datagram was rejected. The checks run in the order of the variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RejectReason {
    /// Shorter than the minimum datagram size.
    #[error("datagram too short")]
    TooShort,
    /// Longer than [`DATAGRAM_MAX`](super::DATAGRAM_MAX).
    #[error("datagram too long")]
    TooLong,
    /// The first byte is not the magic byte.
    #[error("not a Stormglass datagram")]
    BadMagic,
    /// Unsupported format version.
    #[error("unsupported wire format version")]
    BadVersion,
    /// Corrupted, forged, or from another cluster.
    #[error("corrupted, forged, or from another cluster")]
    BadTag,
    /// The tag is valid, but the frames cannot be decoded.
    #[error("malformed frames")]
    Malformed,
    /// The tag is valid, but there are more than [`FRAMES_MAX`](super::FRAMES_MAX) frames.
    #[error("too many frames")]
    TooManyFrames,
    /// A frame names a sender or a receiver other than those of the encrypted session.
    #[error("wrong sender or receiver for this session")]
    WrongEndpoints,
}
