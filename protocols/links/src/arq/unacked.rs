//! An entry of a send window.

use kernel::time::{LocalTime, SimDuration};

/// A deadline that never passes.
pub(crate) const NEVER: LocalTime = LocalTime::from_nanos(i64::MAX);

/// A message or a segment that has been sent but not yet acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Unacked<M> {
    pub(super) unit: M,
    /// The attempt number of the latest transmission, starting at 0.
    pub(super) attempt: u32,
    /// The number of times that the timeout has doubled.
    pub(super) backoffs: u8,
    /// The time at which the first transmission left this host.
    pub(super) first_sent_at: LocalTime,
    /// The time at which the latest transmission left or will leave this host.
    pub(super) last_sent_at: LocalTime,
    /// The retransmission timeout of the latest transmission.
    pub(super) timeout: SimDuration,
    /// The retransmission deadline. With congestion control, acks for other messages can extend it.
    /// The deadline is outdated while the message waits for its turn as a [probe](super::probes).
    pub(super) deadline: LocalTime,
    pub(super) status: Status,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub(super) enum Status {
    InFlight,
    /// The latest transmission counts as lost, and the congestion window has no space to repeat it.
    Lost,
    /// The message holds its sequence number while its segments are sent.
    Segmented,
}

impl<M> Unacked<M> {
    pub(super) const fn segmented(unit: M) -> Self {
        Unacked {
            unit,
            attempt: 0,
            backoffs: 0,
            first_sent_at: NEVER,
            last_sent_at: NEVER,
            timeout: SimDuration::ZERO,
            deadline: NEVER,
            status: Status::Segmented,
        }
    }

    /// Returns the time of a transmission. Only those of the first and the latest one are stored.
    pub(super) fn sent_at(&self, attempt: u32) -> Option<LocalTime> {
        match attempt {
            0 => Some(self.first_sent_at),
            _ => (attempt == self.attempt).then_some(self.last_sent_at),
        }
    }

    pub(super) fn is_in_flight(&self) -> bool {
        self.status == Status::InFlight
    }
}
