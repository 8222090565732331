//! The sending half of a byte stream: segmentation, the peer's window, Nagle's algorithm and loss
//! recovery.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use kernel::canonical::SentEarlier;
use kernel::prelude::*;
use kernel::wire;

use super::congestion::Reno;
use super::scoreboard::{Delivery, Scoreboard};
use super::segment::{Header, MSS};

/// The size of the length prefix of a message, in bytes.
const LENGTH_PREFIX: u64 = 4;
/// The part of a write that has not been sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct UnsentWrite<M> {
    padding: u64,
    /// The remaining bytes, including the padding.
    len: u64,
    /// The bytes of the message that have been sent.
    sent: SentEarlier,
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
    pub(super) sent_earlier: SentEarlier,
}

/// The consequences of an acknowledgment.
#[derive(Debug, Default)]
pub(super) struct AckOutcome {
    /// Whether new data was acknowledged.
    pub(super) is_progress: bool,
    /// A sample of the round-trip time.
    pub(super) rtt: Option<SimDuration>,
}

/// A retransmission timeout that may be spurious (F-RTO, RFC 5682).
///
/// The first ack after it may be for the retransmission. The sender then repeats the last segments
/// instead of the next ones. If the second ack is for a next one, that was only late.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Timeout {
    /// The values from before the timeout.
    reno: Reno,
    recover: u64,
    has_first_ack: bool,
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
    /// The value of `next` at the latest loss. Recovery lasts until it is acknowledged.
    recover: u64,
    pub(super) scoreboard: Scoreboard,
    timeout: Option<Timeout>,
    pub(super) reno: Reno,
    /// The value of `next` when `cwnd` last delayed a segment. An unused window does not grow (RFC
    /// 2861).
    limited_until: u64,
    /// Whether the next retransmission may exceed `cwnd`.
    is_urgent: bool,
    pub(super) last_sent: LocalTime,
}

impl<M: Payload> SendBuffer<M> {
    /// Creates an empty buffer whose peer has not announced a window yet.
    pub(super) fn new() -> Self {
        SendBuffer {
            unsent: VecDeque::new(),
            unsent_bytes: 0,
            in_flight: VecDeque::new(),
            acked: 0,
            next: 0,
            window_end: 0,
            small_segment_end: 0,
            recover: 0,
            timeout: None,
            scoreboard: Scoreboard::default(),
            reno: Reno::INITIAL,
            limited_until: 0,
            is_urgent: false,
            last_sent: LocalTime::default(),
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
            self.unsent.push_back(UnsentWrite { padding, len, sent: SentEarlier(0), msg });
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
    /// As in Linux, Nagle's algorithm delays a small segment only while another small segment is
    /// unacknowledged.
    pub(super) fn send_next(&mut self, nodelay: bool, now: LocalTime) -> Option<SentSegment<M>> {
        let len = self.unsent_bytes.min(MSS);
        let is_delayed = !nodelay && len < MSS && self.small_segment_end > self.acked;
        if len == 0
            || is_delayed
            || self.next + len > self.window_end
            || self.scoreboard.next_lost().is_some()
            || !self.fits_cwnd(len)
        {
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
                let part = segment_len(taken - padding);
                segment.padding += part;
                write.sent.0 = write.sent.0.saturating_add(part.into());
                break;
            }
            segment.sent_earlier.0 += write.sent.0;
            let msg = self.unsent.pop_front().and_then(|write| write.msg);
            match segment.msg {
                None => segment.msg = msg,
                Some(_) => segment.rest.extend(msg),
            }
        }
        self.in_flight.push_back(segment.clone());
        Some(segment)
    }

    /// Returns whether all earlier segments are acknowledged.
    pub(super) const fn is_first(&self, segment: &SentSegment<M>) -> bool {
        segment.seq == self.acked
    }

    fn fits_cwnd(&mut self, len: u64) -> bool {
        let fits = self.scoreboard.pipe + len <= self.reno.cwnd;
        if !fits {
            self.limited_until = self.next;
        }
        fits
    }

    /// Returns whether the peer's window, and not its reader or the network, delays the data.
    pub(super) const fn fills_window(&self) -> bool {
        self.unsent_bytes > MSS
            && self.next + MSS > self.window_end
            && self.scoreboard.pipe > 2 * MSS
    }

    /// Returns whether a tail loss probe is useful. For a single segment, it would have to wait for
    /// a delayed ack.
    pub(super) fn can_probe(&self) -> bool {
        self.scoreboard.pipe >= 2 * MSS && self.acked >= self.recover
    }

    /// Returns the next lost segment, if the congestion window allows it.
    pub(super) fn retransmit(&mut self, now: LocalTime) -> Option<SentSegment<M>> {
        let index = self.scoreboard.next_lost()?;
        let SentSegment { seq, len, .. } = self.in_flight[index];
        (core::mem::take(&mut self.is_urgent) || self.fits_cwnd(len.into())).then(|| {
            self.scoreboard.on_send(seq, len.into(), now);
            self.in_flight[index].clone()
        })
    }

    /// Processes the acknowledgments and the window of a segment from the peer.
    pub(super) fn on_ack(&mut self, header: &Header, now: LocalTime) -> AckOutcome {
        self.open_window(header.window_end);
        let delivery =
            self.scoreboard.on_ack(header.ack, header.sack.as_slice().as_flattened(), now);
        let before = self.acked;
        while let Some(segment) = self.in_flight.front()
            && self.acked + u64::from(segment.len) <= header.ack
        {
            self.acked += u64::from(segment.len);
            self.in_flight.pop_front();
        }
        if before < self.limited_until && (before >= self.recover || self.reno.is_slow_start()) {
            self.reno.on_ack(delivery.bytes);
        }
        let is_progress = self.acked > before;
        let late_rtt = self.examine_timeout(delivery, is_progress);
        AckOutcome { is_progress, rtt: late_rtt.or(delivery.rtt) }
    }

    /// Returns whether the latest timeout may still turn out to be spurious.
    pub(super) const fn may_undo_timeout(&self) -> bool {
        self.timeout.is_some()
    }

    /// Undoes a timeout that an ack shows to be spurious, and then returns the round-trip time.
    fn examine_timeout(&mut self, delivery: Delivery, is_progress: bool) -> Option<SimDuration> {
        let has_in_flight = self.has_in_flight();
        let timeout = self.timeout.as_mut().filter(|_| delivery.bytes > 0)?;
        if !timeout.has_first_ack && has_in_flight {
            if is_progress {
                timeout.has_first_ack = true;
                self.scoreboard.reverse_lost();
            }
            return None;
        }
        let Timeout { reno, recover, .. } = self.timeout.take()?;
        let Some(late @ (_, rtt)) = delivery.late else {
            self.scoreboard.reverse_lost();
            return None;
        };
        self.reno = reno;
        self.recover = recover;
        self.scoreboard.undo_timeout(late);
        Some(rtt)
    }

    /// Starts fast recovery if a segment is lost. Returns whether the smaller window delays any
    /// data.
    pub(super) fn detect_losses(&mut self, srtt: SimDuration, now: LocalTime) -> bool {
        let is_recovering = self.acked < self.recover;
        let starts = self.scoreboard.detect_losses(is_recovering, srtt, now) && !is_recovering;
        if starts {
            self.reno.on_loss();
            self.recover = self.next;
            self.is_urgent = true;
        }
        starts && self.unsent_bytes > 0
    }

    /// Returns to slow start after a retransmission timeout.
    pub(super) fn on_timeout(&mut self) {
        if self.acked >= self.recover {
            let reno = self.reno.clone();
            self.timeout = Some(Timeout { reno, recover: self.recover, has_first_ack: false });
            self.reno.on_loss();
        } else if let Some(timeout) = &mut self.timeout {
            timeout.has_first_ack = false;
        }
        self.reno.cwnd = MSS;
        self.recover = self.next;
        self.scoreboard.on_timeout();
    }

    /// Assigns the next `len` offsets to an empty segment.
    fn start_segment(&mut self, len: u16, now: LocalTime) -> SentSegment<M> {
        let seq = self.next;
        self.next += u64::from(len);
        self.last_sent = now;
        self.scoreboard.on_send(seq, len.into(), now);
        SentSegment {
            seq,
            len,
            padding: 0,
            msg: None,
            rest: Vec::new(),
            sent_earlier: SentEarlier(0),
        }
    }
}

fn segment_len(bytes: u64) -> u16 {
    u16::try_from(bytes).expect("a segment should not exceed the MSS")
}
