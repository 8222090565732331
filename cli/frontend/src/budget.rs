//! Divides the time of `--for` among the scenarios.

use std::time::{Duration, Instant};

use format::Scenario;

/// Time by which a scenario may exceed its budget, to start its first run or to minimize the
/// failures that it found after the first.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

/// Maximum duration of a minimization with external programs, whose runs are thousands of times
/// slower.
const PROGRAM_SHRINK_TIME: Duration = Duration::from_secs(120);

/// The time at which the searches of all scenarios must end, if they have a time limit.
pub struct Deadline(Option<Instant>);

impl Deadline {
    /// Starts the clock.
    pub fn after(limit: Option<Duration>) -> Deadline {
        Deadline(limit.and_then(|limit| Instant::now().checked_add(limit)))
    }

    /// Returns the budget of the first of `remaining` scenarios.
    pub fn share(&self, remaining: usize) -> Option<Budget> {
        self.0.map(|deadline| Budget::share(deadline, remaining))
    }

    /// Ends a scenario that had a failure. Later scenarios do not pay for its grace period.
    pub fn excuse_overrun(&mut self, budget: Option<Budget>) {
        if let (Some(deadline), Some(budget)) = (&mut self.0, budget) {
            *deadline += budget.overrun();
        }
    }
}

/// Returns the time at which a minimization that starts now must stop.
pub fn shrink_deadline(budget: Option<Budget>, scenario: &Scenario) -> Option<Instant> {
    match budget {
        Some(budget) => Some(budget.start + budget.share + GRACE_PERIOD),
        None if scenario.protocol.hosting.program.is_some() => {
            Some(Instant::now() + PROGRAM_SHRINK_TIME)
        }
        None => None,
    }
}

/// The time budget of one scenario.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    start: Instant,
    share: Duration,
}

impl Budget {
    /// Returns an equal share of the time until `deadline` for the first of `remaining` scenarios.
    /// Later scenarios inherit the time that it does not use.
    fn share(deadline: Instant, remaining: usize) -> Budget {
        let start = Instant::now();
        let share = deadline.saturating_duration_since(start)
            / u32::try_from(remaining).unwrap_or(u32::MAX);
        Budget { start, share }
    }

    /// Returns whether no further run may start. A search without a result may use the grace period
    /// to get one.
    pub fn cancels_runs(self, has_result: bool) -> bool {
        self.start.elapsed() >= self.share && (has_result || self.overrun() == GRACE_PERIOD)
    }

    /// Returns how much of the grace period has been used.
    fn overrun(self) -> Duration {
        self.start.elapsed().saturating_sub(self.share).min(GRACE_PERIOD)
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
        assert!(!budget.cancels_runs(true));
    }

    #[test]
    fn only_a_search_without_a_result_outlasts_its_budget() {
        let budget = Budget::share(Instant::now(), 1);
        assert!(budget.cancels_runs(true));
        assert!(!budget.cancels_runs(false) || budget.start.elapsed() >= GRACE_PERIOD);
    }
}
