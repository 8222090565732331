//! A set of calls in bounded memory: numbers that follow each other take no room, others a bit each.

use alloc::collections::BTreeMap;

use sim_core::kernel::id::NodeId;

use crate::rpc::port::Key;

/// A set of calls.
///
/// Numbers are kept in blocks of 64. A block that is full, and before which all are, is forgotten; so a set into which nearly
/// all calls get takes a few words a client, and one that calls get into here and there a block for 64 of them at most.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CallSet {
    /// By client, life and part: each counts for itself.
    clients: BTreeMap<(NodeId, u32, u32), ClientBlocks>,
}

#[derive(Clone, Debug, Default, Hash)]
struct ClientBlocks {
    /// So many blocks from the first are full.
    full: u32,
    blocks: BTreeMap<u32, u64>,
}

impl CallSet {
    /// The empty set.
    pub(super) const fn new() -> Self {
        CallSet {
            clients: BTreeMap::new(),
        }
    }

    /// Puts a call in; true if it was not there yet.
    pub(super) fn insert(&mut self, key: Key) -> bool {
        let (block, bit) = place(key);
        let client = self.clients.entry(client_of(key)).or_default();
        if block < client.full {
            return false;
        }
        let bits = client.blocks.entry(block).or_insert(0);
        let new = *bits & bit == 0;
        *bits |= bit;
        while client.blocks.get(&client.full) == Some(&u64::MAX) {
            client.blocks.remove(&client.full);
            client.full += 1;
        }
        new
    }

    /// Is a call in it?
    pub(super) fn contains(&self, key: Key) -> bool {
        let (block, bit) = place(key);
        self.clients.get(&client_of(key)).is_some_and(|client| {
            block < client.full
                || client
                    .blocks
                    .get(&block)
                    .is_some_and(|bits| bits & bit != 0)
        })
    }

    /// How many things are remembered.
    #[cfg(test)]
    pub(super) fn entries(&self) -> usize {
        let of = |client: &ClientBlocks| 1 + client.blocks.len();
        self.clients.values().map(of).sum()
    }
}

const fn client_of(key: Key) -> (NodeId, u32, u32) {
    (key.client, key.incarnation, key.part)
}

/// Calls are numbered from 1; a zero, which nobody uses, comes last.
const fn place(key: Key) -> (u32, u64) {
    let number = key.number.wrapping_sub(1);
    (number / 64, 1 << (number % 64))
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn key(client: u32, number: u32) -> Key {
        Key {
            client: NodeId(client),
            incarnation: 0,
            number,
            part: 0,
        }
    }

    #[test]
    fn is_a_set_whatever_the_order() {
        let mut call_set = CallSet::new();
        for number in (1..=200).rev().chain([0, u32::MAX]) {
            assert!(!call_set.contains(key(7, number)), "{number}");
            assert!(call_set.insert(key(7, number)), "{number} is new");
            assert!(!call_set.insert(key(7, number)), "{number} is known");
            assert!(call_set.contains(key(7, number)), "{number}");
        }
        assert!(!call_set.contains(key(7, 201)) && !call_set.contains(key(8, 1)));
        let again = Key {
            incarnation: 1,
            ..key(7, 1)
        };
        let part = Key {
            part: 1,
            ..key(7, 1)
        };
        assert!(
            call_set.insert(again) && call_set.insert(part),
            "other calls"
        );
    }

    #[test]
    fn forgets_what_is_full_and_keeps_a_bit_of_the_rest() {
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
