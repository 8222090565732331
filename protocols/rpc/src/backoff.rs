//! Exponential backoff with jitter.
//!
//! Source: Brooker 2015, "Exponential backoff and jitter", AWS Architecture Blog.

use kernel::protocol::{Effects, Protocol};
use kernel::time::SimDuration;

use crate::permille;

/// Resolution of the jitter. The range of delays is divided into this many equal steps.
const JITTER_STEPS: u32 = 1 << 24;

/// A backoff schedule. The delays are `base`, `base·factor`, `base·factor²` and so on, capped at
/// `max` and randomized by `jitter`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Backoff {
    /// Initial delay.
    pub base: SimDuration,
    /// Backoff multiplier, in thousandths: 2000 doubles the delay, and 1000 keeps it constant.
    pub factor_permille: u32,
    /// Maximum delay.
    pub max: SimDuration,
    /// Randomization applied to each delay.
    pub jitter: Jitter,
}

/// A strategy for randomizing a backoff delay `v`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Jitter {
    /// No jitter: exactly `v`.
    #[setting(name = "Off")]
    None,
    /// Uniform between 0 and `v`.
    Full,
    /// Uniform between `v/2` and `v`.
    Equal,
    /// Uniform between `base` and three times the previous delay, capped at `max`. Ignores the
    /// multiplier.
    Decorrelated,
}

impl Backoff {
    /// Creates a backoff that doubles from `base` up to `max`, with full jitter.
    #[must_use]
    pub const fn exponential(base: SimDuration, max: SimDuration) -> Backoff {
        Backoff { base, factor_permille: 2000, max, jitter: Jitter::Full }
    }

    /// Returns the delay before retry `n` (counted from 0), without jitter.
    #[must_use]
    pub fn delay(&self, n: u32) -> SimDuration {
        let mut delay = self.base.min(self.max);
        for _ in 0..n {
            let next = u128::from(delay.as_nanos()) * u128::from(self.factor_permille) / 1000;
            let next =
                SimDuration::from_nanos(u64::try_from(next).unwrap_or(u64::MAX)).min(self.max);
            // The delay has reached the cap or is constant.
            if next == delay {
                break;
            }
            delay = next;
        }
        delay
    }

    /// Samples the delay before retry `n` (counted from 0), with jitter. `previous` is the delay
    /// before the previous retry.
    pub fn sample<P: Protocol>(
        &self,
        n: u32,
        previous: Option<SimDuration>,
        fx: &mut impl Effects<P>,
    ) -> SimDuration {
        let (lower, upper) = match self.jitter {
            Jitter::None => return self.delay(n),
            Jitter::Full => (SimDuration::ZERO, self.delay(n)),
            Jitter::Equal => {
                let delay = self.delay(n);
                (delay / 2, delay)
            }
            Jitter::Decorrelated => {
                let previous = previous.unwrap_or(self.base);
                (self.base, previous.saturating_mul(3).max(self.base))
            }
        };
        let range = u128::from(upper.as_nanos() - lower.as_nanos());
        let step = u128::from(fx.jitter("jitter", JITTER_STEPS));
        let offset = u64::try_from(range * step / u128::from(JITTER_STEPS)).unwrap_or(u64::MAX);
        lower.saturating_add(SimDuration::from_nanos(offset)).min(self.max)
    }
}

/// The backoff schedules in scenarios.
#[derive(macros::Settings)]
pub(super) enum BackoffKind {
    Exponential {
        /// Initial backoff.
        #[setting(default = "10ms", positive)]
        base: SimDuration,
        /// Multiplier per attempt.
        #[setting(default = 2.0, range = 1.0..=1000.0)]
        factor: f64,
        /// Maximum backoff.
        #[setting(default = "1s", positive)]
        max: SimDuration,
        /// Jitter for a backoff of v: none, 0 to v, v/2 to v, or from the base to three times the
        /// previous backoff.
        #[setting(default = Full)]
        jitter: Jitter,
    },
    Constant {
        /// Backoff before each retry.
        #[setting(positive)]
        wait: SimDuration,
        /// Jitter for a backoff of v: none, 0 to v, v/2 to v, or from the base to three times the
        /// previous backoff.
        #[setting(default = Off)]
        jitter: Jitter,
    },
    Immediate,
}

impl From<BackoffKind> for Backoff {
    fn from(kind: BackoffKind) -> Backoff {
        let (base, factor, max, jitter) = match kind {
            BackoffKind::Exponential { base, factor, max, jitter } => (base, factor, max, jitter),
            BackoffKind::Constant { wait, jitter } => (wait, 1.0, wait, jitter),
            BackoffKind::Immediate => (SimDuration::ZERO, 1.0, SimDuration::ZERO, Jitter::None),
        };
        Backoff { base, factor_permille: permille(factor), max, jitter }
    }
}
