//! Congestion control: limits the number of messages in flight to the capacity of the network.
//!
//! The congestion window follows Jacobson 1988 (*Congestion Avoidance and Control*): slow start,
//! then additive increase and multiplicative decrease (AIMD). Loss detection is time based, as in
//! RACK (RFC 8985).
//!
//! Retransmitting only because acks are slow increases queueing delay, and can cause congestion
//! collapse. While acks keep arriving, the sender therefore retransmits a message only if a later
//! message has been acknowledged. After a retransmission timeout, the window restarts at one
//! message. If the next ack is for a transmission from before the timeout, the timeout was spurious
//! and is undone. As in QUIC (RFC 9002, section 6.2), a late ack thus never reduces the window.

use kernel::time::{LocalTime, SimDuration};

/// The algorithm that limits the number of messages in flight to one receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum CongestionControl {
    /// No congestion control. Only the receive window limits the sender.
    #[default]
    Disabled,
    /// A congestion window with slow start, additive increase and multiplicative decrease (Jacobson
    /// 1988).
    Aimd,
}

/// The initial congestion window, in messages (RFC 6928).
const INITIAL_CWND: u32 = 10;

/// The congestion control state for one receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct CongestionState {
    /// The congestion window: the maximum number of messages in flight.
    cwnd: u32,
    /// The size below which no loss or timeout reduces the window.
    min_cwnd: u32,
    /// The slow start threshold. In each round trip, the window doubles if it is below this
    /// threshold, and otherwise grows by one.
    ssthresh: u32,
    /// The number of acks since the window last changed.
    acked: u32,
    /// The send time of the most recently transmitted message that has been acknowledged
    /// (`RACK.xmit_ts` in RFC 8985).
    latest_acked_sent_at: Option<LocalTime>,
    /// The time of the last window reduction. Losses of messages sent before then do not reduce the
    /// window again.
    recovery_start: Option<LocalTime>,
    /// The first timeout since the last ack.
    timeout: Option<Timeout>,
}

/// A retransmission timeout, and the state that it has replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Timeout {
    at: LocalTime,
    cwnd: u32,
    ssthresh: u32,
    recovery_start: Option<LocalTime>,
}

impl CongestionState {
    pub(super) const fn new() -> CongestionState {
        CongestionState {
            cwnd: INITIAL_CWND,
            min_cwnd: 1,
            ssthresh: u32::MAX,
            acked: 0,
            latest_acked_sent_at: None,
            recovery_start: None,
            timeout: None,
        }
    }

    /// Creates a window that keeps its initial size even under heavy random loss.
    pub(super) const fn never_below_initial_window() -> CongestionState {
        CongestionState { min_cwnd: INITIAL_CWND, ..CongestionState::new() }
    }

    /// Returns the number of additional messages that fit in the window.
    pub(super) fn available_window(&self, in_flight: usize) -> usize {
        (self.cwnd as usize).saturating_sub(in_flight)
    }

    /// Returns the size to which a timeout reduces the window.
    pub(super) const fn window_after_timeout(&self) -> usize {
        self.min_cwnd as usize
    }

    /// Handles an ack for a message that was last transmitted at `sent_at`. The window grows only
    /// if it has limited the sender, because an underused window gives no information about the
    /// network's capacity (RFC 9002, section 7.8).
    pub(super) fn on_ack(&mut self, sent_at: LocalTime, was_limiting: bool) {
        self.latest_acked_sent_at = self.latest_acked_sent_at.max(Some(sent_at));
        if !was_limiting {
            return;
        }
        self.acked += 1;
        if self.cwnd < self.ssthresh || self.acked >= self.cwnd {
            self.acked = 0;
            self.cwnd = self.cwnd.saturating_add(1);
        }
    }

    /// Returns whether a message transmitted at `sent_at` counts as lost. It does if the receiver
    /// has acknowledged another message that was transmitted more than `reorder_window` after
    /// `sent_at`.
    pub(super) fn is_lost(&self, sent_at: LocalTime, reorder_window: SimDuration) -> bool {
        self.latest_acked_sent_at.is_some_and(|latest_acked_sent_at| {
            latest_acked_sent_at > sent_at.after(reorder_window)
        })
    }

    /// Handles the loss of a message that was transmitted at `sent_at`. Halves the window, at most
    /// once per round trip.
    pub(super) fn on_loss(&mut self, sent_at: LocalTime, now: LocalTime) {
        if self.recovery_start.is_none_or(|recovery_start| sent_at >= recovery_start) {
            self.recovery_start = Some(now);
            self.ssthresh = (self.cwnd / 2).max(2);
            self.cwnd = self.ssthresh.max(self.min_cwnd);
            self.acked = 0;
        }
    }

    /// Handles a retransmission timeout by returning to slow start with the smallest window.
    /// Further timeouts without an ack keep the threshold (RFC 5681, section 3.1).
    pub(super) fn on_timeout(&mut self, now: LocalTime) {
        let CongestionState { cwnd, ssthresh, recovery_start, .. } = *self;
        let first = self.timeout.get_or_insert(Timeout { at: now, cwnd, ssthresh, recovery_start });
        self.ssthresh = (first.cwnd / 2).max(2);
        self.recovery_start = Some(now);
        self.cwnd = self.min_cwnd;
        self.acked = 0;
    }

    /// Returns whether no ack has followed the last timeout.
    pub(super) const fn has_timed_out(&self) -> bool {
        self.timeout.is_some()
    }

    /// Ends a series of timeouts with an ack for a transmission at `sent_at`, if that time is known.
    /// Returns whether the timeouts were spurious, in which case they are undone.
    pub(super) fn end_timeouts(&mut self, sent_at: Option<LocalTime>) -> bool {
        let is_spurious = |it: &Timeout| sent_at.is_some_and(|sent_at| sent_at < it.at);
        let Some(timeout) = self.timeout.take().filter(is_spurious) else {
            return false;
        };
        self.cwnd = timeout.cwnd;
        self.ssthresh = timeout.ssthresh;
        self.recovery_start = timeout.recovery_start;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time_ms(ms: i64) -> LocalTime {
        LocalTime::from_nanos(ms * 1_000_000)
    }

    #[test]
    fn window_follows_slow_start_and_aimd() {
        let mut congestion = CongestionState::new();
        (0..10).for_each(|_| congestion.on_ack(time_ms(1), true));
        assert_eq!(congestion.cwnd, 20);
        congestion.on_loss(time_ms(2), time_ms(5));
        congestion.on_loss(time_ms(3), time_ms(6));
        assert_eq!(
            congestion.cwnd, 10,
            "two losses in one round trip should halve the window only once"
        );
        (0..10).for_each(|_| congestion.on_ack(time_ms(7), true));
        assert_eq!(congestion.cwnd, 11);
        congestion.on_timeout(time_ms(9));
        assert_eq!((congestion.available_window(0), congestion.available_window(1)), (1, 0));
        (0..4).for_each(|_| congestion.on_ack(time_ms(10), true));
        assert_eq!(congestion.cwnd, 5, "slow start ends at half of the previous window of 11");
        (0..9).for_each(|_| congestion.on_ack(time_ms(11), false));
        assert_eq!(congestion.cwnd, 5, "an underused window does not grow");
    }

    #[test]
    fn loss_detection_tolerates_reordering() {
        let mut congestion = CongestionState::new();
        let reorder_window = SimDuration::from_millis(2);
        assert!(!congestion.is_lost(time_ms(1), reorder_window));
        congestion.on_ack(time_ms(5), true);
        assert!(congestion.is_lost(time_ms(1), reorder_window));
        assert!(!congestion.is_lost(time_ms(3), reorder_window));
    }
}
