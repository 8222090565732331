//! The clock of a real run. It reads the host's monotonic clock, relative to a time zero that all
//! participants share. This module also derives incarnation numbers from the wall clock.

use std::sync::LazyLock;
use std::time::{Duration, Instant, UNIX_EPOCH};
use std::{io, thread};

use kernel::disk::FIRST_VOLATILE_INCARNATION;
use kernel::time::SimTime;

/// A monotonic clock that measures nanoseconds since the start of a run. Processes on one host that
/// share an epoch read the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// Time zero on this process's monotonic clock, in nanoseconds. May be negative.
    epoch: i64,
}

impl Clock {
    /// Returns a clock whose time zero is now.
    #[must_use]
    pub fn start() -> Clock {
        Clock { epoch: monotonic_time() }
    }

    /// Returns the clock of a run that was started by another process on this host. See
    /// [`Clock::epoch`].
    #[must_use]
    pub fn from_epoch(epoch: i64) -> Clock {
        Clock { epoch: epoch.saturating_sub(unix_offset()) }
    }

    /// Returns time zero on the [monotonic clock](monotonic_time).
    pub(crate) const fn monotonic_epoch(self) -> i64 {
        self.epoch
    }

    /// Returns the clock whose time zero is at `epoch` on the [monotonic clock](monotonic_time).
    pub(crate) const fn from_monotonic_epoch(epoch: i64) -> Clock {
        Clock { epoch }
    }

    /// Returns a clock whose current time is `time`.
    #[must_use]
    pub fn with_current_time(&self, time: SimTime) -> Clock {
        Clock { epoch: monotonic_time().saturating_sub_unsigned(time.as_nanos()) }
    }

    /// Returns time zero in nanoseconds since the Unix epoch.
    ///
    /// The wall clock is the only portable clock that processes share. Pass the result to
    /// [`Clock::from_epoch`] promptly. If the wall clock is adjusted between the two calls, the two
    /// `Clock` values will disagree.
    #[must_use]
    pub fn epoch(&self) -> i64 {
        self.epoch.saturating_add(unix_offset())
    }

    /// Returns the current time.
    #[must_use]
    pub fn now(&self) -> SimTime {
        let now = monotonic_time().saturating_sub(self.epoch);
        SimTime::from_nanos(u64::try_from(now).unwrap_or(0))
    }

    /// Returns the time remaining until time zero, or `None` if time zero has passed.
    #[must_use]
    pub fn until_start(&self) -> Option<Duration> {
        let delay = u64::try_from(self.epoch.saturating_sub(monotonic_time())).ok()?;
        (delay > 0).then(|| Duration::from_nanos(delay))
    }

    /// Returns a clock that reaches time zero after the given delay.
    #[must_use]
    pub fn starting_in(delay: Duration) -> Clock {
        let delay = u64::try_from(delay.as_nanos()).unwrap_or(u64::MAX);
        Clock { epoch: monotonic_time().saturating_add_unsigned(delay) }
    }

    /// Returns the time remaining until `time`.
    #[must_use]
    pub fn time_until(&self, time: SimTime) -> Duration {
        Duration::from_nanos(time.as_nanos().saturating_sub(self.now().as_nanos()))
    }
}

/// Reads this process's monotonic clock, in nanoseconds.
pub(crate) fn monotonic_time() -> i64 {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    i64::try_from(ORIGIN.elapsed().as_nanos()).unwrap_or(i64::MAX)
}

/// Reads the wall clock, in nanoseconds since the Unix epoch.
fn unix_time() -> i64 {
    let elapsed = UNIX_EPOCH.elapsed().unwrap_or_default();
    i64::try_from(elapsed.as_nanos()).unwrap_or(i64::MAX)
}

/// Returns the wall clock minus the monotonic clock, in nanoseconds.
fn unix_offset() -> i64 {
    // The thread can be preempted between two readings, so take several samples and use the one
    // that took the least time.
    let sample = |_| {
        let before = monotonic_time();
        let unix = unix_time();
        let after = monotonic_time();
        (after - before, unix - before.midpoint(after))
    };
    (0..8).map(sample).min().map_or(0, |(_, offset)| offset)
}

/// The period after which the wall clock yields a new incarnation number.
const INCARNATION_PERIOD: Duration = Duration::from_millis(250);

/// Returns the lowest incarnation number that a node may use if it starts now. The number is the
/// wall-clock time in quarter seconds since the start of 2026. A node therefore gets a new number
/// even if it lost its storage, provided that its previous incarnation started more than a quarter
/// second ago. Returns 0 before 2026 and after 2042.
pub(crate) fn min_incarnation() -> u32 {
    const START_OF_2026: Duration = Duration::from_secs(1_767_225_600);
    let elapsed = UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(START_OF_2026);
    let periods = u32::try_from(elapsed.as_nanos() / INCARNATION_PERIOD.as_nanos());
    periods.ok().filter(|it| *it < FIRST_VOLATILE_INCARNATION - 1).unwrap_or(0)
}

/// Returns a new incarnation number for a node without stable storage. Waits for up to a quarter
/// second, until the wall clock can no longer yield that number.
///
/// # Errors
/// Fails if the wall clock is outside the range of [`min_incarnation`].
pub(crate) fn volatile_incarnation() -> io::Result<u32> {
    let number = min_incarnation();
    if number == 0 {
        return Err(io::Error::other(
            "a node without a state file needs a wall clock between 2026 and 2042; set the clock, or use `Host::state`",
        ));
    }
    while min_incarnation() == number {
        thread::park_timeout(INCARNATION_PERIOD / 25);
    }
    Ok(FIRST_VOLATILE_INCARNATION + number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_round_trips_through_epoch() {
        let clock = Clock::start().with_current_time(SimTime::from_nanos(7_000_000_000));
        let copy = Clock::from_epoch(clock.epoch());
        assert!(clock.epoch.abs_diff(copy.epoch) < 100_000, "{clock:?} {copy:?}");
        assert!(unix_time() - clock.epoch() >= 6_999_900_000);
    }
}
