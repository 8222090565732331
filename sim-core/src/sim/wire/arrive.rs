//! The way of a message in: a copy arrives at its receiver.

use crate::kernel::id::NodeId;
use crate::trace::{What, WhyDropped};

use super::in_flight::Arriving;
use crate::sim::cluster::{PlainEvent, Value};
use crate::sim::engine::AnyEngine;
use crate::sim::interpret::Cause;
use crate::sim::journal::EventKind;
use crate::sim::processes::impairment::Impairments;
use crate::sim::schedule::Due;

/// What a process can have that keeps it from taking a message.
const AFFECTS_RECEIPT: Impairments = Impairments::DOWN.with(Impairments::OMITS);

impl AnyEngine<'_> {
    /// A copy of a message arrives at a process that is not busy.
    #[inline(always)] // Into the loop.
    pub(crate) fn arrive(&mut self, node: NodeId, message: Due) {
        match message {
            // What is known of a unicast is known to the compiler too.
            Due::Unicast(row) => {
                let copy = self.wire.in_flight.arrive_unicast(row);
                self.deliver(node, copy);
            }
            Due::Message(row) => {
                let overlay = &self.wire.network.overlay;
                let copy = self.wire.in_flight.arrive(row, node, overlay);
                self.deliver(node, copy);
            }
            _ => unreachable!("only messages arrive"),
        }
    }

    #[inline(always)]
    fn deliver(&mut self, node: NodeId, copy: Arriving) {
        if self.processes.has(node, AFFECTS_RECEIPT)
            && let Some(why) = self.why_not_received(node, &copy)
        {
            return self.not_received(node, &copy, why);
        }
        let Arriving {
            body: row,
            from,
            own,
            depth,
            last,
            ..
        } = copy;
        let event = self.event(EventKind::Recv, node, copy.number);
        self.note(event, copy.event, node, |text| What::Recv {
            msg: copy.number,
            from,
            sent: copy.sent,
            text: text(Value::Message(row)),
        });
        self.journal.counters_mut().received += u64::from(!own);
        let (input, cause) = (
            PlainEvent::Message { from, row, last },
            Cause { event, depth },
        );
        if !own && self.faults.await_receipts() {
            return self.receive_awaited(node, row, input, cause);
        }
        self.handle(node, input, cause);
    }

    /// A fault waits for messages of a kind. The handler takes the message, so its summary is made before.
    #[cold]
    fn receive_awaited(&mut self, node: NodeId, row: u32, input: PlainEvent, cause: Cause) {
        let summary = self.cluster.value(Value::Message(row)).to_string();
        self.handle(node, input, cause);
        self.count_receipt(node, &summary, cause.event);
    }

    /// Why a process does not receive a copy that has arrived: it is down, or omits to.
    #[cold]
    fn why_not_received(&self, node: NodeId, copy: &Arriving) -> Option<WhyDropped> {
        if let Some(fault) = self.processes.down_by(node) {
            return Some(WhyDropped::Down(fault));
        }
        let Arriving {
            sender, ordinal, ..
        } = *copy;
        let omits = self.processes.omits_to_receive(node, sender, ordinal);
        omits.map(WhyDropped::NotReceived)
    }

    #[cold]
    fn not_received(&mut self, node: NodeId, copy: &Arriving, why: WhyDropped) {
        let Arriving {
            number: msg,
            from: peer,
            ..
        } = *copy;
        let event = if let WhyDropped::NotReceived(fault) = why {
            let event = self.event(EventKind::NotReceived, node, msg);
            self.journal.counters_mut().omitted += 1;
            self.fire(fault, event);
            self.omits(node, event);
            event
        } else {
            self.journal.counters_mut().to_crashed += u64::from(!copy.own);
            self.event(EventKind::Drop, node, msg)
        };
        self.note(event, copy.event, node, |text| What::Drop {
            msg,
            peer,
            text: text(Value::Message(copy.body)),
            why,
        });
        if copy.last {
            self.cluster.free(Value::Message(copy.body));
        }
    }
}
