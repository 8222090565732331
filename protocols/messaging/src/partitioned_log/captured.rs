//! Captures the effects of an inner protocol, so that the outer protocol can inspect, rewrite or
//! defer them.

use alloc::vec::Vec;

use kernel::env::Env;
use kernel::prelude::*;

/// The effects of one event.
pub(super) struct CapturedEffects<'a, P: Protocol> {
    pub(super) effects: Vec<Effect<P>>,
    env: &'a mut Env,
}

impl<'a, P: Protocol> CapturedEffects<'a, P> {
    pub(super) const fn new(env: &'a mut Env) -> Self {
        CapturedEffects { effects: Vec::new(), env }
    }
}

impl<P: Protocol> Emit<P> for CapturedEffects<'_, P> {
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
