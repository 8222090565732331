//! Encoding of messages into datagrams.

use super::frame::{Frame, FrameHeader};
use super::{
    Cluster, DATAGRAM_MAX, FRAGMENT_MIN, FRAMES_MAX, HEADER, Message, TAG_LEN, WireLimits,
};

/// A datagram encoder for one destination. It batches small messages into one datagram and
/// fragments large ones.
///
/// Call [`Encoder::flush`] before switching to another destination. The only allocation is the
/// receiver list, which grows to fit the largest group.
#[derive(Clone, Debug)]
pub struct Encoder {
    cluster: Cluster,
    message_bytes_max: usize,
    buffer: [u8; DATAGRAM_MAX],
    /// Number of bytes used in the buffer, including the header.
    end: usize,
    /// Offset of the tag in a datagram of maximum size.
    frames_end: usize,
    frames: usize,
    receivers: Vec<u8>,
}

/// The reason why a message is too large to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooLarge {
    /// The body exceeds the configured limit.
    #[error("the message is too long to be sent")]
    Body,
    /// The encoded receiver list is too long. The limit is about 500 receivers, or up to 4,096 if
    /// their ids are consecutive.
    #[error("the list of receivers is too long for a datagram")]
    Receivers,
}

impl Encoder {
    /// Creates an encoder for the datagrams of `cluster`.
    ///
    /// # Panics
    /// Panics if [`WireLimits::validation_error`] reports an error.
    #[must_use]
    pub fn new(cluster: &Cluster, limits: &WireLimits) -> Encoder {
        limits.assert_valid();
        let mut buffer = [0; DATAGRAM_MAX];
        buffer[..HEADER.len()].copy_from_slice(&HEADER);
        Encoder {
            cluster: cluster.clone(),
            message_bytes_max: limits.message_bytes_max as usize,
            buffer,
            end: HEADER.len(),
            frames_end: DATAGRAM_MAX - TAG_LEN,
            frames: 0,
            receivers: Vec::new(),
        }
    }

    /// Reduces the maximum datagram size by `bytes`, to leave room for encryption.
    pub(crate) const fn reserve(&mut self, bytes: usize) {
        self.frames_end -= bytes;
    }

    /// Adds a message and passes any full datagrams to `sink`. The last datagram stays buffered
    /// until it fills up or [`Encoder::flush`] is called. A rejected message leaves the encoder
    /// unchanged.
    ///
    /// # Errors
    /// Returns [`TooLarge`] if the body or the receiver list exceeds its limit.
    ///
    /// # Panics
    /// Panics if the receiver list is empty or not in ascending order.
    pub fn push(&mut self, message: &Message, mut sink: impl FnMut(&[u8])) -> Result<(), TooLarge> {
        if message.body.len() > self.message_bytes_max {
            return Err(TooLarge::Body);
        }
        // Move the list out of `self` while the frame header borrows it.
        let mut receivers = core::mem::take(&mut self.receivers);
        let result = match FrameHeader::from_message(message, &mut receivers) {
            Some(header) => {
                self.write_frames(header, &message.body, &mut sink);
                Ok(())
            }
            None => Err(TooLarge::Receivers),
        };
        self.receivers = receivers;
        result
    }

    /// Passes the partially filled datagram, if any, to `sink`.
    pub fn flush(&mut self, mut sink: impl FnMut(&[u8])) {
        if self.frames == 0 {
            return;
        }
        let tag = self.cluster.tag(&self.buffer[..self.end]);
        let end = self.end + TAG_LEN;
        self.buffer[self.end..end].copy_from_slice(&tag);
        sink(&self.buffer[..end]);
        self.end = HEADER.len();
        self.frames = 0;
    }

    fn write_frames(&mut self, header: FrameHeader<'_>, body: &[u8], sink: &mut impl FnMut(&[u8])) {
        let whole = Frame::Whole { header, body };
        if self.try_add_frame(&whole) {
            return;
        }
        self.flush(&mut *sink);
        if self.try_add_frame(&whole) {
            return;
        }
        let to_u32 = |length: usize| {
            u32::try_from(length).expect("a body of at most 1 MiB should fit in a u32")
        };
        let total = to_u32(body.len());
        let mut offset = 0;
        while offset < body.len() {
            self.flush(&mut *sink);
            let fragment = |bytes| Frame::Fragment { header, total, offset: to_u32(offset), bytes };
            // Reserve a second byte for the fragment's varint length prefix.
            let available = self.frames_end - self.end - fragment(&[]).size() - 1;
            assert!(
                available >= FRAGMENT_MIN,
                "the frame header should leave room for a fragment of minimum size"
            );
            let end = body.len().min(offset + available);
            let added = self.try_add_frame(&fragment(&body[offset..end]));
            assert!(added, "the fragment should fit in the remaining space");
            offset = end;
        }
    }

    /// Adds a frame to the datagram if it fits.
    fn try_add_frame(&mut self, frame: &Frame<'_>) -> bool {
        if self.frames == FRAMES_MAX {
            return false;
        }
        let Some(length) = frame.write(&mut self.buffer[self.end..self.frames_end]) else {
            return false;
        };
        self.end += length;
        self.frames += 1;
        true
    }
}
