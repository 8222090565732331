//! What a producer has under way: which messages go together, and what becomes of them when the broker has answered.
//!
//! Source: `max.in.flight.requests`, `batch.size` and `linger.ms` of Kafka.

use alloc::vec::Vec;

use abstractions::messaging::{Demand, MessageId, Progress};
use sim_core::kernel::prelude::*;
use sim_core::kernel::wire;

use super::handover::{Answer, Handover};
use super::outbox::{Announce, Entry};
use super::producer::{Producer, Unconfirmed};

impl<M: Payload, Q: AtLeast<FairLoss>> Producer<M, Q> {
    /// The first one in the queue waits for others.
    pub(super) fn enqueue(&mut self, id: MessageId, demand: Demand, fx: &mut impl Effects<Self>) {
        if let Some(batching) = self.settings.batching
            && self.unsent.is_empty()
        {
            fx.arm(Unconfirmed(id), batching.linger);
        }
        self.unsent.push_back((id, demand));
    }

    /// The broker, or who takes part in a transaction, has answered.
    pub(super) fn on_answer(&mut self, id: MessageId, answer: Answer, fx: &mut impl Effects<Self>) {
        if self.open.contains_key(&id) {
            self.settle(id, answer, fx);
            self.send_more(fx);
        }
    }

    /// The broker takes a batch, or does not.
    fn settle(&mut self, id: MessageId, answer: Answer, fx: &mut impl Effects<Self>) {
        let Some(mut batch) = self.open.remove(&id) else {
            return;
        };
        if (self.settings.announce, answer) == (Announce::Outbox, Answer::Refused) {
            // These changes are committed: it tries again later.
            let is_change = |demand: &Demand| matches!(demand, Demand::Change(_));
            let was_batch = batch.len() > 1;
            let (changes, others) = batch.into_iter().partition(|(_, demand)| is_change(demand));
            batch = others;
            self.keep(changes, was_batch, fx);
        }
        for (id, demand) in &batch {
            match (self.settings.announce, demand) {
                (Announce::Outbox | Announce::TwoPhaseCommit, Demand::Change(_)) => {
                    fx.persist(Entry::Sent(*id));
                }
                (Announce::EventFirst, Demand::Change(_)) if answer == Answer::Accepted => {
                    Self::change(*id, None, fx);
                }
                _ => (),
            }
        }
        if !self.open.contains_key(&id) {
            fx.disarm(Unconfirmed(id));
        }
        for (id, demand) in batch {
            if !matches!(demand, Demand::Replay(_)) {
                fx.indicate(match answer {
                    Answer::Accepted => Progress::Accepted(id),
                    Answer::Refused => Progress::Refused(id),
                });
            }
            // A rejected request gets no reply. It is forgotten last, so that a crash cannot lose the rejection.
            if answer == Answer::Refused && self.requests.remove(&id) && self.settings.remembers {
                fx.persist(Entry::Replied(id));
            }
        }
    }

    /// These stay under way, each by itself: perhaps the broker refuses one of them only. Those for which `in_flight` leaves no room wait
    /// again, in their order.
    fn keep(
        &mut self,
        mut changes: Vec<(MessageId, Demand)>,
        was_batch: bool,
        fx: &mut impl Effects<Self>,
    ) {
        let waiting = changes.split_off(self.room().min(changes.len()));
        for (id, change) in waiting {
            let place = self.unsent.partition_point(|(other, _)| *other < id);
            self.unsent.insert(place, (id, change));
            self.is_due = true;
        }
        for (id, change) in changes {
            self.open.insert(id, Vec::from([(id, change)]));
            if was_batch {
                fx.arm(Unconfirmed(id), self.settings.retry);
            }
        }
    }

    /// How many more batches may be under way.
    fn room(&self) -> usize {
        let most = self.settings.in_flight.map_or(usize::MAX, |n| n as usize);
        most.saturating_sub(self.open.len())
    }

    /// Sends what may be under way.
    pub(super) fn send_more(&mut self, fx: &mut impl Effects<Self>) {
        while self.room() > 0
            && let Some((id, _)) = self.unsent.front()
        {
            let (id, count) = (*id, self.next_batch());
            if count == 0 {
                return;
            }
            self.open.insert(id, self.unsent.drain(..count).collect());
            self.send(id, fx);
            if !self.settings.waits && !self.has_change(id) {
                self.settle(id, Answer::Accepted, fx);
            }
            self.is_due = false;
            if let (Some(batching), Some((next, _))) = (self.settings.batching, self.unsent.front())
            {
                fx.arm(Unconfirmed(*next), batching.linger);
            }
        }
    }

    /// How many of those that wait go next, together; 0 if they wait for others.
    fn next_batch(&self) -> usize {
        let Some(batching) = self.settings.batching else {
            return 1;
        };
        let mut bytes = 0;
        let fits = |(id, demand): &&(MessageId, Demand)| match demand {
            // An answer names only the first of a batch. One to an earlier life may still come, and must not confirm a longer batch.
            _ if id.producer.incarnation != self.incarnation => false,
            Demand::Publish(publish) | Demand::Change(publish) => {
                bytes += wire::size(publish) as u64;
                bytes <= batching.bytes
            }
            Demand::Replay(_) => false,
        };
        let most = batching.messages as usize;
        let count = self.unsent.iter().take(most).take_while(fits).count();
        let is_full = count == most || count < self.unsent.len();
        match self.is_due || is_full {
            true => count.max(1),
            false => 0,
        }
    }

    fn has_change(&self, id: MessageId) -> bool {
        let mut batch = self.open.get(&id).into_iter().flatten();
        batch.any(|(_, demand)| matches!(demand, Demand::Change(_)))
    }

    pub(super) fn send(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        if self.settings.announce == Announce::TwoPhaseCommit && self.has_change(id) {
            self.say_step(id, fx);
            fx.arm(Unconfirmed(id), self.settings.retry);
        } else if let Some(msg) = self.handover(id) {
            fx.send(self.settings.broker, Either::Left(msg));
            fx.arm(Unconfirmed(id), self.settings.retry);
        }
    }

    /// What to say to a broker of this batch, if it is not answered.
    pub(super) fn handover(&self, id: MessageId) -> Option<Handover> {
        Some(match &self.open.get(&id)?[..] {
            [(_, Demand::Replay(replay))] => {
                let replay = *replay;
                Handover::Replay { id, replay }
            }
            [(_, Demand::Publish(publish) | Demand::Change(publish))]
                if self.settings.batching.is_none() =>
            {
                let publish = publish.clone();
                Handover::Publish { id, publish }
            }
            batch => {
                let message = |(id, demand): &(MessageId, Demand)| match demand {
                    Demand::Publish(publish) | Demand::Change(publish) => {
                        Some((*id, publish.clone()))
                    }
                    Demand::Replay(_) => None,
                };
                let messages = batch.iter().filter_map(message).collect();
                Handover::Batch { id, messages }
            }
        })
    }
}
