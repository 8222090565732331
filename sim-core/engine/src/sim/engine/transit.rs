//! Decides the fate of each message copy, and records it.
//!
//! 1. `transmit_copy` applies the faults of the sender, and queues the copy if its rate is limited.
//! 2. `depart` applies partitions, loss and corruption.
//! 3. `propagate` adds the delays, and schedules the arrival and a possible duplicate.
//!
//! The random decisions of the network are in `net/fair_loss.rs`.
//!
//! A *uniform* network has one stateless model for all channels. Without partitions,
//! `transmit_uniform` then makes the same decisions in one loop. If the network only delays
//! messages, the fast paths in `send.rs` bypass this module.

use kernel::id::NodeId;
use kernel::port::Group;
use kernel::property::Delayer;
use kernel::receivers::Receivers;
use kernel::time::{SimDuration, SimTime};

use super::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::EnvelopeSlot;
use crate::sim::net::copy::Transit;
use crate::sim::net::in_flight::Envelope;
use crate::sim::net::model::{ChannelModel, DelayedMessages, Loss, NetworkModel};
use crate::sim::schedule::ScheduledEvent;
use crate::sim::value::ValueRef;
use crate::trace::{DropReason, EventId, FaultNumber, StringId, TraceEventKind};

/// The delay that faults add to one copy.
#[derive(Clone, Copy, Default)]
struct AddedDelay {
    total: SimDuration,
    /// The first temporary degradation that contributes.
    temporary_fault: Option<FaultNumber>,
}

impl AnyEngine<'_> {
    /// Transmits each copy of a message through the full network and fault model. Returns the
    /// number of scheduled arrivals.
    pub(super) fn transmit_each(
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
        self.event_log.counters_mut().fragmented += u64::from(self.net.is_fragmented(copy.size));
        if let Some(fault) = self.processes.send_omission(from, to, ordinal) {
            return Err(DropReason::NotSent(fault));
        }
        self.check_authentic(network, from)?;
        if !self.net.has_rates() {
            return self.depart(network, copy);
        }
        let copy = self.with_headers(copy);
        if self.net.enqueue_at_sender(copy, &mut self.scheduler)? {
            return Ok(1);
        }
        self.depart(network, copy)
    }

    /// Fails if the network authenticates senders, and `from` poses as another node.
    #[inline]
    fn check_authentic(&self, network: &NetworkModel, from: NodeId) -> Result<(), DropReason> {
        match network.authenticated.then(|| self.processes.forged_sender(from)).flatten() {
            Some((_, fault)) => Err(DropReason::ForgeryRejected(fault)),
            None => Ok(()),
        }
    }

    /// Returns a copy with the headers that it has in queues.
    pub(super) fn with_headers(&self, copy: Transit) -> Transit {
        let body = ValueRef::Message(self.net.in_flight.get(copy.slot).body);
        let header_bytes = self.net.model().header_bytes_of(self.cluster.values().get(body));
        Transit { header_bytes, ..copy }
    }

    /// Applies the network's faults to a copy that leaves its sender now. Returns the number of
    /// arrivals that were scheduled, or the reason that the copy was dropped.
    pub(super) fn depart(
        &mut self,
        network: &NetworkModel,
        copy: Transit,
    ) -> Result<u32, DropReason> {
        let Transit { from, to, .. } = copy;
        let model = network.channel_model(from, to);
        let departure = self.scheduler.now();
        let partition = self.faults.partition_between(from, to);
        if let Some(fault) = partition
            && !network.buffer_during_partition
        {
            return Err(DropReason::Partitioned(fault));
        }
        // Loss occurs after transmission, so a lost message still consumes bandwidth.
        if let Some(fault) = self.net.sample_loss(model, copy) {
            return Err(DropReason::Lost(fault));
        }
        if let Some(active) = self.processes.degradations(copy)
            && let Some(fault) = self.net.degraded_loss(copy, active)
        {
            return Err(DropReason::Lost(fault));
        }
        if let (SimDuration::MAX, Some(script)) = (copy.extra_delay, &network.delayed_messages) {
            return Err(DropReason::Lost(script.number));
        }
        if !self.net.sample_corruption(model, copy) {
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
        let delay = self.net.sample_delay(model, copy).saturating_add(copy.extra_delay);
        let mut scripted_fault = None;
        if let Some(DelayedMessages { number, .. }) = network.delayed_messages.as_ref()
            && copy.extra_delay > SimDuration::ZERO
        {
            let event = self.record_delayed_copy(*number, copy);
            self.suspend_deadlines(event, departure.after(delay), Some(*number));
            scripted_fault = Some(*number);
        }
        let added = self.added_delay(copy, false);
        if let Some(fault) = partition {
            self.hold(copy, fault, [delay, added.total], added.temporary_fault.or(scripted_fault));
            return 1;
        }
        let at = self.delayed_arrival(copy, delay, added);
        let copies = self.forward(copy, at);
        let fault = if self.net.sample_duplication(model, copy) {
            Some(model.fault_numbers.duplicate)
        } else {
            self.processes.degradations(copy).and_then(|it| self.net.degraded_duplication(copy, it))
        };
        let Some(fault) = fault else { return copies };
        self.record_duplicate(copy.to, copy.slot, fault);
        let added = self.added_delay(copy, true);
        let at = self.delayed_arrival(copy, self.net.sample_duplicate_delay(model, copy), added);
        copies + self.forward(Transit { transfer: None, ..copy }, at)
    }

    /// Returns the time at which a copy arrives, and excuses what faults have added to its `delay`.
    #[inline]
    fn delayed_arrival(&mut self, copy: Transit, delay: SimDuration, added: AddedDelay) -> SimTime {
        let at = self.net.arrival_time(copy, [delay, added.total], self.scheduler.now());
        // Until its end, the fault has suspended the deadlines anyway.
        if added.temporary_fault.is_some_and(|it| self.faults.ends_before(it, at)) {
            self.suspend_deadlines(self.event_log.last_event(), at, added.temporary_fault);
        }
        self.report_byzantine_delay(copy.from, at);
        at
    }

    /// Reports that a copy arrives at `at`, if its sender delays its own messages.
    #[inline]
    pub(super) fn report_byzantine_delay(&mut self, sender: NodeId, at: SimTime) {
        if let Some((_, fault)) = self.processes.send_delay(sender) {
            let now = self.position();
            self.checkers().observe_byzantine_delay(now, at, Delayer::Fault(fault.0));
        }
    }

    /// Returns the scripted additional delay of a copy.
    fn scripted_delay(&mut self, extra_delay: &DelayedMessages, copy: Transit) -> SimDuration {
        let body = self.net.in_flight.get(copy.slot).body;
        let message = self.cluster.values().get(ValueRef::Message(body));
        self.net.scripted_delay(&extra_delay.copies, copy, message)
    }

    /// Returns the delay that faults add to a copy or to its duplicate. Records their effects on the
    /// former.
    #[inline]
    fn added_delay(&mut self, copy: Transit, is_duplicate: bool) -> AddedDelay {
        let mut added = AddedDelay::default();
        let mut position = 0;
        while let Some(active) =
            self.processes.degradations(copy).and_then(|mut all| all.nth(position))
        {
            position += 1;
            let delay = self.net.degraded_delay(copy, &active, is_duplicate);
            if delay == SimDuration::ZERO {
                continue;
            }
            added.total = added.total.saturating_add(delay);
            if active.degradation.is_temporary {
                added.temporary_fault.get_or_insert(active.fault);
            }
            if !is_duplicate {
                self.record_delayed_copy(active.fault, copy);
            }
        }
        if let Some((delay, fault)) = self.processes.send_delay(copy.from) {
            added.total = added.total.saturating_add(delay);
            if !is_duplicate {
                let event = self.record_delayed_copy(fault, copy);
                self.report_byzantine(copy.from, event);
            }
        }
        added
    }

    /// Records that a fault delays a copy. Returns the event that sent the copy.
    fn record_delayed_copy(&mut self, fault: FaultNumber, copy: Transit) -> EventId {
        let event = self.net.send_event(copy);
        self.record_fault_effect(fault, event);
        if let Some(recorder) = self.event_log.recorder() {
            recorder.record_delay(event, fault);
        }
        event
    }

    /// Flips one bit in a copy. Returns the slot of the corrupted message, or `None` if the
    /// corrupted bytes cannot be decoded.
    fn corrupt(&mut self, copy: Transit, fault: FaultNumber) -> Option<EnvelopeSlot> {
        let Transit { to, slot, .. } = copy;
        let original = self.net.in_flight.get(slot).clone();
        let mut bytes = self.cluster.values().get(ValueRef::Message(original.body)).encode();
        self.net.flip_bit(copy, &mut bytes);
        let Some(body) = self.cluster.values_mut().decode_message(&bytes) else {
            self.event_log.counters_mut().corrupted += 1;
            let reason = DropReason::Corrupted(fault);
            self.drop_copy_as(EventKind::Undecodable, to, slot, reason);
            return None;
        };
        let offset = original.copy_index(to, &self.net.model().overlay);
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

    /// Sends a copy that has left its sender, and that arrives at `at` unless it waits in queues.
    /// Returns the number of expected arrivals.
    #[inline]
    pub(super) fn forward(&mut self, copy: Transit, at: SimTime) -> u32 {
        if self.net.has_rates() {
            self.forward_through_queues(copy, at)
        } else {
            self.schedule_arrival(copy.to, at, copy.slot)
        }
    }

    /// Schedules the arrival of a copy, or emits it as a packet in real-time mode. Returns the
    /// number of locally scheduled arrivals.
    #[inline]
    pub(super) fn schedule_arrival(&mut self, to: NodeId, at: SimTime, slot: EnvelopeSlot) -> u32 {
        if self.real_time.is_enabled() {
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
    pub(super) fn drop_copy(&mut self, to: NodeId, slot: EnvelopeSlot, reason: DropReason) {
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
        if !self.net.model().retransmitted_kinds.is_empty() {
            self.resend_later(to, slot, reason);
        }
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
    pub(super) fn record_copy_event(
        &mut self,
        kind: EventKind,
        to: NodeId,
        slot: EnvelopeSlot,
        fault: FaultNumber,
        make_kind: impl FnOnce(u64, StringId) -> TraceEventKind,
    ) {
        let message = self.net.in_flight.get(slot);
        let offset = message.copy_index(to, &self.net.model().overlay);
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

    /// Removes one expected arrival of a message, and frees the payload after the last one.
    pub(super) fn release_copy(&mut self, to: NodeId, slot: EnvelopeSlot) {
        let copy = self.net.take_copy(slot, to);
        if copy.is_last_copy {
            self.cluster.values_mut().free(ValueRef::Message(copy.body));
        }
    }

    /// Transmits all copies of a message without loss or delay, because an interleaving decides
    /// their fate. Returns the number of scheduled arrivals.
    #[cold]
    pub(super) fn transmit_unchanged(
        &mut self,
        from: NodeId,
        receivers: &Receivers,
        slot: EnvelopeSlot,
        size: u32,
    ) -> u32 {
        let mut arrivals = 0;
        for to in receivers.iter() {
            let network = self.net.model();
            let sendable = network.check_sendable(from, to, size.into());
            match sendable.and_then(|()| self.check_authentic(network, from)) {
                Err(reason) if to != from => self.drop_copy(to, slot, reason),
                _ => arrivals += self.schedule_local_arrival(to, self.scheduler.now(), slot),
            }
        }
        arrivals
    }

    /// Loses a copy that has been removed from the queue. If its sender is down, the crash is the
    /// reason.
    pub(super) fn lose_in_flight(&mut self, to: NodeId, copy: ScheduledEvent, fault: FaultNumber) {
        let slot = envelope_slot(copy);
        let crash = self.processes.down_fault(self.net.in_flight.get(slot).sender);
        self.drop_copy(to, slot, crash.map_or(DropReason::Lost(fault), DropReason::SenderCrashed));
        self.release_copy(to, slot);
    }

    /// Lets a copy arrive one more time. The caller schedules the arrival.
    pub(super) fn duplicate_in_flight(
        &mut self,
        to: NodeId,
        copy: ScheduledEvent,
        fault: FaultNumber,
    ) {
        self.record_duplicate(to, envelope_slot(copy), fault);
        self.net.in_flight.add_copy(envelope_slot(copy));
    }

    /// Transmits all copies of a message over a uniform, stateless network, and returns the number
    /// of scheduled arrivals.
    ///
    /// This is a fast path. [`AnyEngine::transmit_each`] gives the same result, but makes a whole
    /// run execute 1.4 times as many instructions: 1,281 instead of 929 per copy for a multicast to
    /// 400 nodes with 1% loss.
    pub(super) fn transmit_uniform(
        &mut self,
        network: &NetworkModel,
        from: NodeId,
        receivers: &Receivers,
        slot: EnvelopeSlot,
        ordinal: u32,
    ) -> u32 {
        let now = self.scheduler.now();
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
        let delay = self.net.delay_draws(from, ordinal);
        let loss = (!loss_probability.is_never()).then(|| self.net.loss_draws(from, ordinal));
        let duplicate = (!duplication.is_never()).then(|| self.net.duplicate_draws(from, ordinal));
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
}

fn envelope_slot(copy: ScheduledEvent) -> EnvelopeSlot {
    match copy {
        ScheduledEvent::Message(slot) => slot,
        _ => unreachable!("a run with an interleaving should have no compact unicasts"),
    }
}
