//! The random numbers of a search.
//!
//! A seed must give the same faults on every platform. The generators therefore use only integer
//! ranges, ratios and choices from slices, whose algorithms `rand` keeps portable. Its continuous
//! distributions depend on the platform's math library.

use kernel::random::Probability;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// One of the independent random streams of a run.
#[derive(Clone, Copy)]
pub(super) enum Stream {
    /// The kind of run, and its faults.
    Faults,
    /// The faults of a run from which the search learns the protocol's behavior.
    Profile,
    /// The settings and the requests of `--vary-settings`.
    Settings,
    /// The times and the orders of the scenario's upgrades.
    Upgrades,
}

impl Stream {
    /// Returns the generator of this stream for a seed.
    pub(super) fn rng(self, seed: u64) -> ChaCha8Rng {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(self as u64);
        rng
    }
}

/// Returns a number from `min` to `max` whose logarithm is roughly uniform. Returns `min`, or 1, if
/// `max` is smaller.
pub(super) fn log_uniform(rng: &mut ChaCha8Rng, min: u64, max: u64) -> u64 {
    let min = min.max(1);
    let max = max.max(min);
    let upper = max >> rng.random_range(0..=(max / min).ilog2());
    rng.random_range(upper / 2 + 1..=upper).max(min)
}

/// Returns a count from 1 to `total`. Half of the counts are at most `early`, which must be
/// positive, because the first events of a run matter most.
pub(super) fn event_count(rng: &mut ChaCha8Rng, early: u64, total: u64) -> u64 {
    let max = if rng.random_ratio(1, 2) { early } else { total.max(early) };
    rng.random_range(1..=max)
}

/// Returns a probability from 0.1 to 0.5.
pub(super) fn fault_probability(rng: &mut ChaCha8Rng) -> Probability {
    Probability::ratio(rng.random_range(1..=5), 10).expect("the ratio should be below 1")
}

/// Returns a random item. Panics if the slice is empty.
pub(super) fn one_of<'i, T>(rng: &mut ChaCha8Rng, items: &'i [T]) -> &'i T {
    items.choose(rng).expect("there should be an item to choose")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Different values would change the meaning of every saved `--run` number.
    #[test]
    fn samplers_give_their_golden_values() {
        let samples = [Stream::Faults, Stream::Profile, Stream::Settings].map(|stream| {
            let rng = &mut stream.rng(7);
            [
                rng.random_range(0..1_000_u32).into(),
                rng.random_range(0..1_000_usize) as u64,
                rng.random_range(1..=u64::MAX / 3),
                (0..100).filter(|_| rng.random_ratio(35, 100)).count() as u64,
                *one_of(rng, &[1, 2, 3, 4, 5, 6, 7]),
                log_uniform(rng, 1_000, 1_000_000_000),
                event_count(rng, 6, 1_000),
                fault_probability(rng).threshold() >> 56,
            ]
        });
        assert_eq!(
            samples,
            [
                [140, 157, 1_032_952_260_720_834_665, 38, 2, 11_716, 4, 102],
                [659, 992, 55_656_349_607_096_178, 35, 1, 2_404, 540, 102],
                [587, 300, 2_321_491_498_219_426_043, 33, 1, 60_518, 2, 76]
            ]
        );
    }
}
