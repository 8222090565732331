//! The event queue: a hierarchical timing wheel with lazy sorting.
//!
//! A simulator needs only the *next* event, so keeping all events sorted is wasted work. This queue
//! sorts only the earliest few. They are stored in `bottom`, which holds every pending entry up to
//! a time called the *horizon*. Later entries are stored unsorted in the slots of a wheel. To find
//! an entry's slot, write its time in base 32 and take the most significant digit that differs from
//! the horizon. The position of that digit is the level, and its value is the slot.
//!
//! When `bottom` is empty, the earliest entries are in the lowest occupied slot of the lowest
//! occupied level. If that slot has at most 32 entries, they are sorted into `bottom` and the
//! horizon moves to the end of the slot. A larger slot is first cascaded to a lower level. This
//! example uses base 10, with the horizon at 4299 and seven pending entries:
//!
//! ```text
//! bottom                   4288  4288  4295     up to the horizon, in order
//! level 2 (hundreds)   3:  4307  4301           next: sorted into bottom, horizon to 4399
//!                      8:  4850
//! level 3 (thousands)  5:  5120
//! ```
//!
//! *Entries with equal times pop in FIFO order.* Slots are append-only, cascading preserves order,
//! the sort is stable, and an insert into `bottom` goes after entries with the same time. No
//! sequence number is needed, so an entry takes 16 bytes.
//!
//! An entry moves only a few times, with sequential memory access, whereas a binary heap incurs a
//! cache miss per level. Compared with `BinaryHeap`, this queue is 1.4 to 1.7 times as fast with
//! 10³ pending entries, 6 to 8 times with 10⁵, and 15 to 22 times with 10⁶. On an idle machine with
//! a larger cache, the speedups for the same three sizes are 1.8, 3.5, and 11 to 15. While the
//! wheel is empty, only `bottom` is used, so a two-node ping-pong is as fast as with a heap.

use std::collections::VecDeque;
use std::mem;
use std::ops::Range;

/// Bits per digit. With 4 or 6 bits, the benchmarks take 1.0 to 1.3 times as long, depending on the
/// queue size.
const DIGIT_BITS: u32 = 5;
const SLOTS: usize = 1 << DIGIT_BITS;
const LEVELS: usize = u64::BITS.div_ceil(DIGIT_BITS) as usize;
/// Entries per chunk. A slot with one chunk is sorted, and a slot with more chunks is cascaded.
const CHUNK: u32 = 32;
const CHUNK_LEN: usize = CHUNK as usize;
/// Maximum number of entries to prefetch.
const MAX_PREFETCH: usize = CHUNK_LEN;
/// Maximum number of entries that an insert into `bottom` may shift. If an insert would shift more,
/// the later entries spill into the wheel. With one distant timer and 100 pending messages, a limit
/// of 16 is twice as fast as a limit of 64.
const MAX_SHIFT: usize = 16;

/// A pending event, 16 bytes in size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueEntry {
    /// Virtual time of the event, in nanoseconds.
    pub at: u64,
    /// Node at which the event occurs.
    pub node: u32,
    /// Caller-defined identifier of the event.
    pub handle: u32,
}

/// A priority queue of events, ordered by time and FIFO among equal times.
#[derive(Clone, Debug)]
pub struct EventQueue {
    /// Time of the last popped entry. Pushing an earlier entry is an error.
    now: u64,
    len: usize,
    /// All pending entries up to and including `horizon`, in pop order.
    bottom: VecDeque<QueueEntry>,
    horizon: u64,
    /// All pending entries after `horizon`.
    wheel: Wheel,
}

impl EventQueue {
    /// Creates an empty queue at time zero.
    #[must_use]
    pub fn new() -> Self {
        Self { now: 0, len: 0, bottom: VecDeque::new(), horizon: 0, wheel: Wheel::new() }
    }

    /// Returns the number of pending entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether no entries are pending.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Removes all entries and resets the time to zero. Keeps the allocations.
    pub fn clear(&mut self) {
        self.bottom.clear();
        self.wheel.clear();
        self.now = 0;
        self.len = 0;
        self.horizon = 0;
    }

    /// Adds an entry after all pending entries with the same time.
    ///
    /// # Panics
    /// Panics if `entry.at` is earlier than the time of the last popped entry.
    #[inline(always)]
    pub fn push(&mut self, entry: QueueEntry) {
        assert!(
            entry.at >= self.now,
            "cannot schedule an event at {} because the time is already {}",
            entry.at,
            self.now
        );
        self.len += 1;
        if entry.at <= self.horizon {
            self.insert(entry);
        } else if self.wheel.is_empty() && self.bottom.len() < CHUNK_LEN {
            self.horizon = entry.at;
            self.bottom.push_back(entry);
        } else {
            self.wheel.push(level_of(entry.at ^ self.horizon), entry);
        }
    }

    /// Returns the time of the entry that [`pop`](Self::pop) would return.
    #[inline]
    pub fn next_at(&mut self) -> Option<u64> {
        if self.bottom.is_empty() {
            self.refill();
        }
        self.bottom.front().map(|entry| entry.at)
    }

    /// Returns the entry that [`pop`](Self::pop) would return.
    pub(crate) fn peek(&mut self) -> Option<QueueEntry> {
        self.next_at()?;
        self.bottom.front().copied()
    }

    /// Refills `bottom` if it is empty and returns the newly sorted entries for prefetching.
    /// Returns no entries if `bottom` was not empty.
    #[inline]
    pub(crate) fn refill_if_empty(&mut self) -> impl Iterator<Item = &QueueEntry> {
        let count = if self.bottom.is_empty() {
            self.refill();
            self.bottom.len().min(MAX_PREFETCH)
        } else {
            0
        };
        self.bottom.iter().take(count)
    }

    /// Removes and returns the earliest entry. Ties are broken in FIFO order.
    #[inline]
    pub fn pop(&mut self) -> Option<QueueEntry> {
        if self.bottom.is_empty() {
            self.refill();
        }
        let entry = self.bottom.pop_front()?;
        self.now = entry.at;
        self.len -= 1;
        Some(entry)
    }

    /// Undoes the last pop, which returned `popped`, and stably sorts the entries of its time.
    pub(crate) fn reorder_instant(&mut self, popped: QueueEntry, rank: fn(&QueueEntry) -> u32) {
        self.len += 1;
        self.bottom.push_front(popped);
        let count = self.bottom.partition_point(|entry| entry.at == popped.at);
        self.bottom.make_contiguous()[..count].sort_by_key(rank);
    }

    /// Inserts an entry into `bottom`, after the entries with the same time. The entry must not be
    /// later than the horizon.
    ///
    /// `VecDeque` shifts the shorter side, so an insert near either end is cheap even with a
    /// million equal times. An insert into the middle of a long `bottom` spills the later entries
    /// into the wheel instead.
    fn insert(&mut self, entry: QueueEntry) {
        // Scan the last few entries before trying a binary search. With ten pending entries, this
        // makes the queue 1.2 times as fast.
        let len = self.bottom.len();
        let from_back =
            self.bottom.iter().rev().take(MAX_SHIFT).position(|other| other.at <= entry.at);
        let index = match from_back {
            Some(later) => len - later,
            None => self.bottom.partition_point(|other| other.at <= entry.at),
        };
        if index.min(len - index) > MAX_SHIFT {
            self.spill(index, entry.at);
        }
        self.bottom.insert(index, entry);
    }

    /// Moves the entries of `bottom` from `index` onward back into the wheel. They are all later
    /// than the new `horizon`, so entries with equal times stay together and in order.
    #[cold]
    fn spill(&mut self, index: usize, horizon: u64) {
        self.wheel.lower_horizon(self.horizon, horizon);
        self.horizon = horizon;
        for entry in self.bottom.drain(index..) {
            self.wheel.push(level_of(entry.at ^ horizon), entry);
        }
    }

    /// Fills the empty `bottom` with the earliest entries of the wheel, if there are any.
    fn refill(&mut self) {
        let bottom = &mut self.bottom;
        while let Some((level, chain)) = self.wheel.take_lowest() {
            let start = self.wheel.entries[chain.first as usize * CHUNK_LEN].at;
            if chain.first == chain.last() {
                self.horizon = start | low_digits(level);
                sort_into(bottom, &self.wheel.entries[chain.chunk_range()]);
                return self.wheel.free_chunk(chain.first);
            }
            let differing = self.wheel.differing_bits(chain);
            if differing == 0 {
                self.horizon = start;
                return self.wheel.drain(chain, |_, entry| bottom.push_back(entry));
            }
            // Cascade directly to the highest level at which the times differ, which can be several
            // levels down.
            let level = level_of(differing);
            self.wheel.drain(chain, |wheel, entry| wheel.push(level, entry));
        }
    }
}

impl Default for EventQueue {
    fn default() -> Self {
        Self::new()
    }
}

/// The unsorted part of the queue. For an entry on level `l`, the digits above position `l` equal
/// the horizon's, and digit `l` is greater than the horizon's. The levels are therefore ordered by
/// time, and so are the slots within a level.
///
/// A slot is a linked list of fixed-size chunks, so any slot can reuse a free chunk. The steady
/// state allocates nothing, and there is about one partially filled chunk per occupied slot. All
/// chunks share one contiguous buffer, so an append takes one slot lookup and one write.
#[derive(Clone, Debug)]
struct Wheel {
    /// Bit `l` is set if level `l` has an occupied slot.
    levels: u32,
    /// Bit `s` of word `l` is set if slot `s` of level `l` is occupied.
    occupied: [u64; LEVELS],
    /// Chunk list of each slot. Valid only for occupied slots.
    slots: [[Chain; SLOTS]; LEVELS],
    /// Storage for all chunks, with `CHUNK_LEN` entries each. Unused entries hold arbitrary values.
    entries: Vec<QueueEntry>,
    /// Link from each chunk to its successor.
    links: Vec<ChunkLink>,
    /// Head of the list of free chunks, or `NONE`.
    free_chunks: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Chain {
    first: u32,
    /// Index into `entries` one past the last entry of the last chunk.
    end: u32,
}

impl Chain {
    /// Returns the index of the last chunk.
    const fn last(self) -> u32 {
        (self.end - 1) / CHUNK
    }

    /// Returns the index range of the entries in the last chunk.
    const fn chunk_range(self) -> Range<usize> {
        self.last() as usize * CHUNK_LEN..self.end as usize
    }
}

/// A link to the next chunk, with the number of entries in the current chunk. A chunk that has a
/// successor is full, except where two chains were concatenated.
#[derive(Clone, Copy, Debug)]
struct ChunkLink {
    next: u32,
    len: u32,
}

const NONE: u32 = u32::MAX;
const VACANT: QueueEntry = QueueEntry { at: 0, node: 0, handle: 0 };

impl Wheel {
    fn new() -> Self {
        Self {
            levels: 0,
            occupied: [0; LEVELS],
            slots: [[Chain::default(); SLOTS]; LEVELS],
            entries: Vec::new(),
            links: Vec::new(),
            free_chunks: NONE,
        }
    }

    fn is_empty(&self) -> bool {
        self.levels == 0
    }

    fn clear(&mut self) {
        self.levels = 0;
        self.occupied = [0; LEVELS];
        self.free_chunks = NONE;
        self.entries.clear();
        self.links.clear();
    }

    /// Appends an entry to its slot on `level`.
    #[inline]
    fn push(&mut self, level: u32, entry: QueueEntry) {
        let slot = digit(entry.at, level);
        let is_vacant = self.occupied[level as usize] & (1 << slot) == 0;
        let end = self.slots[level as usize][slot].end;
        let position = if is_vacant || end.is_multiple_of(CHUNK) {
            self.append_chunk(level, slot, is_vacant)
        } else {
            end
        };
        self.entries[position as usize] = entry;
        self.slots[level as usize][slot].end = position + 1;
    }

    /// Appends a chunk to a slot and returns the index of its first entry.
    fn append_chunk(&mut self, level: u32, slot: usize, is_vacant: bool) -> u32 {
        let chunk = self.allocate_chunk();
        let begin = chunk * CHUNK;
        if is_vacant {
            self.occupied[level as usize] |= 1 << slot;
            self.levels |= 1 << level;
            self.slots[level as usize][slot].first = chunk;
        } else {
            let last = self.slots[level as usize][slot].last();
            self.links[last as usize].next = chunk;
        }
        begin
    }

    /// Appends a chain to a slot.
    fn link(&mut self, level: u32, slot: usize, chain: Chain) {
        let bit = 1 << slot;
        let position = &mut self.slots[level as usize][slot];
        if self.occupied[level as usize] & bit == 0 {
            self.occupied[level as usize] |= bit;
            self.levels |= 1 << level;
            *position = chain;
        } else {
            let last = position.last();
            self.links[last as usize] =
                ChunkLink { next: chain.first, len: position.end - last * CHUNK };
            position.end = chain.end;
        }
    }

    /// Unlinks the slot with the earliest entries and returns its level and chain.
    fn take_lowest(&mut self) -> Option<(u32, Chain)> {
        if self.levels == 0 {
            return None;
        }
        let level = self.levels.trailing_zeros();
        let occupied = &mut self.occupied[level as usize];
        let slot = occupied.trailing_zeros();
        *occupied &= *occupied - 1;
        if *occupied == 0 {
            self.levels &= self.levels - 1;
        }
        Some((level, self.slots[level as usize][slot as usize]))
    }

    /// Reorganizes the wheel when the horizon moves back from `from` to `to`. Let `level` be the
    /// position of the most significant digit in which the two horizons differ. Entries on that
    /// level and above stay in place. All entries on lower levels have the same digit at that
    /// position as `from`. They move into the slot for that digit on `level`, which is guaranteed
    /// to be empty.
    fn lower_horizon(&mut self, from: u64, to: u64) {
        let level = level_of(from ^ to);
        let lower_levels = (1 << level) - 1;
        while self.levels & lower_levels != 0 {
            let Some((_, chain)) = self.take_lowest() else {
                break;
            };
            self.link(level, digit(from, level), chain);
        }
    }

    /// Returns a mask of the bits in which the times in a chain differ.
    fn differing_bits(&self, chain: Chain) -> u64 {
        let start = self.entries[chain.first as usize * CHUNK_LEN].at;
        let mut differing = 0;
        let mut chunk = chain.first;
        loop {
            let entries = &self.entries[self.range(chain, chunk)];
            differing =
                entries.iter().fold(differing, |differing, entry| differing | (entry.at ^ start));
            if chunk == chain.last() {
                return differing;
            }
            chunk = self.links[chunk as usize].next;
        }
    }

    /// Returns the index range of the entries in one chunk of a chain.
    fn range(&self, chain: Chain, chunk: u32) -> Range<usize> {
        if chunk == chain.last() {
            return chain.chunk_range();
        }
        let start = chunk as usize * CHUNK_LEN;
        start..start + self.links[chunk as usize].len as usize
    }

    /// Passes the entries of an unlinked chain to `on_entry` in order, and frees the chain's
    /// chunks.
    fn drain(&mut self, chain: Chain, mut on_entry: impl FnMut(&mut Self, QueueEntry)) {
        let mut chunk = chain.first;
        loop {
            for position in self.range(chain, chunk) {
                let entry = self.entries[position];
                on_entry(self, entry);
            }
            let next = self.links[chunk as usize].next;
            self.free_chunk(chunk);
            if chunk == chain.last() {
                return;
            }
            chunk = next;
        }
    }

    /// Adds a chunk to the free list.
    fn free_chunk(&mut self, chunk: u32) {
        self.links[chunk as usize].next = self.free_chunks;
        self.free_chunks = chunk;
    }

    /// Returns an empty chunk, reusing a free one if possible.
    fn allocate_chunk(&mut self) -> u32 {
        let empty = ChunkLink { next: NONE, len: CHUNK };
        if let Some(link) = self.links.get_mut(self.free_chunks as usize) {
            let next = mem::replace(link, empty).next;
            return mem::replace(&mut self.free_chunks, next);
        }
        let new_len = self.entries.len() + CHUNK_LEN;
        let _ = u32::try_from(new_len).expect("there should be fewer than 2^32 pending entries");
        self.entries.resize(new_len, VACANT);
        self.links.push(empty);
        u32::try_from(self.links.len() - 1).expect("the chunk count should fit in a u32")
    }
}

/// Returns the level for an entry. `difference` is the XOR of the entry's time and the horizon, and
/// must be nonzero.
#[inline]
fn level_of(difference: u64) -> u32 {
    difference.ilog2() / DIGIT_BITS
}

#[inline]
#[expect(clippy::cast_possible_truncation, reason = "the result is less than SLOTS")]
fn digit(at: u64, level: u32) -> usize {
    (at >> (DIGIT_BITS * level) & (SLOTS as u64 - 1)) as usize
}

/// Returns a mask of all digits below `level`.
fn low_digits(level: u32) -> u64 {
    (1 << (DIGIT_BITS * level)) - 1
}

/// Sorts a chunk into the empty `bottom` with a rank sort. An entry's rank is the number of entries
/// that precede it. Counting is branchless and so avoids mispredictions. This makes the queue 1.1
/// to 1.3 times as fast as with insertion sort.
fn sort_into(bottom: &mut VecDeque<QueueEntry>, chunk: &[QueueEntry]) {
    let mut ranks = [0u8; CHUNK_LEN];
    for (i, entry) in chunk.iter().enumerate() {
        let mut rank = 0;
        for (earlier, earlier_rank) in chunk[..i].iter().zip(&mut ranks) {
            let is_earlier = u8::from(entry.at < earlier.at);
            *earlier_rank += is_earlier;
            rank += 1 - is_earlier;
        }
        ranks[i] = rank;
    }
    bottom.clear(); // Already empty, but this resets the head so that the entries are contiguous.
    bottom.extend(chunk);
    let sorted = bottom.make_contiguous();
    for (&entry, &rank) in chunk.iter().zip(&ranks) {
        sorted[rank as usize] = entry;
    }
}

#[cfg(test)]
mod tests;
