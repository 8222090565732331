//! What a faulty process does to its messages that is not the network's doing: it sends them late, or in another's name.

use crate::kernel::id::NodeId;
use crate::kernel::time::Span;

use super::network::Network;
use crate::sim::engine::AnyEngine;
use crate::sim::processes::impairment::Impairments;

impl AnyEngine<'_> {
    /// The name in which an impaired process sends.
    pub(crate) fn name_on_the_wire(&mut self, from: NodeId, event: u64) -> NodeId {
        let impaired = self.processes.get_impaired(from);
        let forges = impaired.and_then(|impaired| impaired.forges.last());
        let Some((&sender, fault)) = forges else {
            return from;
        };
        // What nobody believes is counted copy by copy.
        if !self.wire.network.authentic {
            self.fire(fault, event);
        }
        self.deviates(from, event);
        sender
    }

    /// The fault behind a name that nobody believes.
    pub(crate) fn refused_name(&self, network: &Network, from: NodeId) -> Option<u32> {
        if !network.authentic || !self.processes.has(from, Impairments::SENDS_FALSELY) {
            return None;
        }
        let (_, fault) = self.processes.get_impaired(from)?.forges.last()?;
        Some(fault)
    }

    /// How much later than it should a process sends this copy.
    pub(crate) fn late(&mut self, from: NodeId, row: u32, to: NodeId) -> Span {
        if !self.processes.has(from, Impairments::SENDS_FALSELY) {
            return Span::ZERO;
        }
        let impaired = self.processes.get_impaired(from);
        let Some((&by, fault)) = impaired.and_then(|impaired| impaired.late.last()) else {
            return Span::ZERO;
        };
        let message = self.wire.in_flight.get(row);
        let event = message.first_event + message.place(to, &self.wire.network.overlay);
        self.fire(fault, event);
        self.deviates(from, event);
        by
    }
}
