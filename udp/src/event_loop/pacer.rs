//! Event loop timing: computes wait times and detects late wakeups and pauses.

use std::time::Duration;

use sim_core::kernel::time::{SimDuration, SimTime};

use crate::clock::Clock;
use crate::counts::LoopStats;

/// Maximum wait before the loop checks for a shutdown request.
pub(super) const TICK: Duration = Duration::from_millis(50);
/// An event further away than this is more than a tick away, regardless of how long the current iteration took.
const LONG_TICK: SimDuration = SimDuration::from_secs(1);
/// Wakeup delay above which an iteration is late. Inbound messages may have waited in the socket for as long.
const LATE_THRESHOLD: SimDuration = SimDuration::from_millis(10);
/// Wakeup delay above which the loop is considered suspended. If the whole cluster is local, the clock skips the delay.
const SUSPEND_THRESHOLD: SimDuration = SimDuration::from_millis(100);
/// Wakeup delay above which a pause is counted in the statistics.
const PAUSE_THRESHOLD: SimDuration = SimDuration::from_secs(1);

/// The scheduler of event loop iterations, which also measures how late they start.
pub(super) struct Pacer {
    clock: Clock,
    /// Scheduled start of the next iteration.
    next_wakeup: SimTime,
    /// Delay of the current iteration, or zero if it is not late.
    lateness: SimDuration,
    iterations: u64,
    pauses: u64,
    longest_pause: SimDuration,
}

impl Pacer {
    pub(super) const fn new(clock: Clock) -> Pacer {
        Pacer {
            clock,
            next_wakeup: SimTime::ZERO,
            lateness: SimDuration::ZERO,
            iterations: 0,
            pauses: 0,
            longest_pause: SimDuration::ZERO,
        }
    }

    /// Returns how long to wait for the start of the run (at most one tick), or `None` if the run has started.
    pub(super) fn until_start(&self) -> Option<Duration> {
        self.clock.until_start().map(|ahead| ahead.min(TICK))
    }

    /// Returns the current time.
    pub(super) fn now(&self) -> SimTime {
        self.clock.now()
    }

    /// Begins an iteration and returns its start time.
    pub(super) fn begin_iteration(&mut self) -> SimTime {
        self.iterations += 1;
        self.now()
    }

    /// Returns whether the current iteration is late.
    pub(super) fn is_late(&self) -> bool {
        self.lateness > SimDuration::ZERO
    }

    /// Returns the remainder of a message's delay, assuming that the message waited in the socket for as long as this
    /// iteration is late.
    pub(super) const fn remaining_delay(&self, delay: SimDuration) -> SimDuration {
        SimDuration::from_nanos(delay.as_nanos().saturating_sub(self.lateness.as_nanos()))
    }

    /// Returns how long the iteration that started at `now` may wait for the event due at `next`.
    pub(super) fn next_timeout(&mut self, now: SimTime, next: SimTime) -> Duration {
        let timeout = if next <= now {
            Duration::ZERO
        } else if next > now.after(LONG_TICK) {
            TICK
        } else {
            self.clock.until(next).min(TICK)
        };
        let nanos = u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX);
        self.next_wakeup = now.after(SimDuration::from_nanos(nanos));
        timeout
    }

    /// Records the wakeup delay after a wait. If the whole cluster is local and was suspended, rewinds the clock to the
    /// scheduled wakeup time.
    pub(super) fn resume(&mut self, is_whole_cluster: bool) {
        let late = self.now().as_nanos();
        let late = SimDuration::from_nanos(late.saturating_sub(self.next_wakeup.as_nanos()));
        if late > PAUSE_THRESHOLD {
            self.pauses += 1;
            self.longest_pause = self.longest_pause.max(late);
        }
        self.lateness = SimDuration::ZERO;
        if is_whole_cluster && late > SUSPEND_THRESHOLD {
            self.clock = self.clock.with_current_time(self.next_wakeup);
        } else if late > LATE_THRESHOLD {
            self.lateness = late;
        }
    }

    /// Copies the iteration and pause counters into `counts`.
    pub(super) const fn fill_stats(&self, counts: &mut LoopStats) {
        counts.turns = self.iterations;
        counts.pauses = self.pauses;
        counts.longest_pause_ns = self.longest_pause.as_nanos();
    }
}
