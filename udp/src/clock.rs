//! The clock of a real run: the host's monotonic one, from the moment that all who take part call zero. And numbers of lives,
//! from the time of day.

use std::sync::LazyLock;
use std::time::{Duration, Instant, UNIX_EPOCH};

use sim_core::kernel::time::SimTime;

/// Time since the start of a run, in nanoseconds. It never steps; processes of one host that share an epoch agree on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// Time zero on this process's monotonic clock, in nanoseconds. May be negative.
    epoch: i64,
}

impl Clock {
    /// A clock that shows zero now.
    #[must_use]
    pub fn start() -> Clock {
        Clock { epoch: host() }
    }

    /// Returns the clock of a run that another process on this host started; see [`Clock::epoch`].
    #[must_use]
    pub fn since(epoch: i64) -> Clock {
        Clock {
            epoch: epoch.saturating_sub(unix_offset()),
        }
    }

    /// The same clock, set so that it shows `at` now.
    #[must_use]
    pub fn showing(&self, at: SimTime) -> Clock {
        Clock {
            epoch: host().saturating_sub_unsigned(at.as_nanos()),
        }
    }

    /// Returns time zero in nanoseconds since the Unix epoch.
    ///
    /// The wall clock is the only portable clock that processes share. Pass the result to
    /// [`Clock::since`] promptly, because a step of the wall clock in between offsets the two clocks.
    #[must_use]
    pub fn epoch(&self) -> i64 {
        self.epoch.saturating_add(unix_offset())
    }

    /// The time.
    #[must_use]
    pub fn now(&self) -> SimTime {
        let now = host().saturating_sub(self.epoch);
        SimTime::from_nanos(u64::try_from(now).unwrap_or(0))
    }

    /// How long it is until zero; `None` if that has passed.
    #[must_use]
    pub fn ahead(&self) -> Option<Duration> {
        let ahead = u64::try_from(self.epoch.saturating_sub(host())).ok()?;
        (ahead > 0).then(|| Duration::from_nanos(ahead))
    }

    /// A clock of this host that shows zero after this time.
    #[must_use]
    pub fn starting_in(ahead: Duration) -> Clock {
        let ahead = u64::try_from(ahead.as_nanos()).unwrap_or(u64::MAX);
        Clock {
            epoch: host().saturating_add_unsigned(ahead),
        }
    }

    /// How long it is from now until `at`.
    #[must_use]
    pub fn until(&self, at: SimTime) -> Duration {
        Duration::from_nanos(at.as_nanos().saturating_sub(self.now().as_nanos()))
    }
}

/// Reads this process's monotonic clock, in nanoseconds.
fn host() -> i64 {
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
    // The thread can be preempted between two readings, so use the tightest of several samples.
    let sample = |_| {
        let (before, unix, after) = (host(), unix_time(), host());
        (after - before, unix - before.midpoint(after))
    };
    (0..8).map(sample).min().map_or(0, |(_, offset)| offset)
}

/// The least number of a life that begins now: quarters of a second since 2026, by the time of day. So no life that a process
/// began more than that ago has it, whatever became of its storage. 0 before 2026 and after 2059.
pub(crate) fn life() -> u32 {
    const START_OF_2026: i64 = 1_767_225_600;
    let quarters = unix_time() / 250_000_000 - START_OF_2026 * 4;
    u32::try_from(quarters).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_epoch_transfers_a_clock() {
        let clock = Clock::start().showing(SimTime::from_nanos(7_000_000_000));
        let copy = Clock::since(clock.epoch());
        assert!(
            clock.epoch.abs_diff(copy.epoch) < 100_000,
            "{clock:?} {copy:?}"
        );
        assert!(unix_time() - clock.epoch() >= 6_999_900_000);
    }
}
