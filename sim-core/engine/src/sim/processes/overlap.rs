//! The total delay of the faults that slow down one step or one write.

use std::cmp::Reverse;

use kernel::random::{Draws, Sampler};
use kernel::time::SimDuration;

/// Adds up independent samples of the delays. Each comes with the ordinal of its `draws`. A single
/// delay uses `lane` of them.
///
/// A further fault must not shorten the total. Among the random delays with the same draws, the
/// longest therefore keeps that lane, and the others take the next ones in order.
pub(super) fn total_delay<'a>(
    delays: impl Iterator<Item = (&'a Sampler, u64)>,
    draws: impl Fn(u64) -> Draws,
    lane: u32,
) -> SimDuration {
    let mut total = SimDuration::ZERO;
    let mut random = Vec::new();
    for (delay, ordinal) in delays {
        if delay.min() == delay.max() {
            total = total.saturating_add(delay.min());
        } else {
            random.push((ordinal, delay));
        }
    }
    random.sort_by_key(|(ordinal, delay)| (*ordinal, Reverse(delay.max())));
    let mut longest_alone = SimDuration::ZERO;
    for group in random.chunk_by(|(first, _), (second, _)| first == second) {
        for (rank, (ordinal, delay)) in (0..).zip(group) {
            let draws = draws(*ordinal);
            let sample = delay.sample(draws, lane + rank);
            total = total.saturating_add(sample);
            // Distributions of different shapes have no order that holds for every draw.
            let alone = if rank == 0 { sample } else { delay.sample(draws, lane) };
            longest_alone = longest_alone.max(alone);
        }
    }
    total.max(longest_alone)
}
