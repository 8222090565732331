//! Byzantine sender faults: delayed messages and forged senders.

use kernel::id::NodeId;
use kernel::time::SimDuration;

use super::model::NetworkModel;
use crate::sim::engine::AnyEngine;
use crate::sim::ids::EnvelopeSlot;
use crate::sim::processes::fault_state::NodeFlags;
use crate::trace::{EventId, FaultNumber};

impl AnyEngine<'_> {
    /// Returns the sender that a faulty node claims in its messages.
    pub(crate) fn claimed_sender(&mut self, from: NodeId, event: EventId) -> NodeId {
        let state = self.processes.get_fault_state(from);
        let forgery = state.and_then(|state| state.forged_senders.last());
        let Some((&sender, fault)) = forgery else {
            return from;
        };
        // On authenticated links, the fault is not counted here. It is counted once for each copy
        // that is rejected.
        if !self.net.model.authenticated {
            self.record_fault_effect(fault, event);
        }
        self.report_byzantine(from, event);
        sender
    }

    /// If authentication rejects the messages of `from` as forged, returns the fault number of the
    /// forgery.
    pub(crate) fn rejected_forgery(
        &self,
        network: &NetworkModel,
        from: NodeId,
    ) -> Option<FaultNumber> {
        if !network.authenticated || !self.processes.has_any_flag(from, NodeFlags::BYZANTINE_SENDS)
        {
            return None;
        }
        let (_, fault) = self.processes.get_fault_state(from)?.forged_senders.last()?;
        Some(fault)
    }

    /// Returns the delay that a Byzantine sender adds to the copy of message `slot` that is
    /// addressed to `to`.
    pub(crate) fn byzantine_delay(
        &mut self,
        from: NodeId,
        slot: EnvelopeSlot,
        to: NodeId,
    ) -> SimDuration {
        if !self.processes.has_any_flag(from, NodeFlags::BYZANTINE_SENDS) {
            return SimDuration::ZERO;
        }
        let state = self.processes.get_fault_state(from);
        let Some((&delay, fault)) = state.and_then(|state| state.send_delays.last()) else {
            return SimDuration::ZERO;
        };
        let message = self.net.in_flight.get(slot);
        let event = message.first_event + message.copy_index(to, &self.net.model.overlay);
        self.record_fault_effect(fault, event);
        self.report_byzantine(from, event);
        delay
    }
}
