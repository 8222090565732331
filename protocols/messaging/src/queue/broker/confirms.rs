//! Publisher confirms. The broker confirms a message only after the preceding changes are as
//! durable as its settings require.

use kernel::prelude::*;

use super::super::message::ConsumerMessage;
use super::super::mirror::MirrorMessage;
use super::super::settings::ConfirmMode;
use super::super::store::QueueChange;
use super::{Broker, BrokerTimer};
use crate::{ConfirmStatus, Durability, MessageId, ProducerMessage};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Applies a change to the queues. Depending on the settings, also persists the change and
    /// replicates it to the mirror. If `flush_interval` is set, the change is not persisted until
    /// the next flush.
    pub(super) fn write(&mut self, change: QueueChange, fx: &mut impl Effects<Self>) {
        match self.settings.flush_interval {
            Some(flush_interval) => {
                if self.write_buffer.is_empty() {
                    fx.arm(BrokerTimer::Flush, flush_interval);
                }
                self.write_buffer.push(change.clone());
            }
            None if self.settings.durability == Durability::InMemory => (),
            None => fx.persist(change.clone()),
        }
        if let Some(mirror_settings) = self.settings.mirror
            && fx.me() == mirror_settings.primary
        {
            if self.unmirrored.is_empty() {
                fx.arm(BrokerTimer::Mirror, mirror_settings.retry_interval);
            }
            let number = self.store.change_count();
            self.unmirrored.push_back((number, change.clone()));
            let change = change.clone();
            let copy = MirrorMessage::Replicate { number, change };
            fx.send(mirror_settings.mirror, Either::Right(ConsumerMessage::Mirror(copy)));
        }
        self.store.apply(change);
    }

    /// Persists all buffered changes in one write (group commit) and sends the confirms that were
    /// waiting for it.
    pub(super) fn flush(&mut self, fx: &mut impl Effects<Self>) {
        fx.persist(QueueChange::Batch(core::mem::take(&mut self.write_buffer)));
        self.send_durable_confirms(fx);
    }

    /// Returns `true` if the message has reached the stage that the confirm mode requires. A
    /// message that has left all its queues always qualifies.
    pub(super) fn can_confirm(&self, id: MessageId) -> bool {
        let mut stored_messages = self.store.messages.iter();
        match self.settings.confirm_mode {
            ConfirmMode::No | ConfirmMode::UntilAccepted => true,
            ConfirmMode::UntilDelivered => stored_messages.all(|(offset, stored)| {
                stored.id.in_queue(0) != id || self.received_offsets.contains(offset)
            }),
            ConfirmMode::UntilProcessed => {
                stored_messages.all(|(_, stored)| stored.id.in_queue(0) != id)
            }
        }
    }

    /// Sends a deferred confirm if it is now due. A message has one copy in each destination queue.
    /// This method is called after a consumer receives `copy`, or after `copy` leaves its queue.
    pub(super) fn confirm_if_due(&mut self, copy: MessageId, fx: &mut impl Effects<Self>) {
        let id = copy.in_queue(0);
        if matches!(
            self.settings.confirm_mode,
            ConfirmMode::UntilDelivered | ConfirmMode::UntilProcessed
        ) && self.can_confirm(id)
            && (self.settings.routes.is_none() || self.fully_routed.remove(&id))
        {
            self.confirm(id, ConfirmStatus::Accepted, fx);
        }
    }

    /// Sends a publisher confirm once all preceding changes are durable.
    pub(super) fn confirm(
        &mut self,
        id: MessageId,
        status: ConfirmStatus,
        fx: &mut impl Effects<Self>,
    ) {
        self.send_when_durable(ProducerMessage::Confirm { id, status }, id, fx);
    }

    /// Sends `msg` to the producer of `id` once all preceding changes are durable.
    pub(super) fn send_when_durable(
        &mut self,
        msg: ProducerMessage,
        id: MessageId,
        fx: &mut impl Effects<Self>,
    ) {
        let changes = self.store.change_count();
        if changes <= self.durable_change_count() {
            fx.send(id.producer.node, Either::Left(msg));
        } else {
            self.unconfirmed.push(changes, (id.producer.node, msg));
        }
    }

    /// Sends the deferred responses whose preceding changes have become durable.
    pub(super) fn send_durable_confirms(&mut self, fx: &mut impl Effects<Self>) {
        let durable = self.durable_change_count();
        while let Some((producer, msg)) = self.unconfirmed.release(durable) {
            fx.send(producer, Either::Left(msg));
        }
    }

    /// Returns the number of changes that are durable: persisted if the queues are on disk, and
    /// mirrored if there is a mirror. Returns `u64::MAX` if no change is outstanding.
    fn durable_change_count(&self) -> u64 {
        let mirrored = self.unmirrored.front().map(|(number, _)| *number);
        let persisted = match self.settings.durability {
            Durability::OnDisk if !self.write_buffer.is_empty() => {
                self.store.change_count() - self.write_buffer.len() as u64
            }
            _ => u64::MAX,
        };
        persisted.min(mirrored.unwrap_or(u64::MAX))
    }
}
