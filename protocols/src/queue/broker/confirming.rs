//! When the broker answers for a message: what it has changed has to be where it belongs.

use sim_core::kernel::prelude::*;

use super::super::message::Delivering;
use super::super::mirror::Mirroring;
use super::super::settings::Waits;
use super::super::store::Change;
use super::{Broker, BrokerTimer};
use crate::messaging::{Answer, Durability, Handover, MessageId};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Changes the queues, and what is on the disk, at once or with the next block; the mirror hears of it.
    pub(super) fn write(&mut self, change: Change, fx: &mut impl Effects<Self>) {
        match self.settings.flush {
            Some(flush) => {
                if self.block.is_empty() {
                    fx.arm(BrokerTimer::Flush, flush);
                }
                self.block.push(change.clone());
            }
            None if self.settings.durability == Durability::InMemory => (),
            None => fx.persist(change.clone()),
        }
        if let Some(pair) = self.settings.mirror
            && fx.me() == pair.first
        {
            if self.uncopied.is_empty() {
                fx.arm(BrokerTimer::Mirror, pair.retry);
            }
            let number = self.store.changes();
            self.uncopied.push_back((number, change.clone()));
            let change = change.clone();
            let copy = Mirroring::Copy { number, change };
            fx.send(pair.mirror, Either::Right(Delivering::Mirror(copy)));
        }
        self.store.apply(change);
    }

    /// The block is full of time: all that is in it is written at once.
    pub(super) fn flush(&mut self, fx: &mut impl Effects<Self>) {
        fx.persist(Change::Block(core::mem::take(&mut self.block)));
        self.confirm_settled(fx);
    }

    /// Has a message come as far as its producer waits for? If it has left all its queues it comes no further.
    pub(super) fn has_come_far(&self, id: MessageId) -> bool {
        let mut waiting = self.store.messages.iter();
        match self.settings.waits {
            Waits::No | Waits::UntilAccepted => true,
            Waits::UntilDelivered => waiting.all(|(place, stored)| {
                stored.id.in_queue(0) != id || self.received.contains(place)
            }),
            Waits::UntilProcessed => waiting.all(|(_, stored)| stored.id.in_queue(0) != id),
        }
    }

    /// A copy of a message has come further: its producer may wait for that.
    pub(super) fn on_progress(&mut self, copy: MessageId, fx: &mut impl Effects<Self>) {
        let id = copy.in_queue(0);
        if matches!(
            self.settings.waits,
            Waits::UntilDelivered | Waits::UntilProcessed
        ) && self.has_come_far(id)
            && (self.settings.routes.is_none() || self.fully_routed.remove(&id))
        {
            self.confirm(id, Answer::Accepted, fx);
        }
    }

    /// Answers a producer.
    pub(super) fn confirm(&mut self, id: MessageId, answer: Answer, fx: &mut impl Effects<Self>) {
        self.say(Handover::Confirm { id, answer }, id, fx);
    }

    /// Says this to the producer of a message, as soon as all that was changed until now is where it has to be.
    pub(super) fn say(&mut self, msg: Handover, id: MessageId, fx: &mut impl Effects<Self>) {
        let changes = self.store.changes();
        if changes <= self.settled() {
            fx.send(id.producer.node, Either::Left(msg));
        } else {
            self.unconfirmed.push_back((changes, id, msg));
        }
    }

    /// The same for those who wait for it.
    pub(super) fn confirm_settled(&mut self, fx: &mut impl Effects<Self>) {
        let settled = self.settled();
        let count = self
            .unconfirmed
            .partition_point(|(changes, ..)| *changes <= settled);
        for (_, id, msg) in self.unconfirmed.drain(..count) {
            fx.send(id.producer.node, Either::Left(msg));
        }
    }

    /// How many changes are where they have to be.
    fn settled(&self) -> u64 {
        let copied = self.uncopied.front().map(|(number, _)| *number);
        let written = match self.settings.durability {
            Durability::OnDisk if !self.block.is_empty() => {
                self.store.changes() - self.block.len() as u64
            }
            _ => u64::MAX,
        };
        written.min(copied.unwrap_or(u64::MAX))
    }
}
