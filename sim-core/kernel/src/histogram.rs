//! A histogram of durations with bounded memory and 0.1% precision.
//!
//! The buckets are log-linear, as in HdrHistogram (Tene 2012). Each power of two is divided into
//! 1024 buckets of equal width, so a bucket is never wider than 0.1% of its values. There are fewer
//! than 57,000 buckets, regardless of the number and size of the samples. Each duration below 2 µs
//! has a separate bucket.
//!
//! The count, sum, minimum and maximum are exact. A percentile is found with the nearest-rank
//! method, and is reported as the largest sample in the bucket that contains that rank. The result
//! is therefore an actual sample. It is never below the exact percentile, and is less than 0.1%
//! above it. The result is exact if all samples in the bucket are equal.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::histogram::Histogram;
//! use stormglass::kernel::time::{Moment, SimTime, SimDuration};
//!
//! let mut latencies = Histogram::new();
//! for (event, ms) in [(1, 10), (2, 20), (3, 90)] {
//!     let at = SimTime::ZERO.after(SimDuration::from_millis(ms));
//!     latencies.add(SimTime::ZERO, Moment { at, event });
//! }
//! assert_eq!(latencies.percentile(500), Some(SimDuration::from_millis(20)));
//! assert_eq!(latencies.mean(), Some(SimDuration::from_millis(40)));
//! ```

use std::collections::BTreeMap;

use super::time::{Moment, SimDuration, SimTime};

/// The base-2 logarithm of the number of buckets per power of two.
const SUB_BUCKET_BITS: u32 = 10;

/// A histogram of durations. Record samples with [`Histogram::add`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Histogram {
    count: u64,
    sum: u128,
    min: u64,
    max: u64,
    /// The non-empty buckets, keyed by bucket index. Larger indices hold longer durations.
    buckets: BTreeMap<u32, Bucket>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Bucket {
    count: u64,
    shortest: u64,
    longest: u64,
    /// The moment at which the longest sample ended.
    end: Moment,
}

/// Returns the bucket index for a duration. The index combines the position of the highest set bit
/// with the next `SUB_BUCKET_BITS` bits.
fn bucket_index(ns: u64) -> u32 {
    let shift = (u64::BITS - SUB_BUCKET_BITS - 1).saturating_sub(ns.leading_zeros());
    #[expect(clippy::cast_possible_truncation, reason = "at most 11 bits remain after the shift")]
    let mantissa = (ns >> shift) as u32;
    // If `shift` is positive, bit `SUB_BUCKET_BITS` of the mantissa is always set, so consecutive
    // shifts give contiguous indices.
    (shift << SUB_BUCKET_BITS) + mantissa
}

impl Histogram {
    /// Creates an empty histogram.
    #[must_use]
    pub const fn new() -> Histogram {
        Histogram { count: 0, sum: 0, min: 0, max: 0, buckets: BTreeMap::new() }
    }

    /// Creates a histogram of `count` equal samples.
    #[must_use]
    pub fn repeated(duration: SimDuration, count: u64) -> Histogram {
        let longest = duration.as_nanos();
        let end = Moment { at: SimTime::from_nanos(longest), event: 0 };
        Histogram::from_buckets((count > 0).then_some(Bucket {
            count,
            shortest: longest,
            longest,
            end,
        }))
    }

    fn from_buckets(buckets: impl IntoIterator<Item = Bucket>) -> Histogram {
        let buckets: BTreeMap<u32, Bucket> =
            buckets.into_iter().map(|it| (bucket_index(it.longest), it)).collect();
        Histogram {
            count: buckets.values().map(|it| it.count).sum(),
            sum: buckets.values().map(|it| u128::from(it.count) * u128::from(it.longest)).sum(),
            min: buckets.values().next().map_or(0, |it| it.longest),
            max: buckets.values().next_back().map_or(0, |it| it.longest),
            buckets,
        }
    }

    /// Returns the samples that satisfy `predicate`. Each sample counts as the largest one in its
    /// bucket.
    #[must_use]
    pub fn filtered(&self, predicate: impl Fn(SimDuration) -> bool) -> Histogram {
        let buckets = self.buckets.values().copied();
        Histogram::from_buckets(buckets.filter(|it| predicate(SimDuration::from_nanos(it.longest))))
    }

    /// Records the duration from `since` to `now`.
    pub fn add(&mut self, since: SimTime, now: Moment) {
        let ns = now.at.since(since).as_nanos();
        self.min = if self.count == 0 { ns } else { self.min.min(ns) };
        self.max = self.max.max(ns);
        self.count += 1;
        self.sum += u128::from(ns);
        let bucket = self.buckets.entry(bucket_index(ns)).or_insert(Bucket {
            count: 0,
            shortest: ns,
            longest: ns,
            end: now,
        });
        bucket.count += 1;
        bucket.shortest = bucket.shortest.min(ns);
        if ns >= bucket.longest {
            bucket.longest = ns;
            bucket.end = now;
        }
    }

    /// Adds the samples of another histogram. The cost is proportional to the size of `other`.
    #[must_use]
    pub fn merged(mut self, other: &Histogram) -> Histogram {
        for (index, added) in &other.buckets {
            let bucket = self.buckets.entry(*index).or_insert(Bucket { count: 0, ..*added });
            bucket.count += added.count;
            bucket.shortest = bucket.shortest.min(added.shortest);
            (bucket.longest, bucket.end) =
                (bucket.longest, bucket.end).max((added.longest, added.end));
        }
        self.min = self.min().into_iter().chain(other.min()).min().map_or(0, SimDuration::as_nanos);
        self.max = self.max.max(other.max);
        self.count += other.count;
        self.sum += other.sum;
        self
    }

    /// Returns the samples recorded after `earlier`, which must be an earlier copy of this
    /// histogram. The minimum and maximum of the result are accurate to 0.1%.
    #[must_use]
    pub fn since(&self, earlier: &Histogram) -> Histogram {
        let mut buckets = self.buckets.clone();
        for (bucket_index, earlier_bucket) in &earlier.buckets {
            if let Some(bucket) = buckets.get_mut(bucket_index) {
                bucket.count = bucket.count.saturating_sub(earlier_bucket.count);
            }
        }
        buckets.retain(|_, bucket| bucket.count > 0);
        let longest = |bucket: Option<(&u32, &Bucket)>| bucket.map_or(0, |(_, it)| it.longest);
        Histogram {
            // An observer can revise a sample after a crash, so the counts need not have grown.
            count: buckets.values().map(|bucket| bucket.count).sum(),
            sum: self.sum.saturating_sub(earlier.sum),
            min: longest(buckets.first_key_value()),
            max: longest(buckets.last_key_value()),
            buckets,
        }
    }

    /// Returns the number of samples.
    #[must_use]
    pub const fn count(&self) -> u64 {
        self.count
    }

    /// Returns the smallest sample, or `None` if the histogram is empty.
    #[must_use]
    pub fn min(&self) -> Option<SimDuration> {
        self.if_nonempty(self.min)
    }

    /// Returns the largest sample, or `None` if the histogram is empty.
    #[must_use]
    pub fn max(&self) -> Option<SimDuration> {
        self.if_nonempty(self.max)
    }

    /// Returns the start and end of the largest sample, or `None` if the histogram is empty.
    #[must_use]
    pub fn slowest(&self) -> Option<(SimTime, Moment)> {
        let (_, Bucket { longest, end, .. }) = self.buckets.last_key_value()?;
        let since = end.at.as_nanos().checked_sub(*longest)?;
        Some((SimTime::ZERO.after(SimDuration::from_nanos(since)), *end))
    }

    /// Returns the mean, rounded half up to nanoseconds, or `None` if the histogram is empty.
    #[must_use]
    pub fn mean(&self) -> Option<SimDuration> {
        let count = u128::from(self.count);
        let mean = (2 * self.sum + count).checked_div(2 * count)?;
        u64::try_from(mean).ok().map(SimDuration::from_nanos)
    }

    /// Returns a nearest-rank percentile, or `None` if the histogram is empty. For example,
    /// `percentile(990)` is the p99.
    ///
    /// # Panics
    /// Panics if `permille` is greater than 1000.
    #[must_use]
    pub fn percentile(&self, permille: u16) -> Option<SimDuration> {
        Some(self.percentile_range(permille)?[1])
    }

    /// Returns the two samples between which the exact percentile lies.
    ///
    /// # Panics
    /// Panics if `permille` is greater than 1000.
    #[must_use]
    pub fn percentile_range(&self, permille: u16) -> Option<[SimDuration; 2]> {
        assert!(permille <= 1_000, "a percentile must be at most 1000 permille");
        let permille_share = u128::from(self.count) * u128::from(permille);
        let rank = permille_share.div_ceil(1_000).max(1);
        let mut cumulative = 0;
        let reaches_rank = |bucket: &&Bucket| {
            cumulative += u128::from(bucket.count);
            cumulative >= rank
        };
        let bucket = self.buckets.values().find(reaches_rank)?;
        Some([bucket.shortest, bucket.longest].map(SimDuration::from_nanos))
    }

    fn if_nonempty(&self, ns: u64) -> Option<SimDuration> {
        (self.count > 0).then_some(SimDuration::from_nanos(ns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::{Delay, DrawKey, Purpose};

    fn add(histogram: &mut Histogram, ns: u64) {
        let at = SimTime::ZERO.after(SimDuration::from_nanos(ns));
        histogram.add(SimTime::ZERO, Moment { at, event: 1 });
    }

    fn histogram_of(samples: impl IntoIterator<Item = u64>) -> Histogram {
        let mut histogram = Histogram::default();
        samples.into_iter().for_each(|ns| add(&mut histogram, ns));
        histogram
    }

    /// Returns the exact nearest-rank percentile of sorted samples.
    fn nearest_rank(sorted: &[u64], permille: u16) -> u64 {
        let rank = (sorted.len() * usize::from(permille)).div_ceil(1_000);
        sorted[rank.max(1) - 1]
    }

    const PERMILLES: [u16; 13] = [0, 1, 10, 50, 100, 250, 500, 750, 900, 950, 990, 999, 1_000];

    /// Compares the histogram with exact statistics, for up to 9,999 samples from short- and
    /// long-tailed distributions.
    #[test]
    fn matches_exact_statistics() {
        let ms = SimDuration::from_millis;
        let min = SimDuration::ZERO;
        let max = None;
        let distributions = [
            Delay::Uniform { min, max: SimDuration::from_nanos(5_000) },
            Delay::Exponential { mean: ms(10), min, max },
            Delay::LogNormal { median: ms(1), p99: SimDuration::from_secs(100), min, max },
            Delay::Pareto { scale: SimDuration::from_nanos(1), shape_ppm: 100_000, max },
        ];
        for (entity, distribution) in (0..).zip(distributions) {
            let sampler = distribution.sampler().unwrap();
            let key = DrawKey::new(1, Purpose::Delay);
            for count in [1, 2, 3, 99, 100, 101, 9_999] {
                let draw = |i| sampler.sample(key.at(entity, i), 0).as_nanos();
                let mut samples: Vec<u64> = (0..count).map(draw).collect();
                let histogram = histogram_of(samples.iter().copied());
                samples.sort();
                assert_eq!(histogram.count(), count);
                assert_eq!(histogram.min().unwrap().as_nanos(), samples[0]);
                assert_eq!(histogram.max().unwrap().as_nanos(), samples[samples.len() - 1]);
                let sum: u128 = samples.iter().copied().map(u128::from).sum();
                let mean = (2 * sum + u128::from(count)) / (2 * u128::from(count));
                assert_eq!(u128::from(histogram.mean().unwrap().as_nanos()), mean);
                for permille in PERMILLES {
                    let exact = nearest_rank(&samples, permille);
                    let reported = histogram.percentile(permille).unwrap().as_nanos();
                    assert!(reported >= exact, "{distribution:?} {permille}: {reported} {exact}");
                    assert!(
                        u128::from(reported - exact) * 1_000 < u128::from(exact.max(1)),
                        "{distribution:?} {permille}: {reported} {exact}"
                    );
                    assert!(
                        samples.binary_search(&reported).is_ok(),
                        "a percentile must be an actual sample"
                    );
                }
            }
        }
    }

    /// Bucket indices are contiguous, and no bucket is wider than 0.1% of its smallest value.
    #[test]
    fn buckets_are_in_order_and_narrow() {
        let mut last = bucket_index(0);
        for ns in 1..1 << 16 {
            let next = bucket_index(ns);
            assert!(next == last || next == last + 1, "{ns}");
            last = next;
        }
        for bit in 0..u64::BITS {
            let power = 1_u64 << bit;
            for ns in [power - 1, power, power + power / 3, power + power / 1_024] {
                assert!(bucket_index(ns) <= bucket_index(ns + 1), "{ns}");
                // A duration that is 0.1% longer falls into a later bucket.
                if let Some(longer) = ns.checked_add(ns.div_ceil(1_000)) {
                    assert!(ns == 0 || bucket_index(longer) > bucket_index(ns), "{ns}");
                }
            }
        }
        assert_eq!(bucket_index(u64::MAX), 56_319);
    }

    /// The samples have few distinct durations, so the longest one of a bucket is often tied.
    #[test]
    fn merging_parts_in_any_order_gives_the_whole() {
        for seed in 0..100 {
            let key = DrawKey::new(seed, Purpose::Delay);
            let mut whole = Histogram::new();
            let mut parts = [const { Histogram::new() }; 3];
            for event in 0..seed {
                let draws = key.at(0, event);
                let start = SimTime::from_nanos(event * 1_000_000);
                let duration = SimDuration::from_nanos(100_000 + 30 * draws.below(0, 8));
                let end = Moment { at: start.after(duration), event };
                whole.add(start, end);
                parts[usize::try_from(draws.below(1, 3)).unwrap()].add(start, end);
            }
            assert_eq!(parts.iter().fold(Histogram::new(), Histogram::merged), whole);
            assert_eq!(parts.iter().rfold(Histogram::new(), Histogram::merged), whole);
        }
    }

    #[test]
    fn since_returns_only_later_samples() {
        let earlier = histogram_of([5, 10_000_019, 900]);
        let mut histogram = earlier.clone();
        add(&mut histogram, 7);
        add(&mut histogram, 10_000_019);
        assert_eq!(histogram.since(&earlier), histogram_of([7, 10_000_019]));
        assert_eq!(histogram.since(&histogram), Histogram::new());
        assert_eq!(histogram.since(&Histogram::new()).count(), 5);
    }

    #[test]
    fn percentiles_of_equal_samples_are_exact() {
        let histogram = histogram_of(std::iter::repeat_n(10_000_019, 1_000).chain([70_000_027]));
        let samples = [500, 990, 999, 1_000]
            .map(|permille| histogram.percentile(permille).unwrap().as_nanos());
        assert_eq!(samples, [10_000_019, 10_000_019, 10_000_019, 70_000_027]);
    }

    #[test]
    fn handles_empty_histogram_and_maximum_duration() {
        let empty = Histogram::default();
        assert_eq!((empty.min(), empty.max(), empty.mean()), (None, None, None));
        assert_eq!((empty.percentile(500), empty.count()), (None, 0));
        let longest = histogram_of([u64::MAX, u64::MAX]);
        assert_eq!(longest.mean(), Some(SimDuration::MAX));
        assert_eq!(longest.percentile(10), Some(SimDuration::MAX));
    }
}
