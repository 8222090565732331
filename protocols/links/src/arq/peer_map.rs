//! A compact map with one value per peer.

use alloc::vec::Vec;
use core::fmt;

use kernel::id::NodeId;
use serde::{Deserialize, Serialize};

/// A map from nodes to values, in blocks of 64 consecutive nodes.
///
/// With many peers, it takes half the memory of a `BTreeMap`, whose leaves are half empty, and a
/// lookup has fewer cache misses.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct PeerMap<T>(Vec<Block<T>>);

#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Block<T> {
    /// The first node divided by 64. The blocks are sorted by this number.
    number: u32,
    /// One bit for each node that has a value.
    present: u64,
    /// The values in the order of their nodes.
    values: Vec<T>,
}

impl<T> Block<T> {
    /// Returns the index of a node's value, or else the index at which to insert it.
    const fn search(&self, node: NodeId) -> Result<usize, usize> {
        let bit = 1 << (node.0 % 64);
        let index = (self.present & (bit - 1)).count_ones() as usize;
        if self.present & bit == 0 { Err(index) } else { Ok(index) }
    }
}

fn nodes(block: u32, present: u64) -> impl Iterator<Item = NodeId> {
    let clear_lowest = |bits: &u64| Some(bits & bits.wrapping_sub(1));
    core::iter::successors(Some(present), clear_lowest)
        .take_while(|bits| *bits != 0)
        .map(move |bits| NodeId(64 * block + bits.trailing_zeros()))
}

impl<T> PeerMap<T> {
    pub(super) const fn new() -> Self {
        PeerMap(Vec::new())
    }

    /// Returns the index of a node's block, or else the index at which to insert it.
    fn search(&self, node: NodeId) -> Result<usize, usize> {
        let number = node.0 / 64;
        match self.0.get(number as usize) {
            // If no earlier block is missing, the number is the index.
            Some(block) if block.number == number => Ok(number as usize),
            _ => self.0.binary_search_by_key(&number, |block| block.number),
        }
    }

    pub(super) fn get(&self, node: NodeId) -> Option<&T> {
        let block = &self.0[self.search(node).ok()?];
        block.values.get(block.search(node).ok()?)
    }

    pub(super) fn get_mut(&mut self, node: NodeId) -> Option<&mut T> {
        let index = self.search(node).ok()?;
        let block = &mut self.0[index];
        let index = block.search(node).ok()?;
        block.values.get_mut(index)
    }

    pub(super) fn get_or_insert_with(&mut self, node: NodeId, value: impl FnOnce() -> T) -> &mut T {
        let index = self.search(node).unwrap_or_else(|index| {
            let block = Block { number: node.0 / 64, present: 0, values: Vec::with_capacity(1) };
            self.0.insert(index, block);
            index
        });
        let block = &mut self.0[index];
        let index = block.search(node).unwrap_or_else(|index| {
            block.present |= 1 << (node.0 % 64);
            block.values.insert(index, value());
            index
        });
        &mut block.values[index]
    }

    /// Iterates in the order of the nodes.
    pub(super) fn iter(&self) -> impl Iterator<Item = (NodeId, &T)> {
        self.0.iter().flat_map(|block| nodes(block.number, block.present).zip(&block.values))
    }
}

impl<T: fmt::Debug> fmt::Debug for PeerMap<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use super::*;

    #[test]
    fn behaves_like_a_btree_map() {
        let mut map = PeerMap::new();
        let mut reference = BTreeMap::new();
        for node in (0..900).map(|step| NodeId(step * step % 331)).chain([NodeId(u32::MAX)]) {
            assert_eq!(map.get_mut(node), reference.get_mut(&node));
            *map.get_or_insert_with(node, || node.0 / 2) += 1;
            *reference.entry(node).or_insert(node.0 / 2) += 1;
        }
        assert!(map.iter().eq(reference.iter().map(|(node, value)| (*node, value))));
    }
}
