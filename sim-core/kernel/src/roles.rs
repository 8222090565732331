//! Clusters with two roles, such as clients and servers.
//!
//! `Either<A, B>` is a protocol that runs either `A` or `B` on each node. Both roles share one
//! network and one message type. Requests and indications are wrapped in an [`Either`] that
//! identifies the role.
//!
//! # Examples
//!
//! ```
//! use stormglass::prelude::*;
//! use stormglass::testing::TestHarness;
//!
//! # #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! # struct Increment;
//! # impl Protocol for Increment {
//! #     type Offers = Net<u32>;
//! #     type Needs = Net<u32>;
//! #     type Timer = Never;
//! #     type Disk = ();
//! #     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//! #         match event {
//! #             Event::Request(Transmit { to, msg }) => fx.send(to, msg + 1),
//! #             Event::Indication(arrival) => fx.indicate(arrival),
//! #             _ => (),
//! #         }
//! #     }
//! # }
//! // This node runs the first role. `Increment` is a layer that adds one to every outgoing number.
//! let node: Either<Increment, Increment> = Either::Left(Increment);
//! let mut harness = TestHarness::new(node);
//! let request = Transmit { to: Group::All, msg: 5 };
//! assert_eq!(harness.boot().request(Either::Left(request.clone())).effects().len(), 1);
//! assert!(harness.request(Either::Right(request)).effects().is_empty());
//! ```

use core::convert::identity;
use core::marker::PhantomData;

use super::disk::DiskPair;
use super::either::Either;
use super::invariant::{Invariant, LayerRef};
use super::port::Port;
use super::protocol::{Effect, Effects, Event, Hooks, Protocol};

/// The union of two ports. A node offers this port if it runs one of two roles, or if it runs two
/// protocols [side by side](super::beside).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EitherPort<A, B>(PhantomData<fn() -> (A, B)>);

impl<A: Port, B: Port> Port for EitherPort<A, B> {
    type Request = Either<A::Request, B::Request>;
    type Indication = Either<A::Indication, B::Indication>;
}

impl<A, B> Protocol for Either<A, B>
where
    A: Protocol,
    B: Protocol<Needs = A::Needs>,
{
    type Offers = EitherPort<A::Offers, B::Offers>;
    type Needs = A::Needs;
    type Timer = Either<A::Timer, B::Timer>;
    type Disk = DiskPair<A::Disk, B::Disk>;

    const IS_OPAQUE: bool = A::IS_OPAQUE || B::IS_OPAQUE;

    /// Drops events addressed to the other role and records the mark `roles.not_mine`.
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let handled = match self {
            Either::Left(left) => event
                .filter_map(|disk| disk.upper, Either::left, Some, Either::left)
                .map(|event| left.on(event, &mut fx.map_effects(Self::wrap_left))),
            Either::Right(right) => event
                .filter_map(|disk| disk.lower, Either::right, Some, Either::right)
                .map(|event| right.on(event, &mut fx.map_effects(Self::wrap_right))),
        };
        if handled.is_none() {
            fx.mark("roles.not_mine");
        }
    }

    fn hooks() -> Hooks<Self> {
        let left = A::hooks().lifecycle_timer.map(Either::Left);
        Hooks::with_lifecycle_timer(left.or(B::hooks().lifecycle_timer.map(Either::Right)))
    }

    fn is_tick(timer: Self::Timer) -> bool {
        match timer {
            Either::Left(timer) => A::is_tick(timer),
            Either::Right(timer) => B::is_tick(timer),
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        match self {
            Either::Left(left) => left.leave(&mut fx.map_effects(Self::wrap_left)),
            Either::Right(right) => right.leave(&mut fx.map_effects(Self::wrap_right)),
        }
    }

    fn invariants() -> Vec<Invariant> {
        [A::invariants(), B::invariants()].concat()
    }

    fn visit_layers<'a>(&'a self, disk: &'a Self::Disk, visit: &mut dyn FnMut(LayerRef<'a>)) {
        match self {
            Either::Left(left) => left.visit_layers(&disk.upper, visit),
            Either::Right(right) => right.visit_layers(&disk.lower, visit),
        }
    }
}

impl<A, B> Either<A, B>
where
    A: Protocol,
    B: Protocol<Needs = A::Needs>,
{
    fn wrap_left(effect: Effect<A>) -> Effect<Self> {
        effect.map(identity, Either::Left, Either::Left, Either::Left)
    }

    fn wrap_right(effect: Effect<B>) -> Effect<Self> {
        effect.map(identity, Either::Right, Either::Right, Either::Right)
    }
}
