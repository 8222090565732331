//! A string interner for the summaries in a trace.

use std::fmt::Display;

use kernel::canonical::StableHasher;
use kernel::summary::summarize_into;

use super::StringId;

/// The marker for an empty slot.
const EMPTY: u32 = u32::MAX;

/// A table of distinct strings in insertion order. It does not use `HashMap`, whose order varies
/// between runs.
#[derive(Default)]
pub(super) struct Interner {
    strings: Vec<String>,
    /// An open-addressing hash table of string indices, with linear probing and a load factor of at
    /// most 0.5.
    slots: Vec<u32>,
    /// A scratch buffer for the summary being looked up.
    scratch: String,
    /// The total size of the strings.
    bytes: usize,
}

impl Interner {
    /// Interns the summary of `value` and returns its ID.
    pub(super) fn intern(&mut self, value: &(impl Display + ?Sized), max_chars: usize) -> StringId {
        self.scratch.clear();
        summarize_into(&mut self.scratch, value, max_chars);
        if self.slots.len() < 2 * (self.strings.len() + 1) {
            self.grow();
        }
        let slot = find_slot(&self.slots, &self.strings, &self.scratch);
        if self.slots[slot] == EMPTY {
            let id = u32::try_from(self.strings.len()).ok().filter(|id| *id < EMPTY);
            self.slots[slot] = id.expect("a trace should have fewer than 2^32 distinct summaries");
            self.strings.push(self.scratch.clone());
            self.bytes += self.scratch.len();
        }
        StringId(self.slots[slot])
    }

    /// Adds another entry with the same string as `id`.
    pub(super) fn duplicate(&mut self, id: StringId) -> StringId {
        self.strings.push(self.strings[id.0 as usize].clone());
        StringId(
            u32::try_from(self.strings.len() - 1)
                .expect("a trace should have fewer than 2^32 summaries"),
        )
    }

    pub(super) fn len(&self) -> usize {
        self.strings.len()
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn as_slice(&self) -> &[String] {
        &self.strings
    }

    pub(super) fn into_inner(self) -> Vec<String> {
        self.strings
    }

    pub(super) fn clear(&mut self) {
        self.strings.clear();
        self.bytes = 0;
        self.slots.fill(EMPTY);
    }

    fn grow(&mut self) {
        let size = (2 * (self.strings.len() + 1)).next_power_of_two().max(64);
        self.slots.clear();
        self.slots.resize(size, EMPTY);
        for (id, text) in (0..).zip(&self.strings) {
            let slot = find_slot(&self.slots, &self.strings, text);
            self.slots[slot] = self.slots[slot].min(id);
        }
    }
}

/// Returns the slot that holds `text`, or the empty slot where it belongs.
fn find_slot(slots: &[u32], texts: &[String], text: &str) -> usize {
    let mut hasher = StableHasher::default();
    hasher.write_bytes(text.as_bytes());
    let mask = slots.len() - 1; // The number of slots is a power of two.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "any subset of the hash bits is sufficient"
    )]
    let mut slot = hasher.finish() as usize & mask;
    while slots[slot] != EMPTY && texts[slots[slot] as usize] != text {
        slot = (slot + 1) & mask;
    }
    slot
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_strings_get_the_same_id() {
        let mut texts = Interner::default();
        for round in 0..2 {
            for number in 0..10_000 {
                assert_eq!(texts.intern(&number, 60), StringId(number), "round {round}");
            }
        }
        assert_eq!((texts.len(), texts.as_slice()[77].as_str()), (10_000, "77"));
        texts.clear();
        assert_eq!(texts.intern(&77, 60), StringId(0));
    }
}
