//! The total delay of the faults that slow down one step or one write.

use std::cmp::Reverse;

use kernel::random::{Draws, Sampler};
use kernel::time::SimDuration;

/// Adds up independent samples of the delays. A single delay uses `lane` of its draws.
///
/// A further fault must not shorten the total. Among the random delays with the same draws, the
/// longest therefore keeps that lane, and the others take the next ones in order.
pub(super) fn total_delay<'a>(
    delays: impl Iterator<Item = (&'a Sampler, Draws)> + Clone,
    lane: u32,
) -> SimDuration {
    let mut total = SimDuration::ZERO;
    let mut longest_alone = SimDuration::ZERO;
    for (position, (delay, draws)) in delays.clone().enumerate() {
        let precedes = |(other_position, (other, other_draws)): &(usize, (&Sampler, Draws))| {
            *other_position != position
                && *other_draws == draws
                && order(other, *other_position) < order(delay, position)
        };
        let rank = delays.clone().enumerate().filter(precedes).fold(0, |count, _| count + 1);
        let sample = delay.sample(draws, lane + rank);
        total = total.saturating_add(sample);
        // Distributions of different shapes have no order that holds for every draw.
        longest_alone =
            longest_alone.max(if rank == 0 { sample } else { delay.sample(draws, lane) });
    }
    total.max(longest_alone)
}

fn order(delay: &Sampler, position: usize) -> (bool, Reverse<SimDuration>, usize) {
    (delay.min() == delay.max(), Reverse(delay.max()), position)
}
