//! The φ accrual failure detector, which estimates the timeout from recent heartbeat inter-arrival
//! times.
//!
//! Source: Hayashibara, Défago, Yared and Katayama 2004. This module provides a timeout policy for
//! the detector in `heartbeat.rs`.
//!
//! The suspicion level is φ(t) = −log₁₀ P(t), where P(t) is the probability that the next heartbeat
//! arrives more than t after the previous one. A process is suspected when φ reaches the threshold
//! Φ.
//!
//! φ increases with t, so the time at which it reaches Φ can be computed in advance, using only
//! integer arithmetic and no logarithms. For normally distributed inter-arrival times (as in the
//! paper), that time is mean + z·sd, where z is the standard normal quantile at 1 − 10^−Φ. For
//! exponentially distributed ones (as in Cassandra), it is Φ·ln(10)·mean.
//!
//! If the inter-arrival times exactly follow the estimated distribution, one in 10^Φ heartbeats
//! causes a false suspicion. The actual rate is somewhat higher, because the parameters are
//! estimated from a finite sample.
//!
//! Limitations: after network conditions change, the estimate is wrong until the sampling window
//! has adapted.

use alloc::collections::VecDeque;

use kernel::prelude::*;

use super::heartbeat::{SUSPICION_REVOKED, TimeoutPolicy};
use super::{Detector, EventuallyAccurate, HeartbeatDetector};

/// The assumed distribution of heartbeat inter-arrival times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum InterArrivalModel {
    /// A normal distribution, as in the paper.
    Normal,
    /// An exponential distribution. Only the mean is estimated.
    Exponential,
}

/// The maximum threshold Φ, which corresponds to one false suspicion per 10⁸ heartbeats.
pub const MAX_PHI: u32 = 8;

/// Quantiles of the standard normal distribution at 1 − 10^−Φ for Φ = 1 to 8, scaled by 10⁶.
const Z_PPM: [u64; MAX_PHI as usize] =
    [1_281_552, 2_326_348, 3_090_232, 3_719_016, 4_264_891, 4_753_424, 5_199_338, 5_612_001];

/// ln 10, scaled by 10⁶.
const LN_10_PPM: u64 = 2_302_585;

const PPM: u128 = 1_000_000;

/// Upper limit on a sample, about three days. It keeps the sum of squares from overflowing.
const MAX_INTERVAL_NS: u64 = 1 << 48;

/// The maximum size of the sampling window.
pub const MAX_WINDOW_SIZE: u32 = 10_000;

impl InterArrivalModel {
    /// Returns the time after a heartbeat at which φ reaches `phi` (1 to [`MAX_PHI`]), given the
    /// mean and standard deviation of the inter-arrival times.
    #[must_use]
    pub fn timeout(self, phi: u32, mean: SimDuration, sd: SimDuration) -> SimDuration {
        let mean = u128::from(mean.as_nanos());
        let sd = u128::from(sd.as_nanos());
        let phi = phi.clamp(1, MAX_PHI);
        let ns = match self {
            InterArrivalModel::Normal => mean + u128::from(Z_PPM[phi as usize - 1]) * sd / PPM,
            InterArrivalModel::Exponential => u128::from(phi) * u128::from(LN_10_PPM) * mean / PPM,
        };
        SimDuration::from_nanos(u64::try_from(ns).unwrap_or(u64::MAX))
    }
}

/// Settings of the φ accrual failure detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct Settings {
    /// Distribution assumed for heartbeat inter-arrival times.
    #[setting(default = Normal, vary = [Exponential], forfeits = &["strong_completeness"])]
    pub model: InterArrivalModel,
    /// Suspicion threshold: a node is suspected once the probability of a later heartbeat drops to
    /// 10^-phi.
    #[setting(default = 8, range = 1..=MAX_PHI, vary = [6, 12])]
    pub phi: u32,
    /// Number of inter-arrival times in the sampling window.
    #[setting(name = "window", default = 1000, range = 1..=MAX_WINDOW_SIZE, vary = [10, 100])]
    pub window_size: u32,
    /// Minimum number of samples before the estimate is used.
    #[setting(default = 3, range = 1..=MAX_WINDOW_SIZE, vary = [2, 10])]
    pub min_samples: u32,
    /// Timeout until there are enough samples.
    #[setting(default = "5s", positive)]
    pub initial_timeout: SimDuration,
    /// Acceptable heartbeat pause, added to the estimate; needed if all intervals are equal.
    ///
    /// Akka calls this `acceptable-heartbeat-pause`.
    #[setting(default = "1ms", vary = ["100ms", "1s"])]
    pub acceptable_pause: SimDuration,
}

/// An adaptive timeout policy, based on a sampling window of one peer's heartbeat inter-arrival
/// times.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PhiAccrual {
    settings: Settings,
    intervals_ns: VecDeque<u64>,
    sum: u128,
    sum_of_squares: u128,
}

impl PhiAccrual {
    /// Creates a policy with an empty sampling window.
    #[must_use]
    pub const fn new(settings: Settings) -> Self {
        PhiAccrual { settings, intervals_ns: VecDeque::new(), sum: 0, sum_of_squares: 0 }
    }

    fn add_sample(&mut self, interval_ns: u64) {
        self.intervals_ns.push_back(interval_ns);
        self.sum += u128::from(interval_ns);
        self.sum_of_squares += u128::from(interval_ns) * u128::from(interval_ns);
    }

    fn evict_oldest(&mut self) {
        if let Some(interval_ns) = self.intervals_ns.pop_front() {
            self.sum -= u128::from(interval_ns);
            self.sum_of_squares -= u128::from(interval_ns) * u128::from(interval_ns);
        }
    }

    /// Returns the mean and standard deviation of the samples. The window must not be empty.
    fn mean_and_sd(&self) -> (SimDuration, SimDuration) {
        let count = self.intervals_ns.len() as u128;
        let mean = self.sum / count;
        // The subtraction cannot underflow, because n·Σx² ≥ (Σx)² (Cauchy–Schwarz inequality).
        let variance = (count * self.sum_of_squares - self.sum * self.sum) / (count * count);
        let to_duration = |ns: u128| SimDuration::from_nanos(u64::try_from(ns).unwrap_or(u64::MAX));
        (to_duration(mean), to_duration(variance.isqrt()))
    }
}

impl TimeoutPolicy for PhiAccrual {
    fn record_interval(&mut self, interval: SimDuration) {
        let window_size = self.settings.window_size.clamp(1, MAX_WINDOW_SIZE);
        if self.intervals_ns.len() as u128 >= u128::from(window_size) {
            self.evict_oldest();
        }
        self.add_sample(interval.as_nanos().min(MAX_INTERVAL_NS));
    }

    fn timeout(&self) -> SimDuration {
        let Settings { model, phi, min_samples, initial_timeout, acceptable_pause, window_size } =
            self.settings;
        // The required number of samples cannot exceed the window size.
        let min_samples = min_samples.clamp(1, window_size.clamp(1, MAX_WINDOW_SIZE));
        if (self.intervals_ns.len() as u128) < u128::from(min_samples) {
            return initial_timeout;
        }
        let (mean, sd) = self.mean_and_sd();
        model.timeout(phi, mean, sd).saturating_add(acceptable_pause)
    }
}

/// A heartbeat detector whose timeout follows the φ accrual policy.
pub type PhiAccrualDetector = HeartbeatDetector<PhiAccrual>;

/// The settings of [`PhiAccrualDetector`].
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(SUSPICION_REVOKED)]
pub struct PhiAccrualDetectorSettings {
    /// Heartbeat interval.
    #[setting(name = "every", default = "1s", positive, vary = ["250ms", "500ms"])]
    heartbeat_interval: SimDuration,
    #[setting(flatten)]
    settings: Settings,
}

impl ProtocolSpec for PhiAccrualDetectorSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PhiAccrualDetector",
        description: "phi accrual failure detector with an adaptive timeout",
        messages: MessageComplexity::Approximate("n*(n-1) per interval"),
        source: "Hayashibara et al. 2004",
        layers: &["HeartbeatDetector"],
        // After one long gap between heartbeats, the estimated timeout can be arbitrarily large, so
        // a crash may not be detected in time.
        fault_free_only: &["strong_completeness"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Detector<EventuallyAccurate>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        HeartbeatDetector::new(self.heartbeat_interval, PhiAccrual::new(self.settings))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::random::normal_quantile;

    const fn ms(ms: u64) -> SimDuration {
        SimDuration::from_millis(ms)
    }

    const fn new_policy(model: InterArrivalModel, window_size: u32) -> PhiAccrual {
        PhiAccrual::new(Settings {
            model,
            phi: 3,
            window_size,
            min_samples: 2,
            initial_timeout: ms(700),
            acceptable_pause: ms(5),
        })
    }

    /// The table matches the inverse CDF of the standard normal distribution.
    #[test]
    fn quantile_table_matches_normal_distribution() {
        let mut tail_probability = 1.0;
        for (phi, z_ppm) in (1..).zip(Z_PPM) {
            tail_probability /= 10.0;
            let exact = -normal_quantile(tail_probability) * 1e6;
            #[expect(clippy::cast_precision_loss, reason = "the value has only seven digits")]
            let error = (exact - z_ppm as f64).abs();
            assert!(error <= 1.0, "phi {phi}: expected {exact}, but the table has {z_ppm}");
        }
    }

    #[test]
    fn uses_estimate_after_min_samples() {
        let mut normal = new_policy(InterArrivalModel::Normal, 10);
        normal.record_interval(ms(90));
        assert_eq!(normal.timeout(), ms(700));
        normal.record_interval(ms(110));
        // The mean is 100 and the standard deviation is 10, so the timeout is 100 + 3.090232·10
        // plus the acceptable pause.
        assert_eq!(normal.timeout(), SimDuration::from_nanos(130_902_320 + 5_000_000));
        let mut exponential = new_policy(InterArrivalModel::Exponential, 10);
        exponential.record_interval(ms(90));
        exponential.record_interval(ms(110));
        assert_eq!(exponential.timeout(), SimDuration::from_nanos(3 * 230_258_500 + 5_000_000));
    }

    #[test]
    fn evicts_samples_outside_window() {
        let mut policy = new_policy(InterArrivalModel::Normal, 2);
        for interval in [10_000, 100, 100] {
            policy.record_interval(ms(interval));
        }
        assert_eq!(policy.timeout(), ms(105));
        assert_eq!(policy.intervals_ns.len(), 2);
    }

    /// Inter-arrival times depend on the network. No value may cause a panic.
    #[test]
    fn maximum_intervals_do_not_overflow() {
        let mut policy = new_policy(InterArrivalModel::Normal, MAX_WINDOW_SIZE);
        for index in 0..MAX_WINDOW_SIZE {
            policy.record_interval(if index % 2 == 0 {
                SimDuration::MAX
            } else {
                SimDuration::ZERO
            });
        }
        assert!(policy.timeout() > SimDuration::from_secs(86_400));
    }
}
