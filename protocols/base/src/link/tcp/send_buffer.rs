//! The sending half of a byte stream: segmentation, the peer's window, Nagle's algorithm and loss detection.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::wire;

use super::segment::{Header, MSS};

/// The size of the length prefix of a message, in bytes.
const LENGTH_PREFIX: u64 = 4;
/// The number of duplicate acks that triggers a fast retransmit.
const DUPLICATE_ACK_THRESHOLD: u32 = 3;

/// The part of a write that has not been sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct UnsentWrite<M> {
    padding: u64,
    /// The remaining bytes, including the padding.
    len: u64,
    msg: Option<M>,
}

/// An unacknowledged segment. A retransmission has the same boundaries.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SentSegment<M> {
    pub(super) seq: u64,
    pub(super) len: u16,
    pub(super) padding: u16,
    pub(super) msg: Option<M>,
    pub(super) rest: Vec<M>,
    /// The time of the only transmission, or `None` after a retransmission (Karn's algorithm).
    sent_at: Option<LocalTime>,
}

/// The consequences of an acknowledgment.
#[derive(Debug, Default)]
pub(super) struct AckOutcome {
    /// Whether new data was acknowledged.
    pub(super) is_progress: bool,
    /// The transmission time of the latest acknowledged segment, if it yields a valid RTT sample.
    pub(super) sent_at: Option<LocalTime>,
    /// Whether the first unacknowledged segment appears to be lost.
    pub(super) is_loss: bool,
}

/// The bytes that were written but are not yet acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SendBuffer<M> {
    unsent: VecDeque<UnsentWrite<M>>,
    unsent_bytes: u64,
    in_flight: VecDeque<SentSegment<M>>,
    /// The first unacknowledged offset (`SND.UNA`).
    acked: u64,
    /// The first unsent offset (`SND.NXT`).
    next: u64,
    /// The offset at which the peer's window ends.
    window_end: u64,
    /// The end of the latest segment that was not full.
    small_segment_end: u64,
    /// The value of `next` at the latest loss. An ack below it is a partial ack.
    recover: u64,
    duplicate_acks: u32,
}

impl<M: Payload> SendBuffer<M> {
    /// Creates an empty buffer whose peer has not announced a window yet.
    pub(super) const fn new() -> Self {
        SendBuffer {
            unsent: VecDeque::new(),
            unsent_bytes: 0,
            in_flight: VecDeque::new(),
            acked: 0,
            next: 0,
            window_end: 0,
            small_segment_end: 0,
            recover: 0,
            duplicate_acks: 0,
        }
    }

    /// Returns the number of unacknowledged and unsent bytes.
    pub(super) const fn len(&self) -> u64 {
        self.next - self.acked + self.unsent_bytes
    }

    /// Returns the number of bytes that have been sent.
    pub(super) const fn next(&self) -> u64 {
        self.next
    }

    /// Returns whether a segment awaits its acknowledgment.
    pub(super) const fn has_in_flight(&self) -> bool {
        self.acked < self.next
    }

    /// Extends the peer's window to the offset `end`. A window never shrinks.
    pub(super) fn open_window(&mut self, end: u64) {
        self.window_end = self.window_end.max(end);
    }

    /// Appends `padding` bytes, followed by the framed message.
    pub(super) fn write(&mut self, padding: u32, msg: Option<M>) {
        let padding = u64::from(padding);
        let framed = |msg| wire::size(msg) as u64 + LENGTH_PREFIX;
        let len = padding + msg.as_ref().map_or(0, framed);
        if len > 0 {
            self.unsent_bytes += len;
            self.unsent.push_back(UnsentWrite { padding, len, msg });
        }
    }

    /// Sends `len` bytes of padding ahead of all unsent writes.
    pub(super) fn send_handshake(&mut self, len: u16, now: LocalTime) -> SentSegment<M> {
        let mut segment = self.start_segment(len, now);
        segment.padding = len;
        self.in_flight.push_back(segment.clone());
        segment
    }

    /// Sends the next segment, if the window and Nagle's algorithm allow it.
    ///
    /// As in Linux, Nagle's algorithm delays a small segment only while another small segment is unacknowledged.
    pub(super) fn send_next(&mut self, nodelay: bool, now: LocalTime) -> Option<SentSegment<M>> {
        let len = self.unsent_bytes.min(MSS);
        let is_delayed = !nodelay && len < MSS && self.small_segment_end > self.acked;
        if len == 0 || is_delayed || self.next + len > self.window_end {
            return None;
        }
        let mut segment = self.start_segment(segment_len(len), now);
        if len < MSS {
            self.small_segment_end = self.next;
        }
        self.unsent_bytes -= len;
        let mut room = len;
        while let Some(write) = self.unsent.front_mut() {
            let taken = write.len.min(room);
            let padding = write.padding.min(taken);
            segment.padding += segment_len(padding);
            write.padding -= padding;
            write.len -= taken;
            room -= taken;
            if write.len > 0 {
                break;
            }
            let msg = self.unsent.pop_front().and_then(|write| write.msg);
            match segment.msg {
                None => segment.msg = msg,
                Some(_) => segment.rest.extend(msg),
            }
        }
        self.in_flight.push_back(segment.clone());
        Some(segment)
    }

    /// Returns the first unacknowledged segment for retransmission, and starts loss recovery.
    pub(super) fn retransmit(&mut self) -> Option<SentSegment<M>> {
        let segment = self.in_flight.front_mut()?;
        segment.sent_at = None;
        if self.recover <= self.acked {
            self.recover = self.next;
        }
        Some(segment.clone())
    }

    /// Processes the acknowledgment and the window of a segment from the peer.
    pub(super) fn on_ack(&mut self, header: &Header) -> AckOutcome {
        let is_window_update = header.window_end > self.window_end;
        self.open_window(header.window_end);
        let mut outcome = AckOutcome::default();
        let mut is_ambiguous = false;
        while let Some(segment) = self.in_flight.front()
            && self.acked + u64::from(segment.len) <= header.ack
        {
            self.acked += u64::from(segment.len);
            is_ambiguous |= segment.sent_at.is_none();
            outcome.sent_at = segment.sent_at.filter(|_| !is_ambiguous);
            outcome.is_progress = true;
            self.in_flight.pop_front();
        }
        let is_recovering = self.acked < self.recover;
        if outcome.is_progress {
            self.duplicate_acks = 0;
            outcome.is_loss = is_recovering;
        } else if header.len == 0
            && header.ack == self.acked
            && self.has_in_flight()
            && !is_window_update
            && !is_recovering
        {
            self.duplicate_acks += 1;
            outcome.is_loss = self.duplicate_acks == DUPLICATE_ACK_THRESHOLD;
        }
        outcome
    }

    /// Assigns the next `len` offsets to an empty segment.
    fn start_segment(&mut self, len: u16, now: LocalTime) -> SentSegment<M> {
        let seq = self.next;
        self.next += u64::from(len);
        SentSegment {
            seq,
            len,
            padding: 0,
            msg: None,
            rest: Vec::new(),
            sent_at: Some(now),
        }
    }
}

fn segment_len(bytes: u64) -> u16 {
    u16::try_from(bytes).expect("a segment should not exceed the MSS")
}
