//! Keeps a delay that has ended from postponing retransmissions.
//!
//! The estimate of RFC 6298 changes only with new samples, so one long round trip can set a timeout
//! of seconds for as long as the link is idle. A timeout is therefore longer than [`SHORT_TIMEOUT`]
//! only to the extent that the slow round trips have lasted. A slow path keeps its estimate, and a
//! brief delay is soon forgotten.

use kernel::time::{LocalTime, SimDuration};

/// The longest timeout that needs no evidence. It exceeds the round trips between continents.
pub(super) const SHORT_TIMEOUT: SimDuration = SimDuration::from_millis(500);

/// The time without a sample after which no evidence counts.
const AGE_MAX: SimDuration = SimDuration::from_secs(20);

/// The factor from a single sample to its timeout (RFC 6298, section 2.2).
const TIMEOUT_FACTOR: u64 = 3;

/// The latest series of round trips of which none was fast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct SlowPeriod {
    first_sample_at: LocalTime,
    last_sample_at: LocalTime,
    last_sample: SimDuration,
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
        })
    }

    /// Returns the longest timeout that the period justifies at `now`.
    pub(super) fn timeout_limit(&self, now: LocalTime) -> SimDuration {
        let length = self.last_sample_at.since(self.first_sample_at).min(AGE_MAX);
        let remaining = length.saturating_sub(now.since(self.last_sample_at));
        // The factor lets the limit outpace a queue that grows.
        let limit = SHORT_TIMEOUT.saturating_add(remaining.saturating_mul(2));
        limit.min(self.last_sample.saturating_mul(TIMEOUT_FACTOR))
    }
}
