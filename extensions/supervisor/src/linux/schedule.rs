//! The seeded choices of the thread scheduler.
//!
//! Computation takes no virtual time, so two requests would never overlap unless a thread is
//! delayed. Each program samples its own rates, as in swarm testing (Groce et al. 2012).

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// The mean numbers of system calls between two preemptions, and between two delays.
const PREEMPTION_INTERVALS: [u64; 3] = [u64::MAX, 128, 16];
const DELAY_INTERVALS: [u64; 4] = [u64::MAX, 512, 64, 8];
/// The shortest delay, in nanoseconds, and the number of times that it can double. Linux has time
/// slices of a few milliseconds.
const DELAY_MIN: u64 = 50_000;
const DELAY_DOUBLINGS: u64 = 8;
/// Delays take at most one part in this many of the time, so that they do not cause timeouts.
const DELAY_SHARE: u64 = 10;

pub struct Schedule {
    rng: ChaCha8Rng,
    preemption_interval: u64,
    delay_interval: u64,
    /// The earliest time of the next delay.
    next_delay: u64,
}

impl Schedule {
    pub fn new(seed: u64) -> Schedule {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(1);
        let mut choose = |options: &[u64]| options[rng.next_u32() as usize % options.len()];
        let preemption_interval = choose(&PREEMPTION_INTERVALS);
        let delay_interval = choose(&DELAY_INTERVALS);
        Schedule { rng, preemption_interval, delay_interval, next_delay: 0 }
    }

    /// Returns the position, among `count` threads, at which the search for a runnable one starts.
    pub fn first_candidate(&mut self, count: usize) -> usize {
        self.below(count as u64) as usize
    }

    /// Decides whether to preempt a thread before its system call. Returns the time at which it may
    /// continue.
    pub fn preempt(&mut self, now: u64) -> Option<u64> {
        if now >= self.next_delay && self.below(self.delay_interval) == 0 {
            let delay = DELAY_MIN << self.below(DELAY_DOUBLINGS + 1);
            self.next_delay = now + DELAY_SHARE * delay;
            return Some(now + delay);
        }
        (self.below(self.preemption_interval) == 0).then_some(now)
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.rng.next_u64() % bound.max(1)
    }
}
