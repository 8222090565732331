//! Finds the lanes whose sampled delay lies in a given range. For uniform distributions, this takes
//! a few instructions per lane.

use core::ops::{Range, RangeInclusive};

use super::delay::{Sampler, SamplerKind};
use super::keyed::{Draws, wide_product};
use crate::time::SimDuration;

/// A filter that selects the lanes of a [`Draws`] for which the sampled delay is in a given range.
#[derive(Clone, Debug)]
pub struct DelayFilter<'a> {
    sampler: &'a Sampler,
    draws: Draws,
    /// The range of delays, in nanoseconds.
    range: RangeInclusive<u64>,
    /// Whether the range overlaps the bounds of the distribution.
    can_match: bool,
    word_range: Option<WordRange>,
}

/// The range of random words that map to a range of uniform samples.
///
/// [`Draws::below`] returns the high half of `word · sample_bound`, which is monotonic in `word`.
/// However, `below` rejects and redraws some words, so the filter falls back to [`Sampler::sample`]
/// for any word that might be rejected.
#[derive(Clone, Copy, Debug)]
struct WordRange {
    first: u64,
    /// The last word minus the first.
    width: u64,
    sample_bound: u64,
}

impl WordRange {
    /// Returns the words that map to `low..=high` when sampling from `0..sample_bound`.
    fn new(low: u64, high: u64, sample_bound: u64) -> WordRange {
        let first_word_for =
            |number: u64| (u128::from(number) << 64).div_ceil(u128::from(sample_bound));
        let saturate = |word| u64::try_from(word).unwrap_or(u64::MAX);
        let first = saturate(first_word_for(low));
        WordRange { first, width: saturate(first_word_for(high + 1) - 1) - first, sample_bound }
    }
}

impl Sampler {
    /// Returns a filter for the lanes of `draws` whose delay lies in `range`, in nanoseconds.
    #[must_use]
    pub fn filter(&self, draws: Draws, range: RangeInclusive<u64>) -> DelayFilter<'_> {
        let min = self.min_ns;
        let max = self.max_ns;
        let low = min.max(*range.start());
        let high = max.min(*range.end());
        let can_match = low <= high;
        let word_range = match (&self.kind, (max - min).checked_add(1)) {
            (SamplerKind::Uniform, Some(n)) if can_match => {
                Some(WordRange::new(low - min, high - min, n))
            }
            _ => None,
        };
        DelayFilter { sampler: self, draws, range, can_match, word_range }
    }
}

impl Sampler {
    /// Calls `each` with the result of [`Sampler::sample`] for every lane, in order. This is faster
    /// than separate calls because it dispatches on the distribution only once.
    #[inline]
    pub fn sample_each(
        &self,
        draws: Draws,
        lanes: Range<u32>,
        mut each: impl FnMut(u32, SimDuration),
    ) {
        match (&self.kind, (self.max_ns - self.min_ns).checked_add(1)) {
            (SamplerKind::Uniform, Some(n)) => {
                for lane in lanes {
                    each(lane, SimDuration::from_nanos(self.min_ns + draws.below(lane, n)));
                }
            }
            _ => {
                for lane in lanes {
                    each(lane, self.sample(draws, lane));
                }
            }
        }
    }
}

impl DelayFilter<'_> {
    /// Returns the delay of `lane` in nanoseconds if it lies in the range.
    #[must_use]
    #[inline]
    pub fn delay(&self, lane: u32) -> Option<u64> {
        if let Some(WordRange { first, width, sample_bound }) = self.word_range {
            let word = self.draws.word(lane);
            let in_range = word.wrapping_sub(first) <= width;
            if word.wrapping_mul(sample_bound) >= sample_bound {
                return in_range.then(|| self.sampler.min_ns + wide_product(word, sample_bound).0);
            }
        }
        let delay = self.sampler.sample(self.draws, lane).as_nanos();
        self.range.contains(&delay).then_some(delay)
    }

    /// Returns a bit mask in which bit `i` is set if the delay of lane `first + i` lies in the
    /// range. Bits from `count` onward are zero.
    ///
    /// # Panics
    /// Panics if `count` is not in `1..=64`.
    #[must_use]
    #[inline]
    pub fn matching_lanes(&self, first: u32, count: u32) -> u64 {
        assert!((1..=64).contains(&count), "the lane count must be between 1 and 64");
        if !self.can_match {
            return 0;
        }
        let lanes = first..first + count;
        if let Some(words) = self.word_range {
            let mut bits = 0;
            let mut may_reject = false;
            for lane in lanes.clone() {
                let word = self.draws.word(lane);
                let in_range = word.wrapping_sub(words.first) <= words.width;
                bits = bits >> 1 | u64::from(in_range) << 63;
                may_reject |= word.wrapping_mul(words.sample_bound) < words.sample_bound;
            }
            if !may_reject {
                return bits >> (64 - count);
            }
        }
        lanes.rev().fold(0, |bits, lane| {
            let delay = self.sampler.sample(self.draws, lane).as_nanos();
            bits << 1 | u64::from(self.range.contains(&delay))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Delay, DrawKey, Purpose};
    use super::*;

    #[test]
    fn filter_agrees_with_sampling_each_lane() {
        let ns = SimDuration::from_nanos;
        let uniform = |min, max| Delay::Uniform { min: ns(min), max: ns(max) };
        let exponential = Delay::Exponential { mean: ns(500), min: ns(0), max: None };
        let huge = u64::MAX / 3 * 2;
        for distribution in [
            uniform(100, 1_100),
            uniform(7, 7),
            uniform(0, 1),
            // For this range, rejection sampling often discards the first word.
            uniform(3, huge),
            uniform(0, u64::MAX),
            Delay::Fixed(ns(400)),
            exponential,
        ] {
            let sampler = distribution.sampler().expect("the delay distribution should be valid");
            for (ordinal, range) in (0..).zip([
                0..=u64::MAX,
                0..=6,
                7..=7,
                100..=100,
                101..=700,
                1_100..=1_100,
                400..=5_000,
                2_000..=huge / 2,
                huge..=u64::MAX,
                u64::MAX..=u64::MAX,
            ]) {
                let draws = DrawKey::new(9, Purpose::Delay).at(3, ordinal);
                sampler.sample_each(draws, 70..80, |lane, delay| {
                    assert_eq!(delay, sampler.sample(draws, lane), "{distribution:?} {lane}");
                });
                let filter = sampler.filter(draws, range.clone());
                for (first, count) in [(0, 64), (1_000, 1), (77, 63), (u32::MAX - 64, 64)] {
                    let bits = filter.matching_lanes(first, count);
                    assert_eq!(u128::from(bits) >> count, 0);
                    for bit in 0..count {
                        let delay = sampler.sample(draws, first + bit).as_nanos();
                        let within_range = range.contains(&delay).then_some(delay);
                        let actual = (bits >> bit & 1 == 1, filter.delay(first + bit));
                        let expected = (within_range.is_some(), within_range);
                        assert_eq!(actual, expected, "{distribution:?} {range:?} {first} {bit}");
                    }
                }
            }
        }
    }
}
