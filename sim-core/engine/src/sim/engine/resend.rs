//! Retransmits the lost messages of [assumed TCP connections](crate::sim::net::resends).

use kernel::id::NodeId;
use kernel::port::Group;

use super::AnyEngine;
use crate::sim::cluster::Transmission;
use crate::sim::ids::{EnvelopeSlot, EventCause};
use crate::sim::net::copy::Transit;
use crate::sim::net::in_flight::Envelope;
use crate::sim::net::resends::{Resend, timeout};
use crate::sim::schedule::ScheduledEvent;
use crate::sim::value::ValueRef;
use crate::trace::DropReason;

/// The distance between the ordinals of two copies of a message. Each copy then has its own draws,
/// and leaves those of the sender's other messages unchanged.
const ORDINAL_STRIDE: u32 = 1 << 28;

impl AnyEngine<'_> {
    /// Schedules the retransmission of the copy that the latest event has dropped, if it has one.
    #[cold]
    pub(super) fn resend_later(&mut self, to: NodeId, slot: EnvelopeSlot, reason: DropReason) {
        use DropReason::{Corrupted, Lost, Overflow, Partitioned};
        let Envelope { sender, body, ordinal, depth, size, retry, .. } =
            *self.net.in_flight.get(slot);
        let message = ValueRef::Message(body);
        let model = self.net.model();
        // An interleaving decides the fate of each message itself.
        if !matches!(reason, Lost(_) | Corrupted(_) | Overflow(_) | Partitioned(_))
            || !model.retransmitted_kinds.contains(&self.cluster.values().get(message).kind())
            || self.follows_interleaving()
            || self.is_cut(sender, to)
        {
            return;
        }
        let copy = Transit::new(sender, to, slot, ordinal, size);
        let delay = self.net.sample_delay(model.channel_model(sender, to), copy);
        let Some(timeout) = timeout(delay, retry) else {
            return;
        };
        let resend = Resend {
            from: sender,
            incarnation: self.processes.incarnation(sender),
            to,
            body: self.cluster.values_mut().duplicate(message).message(),
            ordinal,
            retry: retry + 1,
            cause: EventCause { event: self.event_log.last_event(), depth },
        };
        let due = self.net.resends.push(self.scheduler.now(), timeout, resend);
        self.scheduler.push(due, sender, ScheduledEvent::Resend);
    }

    /// Sends the message whose timeout has expired, unless its sender has crashed. A pause does not
    /// delay it, because the host retransmits, and not the process.
    #[cold]
    pub(super) fn on_resend_due(&mut self) {
        let resend = self.net.resends.pop().expect("each scheduled resend should have a message");
        let Resend { from, incarnation, to, body, ordinal, retry, cause } = resend;
        if !self.processes.is_up(from) || self.processes.incarnation(from) != incarnation {
            return self.cluster.values_mut().free(ValueRef::Message(body));
        }
        let transmission = Transmission {
            to: Group::One(to),
            body,
            ordinal: ordinal.wrapping_add(ORDINAL_STRIDE),
            retry,
            link_sends: 0,
            is_link_sending: false,
            digest: self.cluster.values().get(ValueRef::Message(body)).digest(),
        };
        let receivers = transmission.to.receivers(from, &self.net.model().overlay);
        self.net.begin_send();
        self.send(from, &transmission, &receivers, cause);
    }

    /// Gives up on all lost messages. The caller must discard their scheduled events.
    pub(super) fn discard_resends(&mut self) {
        while let Some(Resend { body, .. }) = self.net.resends.pop() {
            self.cluster.values_mut().free(ValueRef::Message(body));
        }
    }
}
