//! Scripts that select individual messages to deliver or to delay.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::SimDuration;

/// The sender, receiver and kind of a message.
type MessageClass = (NodeId, NodeId, String);

/// A selection of individual message copies, each with an optional time.
///
/// A copy is identified by its sender, receiver and kind, and by its 1-based sequence number among the copies with the
/// same sender, receiver and kind. The identity is therefore stable when other kinds of messages are added or removed.
/// The kind is the first word of the message in the trace, such as `Vote` for `Vote(term: 2)`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageScript(BTreeMap<MessageClass, BTreeMap<u64, Vec<Option<SimDuration>>>>);

impl MessageScript {
    /// Selects the `number`-th copy that has the given sender, receiver and kind. A copy that is selected twice is
    /// delivered twice.
    pub fn add(&mut self, (from, to, kind): MessageClass, number: u64, time: Option<SimDuration>) {
        let entries = self.0.entry((from, to, kind)).or_default();
        entries.entry(number).or_default().push(time);
    }

    /// Returns the kind of a message, which is the first word of its trace text.
    #[must_use]
    pub fn kind(text: &str) -> &str {
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        let end = text.find(|c| !is_word(c)).unwrap_or(text.len());
        &text[..end]
    }
}

/// The number of copies sent so far, by sender, receiver and kind.
#[derive(Clone, Debug, Default)]
pub(super) struct SendCounts(BTreeMap<MessageClass, u64>);

impl SendCounts {
    /// Counts a sent copy and returns its entries in the script. A copy has one entry for each time that it was
    /// selected.
    pub(super) fn count_and_look_up<'n>(
        &mut self,
        script: &'n MessageScript,
        from: NodeId,
        to: NodeId,
        text: &str,
    ) -> &'n [Option<SimDuration>] {
        let class = (from, to, MessageScript::kind(text).to_owned());
        let entries = script.0.get(&class);
        let number = self.0.entry(class).or_default();
        *number += 1;
        let times = entries.and_then(|entries| entries.get(number));
        times.map_or(&[], Vec::as_slice)
    }
}
