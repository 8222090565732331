//! Loss detection from selective acknowledgments: RACK (RFC 8985, §6).
//!
//! A segment is lost if a later transmission has arrived and the reordering window has passed.

use alloc::collections::VecDeque;

use kernel::time::{LocalTime, SimDuration};

use super::segment::MSS;

/// The number of selectively acknowledged segments that proves a loss on a path without reordering.
const DUPLICATE_THRESHOLD: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Status {
    InFlight,
    Lost,
    Delivered,
}

/// The latest transmission of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Transmission {
    seq: u64,
    len: u64,
    /// The position among all transmissions, which can have equal times.
    order: u64,
    at: LocalTime,
    is_repeated: bool,
    status: Status,
}

/// What an acknowledgment has revealed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Delivery {
    /// The newly delivered bytes.
    pub(super) bytes: u64,
    /// An unambiguous round-trip time.
    pub(super) rtt: Option<SimDuration>,
    /// The order and the round-trip time of a first transmission that has arrived, although it
    /// counted as lost.
    pub(super) late: Option<(u64, SimDuration)>,
}

/// The state of each segment above the cumulative acknowledgment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Scoreboard {
    segments: VecDeque<Transmission>,
    /// The offsets of the segments that may be in flight, in the order of their transmissions.
    by_time: VecDeque<u64>,
    /// The offsets of the segments that may need a retransmission.
    lost: VecDeque<u64>,
    transmissions: u64,
    /// The bytes in flight.
    pub(super) pipe: u64,
    sacked: u32,
    /// The order and the round-trip time of the latest transmission that has arrived.
    latest: (u64, SimDuration),
    min_rtt: Option<SimDuration>,
    has_reordering: bool,
    /// The time at which the next segment counts as lost.
    pub(super) deadline: Option<LocalTime>,
}

impl Scoreboard {
    fn index_of(&self, seq: u64) -> Option<usize> {
        self.segments.binary_search_by_key(&seq, |it| it.seq).ok()
    }

    /// Records the transmission of a new or lost segment.
    pub(super) fn on_send(&mut self, seq: u64, len: u64, at: LocalTime) {
        self.transmissions += 1;
        let index = self.index_of(seq);
        let sent = Transmission {
            seq,
            len,
            order: self.transmissions,
            at,
            is_repeated: index.is_some(),
            status: Status::InFlight,
        };
        match index {
            Some(index) => self.segments[index] = sent,
            None => self.segments.push_back(sent),
        }
        self.by_time.push_back(seq);
        self.pipe += len;
    }

    /// Records an acknowledgment.
    pub(super) fn on_ack(&mut self, ack: u64, sack: &[u64], now: LocalTime) -> Delivery {
        let cumulative = self.segments.partition_point(|it| it.seq + it.len <= ack);
        let mut bytes = 0;
        let mut sample = None;
        let mut late = None;
        let previous = self.latest.0;
        for position in 0..cumulative + sack.len() {
            let index = position
                .checked_sub(cumulative)
                .map_or(Some(position), |it| self.index_of(sack[it]));
            let Some(segment) =
                index.map(|it| &mut self.segments[it]).filter(|it| it.status != Status::Delivered)
            else {
                continue;
            };
            let rtt = now.since(segment.at);
            if core::mem::replace(&mut segment.status, Status::Delivered) == Status::InFlight {
                self.pipe -= segment.len;
            } else if !segment.is_repeated {
                late = Some((segment.order, rtt));
            }
            bytes += segment.len;
            self.sacked += 1;
            // An acknowledgment that is too early for the retransmission belongs to the original.
            let is_spurious = segment.is_repeated && Some(rtt) < self.min_rtt;
            self.has_reordering |= is_spurious || !segment.is_repeated && segment.order < previous;
            if !is_spurious && segment.order > self.latest.0 {
                self.latest = (segment.order, rtt);
                sample = if segment.is_repeated { None } else { Some(rtt) };
            }
        }
        self.segments.drain(..cumulative).for_each(|_| self.sacked -= 1);
        self.min_rtt = self.min_rtt.into_iter().chain(sample).min();
        Delivery { bytes, rtt: sample, late }
    }

    /// Marks the segments that are overdue. Returns whether there are any.
    pub(super) fn detect_losses(
        &mut self,
        is_recovering: bool,
        srtt: SimDuration,
        now: LocalTime,
    ) -> bool {
        let (order, rtt) = self.latest;
        let reordering_window = if self.has_reordering {
            srtt
        } else if is_recovering || self.sacked >= DUPLICATE_THRESHOLD {
            SimDuration::ZERO
        } else {
            srtt / 4
        };
        let before = self.pipe;
        self.deadline = None;
        while let Some(&seq) = self.by_time.front() {
            if let Some(index) =
                self.index_of(seq).filter(|it| self.segments[*it].status == Status::InFlight)
            {
                let segment = self.segments[index];
                let deadline =
                    (segment.order < order).then(|| segment.at.after(rtt).after(reordering_window));
                if deadline.is_none_or(|it| now < it) {
                    self.deadline = deadline;
                    break;
                }
                self.mark_lost(index);
            }
            self.by_time.pop_front();
        }
        self.pipe < before
    }

    fn mark_lost(&mut self, index: usize) {
        let segment = &mut self.segments[index];
        if segment.status == Status::InFlight {
            self.pipe -= segment.len;
        }
        if segment.status != Status::Delivered {
            segment.status = Status::Lost;
            self.lost.push_back(segment.seq);
        }
    }

    /// Marks all unacknowledged segments as lost, after a retransmission timeout.
    pub(super) fn on_timeout(&mut self) {
        self.lost.clear();
        self.by_time.clear();
        self.deadline = None;
        (0..self.segments.len()).for_each(|index| self.mark_lost(index));
    }

    /// Undoes a spurious timeout. `latest` is the transmission that has revealed it.
    pub(super) fn undo_timeout(&mut self, latest: (u64, SimDuration)) {
        self.latest = latest;
        self.lost.clear();
        self.by_time.clear();
        for segment in self.segments.iter_mut().filter(|it| it.status != Status::Delivered) {
            if core::mem::replace(&mut segment.status, Status::InFlight) == Status::Lost {
                self.pipe += segment.len;
            }
            if segment.is_repeated {
                // Its acknowledgment will be for the original, and must make nothing look lost.
                segment.order = 0;
            } else {
                self.by_time.push_back(segment.seq);
            }
        }
    }

    /// Reverses the order in which the lost segments are retransmitted.
    pub(super) fn reverse_lost(&mut self) {
        self.lost.make_contiguous().reverse();
    }

    /// Returns the offsets of the segments that a timeout retransmits, with its window of one MSS.
    pub(super) fn repeatable(&self) -> impl Iterator<Item = u64> {
        let missing = self.segments.iter().filter(|segment| segment.status != Status::Delivered);
        missing.scan(0, |bytes, segment| {
            *bytes += segment.len;
            (*bytes <= MSS).then_some(segment.seq)
        })
    }

    /// Selects the last transmission as a tail loss probe (§7.3).
    pub(super) fn on_probe(&mut self) {
        if let Some(index) = self.by_time.pop_back().and_then(|seq| self.index_of(seq)) {
            self.mark_lost(index);
        }
    }

    /// Returns the position of the next segment to retransmit among the unacknowledged ones.
    pub(super) fn next_lost(&mut self) -> Option<usize> {
        loop {
            let index = self
                .index_of(*self.lost.front()?)
                .filter(|it| self.segments[*it].status == Status::Lost);
            if index.is_some() {
                return index;
            }
            self.lost.pop_front();
        }
    }
}
