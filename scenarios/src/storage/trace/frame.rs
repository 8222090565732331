//! Checksummed frames, the unit in which trace files are written and read.
//!
//! ```text
//! body length      u32, little-endian
//! length checksum  CRC-32 of the length field, so that corruption is not mistaken for truncation
//! body checksum    CRC-32 of the body
//! body             one kind byte, followed by the postcard-encoded payload
//! ```

use std::io::{self, Read};

/// Length in bytes of the prefix before the body.
const PREFIX_LEN: usize = 12;

/// Frame kinds.
pub(super) const HEADER: u8 = 0;
pub(super) const CHUNK: u8 = 1;
pub(super) const FOOTER: u8 = 2;

/// Maximum body length in bytes. A typical chunk needs about a fifth of this. The limit must be large enough for a
/// header that lists all faults.
const BODY_MAX: usize = 4 << 20;

/// Starts a frame of the given kind in `buffer`. Append the body, then call [`seal`].
pub(super) fn begin(buffer: &mut Vec<u8>, kind: u8) {
    buffer.clear();
    buffer.extend([0; PREFIX_LEN]);
    buffer.push(kind);
}

/// Fills in the length and the checksums.
///
/// # Errors
/// Fails if the body exceeds the maximum length that readers accept.
pub(super) fn seal(frame: &mut [u8]) -> io::Result<()> {
    let (prefix, body) = frame.split_at_mut(PREFIX_LEN);
    let length = u32::try_from(body.len()).ok();
    let Some(length) = length.filter(|_| body.len() <= BODY_MAX) else {
        let text = "the trace frame exceeds 4 MiB";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
    };
    let length = length.to_le_bytes();
    prefix[..4].copy_from_slice(&length);
    prefix[4..8].copy_from_slice(&crc32fast::hash(&length).to_le_bytes());
    prefix[8..].copy_from_slice(&crc32fast::hash(body).to_le_bytes());
    Ok(())
}

/// The result of reading a frame.
pub(super) enum FrameRead {
    /// A complete frame of this many bytes, including the prefix. The body is in the buffer.
    Complete(u64),
    /// End of file at a frame boundary.
    Eof,
    /// End of file in the middle of a frame.
    Truncated,
    /// The frame failed a length or checksum check.
    Corrupted(&'static str),
}

/// Reads the body of the next frame into `buffer`. Memory use is bounded by the bytes actually read, not by the
/// declared length.
pub(super) fn read_frame(reader: &mut impl Read, buffer: &mut Vec<u8>) -> io::Result<FrameRead> {
    buffer.clear();
    reader
        .by_ref()
        .take(PREFIX_LEN as u64)
        .read_to_end(buffer)?;
    if buffer.len() < PREFIX_LEN {
        return Ok(if buffer.is_empty() {
            FrameRead::Eof
        } else {
            FrameRead::Truncated
        });
    }
    let word = |offset: usize| {
        [
            buffer[offset],
            buffer[offset + 1],
            buffer[offset + 2],
            buffer[offset + 3],
        ]
    };
    let (length, checksum) = (word(0), u32::from_le_bytes(word(8)));
    if crc32fast::hash(&length) != u32::from_le_bytes(word(4)) {
        return Ok(FrameRead::Corrupted("frame length checksum mismatch"));
    }
    let length = u32::from_le_bytes(length);
    if length as usize > BODY_MAX {
        return Ok(FrameRead::Corrupted("the frame exceeds the maximum length"));
    }
    buffer.clear();
    reader
        .by_ref()
        .take(u64::from(length))
        .read_to_end(buffer)?;
    if buffer.len() < length as usize {
        return Ok(FrameRead::Truncated);
    }
    if crc32fast::hash(buffer) != checksum {
        return Ok(FrameRead::Corrupted("frame body checksum mismatch"));
    }
    Ok(FrameRead::Complete(PREFIX_LEN as u64 + u64::from(length)))
}
