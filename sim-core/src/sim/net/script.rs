//! Scripts that select individual messages, either as the only ones to deliver or as the ones to delay.

use std::collections::BTreeMap;

use crate::kernel::canonical::StableHasher;
use crate::kernel::id::NodeId;
use crate::kernel::time::SimDuration;

/// The sender, receiver and kind of a message.
type MessageClass = (NodeId, NodeId, String);

/// A selection of individual message copies, each with an optional time.
///
/// A copy is identified by its sender, receiver and kind, and by its 1-based sequence number among the copies that
/// share those. The identity is therefore stable when other kinds of messages are added or removed. The kind is the
/// first word of the message in the trace, such as `Vote` for `Vote(term: 2)`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageScript(BTreeMap<MessageClass, BTreeMap<u64, Vec<Option<SimDuration>>>>);

impl MessageScript {
    /// Selects copy `number` of the given sender, receiver and kind. A copy that is selected twice is delivered twice.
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
    /// Counts a sent copy and returns its entries in the script, one for each time that it was selected.
    pub(super) fn next<'n>(
        &mut self,
        script: &'n MessageScript,
        from: NodeId,
        to: NodeId,
        text: &str,
    ) -> &'n [Option<SimDuration>] {
        let class = (from, to, MessageScript::kind(text).to_owned());
        let listed = script.0.get(&class);
        let number = self.0.entry(class).or_default();
        *number += 1;
        let times = listed.and_then(|listed| listed.get(number));
        times.map_or(&[], Vec::as_slice)
    }

    /// Hashes the counters, which determine the script entries of future copies.
    pub(super) fn hash(&self, hash: &mut StableHasher) {
        for ((from, to, kind), number) in &self.0 {
            hash.write_word(u64::from(from.0) << 32 | u64::from(to.0));
            hash.write_bytes(kind.as_bytes());
            hash.write_word(*number);
        }
    }
}
