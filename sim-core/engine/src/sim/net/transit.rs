//! Applies the network model to each message copy: loss, delay, duplication, corruption and
//! partitions.

use kernel::id::NodeId;
use kernel::port::Group;
use kernel::random::DrawKey;
use kernel::receivers::Receivers;
use kernel::time::{SimDuration, SimTime};

use super::SECOND_DRAW;
use super::in_flight::Envelope;
use super::model::{ChannelModel, DelayedMessages, Loss, NetworkModel};
use crate::sim::cluster::ValueRef;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::{EnvelopeSlot, TransferSlot};
use crate::sim::schedule::ScheduledEvent;
use crate::trace::{DropReason, FaultNumber, StringId, TraceEventKind};

/// A message copy in transit, with its endpoints and the ordinal for its random draws.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transit {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) slot: EnvelopeSlot,
    pub(crate) ordinal: u64,
    /// Payload size in bytes.
    pub(crate) size: u64,
    /// Additional scripted delay.
    pub(crate) extra_delay: SimDuration,
    /// The transfer that has already sent the first packets, if any.
    pub(crate) transfer: Option<TransferSlot>,
}

impl Transit {
    pub(super) fn new(
        from: NodeId,
        to: NodeId,
        slot: EnvelopeSlot,
        ordinal: u32,
        size: u32,
    ) -> Transit {
        Transit {
            from,
            to,
            slot,
            ordinal: ordinal.into(),
            size: size.into(),
            extra_delay: SimDuration::ZERO,
            transfer: None,
        }
    }
}

impl AnyEngine<'_> {
    /// Transmits all copies of a message over a uniform, stateless network, and returns the number
    /// of scheduled arrivals.
    ///
    /// This is a fast path. [`AnyEngine::transmit_each`] gives the same result, but makes a whole
    /// run execute 1.4 times as many instructions: 1,281 instead of 929 per copy for a multicast to
    /// 400 nodes with 1% loss.
    pub(crate) fn transmit_uniform(
        &mut self,
        network: &NetworkModel,
        from: NodeId,
        receivers: &Receivers,
        slot: EnvelopeSlot,
        ordinal: u32,
    ) -> u32 {
        let now = self.scheduler.now();
        let sender = u64::from(from.0);
        let ordinal = u64::from(ordinal);
        let ChannelModel {
            latency,
            duplicate: duplication,
            loss: Loss::Bernoulli(loss_probability),
            fault_numbers,
            ..
        } = &network.default_channel
        else {
            unreachable!("a uniform network should have Bernoulli loss")
        };
        let delay = self.net.delay_key.at(sender, ordinal);
        let loss =
            (!loss_probability.is_never()).then(|| self.net.keys.loss.get().at(sender, ordinal));
        // A duplicate samples its delay with a separate key, so that the delay of the original is
        // unaffected.
        let duplicate = (!duplication.is_never()).then(|| {
            let key = self.net.keys.duplicate.get();
            (key.at(sender, ordinal), key.at(sender | SECOND_DRAW, ordinal))
        });
        let mut arrivals = 0;
        for to in receivers.iter() {
            if to == from {
                // A message to the sender itself bypasses the network.
                arrivals += self.schedule_local_arrival(to, now, slot);
                continue;
            }
            if loss.is_some_and(|draws| draws.chance(to.0, *loss_probability)) {
                self.drop_copy(to, slot, DropReason::Lost(fault_numbers.loss));
                continue;
            }
            arrivals += self.schedule_arrival(to, now.after(latency.sample(delay, to.0)), slot);
            let duplicate_draws =
                duplicate.filter(|(decision, _)| decision.chance(to.0, *duplication));
            if let Some((_, duplicate_delay)) = duplicate_draws {
                self.record_duplicate(to, slot, fault_numbers.duplicate);
                arrivals += self.schedule_arrival(
                    to,
                    now.after(latency.sample(duplicate_delay, to.0)),
                    slot,
                );
            }
        }
        arrivals
    }

    /// Transmits each copy of a message through the full network and fault model. Returns the
    /// number of scheduled arrivals.
    pub(crate) fn transmit_each(
        &mut self,
        network: &NetworkModel,
        from: NodeId,
        receivers: &Receivers,
        slot: EnvelopeSlot,
        ordinal: u32,
        size: u32,
    ) -> u32 {
        let mut arrivals = 0;
        for to in receivers.iter() {
            if to == from {
                arrivals += self.schedule_local_arrival(to, self.scheduler.now(), slot);
                continue;
            }
            match self.transmit_copy(network, Transit::new(from, to, slot, ordinal, size)) {
                Ok(copies) => arrivals += copies,
                Err(reason) => self.drop_copy(to, slot, reason),
            }
        }
        arrivals
    }

    /// Transmits all copies of a message without loss or delay, because an interleaving decides
    /// their fate. Returns the number of scheduled arrivals.
    #[cold]
    pub(crate) fn transmit_unchanged(
        &mut self,
        from: NodeId,
        receivers: &Receivers,
        slot: EnvelopeSlot,
        size: u32,
    ) -> u32 {
        let mut arrivals = 0;
        for to in receivers.iter() {
            match self.net.model.check_sendable(from, to, size.into()) {
                Err(reason) if to != from => self.drop_copy(to, slot, reason),
                _ => arrivals += self.schedule_local_arrival(to, self.scheduler.now(), slot),
            }
        }
        arrivals
    }

    /// Loses a copy that has been removed from the queue. If its sender is down, the crash is the
    /// reason.
    pub(crate) fn lose_in_flight(&mut self, to: NodeId, copy: ScheduledEvent, fault: FaultNumber) {
        let slot = envelope_slot(copy);
        let crash = self.processes.down_fault(self.net.in_flight.get(slot).sender);
        self.drop_copy(to, slot, crash.map_or(DropReason::Lost(fault), DropReason::SenderCrashed));
        self.release_copy(to, slot);
    }

    /// Removes one expected arrival of a message, and frees the payload after the last one.
    pub(crate) fn release_copy(&mut self, to: NodeId, slot: EnvelopeSlot) {
        let copy = self.net.in_flight.arrive(slot, to, &self.net.model.overlay);
        if copy.is_last_copy {
            self.cluster.free(ValueRef::Message(copy.body));
        }
    }

    /// Lets a copy arrive one more time. The caller schedules the arrival.
    pub(crate) fn duplicate_in_flight(
        &mut self,
        to: NodeId,
        copy: ScheduledEvent,
        fault: FaultNumber,
    ) {
        self.record_duplicate(to, envelope_slot(copy), fault);
        self.net.in_flight.add_copy(envelope_slot(copy));
    }

    /// Transmits one copy. Returns the number of arrivals that were scheduled, or the reason that
    /// the copy was dropped.
    fn transmit_copy(&mut self, network: &NetworkModel, copy: Transit) -> Result<u32, DropReason> {
        let Transit { from, to, ordinal, .. } = copy;
        let extra_delay = match &network.delayed_messages {
            Some(extra_delay) => self.scripted_delay(extra_delay, copy),
            None => SimDuration::ZERO,
        };
        let copy = Transit { extra_delay, ..copy };
        network.check_sendable(from, to, copy.size)?;
        self.event_log.counters_mut().fragmented +=
            u64::from(copy.size > self.net.packet_capacity.into());
        if let Some(fault) = self.processes.send_omission(from, to, ordinal) {
            return Err(DropReason::NotSent(fault));
        }
        if let Some(fault) = self.rejected_forgery(network, from) {
            return Err(DropReason::ForgeryRejected(fault));
        }
        match self.net.has_rates {
            true => self.start_transfer(network, copy),
            false => self.depart(network, copy),
        }
    }

    /// Applies the network's faults to a copy that leaves its sender now. Returns the number of
    /// arrivals that were scheduled, or the reason that the copy was dropped.
    pub(crate) fn depart(
        &mut self,
        network: &NetworkModel,
        copy: Transit,
    ) -> Result<u32, DropReason> {
        let Transit { from, to, ordinal, .. } = copy;
        let model = network.channel_model(from, to);
        let departure = self.scheduler.now();
        let partition = self.faults.partition_between(from, to);
        if let Some(fault) = partition
            && !network.buffer_during_partition
        {
            return Err(DropReason::Partitioned(fault));
        }
        // Loss occurs after transmission, so a lost message still consumes bandwidth.
        for hop in network.hops(model, copy) {
            // Every fragment is transmitted, so each one advances the state of a channel with burst
            // loss.
            let is_lost = network.fragments(copy).fold(false, |is_lost, fragment| {
                self.net.channels.is_lost(&self.net.keys, hop, fragment, to) | is_lost
            });
            if is_lost {
                return Err(DropReason::Lost(hop.model.fault_numbers.loss));
            }
        }
        if let Some(fault) = self.degraded_loss(copy) {
            return Err(DropReason::Lost(fault));
        }
        if let (SimDuration::MAX, Some(script)) = (copy.extra_delay, &network.delayed_messages) {
            return Err(DropReason::Lost(script.number));
        }
        let is_corrupted = !model.corrupt.is_never() && {
            let draws = self.net.keys.corrupt.get().at(u64::from(from.0), ordinal);
            draws.chance(to.0, model.corrupt)
        };
        if !is_corrupted {
            return Ok(self.propagate(network, model, copy, departure, partition));
        }
        if network.checksum {
            return Err(DropReason::Corrupted(model.fault_numbers.corrupt));
        }
        // A corrupted copy has its own payload, so it is stored as a separate message.
        if let Some(slot) = self.corrupt(copy, model.fault_numbers.corrupt) {
            let copies =
                self.propagate(network, model, Transit { slot, ..copy }, departure, partition);
            self.set_expected_copies(slot, copies);
        }
        Ok(0)
    }

    /// Returns the scripted additional delay of a copy.
    fn scripted_delay(&mut self, extra_delay: &DelayedMessages, copy: Transit) -> SimDuration {
        let body = self.net.in_flight.get(copy.slot).body;
        let message = self.cluster.value(ValueRef::Message(body));
        self.net.send_counts.count_and_look_up(&extra_delay.copies, copy.from, copy.to, message)
    }

    /// Schedules the arrival of a copy and of a possible duplicate, or holds the copy until a
    /// partition heals. Returns the number of arrivals.
    fn propagate(
        &mut self,
        network: &NetworkModel,
        model: &ChannelModel,
        copy: Transit,
        departure: SimTime,
        partition: Option<FaultNumber>,
    ) -> u32 {
        let Transit { from, to, slot, ordinal, .. } = copy;
        let sender = u64::from(from.0);
        let path_delay = |key: &DrawKey, entity| {
            let delays =
                network.hops(model, copy).map(|it| network.edge_delay(it, (key, entity), to));
            delays.fold(SimDuration::ZERO, SimDuration::saturating_add)
        };
        let delay = path_delay(&self.net.delay_key, sender).saturating_add(copy.extra_delay);
        let mut scripted_fault = None;
        if let Some(DelayedMessages { number, .. }) = network.delayed_messages.as_ref()
            && copy.extra_delay > SimDuration::ZERO
        {
            let message = self.net.in_flight.get(slot);
            let event = message.first_event + message.copy_index(to, &network.overlay);
            self.record_fault_effect(*number, event);
            self.suspend_deadlines(event, departure.after(delay), Some(*number));
            scripted_fault = Some(*number);
        }
        let (degraded_delay, temporary_fault) = self.degraded_delay(copy);
        let extra_delay = self.byzantine_delay(from, slot, to).saturating_add(degraded_delay);
        if let Some(fault) = partition {
            self.hold(copy, fault, [delay, extra_delay], temporary_fault.or(scripted_fault));
            return 1;
        }
        let at = self.arrival_time(copy, [delay, extra_delay]);
        if temporary_fault.is_some() {
            self.suspend_deadlines(self.event_log.last_event(), at, temporary_fault);
        }
        let copies = self.forward(copy, at);
        if model.duplicate.is_never() {
            return copies;
        }
        let key = self.net.keys.duplicate.get();
        if !key.at(sender, ordinal).chance(to.0, model.duplicate) {
            return copies;
        }
        self.record_duplicate(to, slot, model.fault_numbers.duplicate);
        let delay = path_delay(&key, sender | SECOND_DRAW);
        let at = self.arrival_time(copy, [delay, extra_delay]);
        copies + self.forward(Transit { transfer: None, ..copy }, at)
    }

    /// Flips one bit in a copy. Returns the slot of the corrupted message, or `None` if the
    /// corrupted bytes cannot be decoded.
    fn corrupt(&mut self, copy: Transit, fault: FaultNumber) -> Option<EnvelopeSlot> {
        let Transit { from, to, slot, ordinal, .. } = copy;
        let original = self.net.in_flight.get(slot).clone();
        let mut bytes = self.cluster.value(ValueRef::Message(original.body)).encode();
        let bits = 8 * bytes.len() as u64;
        let key = self.net.keys.corrupt.get();
        let draws = key.at(u64::from(from.0) | SECOND_DRAW, ordinal);
        let bit = if bits == 0 { 0 } else { draws.below(to.0, bits) };
        let byte = usize::try_from(bit / 8).ok();
        if let Some(byte) = byte.and_then(|at| bytes.get_mut(at)) {
            *byte ^= 1 << (bit % 8);
        }
        let Some(body) = self.cluster.decode_message(&bytes) else {
            self.event_log.counters_mut().corrupted += 1;
            let reason = DropReason::Corrupted(fault);
            self.drop_copy_as(EventKind::Undecodable, to, slot, reason);
            return None;
        };
        let offset = original.copy_index(to, &self.net.model.overlay);
        let slot = self.net.in_flight.insert(Envelope {
            body,
            to: Group::One(to),
            first_receiver_index: 0,
            first_event: original.first_event + offset,
            first_message: original.first_message + offset,
            remaining: 0,
            ..original
        });
        self.record_copy_event(EventKind::Corrupted, to, slot, fault, |msg, text| {
            TraceEventKind::Corrupt { msg, to, text, fault }
        });
        Some(slot)
    }

    /// Returns the time at which a copy that leaves now arrives, apart from its time in queues.
    #[inline]
    pub(super) fn arrival_time(
        &mut self,
        copy: Transit,
        [delay, extra_delay]: [SimDuration; 2],
    ) -> SimTime {
        let now = self.scheduler.now();
        let mut at = now.after(delay);
        if let Some(latest) = self.net.model.latest_arrival(now) {
            at = at.min(latest);
        }
        // The synchrony bound applies only to the network, not to the delay that a fault adds.
        at = at.after(extra_delay);
        // With queues, a copy waits for its predecessors at each one.
        if self.net.has_rates { at } else { self.in_order(copy, at) }
    }

    /// Delays an arrival on a FIFO channel until the previous one.
    #[inline]
    pub(super) fn in_order(&mut self, Transit { from, to, .. }: Transit, at: SimTime) -> SimTime {
        match self.net.model.channel_model(from, to).fifo {
            true => self.net.channels.fifo_arrival(from, to, at),
            false => at,
        }
    }

    /// Sends a copy that has left its sender, and that arrives at `at` unless it waits in queues.
    /// Returns the number of expected arrivals.
    #[inline]
    pub(super) fn forward(&mut self, copy: Transit, at: SimTime) -> u32 {
        match self.net.has_rates {
            true => self.forward_through_queues(copy, at),
            false => self.schedule_arrival(copy.to, at, copy.slot),
        }
    }

    /// Schedules the arrival of a copy, or emits it as a packet in real-time mode. Returns the
    /// number of locally scheduled arrivals.
    #[inline]
    pub(super) fn schedule_arrival(&mut self, to: NodeId, at: SimTime, slot: EnvelopeSlot) -> u32 {
        if self.real_time.is_some() {
            self.emit_packet(to, at, slot);
            return 0;
        }
        self.schedule_local_arrival(to, at, slot)
    }

    #[inline]
    fn schedule_local_arrival(&mut self, to: NodeId, at: SimTime, slot: EnvelopeSlot) -> u32 {
        self.scheduler.push(at, to, ScheduledEvent::Message(slot));
        1
    }

    /// Records that the network duplicated a copy.
    fn record_duplicate(&mut self, to: NodeId, slot: EnvelopeSlot, fault: FaultNumber) {
        self.event_log.counters_mut().duplicated += 1;
        self.record_copy_event(EventKind::Duplicate, to, slot, fault, |msg, text| {
            TraceEventKind::Duplicate { msg, to, text, fault }
        });
    }

    /// Records that the copy for `to` was dropped in transit.
    pub(crate) fn drop_copy(&mut self, to: NodeId, slot: EnvelopeSlot, reason: DropReason) {
        let counters = self.event_log.counters_mut();
        let (counter, kind) = match reason {
            DropReason::Lost(_) => (&mut counters.lost, EventKind::Lost),
            DropReason::Corrupted(_) => (&mut counters.corrupted, EventKind::Corrupted),
            DropReason::Overflow(_) => (&mut counters.overflowed, EventKind::Overflow),
            DropReason::Partitioned(_) => (&mut counters.partitioned, EventKind::Partitioned),
            DropReason::NotSent(_) => (&mut counters.omitted, EventKind::SendOmitted),
            DropReason::ForgeryRejected(_) => {
                (&mut counters.forgeries_rejected, EventKind::ForgeryRejected)
            }
            DropReason::SenderCrashed(_) => (&mut counters.from_crashed, EventKind::SenderCrashed),
            DropReason::TooLarge => (&mut counters.too_large, EventKind::TooLarge),
            DropReason::NoChannel => (&mut counters.no_channel, EventKind::NoChannel),
            DropReason::NotReceived(_) | DropReason::Down(_) => {
                unreachable!("receiver-side drops should be recorded by drop_at_receiver")
            }
        };
        *counter += 1;
        self.drop_copy_as(kind, to, slot, reason);
    }

    fn drop_copy_as(
        &mut self,
        kind: EventKind,
        to: NodeId,
        slot: EnvelopeSlot,
        reason: DropReason,
    ) {
        // A crash fires once, however many copies it discards.
        let fault =
            if matches!(reason, DropReason::SenderCrashed(_)) { None } else { reason.fault() };
        let fault = fault.unwrap_or(FaultNumber::UNCOUNTED);
        self.record_copy_event(kind, to, slot, fault, |msg, text| TraceEventKind::Drop {
            msg,
            peer: to,
            text,
            reason,
        });
    }

    /// Records an event that `fault` caused while the copy for `to` was in transit.
    pub(crate) fn record_copy_event(
        &mut self,
        kind: EventKind,
        to: NodeId,
        slot: EnvelopeSlot,
        fault: FaultNumber,
        make_kind: impl FnOnce(u64, StringId) -> TraceEventKind,
    ) {
        let message = self.net.in_flight.get(slot);
        let offset = message.copy_index(to, &self.net.model.overlay);
        let node = message.sender;
        let cause = message.first_event + offset;
        let msg = message.first_message + offset;
        let body = message.body;
        let event = self.event(kind, node, msg);
        self.record_fault_effect(fault, event);
        if matches!(kind, EventKind::SendOmitted) {
            self.report_omission(node, event);
        }
        self.trace_event(event, cause, node, |text| make_kind(msg, text(ValueRef::Message(body))));
    }
}

fn envelope_slot(copy: ScheduledEvent) -> EnvelopeSlot {
    match copy {
        ScheduledEvent::Message(slot) => slot,
        _ => unreachable!("a run with an interleaving should have no compact unicasts"),
    }
}
