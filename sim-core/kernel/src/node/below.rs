//! Connects a node to its links, and to the layers that share them.

use core::convert::identity;
use core::fmt;
use core::marker::PhantomData;

use super::{Layer, Node, Spec};
use crate::either::{Either, Never};
use crate::invariant::{Invariant, LayerRef};
use crate::port::{Guarantee, Link, Payload};
use crate::protocol::{Effect, Effects, Event, Protocol};
use crate::protocol_spec::Layers;

/// The layers below the node `N`: any [`Protocol`] that offers `N::Uses` and runs on `N::Links`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot run below `{N}`",
    note = "it must offer the port in `type Uses`, and run on the links in `type Links`"
)]
pub trait Below<N: Node> {
    #[doc(hidden)]
    fn attach(self, top: Layer<N>) -> impl Layers<Spec<N>>;
}

impl<N: Node, M: Payload, L> Below<N> for L
where
    L: Protocol<Offers = N::Uses, Needs = Link<M, N::Links>>,
{
    fn attach(self, top: Layer<N>) -> impl Layers<Spec<N>> {
        top.over(Direct::<N::Message, N::Links>(PhantomData).beside(self))
    }
}

/// The layers of a node that has none.
pub struct NoLayers;

impl<N: Node> Below<N> for NoLayers {
    fn attach(self, top: Layer<N>) -> impl Layers<Spec<N>> {
        Alone(top)
    }
}

/// Passes a node's own messages to the links.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Direct<M, Q>(PhantomData<fn() -> (M, Q)>);

impl<M: Payload, Q: Guarantee> Protocol for Direct<M, Q> {
    type Offers = Link<M, Q>;
    type Needs = Link<M, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(transmit) => fx.request(transmit),
            Event::Indication(arrival) => fx.indicate(arrival),
        }
    }

    fn visit_layers<'a>(&'a self, (): &'a (), _: &mut dyn FnMut(LayerRef<'a>)) {}
}

/// A node without layers below. Its messages, timers and writes are not wrapped, so they equal those
/// of a handwritten [`Protocol`].
#[derive(Clone, PartialEq, Eq, Hash)]
struct Alone<L>(L);

impl<L: fmt::Debug> fmt::Debug for Alone<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<N: Node> Alone<Layer<N>> {
    #[inline]
    fn unwrap(effect: Effect<Layer<N>>) -> Effect<Self> {
        let message = |request: Either<_, _>| {
            request.left().expect("a node without layers should have no requests for them")
        };
        effect.map(message, identity, identity, identity)
    }
}

impl<N: Node> Protocol for Alone<Layer<N>> {
    type Offers = N::Port;
    type Needs = Link<N::Message, N::Links>;
    type Timer = N::Timer;
    type Disk = N::Disk;

    #[inline]
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let wrap = |arrival| Some(Either::Left(arrival));
        if let Some(event) = event.filter_map(identity, Some, wrap, Some) {
            self.0.on(event, &mut fx.map_effects(Self::unwrap));
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.0.leave(&mut fx.map_effects(Self::unwrap));
    }

    fn invariants() -> Vec<Invariant> {
        Layer::<N>::invariants()
    }

    fn visit_layers<'a>(&'a self, disk: &'a N::Disk, visit: &mut dyn FnMut(LayerRef<'a>)) {
        self.0.visit_layers(disk, visit);
    }
}
