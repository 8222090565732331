//! Event loop timing: computes wait times and detects late wakeups.

use std::time::Duration;

use kernel::time::{SimDuration, SimTime};

use crate::clock::Clock;
use crate::stats::LoopStats;

/// Maximum wait before the loop checks for a shutdown request.
pub(super) const TICK: Duration = Duration::from_millis(50);
/// If the next event is further away than this, the loop waits a full [`TICK`] without reading the
/// clock again. Such an event is still more than a tick away after a slow iteration.
const FAR_FUTURE: SimDuration = SimDuration::from_secs(1);
/// Wakeup delay above which an iteration is late. Inbound messages may have waited in the socket
/// during that delay.
const LATE_THRESHOLD: SimDuration = SimDuration::from_millis(10);

/// A scheduler that times event loop iterations and measures how late they start.
pub(super) struct Pacer {
    clock: Clock,
    /// Scheduled start of the next iteration.
    next_wakeup: SimTime,
    /// How late the current iteration started, or zero if the delay does not exceed
    /// [`LATE_THRESHOLD`].
    lateness: SimDuration,
    iterations: u64,
}

impl Pacer {
    pub(super) const fn new(clock: Clock) -> Pacer {
        Pacer { clock, next_wakeup: SimTime::ZERO, lateness: SimDuration::ZERO, iterations: 0 }
    }

    /// Returns how long to wait for the start of the run (at most one tick), or `None` if the run
    /// has started.
    pub(super) fn until_start(&self) -> Option<Duration> {
        self.clock.until_start().map(|remaining| remaining.min(TICK))
    }

    /// Returns the current time.
    pub(super) fn now(&self) -> SimTime {
        self.clock.now()
    }

    pub(super) const fn clock(&self) -> Clock {
        self.clock
    }

    /// Begins an iteration at the time `now`.
    pub(super) fn begin_iteration(&mut self, now: SimTime) {
        self.iterations += 1;
        let delay = now.since(self.next_wakeup);
        self.lateness = if delay > LATE_THRESHOLD { delay } else { SimDuration::ZERO };
    }

    /// Returns whether the current iteration is late.
    pub(super) fn is_late(&self) -> bool {
        self.lateness > SimDuration::ZERO
    }

    /// Returns a message's simulated `delay` minus the lateness of this iteration. While the loop
    /// was late, the message is assumed to have been waiting in the socket.
    pub(super) const fn remaining_delay(&self, delay: SimDuration) -> SimDuration {
        SimDuration::from_nanos(delay.as_nanos().saturating_sub(self.lateness.as_nanos()))
    }

    /// Returns the timeout for waiting until the event at `next`. Messages can have arrived since
    /// `now`.
    pub(super) fn next_timeout(&mut self, now: SimTime, next: SimTime) -> Duration {
        let timeout = if next <= now {
            Duration::ZERO
        } else if next > now.after(FAR_FUTURE) {
            TICK
        } else {
            self.clock.time_until(next).min(TICK)
        };
        let nanos = u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX);
        self.next_wakeup = now.after(SimDuration::from_nanos(nanos));
        timeout
    }

    /// Copies the iteration counter into `stats`.
    pub(super) const fn fill_stats(&self, stats: &mut LoopStats) {
        stats.iterations = self.iterations;
    }
}
