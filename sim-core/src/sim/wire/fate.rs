//! The fate of every copy on its way from one process to another.

use crate::kernel::id::NodeId;
use crate::kernel::port::Group;
use crate::kernel::receivers::Receivers;
use crate::kernel::time::{SimTime, Span};
use crate::trace::{TextId, What, WhyDropped};

use super::SECOND_DRAW;
use super::deliveries::SingleCopies;
use super::in_flight::Message;
use super::network::{ChannelModel, Late, Loss, Network, Stabilisation};
use crate::sim::activity::Activity;
use crate::sim::cluster::Value;
use crate::sim::engine::AnyEngine;
use crate::sim::journal::EventKind;
use crate::sim::schedule::Due;

/// A copy on its way: which message, from whom to whom, and what its draws depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transit {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) row: u32,
    pub(crate) ordinal: u64,
    /// Bytes of the message.
    pub(crate) size: u64,
    /// How much longer than others it takes.
    pub(crate) late: Span,
}

impl AnyEngine<'_> {
    /// Decides the fate of every copy where all fare alike: nothing depends on what was sent before. Gives how many will
    /// arrive. [`AnyEngine::decide_each`] says the same, but takes 1.4 times the instructions of a whole run: 1,281 instead of 929 for a
    /// copy of a multicast to 400 processes of which 1 in 100 is lost.
    pub(crate) fn decide_alike(
        &mut self,
        network: &Network,
        from: NodeId,
        receivers: &Receivers,
        row: u32,
        ordinal: u32,
    ) -> u32 {
        let (now, who, ordinal) = (self.schedule.now(), u64::from(from.0), u64::from(ordinal));
        let ChannelModel {
            latency,
            duplicate: duplication,
            loss: Loss::Bernoulli(loss_probability),
            numbers,
            ..
        } = &network.law
        else {
            unreachable!("where there are bursts, messages do not fare alike")
        };
        let keys = self.wire.keys;
        let delay = keys.delay.at(who, ordinal);
        let loss = (!loss_probability.is_never()).then(|| keys.loss.at(who, ordinal));
        // A second copy draws its delay under a key of its own, so that the first keeps its draw.
        let duplicate = (!duplication.is_never()).then(|| {
            let key = keys.duplicate;
            (key.at(who, ordinal), key.at(who | SECOND_DRAW, ordinal))
        });
        let mut left = 0;
        for to in receivers.iter() {
            if to == from {
                // A message to oneself is not the network's business.
                left += self.arrives_here(to, now, row);
                continue;
            }
            if loss.is_some_and(|draws| draws.chance(to.0, *loss_probability)) {
                self.drop_copy(to, row, WhyDropped::Lost(numbers.loss));
                continue;
            }
            left += self.arrives(to, now.after(latency.sample(delay, to.0)), row);
            let twice = duplicate.filter(|(whether, _)| whether.chance(to.0, *duplication));
            if let Some((_, second)) = twice {
                self.duplicated(to, row, numbers.duplicate);
                left += self.arrives(to, now.after(latency.sample(second, to.0)), row);
            }
        }
        left
    }

    /// Decides the fate of every copy, one after the other, with all that can befall it. Gives how many will arrive.
    pub(crate) fn decide_each(
        &mut self,
        network: &Network,
        from: NodeId,
        receivers: &Receivers,
        row: u32,
        ordinal: u32,
        size: u32,
    ) -> u32 {
        let mut left = 0;
        for to in receivers.iter() {
            if to == from {
                left += self.arrives_here(to, self.schedule.now(), row);
                continue;
            }
            let copy = Transit {
                from,
                to,
                row,
                ordinal: ordinal.into(),
                size: size.into(),
                late: Span::ZERO,
            };
            match self.travel(network, copy) {
                Ok(copies) => left += copies,
                Err(why) => self.drop_copy(to, row, why),
            }
        }
        left
    }

    /// The way of one copy: how often this message will arrive because of it, or why it comes to nothing.
    fn travel(&mut self, network: &Network, copy: Transit) -> Result<u32, WhyDropped> {
        let Transit {
            from, to, ordinal, ..
        } = copy;
        if let Some(deliveries) = &network.deliveries {
            return self.travel_as_written(network, deliveries, copy);
        }
        let late = match &network.late {
            Some(late) => self.lateness(late, copy),
            None => Span::ZERO,
        };
        let copy = Transit { late, ..copy };
        if network.overlay.place(from, to).is_none() {
            return Err(WhyDropped::NoChannel);
        }
        let keys = self.wire.keys;
        if let Some(fault) = self.processes.omits_to_send(from, to, ordinal) {
            return Err(WhyDropped::NotSent(fault));
        }
        if let Some(fault) = self.refused_name(network, from) {
            return Err(WhyDropped::Refused(fault));
        }
        let (law, now) = (network.law_between(from, to), self.schedule.now());
        let cut = self.faults.cut_between(from, to);
        if let Some(fault) = cut.filter(|_| !network.holds) {
            return Err(WhyDropped::Cut(fault));
        }
        let channels = &mut self.wire.channels;
        let departure = channels
            .departure(now, law, network.shared, copy)
            .ok_or(WhyDropped::Overflow(law.numbers.overflow))?;
        // What is lost is lost on the way: it has taken its turn.
        if channels.loses(now, &keys, law, copy) {
            return Err(WhyDropped::Lost(law.numbers.loss));
        }
        let is_corrupted = !law.corrupt.is_never() && {
            let draws = keys.corrupt.at(u64::from(from.0), ordinal);
            draws.chance(to.0, law.corrupt)
        };
        if !is_corrupted {
            return Ok(self.set_off(network, law, copy, departure, cut));
        }
        if network.checksum {
            return Err(WhyDropped::Corrupted(law.numbers.corrupt));
        }
        // What was changed on its way is a message of its own.
        if let Some(row) = self.corrupt(copy, law.numbers.corrupt) {
            let copies = self.set_off(network, law, Transit { row, ..copy }, departure, cut);
            self.expect_copies(row, copies);
        }
        Ok(0)
    }

    /// How much longer than others a copy takes.
    fn lateness(&mut self, late: &Late, copy: Transit) -> Span {
        let body = self.wire.in_flight.get(copy.row).body;
        let text = self.cluster.value(Value::Message(body)).to_string();
        let named = self.wire.sent.next(&late.copies, copy.from, copy.to, &text);
        named.last().copied().flatten().unwrap_or_default()
    }

    /// The way of a copy where it is written out which ones arrive.
    fn travel_as_written(
        &mut self,
        network: &Network,
        deliveries: &SingleCopies,
        copy: Transit,
    ) -> Result<u32, WhyDropped> {
        let Transit {
            from,
            to,
            row,
            ordinal,
            ..
        } = copy;
        let body = self.wire.in_flight.get(row).body;
        let text = self.cluster.value(Value::Message(body)).to_string();
        let times = self.wire.sent.next(deliveries, from, to, &text);
        let number = network.law.numbers.loss;
        if times.is_empty() {
            return Err(WhyDropped::Lost(number));
        }
        if network.overlay.place(from, to).is_none() {
            return Err(WhyDropped::NoChannel);
        }
        let now = self.schedule.now();
        let mut copies = 0;
        for (time, at) in times.iter().enumerate() {
            let is_second = time > 0;
            let at = match at {
                Some(at) => now.max(SimTime::ZERO.after(*at)),
                None => {
                    let who = u64::from(from.0) | if is_second { SECOND_DRAW } else { 0 };
                    let draws = self.wire.keys.delay.at(who, ordinal);
                    now.after(network.law_between(from, to).latency.sample(draws, to.0))
                }
            };
            let at = match network.law_between(from, to).fifo {
                true => self.wire.channels.in_order(from, to, at),
                false => at,
            };
            if is_second {
                self.duplicated(to, row, number);
            }
            copies += self.arrives(to, at, row);
        }
        Ok(copies)
    }

    /// A copy that arrives, once or twice, or waits for the heal of what cuts its way. Gives how often it will arrive.
    fn set_off(
        &mut self,
        network: &Network,
        law: &ChannelModel,
        copy: Transit,
        departure: SimTime,
        cut: Option<u32>,
    ) -> u32 {
        let Transit {
            from,
            to,
            row,
            ordinal,
            ..
        } = copy;
        let (who, keys) = (u64::from(from.0), self.wire.keys);
        let recorded = law.recorded.as_ref();
        let recorded = recorded.map(|recorded| recorded.conditions.delay_and_loss(departure).0);
        let distance = network.distances.between(from, to);
        let distance = distance.saturating_add(recorded.unwrap_or_default());
        let delay = law.latency.sample(keys.delay.at(who, ordinal), to.0);
        let delay = delay.saturating_add(distance).saturating_add(copy.late);
        if let Some(Late { number, .. }) = network.late.as_ref().filter(|_| copy.late > Span::ZERO)
        {
            let message = self.wire.in_flight.get(row);
            let event = message.first_event + message.place(to, &network.overlay);
            self.fire(*number, event);
            self.disrupt(event, departure.after(delay));
        }
        let late = self.late(from, row, to);
        if let Some(fault) = cut {
            self.hold(copy, fault, [delay, late]);
            return 1;
        }
        let at = self.arrival(network, law, copy, departure, [delay, late]);
        let copies = self.arrives(to, at, row);
        let key = keys.duplicate;
        if law.duplicate.is_never() || !key.at(who, ordinal).chance(to.0, law.duplicate) {
            return copies;
        }
        self.duplicated(to, row, law.numbers.duplicate);
        let delay = law.latency.sample(key.at(who | SECOND_DRAW, ordinal), to.0);
        let delay = delay.saturating_add(distance);
        let at = self.arrival(network, law, copy, departure, [delay, late]);
        copies + self.arrives(to, at, row)
    }

    /// Flips a bit of a copy. Gives the row of what arrives; none if nobody could read it.
    fn corrupt(&mut self, copy: Transit, fault: u32) -> Option<u32> {
        let Transit {
            from,
            to,
            row,
            ordinal,
            ..
        } = copy;
        let original = self.wire.in_flight.get(row).clone();
        let mut bytes = self.cluster.value(Value::Message(original.body)).encode();
        let bits = 8 * bytes.len() as u64;
        let key = self.wire.keys.corrupt;
        let draws = key.at(u64::from(from.0) | SECOND_DRAW, ordinal);
        let bit = if bits == 0 {
            0
        } else {
            draws.below(to.0, bits)
        };
        let byte = usize::try_from(bit / 8).ok();
        if let Some(byte) = byte.and_then(|at| bytes.get_mut(at)) {
            *byte ^= 1 << (bit % 8);
        }
        let Some(body) = self.cluster.read_message(&bytes) else {
            self.journal.counters_mut().corrupted += 1;
            let why = WhyDropped::Corrupted(fault);
            self.drop_copy_as(EventKind::Garbled, to, row, why);
            return None;
        };
        let place = original.place(to, &self.wire.network.overlay);
        let row = self.wire.in_flight.insert(Message {
            body,
            to: Group::One(to),
            start: 0,
            first_event: original.first_event + place,
            first_message: original.first_message + place,
            left: 0,
            ..original
        });
        self.copy_event(EventKind::Corrupted, to, row, fault, |msg, text| {
            What::Corrupt {
                msg,
                to,
                text,
                fault,
            }
        });
        Some(row)
    }

    /// When a copy arrives that left at `departure`.
    pub(crate) fn arrival(
        &mut self,
        network: &Network,
        law: &ChannelModel,
        copy: Transit,
        departure: SimTime,
        [delay, late]: [Span; 2],
    ) -> SimTime {
        let mut at = departure.after(delay);
        if let Some(Stabilisation { gst, bound }) = network.stabilisation {
            let stable = self.schedule.now().max(SimTime::from_nanos(gst.as_nanos()));
            at = at.min(stable.after(bound));
        }
        // The bound is the network's; a Byzantine process keeps none.
        at = at.after(late);
        if law.fifo {
            at = self.wire.channels.in_order(copy.from, copy.to, at);
        }
        at
    }

    /// A copy will arrive. Gives how many arrivals are scheduled for it: none if it leaves for the world outside.
    #[inline]
    pub(crate) fn arrives(&mut self, to: NodeId, at: SimTime, row: u32) -> u32 {
        if self.live.is_some() {
            self.leaves(to, at, row);
            return 0;
        }
        self.arrives_here(to, at, row)
    }

    #[inline]
    fn arrives_here(&mut self, to: NodeId, at: SimTime, row: u32) -> u32 {
        self.activity.set(Activity::Queue);
        self.schedule.push(at, to, Due::Message(row));
        self.activity.set(Activity::Network);
        1
    }

    /// The network made a second copy.
    fn duplicated(&mut self, to: NodeId, row: u32, fault: u32) {
        self.journal.counters_mut().duplicated += 1;
        self.copy_event(EventKind::Duplicate, to, row, fault, |msg, text| {
            What::Duplicate {
                msg,
                to,
                text,
                fault,
            }
        });
    }

    /// The copy for `to` comes to nothing on its way.
    fn drop_copy(&mut self, to: NodeId, row: u32, why: WhyDropped) {
        let counters = self.journal.counters_mut();
        let (counter, kind) = match why {
            WhyDropped::Lost(_) => (&mut counters.lost, EventKind::Lost),
            WhyDropped::Corrupted(_) => (&mut counters.corrupted, EventKind::Corrupted),
            WhyDropped::Overflow(_) => (&mut counters.overflowed, EventKind::Overflow),
            WhyDropped::Cut(_) => (&mut counters.cut, EventKind::Cut),
            WhyDropped::NotSent(_) => (&mut counters.omitted, EventKind::NotSent),
            WhyDropped::Refused(_) => (&mut counters.refused, EventKind::Refused),
            WhyDropped::NoChannel => (&mut counters.no_channel, EventKind::NoChannel),
            WhyDropped::NotReceived(_) | WhyDropped::Down(_) => {
                unreachable!("this happens to what has arrived")
            }
        };
        *counter += 1;
        self.drop_copy_as(kind, to, row, why);
    }

    fn drop_copy_as(&mut self, kind: EventKind, to: NodeId, row: u32, why: WhyDropped) {
        let fault = why.fault().unwrap_or(u32::MAX);
        self.copy_event(kind, to, row, fault, |msg, text| What::Drop {
            msg,
            peer: to,
            text,
            why,
        });
    }

    /// Something befalls the copy for `to` on its way, by the fault of this number.
    pub(crate) fn copy_event(
        &mut self,
        kind: EventKind,
        to: NodeId,
        row: u32,
        fault: u32,
        what: impl FnOnce(u64, TextId) -> What,
    ) {
        let message = self.wire.in_flight.get(row);
        let place = message.place(to, &self.wire.network.overlay);
        let (node, cause) = (message.sender, message.first_event + place);
        let (msg, body) = (message.first_message + place, message.body);
        let event = self.event(kind, node, msg);
        self.fire(fault, event);
        if matches!(kind, EventKind::NotSent) {
            self.omits(node, event);
        }
        self.note(event, cause, node, |text| {
            what(msg, text(Value::Message(body)))
        });
    }
}
