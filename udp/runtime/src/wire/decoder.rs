//! Decoding of datagrams into messages.

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::frame::Frame;
use super::reassembly::{Fragment, ReassemblyTable};
use super::{
    Cluster, DATAGRAM_MAX, DATAGRAM_MIN, DecoderStats, FRAMES_MAX, HEADER, Message, Recipients,
    RejectReason, WireLimits,
};

/// Typical size in bytes of a frame with a short message. Used to estimate the number of frames in
/// a datagram.
const TYPICAL_FRAME_LEN: usize = 80;

/// A datagram decoder for one socket. It validates datagrams, reassembles fragments and delivers
/// complete messages.
#[derive(Debug)]
pub struct Decoder {
    cluster: Cluster,
    stats: DecoderStats,
    fragments: ReassemblyTable,
    /// Reusable buffer for message bodies.
    body: Vec<u8>,
}

/// A decoded frame: the message metadata, and either the whole body or one fragment.
struct DecodedFrame<'a> {
    message: Message,
    content: Content<'a>,
}

enum Content<'a> {
    Whole(&'a [u8]),
    Fragment(Fragment<'a>),
}

impl Decoder {
    /// Creates a decoder for the datagrams of `cluster`.
    ///
    /// # Panics
    /// Panics if [`WireLimits::validation_error`] reports an error.
    #[must_use]
    pub fn new(cluster: &Cluster, limits: &WireLimits) -> Decoder {
        limits.assert_valid();
        Decoder {
            cluster: cluster.clone(),
            stats: DecoderStats::default(),
            fragments: ReassemblyTable::new(*limits),
            body: Vec::new(),
        }
    }

    /// Decodes a datagram received at `now` and passes its messages to `deliver` in order. A
    /// rejected datagram delivers nothing and only updates the counters.
    ///
    /// # Errors
    /// Returns the reason if the datagram is rejected.
    pub fn decode(
        &mut self,
        datagram: &[u8],
        now: SimTime,
        deliver: impl FnMut(&Message),
    ) -> Result<(), RejectReason> {
        self.decode_between(None, datagram, now, deliver)
    }

    /// Like [`Decoder::decode`], but if the authenticated sender and receiver are given, every
    /// frame must name them. This check precedes reassembly, so that one peer cannot insert a
    /// fragment into the message of another.
    pub(crate) fn decode_between(
        &mut self,
        endpoints: Option<(NodeId, NodeId)>,
        datagram: &[u8],
        now: SimTime,
        mut deliver: impl FnMut(&Message),
    ) -> Result<(), RejectReason> {
        self.stats.datagrams += 1;
        let is_authentic = |DecodedFrame { message, .. }: &DecodedFrame<'_>| {
            endpoints
                .is_none_or(|(from, to)| message.from == from && message.to == Recipients::One(to))
        };
        let frames = self.check(datagram).and_then(decode_frames).and_then(|frames| {
            let are_authentic = frames.iter().all(is_authentic);
            are_authentic.then_some(frames).ok_or(RejectReason::WrongEndpoints)
        });
        let frames = match frames {
            Ok(frames) => frames,
            Err(reason) => {
                self.stats.record_rejection(reason);
                return Err(reason);
            }
        };
        self.stats.accepted += 1;
        self.expire(now);
        for DecodedFrame { mut message, content } in frames {
            self.stats.frames += 1;
            message.body = core::mem::take(&mut self.body);
            message.body.clear();
            let complete = match content {
                Content::Whole(body) => {
                    self.stats.whole_messages += 1;
                    message.body.extend_from_slice(body);
                    true
                }
                Content::Fragment(fragment) => {
                    self.stats.fragments += 1;
                    self.fragments.add(&mut message, fragment, now, &mut self.stats)
                }
            };
            if complete {
                deliver(&message);
            }
            self.body = message.body;
        }
        Ok(())
    }

    /// Discards incomplete messages whose reassembly has timed out. [`Decoder::decode`] also
    /// discards them, so an explicit call is needed only while the socket is idle.
    pub fn expire(&mut self, now: SimTime) {
        self.fragments.expire(now, &mut self.stats);
    }

    /// Returns the decoder's counters.
    #[must_use]
    pub fn stats(&self) -> &DecoderStats {
        &self.stats
    }

    /// Returns the memory usage of the reassembly table in bytes, including overhead. It never
    /// exceeds [`WireLimits::table_bytes_max`].
    #[must_use]
    pub fn table_bytes(&self) -> u64 {
        self.fragments.bytes()
    }

    /// Validates the length, header and tag, and returns the encoded frames.
    fn check<'a>(&self, datagram: &'a [u8]) -> Result<&'a [u8], RejectReason> {
        if datagram.len() < DATAGRAM_MIN {
            return Err(RejectReason::TooShort);
        }
        if datagram.len() > DATAGRAM_MAX {
            return Err(RejectReason::TooLong);
        }
        if datagram[0] != HEADER[0] {
            return Err(RejectReason::BadMagic);
        }
        if !datagram.starts_with(&HEADER) {
            return Err(RejectReason::BadVersion);
        }
        let bytes = self.cluster.verify(datagram).ok_or(RejectReason::BadTag)?;
        Ok(&bytes[HEADER.len()..])
    }
}

/// Decodes all frames up front, so that one malformed frame rejects the whole datagram.
fn decode_frames(mut bytes: &[u8]) -> Result<Vec<DecodedFrame<'_>>, RejectReason> {
    // A datagram usually holds either one frame or many short ones.
    let mut frames = Vec::with_capacity(FRAMES_MAX.min(bytes.len() / TYPICAL_FRAME_LEN + 1));
    while !bytes.is_empty() {
        if frames.len() == FRAMES_MAX {
            return Err(RejectReason::TooManyFrames);
        }
        let (frame, rest) = Frame::decode(bytes).ok_or(RejectReason::Malformed)?;
        let (header, content) = match frame {
            Frame::Whole { header, body } => (header, Content::Whole(body)),
            Frame::Fragment { header, total, offset, bytes } => {
                let fragment = Fragment { total, offset, bytes };
                (header, Content::Fragment(fragment))
            }
        };
        let message = header.to_message().ok_or(RejectReason::Malformed)?;
        frames.push(DecodedFrame { message, content });
        bytes = rest;
    }
    Ok(frames)
}
