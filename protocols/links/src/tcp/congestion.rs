//! Reno congestion control (RFC 5681), with byte counting (RFC 3465). All sizes are in bytes.

use super::segment::MSS;

/// The initial window (RFC 6928).
const INITIAL_WINDOW: u64 = 10 * MSS;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Reno {
    pub(super) cwnd: u64,
    ssthresh: u64,
    /// The acknowledged bytes since `cwnd` last grew in congestion avoidance.
    bytes_acked: u64,
}

impl Reno {
    pub(super) const INITIAL: Reno =
        Reno { cwnd: INITIAL_WINDOW, ssthresh: u64::MAX, bytes_acked: 0 };

    pub(super) const fn is_slow_start(&self) -> bool {
        self.cwnd < self.ssthresh
    }

    /// Grows the window by the acknowledged bytes in slow start, and otherwise by one segment per
    /// round trip (§3.1).
    pub(super) fn on_ack(&mut self, bytes: u64) {
        if self.is_slow_start() {
            self.cwnd = self.ssthresh.min(self.cwnd + bytes);
            return;
        }
        self.bytes_acked += bytes;
        if self.bytes_acked >= self.cwnd {
            self.bytes_acked -= self.cwnd;
            self.cwnd += MSS;
        }
    }

    /// Halves the window (§3.2).
    pub(super) fn on_loss(&mut self) {
        self.ssthresh = (self.cwnd / MSS / 2).max(2) * MSS;
        self.cwnd = self.ssthresh;
        self.bytes_acked = 0;
    }

    /// Halves the window for each retransmission timeout of idle time, down to the initial window
    /// (RFC 2861, §3).
    pub(super) fn on_idle(&mut self, timeouts: u64) {
        self.cwnd = (self.cwnd >> timeouts.min(63)).max(self.cwnd.min(INITIAL_WINDOW));
    }
}
