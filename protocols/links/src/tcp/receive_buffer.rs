//! The receiving half of a byte stream: reassembly, pull-based delivery and the receive window.

use alloc::collections::{BTreeMap, VecDeque};

use kernel::time::{LocalTime, SimDuration};

use super::segment::{DataSegment, MSS};
use super::settings::MAX_WINDOW;

/// The position of an arriving segment in the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Position {
    /// The segment extends the stream, and there is no gap.
    InOrder,
    /// The segment fills all or part of a gap.
    FillsGap,
    /// The segment follows a gap and was buffered.
    OutOfOrder,
    /// The segment is a duplicate or exceeds the window, and was dropped.
    Unacceptable,
}

/// The bytes that were received but not yet read.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ReceiveBuffer<M> {
    capacity: u64,
    /// The first offset that has not been received (`RCV.NXT`).
    next: u64,
    /// The first offset that still occupies the buffer.
    consumed: u64,
    /// The complete messages, each with the value of `consumed` after its delivery.
    messages: VecDeque<(u64, M)>,
    out_of_order: BTreeMap<u64, DataSegment<M>>,
    /// The offsets of the latest segments that arrived after a gap.
    pub(super) sack: Option<[u64; 3]>,
    /// Whether the layer above is waiting for a message.
    is_reading: bool,
    /// The values in the latest header that was sent.
    advertised_ack: u64,
    advertised_end: u64,
    /// The start of the current measurement of the reader's speed, and `consumed` at that time.
    measured_from: (LocalTime, u64),
}

impl<M> ReceiveBuffer<M> {
    /// Creates an empty buffer of `capacity` bytes, which is ready to deliver its first message.
    pub(super) const fn new(capacity: u64, now: LocalTime) -> Self {
        ReceiveBuffer {
            capacity,
            next: 0,
            consumed: 0,
            messages: VecDeque::new(),
            out_of_order: BTreeMap::new(),
            sack: None,
            is_reading: true,
            advertised_ack: 0,
            advertised_end: capacity,
            measured_from: (now, 0),
        }
    }

    /// Enlarges the buffer to four times what the reader consumes in a round trip. The sender's
    /// window can double twice before the next measurement reaches it (Fisk and Feng 2001).
    pub(super) fn grow(&mut self, rtt: SimDuration, now: LocalTime) {
        let (since, consumed) = self.measured_from;
        let elapsed = now.since(since);
        if elapsed < rtt || elapsed == SimDuration::ZERO {
            return;
        }
        let bytes = u128::from(self.consumed.saturating_sub(consumed));
        let needed = 4 * bytes * u128::from(rtt.as_nanos()) / u128::from(elapsed.as_nanos());
        let needed = u64::try_from(needed).unwrap_or(u64::MAX).min(MAX_WINDOW);
        self.capacity = self.capacity.max(needed);
        self.measured_from = (now, self.consumed);
    }

    /// Returns the number of bytes that were received in order.
    pub(super) const fn next(&self) -> u64 {
        self.next
    }

    /// Returns whether a complete message awaits delivery.
    pub(super) fn has_messages(&self) -> bool {
        !self.messages.is_empty()
    }

    /// Adds a segment from the peer.
    pub(super) fn insert(&mut self, segment: DataSegment<M>) -> Position {
        let seq = segment.header.seq;
        let len = u64::from(segment.header.len);
        if len == 0 || seq < self.next || seq.saturating_add(len) > self.window_end() {
            return Position::Unacceptable;
        }
        if seq > self.next {
            let [_, second, third] = self.sack.unwrap_or([seq; 3]);
            self.sack = Some([second, third, seq]);
            self.out_of_order.insert(seq, segment);
            return Position::OutOfOrder;
        }
        self.append(segment);
        if self.out_of_order.is_empty() {
            return Position::InOrder;
        }
        while let Some(entry) = self.out_of_order.first_entry()
            && *entry.key() <= self.next
        {
            let segment = entry.remove();
            if segment.header.seq == self.next {
                self.append(segment);
            }
        }
        self.sack.take_if(|_| self.out_of_order.is_empty());
        Position::FillsGap
    }

    /// Adds a message that takes no space in the stream.
    pub(super) fn push_loopback(&mut self, msg: M) {
        self.messages.push_back((self.next, msg));
    }

    /// Allows the delivery of one more message.
    pub(super) fn read(&mut self) {
        self.is_reading = true;
    }

    /// Returns the next message if the reader is waiting for it. A waiting reader also consumes the
    /// start of an incomplete message, so a message can be larger than the buffer.
    pub(super) fn deliver(&mut self) -> Option<M> {
        if !self.is_reading {
            return None;
        }
        let Some((consumed, msg)) = self.messages.pop_front() else {
            self.consumed = self.next;
            return None;
        };
        self.consumed = consumed;
        self.is_reading = false;
        Some(msg)
    }

    /// Returns the acknowledgment and the end of the window for an outgoing header.
    pub(super) fn advertise(&mut self) -> (u64, u64) {
        (self.advertised_ack, self.advertised_end) = (self.next, self.window_end());
        (self.advertised_ack, self.advertised_end)
    }

    /// Returns whether an ack must not be delayed: two full segments are unacknowledged, or the
    /// peer has used half of its window and an update would at least double the remainder.
    pub(super) fn needs_ack(&self) -> bool {
        let remaining = self.advertised_end.saturating_sub(self.next);
        let available = self.window_end() - self.next;
        self.next - self.advertised_ack >= 2 * MSS
            || remaining <= self.capacity / 2 && available >= MSS.max(2 * remaining)
    }

    const fn window_end(&self) -> u64 {
        self.consumed.saturating_add(self.capacity)
    }

    /// Appends the segment at `next`. Its bytes are freed when its last message is delivered.
    fn append(&mut self, DataSegment { header, msg, rest, .. }: DataSegment<M>) {
        self.next += u64::from(header.len);
        let mut messages = msg.into_iter().chain(rest).peekable();
        while let Some(msg) = messages.next() {
            let consumed = messages.peek().map_or(self.next, |_| header.seq);
            self.messages.push_back((consumed, msg));
        }
    }
}
