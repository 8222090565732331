//! Consumers that publish: the effect of a message is a state change, which a nested producer
//! announces with an event.
//!
//! Source: Richardson 2018 ("Microservices patterns"), sections 3.3 and 4.2.1, on choreography.
//!
//! Cost without failures: 2 messages per event between the consumer and the broker.

use alloc::vec::Vec;
use core::convert::identity;

use kernel::env::Env;
use kernel::prelude::*;
use kernel::protocol::Emit;

use super::super::message::ConsumerMessage;
use super::{Consumer, ConsumerTimer, ConsumerWrite, InboxEntry};
use crate::{MessageEvent, MessagingRequest, OutboxWrite, Producer, Publish};

/// The producer that publishes a consumer's events.
pub(super) type NestedProducer<Q> = Producer<ConsumerMessage, Q>;

/// An effect sink that buffers the effects of a nested protocol.
struct EffectBuffer<'a, P: Protocol> {
    effects: Vec<Effect<P>>,
    env: &'a mut Env,
}

impl<P: Protocol> Emit<P> for EffectBuffer<'_, P> {
    fn emit(&mut self, effect: Effect<P>) {
        self.effects.push(effect);
    }

    fn env(&mut self) -> &mut Env {
        self.env
    }

    fn env_ref(&self) -> &Env {
        self.env
    }
}

impl<Q: AtLeast<FairLoss>> Consumer<Q> {
    /// Commits the effect of a message and publishes `event`, if there is one. With
    /// `PublishStrategy::EventFirst`, the commit waits for the broker's confirm.
    pub(super) fn commit(
        &mut self,
        entry: InboxEntry,
        event: Option<Publish>,
        fx: &mut impl Effects<Self>,
    ) {
        if let Some(event) = event {
            self.uncommitted = Some(entry);
            return self.run_producer(Event::Request(MessagingRequest::Change(event)), fx);
        }
        if self.settings.inbox {
            self.inbox.insert(entry.clone());
            fx.persist(ConsumerWrite::Inbox(entry.clone()));
        }
        self.report_processed(entry, false, fx);
        self.on_committed(fx);
    }

    /// Passes an event to the nested producer, if there is one. The write that commits the
    /// producer's state change also records the message that caused the change.
    pub(super) fn run_producer(
        &mut self,
        event: Event<NestedProducer<Q>>,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(producer) = &mut self.producer else {
            return;
        };
        let env = fx.env();
        let mut buffer = EffectBuffer { effects: Vec::new(), env };
        producer.on(event, &mut buffer);
        let mut is_committed = false;
        let mut is_rejected = false;
        for effect in buffer.effects {
            is_rejected |= matches!(effect, Effect::Indicate(MessageEvent::Rejected(_)));
            let is_commit = matches!(effect, Effect::Persist(OutboxWrite::Changed { .. }));
            let entry = self.uncommitted.take_if(|_| is_commit);
            let write = |write| ConsumerWrite::Outbox(entry.clone(), write);
            fx.emit(effect.map(identity, identity, ConsumerTimer::Send, write));
            if let Some(entry) = entry {
                self.inbox.insert(entry.clone());
                self.report_processed(entry, false, fx);
                is_committed = true;
            }
        }
        if is_committed {
            self.on_committed(fx);
        } else if is_rejected
            && self.uncommitted.take().is_some()
            && let Some(job) = self.pop_job()
        {
            self.fail(&job.delivery, &job.copies, fx);
        }
    }
}
