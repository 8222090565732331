//! Helpers for nesting one protocol inside another. The outer protocol translates events for the
//! inner one and maps the inner one's effects back.
//!
//! Use these helpers to write a wrapper that intercepts some events, to run two protocols on one
//! node, or to select a protocol at startup. To layer one protocol on top of another, use
//! [`Stack`](super::stack::Stack) instead.
//!
//! ```
//! use core::convert::identity;
//! use stormglass::prelude::*;
//! # use stormglass::testing::TestHarness;
//!
//! /// Runs `P` on a network that also carries numbers. Drops each number and records a mark.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct DropNumbers<P>(P);
//!
//! impl<P: Protocol<Needs = Net<M>>, M: Payload> Protocol for DropNumbers<P> {
//!     type Offers = P::Offers;
//!     type Needs = Net<Either<M, u32>>;
//!     type Timer = P::Timer;
//!     type Disk = P::Disk;
//!
//!     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//!         let for_inner = |arrival: Arrival<_>| arrival.filter_map(Either::left);
//!         match event.filter_map(identity, Some, for_inner, Some) {
//!             Some(event) => self.0.on(event, &mut fx.map_effects(Self::outer)),
//!             None => fx.mark("dropped_number"),
//!         }
//!     }
//! }
//!
//! impl<P: Protocol<Needs = Net<M>>, M: Payload> DropNumbers<P> {
//!     /// Converts an effect of `P` into an effect of this protocol.
//!     fn outer(effect: Effect<P>) -> Effect<Self> {
//!         effect.map(|sent| sent.map(Either::Left), identity, identity, identity)
//!     }
//! }
//! # /// Echoes every message.
//! # #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! # struct Echo;
//! # impl Protocol for Echo {
//! #     type Offers = Silent;
//! #     type Needs = Net<char>;
//! #     type Timer = Never;
//! #     type Disk = ();
//! #     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//! #         if let Event::Indication(Arrival { from, msg }) = event {
//! #             fx.send(from, msg);
//! #         }
//! #     }
//! # }
//! # let mut harness = TestHarness::new(DropNumbers(Echo));
//! # let from = NodeId(1);
//! # let reply = harness.indication(Arrival { from, msg: Either::Left('a') }).effects();
//! # assert_eq!(reply, [Effect::Request(Transmit { to: from.into(), msg: Either::Left('a') })]);
//! # assert_eq!(harness.indication(Arrival { from, msg: Either::Right(7) }).marks(), ["dropped_number"]);
//! ```

use super::disk::{Boot, Disk};
use super::env::Env;
use super::port::{Ind, Req};
use super::protocol::{Effect, Effects, Emit, Event, Protocol};

impl<P: Protocol> Event<P> {
    /// Converts this event into an event of the protocol `I`, using the closure for its variant.
    /// Returns `None` if that closure returns `None`.
    #[inline]
    pub fn filter_map<I: Protocol>(
        self,
        disk: impl FnOnce(P::Disk) -> I::Disk,
        request: impl FnOnce(Req<P::Offers>) -> Option<Req<I::Offers>>,
        indication: impl FnOnce(Ind<P::Needs>) -> Option<Ind<I::Needs>>,
        timer: impl FnOnce(P::Timer) -> Option<I::Timer>,
    ) -> Option<Event<I>> {
        match self {
            Event::Boot(boot) => {
                Some(Event::Boot(Boot { disk: disk(boot.disk), incarnation: boot.incarnation }))
            }
            Event::Request(value) => request(value).map(Event::Request),
            Event::Indication(payload) => indication(payload).map(Event::Indication),
            Event::Timer(timer_id) => timer(timer_id).map(Event::Timer),
        }
    }
}

impl<P: Protocol> Effect<P> {
    /// Converts this effect into an effect of the protocol `O`, using the closure for its variant.
    #[inline]
    pub fn map<O: Protocol>(
        self,
        request: impl FnOnce(Req<P::Needs>) -> Req<O::Needs>,
        indication: impl FnOnce(Ind<P::Offers>) -> Ind<O::Offers>,
        timer: impl FnOnce(P::Timer) -> O::Timer,
        write: impl FnOnce(<P::Disk as Disk>::Write) -> <O::Disk as Disk>::Write,
    ) -> Effect<O> {
        match self {
            Effect::Request(asked) => Effect::Request(request(asked)),
            Effect::Indicate(payload) => Effect::Indicate(indication(payload)),
            Effect::Arm(timer_id, duration) => Effect::Arm(timer(timer_id), duration),
            Effect::Disarm(timer_id) => Effect::Disarm(timer(timer_id)),
            Effect::Persist(change) => Effect::Persist(write(change)),
            Effect::Mark(name) => Effect::Mark(name),
            Effect::Gauge(name, value) => Effect::Gauge(name, value),
            Effect::Sample(name, value) => Effect::Sample(name, value),
            Effect::Probe(probe) => Effect::Probe(probe),
        }
    }
}

/// An effect sink that converts an inner protocol's effects for the outer protocol. Created by
/// [`Effects::map_effects`].
#[derive(Debug)]
pub struct MappedEffects<'a, F, M> {
    pub(super) fx: &'a mut F,
    pub(super) outer: M,
}

impl<I, O, F, M> Emit<I> for MappedEffects<'_, F, M>
where
    I: Protocol,
    O: Protocol,
    F: Effects<O>,
    M: Fn(Effect<I>) -> Effect<O>,
{
    #[inline]
    fn emit(&mut self, effect: Effect<I>) {
        self.fx.emit((self.outer)(effect));
    }

    #[inline]
    fn env(&mut self) -> &mut Env {
        self.fx.env()
    }

    #[inline]
    fn env_ref(&self) -> &Env {
        self.fx.env_ref()
    }
}
