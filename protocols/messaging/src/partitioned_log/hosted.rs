//! The single-node broker, hosted by the leader of a replication protocol.
//!
//! The host replicates the broker's disk writes. The broker's messages and indications become
//! visible only after the writes that precede them have committed.

use core::convert::identity;

use kernel::prelude::*;

use super::broker::{Broker, BrokerSettings, SessionTimer};
use super::captured::CapturedEffects;
use super::message::Message;
use super::store::LogChange;
use crate::withheld::Withheld;
use crate::{IndicationOnly, MessageEvent, Messaging, ProducerMessage};

/// A replication protocol that can host a broker.
pub(super) trait BrokerHost: Protocol<Offers = IndicationOnly<Messaging>> {
    /// Converts a message from the broker into a request to the layer below the host.
    fn wrap_message(transmit: Transmit<Message>) -> Req<Self::Needs>;

    /// Converts a timer of the broker into a timer of the host.
    fn wrap_timer(timer: SessionTimer) -> Self::Timer;
}

/// The point at which a hosted broker sends a publisher confirm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Confirms {
    /// Before the records are replicated.
    Immediately,
    /// After the records have committed.
    AfterCommit,
}

/// A broker whose outputs wait for replication. It lives for one term of one leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct HostedBroker<Q: AtLeast<FairLoss>> {
    broker: Broker<Q>,
    confirms: Confirms,
    /// Number of writes that must commit before the broker's next output is released.
    required: u64,
    outputs: Withheld<Effect<Broker<Q>>>,
}

impl<Q: AtLeast<FairLoss>> HostedBroker<Q> {
    /// Creates a broker that has not booted. It releases no output until `required` writes have
    /// committed.
    pub(super) fn new(settings: BrokerSettings, confirms: Confirms, required: u64) -> Self {
        HostedBroker { broker: Broker::new(settings), confirms, required, outputs: Withheld::new() }
    }

    /// Passes an event to the broker and withholds its outputs until [`Self::release`].
    ///
    /// Calls `replicate` with each write and the number of writes that outputs currently wait for.
    /// `replicate` returns the number of writes that later outputs must wait for.
    pub(super) fn on<H: BrokerHost, F: Effects<H>>(
        &mut self,
        event: Event<Broker<Q>>,
        fx: &mut F,
        mut replicate: impl FnMut(LogChange, u64, &mut F) -> u64,
    ) {
        let mut captured = CapturedEffects::new(fx.env());
        self.broker.on(event, &mut captured);
        for effect in captured.effects {
            match effect {
                Effect::Persist(change) => self.required = replicate(change, self.required, fx),
                _ if self.must_withhold(&effect) => self.outputs.push(self.required, effect),
                _ => Self::forward(effect, fx),
            }
        }
    }

    /// Emits the outputs that wait for at most `committed` writes.
    pub(super) fn release<H: BrokerHost>(&mut self, committed: u64, fx: &mut impl Effects<H>) {
        while let Some(output) = self.outputs.release(committed) {
            Self::forward(output, fx);
        }
    }

    /// Discards the withheld publisher confirms.
    pub(super) fn discard_confirms(&mut self) {
        self.outputs.retain(|output| !Self::is_confirm(output));
    }

    /// Discards the withheld outputs and cancels the consumers' session timers. The next leader
    /// starts new sessions.
    pub(super) fn stop<H: BrokerHost>(self, fx: &mut impl Effects<H>) {
        for member in self.broker.members() {
            fx.disarm(H::wrap_timer(SessionTimer(member)));
        }
    }

    fn must_withhold(&self, effect: &Effect<Broker<Q>>) -> bool {
        match effect {
            // These events make no durability guarantee. If one were withheld and this leader
            // crashed, the write could survive without the report.
            Effect::Indicate(
                MessageEvent::Routed { .. }
                | MessageEvent::ReplayReceived { .. }
                | MessageEvent::Removed { .. },
            ) => false,
            _ if Self::is_confirm(effect) => self.confirms == Confirms::AfterCommit,
            _ => matches!(effect, Effect::Request(_) | Effect::Indicate(_)),
        }
    }

    const fn is_confirm(effect: &Effect<Broker<Q>>) -> bool {
        let Effect::Request(Transmit { msg, .. }) = effect else {
            return false;
        };
        matches!(msg, Either::Left(ProducerMessage::Confirm { .. }))
    }

    fn forward<H: BrokerHost>(effect: Effect<Broker<Q>>, fx: &mut impl Effects<H>) {
        let write = |_| unreachable!("writes are replicated, not forwarded");
        fx.emit(effect.map(H::wrap_message, identity, H::wrap_timer, write));
    }
}
