//! A machine-independent estimate of the memory used by node states.
//!
//! Allocations are not tracked. Instead, the *accounted size* of a state is the number of bytes
//! that its `Hash` implementation feeds to a hasher. Large clusters are sampled, because all nodes
//! run the same few programs. The estimate misses growth that occurs only outside the sample.
//!
//! A long run of bytes, such as a payload, is a *block*. Its address shows whether several values
//! share it, and affects nothing else.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};

/// Fixed overhead in bytes that each node counts toward the memory limit, in addition to its state.
pub const BYTES_PER_NODE: u64 = 64;

/// Allocated bytes per accounted byte of a state that has grown. Such a state consists mostly of
/// maps, whose nodes are half empty and whose entries have padding.
pub(super) const BYTES_PER_HASHED_BYTE: u64 = 4;

/// The sampling interval. The first `SAMPLE_STRIDE` nodes are all measured. After that, one node in
/// every `SAMPLE_STRIDE` is measured.
const SAMPLE_STRIDE: u64 = 64;

/// The minimum size of a block, in bytes.
pub(super) const BLOCK_BYTES_MIN: u32 = 256;

/// A hasher that measures many values, and counts each of their blocks once.
#[derive(Default)]
pub(super) struct Footprint {
    /// The address and the length of each block.
    blocks: BTreeSet<(usize, usize)>,
    /// The total size of the blocks.
    pub(super) block_bytes: u64,
    /// The size of the current value without its blocks.
    other_bytes: u64,
}

impl Footprint {
    /// Adds the blocks of the value that `hash` hashes, and returns the size of its other parts.
    pub(super) fn add(&mut self, hash: impl FnOnce(&mut dyn Hasher)) -> u64 {
        hash(self);
        std::mem::take(&mut self.other_bytes)
    }

    #[cold]
    #[inline(never)]
    fn add_block(&mut self, bytes: &[u8]) {
        if self.blocks.insert((bytes.as_ptr().addr(), bytes.len())) {
            self.block_bytes += bytes.len() as u64;
        }
    }
}

impl Hasher for Footprint {
    fn finish(&self) -> u64 {
        self.other_bytes
    }

    fn write(&mut self, bytes: &[u8]) {
        let length = bytes.len() as u64;
        if length < u64::from(BLOCK_BYTES_MIN) {
            self.other_bytes += length;
        } else {
            self.add_block(bytes);
        }
    }

    fn write_u8(&mut self, _: u8) {
        self.other_bytes += 1;
    }

    fn write_u32(&mut self, _: u32) {
        self.other_bytes += 4;
    }

    fn write_u64(&mut self, _: u64) {
        self.other_bytes += 8;
    }

    fn write_usize(&mut self, _: usize) {
        self.other_bytes += 8;
    }
}

/// A hasher that counts its input bytes.
struct ByteCounter(u64);

impl Hasher for ByteCounter {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }

    fn write_usize(&mut self, _: usize) {
        self.0 += 8;
    }
}

/// Returns the accounted size in bytes of a node with the given state.
pub(super) fn accounted_size(state: &impl Hash) -> u64 {
    let mut counter = ByteCounter(BYTES_PER_NODE);
    // Exploration hashes states through the same type, so each `Hash` implementation is compiled
    // once.
    state.hash(&mut (&mut counter as &mut dyn Hasher));
    counter.finish()
}

/// A running estimate of the cluster's size from a sample of its nodes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SizeEstimator {
    bytes: u64,
    /// Number of nodes that the sample represents.
    processes: u64,
}

impl SizeEstimator {
    /// Measures the node at `index` if it belongs to the sample. Returns whether the node was
    /// measured. Must be called for every node, in order.
    pub(super) fn sample(&mut self, index: usize, bytes: impl FnOnce() -> u64) -> bool {
        let index = index as u64;
        let weight = match index {
            0..SAMPLE_STRIDE => 1,
            _ if index.is_multiple_of(SAMPLE_STRIDE) => SAMPLE_STRIDE,
            _ => return false,
        };
        self.bytes = self.bytes.saturating_add(bytes().saturating_mul(weight));
        self.processes += weight;
        true
    }

    /// Extrapolates the sample to the size in bytes of `processes` nodes.
    pub(super) fn estimate(&self, processes: usize) -> u64 {
        let bytes = u128::from(self.bytes) * processes as u128;
        u64::try_from(bytes / u128::from(self.processes.max(1))).unwrap_or(u64::MAX)
    }
}
