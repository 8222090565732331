//! Seed ranges of a search, and their division into shards.

use run::Shard;

/// The seeds of a search, or the subset that belongs to one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchSeeds {
    /// The first seed of the range.
    pub first: u64,
    /// The last seed of the range, inclusive.
    pub last: u64,
    /// The shard to run. Seeds are assigned to shards round-robin.
    pub shard: Shard,
}

/// The seeds 1 to 1,000.
impl Default for SearchSeeds {
    fn default() -> SearchSeeds {
        SearchSeeds::unsharded(1, 1_000)
    }
}

impl SearchSeeds {
    /// Returns the unsharded range from `first` to `last`, inclusive.
    #[must_use]
    pub fn unsharded(first: u64, last: u64) -> SearchSeeds {
        SearchSeeds { first, last, shard: Shard::default() }
    }

    /// Returns the number of seeds in this shard.
    #[must_use]
    pub fn count(&self) -> u64 {
        let all = (self.last.saturating_sub(self.first)).saturating_add(1);
        let Shard { index, count } = self.shard;
        let earlier_shards = u64::from(index) - 1;
        all.saturating_sub(earlier_shards).div_ceil(count.into())
    }

    /// Returns the seeds of this shard after its first `count`, or `None` if there are no more.
    #[must_use]
    pub fn skip(self, count: u64) -> Option<SearchSeeds> {
        (count < self.count()).then(|| SearchSeeds {
            first: self.first + count * u64::from(self.shard.count),
            ..self
        })
    }

    /// Returns the seed at a zero-based position within this shard.
    pub(super) fn seed(&self, position: u64) -> u64 {
        let Shard { index, count } = self.shard;
        let offset = position.saturating_mul(count.into()) + u64::from(index) - 1;
        self.first.saturating_add(offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_seed_belongs_to_exactly_one_shard() {
        for count in 1..5 {
            let mut covered = Vec::new();
            for index in 1..=count {
                let shard = Shard { index, count };
                let runs = SearchSeeds { shard, ..SearchSeeds::unsharded(130, 141) };
                covered.extend((0..runs.count()).map(|position| runs.seed(position)));
            }
            covered.sort();
            assert!(covered.into_iter().eq(130..=141), "{count} shards");
        }
    }
}
