//! The retransmission timer of one connection.

use kernel::time::{LocalTime, SimDuration};

use crate::arq::{RttEstimator, with_jitter};

/// The retransmission timeout (RTO) before the first RTT sample.
const INITIAL_RTO: SimDuration = SimDuration::from_secs(1);
/// The time that is added to the RTT estimate, so that a delayed ack does not cause a
/// retransmission.
const RTO_MARGIN: SimDuration = SimDuration::from_millis(200);
const MAX_RTO: SimDuration = SimDuration::from_secs(120);

/// The deadline for retransmitting a SYN, a SYN-ACK, data or a FIN, or for sending a zero-window
/// probe.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct RetransmissionTimer {
    pub(super) rtt: RttEstimator,
    /// The time of the next timeout, or `None` if the timer is stopped.
    pub(super) deadline: Option<LocalTime>,
    /// The number of times that the RTO has doubled.
    pub(super) backoffs: u32,
    /// The start of the period that counts toward the user timeout.
    pub(super) waiting_since: Option<LocalTime>,
}

impl RetransmissionTimer {
    /// Starts or restarts the timer and the user timeout.
    pub(super) fn start(&mut self, now: LocalTime) {
        self.deadline = Some(now.after(self.rto()));
        self.waiting_since = Some(now);
    }

    /// Stops the timer and the user timeout.
    pub(super) fn stop(&mut self) {
        self.deadline = None;
        self.waiting_since = None;
    }

    /// Restarts the timer with twice the RTO. Like a timer of Linux, it can be a tenth late, which
    /// keeps it from staying in step with a periodic outage.
    pub(super) fn back_off(&mut self, now: LocalTime, jitter: u32) {
        self.backoffs = self.backoffs.saturating_add(1);
        self.deadline = Some(now.after(with_jitter(self.rto(), jitter)));
        self.waiting_since.get_or_insert(now);
    }

    /// Stops the timer after the TCP handshake, which yields an RTT sample unless it timed out.
    pub(super) fn finish_handshake(&mut self, now: LocalTime) {
        if let (0, Some(sent_at)) = (self.backoffs, self.waiting_since) {
            self.rtt.add_sample(now.since(sent_at));
        }
        self.backoffs = 0;
        self.stop();
    }

    /// Returns the time at which the connection fails unless the peer responds.
    pub(super) fn expiry(&self, user_timeout: SimDuration) -> Option<LocalTime> {
        Some(self.waiting_since?.after(user_timeout))
    }

    /// Returns the current retransmission timeout.
    pub(super) fn rto(&self) -> SimDuration {
        let rto = if self.rtt.has_sample() {
            self.rtt.rto().saturating_add(RTO_MARGIN)
        } else {
            INITIAL_RTO
        };
        rto.saturating_mul(1 << self.backoffs.min(16)).min(MAX_RTO)
    }
}
