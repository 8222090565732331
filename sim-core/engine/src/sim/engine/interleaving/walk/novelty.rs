//! Distinguishes the steps that make progress from those that repeat an earlier one, such as a
//! heartbeat.

use crate::sim::cluster::ErasedEffect;
use crate::sim::engine::interleaving::PendingEvent;
use crate::sim::interleaving::RandomWalk;

/// The number of steps that a walk remembers, one for each value of a byte of their hash.
const REMEMBERED_STEPS: usize = 256;

/// The steps that a walk has seen.
pub(super) struct Novelty {
    /// The hash of the current step's event, unless that step is a boot or a fault.
    input: Option<u64>,
    /// The hashes of earlier steps, with their inputs and effects.
    seen: [u64; REMEMBERED_STEPS],
    /// The number of steps since the latest novel one.
    pub(super) repeated_steps: u32,
}

impl Novelty {
    pub(super) const fn new() -> Novelty {
        Novelty { input: None, seen: [0; _], repeated_steps: 0 }
    }

    /// Starts a step that handles `event`, if any.
    pub(super) fn begin_step(&mut self, event: Option<&PendingEvent>) {
        self.repeated_steps += 1;
        self.input = event.map(|event| {
            let sender = event.sender().unwrap_or(event.node);
            let channel = sender.0 * RandomWalk::NODES_MAX + event.node.0;
            combine(event.weight.map_or(0, |it| it.hash), channel.into())
        });
    }

    /// Returns whether the step with these effects is novel, or `None` if it has handled no event.
    pub(super) fn end_step(&mut self, effects: &[ErasedEffect]) -> Option<bool> {
        let hashes = effects.iter().filter_map(|effect| match *effect {
            ErasedEffect::Send(it) => Some(it.digest.hash),
            ErasedEffect::Persist { hash, .. } | ErasedEffect::Indicate { hash, .. } => Some(hash),
            _ => None,
        });
        let hash = hashes.fold(self.input.take()?, combine);
        let slot = &mut self.seen[usize::from(hash.to_be_bytes()[0])];
        let is_novel = std::mem::replace(slot, hash) != hash;
        if is_novel {
            self.repeated_steps = 0;
        }
        Some(is_novel)
    }
}

/// Mixes two hashes, so that the high bits depend on both (Fibonacci hashing).
const fn combine(first: u64, second: u64) -> u64 {
    (first.rotate_left(23) ^ second).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}
