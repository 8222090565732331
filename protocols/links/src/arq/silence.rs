//! Distinguishes a pause from a long round trip.
//!
//! Both delay an ack beyond the timeout. QUIC's receiver reports its own delay (RFC 9002, section
//! 5.3), but a process cannot always know that it was suspended. The sender therefore uses the
//! retransmissions that it has sent in the meantime. After a pause, all their acks arrive together.
//! On a slow path, they keep arriving for about another round trip.

use kernel::time::{LocalTime, SimDuration};

/// The acks of a burst arrive within this fraction of the silence. With exponential backoff, the
/// retransmissions span at least half of it.
const BURST_DIVISOR: u64 = 3;

/// On a slow path, the acks are as far apart as the retransmissions. A gap of this many timeouts,
/// and of at least `PAUSE_MIN`, is another pause.
const PAUSE_TIMEOUTS: u64 = 4;
const PAUSE_MIN: SimDuration = SimDuration::from_secs(1);

/// A period without acks that was longer than the timeout, and has just ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Silence {
    pub(super) ended_at: LocalTime,
    /// The time until which further acks belong to the same burst.
    pub(super) burst_end: LocalTime,
    /// An RTT sample from the burst, which counts only if old acks still arrive after it.
    pub(super) deferred_sample: Option<SimDuration>,
}

impl Silence {
    pub(super) fn new(length: SimDuration, ended_at: LocalTime) -> Silence {
        let burst = SimDuration::from_nanos(length.as_nanos() / BURST_DIVISOR);
        Silence { ended_at, burst_end: ended_at.after(burst), deferred_sample: None }
    }

    /// Returns the deferred sample if the first ack after the burst, at `now`, shows a slow path.
    pub(super) fn confirmed_sample(&self, now: LocalTime, rto: SimDuration) -> Option<SimDuration> {
        let is_pause =
            now.since(self.burst_end) > rto.saturating_mul(PAUSE_TIMEOUTS).max(PAUSE_MIN);
        if is_pause { None } else { self.deferred_sample }
    }
}
