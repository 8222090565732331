//! Delay distributions and their sampler.

use core::fmt;
use core::hash::{Hash, Hasher};
use std::sync::Arc;

use super::Draws;
use super::detmath::{exp, ln, round_to_u64};
use super::keyed::{UNIT_MAX, UNIT_MIN};
use super::normal::normal_quantile;
use crate::time::SimDuration;

/// A probability distribution of delays, with nanosecond resolution.
///
/// Samples outside `min` and `max` are clamped to the bound. If `max` is `None`, the upper bound is
/// 2⁶⁴ - 1 ns.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Delay {
    /// A constant delay.
    Fixed(SimDuration),
    /// A uniform distribution over `min..=max`.
    Uniform {
        /// The minimum delay.
        min: SimDuration,
        /// The maximum delay. Must be at least `min`.
        max: SimDuration,
    },
    /// An exponential distribution.
    Exponential {
        /// The mean before clamping. Must be positive.
        mean: SimDuration,
        /// The minimum delay.
        min: SimDuration,
        /// The maximum delay. Must be at least `min`.
        max: Option<SimDuration>,
    },
    /// A normal distribution.
    Normal {
        /// The mean before clamping.
        mean: SimDuration,
        /// The standard deviation before clamping. May be zero.
        sd: SimDuration,
        /// The minimum delay.
        min: SimDuration,
        /// The maximum delay. Must be at least `min`.
        max: Option<SimDuration>,
    },
    /// A log-normal distribution, specified by its median and 99th percentile before clamping.
    LogNormal {
        /// The median. Must be positive.
        median: SimDuration,
        /// The 99th percentile. Must be at least `median`.
        p99: SimDuration,
        /// The minimum delay.
        min: SimDuration,
        /// The maximum delay. Must be at least `min`.
        max: Option<SimDuration>,
    },
    /// A Pareto distribution: for `x ≥ scale`, a delay exceeds `x` with probability
    /// `(scale / x)^shape`.
    Pareto {
        /// The minimum delay. Must be positive.
        scale: SimDuration,
        /// The shape parameter times 10⁶. Must be positive. The mean is infinite if the shape is at
        /// most 1, and the variance is infinite if the shape is at most 2.
        shape_ppm: u32,
        /// The maximum delay. Must be at least `scale`.
        max: Option<SimDuration>,
    },
    /// A uniform choice from a list of measured delays. A value that is listed twice is twice as
    /// likely.
    Empirical(Arc<[SimDuration]>),
}

/// An invalid parameter of a [`Delay`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DelayError {
    /// A field that must be positive is zero.
    Zero {
        /// The name of the field.
        field: &'static str,
    },
    /// A field is less than another field that is its lower bound.
    Order {
        /// The name of the field that is too small.
        field: &'static str,
        /// The name of the field that is the lower bound.
        lower_bound: &'static str,
    },
    /// The list of delays is empty.
    Empty {
        /// The name of the field.
        field: &'static str,
    },
}

/// A validated [`Delay`] distribution with precomputed constants, ready for sampling.
#[derive(Clone, Debug, PartialEq)]
pub struct Sampler {
    pub(super) kind: SamplerKind,
    pub(super) min_ns: u64,
    pub(super) max_ns: u64,
}

/// The distribution family and its parameters, apart from the bounds. Durations are in nanoseconds.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SamplerKind {
    Fixed,
    Uniform,
    Exponential { mean: f64 },
    Normal { mean: f64, sd: f64 },
    LogNormal { median: f64, sigma: f64 },
    Pareto { scale: f64, shape: f64 },
    Empirical(Arc<[SimDuration]>),
}

// The floats are computed from validated durations, so they are never NaN.
impl Eq for Sampler {}

impl Hash for Sampler {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.min_ns, self.max_ns).hash(state);
        core::mem::discriminant(&self.kind).hash(state);
        let (first, second) = match &self.kind {
            SamplerKind::Fixed | SamplerKind::Uniform => return,
            SamplerKind::Empirical(delays) => return delays.hash(state),
            SamplerKind::Exponential { mean } => (*mean, 0.0),
            SamplerKind::Normal { mean, sd } => (*mean, *sd),
            SamplerKind::LogNormal { median, sigma } => (*median, *sigma),
            SamplerKind::Pareto { scale, shape } => (*scale, *shape),
        };
        (first.to_bits(), second.to_bits()).hash(state);
    }
}

impl Delay {
    /// Validates the parameters and returns a sampler.
    ///
    /// # Errors
    /// Returns a [`DelayError`] if a parameter that must be positive is zero, the bounds are
    /// reversed, or the list of delays is empty.
    pub fn sampler(&self) -> Result<Sampler, DelayError> {
        let (distribution, min, max) = match self.clone() {
            Self::Fixed(delay) => (SamplerKind::Fixed, delay, Some(delay)),
            Self::Uniform { min, max } => (SamplerKind::Uniform, min, Some(max)),
            Self::Exponential { mean, min, max } => {
                let mean = require_positive(mean, "mean")?;
                (SamplerKind::Exponential { mean }, min, max)
            }
            Self::Normal { mean, sd, min, max } => {
                let mean = float_ns(mean);
                let sd = float_ns(sd);
                (SamplerKind::Normal { mean, sd }, min, max)
            }
            Self::LogNormal { median, p99, min, max } => {
                require_at_least(("p99", p99), ("median", median))?;
                let median = require_positive(median, "median")?;
                let sigma = ln(float_ns(p99) / median) / Z_99;
                (SamplerKind::LogNormal { median, sigma }, min, max)
            }
            Self::Pareto { scale, shape_ppm, max } => {
                if shape_ppm == 0 {
                    return Err(DelayError::Zero { field: "shape_ppm" });
                }
                if let Some(max) = max {
                    require_at_least(("max", max), ("scale", scale))?;
                }
                let shape = f64::from(shape_ppm) / 1e6;
                let distribution =
                    SamplerKind::Pareto { scale: require_positive(scale, "scale")?, shape };
                (distribution, scale, max)
            }
            Self::Empirical(delays) => {
                let (Some(min), Some(max)) = (delays.iter().min(), delays.iter().max()) else {
                    return Err(DelayError::Empty { field: "delays" });
                };
                let min = *min;
                let max = *max;
                (SamplerKind::Empirical(delays), min, Some(max))
            }
        };
        let max = max.unwrap_or(SimDuration::from_nanos(u64::MAX));
        require_at_least(("max", max), ("min", min))?;
        Ok(Sampler { kind: distribution, min_ns: min.as_nanos(), max_ns: max.as_nanos() })
    }
}

impl Sampler {
    /// Returns the configured upper bound, or the maximum duration if the distribution is
    /// unbounded.
    #[must_use]
    pub fn upper_bound(&self) -> SimDuration {
        match &self.kind {
            SamplerKind::Empirical(delays) => {
                delays.iter().copied().max().unwrap_or(SimDuration::ZERO)
            }
            _ => SimDuration::from_nanos(self.max_ns),
        }
    }

    /// Samples the delay for `lane`. This uses one random word, except when a uniform sample is
    /// rejected and redrawn.
    ///
    /// In the formulas, `u` is [`Draws::unit`] and Φ⁻¹ is
    /// [`normal_quantile`](super::normal_quantile):
    ///
    /// ```text
    /// Fixed, Uniform   integers only: min + below(max - min + 1)
    /// Exponential      mean · -ln u
    /// Normal           mean + sd · Φ⁻¹(u)
    /// LogNormal        median · exp(sigma · Φ⁻¹(u)),   sigma = ln(p99 / median) / Φ⁻¹(0.99)
    /// Pareto           scale · exp(-ln u / shape)
    /// Empirical        integers only: the item at index below(count)
    /// ```
    ///
    /// The result is rounded half up to nanoseconds, saturating on overflow, and then clamped to
    /// the bounds.
    #[inline(always)] // Lets the caller skip the draws of a fixed delay.
    pub fn sample(&self, draws: Draws, lane: u32) -> SimDuration {
        let ns = match &self.kind {
            SamplerKind::Fixed => self.min_ns,
            SamplerKind::Uniform => match (self.max_ns - self.min_ns).checked_add(1) {
                Some(count) => self.min_ns + draws.below(lane, count),
                None => draws.word(lane),
            },
            SamplerKind::Empirical(delays) => {
                #[expect(
                    clippy::cast_possible_truncation,
                    reason = "the value is less than the slice length"
                )]
                let item = draws.below(lane, delays.len() as u64) as usize;
                return delays[item];
            }
            _ => self.inverse_cdf(draws.unit(lane)),
        };
        SimDuration::from_nanos(ns)
    }

    /// Returns the smallest delay that can actually be sampled, which may be greater than the
    /// configured minimum.
    pub fn min(&self) -> SimDuration {
        SimDuration::from_nanos(match self.kind {
            SamplerKind::Fixed | SamplerKind::Uniform | SamplerKind::Empirical(_) => self.min_ns,
            SamplerKind::Exponential { .. } | SamplerKind::Pareto { .. } => {
                self.inverse_cdf(UNIT_MAX)
            }
            SamplerKind::Normal { .. } | SamplerKind::LogNormal { .. } => {
                self.inverse_cdf(UNIT_MIN)
            }
        })
    }

    /// Returns the largest delay that can actually be sampled, which may be less than the
    /// configured maximum.
    pub fn max(&self) -> SimDuration {
        SimDuration::from_nanos(match self.kind {
            SamplerKind::Fixed | SamplerKind::Uniform | SamplerKind::Empirical(_) => self.max_ns,
            SamplerKind::Exponential { .. } | SamplerKind::Pareto { .. } => {
                self.inverse_cdf(UNIT_MIN)
            }
            SamplerKind::Normal { .. } | SamplerKind::LogNormal { .. } => {
                self.inverse_cdf(UNIT_MAX)
            }
        })
    }

    /// Evaluates the inverse CDF of a continuous distribution. For the exponential and Pareto
    /// distributions, `u` is the upper tail probability, so the result decreases with `u`.
    fn inverse_cdf(&self, u: f64) -> u64 {
        let ns = match self.kind {
            SamplerKind::Fixed | SamplerKind::Uniform | SamplerKind::Empirical(_) => {
                unreachable!("discrete distributions should be sampled without the inverse CDF")
            }
            SamplerKind::Exponential { mean } => mean * -ln(u),
            SamplerKind::Normal { mean, sd } => mean + sd * normal_quantile(u),
            SamplerKind::LogNormal { median, sigma } => median * exp(sigma * normal_quantile(u)),
            SamplerKind::Pareto { scale, shape } => scale * exp(-ln(u) / shape),
        };
        round_to_u64(ns).clamp(self.min_ns, self.max_ns)
    }
}

impl fmt::Display for DelayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Zero { field } => write!(f, "`{field}` must be greater than zero"),
            Self::Order { field, lower_bound } => {
                write!(f, "`{field}` must be at least `{lower_bound}`")
            }
            Self::Empty { field } => write!(f, "`{field}` must not be empty"),
        }
    }
}

impl core::error::Error for DelayError {}

/// Φ⁻¹(0.99).
const Z_99: f64 = 2.326_347_874_040_841;

fn float_ns(duration: SimDuration) -> f64 {
    duration.as_nanos() as f64
}

fn require_positive(duration: SimDuration, field: &'static str) -> Result<f64, DelayError> {
    if duration.as_nanos() == 0 {
        return Err(DelayError::Zero { field });
    }
    Ok(float_ns(duration))
}

fn require_at_least(
    (field, large): (&'static str, SimDuration),
    (lower_bound, small): (&'static str, SimDuration),
) -> Result<(), DelayError> {
    if large < small {
        return Err(DelayError::Order { field, lower_bound });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::statistics::{chi_square_deviation, kolmogorov_smirnov};
    use super::super::{DrawKey, Purpose};
    use super::*;

    const MS: u64 = 1_000_000;

    fn ms(n: u64) -> SimDuration {
        SimDuration::from_nanos(n * MS)
    }

    fn sampler(delay: Delay) -> Sampler {
        delay.sampler().unwrap()
    }

    fn all_distributions() -> [Delay; 5] {
        let min = SimDuration::from_nanos(0);
        let max = None;
        [
            Delay::Uniform { min: ms(1), max: ms(10) },
            Delay::Exponential { mean: ms(5), min, max },
            Delay::Normal { mean: ms(50), sd: ms(10), min, max },
            Delay::LogNormal { median: ms(20), p99: ms(100), min, max },
            Delay::Pareto { scale: ms(1), shape_ppm: 1_500_000, max },
        ]
    }

    /// Reference vectors in nanoseconds, for seed 42, purpose `Delay`, entity 7, ordinal 1000 and
    /// lanes 0 to 7.
    #[test]
    fn matches_reference_vectors() {
        let draws = DrawKey::new(42, Purpose::Delay).at(7, 1000);
        let expected = [
            [8403878, 5451775, 2725540, 3316689, 3461354, 1313655, 4018213, 2104616],
            [976103, 3519609, 8258421, 6785427, 6482564, 16783431, 5462797, 10488631],
            [59255232, 49865681, 41284492, 43486489, 43976898, 31861519, 45748319, 38385781],
            [37941187, 19815009, 10943734, 12744602, 13184420, 5702229, 14903381, 8955120],
            [1138996, 1598845, 3007541, 2471249, 2373443, 9372602, 2071707, 4049057],
        ];
        for (distribution, expected) in all_distributions().into_iter().zip(expected) {
            let values = [0, 1, 2, 3, 4, 5, 6, 7]
                .map(|lane| sampler(distribution.clone()).sample(draws, lane).as_nanos());
            assert_eq!(values, expected, "{distribution:?}");
        }
        assert_eq!(sampler(Delay::Fixed(ms(3))).sample(draws, 0), ms(3));
    }

    fn samples(delay: Delay) -> Vec<f64> {
        let sampler = sampler(delay);
        let key = DrawKey::new(11, Purpose::Delay);
        let draw = |i| sampler.sample(key.at(1, i), 0).as_nanos() as f64;
        (0..20_000).map(draw).collect()
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "std is the reference implementation for these tests"
    )]
    mod cdf {
        /// Computes the normal CDF with the Taylor series from Marsaglia 2004, "Evaluating the
        /// Normal Distribution".
        pub fn normal(z: f64) -> f64 {
            if z.abs() > 7.0 {
                return f64::from(z > 0.0);
            }
            let mut sum = z;
            let mut term = z;
            let mut i = 1.0;
            while sum + term != sum {
                i += 2.0;
                term *= z * z / i;
                sum += term;
            }
            0.5 + sum * (-0.5 * z * z).exp() / (2.0 * std::f64::consts::PI).sqrt()
        }

        pub fn exponential(x: f64) -> f64 {
            1.0 - (-x).exp()
        }

        pub fn log_normal(x: f64, p99: f64) -> f64 {
            normal(x.ln() / p99.ln() * 2.3263478740408408)
        }

        pub fn pareto(x: f64, shape: f64) -> f64 {
            1.0 - x.powf(-shape)
        }
    }

    #[test]
    fn samples_pass_kolmogorov_smirnov_test() {
        let [uniform, exponential, normal, log_normal, pareto] = all_distributions().map(samples);
        let ms = MS as f64;
        let distances = [
            kolmogorov_smirnov(uniform, |x| (x / ms - 1.0) / 9.0),
            kolmogorov_smirnov(exponential.clone(), |x| cdf::exponential(x / ms / 5.0)),
            kolmogorov_smirnov(normal, |x| cdf::normal((x / ms - 50.0) / 10.0)),
            kolmogorov_smirnov(log_normal, |x| cdf::log_normal(x / ms / 20.0, 5.0)),
            kolmogorov_smirnov(pareto, |x| cdf::pareto(x / ms, 1.5)),
        ];
        assert!(distances.iter().all(|d| (0.3..1.95).contains(d)), "{distances:.2?}");
        // Check the test's sensitivity: it must detect a mean that is off by 6%.
        assert!(kolmogorov_smirnov(exponential, |x| cdf::exponential(x / ms / 5.3)) > 1.95);
    }

    #[test]
    fn uniform_includes_both_ends() {
        let [min, max] = [10, 15].map(SimDuration::from_nanos);
        let mut counts = [0; 6];
        for ns in samples(Delay::Uniform { min, max }) {
            let index = (10..16).position(|candidate| f64::from(candidate) == ns);
            counts[index.unwrap()] += 1;
        }
        assert!(chi_square_deviation(&counts) < 4.0, "{counts:?}");
        let [min, max] = [0, u64::MAX].map(SimDuration::from_nanos);
        let draws = DrawKey::new(1, Purpose::Delay).at(0, 0);
        let widest = sampler(Delay::Uniform { min, max }).sample(draws, 4);
        assert_eq!(widest.as_nanos(), draws.word(4));
    }

    #[test]
    fn log_normal_matches_median_and_p99() {
        let delay = Delay::LogNormal { median: ms(20), p99: ms(100), min: ms(0), max: None };
        let values = samples(delay);
        let count_up_to =
            |limit: u64| values.iter().filter(|&&ns| ns <= (limit * MS) as f64).count();
        assert!(count_up_to(20).abs_diff(10_000) < 300);
        assert!(count_up_to(100).abs_diff(19_800) < 60);
    }

    #[test]
    fn samples_are_clamped_to_bounds() {
        let min = ms(15);
        let max = Some(ms(30));
        for delay in [
            Delay::Exponential { mean: ms(20), min, max },
            Delay::Normal { mean: ms(20), sd: ms(10), min, max },
            Delay::LogNormal { median: ms(20), p99: ms(100), min, max },
            Delay::Pareto { scale: ms(15), shape_ppm: 500_000, max },
        ] {
            let sampler = sampler(delay.clone());
            assert_eq!((sampler.min(), sampler.max()), (ms(15), ms(30)));
            let values = samples(delay);
            assert!(values.iter().all(|ns| (15e6..=30e6).contains(ns)));
            assert!(values.contains(&30e6));
        }
    }

    #[test]
    fn extremes_without_bounds() {
        let bounds = all_distributions().map(|distribution| {
            let sampler = sampler(distribution);
            (sampler.min().as_nanos(), sampler.max().as_nanos())
        });
        let expected = [
            (1_000_000, 10_000_000),
            (0, 183684003),
            (0, 132095362),
            (68298, 5856679057),
            (1_000_000, 43_290_557_638_723_648),
        ];
        assert_eq!(bounds, expected);
        for (distribution, (min, max)) in all_distributions().into_iter().zip(bounds) {
            assert!(samples(distribution).iter().all(|&ns| ns >= min as f64 && ns <= max as f64));
        }
        // A sample that overflows saturates at the upper bound.
        let heavy_tailed = Delay::Pareto { scale: ms(1), shape_ppm: 1, max: None };
        assert_eq!(sampler(heavy_tailed).max().as_nanos(), u64::MAX);
    }

    #[test]
    fn empirical_samples_are_uniform() {
        let delays = [ms(3), ms(1), ms(3), ms(40)];
        let distribution = Delay::Empirical(delays.into());
        let values = samples(distribution.clone());
        let counts =
            [1.0, 3.0, 40.0].map(|delay| values.iter().filter(|ns| **ns == delay * 1e6).count());
        // In 20,000 samples, a value with probability 1/4 has a standard deviation of 61.
        for (count, expected) in counts.into_iter().zip([5_000, 10_000, 5_000]) {
            assert!(count.abs_diff(expected) < 300, "{counts:?}");
        }
        assert_eq!(
            (sampler(distribution.clone()).min(), sampler(distribution).max()),
            (ms(1), ms(40))
        );
        let empty = Delay::Empirical([].into()).sampler();
        assert_eq!(empty, Err(DelayError::Empty { field: "delays" }));
    }

    #[test]
    fn degenerate_distributions_are_constant() {
        let min = ms(0);
        let max = None;
        for delay in [
            Delay::Fixed(ms(7)),
            Delay::Uniform { min: ms(7), max: ms(7) },
            Delay::Normal { mean: ms(7), sd: ms(0), min, max },
            Delay::LogNormal { median: ms(7), p99: ms(7), min, max },
        ] {
            assert!(samples(delay.clone()).iter().all(|&ns| ns == 7e6), "{delay:?}");
        }
    }

    #[test]
    fn rejects_invalid_parameters() {
        let min = ms(2);
        let max = Some(ms(1));
        let zero = |field| Err(DelayError::Zero { field });
        let order = |field, lower_bound| Err(DelayError::Order { field, lower_bound });
        for (delay, error) in [
            (Delay::Uniform { min: ms(2), max: ms(1) }, order("max", "min")),
            (Delay::Exponential { mean: ms(0), min: ms(0), max: None }, zero("mean")),
            (Delay::Exponential { mean: ms(1), min, max }, order("max", "min")),
            (Delay::Normal { mean: ms(1), sd: ms(1), min, max }, order("max", "min")),
            (
                Delay::LogNormal { median: ms(2), p99: ms(1), min, max: None },
                order("p99", "median"),
            ),
            (Delay::LogNormal { median: ms(0), p99: ms(1), min, max: None }, zero("median")),
            (Delay::Pareto { scale: ms(0), shape_ppm: 1, max: None }, zero("scale")),
            (Delay::Pareto { scale: ms(1), shape_ppm: 0, max: None }, zero("shape_ppm")),
            (Delay::Pareto { scale: ms(2), shape_ppm: 1, max }, order("max", "scale")),
        ] {
            assert_eq!(delay.sampler(), error);
        }
    }
}
