//! Sending and receiving packets over a real network in real-time mode.

use kernel::id::NodeId;
use kernel::port::Group;
use kernel::time::{SimDuration, SimTime};

use super::copy::Transit;
use super::in_flight::Envelope;
use super::model::MAX_HOLD_TIME;
use crate::sim::engine::AnyEngine;
use crate::sim::ids::EnvelopeSlot;
use crate::sim::real_time::{InputError, Output, Packet};
use crate::sim::value::ValueRef;
use crate::trace::EventId;

impl AnyEngine<'_> {
    /// Emits a copy as a packet that is to be delivered at time `at`.
    pub(crate) fn emit_packet(&mut self, to: NodeId, at: SimTime, slot: EnvelopeSlot) {
        let message = self.net.in_flight.get(slot);
        let offset = message.copy_index(to, &self.net.model().overlay);
        let payload = self.cluster.value(ValueRef::Message(message.body));
        let key = (message.first_message, slot);
        let Some(body) = self.real_time.encode_cached(key, |it| payload.encode_into(it)) else {
            return;
        };
        let now = self.scheduler.now().as_nanos();
        self.real_time.outputs().push(Output::Sent(Packet {
            from: message.from,
            to,
            number: message.first_message + offset,
            event: (message.first_event + offset).number(),
            depth: message.depth,
            sent_at: message.sent_at,
            delay: SimDuration::from_nanos(at.as_nanos().saturating_sub(now)),
            body,
        }));
    }

    /// Accepts an incoming packet and schedules its delivery after the packet's delay. With a delay
    /// of zero, the next call of [`AnyEngine::advance`] delivers it.
    ///
    /// # Errors
    /// Returns an error if the destination is not local, the sender is unknown, the delay is too
    /// long or the payload cannot be decoded.
    pub fn receive(&mut self, now: SimTime, packet: &Packet) -> Result<(), InputError> {
        let Packet { from, to, .. } = *packet;
        self.ensure_local(to)?;
        if from.index() >= self.processes.len() {
            return Err(InputError::UnknownSender);
        }
        // The delay is not authenticated, so limit it to values that an honest sender could use.
        let fault_delay = self.faults.max_send_delay(MAX_HOLD_TIME);
        if packet.delay > self.net.model().max_delay(from, to, fault_delay) {
            return Err(InputError::DelayTooLong);
        }
        let body = self.cluster.decode_message(&packet.body);
        let body = body.ok_or(InputError::Malformed)?;
        self.advance_clock(now);
        let size = u32::try_from(packet.body.len()).unwrap_or(u32::MAX);
        let slot = self.net.in_flight.insert(Envelope {
            body,
            from,
            // A packet from the network never counts as a node's message to itself, even if `from`
            // equals `to`.
            sender: if from == to { NodeId::ALL } else { from },
            to: Group::One(to),
            ordinal: u32::try_from(packet.number & u64::from(u32::MAX)).unwrap_or_default(),
            first_receiver_index: 0,
            sent_at: packet.sent_at,
            first_event: EventId::new(packet.event),
            first_message: packet.number,
            depth: packet.depth,
            remaining: 0,
            size,
            is_futile: self.has_environment_links() && self.is_gone(to),
        });
        self.set_expected_copies(slot, 1);
        let at = self.scheduler.now().after(packet.delay);
        self.net.receive_through_downlink(
            Transit::new(from, to, slot, 0, size),
            at,
            &mut self.scheduler,
        );
        Ok(())
    }
}
