//! The receive path, which delivers a message copy to its destination.

use kernel::id::NodeId;

use super::AnyEngine;
use crate::sim::cluster::ErasedEvent;
use crate::sim::event_log::EventKind;
use crate::sim::ids::{EventCause, PayloadSlot};
use crate::sim::net::in_flight::ArrivingCopy;
use crate::sim::processes::flags::NodeFlags;
use crate::sim::schedule::ScheduledEvent;
use crate::sim::value::ValueRef;
use crate::trace::{DropReason, TraceEventKind};

/// Node flags that can prevent a message from being received, or that record its sender.
const AFFECTS_RECEIVING: NodeFlags = NodeFlags::DOWN
    .with(NodeFlags::OMITS)
    .with(NodeFlags::SENDER_CRASHED)
    .with(NodeFlags::MIXED_VERSIONS);

impl AnyEngine<'_> {
    /// Handles the arrival of a message copy at a node that is not busy.
    #[inline(always)] // Inlined into the event loop.
    pub(super) fn arrive(&mut self, node: NodeId, message: ScheduledEvent) {
        match message {
            // Separate calls let the compiler specialize `deliver` for the constant fields of a
            // unicast.
            ScheduledEvent::Unicast(slot) => {
                let copy = self.net.in_flight.arrive_unicast(slot);
                self.deliver(node, copy);
            }
            ScheduledEvent::Message(slot) => {
                let copy = self.net.take_copy(slot, node);
                self.deliver(node, copy);
            }
            _ => unreachable!("the arriving event should be a message"),
        }
    }

    #[inline(always)]
    fn deliver(&mut self, node: NodeId, copy: ArrivingCopy) {
        if self.processes.has_any_flag(node, AFFECTS_RECEIVING) {
            if let Some(reason) = self.receive_drop_reason(node, &copy) {
                return self.drop_at_receiver(node, &copy, reason);
            }
            self.faults.versions.record_receipt(copy.sender, node, copy.number);
        }
        let ArrivingCopy { body: slot, from, is_loopback, depth, is_last_copy, .. } = copy;
        let event = self.event(EventKind::Recv, node, copy.number);
        self.trace_event(event, copy.event, node, |summarize| TraceEventKind::Recv {
            msg: copy.number,
            from,
            sent: copy.sent_at,
            text: summarize(ValueRef::Message(slot)),
        });
        self.event_log.counters_mut().received += u64::from(!is_loopback);
        if let Some(traffic) = self.traffic.get_mut(node.index()) {
            traffic.messages_received += u64::from(!is_loopback);
        }
        let input = ErasedEvent::Message { from, slot, is_last_copy };
        let cause = EventCause { event, depth };
        if !is_loopback && self.faults.counts_receives() {
            return self.handle_and_count_receive(node, slot, input, cause);
        }
        self.handle(node, input, cause);
    }

    /// Handles a message and counts it for the fault triggers. The kind is read first, because the
    /// handler consumes the message.
    #[cold]
    fn handle_and_count_receive(
        &mut self,
        node: NodeId,
        slot: PayloadSlot,
        input: ErasedEvent,
        cause: EventCause,
    ) {
        let kind = self.cluster.values().get(ValueRef::Message(slot)).kind();
        self.step.env.link.receipts = self.has_environment_links().then(Vec::new);
        self.handle(node, input, cause);
        let delivered = self.step.env.link.receipts.take();
        let triggered = self.faults.count_frame(node, kind);
        self.begin_faults(triggered, cause.event);
        for kind in delivered.as_deref().unwrap_or(&[kind]) {
            let triggered = self.faults.count_receive(node, kind);
            self.begin_faults(triggered, cause.event);
        }
    }

    /// Returns the reason to drop an arriving copy, if there is one.
    #[cold]
    fn receive_drop_reason(&self, node: NodeId, copy: &ArrivingCopy) -> Option<DropReason> {
        if let Some(fault) = self.processes.down_fault(node) {
            return Some(DropReason::Down(fault));
        }
        if let Some(fault) = self.net.losing_crash(copy.sender, node, copy.number) {
            return Some(DropReason::SenderCrashed(fault));
        }
        let ArrivingCopy { sender, ordinal, .. } = *copy;
        let omission = self.processes.receive_omission(node, sender, ordinal);
        omission.map(DropReason::NotReceived)
    }

    #[cold]
    fn drop_at_receiver(&mut self, node: NodeId, copy: &ArrivingCopy, reason: DropReason) {
        let msg = copy.number;
        let (node, peer) =
            if reason.is_at_receiver() { (node, copy.from) } else { (copy.sender, node) };
        let event = if let DropReason::NotReceived(fault) = reason {
            let event = self.event(EventKind::ReceiveOmitted, node, msg);
            self.event_log.counters_mut().omitted += 1;
            self.record_fault_effect(fault, event);
            self.report_omission(node, event);
            event
        } else if let DropReason::SenderCrashed(_) = reason {
            self.event_log.counters_mut().from_crashed += 1;
            self.event(EventKind::SenderCrashed, node, msg)
        } else {
            self.event_log.counters_mut().to_crashed += u64::from(!copy.is_loopback);
            self.event(EventKind::Drop, node, msg)
        };
        self.trace_event(event, copy.event, node, |summarize| TraceEventKind::Drop {
            msg,
            peer,
            text: summarize(ValueRef::Message(copy.body)),
            reason,
        });
        if copy.is_last_copy {
            self.cluster.values_mut().free(ValueRef::Message(copy.body));
        }
    }
}
