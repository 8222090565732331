//! The seeds of a search, their grammar, and their division into shards.

use std::ops::RangeInclusive;
use std::str::FromStr;

use format::{check_range_notation, parse_range};
use run::Shard;

/// The distance between the seeds of the first runs of two consecutive search seeds.
pub(super) const RUNS_PER_SEARCH_SEED: u64 = 1_000_000_000;

/// The seeds of a search in the order in which they are tried, or those of one shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchSeeds {
    /// At least one range. The ranges are disjoint and not empty.
    ranges: Vec<RangeInclusive<u64>>,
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
    ///
    /// # Panics
    /// Panics if the range is empty.
    #[must_use]
    pub fn unsharded(first: u64, last: u64) -> SearchSeeds {
        assert!(first <= last, "a search needs at least one seed");
        let range = first..=last;
        SearchSeeds { ranges: vec![range], shard: Shard::default() }
    }

    /// Returns the number of seeds in this shard.
    #[must_use]
    pub fn count(&self) -> u64 {
        let lengths = self.ranges.iter().map(|it| (it.end() - it.start()).saturating_add(1));
        let all = lengths.fold(0, u64::saturating_add);
        let Shard { index, count } = self.shard;
        let earlier_shards = u64::from(index) - 1;
        all.saturating_sub(earlier_shards).div_ceil(count.into())
    }

    /// Returns the highest seed of any shard.
    #[must_use]
    pub fn highest(&self) -> u64 {
        self.ranges.iter().map(|it| *it.end()).max().unwrap_or_default()
    }

    /// Returns the seed at a zero-based position within this shard, which must be below
    /// [`SearchSeeds::count`].
    pub(super) fn seed(&self, position: u64) -> u64 {
        let Shard { index, count } = self.shard;
        let mut offset = position * u64::from(count) + (u64::from(index) - 1);
        for range in &self.ranges {
            let last_offset = range.end() - range.start();
            if offset <= last_offset {
                return range.start() + offset;
            }
            offset -= last_offset + 1;
        }
        unreachable!("position {position} is beyond the seeds")
    }
}

/// Parses a count (`100`), or a list of seeds and ranges (`1..=100`, `1,5,9`), which may be in
/// brackets.
impl FromStr for SearchSeeds {
    type Err = String;

    fn from_str(text: &str) -> Result<SearchSeeds, String> {
        match parse_number(text) {
            Some(0) => return Err("the number of seeds must be at least 1".to_owned()),
            Some(count) => return Ok(SearchSeeds::unsharded(1, count)),
            None => check_range_notation(text)?,
        }
        let inner = text.trim().strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        let items = inner.unwrap_or(text).split(',');
        let ranges: Vec<_> = items.map(parse_item).collect::<Result<_, _>>()?;
        let mut sorted = ranges.clone();
        sorted.sort_by_key(|it| *it.start());
        match sorted.windows(2).find(|pair| pair[1].start() <= pair[0].end()) {
            Some(pair) => Err(format!("seed {} is listed twice", pair[1].start())),
            None => Ok(SearchSeeds { ranges, shard: Shard::default() }),
        }
    }
}

fn parse_number(text: &str) -> Option<u64> {
    text.trim().replace('_', "").parse().ok()
}

fn parse_item(text: &str) -> Result<RangeInclusive<u64>, String> {
    match (parse_number(text), parse_range(text)) {
        (Some(seed), _) => Ok(seed..=seed),
        (_, Some((first, last))) if first <= last => Ok(first..=last),
        (_, Some((first, last))) => Err(format!("{first} is greater than {last}")),
        _ => Err("expected seeds such as 1..=100, 1,5,9, or 100 for 1 to 100".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(seeds: &SearchSeeds) -> Vec<u64> {
        (0..seeds.count()).map(|position| seeds.seed(position)).collect()
    }

    #[test]
    fn parses_ranges_lists_and_counts() {
        for text in ["1..=100", "100", " 1 ..= 100", "1..=50,51..=100", "[1..=100]"] {
            assert!(list(&text.parse().expect(text)).into_iter().eq(1..=100), "{text}");
        }
        assert_eq!(list(&"9,0,5..=6".parse().unwrap()), [9, 0, 5, 6]);
        assert_eq!(list(&"[5]".parse().unwrap()), [5]);
        for text in
            ["", "0", "1..", "..9", "9..=1", "1..9", "1-9", "1,,2", "a", "-3", "1,1", "5,1..=9"]
        {
            assert!(text.parse::<SearchSeeds>().is_err(), "{text}");
        }
        let all: SearchSeeds = format!("0..={}", u64::MAX).parse().unwrap();
        assert_eq!(all.count(), u64::MAX);
    }

    #[test]
    fn each_seed_belongs_to_exactly_one_shard() {
        let all: SearchSeeds = "137..=141,130,131..=136".parse().unwrap();
        for count in 1..15 {
            let shard = |index| SearchSeeds { shard: Shard { index, count }, ..all.clone() };
            let mut covered = Vec::from_iter((1..=count).flat_map(|index| list(&shard(index))));
            covered.sort();
            assert!(covered.into_iter().eq(130..=141), "{count} shards");
        }
    }
}
