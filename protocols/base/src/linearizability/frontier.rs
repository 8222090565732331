//! The completed operations that can come next in a partial linearization.
//!
//! With good hints, the first of them is nearly always right. It is therefore found in amortized
//! constant time, and the others are sorted only if it is not.

use alloc::vec::Vec;

use super::SequentialSpec;
use super::history::History;

/// The number of completed operations up to which sorting at each level is faster.
const SHORT_HISTORY: usize = 32;

/// A bit set of the completed operations in a partial linearization. The first `full` 64-bit words
/// are all ones and are not stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Linearized {
    full: usize,
    words: Vec<u64>,
}

impl Linearized {
    /// Returns a copy of the set with the operation at `index` added.
    pub(super) fn with(&self, index: usize) -> Self {
        let Linearized { mut full, mut words } = self.clone();
        let word = index / 64 - full;
        words.resize(words.len().max(word + 1), 0);
        words[word] |= 1 << (index % 64);
        let more = words.iter().take_while(|word| **word == u64::MAX).count();
        words.drain(..more);
        full += more;
        Linearized { full, words }
    }

    fn contains(&self, index: usize) -> bool {
        let Some(word) = (index / 64).checked_sub(self.full) else { return true };
        self.words.get(word).is_some_and(|word| word >> (index % 64) & 1 == 1)
    }

    /// Returns the indexes below `count` that are not in the set, in ascending order.
    pub(super) fn missing(&self, count: usize) -> impl Iterator<Item = usize> + '_ {
        (self.full * 64..count).filter(|index| !self.contains(*index))
    }
}

/// The completed operations of a long history, in two orders. Both are empty for a short one.
pub(super) struct Orders {
    by_response: Vec<usize>,
    by_rank: Vec<usize>,
}

impl Orders {
    pub(super) fn new<S: SequentialSpec>(history: &History<'_, S>) -> Orders {
        let count = history.returned.len();
        let mut by_response = Vec::from_iter(0..if count > SHORT_HISTORY { count } else { 0 });
        let mut by_rank = by_response.clone();
        by_response.sort_by_key(|index| history.returned[*index].ended);
        by_rank.sort_by_key(|index| rank(history, *index));
        Orders { by_response, by_rank }
    }
}

/// Returns the key by which operations are tried. Reads come first if hints are equal or missing.
fn rank<S: SequentialSpec>(history: &History<'_, S>, index: usize) -> (u64, bool, u64, usize) {
    let returned = &history.returned[index];
    let is_read = S::is_read_only(&returned.operation.request);
    (returned.operation.hint, !is_read, returned.ended, index)
}

/// The minimal operations among those that a partial linearization lacks.
#[derive(Default)]
pub(super) struct Frontier {
    /// The position of the first missing operation in each of the [`Orders`].
    positions: [usize; 2],
    /// The earliest response time. The operation with that response must precede all operations
    /// that were invoked after this time.
    pub(super) horizon: u64,
    /// The earliest hint. Pending operations with earlier hints are tried first.
    pub(super) earliest_hint: u64,
    first: Option<usize>,
    /// All minimal operations by rank, or none until they are needed.
    sorted: Vec<usize>,
}

impl Frontier {
    /// Returns the frontier of `linearized`, which includes all operations of this one's set.
    pub(super) fn advanced<S: SequentialSpec>(
        &self,
        history: &History<'_, S>,
        orders: &Orders,
        linearized: &Linearized,
    ) -> Frontier {
        let skip = |order: &[usize], start: usize| {
            start + order[start..].iter().take_while(|it| linearized.contains(**it)).count()
        };
        let by_response = skip(&orders.by_response, self.positions[0]);
        let by_rank = skip(&orders.by_rank, self.positions[1]);
        let mut frontier = Frontier { positions: [by_response, by_rank], ..Frontier::default() };
        if let Some(earliest) = orders.by_response.get(by_response) {
            frontier.horizon = history.returned[*earliest].ended;
            let first = orders.by_rank[by_rank];
            if history.returned[first].operation.invoked_at <= frontier.horizon {
                frontier.first = Some(first);
            }
        }
        if frontier.first.is_none() {
            frontier.sort(history, linearized);
        } else if cfg!(debug_assertions) {
            let mut sorted = Frontier::default();
            sorted.sort(history, linearized);
            assert_eq!((frontier.first, frontier.horizon), (sorted.first, sorted.horizon));
        }
        let hint = |index: usize| history.returned[index].operation.hint;
        frontier.earliest_hint = frontier.first.map_or(u64::MAX, hint);
        frontier
    }

    /// Returns the minimal operation at a position in the order of ranks.
    pub(super) fn get<S: SequentialSpec>(
        &mut self,
        position: usize,
        history: &History<'_, S>,
        linearized: &Linearized,
    ) -> Option<usize> {
        if position == 0 {
            return self.first;
        }
        if self.sorted.is_empty() {
            self.sort(history, linearized);
        }
        self.sorted.get(position).copied()
    }

    /// Frees the memory that can be computed again.
    pub(super) fn shrink(&mut self) {
        self.sorted = Vec::new();
    }

    fn sort<S: SequentialSpec>(&mut self, history: &History<'_, S>, linearized: &Linearized) {
        let mut minimal = Vec::new();
        self.horizon = u64::MAX;
        for index in linearized.missing(history.returned.len()) {
            let returned = &history.returned[index];
            if returned.operation.invoked_at > self.horizon {
                break;
            }
            self.horizon = self.horizon.min(returned.ended);
            minimal.push(rank(history, index));
        }
        minimal.sort();
        self.sorted = minimal.into_iter().map(|(.., index)| index).collect();
        self.first = self.sorted.first().copied();
    }
}
