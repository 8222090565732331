//! The transfer of a state that is too large for one message.
//!
//! A version vector implies that every missing tag was removed, so a replica merges a state only
//! when it has all of its parts. Later gossip supplies the lost parts. A newer state replaces an
//! incomplete one, so a replica behind a lossy link can lag until the updates pause.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Ordering;

use base::batch::batch_len;
use kernel::prelude::*;
use macros::payload;

use super::CrdtState;

/// The size of the largest message that is sent whole. A fair-loss link carries at most 64 KiB,
/// including headers.
pub(super) const WHOLE_BYTES_MAX: u32 = 60 << 10;

/// A part of a state.
#[payload]
#[display("Part{{{} of {tag_count} tags, version {}}}", state.tagged.len(), state.version)]
pub struct Part {
    /// The state, with only some of its tags.
    pub(super) state: CrdtState,
    /// The number of tags of the whole state.
    tag_count: u64,
}

/// Distributes the tags of a state over parts. There is at least one part.
pub(super) fn split(state: &CrdtState) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut tags = state.tagged.iter();
    while parts.is_empty() || tags.len() > 0 {
        let count = batch_len(tags.clone());
        let part = CrdtState {
            version: state.version.clone(),
            counter: state.counter.clone(),
            tagged: tags.by_ref().take(count).cloned().collect(),
        };
        parts.push(Part { state: part, tag_count: state.tagged.len() as u64 });
    }
    parts
}

/// The latest incomplete state of each sender. A sender's later state includes its earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Reassembly(BTreeMap<NodeId, CrdtState>);

impl Reassembly {
    /// Stores a part. Returns the whole state if this part completes it.
    pub(super) fn insert(&mut self, from: NodeId, part: &Part) -> Option<CrdtState> {
        let stored = self.0.entry(from).or_default();
        match part.state.version.compare(&stored.version) {
            Some(Ordering::Less) => return None,
            Some(Ordering::Equal) => stored.tagged.extend(part.state.tagged.iter().cloned()),
            Some(Ordering::Greater) | None => stored.clone_from(&part.state),
        }
        if (stored.tagged.len() as u64) < part.tag_count {
            return None;
        }
        self.0.remove(&from)
    }
}
