//! A retry budget, which limits retries to a fraction of all calls so that they cannot multiply the
//! load on an overloaded server.
//!
//! Source: Beyer et al., *Site Reliability Engineering* (2016), ch. 21, "client-side throttling";
//! Finagle's `RetryBudget`.

use super::policy::RetryBudgetSettings;

/// A token bucket for retries and hedged requests. The balance is kept in thousandths of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RetryBudget {
    settings: RetryBudgetSettings,
    balance_permille: u64,
}

impl RetryBudget {
    /// Creates a full budget.
    #[must_use]
    pub const fn new(settings: RetryBudgetSettings) -> Self {
        RetryBudget { settings, balance_permille: settings.burst as u64 * 1000 }
    }

    /// Deposits the fraction of a token that one call earns.
    pub fn deposit(&mut self) {
        let max_balance = u64::from(self.settings.burst) * 1000;
        self.balance_permille =
            (self.balance_permille + u64::from(self.settings.deposit_permille)).min(max_balance);
    }

    /// Returns `true` if at least one whole token is available.
    #[must_use]
    pub const fn has_token(&self) -> bool {
        self.balance_permille >= 1000
    }

    /// Withdraws one token for a retry. Returns `false` if none is available.
    pub const fn withdraw(&mut self) -> bool {
        let has_token = self.has_token();
        if has_token {
            self.balance_permille -= 1000;
        }
        has_token
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allows_a_burst_plus_a_fraction_of_calls() {
        let mut budget = RetryBudget::new(RetryBudgetSettings { deposit_permille: 100, burst: 2 });
        let mut retries = 0;
        for _ in 0..1000 {
            budget.deposit();
            retries += u32::from(budget.withdraw());
        }
        assert_eq!(
            retries, 101,
            "the budget should allow a burst of 2, then one retry per ten calls"
        );
    }

    #[test]
    fn balance_is_capped_at_the_burst() {
        let mut budget = RetryBudget::new(RetryBudgetSettings { deposit_permille: 1000, burst: 3 });
        (0..100).for_each(|_| budget.deposit());
        assert_eq!((0..10).filter(|_| budget.withdraw()).count(), 3);
    }
}
