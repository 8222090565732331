//! Counters for received datagrams, frames and fragments.

use serde::{Deserialize, Serialize};

use super::RejectReason;

/// Decoder counters. Every datagram, frame and fragment has exactly one outcome; see
/// [`DecoderStats::violated_invariant`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecoderStats {
    /// Datagrams received.
    pub datagrams: u64,
    /// Datagrams with a valid tag and valid frames.
    pub accepted: u64,
    /// Rejected: shorter than the minimum datagram size.
    pub too_short: u64,
    /// Rejected: longer than the maximum datagram size.
    pub too_long: u64,
    /// Rejected: wrong magic byte.
    pub bad_magic: u64,
    /// Rejected: unsupported format version.
    pub bad_version: u64,
    /// Rejected: corrupted, forged, or from another cluster.
    pub bad_tag: u64,
    /// Rejected: valid tag, but the frames cannot be decoded.
    pub malformed: u64,
    /// Rejected: valid tag, but too many frames.
    pub too_many_frames: u64,
    /// Rejected: a frame names a sender or a receiver other than those of the encrypted session.
    pub wrong_endpoints: u64,

    /// Frames in accepted datagrams.
    pub frames: u64,
    /// Frames that held a whole message and were delivered.
    pub whole_messages: u64,
    /// Frames that held a fragment.
    pub fragments: u64,

    /// Fragments of reassembled messages.
    pub fragments_reassembled: u64,
    /// Fragments currently buffered for incomplete messages.
    pub fragments_buffered: u64,
    /// Fragments dropped as duplicates.
    pub fragments_duplicate: u64,
    /// Fragments dropped because their message was already reassembled.
    pub fragments_late: u64,
    /// Fragments dropped because they were empty, too short for a non-final fragment, or past the
    /// end of the message.
    pub fragments_invalid: u64,
    /// Fragments dropped because their message exceeds the size limit.
    pub fragments_too_large: u64,
    /// Fragments dropped because their header or total length conflicts with earlier fragments.
    pub fragments_conflicting: u64,
    /// Fragments dropped because they overlap a different buffered fragment.
    pub fragments_overlapping: u64,
    /// Fragments dropped because their message was evicted.
    pub fragments_evicted: u64,
    /// Fragments dropped because reassembly timed out.
    pub fragments_expired: u64,

    /// Messages for which reassembly started.
    pub reassemblies_started: u64,
    /// Messages reassembled and delivered.
    pub reassembled: u64,
    /// Messages currently being reassembled.
    pub incomplete: u64,
    /// Incomplete messages evicted to make room for newer ones.
    pub evicted: u64,
    /// Incomplete messages whose reassembly timed out.
    pub expired: u64,
}

impl DecoderStats {
    /// Returns the first accounting invariant that is violated, if any. The invariants always hold
    /// between calls to the decoder.
    #[must_use]
    pub fn violated_invariant(&self) -> Option<&'static str> {
        let rejected = [
            self.too_short,
            self.too_long,
            self.bad_magic,
            self.bad_version,
            self.bad_tag,
            self.malformed,
            self.too_many_frames,
            self.wrong_endpoints,
        ];
        let dropped = [
            self.fragments_duplicate,
            self.fragments_late,
            self.fragments_invalid,
            self.fragments_too_large,
            self.fragments_conflicting,
            self.fragments_overlapping,
            self.fragments_evicted,
            self.fragments_expired,
        ];
        if self.datagrams != self.accepted + rejected.iter().sum::<u64>() {
            Some("datagrams = accepted + rejected")
        } else if self.frames != self.whole_messages + self.fragments {
            Some("frames = whole messages + fragments")
        } else if self.fragments
            != self.fragments_reassembled + self.fragments_buffered + dropped.iter().sum::<u64>()
        {
            Some("fragments = reassembled + buffered + dropped")
        } else if self.reassemblies_started
            != self.reassembled + self.incomplete + self.evicted + self.expired
        {
            Some("reassemblies started = reassembled + incomplete + evicted + expired")
        } else {
            None
        }
    }

    /// Returns the number of messages delivered.
    #[must_use]
    pub fn messages(&self) -> u64 {
        self.whole_messages + self.reassembled
    }

    pub(super) fn record_rejection(&mut self, reason: RejectReason) {
        *match reason {
            RejectReason::TooShort => &mut self.too_short,
            RejectReason::TooLong => &mut self.too_long,
            RejectReason::BadMagic => &mut self.bad_magic,
            RejectReason::BadVersion => &mut self.bad_version,
            RejectReason::BadTag => &mut self.bad_tag,
            RejectReason::Malformed => &mut self.malformed,
            RejectReason::TooManyFrames => &mut self.too_many_frames,
            RejectReason::WrongEndpoints => &mut self.wrong_endpoints,
        } += 1;
    }
}
