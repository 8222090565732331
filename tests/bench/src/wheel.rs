//! A minimal, lazily sorted hierarchical timing wheel for the bare loop.
//!
//! The implementation is independent of the Stormglass event queue, whose documentation explains
//! the design. It uses six-bit digits, one `Vec` per slot, and a stable sort for slots with at most
//! 32 entries.

use std::collections::VecDeque;

use engine::sim::QueueEntry;

const BITS: u32 = 6;
const SLOTS: usize = 1 << BITS;
const LEVELS: usize = 64_usize.div_ceil(BITS as usize);
/// Maximum size of a slot that is sorted directly. Larger slots cascade to lower levels.
const SORTED_MAX: usize = 32;
/// Maximum length of `bottom`. If an insertion exceeds it, the later entries move back into the
/// wheel.
const BOTTOM_MAX: usize = 2 * SORTED_MAX + 64;

pub struct Wheel {
    len: usize,
    /// All entries due at or before `horizon`, sorted by time.
    bottom: VecDeque<QueueEntry>,
    horizon: u64,
    levels: u32,
    occupied: [u64; LEVELS],
    slots: Vec<Vec<QueueEntry>>,
    /// Empty vectors whose allocations can be reused.
    spare: Vec<Vec<QueueEntry>>,
}

impl Default for Wheel {
    fn default() -> Wheel {
        Wheel {
            len: 0,
            bottom: VecDeque::new(),
            horizon: 0,
            levels: 0,
            occupied: [0; LEVELS],
            slots: vec![Vec::new(); LEVELS * SLOTS],
            spare: Vec::new(),
        }
    }
}

impl Wheel {
    #[inline]
    pub fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub fn push(&mut self, entry: QueueEntry) {
        self.len += 1;
        if entry.at <= self.horizon {
            let index = self.bottom.partition_point(|other| other.at <= entry.at);
            self.bottom.insert(index, entry);
            if self.bottom.len() > BOTTOM_MAX {
                self.spill();
            }
        } else if self.levels == 0 && self.bottom.len() < SORTED_MAX {
            self.horizon = entry.at;
            self.bottom.push_back(entry);
        } else {
            self.put(entry);
        }
    }

    #[inline]
    pub fn pop(&mut self) -> Option<QueueEntry> {
        if self.bottom.is_empty() {
            self.refill();
        }
        let entry = self.bottom.pop_front()?;
        self.len -= 1;
        Some(entry)
    }

    #[inline]
    fn put(&mut self, entry: QueueEntry) {
        let level = (entry.at ^ self.horizon).ilog2() / BITS;
        let slot = (entry.at >> (BITS * level)) as usize & (SLOTS - 1);
        self.levels |= 1 << level;
        self.occupied[level as usize] |= 1 << slot;
        let entries = &mut self.slots[level as usize * SLOTS + slot];
        if entries.capacity() == 0
            && let Some(spare) = self.spare.pop()
        {
            *entries = spare;
        }
        entries.push(entry);
    }

    fn refill(&mut self) {
        while self.levels != 0 {
            let level = self.levels.trailing_zeros();
            let occupied = &mut self.occupied[level as usize];
            let slot = occupied.trailing_zeros() as usize;
            *occupied &= *occupied - 1;
            if *occupied == 0 {
                self.levels &= self.levels - 1;
            }
            let index = level as usize * SLOTS + slot;
            let mut entries = std::mem::take(&mut self.slots[index]);
            let low = (1_u64 << (BITS * level)) - 1;
            let sort_directly = entries.len() <= SORTED_MAX || level == 0;
            if sort_directly {
                entries.sort_by_key(|entry| entry.at);
                self.horizon = entries[0].at | low;
                self.bottom.extend(entries.drain(..));
            } else {
                // Entries due exactly at the new horizon have no level, so they go straight to
                // `bottom`.
                self.horizon = entries[0].at & !low;
                for entry in entries.drain(..) {
                    if entry.at == self.horizon {
                        self.bottom.push_back(entry);
                    } else {
                        self.put(entry);
                    }
                }
            }
            self.spare.push(entries);
            if !self.bottom.is_empty() {
                return;
            }
        }
    }

    /// Moves the later half of `bottom` back into the wheel. Entries with equal times stay
    /// together.
    #[cold]
    fn spill(&mut self) {
        let middle = self.bottom[self.bottom.len() / 2].at;
        let keep = self.bottom.partition_point(|entry| entry.at <= middle);
        if keep == self.bottom.len() {
            return;
        }
        // An entry's slot depends on the horizon, so lowering the horizon requires reinserting
        // every entry. Entries with equal times keep their order. Reinsertion is rare: it happens
        // only when many new entries are due at or before the horizon.
        let later: Vec<QueueEntry> = self.bottom.drain(keep..).collect();
        let mut all = Vec::new();
        while self.levels != 0 {
            let level = self.levels.trailing_zeros() as usize;
            let slot = self.occupied[level].trailing_zeros() as usize;
            self.occupied[level] &= self.occupied[level] - 1;
            if self.occupied[level] == 0 {
                self.levels &= self.levels - 1;
            }
            all.append(&mut self.slots[level * SLOTS + slot]);
        }
        self.horizon = middle;
        for entry in later.into_iter().chain(all) {
            self.put(entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;
    use engine::sim::EventQueue;

    /// The wheel pops the same entries in the same order as the Stormglass event queue.
    #[test]
    fn pop_order_matches_event_queue() {
        for (pending, spread) in [(1, 10), (50, 1_000), (3_000, 50), (3_000, 1 << 40)] {
            let mut wheel = Wheel::default();
            let mut queue = EventQueue::new();
            let mut random = Random::new(pending);
            let mut push = |wheel: &mut Wheel, queue: &mut EventQueue, now: u64, handle: u32| {
                let at = now + random.below(spread);
                let entry = QueueEntry { at, node: 0, handle };
                wheel.push(entry);
                queue.push(entry);
            };
            for handle in 0..pending as u32 {
                push(&mut wheel, &mut queue, 0, handle);
            }
            for handle in 0..50_000 {
                let entry = queue.pop();
                assert_eq!(wheel.pop(), entry);
                push(&mut wheel, &mut queue, entry.unwrap().at, handle);
            }
            assert_eq!(wheel.len(), pending as usize);
        }
    }
}
