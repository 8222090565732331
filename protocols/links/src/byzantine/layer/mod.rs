//! A wrapper that lets an adversary rewrite the outgoing messages of a correct protocol.
//!
//! The wrapper works with any protocol that runs directly on a link, and has the same ports and
//! disk as that protocol. The driver can enable and disable behaviors at any time. A behavior
//! fires when it changes the outgoing messages, and the wrapper reports each firing.
//!
//! Cost: only a null-pointer check for a correct process. `attack.rs` describes the failure model.

#[cfg(test)]
mod tests;
mod twins;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::convert::identity;
use kernel::protocol::Hooks;

use kernel::env::Env;
use kernel::invariant::{Invariant, LayerRef};
use kernel::prelude::*;

use super::attack::Attack;
use super::behavior::ByzantineBehavior;
use crate::AnyMessage;
use twins::SecondCopy;
pub use twins::TwinTimer;

/// The maximum number of behaviors per process. Each behavior needs one bit in a `u64` mask.
const MAX_BEHAVIORS: usize = 64;

/// A process that runs the protocol `P` and may be controlled by an adversary.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Byzantine<P: Protocol> {
    /// The unmodified protocol.
    pub honest: P,
    adversary: Option<Box<Adversary<P>>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Adversary<P> {
    attack: Attack,
    /// It exists if one of the behaviors is `Twins`.
    second: Option<SecondCopy<P>>,
}

impl<P: Protocol> Byzantine<P> {
    /// Creates a process that never deviates from the protocol.
    #[must_use]
    pub const fn honest(honest: P) -> Self {
        Byzantine { honest, adversary: None }
    }

    /// Creates a process with these Byzantine behaviors. `build` returns a copy of the protocol.
    ///
    /// Behavior `i` is enabled while bit `i` of [`Adversary::active`](kernel::driver::Adversary) is
    /// set. When it fires, it sets bit `i` of [`Adversary::fired`](kernel::driver::Adversary). Enabled
    /// behaviors apply in order, each to the output of the previous one.
    ///
    /// # Panics
    /// Panics if there are more than 64 behaviors.
    #[must_use]
    pub fn new(build: impl Fn() -> P, behaviors: Vec<ByzantineBehavior>) -> Self {
        assert!(
            behaviors.len() <= MAX_BEHAVIORS,
            "a process has {} Byzantine behaviors, but at most {MAX_BEHAVIORS} are supported",
            behaviors.len()
        );
        if behaviors.is_empty() {
            return Byzantine::honest(build());
        }
        let has_twins = behaviors.iter().any(|it| matches!(it, ByzantineBehavior::Twins { .. }));
        let second = has_twins.then(|| SecondCopy::new(build()));
        let attack = Attack::new(behaviors);
        Byzantine { honest: build(), adversary: Some(Box::new(Adversary { attack, second })) }
    }
}

impl<P, M, Q> Protocol for Byzantine<P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    type Offers = P::Offers;
    type Needs = P::Needs;
    type Timer = TwinTimer<P::Timer>;
    type Disk = P::Disk;

    // The caller knows the event's variant, so inlining optimizes the conversion away.
    #[inline(always)]
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match &mut self.adversary {
            None => dispatch(&mut self.honest, untagged(event), Interceptor { attack: None, fx }),
            Some(adversary) => adversary.on(&mut self.honest, event, fx),
        }
    }

    fn hooks() -> Hooks<Self> {
        Hooks::with_lifecycle_timer(P::hooks().lifecycle_timer.map(TwinTimer::first))
    }

    fn is_tick(timer: Self::Timer) -> bool {
        P::is_tick(timer.timer)
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        let attack = self.adversary.as_mut().map(|it| &mut it.attack);
        self.honest.leave(&mut Interceptor { attack, fx });
    }

    fn invariants() -> Vec<Invariant> {
        P::invariants()
    }

    fn visit_layers<'a>(&'a self, disk: &'a Self::Disk, to: &mut dyn FnMut(LayerRef<'a>)) {
        self.honest.visit_layers(disk, to);
    }
}

impl<P, M, Q> Adversary<P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    #[cold]
    fn on(&mut self, honest: &mut P, event: Event<Byzantine<P>>, fx: &mut dyn Emit<Byzantine<P>>) {
        let Adversary { attack, second } = self;
        if let Event::Indication(arrival) = &event
            && attack.has_replay_behavior()
        {
            attack.on_arrival(arrival.from, AnyMessage::new(arrival.msg.clone()), Effects::me(&fx));
        }
        let is_boot = matches!(event, Event::Boot(_));
        match second {
            Some(second) => second.on(honest, attack, event, fx),
            None => dispatch(honest, untagged(event), Interceptor { attack: Some(attack), fx }),
        }
        // A driver hides the panic of a handler in which a behavior has fired, so this comes last.
        if is_boot {
            attack.on_boot(fx.env());
        }
    }
}

/// Converts an event for a copy of the protocol.
#[inline(always)]
fn untagged<P, M, Q>(event: Event<Byzantine<P>>) -> Event<P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    match event {
        Event::Boot(boot) => Event::Boot(boot),
        Event::Request(request) => Event::Request(request),
        Event::Indication(indication) => Event::Indication(indication),
        Event::Timer(tagged) => Event::Timer(tagged.timer),
    }
}

/// Passes an event to the protocol. Never inlined, so that the handler is compiled once for all
/// link types.
#[inline(never)]
fn dispatch<P, M, Q>(honest: &mut P, event: Event<P>, mut interceptor: Interceptor<'_, P>)
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    honest.on(event, &mut interceptor);
}

/// An effect sink that passes the protocol's outgoing messages through the adversary.
struct Interceptor<'a, P: Protocol> {
    attack: Option<&'a mut Attack>,
    fx: &'a mut dyn Emit<Byzantine<P>>,
}

impl<P, M, Q> Emit<P> for Interceptor<'_, P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    #[inline]
    fn emit(&mut self, effect: Effect<P>) {
        match (&mut self.attack, effect) {
            (Some(attack), Effect::Request(transmit)) => tamper(attack, transmit, &mut self.fx),
            (_, effect) => {
                let effect = effect.map(identity, identity, TwinTimer::first, identity);
                self.fx.emit(effect);
            }
        }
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

/// Applies the enabled behaviors to a send and emits the resulting messages.
#[cold]
fn tamper<P, M, Q>(attack: &mut Attack, transmit: Transmit<M>, fx: &mut impl Effects<P>)
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    let Transmit { to, msg } = transmit;
    let msg = AnyMessage::new(msg);
    let (marks, sends) = attack.on_send(Transmit { to, msg }, fx.env());
    for mark in marks {
        fx.mark(mark);
    }
    for Transmit { to, msg } in sends {
        let msg: &M = msg.downcast_ref().expect("tampering should preserve the message type");
        fx.send(to, msg.clone());
    }
}
