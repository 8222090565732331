//! A circuit breaker, which fails fast instead of calling an unresponsive server.
//!
//! Source: Nygard, *Release It!* (2007), ch. 5. A closed breaker counts failures. An open breaker
//! rejects every attempt. A half-open breaker admits one probe at a time and closes after enough
//! probes have succeeded.

use alloc::collections::VecDeque;

use kernel::time::LocalTime;

use super::policy::CircuitBreakerSettings;

/// The circuit breaker for one server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CircuitBreaker {
    settings: CircuitBreakerSettings,
    state: State,
    /// Number of times the breaker has opened. The result of an attempt is ignored if the breaker
    /// has opened since the attempt started.
    generation: u32,
}

/// Permission for one attempt, tagged with the generation of the breaker that issued it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Permit(u32);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    /// Times of the recent failures, oldest first. The list is always shorter than the failure
    /// threshold.
    Closed(VecDeque<LocalTime>),
    Open {
        since: LocalTime,
    },
    HalfOpen {
        /// Number of successful probes.
        successes: u32,
        /// Send time of the probe in flight. If that probe never completes, the breaker admits
        /// another probe after the reset timeout.
        probe_sent_at: Option<LocalTime>,
    },
}

impl CircuitBreaker {
    /// Creates a closed breaker.
    #[must_use]
    pub const fn new(settings: CircuitBreakerSettings) -> Self {
        CircuitBreaker { settings, state: State::Closed(VecDeque::new()), generation: 0 }
    }

    /// Returns whether the breaker would admit an attempt now.
    #[must_use]
    pub fn admits(&self, now: LocalTime) -> bool {
        let since = match self.state {
            State::Closed(_) => None,
            State::Open { since } => Some(since),
            State::HalfOpen { probe_sent_at, .. } => probe_sent_at,
        };
        since.is_none_or(|since| now.since(since) >= self.settings.reset_timeout)
    }

    /// Returns a permit if the breaker admits an attempt now. The caller must then make the
    /// attempt, because a half-open breaker treats it as the probe and waits for its result.
    pub fn try_acquire(&mut self, now: LocalTime) -> Option<Permit> {
        if !self.admits(now) {
            return None;
        }
        match &mut self.state {
            State::Closed(_) => (),
            State::Open { .. } => {
                self.state = State::HalfOpen { successes: 0, probe_sent_at: Some(now) };
            }
            State::HalfOpen { probe_sent_at, .. } => *probe_sent_at = Some(now),
        }
        Some(Permit(self.generation))
    }

    /// Records a successful attempt. Returns `true` if the breaker closes as a result.
    pub fn record_success(&mut self, permit: Permit) -> bool {
        if permit != Permit(self.generation) {
            return false;
        }
        match &mut self.state {
            State::Closed(_) | State::Open { .. } => false,
            State::HalfOpen { successes, probe_sent_at } => {
                *successes += 1;
                *probe_sent_at = None;
                let should_close = *successes >= self.settings.success_threshold;
                if should_close {
                    self.state = State::Closed(VecDeque::new());
                }
                should_close
            }
        }
    }

    /// Records an attempt that was rejected or timed out. Returns `true` if the breaker opens as a
    /// result.
    pub fn record_failure(&mut self, permit: Permit, now: LocalTime) -> bool {
        if permit != Permit(self.generation) {
            return false;
        }
        let should_open = match &mut self.state {
            State::Closed(failures) => {
                let settings = &self.settings;
                while failures
                    .front()
                    .is_some_and(|failed_at| now.since(*failed_at) > settings.window)
                {
                    failures.pop_front();
                }
                failures.push_back(now);
                failures.len() >= settings.failure_threshold as usize
            }
            State::Open { .. } => false,
            State::HalfOpen { .. } => true,
        };
        if should_open {
            self.state = State::Open { since: now };
            self.generation += 1;
        }
        should_open
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::time::SimDuration;

    fn time_ms(ms: u64) -> LocalTime {
        LocalTime::default().after(SimDuration::from_millis(ms))
    }

    fn breaker() -> CircuitBreaker {
        CircuitBreaker::new(CircuitBreakerSettings {
            failure_threshold: 3,
            window: SimDuration::from_millis(100),
            reset_timeout: SimDuration::from_millis(50),
            success_threshold: 2,
        })
    }

    #[test]
    fn opens_after_enough_failures_within_the_window() {
        let mut breaker = breaker();
        let permit =
            breaker.try_acquire(time_ms(0)).expect("a closed breaker should issue a permit");
        assert!(
            !breaker.record_failure(permit, time_ms(0))
                && !breaker.record_failure(permit, time_ms(90))
        );
        assert!(
            !breaker.record_failure(permit, time_ms(101)),
            "the first failure is outside the window"
        );
        assert_eq!(breaker.try_acquire(time_ms(102)), Some(permit));
        assert!(breaker.record_failure(permit, time_ms(103)));
        assert_eq!(breaker.try_acquire(time_ms(152)), None);
    }

    fn open_breaker() -> (CircuitBreaker, Permit) {
        let mut breaker = breaker();
        let permit =
            breaker.try_acquire(time_ms(0)).expect("a closed breaker should issue a permit");
        let opened = (0..3).filter(|_| breaker.record_failure(permit, time_ms(0)));
        assert_eq!(opened.count(), 1);
        (breaker, permit)
    }

    #[test]
    fn closes_after_sequential_probes_succeed() {
        let (mut breaker, _) = open_breaker();
        let probe = breaker.try_acquire(time_ms(50)).expect("the breaker should admit a probe");
        assert_eq!(
            breaker.try_acquire(time_ms(51)),
            None,
            "the breaker should admit only one probe at a time"
        );
        assert!(!breaker.record_success(probe));
        let probe =
            breaker.try_acquire(time_ms(52)).expect("the breaker should admit a second probe");
        assert!(breaker.record_success(probe), "two consecutive successes close the breaker");
        assert!(
            breaker.try_acquire(time_ms(53)).is_some()
                && breaker.try_acquire(time_ms(53)).is_some()
        );
    }

    #[test]
    fn failed_probe_reopens_and_lost_probe_is_replaced() {
        let (mut breaker, _) = open_breaker();
        let probe = breaker.try_acquire(time_ms(50)).expect("the breaker should admit a probe");
        assert!(breaker.record_failure(probe, time_ms(60)));
        assert!(
            breaker.try_acquire(time_ms(109)).is_none()
                && breaker.try_acquire(time_ms(110)).is_some()
        );
        assert!(
            breaker.try_acquire(time_ms(159)).is_none()
                && breaker.try_acquire(time_ms(160)).is_some()
        );
    }

    #[test]
    fn ignores_attempts_sent_before_opening() {
        let (mut breaker, old_permit) = open_breaker();
        let probe = breaker.try_acquire(time_ms(50)).expect("the breaker should admit a probe");
        assert!(
            !breaker.record_failure(old_permit, time_ms(51)) && !breaker.record_success(old_permit)
        );
        assert!(!breaker.record_success(probe));
    }
}
