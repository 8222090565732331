//! Messages in flight that are lost because their sender crashed.
//!
//! The event queue cannot remove entries, so a crash records the number of the latest message, and
//! older copies are dropped when they arrive. This also covers the copies that a partition holds. A
//! channel always loses a suffix of its messages, so a FIFO channel has no gaps within one
//! incarnation of the sender.

use std::collections::BTreeMap;

use kernel::id::NodeId;

use super::NetworkState;
use crate::sim::node_set::NodeBitSet;
use crate::sim::schedule::ScheduledEvent;
use crate::trace::FaultNumber;

/// The crashes that lost messages, by sender, oldest first.
pub(super) type CrashLosses = BTreeMap<NodeId, Vec<CrashLoss>>;

#[derive(Clone, Debug)]
pub(super) struct CrashLoss {
    last_message: u64,
    receivers: NodeBitSet,
    fault: FaultNumber,
}

impl NetworkState {
    /// Loses every message from `sender` that one of the `receivers` has not received yet.
    /// `last_message` is the number of the latest message.
    pub(crate) fn lose_undelivered(
        &mut self,
        sender: NodeId,
        receivers: NodeBitSet,
        fault: FaultNumber,
        last_message: u64,
    ) {
        let loss = CrashLoss { last_message, receivers, fault };
        self.crash_losses.entry(sender).or_default().push(loss);
    }

    /// Returns the number of the crash that lost message `number` on its way from `sender` to
    /// `node`, if any.
    pub(crate) fn losing_crash(
        &self,
        sender: NodeId,
        node: NodeId,
        number: u64,
    ) -> Option<FaultNumber> {
        let losses = self.crash_losses.get(&sender)?;
        if sender == node {
            return None;
        }
        let later = &losses[losses.partition_point(|it| it.last_message < number)..];
        later.iter().find(|it| it.receivers.contains(node)).map(|it| it.fault)
    }

    /// Returns whether a crash has lost a copy that is still in the event queue.
    #[inline]
    pub(crate) fn is_lost_in_crash(&self, node: NodeId, copy: ScheduledEvent) -> bool {
        if self.crash_losses.is_empty() {
            return false;
        }
        let ScheduledEvent::Message(slot) = copy else {
            return false; // A run with such a crash has no compact unicasts.
        };
        let message = self.in_flight.get(slot);
        let number = message.first_message + message.copy_index(node, &self.model.overlay);
        self.losing_crash(message.sender, node, number).is_some()
    }
}
