//! In-order delivery of selected messages at a restarted receiver.
//!
//! The layer above cannot order the messages that were numbered for an earlier incarnation, because
//! it does not know which of their predecessors that incarnation has consumed. The receive window
//! learns this from the `base` of each frame. A message that arrives early is therefore held and not
//! acknowledged, so that its retransmissions bring a newer `base`.

use alloc::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::property::Ignored;

use super::frame::TransmissionId;
use super::receive_window::{Admission, ReceiverState};

/// A function that returns whether a message must follow all earlier ones, given the incarnation
/// of its receiver.
pub(crate) type IsOrdered<M> = fn(&M, u32) -> bool;

/// The messages that wait for their predecessors.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Resequencer<M> {
    pub(super) is_ordered: Ignored<IsOrdered<M>>,
    /// The latest copy of each message, by sender, incarnation and sequence number.
    held: BTreeMap<(NodeId, u32, u64), (TransmissionId, M)>,
}

impl<M> Resequencer<M> {
    pub(super) const fn new(is_ordered: IsOrdered<M>) -> Self {
        Resequencer { is_ordered: Ignored(is_ordered), held: BTreeMap::new() }
    }

    pub(super) fn hold(&mut self, from: NodeId, id: TransmissionId, msg: M) {
        self.held.insert((from, id.incarnation, id.seq), (id, msg));
    }

    /// Returns the next message from a sender if it has no missing predecessor. Discards those
    /// that have become obsolete.
    pub(super) fn release(
        &mut self,
        from: NodeId,
        state: &mut ReceiverState,
    ) -> Option<(TransmissionId, M)> {
        loop {
            let mut held = self.held.range((from, 0, 0)..=(from, u32::MAX, u64::MAX));
            let (&key, &(id, _)) = held.next()?;
            match state.inspect(from, id, 0) {
                Admission::New { watermark } if watermark < id.seq => return None,
                Admission::New { .. } => return self.held.remove(&key),
                _ => self.held.remove(&key),
            };
        }
    }
}
