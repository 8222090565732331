//! The transfer of a state that is too large for one message.
//!
//! A version vector implies that every missing tag was removed, so a replica merges a state only
//! when it has all of its parts. Lost parts arrive with later gossip of the same state.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Ordering;

use base::batch::batch_len;
use kernel::prelude::*;
use macros::payload;

use super::{CrdtState, CrdtUpdate};

/// The size of the largest message that is sent whole. A fair-loss link carries 64 KiB with headers.
pub(super) const WHOLE_BYTES_MAX: u32 = 60 << 10;

/// A part of an `Update` or a `Gossip`.
#[payload]
#[display("Part{{{} of {tag_count} tags, version {}}}", state.tagged.len(), state.version)]
pub struct Part {
    /// The update, or `None` for gossip.
    pub(super) update: Option<CrdtUpdate>,
    /// The state, with only some of its tags.
    pub(super) state: CrdtState,
    /// The number of tags of the whole state.
    pub(super) tag_count: u64,
}

/// Distributes the tags of a state over parts. There is at least one part.
pub(super) fn split(update: Option<&CrdtUpdate>, state: &CrdtState) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut tags = state.tagged.iter();
    while parts.is_empty() || tags.len() > 0 {
        let count = batch_len(tags.clone());
        let tagged = tags.by_ref().take(count).cloned().collect();
        parts.push(Part {
            update: update.cloned(),
            state: CrdtState {
                version: state.version.clone(),
                counter: state.counter.clone(),
                tagged,
            },
            tag_count: state.tagged.len() as u64,
        });
    }
    parts
}

/// The latest incomplete state of each sender. A sender's later state includes its earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Reassembly(BTreeMap<NodeId, CrdtState>);

impl Reassembly {
    /// Stores a part of a state with `tag_count` tags. Returns the state once it is complete.
    pub(super) fn insert(
        &mut self,
        from: NodeId,
        state: CrdtState,
        tag_count: u64,
    ) -> Option<CrdtState> {
        let stored = self.0.entry(from).or_default();
        match state.version.compare(&stored.version) {
            Some(Ordering::Less) => return None,
            Some(Ordering::Equal) => stored.tagged.extend(state.tagged),
            Some(Ordering::Greater) | None => *stored = state,
        }
        if (stored.tagged.len() as u64) < tag_count {
            return None;
        }
        self.0.remove(&from)
    }
}
