//! Keeps a delay that has ended from postponing retransmissions.
//!
//! The estimate of RFC 6298 changes only with new samples, so one long round trip can set a timeout
//! of seconds for as long as the link is idle. A sender therefore waits longer than
//! [`SHORT_TIMEOUT`] without any ack only to the extent that the slow round trips have lasted. A slow
//! path keeps its estimate, a queue keeps it while its acks arrive, and a brief delay is forgotten.

use kernel::time::{LocalTime, SimDuration};

/// The longest timeout that needs no evidence. It exceeds the round trips between continents.
pub(super) const SHORT_TIMEOUT: SimDuration = SimDuration::from_millis(500);

/// The longest time for which a brief delay can postpone a retransmission, with its jitter.
pub const SHORT_TIMEOUT_MAX: SimDuration =
    SimDuration::from_nanos(SHORT_TIMEOUT.as_nanos() / 10 * 11);

/// The time without a sample after which no evidence counts.
const AGE_MAX: SimDuration = SimDuration::from_secs(20);

/// The longest time for which slow round trips can postpone a retransmission, with its jitter.
pub const TIMEOUT_MAX: SimDuration =
    SimDuration::from_nanos(AGE_MAX.saturating_add(SHORT_TIMEOUT).as_nanos() / 10 * 11);

/// The factor from a single sample to its timeout (RFC 6298, section 2.2).
const TIMEOUT_FACTOR: u64 = 3;

/// The latest series of round trips of which none was fast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct SlowPeriod {
    first_sample_at: LocalTime,
    last_sample_at: LocalTime,
    last_sample: SimDuration,
    /// Whether the last round trip began before the previous one ended.
    overlaps: bool,
}

impl SlowPeriod {
    /// Returns the period after the sample `rtt`, or `None` if that round trip was fast.
    pub(super) fn after_sample(
        previous: Option<&SlowPeriod>,
        rtt: SimDuration,
        now: LocalTime,
    ) -> Option<SlowPeriod> {
        (rtt.saturating_mul(TIMEOUT_FACTOR) > SHORT_TIMEOUT).then(|| SlowPeriod {
            first_sample_at: previous.map_or(now, |it| it.first_sample_at),
            last_sample_at: now,
            last_sample: rtt,
            overlaps: previous.is_some_and(|it| now.since(it.last_sample_at) < rtt),
        })
    }

    /// Returns the longest time without an ack that the period justifies at `now`.
    pub(super) fn silence_limit(&self, now: LocalTime) -> SimDuration {
        // A round trip that overlaps no other may be a second pause. One pause cannot explain
        // overlapping round trips that end at different times.
        let pause = if self.overlaps { SimDuration::ZERO } else { self.last_sample };
        let length = self.last_sample_at.since(self.first_sample_at);
        let length = length.saturating_sub(pause).min(AGE_MAX);
        let remaining = length.saturating_sub(now.since(self.last_sample_at));
        SHORT_TIMEOUT.saturating_add(remaining).min(self.timeout_limit())
    }

    /// Returns the timeout that the last sample alone would give.
    pub(super) fn timeout_limit(&self) -> SimDuration {
        self.last_sample.saturating_mul(TIMEOUT_FACTOR)
    }
}
