//! The random numbers of a walk.

use kernel::random::{DrawKey, Draws};

/// A sequence of random numbers.
pub(super) struct Stream {
    draws: Draws,
    lane: u32,
}

impl Stream {
    pub(super) fn new(key: &DrawKey, entity: u64, ordinal: u64) -> Stream {
        Stream { draws: key.at(entity, ordinal), lane: 0 }
    }

    pub(super) fn below(&mut self, n: u64) -> u64 {
        self.lane += 1;
        self.draws.below(self.lane, n)
    }

    pub(super) fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap_or(0)
    }

    pub(super) fn choose<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.index(items.len())]
    }

    pub(super) fn percent(&mut self, percent: u32) -> bool {
        percent > 0 && self.below(100) < percent.into()
    }
}
