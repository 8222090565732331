//! Byzantine sender faults: delayed messages and forged senders.

use kernel::id::NodeId;
use kernel::time::SimDuration;

use super::copy::Transit;
use crate::sim::engine::AnyEngine;
use crate::trace::EventId;

impl AnyEngine<'_> {
    /// Returns the sender that a faulty node claims in its messages.
    pub(crate) fn claimed_sender(&mut self, from: NodeId, event: EventId) -> NodeId {
        let Some((sender, fault)) = self.processes.forged_sender(from) else {
            return from;
        };
        // On authenticated links, the fault is not counted here. It is counted once for each copy
        // that is rejected.
        if !self.net.model().authenticated {
            self.record_fault_effect(fault, event);
        }
        self.report_byzantine(from, event);
        sender
    }

    /// Returns the delay that a Byzantine sender adds to a copy.
    pub(crate) fn byzantine_delay(&mut self, copy: Transit) -> SimDuration {
        let Some((delay, fault)) = self.processes.send_delay(copy.from) else {
            return SimDuration::ZERO;
        };
        let event = self.net.send_event(copy);
        self.record_fault_effect(fault, event);
        self.report_byzantine(copy.from, event);
        delay
    }
}
