//! Scripts that select individual messages to deliver or to delay.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::time::SimDuration;

use crate::sim::cluster::ErasedValue;

/// The times of the selected copies of one kind, by sequence number.
type Selections = BTreeMap<u64, Vec<Option<SimDuration>>>;

/// A selection of individual message copies, each with an optional time.
///
/// A copy is identified by its sender, receiver and kind, and by its 1-based sequence number among
/// the copies with the same sender, receiver and kind. The identity is therefore stable when other
/// kinds of messages are added or removed. The kind is that of the
/// [message](kernel::canonical::Digest::kind) or of its [frame](kernel::canonical::frame_kind).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageScript(BTreeMap<(NodeId, NodeId), BTreeMap<String, Selections>>);

impl MessageScript {
    /// Selects the `number`-th copy that has the given sender, receiver and kind. A copy that is
    /// selected twice is delivered twice.
    pub fn add(
        &mut self,
        (from, to, kind): (NodeId, NodeId, String),
        number: u64,
        time: Option<SimDuration>,
    ) {
        let selections = self.0.entry((from, to)).or_default().entry(kind).or_default();
        selections.entry(number).or_default().push(time);
    }
}

/// The number of copies sent so far, by sender, receiver and kind.
#[derive(Clone, Debug, Default)]
pub(super) struct SendCounts {
    counts: BTreeMap<(NodeId, NodeId, &'static str), u64>,
    /// The lossless FIFO channels on which a message was withheld.
    blocked: BTreeSet<(NodeId, NodeId)>,
}

impl SendCounts {
    /// Returns whether the current message, which may be withheld, or an earlier one blocks a FIFO
    /// channel.
    pub(super) fn blocks(&mut self, from: NodeId, to: NodeId, is_withheld: bool) -> bool {
        self.blocked.extend(is_withheld.then_some((from, to)));
        self.blocked.contains(&(from, to))
    }

    /// Counts a sent copy and returns its entries in the script. A copy has one entry for each time
    /// that it was selected.
    pub(super) fn count_and_look_up<'n>(
        &mut self,
        script: &'n MessageScript,
        from: NodeId,
        to: NodeId,
        message: &dyn ErasedValue,
    ) -> &'n [Option<SimDuration>] {
        let Some(channel) = script.0.get(&(from, to)) else { return &[] };
        let mut count = |kind| {
            let selections = channel.get(kind)?;
            let number = self.counts.entry((from, to, kind)).or_default();
            *number += 1;
            selections.get(number)
        };
        let kind = message.kind();
        let frame = message.frame_kind();
        let by_frame = if frame == kind { None } else { count(frame) };
        count(kind).or(by_frame).map_or(&[], Vec::as_slice)
    }
}
