//! Counters for received datagrams, frames and fragments.

use serde::{Deserialize, Serialize};

use super::RejectReason;

/// Decoder counters. Every datagram, frame and fragment has exactly one outcome; see [`Counts::violated_invariant`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Datagrams received.
    pub datagrams: u64,
    /// Datagrams with a valid tag and valid frames.
    pub opened: u64,
    /// Rejected: shorter than the minimum datagram size.
    pub too_short: u64,
    /// Rejected: longer than the maximum datagram size.
    pub too_long: u64,
    /// Rejected: wrong magic byte.
    pub bad_magic: u64,
    /// Rejected: unsupported format version.
    pub bad_version: u64,
    /// Rejected: the header names a signer, but this node has no keys.
    pub bad_flags: u64,
    /// Rejected: corrupted, forged, or from another cluster.
    pub bad_tag: u64,
    /// Rejected: valid tag, but the frames cannot be decoded.
    pub malformed: u64,
    /// Rejected: valid tag, but too many frames.
    pub too_many_frames: u64,

    /// Frames in accepted datagrams.
    pub frames: u64,
    /// Frames that held a whole message and were delivered.
    pub whole: u64,
    /// Frames that held a fragment.
    pub parts: u64,

    /// Fragments of reassembled messages.
    pub parts_joined: u64,
    /// Fragments currently buffered for incomplete messages.
    pub parts_waiting: u64,
    /// Fragments dropped as duplicates.
    pub parts_repeated: u64,
    /// Fragments dropped because their message was already reassembled.
    pub parts_late: u64,
    /// Fragments dropped because they were empty, too short for a non-final fragment, or past the end of the message.
    pub parts_misplaced: u64,
    /// Fragments dropped because their message exceeds the size limit.
    pub parts_too_large: u64,
    /// Fragments dropped because their header or total length conflicts with earlier fragments.
    pub parts_contradicting: u64,
    /// Fragments dropped because they overlap a different buffered fragment.
    pub parts_overlapping: u64,
    /// Fragments dropped because their message was evicted.
    pub parts_evicted: u64,
    /// Fragments dropped because reassembly timed out.
    pub parts_expired: u64,

    /// Messages for which reassembly started.
    pub begun: u64,
    /// Messages reassembled and delivered.
    pub joined: u64,
    /// Messages currently being reassembled.
    pub unfinished: u64,
    /// Incomplete messages evicted to make room for newer ones.
    pub evicted: u64,
    /// Incomplete messages whose reassembly timed out.
    pub expired: u64,
}

impl Counts {
    /// Returns the first accounting invariant that is violated, if any. The invariants always hold between calls to the
    /// decoder.
    #[must_use]
    pub fn violated_invariant(&self) -> Option<&'static str> {
        let rejected = [
            self.too_short,
            self.too_long,
            self.bad_magic,
            self.bad_version,
            self.bad_flags,
            self.bad_tag,
            self.malformed,
            self.too_many_frames,
        ];
        let dropped = [
            self.parts_repeated,
            self.parts_late,
            self.parts_misplaced,
            self.parts_too_large,
            self.parts_contradicting,
            self.parts_overlapping,
            self.parts_evicted,
            self.parts_expired,
        ];
        if self.datagrams != self.opened + rejected.iter().sum::<u64>() {
            Some("datagrams = opened + refused, by reason")
        } else if self.frames != self.whole + self.parts {
            Some("frames = whole + parts")
        } else if self.parts != self.parts_joined + self.parts_waiting + dropped.iter().sum::<u64>()
        {
            Some("parts = joined + waiting + dropped, by reason")
        } else if self.begun != self.joined + self.unfinished + self.evicted + self.expired {
            Some("messages begun = joined + unfinished + evicted + expired")
        } else {
            None
        }
    }

    /// Returns the number of messages delivered.
    #[must_use]
    pub fn messages(&self) -> u64 {
        self.whole + self.joined
    }

    pub(super) fn record_rejection(&mut self, reason: RejectReason) {
        *match reason {
            RejectReason::TooShort => &mut self.too_short,
            RejectReason::TooLong => &mut self.too_long,
            RejectReason::Magic => &mut self.bad_magic,
            RejectReason::Version => &mut self.bad_version,
            RejectReason::Flags => &mut self.bad_flags,
            RejectReason::Tag => &mut self.bad_tag,
            RejectReason::Malformed => &mut self.malformed,
            RejectReason::TooManyFrames => &mut self.too_many_frames,
        } += 1;
    }
}
