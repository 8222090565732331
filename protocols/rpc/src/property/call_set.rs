//! A compact set of idempotency keys.

use alloc::collections::BTreeMap;

use kernel::id::NodeId;

use crate::port::IdempotencyKey;

/// A set of calls, stored as one bitmap of sequence numbers per client.
///
/// The bitmap consists of 64-bit blocks. Full blocks at the start of the bitmap are counted instead
/// of stored. A set without gaps therefore takes a few words per client. A sparse set takes at most
/// one block per 64 sequence numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct CallSet {
    /// One bitmap for each combination of client, incarnation and subcall.
    clients: BTreeMap<(NodeId, u32, u32), ClientBlocks>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ClientBlocks {
    /// The number of leading blocks that are full and no longer stored.
    full_blocks: u32,
    blocks: BTreeMap<u32, u64>,
}

impl CallSet {
    /// Creates an empty set.
    pub(super) const fn new() -> Self {
        CallSet { clients: BTreeMap::new() }
    }

    /// Inserts a call. Returns `true` if it was not already present.
    pub(super) fn insert(&mut self, key: IdempotencyKey) -> bool {
        let (block, bit) = bit_position(key);
        let client = self.clients.entry(client_of(key)).or_default();
        if block < client.full_blocks {
            return false;
        }
        let bits = client.blocks.entry(block).or_insert(0);
        let new = *bits & bit == 0;
        *bits |= bit;
        while client.blocks.get(&client.full_blocks) == Some(&u64::MAX) {
            client.blocks.remove(&client.full_blocks);
            client.full_blocks += 1;
        }
        new
    }

    /// Returns whether the set contains the call.
    pub(super) fn contains(&self, key: IdempotencyKey) -> bool {
        let (block, bit) = bit_position(key);
        self.clients.get(&client_of(key)).is_some_and(|client| {
            block < client.full_blocks
                || client.blocks.get(&block).is_some_and(|bits| bits & bit != 0)
        })
    }

    /// Returns the number of stored entries, as a measure of memory use.
    #[cfg(test)]
    pub(super) fn entries(&self) -> usize {
        let of = |client: &ClientBlocks| 1 + client.blocks.len();
        self.clients.values().map(of).sum()
    }
}

const fn client_of(key: IdempotencyKey) -> (NodeId, u32, u32) {
    (key.client, key.incarnation, key.subcall)
}

/// Returns the block index and the bit mask of a call. Sequence numbers start at 1, so the unused
/// number 0 wraps around to the last bit.
const fn bit_position(key: IdempotencyKey) -> (u32, u64) {
    let number = key.seq.wrapping_sub(1);
    (number / 64, 1 << (number % 64))
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn key(client: u32, seq: u32) -> IdempotencyKey {
        IdempotencyKey { client: NodeId(client), incarnation: 0, seq, subcall: 0 }
    }

    #[test]
    fn supports_insertion_in_any_order() {
        let mut call_set = CallSet::new();
        for number in (1..=200).rev().chain([0, u32::MAX]) {
            assert!(!call_set.contains(key(7, number)), "{number}");
            assert!(call_set.insert(key(7, number)), "{number} is new");
            assert!(!call_set.insert(key(7, number)), "{number} is already present");
            assert!(call_set.contains(key(7, number)), "{number}");
        }
        assert!(!call_set.contains(key(7, 201)) && !call_set.contains(key(8, 1)));
        let next_incarnation = IdempotencyKey { incarnation: 1, ..key(7, 1) };
        let part = IdempotencyKey { subcall: 1, ..key(7, 1) };
        assert!(
            call_set.insert(next_incarnation) && call_set.insert(part),
            "another incarnation or part identifies a different call"
        );
    }

    #[test]
    fn compacts_leading_full_blocks() {
        let mut call_set = CallSet::new();
        for number in 1..=64_000 {
            call_set.insert(key(0, number));
        }
        assert_eq!(call_set.entries(), 1);
        for number in (1..=64_000).step_by(2) {
            call_set.insert(key(1, number));
        }
        assert_eq!(call_set.entries(), 2 + 64_000 / 64);
    }
}
