//! Divides the time of `--for` among the scenarios.

use std::time::{Duration, Instant};

/// Time by which a scenario may exceed its budget, to start its first run or to minimize a failure
/// in its last run.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

/// The time budget of one scenario.
#[derive(Clone, Copy, Debug)]
pub(super) struct Budget {
    start: Instant,
    share: Duration,
}

impl Budget {
    /// Returns an equal share of the time until `deadline` for the first of `remaining` scenarios.
    /// Later scenarios inherit the time that it does not use.
    pub(super) fn share(deadline: Instant, remaining: usize) -> Budget {
        let start = Instant::now();
        let share = deadline.saturating_duration_since(start)
            / u32::try_from(remaining).unwrap_or(u32::MAX);
        Budget { start, share }
    }

    /// Returns whether the search must stop. After a failure, the second half of the share is left
    /// for shrinking.
    pub(super) fn is_exhausted(self, has_failure: bool) -> bool {
        self.start.elapsed() >= if has_failure { self.share / 2 } else { self.share }
    }

    /// Returns whether no further run may start. A search without a result may use the grace period
    /// to get one.
    pub(super) fn cancels_runs(self, has_result: bool) -> bool {
        self.is_exhausted(false) && (has_result || self.overrun() == GRACE_PERIOD)
    }

    /// Returns how much of the grace period has been used.
    pub(super) fn overrun(self) -> Duration {
        self.start.elapsed().saturating_sub(self.share).min(GRACE_PERIOD)
    }

    /// Returns the time at which shrinking must stop.
    pub(super) fn shrink_deadline(self) -> Instant {
        self.start + self.share + GRACE_PERIOD
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_share_the_remaining_time_equally() {
        let deadline = Instant::now() + Duration::from_secs(3_600);
        let budget = Budget::share(deadline, 4);
        assert_eq!(budget.share, (deadline - budget.start) / 4);
        assert!(!budget.is_exhausted(true));
    }

    #[test]
    fn only_a_search_without_a_result_outlasts_its_budget() {
        let budget = Budget::share(Instant::now(), 1);
        assert!(budget.cancels_runs(true));
        assert!(!budget.cancels_runs(false) || budget.start.elapsed() >= GRACE_PERIOD);
    }
}
