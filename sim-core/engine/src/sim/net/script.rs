//! Scripts that select individual messages to delay.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::SimDuration;

use crate::sim::value::ErasedValue;

/// The delays of the selected copies of one kind, by sequence number.
type Selections = BTreeMap<u64, SimDuration>;

/// A selection of individual message copies, each with a delay.
///
/// A copy is identified by its sender, receiver and kind, and by its 1-based sequence number among
/// the copies with the same sender, receiver and kind. The identity is therefore stable when other
/// kinds of messages are added or removed. The kind is that of the
/// [message](kernel::canonical::Digest::kind) or of its [frame](kernel::canonical::frame_kind).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageScript(BTreeMap<(NodeId, NodeId), BTreeMap<String, Selections>>);

impl MessageScript {
    /// Selects the `number`-th copy that has the given sender, receiver and kind.
    pub fn add(
        &mut self,
        (from, to, kind): (NodeId, NodeId, String),
        number: u64,
        delay: SimDuration,
    ) {
        let selections = self.0.entry((from, to)).or_default().entry(kind).or_default();
        selections.insert(number, delay);
    }
}

/// The number of copies sent so far, by sender, receiver and kind.
#[derive(Clone, Debug, Default)]
pub(super) struct SendCounts {
    counts: BTreeMap<(NodeId, NodeId, &'static str), u64>,
}

impl SendCounts {
    /// Counts a sent copy and returns its delay, which is zero unless the script selects it.
    pub(super) fn count_and_look_up(
        &mut self,
        script: &MessageScript,
        from: NodeId,
        to: NodeId,
        message: &dyn ErasedValue,
    ) -> SimDuration {
        let Some(channel) = script.0.get(&(from, to)) else { return SimDuration::ZERO };
        let mut count = |kind| {
            let selections = channel.get(kind)?;
            let number = self.counts.entry((from, to, kind)).or_default();
            *number += 1;
            selections.get(number)
        };
        let kind = message.kind();
        let frame = message.frame_kind();
        let by_frame = if frame == kind { None } else { count(frame) };
        count(kind).or(by_frame).copied().unwrap_or_default()
    }
}
