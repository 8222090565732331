//! Gives a protocol's port another name.

use core::convert::identity;
use core::fmt;
use core::marker::PhantomData;

use super::invariant::{Invariant, LayerRef};
use super::port::{Ind, Port, Req};
use super::protocol::{Effect, Effects, Event, Hooks, Protocol};

/// The protocol `L` with the port `P`, which has the same requests and indications as the port of
/// `L`. Created by [`Protocol::offering`].
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Offering<L, P>(pub L, pub(super) PhantomData<fn() -> P>);

impl<L: fmt::Debug, P> fmt::Debug for Offering<L, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<L, P> Protocol for Offering<L, P>
where
    L: Protocol,
    P: Port<Request = Req<L::Offers>, Indication = Ind<L::Offers>>,
{
    type Offers = P;
    type Needs = L::Needs;
    type Timer = L::Timer;
    type Disk = L::Disk;

    const IS_OPAQUE: bool = L::IS_OPAQUE;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Some(event) = event.filter_map(identity, Some, Some, Some) {
            self.0.on(event, &mut fx.map_effects(Self::wrap));
        }
    }

    fn hooks() -> Hooks<Self> {
        Hooks::with_lifecycle_timer(L::hooks().lifecycle_timer)
    }

    fn is_tick(timer: Self::Timer) -> bool {
        L::is_tick(timer)
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.0.leave(&mut fx.map_effects(Self::wrap));
    }

    fn invariants() -> Vec<Invariant> {
        L::invariants()
    }

    fn visit_layers<'a>(&'a self, disk: &'a Self::Disk, visit: &mut dyn FnMut(LayerRef<'a>)) {
        self.0.visit_layers(disk, visit);
    }
}

impl<L, P> Offering<L, P>
where
    L: Protocol,
    P: Port<Request = Req<L::Offers>, Indication = Ind<L::Offers>>,
{
    fn wrap(effect: Effect<L>) -> Effect<Self> {
        effect.map(identity, identity, identity, identity)
    }
}
