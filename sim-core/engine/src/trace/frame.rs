//! Checksummed frames, the unit in which trace files and UDP recordings are written and read.
//!
//! ```text
//! body length      u32, little-endian
//! length checksum  checksum of the length field, so that corruption is not mistaken for truncation
//! body checksum    checksum of the body
//! body
//! ```

use std::io::{self, Read};

/// Length in bytes of the prefix before the body.
const PREFIX_LEN: usize = 12;

/// The parameters of the frames in one type of file.
#[derive(Clone, Copy, Debug)]
pub struct FrameFormat {
    /// The checksum function. The caller supplies it, so that this crate does not depend on an
    /// implementation.
    pub checksum: fn(&[u8]) -> u32,
    /// Maximum body length in bytes.
    pub body_max: u32,
}

/// The result of reading a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameRead {
    /// A complete frame of this many bytes, including the prefix. The body is in the buffer.
    Complete(u64),
    /// End of file at a frame boundary.
    Eof,
    /// End of file in the middle of a frame.
    Truncated,
    /// The frame failed a length or checksum check.
    Corrupted(&'static str),
}

impl FrameFormat {
    /// Starts a frame in `buffer`. Append the body, then call [`FrameFormat::seal`].
    pub fn begin(&self, buffer: &mut Vec<u8>) {
        buffer.clear();
        buffer.extend([0; PREFIX_LEN]);
    }

    /// Fills in the length and the checksums of a frame that [`FrameFormat::begin`] started.
    ///
    /// # Errors
    /// Fails if the body exceeds the maximum length that readers accept.
    pub fn seal(&self, frame: &mut [u8]) -> io::Result<()> {
        let (prefix, body) = frame.split_at_mut(PREFIX_LEN);
        let length = u32::try_from(body.len()).ok();
        let Some(length) = length.filter(|length| *length <= self.body_max) else {
            let text = format!("the trace frame exceeds {} MiB", self.body_max >> 20);
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        };
        let length = length.to_le_bytes();
        prefix[..4].copy_from_slice(&length);
        prefix[4..8].copy_from_slice(&(self.checksum)(&length).to_le_bytes());
        prefix[8..].copy_from_slice(&(self.checksum)(body).to_le_bytes());
        Ok(())
    }

    /// Reads the body of the next frame into `buffer`. Memory use is bounded by the bytes actually
    /// read, not by the declared length.
    ///
    /// # Errors
    /// Returns any error from `reader`.
    pub fn read(&self, reader: &mut impl Read, buffer: &mut Vec<u8>) -> io::Result<FrameRead> {
        buffer.clear();
        reader.take(PREFIX_LEN as u64).read_to_end(buffer)?;
        let (length, length_checksum, body_checksum) = match buffer.as_chunks() {
            (&[length, first, second], _) => (length, first, second),
            ([], []) => return Ok(FrameRead::Eof),
            _ => return Ok(FrameRead::Truncated),
        };
        if (self.checksum)(&length) != u32::from_le_bytes(length_checksum) {
            return Ok(FrameRead::Corrupted("frame length checksum mismatch"));
        }
        let length = u32::from_le_bytes(length);
        if length > self.body_max {
            return Ok(FrameRead::Corrupted("the frame exceeds the maximum length"));
        }
        buffer.clear();
        reader.take(u64::from(length)).read_to_end(buffer)?;
        if buffer.len() < length as usize {
            return Ok(FrameRead::Truncated);
        }
        if (self.checksum)(buffer) != u32::from_le_bytes(body_checksum) {
            return Ok(FrameRead::Corrupted("frame body checksum mismatch"));
        }
        Ok(FrameRead::Complete(PREFIX_LEN as u64 + u64::from(length)))
    }
}
