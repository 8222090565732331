//! Acknowledgment tracking shared by the two uniform reliable multicast algorithms.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.4 and 3.5 (the sets `pending`, `delivered` and
//! `ack`).
//!
//! A relayed message counts as an acknowledgment from the process that relayed it. A delivered
//! message has already been relayed and needs no further work, so its payload and acknowledgments
//! are discarded.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use base::seen::SeenSet;
use kernel::prelude::*;

use super::eager::DataMessage;
use crate::Deliver;

/// The pending and delivered messages of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct AckTracker<P> {
    pub(super) ids: MsgIdGenerator,
    pending: BTreeMap<MsgId, PendingMessage<P>>,
    delivered: SeenSet,
}

/// A message that has been relayed but not yet delivered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingMessage<P> {
    payload: P,
    acked_by: BTreeSet<NodeId>,
}

impl<P: Payload> AckTracker<P> {
    pub(super) const fn new() -> Self {
        AckTracker {
            ids: MsgIdGenerator::new(),
            pending: BTreeMap::new(),
            delivered: SeenSet::new(),
        }
    }

    /// Assigns an ID to a local multicast, marks it as pending and returns the message to send.
    pub(super) fn multicast(&mut self, me: NodeId, payload: P) -> DataMessage<P> {
        let id = self.ids.next(me);
        self.pending_entry(id, payload.clone());
        DataMessage { id, payload }
    }

    /// Records a received message as an acknowledgment by `from`. Returns `true` if the message is
    /// new, in which case the caller must relay it.
    pub(super) fn acknowledge(&mut self, from: NodeId, data: &DataMessage<P>) -> bool {
        if self.delivered.contains(data.id) {
            return false;
        }
        let is_new = !self.pending.contains_key(&data.id);
        let pending = self.pending_entry(data.id, data.payload.clone());
        pending.acked_by.insert(from);
        is_new
    }

    fn pending_entry(&mut self, id: MsgId, payload: P) -> &mut PendingMessage<P> {
        self.pending
            .entry(id)
            .or_insert_with(|| PendingMessage { payload, acked_by: BTreeSet::new() })
    }

    /// If `can_deliver` accepts the acknowledgments of a pending message, marks the message as
    /// delivered and returns its indication.
    pub(super) fn try_deliver(
        &mut self,
        id: MsgId,
        can_deliver: impl Fn(&BTreeSet<NodeId>) -> bool,
    ) -> Option<Deliver<P>> {
        if !can_deliver(&self.pending.get(&id)?.acked_by) {
            return None;
        }
        self.delivered.insert(id);
        let origin = id.origin;
        let payload = self.pending.remove(&id)?.payload;
        Some(Deliver { origin, payload })
    }

    /// Returns the IDs of the pending messages in ascending order.
    pub(super) fn pending_ids(&self) -> Vec<MsgId> {
        self.pending.keys().copied().collect()
    }
}
